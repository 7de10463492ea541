"""Judges the committed offsets of the workload `kafka`.

A node may keep the latest commit of a key or the highest. An answer is *current* if some commit has that
offset, and no higher one was acknowledged entirely after it. During the load an old answer is allowed, as an
old poll is. No offset counts as offset 0, and the reverse, with a warning: Maelstrom accepts both.
"""

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from faultlab.history import Operation, Outcome
from faultlab.text import format_count
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import format_seconds
from faultlab_course.maelstrom.record import Record

COMMITS_KEPT: Final = Check(
    "commitsKept", "Was every listed offset committed, and did every node know the last commits in the end?"
)
_NEVER: Final = 1 << 62


class _Commit(NamedTuple):
    offset: int
    start_ns: int
    end_ns: int
    """`_NEVER` if its outcome is unknown."""
    operation: Operation | None


class Commits:
    """The commits that may have happened, by key."""

    def __init__(self) -> None:
        self._by_key: dict[str, list[_Commit]] = {}

    @property
    def keys(self) -> Iterable[str]:
        """The keys for which a commit may have happened."""
        return self._by_key.keys()

    def add(
        self,
        offsets: Mapping[str, int],
        outcome: Outcome,
        start_ns: int,
        end_ns: int,
        operation: Operation | None = None,
    ) -> None:
        """Records a commit for each key, unless it failed. A commit with an unknown outcome never ends."""
        if outcome == "fail":
            return
        for key, offset in offsets.items():
            commit = _Commit(offset, start_ns, end_ns if outcome == "ok" else _NEVER, operation)
            self._by_key.setdefault(key, []).append(commit)

    def has(self, key: str, offset: int, before_ns: int = _NEVER) -> bool:
        """Returns whether a commit of this offset began before `before_ns`."""
        return any(
            commit.offset == offset and commit.start_ns < before_ns for commit in self._by_key.get(key, ())
        )

    def find_newer(self, key: str, offset: int | None, before_ns: int = _NEVER) -> _Commit | None:
        """Returns the last commit acknowledged before `before_ns` that makes `offset` stale, or None."""
        commits = self._by_key.get(key, [])
        ended_ns = max((commit.end_ns for commit in commits if commit.offset == offset), default=-1)
        newer = (
            commit for commit in reversed(commits) if commit.start_ns > ended_ns and commit.end_ns < before_ns
        )
        return next(
            (commit for commit in newer if offset is None or ended_ns < 0 or commit.offset > offset), None
        )

    def is_current(self, key: str, offset: int | None) -> bool:
        """Returns whether no acknowledged commit makes the key's `offset` stale."""
        return self.find_newer(key, offset) is None


def judge(record: Record) -> Finding:
    """Checks that every listed offset was committed, and that the final listings keep the commits.

    An uncommitted offset of 0, or a stale listing during the load, only adds a remark to the finding.
    """
    commits = Commits()
    for commit in record.get_operations("commit_offsets"):
        commits.add(commit.value, commit.outcome, commit.start, commit.end or _NEVER, commit)
    listings = [
        operation
        for operation in record.get_operations("list_committed_offsets")
        if operation.outcome == "ok"
    ]
    zeros = old = 0
    for listing in listings:
        for key in listing.value:
            offset = listing.result.get(key)
            if offset is not None and not commits.has(key, offset, listing.end or 0):
                if offset != 0:
                    return COMMITS_KEPT.failed(
                        f"{listing.member} listed offset {offset} for key {key} at "
                        f"{format_seconds(listing.start, 3)}, which nobody had committed",
                        listing,
                    )
                zeros += 1
            old += listing.start < record.final_ns and bool(commits.find_newer(key, offset, listing.start))
    remarks: list[str] = []
    if zeros:
        remarks.append(
            "The offset 0 was listed for a key that had no such commit: leave the key out, or a consumer "
            "skips the message at 0."
        )
    if old:
        remarks.append(
            f"During the load, {format_count(old, 'listed offset')} missed an acknowledged commit: "
            "a consumer that takes over then handles messages again."
        )
    final = _check_final_listings(record, commits)
    return final._replace(remarks=[*final.remarks, *remarks])


def _check_final_listings(record: Record, commits: Commits) -> Finding:
    """Returns the finding on whether every node listed each key's last committed offset in the end."""
    doubt = ""
    remarks: list[str] = []
    for node, listings in record.get_final_operations("list_committed_offsets").items():
        last_listing: dict[str, Operation] = {}
        for listing in listings:
            last_listing.update(dict.fromkeys(listing.value, listing))
        for key in commits.keys:
            if key not in last_listing:
                doubt = f"{node} did not list all committed offsets in the end"
                continue
            offset = last_listing[key].result.get(key)
            if (newer := commits.find_newer(key, offset or 0)) and newer.operation:
                return _report_forgotten_commit(record, key, newer, last_listing[key])
            if offset is None and not commits.is_current(key, None) and not remarks:
                remarks.append(
                    f"{node} listed no offset for key {key}, although offset 0 was committed. If it takes 0 "
                    "for none, a consumer that takes over handles the message at 0 again."
                )
    if doubt:
        return COMMITS_KEPT.unknown(doubt)._replace(remarks=remarks)
    keys = format_count(len(list(commits.keys)), "key")
    return COMMITS_KEPT.passed(f"every node knew the last commits of {keys}")._replace(remarks=remarks)


def _report_forgotten_commit(record: Record, key: str, commit: _Commit, listing: Operation) -> Finding:
    """Returns the failed finding for an acknowledged commit that a later listing lacks, with advice."""
    assert commit.operation
    taker = commit.operation.member
    node = listing.member
    offset = listing.result.get(key)
    killed_ns = record.last_kill_ns(node)
    advice = ""
    if killed_ns is not None and killed_ns > commit.start_ns:
        advice = f"{node} was killed at {format_seconds(killed_ns)}, and lost what it kept in memory."
    elif taker != node:
        advice = "Every node must know the committed offsets: a consumer may move to another."
    offset_text = "no offset" if offset is None else f"offset {offset}"
    return COMMITS_KEPT.failed(
        f"{taker} acknowledged the commit of offset {commit.offset} for key {key} at "
        f"{format_seconds(commit.end_ns, 3)}, but {node} still listed {offset_text} at "
        f"{format_seconds(listing.start)}",
        commit.operation,
        listing,
        advice=advice,
    )
