"""Which shard a key belongs to, and which nodes hold it. Pure: no time, no chance, no I/O."""
