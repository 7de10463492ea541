"""The files of a run that help to explain a failure: logs, error responses, and how containers ended.

Logs and response bodies are users' data. Their text is masked but not escaped, so it may contain markup and
control characters. Times are wall times in nanoseconds.
"""

from pathlib import Path
from typing import Literal

import msgspec

from faultlab.contract.run_files import CONTAINERS_FILE as CONTAINERS_FILE
from faultlab.contract.run_files import LEAD_FILE as LEAD_FILE
from faultlab.contract.run_files import LOGS_FILE as LOGS_FILE
from faultlab.contract.run_files import RESPONSES_FILE as RESPONSES_FILE
from faultlab_operator.runs.decoding import decode_stored
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.record import replace_file

WithheldReason = Literal["disabled", "noConsent", "forbidden", "unavailable", "limit", "secretUnreadable"]
"""Why logs or response bodies were not collected.

- `disabled`: the Scenario's `spec.diagnostics` turns them off.
- `noConsent`: the Scenario did not create the pod, and its namespace lacks the label `labels.DIAGNOSTICS`.
- `forbidden`: the operator may not get `pods/log`.
- `unavailable`: the API server, the kubelet or the load did not deliver them.
- `limit`: the run has too many containers.
- `secretUnreadable`: a Secret of the pod or of the load could not be read, or has changed since its start.
"""

TerminationCause = Literal["exited", "oomKilled", "livenessProbe", "startupProbe", "gracePeriod", "fault"]
"""What ended a container.

- `exited`: nothing is known beyond the exit code.
- `oomKilled`: it ran out of memory.
- `livenessProbe`, `startupProbe`: the kubelet stopped it because that probe failed.
- `gracePeriod`: its pod was removed, and it was killed because it still ran when the grace period ended.
- `fault`: one of the run's faults killed it.
"""


class LogLine(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """One line of a container's stdout or stderr, without its line break."""

    time_ns: int
    text: str
    truncated: bool = False
    """The line was too long, and `text` is its beginning."""
    cut_before: bool = False
    """Lines are missing between the previous line and this one."""


class ContainerLog(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """The log of one container, from one start to its end."""

    pod: str
    container: str
    instance: int = 0
    """The container's restart count when it started."""
    lines: tuple[LogLine, ...] = ()
    cut_after: bool = False
    """Lines may be missing after the last line."""
    workload: str = ""
    """The name of the pod's Deployment or other controller."""
    pod_uid: str = ""
    """Distinguishes a StatefulSet's pod from its successor of the same name."""


class Logs(msgspec.Struct, frozen=True, rename="camel"):
    """`logs.json`. The file exists only if a container logged something."""

    containers: tuple[ContainerLog, ...] = ()


class Termination(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """How a container ended. Init containers that succeeded are not recorded."""

    time_ns: int
    pod: str
    container: str
    instance: int = 0
    """The container's restart count when it started."""
    cause: TerminationCause = "exited"
    exit_code: int | None = None
    """None if the pod disappeared before its status showed one."""
    signal: int | None = None
    """The number of the Linux signal that the exit code stands for."""
    pod_removed: bool = False
    """The pod was being deleted or evicted."""
    grace_period_s: int | None = None
    """The time that a removed pod was given to stop."""
    pod_uid: str = ""


class WithheldLogs(msgspec.Struct, frozen=True, rename="camel"):
    """The pods whose logs are missing for one reason. They are in the run's namespace."""

    reason: WithheldReason
    pods: tuple[str, ...] = ()


class Containers(msgspec.Struct, frozen=True, rename="camel"):
    """`containers.json`."""

    terminations: tuple[Termination, ...] = ()
    withheld_logs: tuple[WithheldLogs, ...] = ()


class ErrorResponse(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """The beginning of one response to a kind of failed request."""

    time_ns: int
    endpoint: str
    error: str
    """The kind of failure, as the history names it."""
    body: str
    status: int | None = None
    content_type: str = ""
    truncated: bool = False


class ErrorResponses(msgspec.Struct, frozen=True, rename="camel"):
    """`responses.json`."""

    responses: tuple[ErrorResponse, ...] = ()
    withheld: WithheldReason | None = None


def read_logs(directory: Path) -> Logs:
    """Reads `logs.json`.

    Returns an empty record if it is missing, and raises RecordError if it is damaged.
    """
    return _read(directory / LOGS_FILE, Logs)


def read_containers(directory: Path) -> Containers:
    """Reads `containers.json`.

    Returns an empty record if it is missing, and raises RecordError if it is damaged.
    """
    return _read(directory / CONTAINERS_FILE, Containers)


def read_responses(directory: Path) -> ErrorResponses:
    """Reads `responses.json`.

    Returns an empty record if it is missing, and raises RecordError if it is damaged.
    """
    return _read(directory / RESPONSES_FILE, ErrorResponses)


def write_logs(directory: Path, logs: Logs) -> None:
    """Replaces `logs.json` atomically. Raises OSError."""
    _write(directory / LOGS_FILE, logs)


def write_containers(directory: Path, containers: Containers) -> None:
    """Replaces `containers.json` atomically. Raises OSError."""
    _write(directory / CONTAINERS_FILE, containers)


def write_responses(directory: Path, responses: ErrorResponses) -> None:
    """Replaces `responses.json` atomically. Raises OSError."""
    _write(directory / RESPONSES_FILE, responses)


def _read[Record](path: Path, shape: type[Record]) -> Record:
    """Decodes a JSON file, or returns an empty record if it is missing. Raises RecordError if damaged."""
    try:
        return decode_stored(path.read_bytes(), shape)
    except FileNotFoundError:
        return shape()
    except msgspec.DecodeError as error:
        raise RecordError(f"{path} is damaged: {error}; delete it to judge the run without it") from error


def _write(path: Path, record: msgspec.Struct) -> None:
    """Replaces the file with the record as indented JSON."""
    replace_file(path, msgspec.json.format(msgspec.json.encode(record), indent=1))
