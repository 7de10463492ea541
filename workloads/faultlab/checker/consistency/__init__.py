"""Consistency models weaker than linearizability; docs/reference/consistency-models.md defines them.

`history` resolves which write each read observed, and `graph` orders operations by that and by their
sessions. Each model adds edges of its own. A violation is a cycle, which `explain` describes.
"""

from faultlab.checker.consistency.check import CONSISTENCY_MODELS, check_consistency, check_events
from faultlab.checker.consistency.result import ConsistencyResult, Dependency

__all__ = ["CONSISTENCY_MODELS", "ConsistencyResult", "Dependency", "check_consistency", "check_events"]
