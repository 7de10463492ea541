"""The lab's Raft store in the sandbox, with the simulator's invariants and its supervisor for membership."""

from collections.abc import Sequence
from itertools import chain, combinations
from typing import Any, ClassVar, Final, cast

from msgspec.structs import replace

from faultlab.contract.member import ReadMode
from faultlab.runtime.resp.encoder import Result
from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.raft.core import messages
from faultlab.systems.raft.core.configuration import name_of
from faultlab.systems.raft.core.quorum import majority
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.node import proposals, waiting_reads
from faultlab.systems.raft.node.raft_node import RAFT_CHANNEL, RaftNode
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import DiskOptions, Options
from faultlab.systems.raft.simulation.supervisor import Supervisor
from faultlab.text import join_names
from faultlab_course.experiments.adapters.raft import UNREACHED_BYTES, RaftAdapter, prepare_command
from faultlab_course.experiments.mechanisms.raft import build_progress_tables
from faultlab_course.mechanism import Entry, Logs, Panel
from faultlab_course.run import Member
from faultlab_course.sandbox.actions import Action
from faultlab_course.sandbox.systems import SPARES

from .history import KEY, Call
from .network import NO_LATENCY, Frame
from .playground import Playground

_TICK_MS: Final = 20
_HEARTBEAT_TICKS: Final = 5
_FIRST_ELECTION_MS: Final = 330
"""The time until node-0 is elected and its followers know that its first entry is committed."""
_LATEST_COLUMNS: Final = 5
_NOT_OVERWRITTEN: Final = "no overwritten commits"
"""The sandbox's name for the simulator's invariant `no committed entry is lost`.

That invariant still holds while an old leader keeps an entry that the rest of the cluster has lost.
"""


