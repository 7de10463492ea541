"""The programs of a LockComparison: the `clients` of a lock, and the `critical_section` that it protects.

The locks themselves are the library `faultlab.locks`.
"""
