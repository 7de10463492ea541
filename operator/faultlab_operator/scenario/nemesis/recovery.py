"""Decides whether all members have caught up after a fault. Pure."""

from collections.abc import Mapping, Sequence

from faultlab.contract.run import MemberView


class CatchUpCheck:
    """Checks that all members have caught up before one fault.

    Under load the members are never level. They have caught up when each is ready and has applied what any
    had applied at the first check.
    """

    def __init__(self, index: int | None = None) -> None:
        self.index = index
        """The index of the fault that waits for the members."""
        self.problem = ""
        self._goals: dict[str, int] = {}

    def check(self, members: Sequence[str], views: Mapping[str, MemberView]) -> None:
        """Sets `problem` from freshly polled views; it is empty once all have caught up."""
        ready = {
            name: view.status.positions()
            for name in members
            if (view := views.get(name)) and view.reachable and view.status and view.status.ready
        }
        problems = [f"{name} is not ready" for name in members if name not in ready]
        if not problems:
            all_logs = set[str]().union(*ready.values())
            for log in all_logs - self._goals.keys():
                self._goals[log] = max(positions.get(log, 0) for positions in ready.values())
            for name, positions in ready.items():
                problems += [
                    f"{name} has applied {log} up to {applied} of {self._goals[log]}"
                    for log, applied in positions.items()
                    if applied < self._goals[log]
                ]
        self.problem = "; ".join(problems[:3]) if members else "the system has no members"
