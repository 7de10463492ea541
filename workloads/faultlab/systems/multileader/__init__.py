"""A key-value store in which every site takes writes. Start with protocol.py."""
