"""A store in shards. Each is a Raft group over some of the nodes; all groups of a node live in one process.

placement/   which shard a key belongs to and which nodes hold it: pure functions of a map
groups/      many Raft groups in one process: one log on disk, one sync, one frame to each peer
store/       what a shard keeps, what of the order of keys it owns, and how that passes to another shard
"""
