"""The adapter of the leaderless store."""

from collections.abc import Sequence
from typing import Any

from faultlab.contract.facts.stores import Repairs
from faultlab.runtime.hosted.protocol import MemberContext, Message, Protocol, Ready
from faultlab.sim.hosted.observer import Observer
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated
from faultlab.sim.trace import Trace
from faultlab.systems.leaderless import messages
from faultlab.systems.leaderless.merkle import ROOT
from faultlab.text import format_count
from faultlab_course.facts.stores import compute_repair_facts
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member, Value

from ..mechanisms.quorums import QuorumTracker, get_records, merge_records
from ..mechanisms.values import format_caption, format_values
from .adapter import MessageContent
from .hosted import HostedAdapter


class RepairObserver(Observer):
    """Keeps the members' reports of their repairs, and checks no invariant."""

    def configured(self, *_: object) -> None:
        """Starts an empty list of repairs, and ignores the configuration."""
        self.repairs: list[Repairs] = []

    def on_send(self, member: str, ready: Ready) -> None:
        """Collects the reports of repairs among a member's events."""
        del member
        self.repairs += [event.facts for event in ready.events if isinstance(event.facts, Repairs)]


class LeaderlessAdapter(HostedAdapter):
    """The adapter of the leaderless store, whose reads and writes wait for a quorum."""

    def __init__(
        self,
        simulated: Simulated,
        options: Options,
        seed: int,
        trace: Trace,
        *,
        keys: Sequence[str],
        shows_clocks: bool,
        substitute_role: str = "substitute",
    ) -> None:
        """Builds the simulation. Diagrams show the copies of `keys`, or the Merkle trees if there are no
        keys.

        `substitute_role` is the role shown for a member that keeps only a hint.
        """
        super().__init__(simulated, options, seed, trace)
        self.has_siblings = self.simulation.settings.versions == "vectorClocks"
        self._keys = keys
        self._shows_clocks = shows_clocks
        self._substitute_role = substitute_role
        self._tracker = QuorumTracker()

    def create_protocol(self, role: str, context: MemberContext, durable: Any) -> Protocol:
        """Returns a member that also tracks the requests that it coordinates, for the panels."""
        del role
        return self._tracker.create_node(context, durable)

    def describe_member(self, name: str) -> Member:
        """Returns a member with its values of the watched keys, or its number of keys if none is watched."""
        if not self._keys:
            rows = self.simulation.protocols[name].table
            return Member(name=name, role="replica", caption=format_count(len(rows), "key"))
        values = {}
        role = "no copy"
        for key in self._keys:
            if records := get_records(self.simulation, name, key):
                values[key] = format_values(merge_records(records.values()).values)
                role = "replica" if name in records else self._substitute_role
        return Member(name=name, role=role, caption=format_caption(values))

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels that show the copies of the watched keys, and the latest quorums."""
        return self._tracker.build_panels(self.simulation, self._keys, clocks=self._shows_clocks)

    def describe_message(self, message: Message) -> MessageContent:
        """Returns the label and description of any message. Pings and Merkle roots count as routine."""
        match message:
            case messages.Put(key=key, record=record):
                return MessageContent(
                    f"{key.decode()}={format_values(record.values)}",
                    f"{key.decode()} = {format_values(record.values)}",
                    "main",
                )
            case messages.Stored():
                return MessageContent("stored", "a confirmation", "good")
            case messages.Get(key=key):
                return MessageContent(f"{key.decode()}?", f"a request for {key.decode()}", "warn")
            case messages.Got(record=record) if record.values:
                return MessageContent(
                    f"has {format_values(record.values)}", f"the reply {format_values(record.values)}", "good"
                )
            case messages.Got():
                return MessageContent("empty", "an empty reply", "good")
            case messages.Update() | messages.Updated():
                return MessageContent("version", "a write that gets its version vector at a replica", "main")
            case messages.Handoff():
                return MessageContent("hint", "a missed write (hinted handoff)", "main")
            case messages.HandedOff():
                return MessageContent("stored", "a confirmation of the hint", "good")
            case messages.Repair():
                return MessageContent("repair", "the values that differ (anti-entropy)", "main")
            case messages.Hashes(nodes=nodes) if ROOT in nodes:
                return MessageContent("", "the root of a Merkle tree", routine=True)
            case messages.Hashes() | messages.Leaves():
                return MessageContent("hashes", "hashes of a Merkle tree", "warn")
        return MessageContent("", "a ping", routine=True)

    def summarize_message(self, message: Message) -> MessageContent | None:
        """Returns the label and description of a message about keys or repairs, or None for any other."""
        match message:
            case messages.Put(key=key, record=record):
                value = f"{key.decode()} = {format_values(record.values)}"
                return MessageContent(value, value)
            case messages.Stored():
                return MessageContent("stored", "a confirmation", routine=True)
            case messages.Get(key=key):
                return MessageContent(f"{key.decode()}?", f"a request for {key.decode()}", routine=True)
            case messages.Got(record=record):
                return MessageContent(
                    format_values(record.values), f"the value {format_values(record.values)}", routine=True
                )
            case messages.Handoff(records=records):
                return MessageContent("hint", format_count(len(records), "missed write"))
            case messages.Hashes(nodes=nodes) if ROOT not in nodes:
                return MessageContent(f"{len(nodes)} hashes", f"{len(nodes)} hashes")
            case messages.Leaves(entries=entries):
                return MessageContent("key hashes", f"the hashes of {format_count(len(entries), 'key')}")
            case messages.Repair(records=records) if records:
                return MessageContent(
                    format_count(len(records), "value"), format_count(len(records), "value")
                )
        return None

    def compute_facts(self) -> dict[str, Value]:
        """Returns the facts about the members' repairs, or no facts if repairs were not observed."""
        observer = self.simulation.observer
        return compute_repair_facts(observer.repairs) if isinstance(observer, RepairObserver) else {}
