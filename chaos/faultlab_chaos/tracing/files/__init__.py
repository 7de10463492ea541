"""Finds out what a traced process does to its files, and undoes it. Used by `effects/unsynced.py`."""
