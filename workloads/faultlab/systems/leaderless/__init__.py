"""A key-value store without a leader, after Dynamo. Start with protocol.py."""
