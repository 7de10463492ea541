"""A Raft cluster with its key-value store. `members = { node = 3 }`, and node-0 is the first leader.

`show` may have `elections`, `votes` (their messages), `heartbeats` (the first that arrive, and the first
that are lost), `appends` (the messages of scripted writes), `outcomes` (whenever the background requests
start or stop succeeding), and for the captions `logs` or `values` (of the key x) instead of the term.

The fault `timeout` makes a follower's election timer run out now. A command that ends with `#NUMBER` is sent
with that number within a session.
"""

from collections.abc import Sequence
from functools import partial
from itertools import chain
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.common import Campaign
from faultlab.contract.member import MemberEvent, ReadMode
from faultlab.history.events import Event
from faultlab.history.operations import Operation, pair_events
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Slot
from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace
from faultlab.systems.raft.core.messages import Append, AppendResponse, Heartbeat, VoteRequest, VoteResponse
from faultlab.systems.raft.node.raft_node import RaftNode
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import DiskOptions, Options
from faultlab.text import join_names
from faultlab_course.facts.clients import compute_client_facts, compute_write_rate
from faultlab_course.facts.consensus import (
    compute_counter_facts,
    compute_election_facts,
    compute_foreign_facts,
)
from faultlab_course.mechanism import Panel
from faultlab_course.run import Message, Series, Value

from ..adapters.raft import UNREACHED_BYTES, RaftAdapter
from ..adapters.requests import ReplySlot, decode_reply
from ..clients import Call, HistoryOperation
from ..experiment import ExperimentError, Table, decode, ms_to_ns
from ..faults import ActiveFault, FaultTarget
from ..mechanisms.leases import LeaseTracker
from ..stage import Stage
from ..storyboard import describe_exchange

_ARITY = {"GET": 2, "SET": 3, "INCR": 2}
_ELECTION_TICKS = 10


class _Settings(Table, frozen=True, kw_only=True):
    election_timeout_ms: Annotated[int, Meta(ge=50, le=10_000)] = 300
    """A follower campaigns after one to two times this."""
    fixed_timeouts: dict[str, Annotated[float, Meta(ge=0, lt=1)]] = msgspec.field(default_factory=dict)
    """Members whose timeout is not random, and where in that range it lies."""
    pre_vote: bool = False
    check_quorum: bool = True
    reads: ReadMode = "linearizable"
    value_bytes: Annotated[int, Meta(ge=0, le=10_000)] = 0
    """Values are padded to this size."""
    strangers: tuple[str, ...] = ()
    """Clients whose requests count for no fact, because the system's owner does not know of them."""


