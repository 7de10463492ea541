"""A sharded key-value store. Each shard is a Raft group on some of the nodes.

All groups of a node run in one process (node.py). A key maps to a *token*, which is either the key itself or
its hash slot (placement/space.py). Each shard owns some ranges of tokens.

placement/    pure functions: which shard a key belongs to, and which nodes store each shard
directory/    the Raft group that keeps the shard map, and the controller that changes it
router/       sends a request from any node to the leader of its shard
groups/       many Raft groups in one process: one log on disk, one sync, one frame to each peer
store/        a shard's state machine, the ranges that it owns, and their move to another shard
mitigator/    detects hot spots, and decides how to mitigate them
replacement/  lets a node that has lost its disk rejoin
simulation/   runs the store under faults in virtual time
"""
