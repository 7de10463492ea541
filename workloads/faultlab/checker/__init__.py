"""Checks histories for linearizability: is there an order of the operations that explains every response?

Example:

    from faultlab.checker import check
    from faultlab.history import Event

    stale_read = [
        Event(0, "invoke", "write", "x", 1, time=10),
        Event(0, "ok", "write", "x", 1, time=20),
        Event(1, "invoke", "read", "x", None, time=30),
        Event(1, "ok", "read", "x", None, time=40),
    ]
    assert check(stale_read, "register").result == "invalid"
"""

from faultlab.checker.check import MODELS, check
from faultlab.checker.errors import CheckerError, UnknownModelError
from faultlab.checker.result import CheckResult, Verdict

__all__ = ["MODELS", "CheckResult", "CheckerError", "UnknownModelError", "Verdict", "check"]
