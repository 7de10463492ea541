"""Replaces a node that has lost its disk. Invariant: within a group, no two disks share a Raft id.

1. Peers remember each node's disk and refuse an empty one. The node marks its disk as a replacement and
   exits (disks.py).
2. Once restarted, the node is a member of no group, and asks the directory to admit it. Version N of the map
   records the admission (rejoin.py, admission.py).
3. In each group that existed by then it is `name#N`: the leader removes the old id, adds the new one as a
   learner, and promotes it once it has caught up (repair.py).

In groups created later it has its plain name, so that all founders agree on the first configuration. The old
disk cannot join those: every map that lists such a group also says that the disk was replaced.
"""
