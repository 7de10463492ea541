"""What the pods of a LockComparison's clients report to its Locust dashboard.

`faultlab-node lock-dashboard --config FILE` serves Locust's page on LOCUST_PORT, with `/faultlab/status` and
the routes of the Faults tab (contract/load_timeline.py). On PEER_PORT it takes `POST /reports` with a
`ClientsReport`, and answers 204. Nothing travels the other way, so the dashboard cannot steer a client.
"""

from typing import Annotated, Final, Literal

import msgspec

REPORTS_PATH: Final = "/reports"
REPORT_INTERVAL_S: Final = 0.5
MAX_CALLS_PER_REPORT: Final = 5000
MAX_ERROR_LENGTH: Final = 160
MAX_REPORT_BYTES: Final = 8 * 1024**2

CallName = Literal["acquire", "write", "release"]
CallOutcome = Literal["ok", "fail", "info"]
"""`fail`: the call was refused. `info`: its outcome is unknown."""
_Count = Annotated[int, msgspec.Meta(ge=0)]
_Milliseconds = Annotated[float, msgspec.Meta(ge=0, le=1e12)]


class DashboardConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The JSON file of `faultlab-node lock-dashboard --config FILE`."""

    comparison: str
    """The LockComparison's name."""
    namespace: str
    backends: dict[str, str]
    """The backend of each pod of clients, by the pod's name."""


class Call(msgspec.Struct, frozen=True, array_like=True):
    """One completed call of a Locust user."""

    name: CallName
    outcome: CallOutcome
    latency_ms: _Milliseconds
    age_ms: _Milliseconds
    """How long before the report the call ended. It is no time of day, because a fault may shift a pod's
    clock."""
    error: Annotated[str, msgspec.Meta(max_length=MAX_ERROR_LENGTH)] = ""


class ClientsReport(msgspec.Struct, frozen=True, rename="camel"):
    """A pod's state, and the calls that the dashboard has not acknowledged yet."""

    pod: str
    first_call: _Count
    """The number of the first of `calls`, from 0. The dashboard skips calls that it has counted."""
    calls: Annotated[list[Call], msgspec.Meta(max_length=MAX_CALLS_PER_REPORT)]
    users: _Count
    finished: bool = False
    """Whether all users have ended, and no calls follow these."""
    cpu_percent: float = 0.0
    memory_bytes: _Count = 0
    incarnation: Annotated[str, msgspec.Meta(max_length=32)] | None = None
    """Identifies the pod's process. Each one numbers its calls from 0."""
