"""The adapter of a Raft cluster with its key-value store."""

from collections.abc import Callable, Mapping, Sequence
from random import Random
from typing import Any

from msgspec.structs import replace

from faultlab.runtime.resp.handler import Slot
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace
from faultlab.systems.raft.core import messages
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.node.forwarding import REQUEST_CHANNEL
from faultlab.systems.raft.node.raft_node import RAFT_CHANNEL, RaftNode
from faultlab.systems.raft.rules import parse_rule
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import Options
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member

from ..experiment import ExperimentError
from ..mechanisms.raft import ROLE_TONES, build_raft_panels, get_role, list_message_fields
from .adapter import Adapter, MessageContent

UNREACHED_BYTES = 1 << 30
"""A `snapshot_log_bytes` that no run reaches, so that the logs stay whole."""


class _FixedRandom(Random):
    """A random generator whose `randrange` always returns the same share of the range."""

    share = 0.0

    def randrange(self, start: int, *_: Any, **__: Any) -> int:
        """Returns `start` times the fixed share, and ignores all other arguments."""
        return int(start * self.share)


class _FixedTimeoutStreams(RandomStreams):
    """Random streams in which some members' election timeouts are fixed."""

    def __init__(self, seed: int, fixed: Mapping[str, float]) -> None:
        self._fixed = {f"member/{member}": share for member, share in fixed.items()}
        super().__init__(seed)

    def stream(self, name: str) -> Random:
        """Returns the named random stream, with a fixed `randrange` if its member's timeout is fixed."""
        share = self._fixed.get(name.rpartition("/")[0])
        if share is None:
            return super().stream(name)
        rng = _FixedRandom(f"{self.seed}/{name}")
        rng.share = share
        return rng


