"""Doubts a power failure that could not have lost anything, and lists what each one dropped. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.contract.power_failure import PowerFailure
from faultlab.contract.run import CheckRecord, TableRecord
from faultlab_chaos.contract.wire import MAX_UNFOLLOWED
from faultlab_operator.common.formatting import names
from faultlab_operator.common.workloads import MAX_NAMED
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.catalog import STEADY
from faultlab_operator.runs.record import RunRecord

MOST_IN_A_REASON: Final = 3
MOST_UNFOLDED: Final = 12
_WHY: Final = {
    "mapped": "mapped into memory",
    "ioUring": "may be written or synced through io_uring",
    "unreadable": "the agent may not read it",
}


def unfollowed_writes(record: RunRecord, checks: Sequence[CheckRecord]) -> list[Reason]:
    """Returns a reason for each fault that could follow no file of some pod, unless damage was shown."""
    if any(map(_shows_damage, checks)):
        return []
    reasons = []
    for fault in record.faults:
        if missed := [each for each in fault.power_failures if each.followed_none]:
            pods = _some([each.pod for each in missed])
            reasons.append(
                doubts.WRITES_NOT_FOLLOWED.about(fault=fault.name, pods=pods, files=_files(missed))
            )
    return reasons


def _shows_damage(check: CheckRecord) -> bool:
    """Errors and delays that the scenario expects come from the crash alone, and say nothing about data."""
    return check.damage is not None and (check.result == "fail" or check.check not in STEADY)


def _files(failures: Sequence[PowerFailure]) -> str:
    files = [f"{file.path} ({_why(file.reason)})" for each in failures for file in each.unfollowed]
    return _some(list(dict.fromkeys(files))) if files else "its files"


def _some(items: Sequence[str]) -> str:
    return names([*items[:MOST_IN_A_REASON], "others"] if len(items) > MOST_IN_A_REASON else items)


def _why(reason: str) -> str:
    return _WHY.get(reason, reason)


def power_failure_tables(record: RunRecord) -> Iterator[TableRecord]:
    """For each such fault: what each pod lost, and the files that were left alone."""
    faults = [fault for fault in record.faults if fault.power_failures]
    for fault in faults:
        under = f" under {fault.name}" if len(faults) > 1 else ""
        dropped = tuple(
            (each.pod, f"{each.crashes:,}", f"{each.dropped_writes:,}", f"{each.dropped_bytes:,}")
            for each in fault.power_failures
        )
        heads = ("pod", "crashes", "writes dropped", "bytes dropped")
        yield TableRecord(f"Unsynced writes{under}", heads, dropped, folded=len(dropped) > MAX_NAMED)

        if files := tuple(row for each in fault.power_failures for row in _file_rows(each)):
            title = f"Files whose writes the lab could not follow{under}"
            yield TableRecord(title, ("pod", "file", "why"), files, folded=len(files) > MOST_UNFOLDED)


def _file_rows(failure: PowerFailure) -> Iterator[tuple[str, str, str]]:
    for file in failure.unfollowed:
        yield failure.pod, file.path, _why(file.reason)
    if len(failure.unfollowed) >= MAX_UNFOLLOWED:
        yield failure.pod, "perhaps others", f"only the first {MAX_UNFOLLOWED} are listed"
