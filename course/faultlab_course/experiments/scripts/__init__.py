"""Lessons on a key-value store, whose actions run one after the other. Start with `script.py`."""
