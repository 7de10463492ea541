"""The readers of a run's record and events. They upgrade older formats in memory."""

from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.run import RUN_FORMAT, RunEvent
from faultlab.contract.run_files import RUN_FILE
from faultlab_operator.runs.decoding import decode_stored, read_numbered
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.record import EVENTS_FILE, HISTORY_FILE, REPORT_FILE, RunRecord
from faultlab_operator.runs.scenario_spec import read_spec
from faultlab_operator.runs.upgrade.events import add_capacities, upgrade_event
from faultlab_operator.runs.upgrade.load_intervals import add_intervals
from faultlab_operator.runs.upgrade.record import upgrade_record


def _format_directory_hint(directory: Path) -> str:
    """Returns an addition to the error message for a directory that has a report but no `run.json`."""
    return " of a scenario. This one has its verdict: open report.html" * (directory / REPORT_FILE).exists()


def read_record(directory: Path) -> RunRecord:
    """Reads a run's `run.json`, which has the scenario's spec and all facts except operations and events.

    Raises RecordError if the file is missing, damaged or from a later release.
    """
    path = directory / RUN_FILE
    try:
        content, number = read_numbered(path)
        record = decode_stored(content, RunRecord)
        read_spec(record.spec)  # So that a damaged spec is reported here, with the file's name.
    except FileNotFoundError as error:
        raise RecordError(
            f"{path}: no such file; expected the directory of a run{_format_directory_hint(directory)}"
        ) from error
    except msgspec.DecodeError as error:
        raise RecordError(f"{path}: not the record of a run: {error}") from error
    return record if number == RUN_FORMAT else upgrade_record(record)


def read_run_events(directory: Path) -> list[RunEvent]:
    """Returns the run's events in order.

    An incomplete last line is skipped, because the operator may have been killed while writing it. Raises
    RecordError if any other line is not an event.
    """
    path = directory / EVENTS_FILE
    lines = path.read_bytes().split(b"\n") if path.exists() else []
    events = []
    for number, line in enumerate(lines, start=1):
        if not line.strip():
            continue
        try:
            events.append(decode_event(line))
        except msgspec.DecodeError as error:
            if number < len(lines):
                raise RecordError(f"{path}, line {number}: not a run event: {error}") from error
    events = add_capacities(events, lambda: read_record(directory))
    add_intervals(events, directory / HISTORY_FILE)
    return events


def decode_event(line: bytes) -> RunEvent:
    """Decodes a line of `events.ndjson` to today's form. Raises msgspec.DecodeError."""
    return upgrade_event(decode_stored(line, dict[str, Any]))
