"""The programs of a LockComparison: the `clients` of a lock, the `critical_section` that it protects, and
Locust's `dashboard`.

The locks themselves are the library `faultlab.locks`.
"""
