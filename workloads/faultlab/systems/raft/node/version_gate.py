"""Refuses commands that are too new for some member's version.

A member that cannot apply an entry exits, and does so again at every start. So while several versions run
together, as in every rollout, a leader accepts a new command only if every member supports it, learners
included. Members announce their version in their responses (messages.py). For a silent member, the version
that it last announced counts (peer_versions.py). Until then the command gets a definite refusal.

Once such a command is in the log, the state records the format version that it needs
(`KeyValueStore.log_version`, in snapshots too). From then on the gate is open for that version, whichever
members are up. A member that is rolled back to an older version can no longer take part. The leader reports
that in its log and status, and does not promote such a learner.

The version is raised only by such a command, and never automatically, so that a rollback stays possible.
"""

import logging
from collections.abc import Callable, Iterable

from faultlab.runtime.resp.encoder import error_line
from faultlab.systems.raft.core.configuration import NodeId, name_of
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.kv.command_validation import required_log_version
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.text import pluralize

log = logging.getLogger("faultlab.raft")


class VersionGate:
    """Refuses new commands until all members support their log format version."""

    def __init__(self, core: Raft, store: KeyValueStore, expected: Callable[[NodeId], int]) -> None:
        """`expected(peer)` returns the version to assume for a silent peer; 0 if it is unknown."""
        self._expected = expected
        self._core = core
        self._store = store
        self._warned: frozenset[NodeId] = frozenset()

    @property
    def is_open(self) -> bool:
        """Whether every command that this program knows may go into the log."""
        return self._store.log_version >= LOG_VERSION

    def check_write(self, command: bytes) -> str | None:
        """Returns the error reply for a write that this leader must not propose yet, or None if it may.

        A write must wait if it needs a newer log format than the log has, and some member runs or may run an
        older version.
        """
        needed = required_log_version(command)
        if needed <= self._store.log_version:
            return None
        versions = self._core.log_versions
        older = [
            member
            for member, log_version in versions.items()
            if log_version is not None and log_version < needed
        ]
        if older:
            return error_line(
                f"BUSY {_format_names(older)} {pluralize(len(older), 'runs', 'run')} an older version, "
                "which does not know this command; nothing happened, "
                "try again once every member runs this one"
            )
        silent = [
            member
            for member, log_version in versions.items()
            if log_version is None and self._expected(member) < needed
        ]
        if silent:
            return error_line(
                "BUSY this command needs a version that not every member is known to run; "
                f"{_format_names(silent)} "
                f"{pluralize(len(silent), 'was', 'were')} not reachable recently; nothing happened, try "
                "again later"
            )
        return None

    def check_leader_supports(self, command: bytes) -> str | None:
        """Returns the error reply for a request that the leader's version does not support, or None."""
        leader = self._core.leader
        if leader is None or required_log_version(command) <= self._core.leader_log_version:
            return None
        return error_line(
            f"BUSY {name_of(leader)}, which leads, runs an older version, which does not know this command;"
            " nothing happened, try again once every member runs this one"
        )

    @property
    def outdated(self) -> frozenset[NodeId]:
        """Members whose program is too old for what is in the log; empty unless this member leads."""
        needed = self._store.log_version
        if needed == 1:
            return frozenset()
        versions = self._core.log_versions
        return frozenset(
            member
            for member, log_version in versions.items()
            if log_version is not None and log_version < needed
        )

    def warn_of_outdated(self) -> None:
        """Logs one warning for each member that has become outdated. Call it periodically."""
        outdated = self.outdated
        if outdated == self._warned:
            return
        for member in sorted(outdated - self._warned):
            log.warning(
                "%s runs an older version, which cannot apply commands that this cluster's log holds already:"
                " it will exit at every start until it runs this version",
                member,
            )
        self._warned = outdated


def _format_names(members: Iterable[NodeId]) -> str:
    """Returns the names of the members with these ids, sorted and separated by commas."""
    return ", ".join(sorted(map(name_of, members)))