class RaftPlayground(Playground):
    """The playground of the Raft store, in which node-0 leads at the start."""

    invariants: ClassVar = {
        "election safety": "A term has at most one leader.",
        "log matching": "Logs that share an entry are the same up to that entry.",
        "commitment": "A leader commits only up to an entry of its own term that a majority has.",
        "leader completeness": "Every later leader has every committed entry.",
        _NOT_OVERWRITTEN: "No member replaces a committed entry in its own log.",
        "state machine safety": "All members apply the same entry at each index.",
    }
    reasons: ClassVar = {
        proposals.REPLACED: "its entry was overwritten",
        proposals.OUTCOME_UNKNOWN: "not decided in time",
        waiting_reads.LOST: "it no longer leads",
        waiting_reads.NOT_CONFIRMED: "no majority confirms that it leads",
    }
    adapter: RaftAdapter
    simulation: RaftSimulation

    def build_adapter(self, seed: int, trace: Trace) -> RaftAdapter:
        """Returns the adapter of a Raft cluster with the student's settings and spare machines."""
        settings = self.settings
        election_ms = int(settings["election_timeout_ms"])
        options = Options(
            members=int(settings["members"]),
            prefix="node-",
            spares=SPARES,
            election_ns=election_ms * MS,
            election_ticks=election_ms // _TICK_MS,
            heartbeat_ticks=_HEARTBEAT_TICKS,
            pre_vote=bool(settings["pre_vote"]),
            check_quorum=bool(settings["check_quorum"]),
            reads=cast("ReadMode", settings["reads"]),
            snapshot_log_bytes=UNREACHED_BYTES,
            # One entry in each message, as in the paper's figures. Figure 8 needs two to arrive separately.
            max_entries_bytes_per_message=1,
            max_inflight_messages=256,
            network=NO_LATENCY,
            # The log's files are allocated in advance, and a checkpoint keeps each one that has changed.
            disk=DiskOptions(latency_ns=1, segment_bytes=8192),
        )
        return RaftAdapter(options, seed, trace, format_caption=_format_caption, rule=self.rule)

    def start(self) -> None:
        """Starts the supervisor, and runs the simulation until the first member has been elected."""
        self._roles: dict[str, str] = {}
        self._campaigns: dict[str, int] = {}
        """The term of each member's latest election."""
        self._acknowledged: list[tuple[bytes, int]] = []
        """Each acknowledged write's command, and the term in which it was acknowledged."""
        self._always_connected: dict[str, set[str]] = {}
        """Maps each leader to the members whose link to it has worked ever since its election."""
        self._log_terms: dict[str, list[int]] = {}
        """The term of each entry in each member's log, when the outcomes were last updated."""
        self._committed: set[tuple[int, int]] = set()
        """The index and term of each entry that any member has committed."""
        self._supervisor = Supervisor(self.simulation, period_ns=_HEARTBEAT_TICKS * _TICK_MS * MS)
        self._supervisor.start()
        self._expire_election_timer(self.simulation.options.names[0])
        self.adapter.run_until(_FIRST_ELECTION_MS * MS)
        # A leader that commits alone has done so with its no-op. By now every member has that entry.
        self.broken.clear()

    # Actions.

    def find_obstacle(self, action: Action) -> str:
        """Returns why an action is impossible, or an empty string.

        Adds Raft's rules for `add`, `remove` and `timeout`.
        """
        desired_members = self._supervisor.desired_voters
        match action:
            case Action("add", (name,)):
                return f"{name} is a member already" if name in desired_members else ""
            case Action("remove", (name,)) if name not in desired_members:
                return f"{name} is not a member, or is being removed already"
            case Action("remove", (name,)) if len(desired_members) == 1:
                return f"{name} is the last member"
            case Action("timeout", (name,)) if not super().find_obstacle(action):
                if self._get_core(name).role == "leader":
                    return "a leader has no election timer"
                if name not in map(name_of, self._get_core(name).configuration.voters):
                    return f"{name} has no vote"
        return super().find_obstacle(action)

    def perform(self, action: Action) -> str:
        """Performs an action, including `timeout`, `add` and `remove`, and returns its description."""
        desired_members = self._supervisor.desired_voters
        match action:
            case Action("timeout", (name,)):
                self._expire_election_timer(name)
                return f"You let the election timer of {name} run out."
            case Action("add", (name,)):
                self.simulation.machines[name].down_reasons.clear()
                self._supervisor.set_desired_voters(sorted([*desired_members, name]))
                return f"You ask the leader to add {name}. It gets a vote once it has caught up."
            case Action("remove", (name,)):
                self._supervisor.set_desired_voters(other for other in desired_members if other != name)
                return f"You ask the leader to remove {name}."
        return super().perform(action)

    def _expire_election_timer(self, name: str) -> None:
        """Gives a running member as many ticks as its election timer has left, and at least one."""
        process = self.simulation.machines[name].process
        assert process is not None
        elapsed, timeout = process.node.core.election_timer
        process.enter(process.node.ticks, max(1, timeout - elapsed))

    def report_broken(self, invariant: str, description: str) -> None:
        """Records a violation under the sandbox's name for the invariant."""
        is_overwritten = invariant == "no committed entry is lost"
        super().report_broken(_NOT_OVERWRITTEN if is_overwritten else invariant, description)

    # Clients.

    def on_success(self, call: Call, result: Result, term: int | None) -> Any:
        """Handles a result, remembers an acknowledged write, and records if its term is an old one."""
        if call.f == "write":
            current_term = self._get_core(call.member).term
            command = prepare_command(call.words)
            assert isinstance(command, bytes)
            self._acknowledged.append((command, current_term))
            if term is not None and term < current_term:
                self.outcomes.add("old write acknowledged")
        return super().on_success(call, result, term)

    # What a student sees.

    def list_names(self) -> list[str]:
        """Returns the members that are running, are in the configuration, or are meant to be voters."""
        in_use = {
            *self._supervisor.desired_voters,
            *map(name_of, self.simulation.observer.configuration.members),
        }
        return [
            name for name, machine in self.simulation.machines.items() if machine.process or name in in_use
        ]

    def show_member(self, name: str) -> Member:
        """Returns a member for the diagram, as `to be added` if it is neither running nor crashed."""
        machine = self.simulation.machines[name]
        if machine.process is None and not machine.down_reasons:
            return Member(name=name, role="to be added")
        return super().show_member(name)

    def read_timers(self) -> dict[str, float]:
        """Returns the share of the election timeout that is left at each running member but leaders."""
        timers: dict[str, float] = {}
        for process in self.simulation.list_processes():
            if process.node.core.role != "leader":
                elapsed, timeout = process.node.core.election_timer
                timers[process.machine.name] = round(max(0, 1 - elapsed / timeout), 2)
        return timers

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the adapter's panels after the logs, whose earlier columns are folded, and the leaders'
        indexes.
        """
        # The diagram beside the panels has the terms and timers too, so the logs come first.
        panels = self.adapter.build_panels(self.list_names())
        logs = [_fold_earlier_columns(panel) for panel in panels if isinstance(panel, Logs)]
        others = [panel for panel in panels if not isinstance(panel, Logs)]
        return (*logs, *build_progress_tables(self.simulation), *others)

    def was_ignored(self, frame: Frame) -> bool:
        """Returns whether the frame is a vote request of a later term that its receiver ignores."""
        process = self.simulation.machines[frame.target].process
        if process is None or frame.channel != RAFT_CHANNEL:
            return False
        request = messages.decode(frame.payload)[0]
        core = process.node.core
        return (
            isinstance(request, messages.VoteRequest) and request.term > core.term and core.ignores_campaigns
        )

    def on_event(self, event: TraceEvent) -> None:
        """Adds notes on roles, commits and membership, and forgets a crashed member's role."""
        name = event.member
        if event.kind == "role":
            self._on_role_changed(name, event.text, event.term)
        elif event.kind == "commit" and self._roles.get(name) == "leader":
            self.add_note(f"{name} commits its log up to entry {event.index}.")
        elif event.kind == "configuration" and self._roles.get(name) == "leader":
            self.add_note(_describe_configuration(name, event.index, self._get_core(name)))
        elif event.kind == "crashed":
            self._roles.pop(name, None)
            self._campaigns.pop(name, None)
            self._always_connected.pop(name, None)
            if (
                name not in self._supervisor.desired_voters
                and not self.simulation.machines[name].down_reasons
            ):
                self.add_note(f"{name} is no longer a member, and is shut down.")

    def on_send(self, name: str) -> None:
        """Checks whether a candidate that is sending has begun another election."""
        # A candidate that tries again keeps its role, so no event reports its new term.
        if self._roles.get(name) == "candidate" and self._get_core(name).role == "candidate":
            self._on_campaign(name, self._get_core(name).term)

    def _on_campaign(self, name: str, term: int) -> None:
        """Adds a note that a member starts an election, once for each term."""
        if self._campaigns.get(name) != term:
            self._campaigns[name] = term
            self.add_note(f"{name} starts an election for term {term}, and sends RequestVote.")

    def _on_role_changed(self, name: str, role: str, term: int) -> None:
        """Records a member's new role with a note, and detects when a healthy leader is deposed."""
        before = self._roles.get(name)
        self._roles[name] = role
        if role == "leader":
            self._always_connected[name] = {
                other for other in self.list_names() if not self.links.is_cut(name, other)
            }
            self.add_note(f"{name} has a majority of the votes, and is the leader of term {term}.", "main")
        elif role == "candidate":
            self._on_campaign(name, term)
        elif role == "preCandidate":
            self.add_note(f"{name} sends PreVote, to ask whether it could win term {term + 1}.")
        elif before == "leader":
            if len(self._always_connected.pop(name)) >= majority(len(self.list_names())):
                self.outcomes.add("healthy leader deposed")
            self.add_note(f"{name} steps down, and is a follower in term {term}.", "warn")
        else:
            self.add_note(f"{name} gives up its election, and is a follower in term {term}.")

    # Outcomes.

    def update_outcomes(self) -> None:
        """Updates the outcomes, including rival log entries, erased writes and two leaders."""
        super().update_outcomes()
        self._report_overwritten_entries()
        for name, connected in self._always_connected.items():
            connected -= {other for other in connected if self.links.is_cut(name, other)}
        latest = map(self.simulation.find_latest_process, self.simulation.machines)
        logs = [process.node.core.entries for process in latest if process is not None]
        if any(_have_conflict(*pair) for pair in combinations(logs, 2)):
            self.outcomes.add("rival entries")
        stored = {entry.data for entry in chain.from_iterable(logs)}
        if any(command not in stored for command, _ in self._acknowledged):
            self.outcomes.add("write erased")
        leader = self.simulation.find_leader()
        if leader is not None:
            self._update_leader_outcomes(leader.node.core)

    def _report_overwritten_entries(self) -> None:
        """Adds a note for each member that has replaced entries of its log with a leader's."""
        for process in self.simulation.list_processes():
            name = process.machine.name
            core = process.node.core
            before = self._log_terms.get(name, [])
            self._log_terms[name] = [entry.term for entry in core.entries]
            self._committed.update((entry.index, entry.term) for entry in core.entries[: core.commit])
            for entry, term in zip(core.entries, before, strict=False):
                if entry.term != term:
                    state = "committed" if (entry.index, term) in self._committed else "uncommitted"
                    rest = ", and drops all that followed it" if len(before) > entry.index else ""
                    self.add_note(
                        f"{name} overwrites its {state} entry {entry.index} of term {term} "
                        f"with the leader's entry of term {entry.term}{rest}.",
                        "warn",
                    )
                    break

    def _update_leader_outcomes(self, leader: Raft) -> None:
        """Records two leaders, a term ahead of the leader's, and an acknowledged write that it lacks."""
        cores = [process.node.core for process in self.simulation.list_processes()]
        if sum(core.role == "leader" for core in cores) > 1:
            self.outcomes.add("two leaders")
        if any(core.term > leader.term for core in cores):
            self.outcomes.add("term ahead of the leader")
        stored = {entry.data for entry in leader.entries}
        if any(term < leader.term and command not in stored for command, term in self._acknowledged):
            self.outcomes.add("leader lacks a write")

    def _get_core(self, name: str) -> Raft:
        """Returns the Raft core of a member's latest process, even if that process has ended."""
        process = self.simulation.find_latest_process(name)
        assert process is not None
        return process.node.core