class RaftStage(Stage):
    """Shows terms, elections and logs."""

    topics = ("elections", "votes", "heartbeats", "appends", "outcomes", "logs", "values")
    own_faults = ("timeout",)
    adapter: RaftAdapter
    simulation: RaftSimulation

    def build_adapter(self, seed: int, trace: Trace) -> RaftAdapter:
        """Returns the adapter of a Raft cluster. Raises ValueError for invalid members or settings."""
        experiment = self.experiment
        settings = self._settings = decode(experiment.settings, _Settings, "simulated.settings")
        if list(experiment.members) != ["node"]:
            raise ValueError("members: the only role of raft is node")
        if settings.reads == "lease" and not settings.check_quorum:
            raise ValueError("settings: a lease needs check_quorum")
        options = Options(
            members=experiment.members["node"],
            prefix="node-",
            spares=0,
            election_ns=settings.election_timeout_ms * MS,
            election_ticks=_ELECTION_TICKS,
            pre_vote=settings.pre_vote,
            check_quorum=settings.check_quorum,
            reads=settings.reads,
            on_follower="redirect",
            snapshot_log_bytes=UNREACHED_BYTES,
            network=self.network_options,
            disk=DiskOptions(latency_ns=ms_to_ns(experiment.disk_ms), segment_bytes=1 << 20),
        )
        return RaftAdapter(
            options,
            seed,
            trace,
            format_caption=self._format_caption,
            rule=self.rule,
            fixed_timeouts=settings.fixed_timeouts,
            keep_events=True,
        )

    def start(self) -> None:
        """Starts the members, and schedules the first member's election timer to run out early."""
        self.adapter.labels = self.clients.labels
        self._session_id = 0
        """The session that numbered requests use; 0 until it is open."""
        self._since_fault: list[MemberEvent] = []
        self._latest_won = 0
        self._leading: dict[str, int] = {}
        """Each member that believes that it leads, with its term."""
        self._lag = self._peer_bytes = 0
        self._succeeds: dict[str, bool] = {}
        self._leases = LeaseTracker(self.simulation, ms_to_ns(self.experiment.lasts_ms))
        super().start()
        self.simulation.new_cluster = False
        # With leases nobody votes for one election timeout after a start.
        wait_ns = self.simulation.options.election_ns if self._settings.reads == "lease" else 0
        self.simulation.loop.after(wait_ns + MS, self._expire_election_timer, self.names[0])

    # Clients.

    def get_serving_members(self, words: list[str]) -> Sequence[str]:
        """Returns all members. Raises ExperimentError unless the command is a valid GET, SET or INCR."""
        if _ARITY.get(words[0]) != len(_strip_request_number(words)):
            raise ExperimentError(f"{' '.join(words)!r} is none of GET KEY, SET KEY VALUE and INCR KEY")
        return self.names

    def to_history_operation(self, words: list[str]) -> HistoryOperation:
        """Returns the history's operation for a command, INCR included, without its request number."""
        return (
            HistoryOperation("incr", words[1])
            if words[0] == "INCR"
            else super().to_history_operation(_strip_request_number(words))
        )

    def submit(self, member: str, words: list[str], slot: Slot) -> None:
        """Submits a command, with a SET's value padded and a numbered request wrapped in REQ."""
        command = list(_strip_request_number(words))
        if words[0] == "SET":
            command[2] = command[2].encode().ljust(self._settings.value_bytes).decode()
        if len(command) < len(words):
            command = ["REQ", str(self._session_id), words[-1].removeprefix("#"), *command]
        super().submit(member, command, slot)

    def _on_session_opened(self, result: Result) -> None:
        """Stores the ID of the new session for numbered requests, and ignores an error."""
        if isinstance(result, int):
            self._session_id = result

    def on_answer(self, call: Call) -> None:
        """Handles an answer, tracks the greatest lag, and may show a repeated request's outcome."""
        super().on_answer(call)
        commit = max((process.node.core.commit for process in self.simulation.list_processes()), default=0)
        for process in self.simulation.list_processes():
            self._lag = max(self._lag, commit - process.node.core.last_index)
        has_begun = self.simulation.loop.now >= ms_to_ns(self.experiment.show_from_ms)
        if has_begun and not call.scripted and self._is_topic_shown("outcomes"):
            self._show_outcome(call)

    def _show_outcome(self, call: Call) -> None:
        """Shows a background request if its outcome differs from the last, or is the first success after a
        fault.
        """
        succeeds = call.outcome == "ok"
        kind = "read" if call.words[0] == "GET" else "write"
        fault_changes = len([at_ns for at_ns in self.changes_ns if at_ns <= call.start_ns])
        is_first_success = succeeds and self.story.count_occurrence((call.client, fault_changes))
        if self._succeeds.get(call.client) == succeeds and not is_first_success:
            return
        self._succeeds[call.client] = succeeds
        member = call.targets[0]
        took_ms = (self.simulation.loop.now - call.start_ns) / MS
        arrows = [Message(source=call.client, target=member, label=kind)]
        if call.member:
            arrows.append(Message(source=member, target=call.client, label="OK" if succeeds else "error"))
        if succeeds:
            verb = "answers" if kind == "read" else "acknowledges"
            text = f"{member} {verb} {call.client}'s {kind} after {took_ms:.0f} ms."
        elif call.member:
            text = f"{member} answers {call.client}'s {kind} with an error."
        else:
            text = f"{call.client} has waited {took_ms:.0f} ms for {member} to answer a {kind}, and gives up."
        self.story.add(text, arrows)

    # Members.

    def _format_caption(self, node: RaftNode) -> str:
        """Returns a member's caption: its log position, its value of x or its term, as the topics say."""
        core = node.core
        if self._is_topic_shown("logs"):
            return (
                f"log {core.last_index}, commit {core.commit}"
                if core.last_index < 10
                else f"log {core.last_index}"
            )
        if self._is_topic_shown("values"):
            value = decode_reply(node.store.value(b"x"))
            return "no x" if value is None else f"x = {value}"
        return f"term {core.term}"

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns Raft's panels, after a time line of the lease if reads rely on one."""
        panels = super().build_panels()
        return (self._leases.build_panel(), *panels) if self._settings.reads == "lease" else panels

    def describe_opening(self) -> str:
        """Returns the first step's text, which names the leader if there is one and it has followers."""
        if self.simulation.find_leader() is None or len(self.names) == 1:
            return super().describe_opening()
        return f"{self.resolve('leader')} is the leader. The others are followers."

    def describe_closing(self) -> str:
        """Returns the last step's text, which names each member that believes that it leads."""
        leaders = [
            process.machine.name
            for process in self.simulation.list_processes()
            if process.node.core.role == "leader"
        ]
        if len(leaders) > 1:
            return f"The run ends while {join_names(leaders)} each believe that they lead."
        return (
            f"The run ends with {join_names(leaders)} as leader."
            if leaders
            else "The run ends without a leader."
        )

    def inject(self, target: FaultTarget) -> ActiveFault:
        """Lets election timers run out for a `timeout` fault, and injects other faults as usual."""
        if target.fault.kind != "timeout":
            return super().inject(target)
        for member in target.members:
            self.simulation.loop.after(1, self._expire_election_timer, member)
        return ActiveFault(f"The election timer of {target.format_members()} runs out.")

    def _expire_election_timer(self, name: str) -> None:
        """Ticks a running follower until its election timeout has passed or its role changes."""
        process = self.simulation.machines[name].process
        for _ in range(2 * _ELECTION_TICKS):
            if process is not None and process.node.core.role == "follower":
                process.enter(process.node.ticks, 1)

    def on_event(self, event: MemberEvent) -> None:
        """Tracks campaigns and leaders, and adds steps for them if the experiment shows elections.

        After an election, opens a session if the scripts have numbered requests and none is open.
        """
        member = event.member
        term = event.term or 0
        text = ""
        campaign = facts_of(event, Campaign)
        if self.fault_ns is not None:
            self._since_fault.append(event)
        if campaign is not None and campaign.kind == "preVote":
            if self.story.count_occurrence(("pre-vote", member)):
                text = (
                    f"{member} hears no leader, and becomes a pre-candidate: it asks the others whether"
                    " they would vote for it (PreVote)."
                )
        elif campaign is not None:
            if self.story.count_occurrence(("campaign", member), 2):
                text = f"{member} becomes a candidate in term {term}, and asks for votes (RequestVote)."
        elif event.type == "LeaderElected":
            self._leading[member] = term
            self._latest_won = term
            self._leases.on_elected(member)
            text = f"{member} has a majority of the votes, and is the leader of term {term}."
            if not self._session_id and self._has_numbered_requests():
                slot = ReplySlot(self._on_session_opened)
                self.simulation.loop.after(MS, self.adapter.submit, member, ["SESSION", "OPEN"], slot)
        elif event.type == "RoleChanged" and event.role == "follower" and member in self._leading:
            text = f"{member} stops leading, because {self._explain_step_down(member, term)}."
            del self._leading[member]
        elif event.type == "Started":
            self._leading.pop(member, None)
        if text and self._is_topic_shown("elections"):
            self.story.add(text)

    def _explain_step_down(self, member: str, term: int) -> str:
        """Returns why a leader has stepped down, as a clause to follow "because"."""
        if term > self._leading[member]:
            return f"it has learnt of the later term {term}"
        process = self.simulation.find_latest_process(member)
        if process is not None and not process.node.core.configuration.has_vote(process.id):
            return "it has been removed from the cluster"
        return "it no longer hears from a majority"

    def on_frame(self, channel: int, payload: bytes, arrow: Message) -> None:
        """Adds a frame's size to the bytes that the members have exchanged, and handles its messages."""
        self._peer_bytes += len(payload)
        super().on_frame(channel, payload, arrow)

    def on_message(self, message: Any, arrow: Message) -> None:
        """Adds votes, heartbeats and appends to the story if the experiment shows their topic."""
        if self._settings.reads == "lease" and not arrow.lost:
            if isinstance(message, Heartbeat):
                self._leases.on_heartbeat(arrow.source, arrow.target)
            # A reply renews the lease only once the leader has handled it.
            self.simulation.loop.after(0, self._leases.read_lease)
        match message:
            case VoteRequest(pre_vote=False) if self._is_early(message.term):
                phrase = "a vote request (RequestVote)"
                self._show_round("votes", arrow, (message.sender, message.term), "RequestVote", phrase)
            case VoteResponse(pre_vote=False) if self._is_early(message.term) and self._is_topic_shown(
                "votes"
            ):
                self._show_vote(message, arrow)
            case Heartbeat() if self._is_first_of_its_kind(message, arrow):
                phrase = "a heartbeat (an empty AppendEntries)"
                self._show_round("heartbeats", arrow, (message.term, message.round), "heartbeat", phrase)
            case Append(entries=[*_, last]) if not arrow.lost or self.story.count_occurrence(
                (arrow, last.index)
            ):
                phrase = f"entry {last.index} (AppendEntries)"
                self._show_round("appends", arrow, message.term, f"AppendEntries {last.index}", phrase)
            case AppendResponse(rejected=False):
                phrase = f"“stored {message.index}” (the reply to AppendEntries)"
                self._show_round("appends", arrow, message.term, f"stored {message.index}", phrase)

    def _show_round(self, topic: str, arrow: Message, round_: object, label: str, phrase: str) -> None:
        """Adds a message's arrow to the step that shows its round, such as a broadcast, if the experiment's
        `show` lists the topic. `label` is for the arrow, `phrase` for the sentence.
        """
        if self._is_topic_shown(topic):
            labelled = msgspec.structs.replace(arrow, label=label)
            describe = partial(describe_exchange, phrase=phrase)
            self.story.add_to_round((label, round_), labelled, describe, routine=topic == "heartbeats")

    def _show_vote(self, vote: VoteResponse, arrow: Message) -> None:
        """Adds a step in which a member grants or refuses its vote, and says if the answer is lost."""
        text = (
            f"{vote.sender} gives its vote to {vote.to}."
            if vote.granted
            else f"{vote.sender} refuses to vote for {vote.to}."
        )
        arrow = msgspec.structs.replace(arrow, label="yes" if vote.granted else "no")
        if arrow.lost:
            text += " The answer does not arrive."
        if vote.granted:
            # The snapshot is taken before the vote is counted, because winning has a step of its own.
            self.story.add_before_delivery(text, [arrow])
        else:
            self.story.add(text, [arrow], essential=False)

    def _is_early(self, term: int) -> bool:
        """Returns whether a term is at most two after the last won, as failing elections are all alike."""
        return term <= self._latest_won + 2

    def _is_first_of_its_kind(self, heartbeat: Heartbeat, arrow: Message) -> bool:
        """Counts a heartbeat, and returns whether it is new for its arrow, term and state of faults."""
        return self.story.count_occurrence((arrow, len(self.changes_ns), heartbeat.term))

    # Facts.

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        """Returns the general facts, and those on counters, lost writes, elections, lag and traffic."""
        known = [operation for operation in operations if operation.session not in self._settings.strangers]
        facts = super().compute_facts(known) | compute_counter_facts(known) | compute_foreign_facts(known)
        facts["lost_writes"] = compute_client_facts([*known, *self._make_final_reads(known)], None)[
            "lost_writes"
        ]
        facts |= compute_election_facts(self._since_fault)
        facts["last_leader"] = "nobody" if self.simulation.find_leader() is None else self.resolve("leader")
        facts["follower_lag"] = self._lag
        if facts["writes_ok"]:
            facts["peer_bytes_per_write"] = self._peer_bytes // int(facts["writes_ok"])
        reads = [operation for operation in known if not operation.is_write]
        if reads:
            facts["last_read"] = (reads[-1].result or "nothing") if reads[-1].outcome == "ok" else "no answer"
        return facts

    def compute_series(self, operations: Sequence[Operation]) -> tuple[Series, ...]:
        """Returns the write rate over time if a client repeats requests and outcomes are shown."""
        repeats = any(client.repeat for client in self.experiment.clients.values())
        return (compute_write_rate(operations),) if repeats and self._is_topic_shown("outcomes") else ()

    def _make_final_reads(self, operations: Sequence[Operation]) -> list[Operation]:
        """Returns a read of every written key from the most advanced member, so that a lost write would show.
        The values come straight from the member's store. The list is empty if no member is running.
        """
        nodes = [process.node for process in self.simulation.list_processes()]
        if not nodes:
            return []
        store = max(nodes, key=lambda node: (node.store.applied_term, node.store.applied_index)).store
        events = []
        now = self.simulation.loop.now + 1
        for key in dict.fromkeys(operation.key for operation in operations if operation.f == "write"):
            value = decode_reply(store.value(str(key).encode()))
            events.append(Event("audit", "invoke", "read", key, None, now))
            events.append(Event("audit", "ok", "read", key, value and value.rstrip(), now))
        return pair_events(events)

    def _is_topic_shown(self, topic: str) -> bool:
        """Returns whether the experiment's `show` lists the topic."""
        return topic in self.experiment.show

    def _has_numbered_requests(self) -> bool:
        """Returns whether any client's script has a request with a number such as `#1`."""
        scripts = (client.script for client in self.experiment.clients.values())
        return any("#" in request.send for request in chain.from_iterable(scripts))


def _strip_request_number(words: list[str]) -> list[str]:
    """Returns a command's words without a trailing request number such as `#1`."""
    return words[:-1] if words[-1].startswith("#") else words


run = RaftStage.run
