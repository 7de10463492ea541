"""Writes a run's logs and terminations, together with those that an earlier operator process saved."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from faultlab_operator.runs.diagnostics import (
    ContainerLog,
    Containers,
    Logs,
    Termination,
    WithheldLogs,
    WithheldReason,
    read_containers,
    read_logs,
    write_containers,
    write_logs,
)
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.scenario.diagnostics.log_buffer import BLOCK_OVERHEAD_BYTES, MAX_RUN_BYTES


def save_containers(
    directory: Path, terminations: Iterable[Termination], withheld: Mapping[WithheldReason, set[str]]
) -> None:
    """Writes `containers.json`, merged with its earlier content. Raises OSError.

    `withheld` has the names of the pods whose logs are missing.
    """
    merged = {_identify(termination): termination for termination in terminations}
    with suppress(RecordError):
        merged |= {_identify(earlier): earlier for earlier in read_containers(directory).terminations}
    in_order = sorted(merged.values(), key=lambda termination: termination.time_ns)
    reasons = [WithheldLogs(reason, tuple(sorted(pods))) for reason, pods in withheld.items()]
    write_containers(directory, Containers(tuple(in_order), tuple(reasons)))


def save_logs(directory: Path, logs: Iterable[ContainerLog]) -> None:
    """Writes the logs to `logs.json`, merged with those already there, unless there are none at all.

    An earlier log is kept only if it could not be read again, like that of a removed pod. Raises OSError.
    """
    merged = {_identify(log): log for log in logs}
    room = MAX_RUN_BYTES
    with suppress(RecordError):
        for earlier in read_logs(directory).containers:
            if _identify(earlier) not in merged and room > 0:
                merged[_identify(earlier)] = earlier
                room -= sum(len(line.text) + BLOCK_OVERHEAD_BYTES for line in earlier.lines)
    if merged:
        write_logs(directory, Logs(tuple(sorted(merged.values(), key=lambda log: (log.pod, log.container)))))


def _identify(record: ContainerLog | Termination) -> tuple[str, str, int]:
    """Returns the key of the record's container instance: pod uid, container name and instance number."""
    return record.pod_uid, record.container, record.instance
