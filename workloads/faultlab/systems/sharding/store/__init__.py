"""A shard's state machine: its data, the places that it owns, and their transfer to another shard."""