def _format_caption(node: RaftNode) -> str:
    """Returns a member's term, followed by its value of the sandbox's key if it has one."""
    value = node.store.value(KEY.encode())
    return f"term {node.core.term}" + ("" if value is None else f", {KEY} = {value.decode()}")


def _fold_earlier_columns(panel: Logs) -> Logs:
    """Folds all but the latest columns into one. A lesson's logs have few terms, but these can have many."""
    entries_of_all = chain.from_iterable(log.entries for log in panel.logs)
    columns = sorted({entry.first for entry in entries_of_all})
    if len(columns) <= _LATEST_COLUMNS + 1:
        return panel
    first_shown = columns[-_LATEST_COLUMNS]
    logs = []
    for log in panel.logs:
        earlier = [entry for entry in log.entries if entry.first < first_shown]
        entries = list(log.entries[len(earlier) :])
        if earlier:
            last = earlier[-1]
            text = "…" if last.last == first_shown - 1 else f"to {last.last}"
            entries.insert(0, Entry(first=columns[0], last=first_shown - 1, text=text, settled=last.settled))
        logs.append(replace(log, entries=tuple(entries)))
    return replace(panel, logs=tuple(logs))


def _have_conflict(log: Sequence[messages.Entry], other: Sequence[messages.Entry]) -> bool:
    """Returns whether two logs conflict. By log matching, comparing at the shorter one's end is enough."""
    length = min(len(log), len(other))
    return length > 0 and log[length - 1].term != other[length - 1].term


def _describe_configuration(leader: str, index: int, core: Raft) -> str:
    """Returns a sentence on the change of membership that the leader has appended at `index`."""
    configuration = core.configuration
    voters = join_names(sorted(map(name_of, configuration.voters)))
    if configuration.outgoing:
        old = join_names(sorted(map(name_of, configuration.outgoing)))
        change = f"joint consensus, which needs a majority of {old} and also one of {voters}"
    elif configuration.learners:
        change = (
            f"{join_names(sorted(map(name_of, configuration.learners)))} will get the log, but no vote yet"
        )
    else:
        change = f"from now on, {voters} vote"
    return f"{leader} appends a configuration as entry {index}: {change}."
