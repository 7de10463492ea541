"""Merges the logs of all containers with the faults' events into one table of bounded size."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Final, Literal, NamedTuple

from markupsafe import Markup, escape

from faultlab.contract.run import RunEvent
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.judge.diagnosis.findings import Diagnosis
from faultlab_operator.judge.diagnosis.messages import Severity
from faultlab_operator.judge.diagnosis.records import LogRecord
from faultlab_operator.runs.diagnostics import ContainerLog, Termination
from faultlab_operator.runs.lead import describe_termination

MAX_TABLE_BYTES: Final = 250_000
MAX_ROW_BYTES: Final = 3000
MAX_REPETITIONS: Final = 3
"""How often a container's message is listed between two events of faults."""
MAX_MARKERS: Final = 200
ROW_MARKUP_BYTES: Final = 200


@dataclass
class Row:
    """A log record, or a marker between records."""

    time_ns: int
    source: str
    kind: Literal["event", "cut", "error", "line"]
    text: str
    summary: str = ""
    """If set, the row shows this, and unfolds to `text`."""
    repeats: int = 0
    """The number of similar records that follow until `until_ns` and have no row."""
    until_ns: int = 0


class LogTable(NamedTuple):
    """Rows in the order of time."""

    rows: list[Row]
    sources: dict[str, int]
    """A number for each container, by which the page filters rows."""
    omitted: int


def build_log_table(findings: Diagnosis, events: Sequence[RunEvent]) -> LogTable:
    """Returns the table of log records and fault events, within its size limit.

    If not all records fit, errors are kept first, and then the lines closest to a fault's start or end.
    """
    faults = [
        Row(parse_wall_ns(event.wall_time), "fault", "event", event.message)
        for event in events
        if event.source == "fault" and event.type in ("Injected", "Healed")
    ]
    fault_times_ns = sorted(row.time_ns for row in faults)

    def rank(row: Row) -> tuple[bool, int]:
        index = bisect_right(fault_times_ns, row.time_ns)
        distances = [abs(row.time_ns - time_ns) for time_ns in fault_times_ns[max(index - 1, 0) : index + 1]]
        return row.kind == "line", min(distances, default=-row.time_ns)

    markers = [*faults, *sorted(_list_markers(findings), key=rank)]
    records = sorted(_fold_repetitions(findings.records, fault_times_ns), key=rank)
    rows: list[Row] = []
    room = MAX_TABLE_BYTES
    for row in (*markers[:MAX_MARKERS], *records):
        row.text = clip(row.text, MAX_ROW_BYTES)
        room -= len((row.text + escape(row.summary + row.source)).encode()) + ROW_MARKUP_BYTES
        if room < 0:
            break
        rows.append(row)
    rows.sort(key=lambda row: row.time_ns)
    sources = sorted({row.source for row in rows})
    omitted = len(markers) + len(records) - len(rows)
    return LogTable(rows, {source: number for number, source in enumerate(sources)}, omitted)


def clip(text: str, max_bytes: int) -> Markup:
    """Escapes text for HTML. Drops the middle of a long one, since either end may name the exception."""
    escaped = escape(text)
    keep = len(text) // 2
    while keep and (size := len(escaped.encode())) > max_bytes:
        keep = keep * max_bytes // size
        escaped = escape(f"{text[:keep]}\n[… the rest is in logs.json …]\n{text[len(text) - keep :]}")
    return escaped


def _format_source(container: ContainerLog | Termination) -> str:
    """Returns `pod/container`."""
    return f"{container.pod}/{container.container}"


def _list_markers(findings: Diagnosis) -> Iterator[Row]:
    """Yields a row for each container that ended, and for each point at which a log was cut."""
    for termination in findings.containers.terminations:
        yield Row(
            termination.time_ns,
            _format_source(termination),
            "event",
            f"The container {describe_termination(termination)}",
        )
    for log in findings.logs.containers:
        source = _format_source(log)
        for line in log.lines:
            if line.cut_before:
                yield Row(
                    line.time_ns, source, "cut", "The log was cut: lines are missing before this point."
                )
        if log.cut_after and log.lines:
            yield Row(
                log.lines[-1].time_ns + 1, source, "cut", "The log was cut: later lines may be missing."
            )


def _fold_repetitions(records: Sequence[LogRecord], fault_times_ns: Sequence[int]) -> list[Row]:
    """Returns the records as rows, with at most MAX_REPETITIONS similar lines for each log and period.

    The last such row counts the rest.
    """
    similar: dict[object, list[Row]] = {}
    for record in records:
        message = record.message
        period = bisect_right(fault_times_ns, record.time_ns)
        rows = similar.setdefault((id(record.log), period, record.pattern, message.frame), [])
        if len(rows) == MAX_REPETITIONS:
            rows[-1].repeats += 1
            rows[-1].until_ns = record.time_ns
            continue
        source = _format_source(record.log)
        summary = message.text if "\n" in record.text else ""
        rows.append(
            Row(
                record.time_ns,
                source,
                "error" if message.severity > Severity.INFO else "line",
                record.text,
                summary,
            )
        )
    return list(chain.from_iterable(similar.values()))
