"""Eventual consistency: once writes and faults have stopped and time has passed, all members agree."""

import math
import re
from collections.abc import Hashable, Iterable, Sequence
from typing import Any

from faultlab.checker.consistency.result import Undecided, Violation
from faultlab.checker.consistency.steps import describe_operation, get_session, list_steps
from faultlab.checker.values import freeze
from faultlab.contract.own_client import CLIENT_PROBLEM, FINAL_READS
from faultlab.history.events import Event
from faultlab.history.gaps import GAP
from faultlab.history.operations import Operation

_HEALS = re.compile(r"stop|heal|resume|restart|recover|reset")

_Reads = dict[str, tuple[Hashable, Operation]]
"""Maps each member to the value of its last read of one key, and to that read."""


def find_heal_time(nemesis: Iterable[Event]) -> float:
    """Returns when a Jepsen nemesis last acted, in ns; infinity if that action began a fault, and minus
    infinity if it never acted.
    """
    healed_ns = -math.inf
    kills = False
    for event in nemesis:
        kills |= event.f == "kill"
        if event.f not in ("load", CLIENT_PROBLEM, FINAL_READS, GAP):
            # `start` begins a partition, except in tests that kill processes and start them again.
            healed_ns = event.time if _HEALS.match(event.f) or (kills and event.f == "start") else math.inf
    return healed_ns


def check_eventual(operations: Sequence[Operation], healed_ns: float, settle_s: float) -> str:
    """Compares each member's last read of each key, and describes their agreement.

    Raises Violation or Undecided. If the history names no members, each session that reads counts as one.
    """
    if healed_ns == math.inf:
        raise Undecided("a fault was never healed, so the members had no chance to converge")
    written, last_write_ns = _collect_writes(operations)
    if not written:
        raise Undecided("nothing was written")
    quiet_ns = max(healed_ns, last_write_ns)
    final = _collect_final_reads(operations, written, quiet_ns + settle_s * 1e9)
    _check_agreement(final, quiet_ns)
    members = {operation.last_member for operation in operations if operation.last_member}
    members.update(*final.values())
    for key, reads in final.items():
        if len(reads) < max(len(members), 2):
            where = ", ".join(sorted(members - reads.keys())) or "two members"
            raise Undecided(
                f"{key} was not read at {where} {settle_s:g} s or more after the last write or fault"
            )
    everybody = "both" if len(members) == 2 else f"all {len(members)}"
    return f"{everybody} members agree on every key in the end"


def _collect_writes(operations: Sequence[Operation]) -> tuple[dict[str, set[str]], float]:
    """Returns the functions that may have changed each key, and when the last write ended, in ns."""
    written: dict[str, set[str]] = {}
    last_ns = -math.inf
    for operation in operations:
        if operation.outcome == "fail":
            continue
        for f, key, _ in list_steps(operation):
            if f != "r":
                written.setdefault(key, set()).add(f)
                last_ns = max(last_ns, operation.end or operation.completed or operation.start)
    return written, last_ns


def _collect_final_reads(
    operations: Sequence[Operation], written: dict[str, set[str]], from_ns: float
) -> dict[str, _Reads]:
    """Returns each member's last successful read of each written key, among those that began at `from_ns` or
    later. A read that names no member counts under its session.
    """
    final: dict[str, _Reads] = {key: {} for key in sorted(written)}
    for operation in operations:
        if operation.outcome == "ok" and operation.start >= from_ns:
            member = operation.last_member or f"session {get_session(operation)}"
            for f, key, value in list_steps(operation):
                if f == "r" and key in final:
                    final[key][member] = _normalize_content(value, written[key]), operation
    return final


def _check_agreement(final: dict[str, _Reads], quiet_ns: float) -> None:
    """Raises Violation if members disagree on a key.

    The proof has one read of each value of the first such key.
    """
    differing: list[list[Operation]] = []
    for reads in final.values():
        by_content = dict(reads.values())
        if len(by_content) > 1:
            differing.append(list(by_content.values()))
    if not differing:
        return
    proof = differing[0]
    waited_s = (min(read.start for read in proof) - quiet_ns) / 1e9
    message = (
        f"members disagree on {len(differing):,} of {len(final):,} keys {waited_s:.1f} s after the last "
        f"write or fault: {'; '.join(map(describe_operation, proof))}"
    )
    raise Violation("divergence", message, proof, diverged_keys=len(differing))


def _normalize_content(value: Any, functions: set[str]) -> Hashable:
    """Returns what members must agree on, given the functions that changed the key.

    An empty collection may be read as null, and sets and siblings in any order.
    """
    if functions <= {"append", "add", "update"} and value in ("", []):
        return None
    if functions <= {"add", "update"} and isinstance(value, list):
        return frozenset(map(freeze, value))
    return freeze(value)
