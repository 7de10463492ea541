"""Finds power failures that could not have lost anything, and lists what each failure dropped. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.contract.power_failure import PowerFailure
from faultlab.contract.run import CheckRecord, FaultRecord, TableRecord
from faultlab.text import join_names
from faultlab_chaos.contract.wire import MAX_UNFOLLOWED
from faultlab_operator.common.times import parse_time
from faultlab_operator.common.workloads import MAX_NAMED
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.catalog import STEADY_CHECKS
from faultlab_operator.runs.record import RunRecord

MAX_NAMES_IN_REASON: Final = 3
MAX_UNFOLDED_ROWS: Final = 12
_UNFOLLOWED_REASONS: Final = {
    "mapped": "mapped into memory",
    "ioUring": "may be written or synced through io_uring",
    "unreadable": "the agent may not read it",
    "outsidePath": "on a volume outside the fault's path",
}


def find_power_failure_doubts(record: RunRecord, checks: Sequence[CheckRecord]) -> list[Reason]:
    """Returns a doubt for each fault whose power failure left a file alone, or met no crash.

    Returns none if a check shows damage anyway.
    """
    if any(map(_shows_damage, checks)):
        return []
    reasons: list[Reason] = []
    for fault in record.faults:
        if missed := [failure for failure in fault.power_failures if failure.unfollowed]:
            pods = join_names((failure.pod for failure in missed), limit=MAX_NAMES_IN_REASON)
            reasons.append(
                doubts.WRITES_NOT_FOLLOWED.make_reason(
                    fault=fault.name, pods=pods, files=_format_files(missed)
                )
            )
        if fault.power_failures and not any(failure.crashes for failure in fault.power_failures):
            reasons.append(doubts.NO_CRASH.make_reason(fault=fault.name))
    return reasons


def _shows_damage(check: CheckRecord) -> bool:
    """Returns whether the check found damage that may concern data.

    Errors and delays that the scenario expects come from the crash alone, and say nothing about data.
    """
    return check.damage is not None and (check.result == "fail" or check.check not in STEADY_CHECKS)


def _format_files(failures: Sequence[PowerFailure]) -> str:
    """Lists the first few files that the failures could not follow, with reasons."""
    files: list[str] = []
    for failure in failures:
        files += [f"{file.path} ({_explain_unfollowed(file.reason)})" for file in failure.unfollowed]
    return join_names(dict.fromkeys(files), limit=MAX_NAMES_IN_REASON)


def _explain_unfollowed(reason: str) -> str:
    """Returns in words why a file was not followed. An unknown reason is returned unchanged."""
    return _UNFOLLOWED_REASONS.get(reason, reason)


def find_other_halves(fault: FaultRecord, faults: Sequence[FaultRecord]) -> tuple[str, ...]:
    """Returns the names of the faults that made a power failure together with this one.

    A power failure takes two faults: one that drops unsynced writes, and a kill of its pod meanwhile.
    """
    if not fault.power_failures and fault.action != "kill":
        return ()
    return tuple(
        other.name for other in faults if _is_crash_under(fault, other) or _is_crash_under(other, fault)
    )


def _is_crash_under(kill: FaultRecord, disk: FaultRecord) -> bool:
    """Returns whether `kill` crashed a pod while `disk` was ready to drop that pod's unsynced writes."""
    crashed = {failure.pod for failure in disk.power_failures if failure.crashes}
    if kill.action != "kill" or crashed.isdisjoint(kill.pods or ()):
        return False
    if not (kill.onset and disk.onset and disk.healed_at):
        return False
    return parse_time(disk.onset) <= parse_time(kill.onset) < parse_time(disk.healed_at)


def build_power_off_notes(record: RunRecord) -> Iterator[str]:
    """Yields a caveat if a fault powered a node off, which drops no write as a real power failure does."""
    if any(fault.action == "powerOff" and fault.injected_at for fault in record.faults):
        yield (
            "Unsynced writes survive powerOff, so this verdict says nothing about them: a disk fault with "
            "loseUnsynced tests that."
        )


def build_power_failure_tables(record: RunRecord) -> Iterator[TableRecord]:
    """Yields tables for each fault with a power failure: what each pod lost, and the files that were not
    followed.
    """
    faults = [fault for fault in record.faults if fault.power_failures]
    for fault in faults:
        under = f" under {fault.name}" if len(faults) > 1 else ""
        dropped = tuple(
            (failure.pod, f"{failure.crashes:,}", f"{failure.dropped_writes:,}", f"{failure.dropped_bytes:,}")
            for failure in fault.power_failures
        )
        heads = ("pod", "crashes", "writes dropped", "bytes dropped")
        yield TableRecord(f"Unsynced writes{under}", heads, dropped, folded=len(dropped) > MAX_NAMED)

        files: list[tuple[str, str, str]] = []
        for failure in fault.power_failures:
            files += _iter_file_rows(failure)
        if files:
            title = f"Files whose writes the lab could not follow{under}"
            yield TableRecord(
                title, ("pod", "file", "why"), tuple(files), folded=len(files) > MAX_UNFOLDED_ROWS
            )


def _iter_file_rows(failure: PowerFailure) -> Iterator[tuple[str, str, str]]:
    """Yields the pod, path and reason of each unfollowed file, and a last row if there may be more."""
    for file in failure.unfollowed:
        yield failure.pod, file.path, _explain_unfollowed(file.reason)
    if len(failure.unfollowed) >= MAX_UNFOLLOWED:
        yield failure.pod, "perhaps others", f"only the first {MAX_UNFOLLOWED} are listed"
