"""Requests that no single shard can answer."""


class CrossShardCommand(bytes):
    """A prepared command for scatter_gather.py: it concerns several shards, or the
    store as a whole. A type and no mark in the bytes, so that all others pay one comparison for it."""
