"""Separates work from background traffic in pods' traffic, and finds which of them a fault affected.

No I/O.
"""
