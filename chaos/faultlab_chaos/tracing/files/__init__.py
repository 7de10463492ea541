"""What a traced process does to its files, and how to take it back: the parts of `effects/unsynced.py`."""
