"""A shard's state machine: its data, the token ranges that it owns, and their transfer to another shard."""
