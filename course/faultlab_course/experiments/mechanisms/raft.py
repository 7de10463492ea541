"""Panels that show Raft's terms, votes, election timers and logs (Raft paper, figure 2)."""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial

import msgspec

from faultlab.sim.hardware.machine import Process
from faultlab.sim.loop import MS
from faultlab.systems.raft.core import messages
from faultlab.systems.raft.core.configuration import Configuration, name_of
from faultlab.systems.raft.core.quorum import majority
from faultlab.systems.raft.kv.commands import Op
from faultlab.systems.raft.node.raft_node import RaftNode
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab_course.mechanism import (
    Cell,
    Entry,
    Log,
    Logs,
    Panel,
    Quorum,
    Quorums,
    Row,
    Table,
    Tone,
    Vote,
    align_logs,
    make_row,
    make_votes,
)

ROLE_TONES: dict[str, Tone] = {"leader": "main", "candidate": "warn", "pre-candidate": "warn"}
_MAX_ENTRY_CHARACTERS = 10
_VISIBLE_DRIFT = 0.01
_CANDIDATES = ("pre-candidate", "candidate")
_SPARE_VOTE = "voted, but was not needed"
_VOTING_RULE = "A member votes once in a term, and only for a log at least as up to date as its own."


def build_raft_panels(
    simulation: RaftSimulation, names: Sequence[str] | None = None, labels: Mapping[str, str] | None = None
) -> tuple[Panel, ...]:
    """Returns the state of these members; by default of all that have ever run.

    A member that is down shows the term, the vote and the log that it had synced. A write to a key in
    `labels` is shown by that label.
    """
    latest = map(simulation.find_latest_process, simulation.machines if names is None else names)
    processes = [process for process in latest if process is not None]
    timer_heading = "lease or election timer" if simulation.options.reads == "lease" else "election timer"
    members = Table(
        title="Terms and timers",
        columns=("member", "role", "term", "voted for", timer_heading),
        rows=tuple(_build_member_row(process, simulation) for process in processes),
    )
    note = "t1 means term 1. A solid entry is one that the member knows to be committed."
    if labels:
        note += f" The clients' writes are numbered, as in {next(iter(labels.values()))}."
    # The logs are much alike, so each entry is described once.
    describe = cache(partial(_format_entry, labels=labels or {}))
    logs = Logs(
        title="Logs",
        note=note,
        logs=align_logs([_build_log(process, describe) for process in processes]),
    )
    has_election = any(get_role(process.node) in _CANDIDATES and not process.ended for process in processes)
    counts: list[Quorum] = []
    for process in processes:
        counts += _build_quorums(process, processes)
    quorums = Quorums(
        title="Majorities",
        note=_VOTING_RULE if has_election and not simulation.break_rule else "",
        quorums=tuple(counts),
    )
    return members, logs, quorums


def build_progress_tables(simulation: RaftSimulation) -> list[Table]:
    """Returns a table for each running leader, with the nextIndex and matchIndex of its followers."""
    tables: list[Table] = []
    for process in simulation.list_processes():
        if process.node.core.role != "leader":
            continue
        progress = process.node.core.progress
        next_indexes = process.node.core.next_indexes
        peers = sorted(progress)
        tables.append(
            Table(
                title=f"What the leader {process.machine.name} knows of its followers",
                note="nextIndex is the next entry to send. A new leader waits for a follower's first"
                " confirmation. From then on, nextIndex advances as soon as an entry is sent."
                " matchIndex is the last entry that the follower has confirmed.",
                columns=("", *map(name_of, peers)),
                rows=(
                    make_row("nextIndex", *(str(next_indexes[peer]) for peer in peers)),
                    make_row("matchIndex", *(str(progress[peer].match_index) for peer in peers)),
                ),
            )
        )
    return tables


