"""The directory: stores the shard map, distributes it and decides how it changes."""
