"""The state shared by all roles: term, vote, role, leader, log, voters and the next Ready's outbox."""

from collections.abc import Callable

from faultlab.contract.member import RaftRole
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.log import RaftLog
from faultlab.systems.raft.core.messages import HardState, Message, NodeId, SnapshotMeta
from faultlab.systems.raft.core.promise import Promise
from faultlab.systems.raft.core.quorum import Quorum
from faultlab.systems.raft.core.ready import CoreEvent, ReceivedChunk, SnapshotChunkRequest


class State:
    """One member's variables. Term, role and leader change in roles.py only."""

    __slots__ = (
        "_violations",
        "after_persist",
        "chunks",
        "clock_ns",
        "config",
        "configuration",
        "cooldowns",
        "events",
        "id",
        "leader",
        "leader_log_version",
        "log",
        "lost_reads",
        "messages",
        "must_sync",
        "now",
        "promise",
        "quorum",
        "read_states",
        "received",
        "role",
        "snapshot",
        "term",
        "vote",
    )

    def __init__(
        self, config: CoreConfig, hard_state: HardState, log: RaftLog, clock_ns: Callable[[], int]
    ) -> None:
        self.config = config
        self.id = config.id
        self.clock_ns = clock_ns
        self.log = log
        self.term = hard_state.term
        self.vote = hard_state.vote
        self.promise = Promise(config, hard_state.promise_ns, clock_ns)
        self.role: RaftRole = "follower"
        self.leader: NodeId | None = None
        self.leader_log_version = 1
        """The leader's log format version; 1 until the leader has announced it."""
        self.configuration: Configuration = log.history.latest
        """The latest configuration in the log, committed or not (thesis, 4.1)."""
        self.quorum = Quorum(self.configuration, config.break_rule)
        self.now = 0
        """Ticks since this member started."""
        self.cooldowns: dict[str, int] = {}
        """The tick at which this member may choose a successor again, by the successor's name.

        It is kept across terms, because even a transfer that fails may end the term.
        """
        self.must_sync = False
        """Whether the next Ready syncs the hard state even if it is unchanged, to test the disk."""
        self.messages: list[Message] = []
        """This field and the next seven collect the contents of the next Ready."""
        self.after_persist: list[Message] = []
        self.chunks: list[SnapshotChunkRequest] = []
        self.received: list[ReceivedChunk] = []
        self.snapshot: SnapshotMeta | None = None
        self.read_states: list[tuple[int, int]] = []
        self.lost_reads: list[int] = []
        self.events: list[CoreEvent] = []
        self._violations: set[tuple[str, int]] = set()

    def clear_outbox(self) -> None:
        """Starts an empty outbox, after the previous one was handed to the host in a Ready."""
        self.must_sync = False
        self.messages = []
        self.after_persist = []
        self.chunks = []
        self.received = []
        self.snapshot = None
        self.read_states = []
        self.lost_reads = []
        self.events = []

    def send_term(self, message: Message) -> None:
        """Queues a message that may raise its receiver's term, or lead to a campaign.

        After its own campaign, a member waits for its disk first. If that hangs, the member would otherwise
        depose leaders with terms in which it never asks for a vote.
        """
        outbox = self.after_persist if self.vote == self.id else self.messages
        outbox.append(message)

    def list_other_voters(self) -> list[NodeId]:
        """Returns the voters of both halves of the configuration, without this member."""
        voters = dict.fromkeys((*self.configuration.voters, *self.configuration.outgoing))
        return [voter for voter in voters if voter != self.id]

    def set_role(self, role: RaftRole) -> None:
        """Sets the role, and emits an event if it changed."""
        if role != self.role:
            self.role = role
            self.events.append(CoreEvent(type="RoleChanged", term=self.term, role=role))

    def adopt_configuration(self) -> bool:
        """Adopts the log's latest configuration and its quorum; returns whether it changed.

        A change emits ConfigurationChanged.
        """
        history = self.log.history
        if history.latest is self.configuration:
            return False
        self.configuration = configuration = history.latest
        self.quorum = Quorum(configuration, self.config.break_rule)
        self.events.append(
            CoreEvent(
                type="ConfigurationChanged",
                term=self.term,
                index=history.latest_index,
                detail=configuration.describe(),
                configuration=configuration,
            )
        )
        return True

    def report_violation(self, invariant: str, detail: str, index: int | None = None) -> None:
        """Emits InvariantViolated, at most once per invariant and term: an invariant tends to break again
        with every message.
        """
        if (invariant, self.term) in self._violations:
            return
        self._violations.add((invariant, self.term))
        self.events.append(
            CoreEvent(type="InvariantViolated", term=self.term, index=index, detail=f"{invariant}: {detail}")
        )