def list_message_fields(message: messages.Message) -> tuple[tuple[str, str], ...]:
    """Returns a message's fields by the names in figure 2 of the Raft paper, each with its value.

    As in etcd, a heartbeat has no prevLogIndex, and a reply to AppendEntries also has an index.
    """
    fields: dict[str, object] = {"term": message.term}
    match message:
        case messages.VoteRequest():
            fields["candidateId"] = name_of(message.sender)
            fields |= {"lastLogIndex": message.last_index, "lastLogTerm": message.last_term}
        case messages.VoteResponse():
            fields["voteGranted"] = str(message.granted).lower()
        case messages.Append():
            entries = [f"t{entry.term} {_format_entry(entry, {})}" for entry in message.entries]
            fields["leaderId"] = name_of(message.sender)
            fields |= {"prevLogIndex": message.prev_index, "prevLogTerm": message.prev_term}
            fields |= {"entries": f"[{', '.join(entries)}]", "leaderCommit": message.commit}
        case messages.AppendResponse(rejected=False):
            fields |= {"success": "true", "matchIndex": message.index}
        case messages.AppendResponse():
            fields["success"] = "false"
        case messages.Heartbeat():
            fields |= {"leaderId": name_of(message.sender), "entries": "[]", "leaderCommit": message.commit}
    return tuple((name, str(value)) for name, value in fields.items())


def get_role(node: RaftNode) -> str:
    """Returns a member's Raft role as the lessons spell it, with `pre-candidate` for `preCandidate`."""
    return "pre-candidate" if node.core.role == "preCandidate" else node.core.role


def _build_member_row(process: Process[RaftNode], simulation: RaftSimulation) -> Row:
    """Returns a row with a member's role, term and vote, and its election timer or lease."""
    core = process.node.core
    name = process.machine.name
    voted_for = "nobody" if core.vote is None else name_of(core.vote)
    if process.ended:
        return make_row(name, Cell(text="down", tone="bad"), str(core.term), voted_for, "")
    role = get_role(process.node)
    detail = "paused" if process.machine.paused else ""
    rate = process.machine.clock.rate
    speed = f"its clock runs at {rate:.0%} of the true speed" if abs(rate - 1) >= _VISIBLE_DRIFT else ""
    if role == "leader" and simulation.options.reads == "lease":
        timer = Cell(
            text="thinks its lease holds" if core.has_valid_lease() else "has no lease", detail=speed
        )
    elif role == "leader":
        timer = Cell(ticking=True)
    else:
        elapsed, timeout = core.election_timer
        left = max(0, timeout - elapsed)
        left_ms = left * simulation.options.tick_ns // MS
        timer = Cell(text=f"{left_ms} ms left", detail=speed, share=round(left / timeout, 2), ticking=True)
    role_cell = Cell(text=role, detail=detail, tone=ROLE_TONES.get(role, "plain"))
    return make_row(name, role_cell, str(core.term), voted_for, timer)


def _build_log(process: Process[RaftNode], describe: Callable[[messages.Entry], str]) -> Log:
    """Returns a member's log for the panel. For a member that is down, it has only the synced entries."""
    core = process.node.core
    commit = core.commit
    last_shown = core.synced_index if process.ended else core.last_index
    entries = tuple(
        Entry(
            first=entry.index,
            last=entry.index,
            text=describe(entry),
            term=entry.term,
            settled=entry.index <= commit,
        )
        for entry in core.entries
        if entry.index <= last_shown
    )
    return Log(name=process.machine.name, entries=entries, position=f"commit {commit}")


def _format_entry(entry: messages.Entry, labels: Mapping[str, str]) -> str:
    """Returns a short label for a log entry: its command, `members` or `no-op`."""
    if entry.kind == messages.EntryKind.CONFIGURATION:
        return "members"
    text = _format_command(entry.data, labels) if entry.data else "no-op"
    return text if len(text) <= _MAX_ENTRY_CHARACTERS else f"{text[: _MAX_ENTRY_CHARACTERS - 1]}…"


