"""Deduces which of Redlock's servers have whose key while its holder is paused. Pure.

A run does not record the keys. But a client that got the lock from a bare majority has its key on every
server that it could use.
"""

from collections.abc import Sequence

from faultlab_course.mechanism import Quorum, Quorums, Vote
from faultlab_course.real_runs.systems.locks_pause import HolderPause, find_member
from faultlab_course.real_runs.teaching import FinishedRun
from faultlab_operator.systems.locks.members import CLIENTS


def draw_keys(run: FinishedRun, pause: HolderPause, servers: Sequence[str], at_ns: int) -> Quorums | None:
    """Returns each client's keys against the majority that it needs.

    Returns None for another lock, outside the paused holder's lease, and if the keys cannot be deduced.
    """
    backend = (run.spec.get("backends") or [{}])[0]
    holder = pause.tenure.pod
    needed = len(servers) // 2 + 1
    cut = find_cut_links(run, pause.began_ns)
    granting = [server for server in servers if (holder, server) not in cut]
    is_leased = pause.began_ns <= at_ns <= pause.written_ns and not pause.has_run_out(at_ns)
    if backend.get("type") != "redlock" or not is_leased or len(granting) != needed:
        return None
    down: set[str] = set()
    emptied: set[str] = set()
    for fault in run.faults:
        if fault.record.action == "kill" and pause.began_ns < fault.start_ns <= at_ns:
            if at_ns < fault.end_ns:
                down.update(fault.record.pods or ())
            elif backend.get("persistence", "none") == "none":
                emptied.update(fault.record.pods or ())
    taken = set(granting) - down - emptied
    free = set(servers) - down - taken
    has_other = any(tenure.from_ns <= at_ns < (tenure.until_ns or at_ns + 1) for tenure in pause.others)
    if has_other and len(free) != needed:
        return None

    def find_holders_vote(server: str) -> Vote:
        if server in taken:
            return Vote(member=server, answer="yes", text="has A's key")
        if server in granting:
            return Vote(member=server, answer="no", text="is down" if server in down else "lost A's key")
        return Vote(member=server, answer="none", text="not reached")

    def find_others_vote(server: str) -> Vote:
        if server not in free:
            return Vote(member=server, answer="no", text="is down" if server in down else "has A's key")
        if has_other:
            return Vote(member=server, answer="yes", text="has B's key")
        return Vote(member=server, answer="none", text="has no key")

    return Quorums(
        title="Which servers have whose key",
        quorums=(
            Quorum(name=holder, needed=needed, votes=tuple(map(find_holders_vote, servers))),
            Quorum(
                name=find_member(run, CLIENTS), needed=needed, votes=tuple(map(find_others_vote, servers))
            ),
        ),
    )


def find_cut_links(run: FinishedRun, at_ns: int) -> set[tuple[str, str]]:
    """Returns the source and target of each link that is cut at this time."""
    cut: set[tuple[str, str]] = set()
    for fault in run.faults:
        if fault.start_ns <= at_ns < fault.end_ns:
            cut.update((edge.source, edge.target) for edge in fault.record.cut_edges)
    return cut
