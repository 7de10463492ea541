"""The fields of a Scenario's spec that the judge reads, as typed values.

The resource's own model cannot serve here. It validates by today's rules, and a stored run may have been
written under other ones. These types check no rule, and ignore the fields that they do not
know. Each default is what a missing field has always meant.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from faultlab.contract.load import Arrival

HIGHEST_RATE: Final = "highestRate"
"""The check of a load's `findLimit`."""

_Spec = dict[str, Any]
"""A part of the spec whose fields depend on a kind, or whose presence is all that matters."""


class Tolerance(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """The growth that `noLeaks` allows each container. None selects the default."""

    memory: str | None = None
    file_descriptors: int | None = None
    threads: int | None = None


class LinkRate(msgspec.Struct, frozen=True, rename="camel"):
    """A link that `workResumes` watches, with its usual rate."""

    caller: str
    callee: str
    messages_per_second: float


class ExpectEntry(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """One entry of `spec.expect`. It has either a `check` or an `anomaly`."""

    check: str | None = None
    anomaly: str | None = None
    of: str | None = None
    at_most: str | None = None
    at_least: str | None = None
    during: str | None = None
    relative_to: str | None = None
    endpoint: str | None = None
    prevented_by: str | None = None
    forbidden: bool | None = None
    tolerance: Tolerance | None = None
    drain_timeout: str | None = None
    ignore_keep_alive_races: bool | None = None
    baseline: tuple[LinkRate, ...] | None = None

    @property
    def part(self) -> str | None:
        """The component of a system, or the endpoint of a service, that the entry is about."""
        return self.of or self.endpoint

    @property
    def periods(self) -> tuple[str, ...]:
        """The periods that the entry measures: `during` and `relative_to`, where they are set."""
        return tuple(period for period in (self.during, self.relative_to) if period)

    def get_bound(self, field: str) -> str | None:
        """Returns `atMost` or `atLeast`, by its name in a manifest."""
        return {"atMost": self.at_most, "atLeast": self.at_least}[field]

    def with_only(self, field: str) -> ExpectEntry:
        """Returns a copy that keeps only one bound: `field`, which is `atMost` or `atLeast`."""
        if field == "atMost":
            return msgspec.structs.replace(self, at_least=None)
        return msgspec.structs.replace(self, at_most=None)


class Transactions(msgspec.Struct, frozen=True):
    pattern: str = ""


class Load(msgspec.Struct, frozen=True, rename="camel"):
    """`spec.load`."""

    users: int = 20
    workers: int = 1
    worker_pods: int | None = None
    arrival: Arrival = Arrival()
    operation_timeout: str = "1s"
    retries: bool = True
    transactions: Transactions | None = None
    shape: _Spec | None = None
    stop: _Spec | None = None
    find_limit: _Spec | None = None
    locustfile: _Spec | None = None
    workload: str | None = None

    @property
    def steady_arrival(self) -> Arrival:
        """`arrival`, without a rate if a shape varies it. A search counts as a closed loop: both queue."""
        if self.find_limit:
            return Arrival()
        return Arrival(self.arrival.mode) if self.shape else self.arrival


class WarmUp(msgspec.Struct, frozen=True, rename="camel"):
    duration: str = "5s"
    minimum_operations_per_second: float = 0


class _Repeat(msgspec.Struct, frozen=True):
    times: int = 1


class _FaultSpec(msgspec.Struct, frozen=True):
    duration: str | None = None
    repeat: _Repeat = _Repeat()
    headers: dict[str, str] | None = None
    percent: float | None = None


class _Fault(msgspec.Struct, frozen=True):
    spec: _FaultSpec = _FaultSpec()


class ChangeEntry(msgspec.Struct, frozen=True):
    at: str = "0s"
    spec: _Spec = {}
    name: str | None = None


def format_phase(name: str | None, index: int) -> str:
    """Returns the name of the phase that entry `index` of `changes` begins, given that entry's `name`."""
    return name or f"changes.{index}"


def format_fault_name(scenario: str, index: int) -> str:
    """Returns the name of the resource for planned fault number `index`."""
    return f"{scenario}-fault-{index + 1}"


class TimelineEntry(msgspec.Struct, frozen=True):
    fault: _Fault = _Fault()
    title: str = ""
    idle_target: bool = msgspec.field(default=False, name="idleTarget")
    extend_up_to: str | None = msgspec.field(default=None, name="extendUpTo")
    drawn: bool = False

    @property
    def rounds(self) -> int:
        """How many times the entry's fault is injected, from its `repeat.times`."""
        return self.fault.spec.repeat.times


class SystemEntry(msgspec.Struct, frozen=True):
    spec: _Spec = {}


class Alternative(msgspec.Struct, frozen=True):
    """An entry of `spec.alternatives`."""

    title: str = ""
    settings: tuple[str, ...] = msgspec.field(default=(), name="set")
    scenario: str | None = None
    prevents: tuple[str, ...] = ()


class Invocation(msgspec.Struct, frozen=True, rename="camel"):
    """`spec.invocation`: how the command line started the run."""

    source: tuple[str, ...] = ()
    sources: dict[str, tuple[str, ...]] = {}
    settings: tuple[str, ...] = msgspec.field(default=(), name="set")
    options: tuple[str, ...] = ()
    files: tuple[str, ...] = ()
    directory: str = ""
    search: str = ""
    alternative: str | None = None
    ruled_out: tuple[str, ...] = ()
    side_effects: tuple[str, ...] = ()


class EndpointTimeout(msgspec.Struct, frozen=True):
    endpoint: str
    timeout: str


class RecordedSpec(msgspec.Struct, frozen=True, rename="camel"):
    """A Scenario's spec as it ran."""

    title: str = ""
    description: str = ""
    systems: tuple[SystemEntry, ...] = ()
    load: Load = Load()
    """The defaults if the scenario has no load; see `RunRecord.has_load`."""
    warm_up: WarmUp = WarmUp()
    timeline: tuple[TimelineEntry, ...] = ()
    nemesis: _Spec | None = None
    minimum_operations_per_fault: int | None = None
    changes: tuple[ChangeEntry, ...] = ()
    expect: tuple[ExpectEntry, ...] = ()
    failures: tuple[str, ...] = ()
    timeout: str | None = None
    request_timeout: str | None = None
    endpoint_timeouts: tuple[EndpointTimeout, ...] = ()
    alternatives: tuple[Alternative, ...] = ()
    unpreventable: str = ""
    invocation: Invocation = Invocation()
    end_when_recovered: bool = False

    @property
    def phase_names(self) -> list[str]:
        """The names of the `changes`, by which an expectation can choose a phase."""
        return [change.name for change in self.changes if change.name]


def read_spec(spec: Mapping[str, Any]) -> RecordedSpec:
    """Converts a Scenario's spec to typed values.

    Raises msgspec.ValidationError if a field has the wrong type.
    """
    return msgspec.convert(_drop_nulls(spec), RecordedSpec)


def read_expect_entry(entry: Mapping[str, Any]) -> ExpectEntry:
    """Converts an entry of `spec.expect`. Raises msgspec.ValidationError if a field has the wrong type."""
    return msgspec.convert(entry, ExpectEntry)


def _drop_nulls(node: Any) -> Any:
    """Removes null fields recursively, because a manifest's null field counts as left out."""
    if isinstance(node, Mapping):
        return {name: _drop_nulls(value) for name, value in node.items() if value is not None}
    if isinstance(node, list | tuple):
        return [_drop_nulls(child) for child in node]
    return node