class RaftAdapter(Adapter):
    """The adapter of one Raft cluster with its key-value store."""

    simulation: RaftSimulation

    def __init__(
        self,
        options: Options,
        seed: int,
        trace: Trace,
        *,
        format_caption: Callable[[RaftNode], str],
        rule: str | None = None,
        fixed_timeouts: Mapping[str, float] | None = None,
        keep_events: bool = False,
    ) -> None:
        """Builds the simulation. Raises ValueError for an unknown `rule`, the safety rule to break.

        `format_caption` returns the text below a member. `fixed_timeouts` maps a member to its fixed election
        timeout, as a share of the range that is otherwise random. With `keep_events`, members report events.
        """
        streams = _FixedTimeoutStreams(seed, fixed_timeouts or {})
        self.simulation = RaftSimulation(
            streams, replace(options, drift=0.0), parse_rule(rule), trace, keep_events=keep_events
        )
        self.labels: Mapping[str, str] = {}
        """The label that the log panels show in place of a write, by the write's key."""
        self._format_caption = format_caption
        self._reported_leader = f"{options.prefix}0"

    def wait_until_serving(self) -> None:
        """Makes the first member campaign early, and runs the simulation until there is a leader."""
        self.simulation.list_processes()[0].node.core.campaign_early()
        self.wait_for(self.simulation.find_leader, "a leader")

    def check_command(self, words: Sequence[str]) -> None:
        """Raises ExperimentError if the command is unknown or its arguments are invalid."""
        if words[0] not in COMMANDS or isinstance(prepare_command(words), str):
            raise ExperimentError(f"the Raft store does not accept {' '.join(words)}")

    def submit(self, member: str, words: Sequence[str], slot: Slot) -> None:
        """Submits a client's command to a member, or resolves `slot` with the error if it is invalid."""
        command = prepare_command(words)
        if isinstance(command, bytes):
            self.simulation.submit(member, COMMANDS[words[0]].kind, command, slot)
        else:
            slot.resolve(command, None, None)

    def describe_member(self, name: str) -> Member:
        """Returns a running member with its Raft role.

        A follower without a vote may be shown as a learner.
        """
        process = self.simulation.machines[name].process
        assert process is not None
        node = process.node
        role = get_role(process.node)
        can_grow = self.simulation.options.spares > 0
        if can_grow and role == "follower" and not node.core.configuration.has_vote(process.id):
            role = "learner"
        return Member(
            name=name, role=role, caption=self._format_caption(node), tone=ROLE_TONES.get(role, "plain")
        )

    def build_panels(self, names: Sequence[str] | None = None) -> tuple[Panel, ...]:
        """Returns the panels of the members in `names`; by default of all members that have ever run."""
        return build_raft_panels(self.simulation, names, self.labels)

    def describe_changes(self) -> str:
        """Returns a sentence that names a newly elected leader, once, and otherwise an empty string."""
        leader = self.simulation.find_leader()
        if leader is None or leader.machine.name == self._reported_leader:
            return ""
        self._reported_leader = leader.machine.name
        return f"{self._reported_leader} is elected leader."

    def decode_frame(self, channel: int, payload: bytes) -> Sequence[messages.Message]:
        """Returns the Raft messages in a frame, or none if the frame is on another channel."""
        return messages.decode(payload) if channel == RAFT_CHANNEL else ()

    def describe_frame(self, channel: int, payload: bytes) -> MessageContent:
        """Describes a frame as a client's request, as an answer, or by the Raft messages in it."""
        if channel == REQUEST_CHANNEL:
            return MessageContent("request", "a client's request")
        if channel != RAFT_CHANNEL:
            return MessageContent("answer", "the answer for a client")
        return super().describe_frame(channel, payload)

    def describe_message(self, message: messages.Message) -> MessageContent:
        """Returns the label, description and fields of a message, in the paper's terms."""
        return self._name_message(message)._replace(fields=list_message_fields(message))

    @staticmethod
    def _name_message(message: messages.Message) -> MessageContent:
        """Returns the label and description of a message. Heartbeats count as routine."""
        match message:
            case messages.VoteRequest(pre_vote=True):
                return MessageContent("pre-vote?", f"PreVote for term {message.term}", "warn")
            case messages.VoteRequest():
                return MessageContent("vote?", f"RequestVote for term {message.term}", "warn")
            case messages.VoteResponse(granted=True, pre_vote=pre_vote):
                return MessageContent("yes", "a yes to PreVote" if pre_vote else "a vote", "good")
            case messages.VoteResponse(pre_vote=pre_vote):
                return MessageContent("no", f"a no to {'PreVote' if pre_vote else 'RequestVote'}", "bad")
            case messages.Append(entries=[entry]):
                return MessageContent(
                    f"entry {entry.index}", f"AppendEntries with entry {entry.index}", "main"
                )
            case messages.Append():
                return MessageContent(
                    "probe", f"an empty AppendEntries after entry {message.prev_index}", "main"
                )
            case messages.AppendResponse(rejected=False):
                return MessageContent(
                    f"has {message.index}", f"a confirmation of entry {message.index}", "good"
                )
            case messages.AppendResponse():
                return MessageContent("gap", f"a rejection (no match at entry {message.index})", "bad")
            case messages.Heartbeat():
                return MessageContent("", f"a heartbeat of term {message.term}", "main", routine=True)
            case messages.HeartbeatResponse():
                return MessageContent("", "a reply to a heartbeat", routine=True)
            case messages.TimeoutNow():
                return MessageContent("take over", "TimeoutNow", "warn")
        return MessageContent(type(message).__name__, type(message).__name__)

    def summarize_message(self, message: messages.Message) -> MessageContent | None:
        """Describes an Append that carries data, and returns None for any other message."""
        if isinstance(message, messages.Append) and any(entry.data for entry in message.entries):
            return MessageContent("AppendEntries", "the write (AppendEntries)")
        return None


def prepare_command(words: Sequence[str]) -> bytes | str:
    """Returns a known command as the log stores it, or else the reply that refuses it."""
    return prepare(COMMANDS[words[0]], [word.encode() for word in words])
