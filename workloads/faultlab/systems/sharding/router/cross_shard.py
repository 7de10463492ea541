"""Marks the commands that no single shard can serve."""


class CrossShardCommand(bytes):
    """A prepared command that concerns several shards or the whole store, and so goes to scatter_gather.py.

    It is marked by its type rather than by its bytes, so that all other commands pay only one comparison.
    """
