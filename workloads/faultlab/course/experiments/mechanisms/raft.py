"""Panels that show Raft's terms, votes, election timers and logs (Raft paper, figure 2)."""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial

import msgspec

from faultlab.course.mechanism import (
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
    align_logs,
    make_row,
    make_votes,
)
from faultlab.sim.hardware.machine import Process
from faultlab.sim.loop import MS
from faultlab.systems.raft.core import messages
from faultlab.systems.raft.core.configuration import Configuration, name_of
from faultlab.systems.raft.core.quorum import majority
from faultlab.systems.raft.kv.commands import Op
from faultlab.systems.raft.node.raft_node import RaftNode
from faultlab.systems.raft.simulation.cluster import RaftSimulation

ROLE_TONES: dict[str, Tone] = {"leader": "main", "candidate": "warn", "pre-candidate": "warn"}
_MAX_ENTRY_CHARACTERS = 10
_VISIBLE_DRIFT = 0.01
_CANDIDATES = ("pre-candidate", "candidate")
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
    members = Table(
        title="Terms and timers",
        columns=("member", "role", "term", "voted for", "election timer"),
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
        counts += _build_quorums(process)
    quorums = Quorums(
        title="Majorities",
        note=_VOTING_RULE if has_election and not simulation.break_rule else "",
        quorums=tuple(counts),
    )
    return members, logs, quorums


def get_role(node: RaftNode) -> str:
    """Returns a member's Raft role as the lessons spell it, with `pre-candidate` for `preCandidate`."""
    return "pre-candidate" if node.core.role == "preCandidate" else node.core.role


def _build_member_row(process: Process[RaftNode], simulation: RaftSimulation) -> Row:
    """Returns a row with a member's role, term and vote, and its election timer or lease."""
    core, name = process.node.core, process.machine.name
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
    commit, last_shown = core.commit, core.synced_index if process.ended else core.last_index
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


def _build_quorums(process: Process[RaftNode]) -> list[Quorum]:
    """Returns the votes that have reached a candidate, or who a leader knows to have its last entry.

    A new leader shows both. The list is empty for a follower and for a process that has ended.
    """
    core, name = process.node.core, process.machine.name
    if process.ended or core.role == "follower":
        return []
    if core.role == "preCandidate":
        return _count_votes(
            f"{name}, support for term {core.term + 1} (PreVote)", core.configuration, core.votes
        )
    election = _count_votes(
        f"{name}, votes in term {core.term} (RequestVote)", core.configuration, core.votes
    )
    if core.role == "candidate":
        return election
    stored = {peer: known.match_index for peer, known in core.progress.items()}
    stored[process.id] = core.synced_index
    holders = {member: True for member, index in stored.items() if index >= core.last_index}
    copies = _count_votes(
        f"{name}, copies of entry {core.last_index} (AppendEntries)", core.configuration, holders
    )
    # The election is of interest only until the leader has added something to its no-op.
    is_new = sum(entry.term == core.term for entry in core.entries) <= 1
    return [*election, *copies] if is_new else copies


def _count_votes(title: str, configuration: Configuration, answers: Mapping[str, bool]) -> list[Quorum]:
    """Returns one count, or two while the voters change: the old and the new ones each need a majority."""
    by_name = {name_of(member): answer for member, answer in answers.items()}
    halves = {title: configuration.voters, f"{title}, old members": configuration.outgoing}
    return [
        Quorum(name=label, needed=majority(len(voters)), votes=make_votes(map(name_of, voters), by_name))
        for label, voters in halves.items()
        if voters
    ]
