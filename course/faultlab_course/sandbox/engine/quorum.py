"""The leaderless store in the sandbox, with one key."""

from typing import ClassVar, Final

from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.leaderless.simulation import LeaderlessCase
from faultlab_course.experiments.adapters.leaderless import LeaderlessAdapter
from faultlab_course.sandbox.actions import Action

from .history import KEY, Call
from .hosted import HostedPlayground

_ANTI_ENTROPY_MS: Final = 1000
_DISCARDED: Final = "write lost to a clock"
_BROKEN_BY_MARK: Final = {
    "stale read": ("fresh reads", "a read has missed a write that was acknowledged before it began"),
    "read went back": ("monotonic reads", "a read has returned less than an earlier one"),
    _DISCARDED: ("writes in order", "a write got a lower timestamp than one acknowledged before it began"),
}
"""The invariant that each of the simulator's marks breaks, and a description.

Where the settings allow these anomalies, the simulator only marks them. The sandbox reports them anyway.
"""


class QuorumPlayground(HostedPlayground):
    """The playground of the leaderless store.

    With vector clocks, a write replaces the values that the client at its member has read last.
    """

    invariants: ClassVar = {
        "fresh reads": "A read finds every write that was acknowledged before it began.",
        "monotonic reads": "A read never returns less than an earlier read.",
        "writes in order": "A write never loses to one that was acknowledged before it began.",
    }

    def build_adapter(self, seed: int, trace: Trace) -> LeaderlessAdapter:
        """Returns the adapter of a leaderless store with the student's quorums and repair settings."""
        chosen = self.settings
        settings = {
            "copies": chosen["n"],
            "writeQuorum": chosen["w"],
            "readQuorum": chosen["r"],
            "versions": chosen["versions"],
            "readRepair": chosen["read_repair"],
            "sloppy": chosen["sloppy"],
            "hints": chosen["hints"],
            "antiEntropyMs": _ANTI_ENTROPY_MS if chosen["anti_entropy"] else 0,
        }
        options = self.build_options({"node": int(chosen["members"])}, settings)
        return LeaderlessAdapter(
            LeaderlessCase.simulated,
            options,
            seed,
            trace,
            keys=[KEY],
            shows_clocks=chosen["versions"] != "vectorClocks",
            substitute_role="keeps a hint",
        )

    def perform(self, action: Action) -> str:
        """Applies a student's action to the simulation, and returns a sentence that describes it.

        Adds the verb `clock`, which sets a member's clock ahead or back by the action's number of
        milliseconds.
        """
        if action.verb != "clock":
            return super().perform(action)
        (name,) = action.members
        by_ms = action.number or 0
        self.simulation.machines[name].clock.jump(by_ms * MS)
        return f"You set the clock of {name} {abs(by_ms)} ms {'back' if by_ms < 0 else 'ahead'}."

    def update_outcomes(self) -> None:
        """Also checks the reads against the order in which the clients saw the writes happen.

        The simulator's own checks go by timestamps, so they miss a write that lost to a wrong clock.
        """
        super().update_outcomes()
        if self.adapter.has_siblings:
            return
        writes = {call.written: call for call in self.history.writes}
        reads = [call for call in self.history.calls if call.f == "read" and call.outcome == "ok"]
        for read in reads:
            if (returned := writes.get(read.answer)) is None:
                continue
            later = {value for value, write in writes.items() if _precedes(returned, write)}
            for value in sorted(map(str, later)):
                if _precedes(writes[value], read):
                    text = f"a read returned {read.answer} after {KEY} = {value} was acknowledged"
                    self.report_broken("fresh reads", text)
            for earlier in reads:
                if earlier.answer in later and _precedes(earlier, read):
                    text = f"a read returned {read.answer} after another had returned {earlier.answer}"
                    self.report_broken("monotonic reads", text)

    def on_event(self, event: TraceEvent) -> None:
        """Reports the broken invariant that a mark stands for, and records a discarded write."""
        if event.kind == "mark" and event.text in _BROKEN_BY_MARK:
            self.report_broken(*_BROKEN_BY_MARK[event.text])
            if event.text == _DISCARDED:
                self.outcomes.add("write discarded")


def _precedes(first: Call, second: Call) -> bool:
    """Returns whether the first request had succeeded before the second began."""
    return first.outcome == "ok" and first.end_ns is not None and first.end_ns <= second.start_ns
