"""Detects the hot spots of a ShardedStore and decides how to mitigate them. Does no I/O.

Start at mitigator.py, which describes the algorithm.

contract.py          the interface: load samples in, decisions out
meter.py             runs on each node, and measures the load that the node serves
mitigator.py         runs on the directory's leader, and turns the samples of all nodes into decisions
load_snapshot.py     the samples of all nodes in one view
pending_actions.py   actions that the samples do not show yet
detect.py            finds the hot nodes, and the cause of their load
strategies/          one module for each kind of mitigation
policy.py            what the settings permit, of proposals and of the rules in force
choice.py            chooses the proposal with the lowest cost for its relief
rate_limiter.py      the budget of moves, cool-downs and back-offs
reverter.py          finds mitigations that are no longer needed
"""