def _format_command(command: bytes, labels: Mapping[str, str]) -> str:
    """Returns an encoded command as a label such as `x=1`. A SET of a key in `labels` gets that label."""
    match msgspec.msgpack.decode(command):
        case [Op.SET, key, *_] if label := labels.get(key.decode(errors="replace")):
            return label
        case [Op.SET, key, value, *_]:
            return f"{key.decode(errors='replace')}={value.decode(errors='replace').rstrip()}"
        case [Op.INCR, key, amount]:
            return f"{key.decode(errors='replace')}{amount:+}"
        case [Op.REQ, _, number, inner, *_]:
            return f"{_format_command(inner, {})} #{number}"
        case [Op.SESSION_OPEN, *_]:
            return "session"
        case [op, *_]:
            return Op(op).name.lower()
    return ""


def _build_quorums(process: Process[RaftNode], everybody: Sequence[Process[RaftNode]]) -> list[Quorum]:
    """Returns the votes that have reached a candidate, or who a leader knows to have its last entry.

    A new leader shows both. The list is empty for a follower and for a process that has ended. A member of
    `everybody` that has voted or has the entry, but was not counted, gets a remark that says why.
    """
    core = process.node.core
    name = process.machine.name
    if process.ended or core.role == "follower":
        return []
    if core.role == "preCandidate":
        title = f"{name}, support for term {core.term + 1} (PreVote)"
        return _count_votes(title, core.configuration, core.votes, {})
    late_voters = {
        other.machine.name: _SPARE_VOTE if core.role == "leader" else "its vote has not arrived"
        for other in everybody
        if (other.node.core.term, other.node.core.vote) == (core.term, process.id)
    }
    title = f"{name}, votes in term {core.term} (RequestVote)"
    election = _count_votes(title, core.configuration, core.votes, late_voters)
    if core.role == "candidate":
        return election
    stored = {peer: known.match_index for peer, known in core.progress.items()}
    stored[process.id] = core.synced_index
    holders = {member: True for member, index in stored.items() if index >= core.last_index}
    unconfirmed = {
        other.machine.name: "not yet on disk" if other is process else "has it, unconfirmed"
        for other in everybody
        if _has_entry(other, core.entries[-1:])
    }
    title = f"{name}, copies of entry {core.last_index} (AppendEntries)"
    copies = _count_votes(title, core.configuration, holders, unconfirmed)
    # The election is of interest only until the leader has added something to its no-op.
    is_new = sum(entry.term == core.term for entry in core.entries) <= 1
    return [*election, *copies] if is_new else copies


def _has_entry(process: Process[RaftNode], wanted: Sequence[messages.Entry]) -> bool:
    """Returns whether the log that the panel shows for a member has one of the wanted entries."""
    core = process.node.core
    last_shown = core.synced_index if process.ended else core.last_index
    return any(entry.index <= last_shown and entry in reversed(core.entries) for entry in wanted)


def _count_votes(
    title: str, configuration: Configuration, answers: Mapping[str, bool], remarks: Mapping[str, str]
) -> list[Quorum]:
    """Returns one count, or two while the voters change: the old and the new ones each need a majority.

    `remarks` has texts by member, which are shown for those that have not answered.
    """
    by_name = {name_of(member): answer for member, answer in answers.items()}

    def add_remark(vote: Vote) -> Vote:
        text = remarks.get(vote.member, "") if vote.answer == "none" else ""
        return Vote(member=vote.member, answer="spare" if text == _SPARE_VOTE else vote.answer, text=text)

    halves = {title: configuration.voters, f"{title}, old members": configuration.outgoing}
    return [
        Quorum(
            name=label,
            needed=majority(len(voters)),
            votes=tuple(map(add_remark, make_votes(map(name_of, voters), by_name))),
        )
        for label, voters in halves.items()
        if voters
    ]
