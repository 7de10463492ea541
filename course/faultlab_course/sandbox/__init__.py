"""The sandbox: a student causes the faults in a simulated Raft cluster, quorum store or Paxos group.

This level says what a link may ask for, and imports no simulator. `engine` runs it.
"""

from .links import Start, check, link

__all__ = ["Start", "check", "link"]
