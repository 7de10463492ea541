"""Isolation levels of transactions over lists and registers, after Adya and Elle (docs/histories.md).

`transactions` indexes the steps by key. `lists` and `registers` infer what they can of each key's order of
versions, `graph` turns that into dependencies, and `cycles` finds the shortest proofs. Where the order of
versions stays open, `search` tries the possibilities. `descriptions` explains a result.
"""

from faultlab.checker.isolation.check import check_isolation
from faultlab.checker.isolation.descriptions import as_dependencies, draw, explain, explain_edge
from faultlab.checker.isolation.levels import LEVELS, get_level
from faultlab.checker.isolation.result import Anomaly, Edge, IsolationResult

__all__ = [
    "LEVELS",
    "Anomaly",
    "Edge",
    "IsolationResult",
    "as_dependencies",
    "check_isolation",
    "draw",
    "explain",
    "explain_edge",
    "get_level",
]
