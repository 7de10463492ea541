"""Object storage, updates and watches (`Registry` is the one entry)."""
