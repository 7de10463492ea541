"""The leaderless store in the sandbox, with one key."""

from typing import Any, ClassVar, Final

from faultlab.course.experiments.mechanisms.quorums import QuorumTracker, get_records, merge_records
from faultlab.course.experiments.mechanisms.values import format_values
from faultlab.course.mechanism import Panel
from faultlab.course.run import Member
from faultlab.course.sandbox.actions import Action
from faultlab.runtime.hosted.protocol import Message
from faultlab.runtime.resp.encoder import Result
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.leaderless import messages
from faultlab.systems.leaderless.merkle import ROOT
from faultlab.systems.leaderless.simulation import LeaderlessCase

from .history import KEY, Call
from .hosted import HostedPlayground
from .network import FrameContent

_ANTI_ENTROPY_MS: Final = 1000
_DISCARDED: Final = "write lost to a clock"
_BROKEN_BY_MARK: Final = {
    "stale read": ("fresh reads", "a read has missed a write that was acknowledged before it began"),
    "read went back": ("monotonic reads", "a read has returned less than an earlier one"),
    _DISCARDED: ("writes in order", "a write got a lower timestamp than one acknowledged before it began"),
}
"""The invariant and description for each mark of the simulator.

It only marks these where the settings allow them, but a student wants to see them all the same.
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

    @property
    def model(self) -> str:
        return "siblings" if self._has_vectors else "register"

    @property
    def _has_vectors(self) -> bool:
        return self.settings["versions"] == "vectorClocks"

    def build(self, streams: RandomStreams, trace: Trace) -> HostedSimulation:
        chosen = self.settings
        self._tracker = QuorumTracker()
        self._last_read: dict[str, tuple[str, list[str]]] = {}
        """The context and the values that the client at each member read last."""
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
        roles = {"node": int(chosen["members"])}
        return self.host(LeaderlessCase.simulated, self._tracker.system, roles, settings, streams, trace)

    def perform(self, action: Action) -> str:
        if action.verb != "clock":
            return super().perform(action)
        (name,), by_ms = action.members, action.number or 0
        self.simulation.machines[name].clock.jump(by_ms * MS)
        return f"You set the clock of {name} {abs(by_ms)} ms {'back' if by_ms < 0 else 'ahead'}."

    def make_write_call(self, name: str) -> Call:
        value = str(len(self.history.writes) + 1)
        text = f"write {KEY} = {value}"
        if not self._has_vectors:
            return Call(name, text, ["SET", KEY, value], "write", value)
        context, replaced = self._last_read.get(name, ("", []))
        if replaced:
            text += f" in place of {' and '.join(replaced)}"
        return Call(
            name, text, ["MVSET", KEY, context, value], "update", {"value": value, "replaces": replaced}
        )

    def make_read_call(self, name: str) -> Call:
        return Call(name, f"read {KEY}", ["MVGET" if self._has_vectors else "GET", KEY], "read")

    def on_success(self, call: Call, result: Result, term: int | None) -> Any:
        value = super().on_success(call, result, term)
        if call.words[0] != "MVGET":
            return value
        context, values = value
        self._last_read[call.member] = (context, values)
        return values

    def describe_member(self, name: str) -> Member:
        records = get_records(self.simulation, name, KEY)
        if not records:
            return Member(name=name, role="no copy")
        caption = f"{KEY} = {format_values(merge_records(records.values()).values)}"
        return Member(name=name, role="replica" if name in records else "keeps a hint", caption=caption)

    def build_panels(self) -> tuple[Panel, ...]:
        return self._tracker.state(self.simulation, [KEY], clocks=not self._has_vectors)

    def describe_message(self, message: Message) -> FrameContent:
        match message:
            case messages.Put(record=record):
                return FrameContent(
                    f"{KEY}={format_values(record.values)}", f"{KEY} = {format_values(record.values)}", "main"
                )
            case messages.Stored():
                return FrameContent("stored", "a confirmation", "good")
            case messages.Get():
                return FrameContent(f"{KEY}?", f"a request for {KEY}", "warn")
            case messages.Got(record=record) if record.values:
                return FrameContent(
                    f"has {format_values(record.values)}", f"the reply {format_values(record.values)}", "good"
                )
            case messages.Got():
                return FrameContent("empty", "an empty reply", "good")
            case messages.Update() | messages.Updated():
                return FrameContent("version", "a write that gets its version vector at a replica", "main")
            case messages.Handoff():
                return FrameContent("hint", "a missed write (hinted handoff)", "main")
            case messages.HandedOff():
                return FrameContent("stored", "a confirmation of the hint", "good")
            case messages.Repair():
                return FrameContent("repair", "the values that differ (anti-entropy)", "main")
            case messages.Hashes(nodes=nodes) if ROOT in nodes:
                return FrameContent("", "the root of a Merkle tree", routine=True)
            case messages.Hashes() | messages.Leaves():
                return FrameContent("hashes", "hashes of a Merkle tree", "warn")
        return FrameContent("", "a ping", routine=True)

    def on_event(self, event: TraceEvent) -> None:
        if event.kind == "mark" and event.text in _BROKEN_BY_MARK:
            self.report_broken(*_BROKEN_BY_MARK[event.text])
            if event.text == _DISCARDED:
                self.outcomes.add("write discarded")
