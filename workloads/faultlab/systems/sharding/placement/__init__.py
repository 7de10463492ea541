"""Decides which shard a key belongs to, and which nodes store each shard. Uses no time, randomness or I/O."""
