"""Scenario: systems, a load, a timeline of faults, and what must hold; it runs once to a verdict."""

from collections.abc import Iterable
from typing import Annotated, ClassVar, Final, Literal

from pydantic import Field

from faultlab.contract.limit import FindLimit
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.contract.run import OUTSIDE_FAULT
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.extension import MAX_EXTENDED
from faultlab_operator.faults.resource import Repeat
from faultlab_operator.loads.resource import LoadTest, LoadTestSpec
from faultlab_operator.resources.base import (
    AGE,
    API_VERSION,
    Column,
    Model,
    OneOf,
    OpenModel,
    Resource,
    Rule,
    Status,
    StatusName,
    SystemName,
    Text,
    Time,
    pattern_field,
)
from faultlab_operator.resources.duration import Duration, get_cel_pattern
from faultlab_operator.runs.scenario_spec import HIGHEST_RATE, format_phase
from faultlab_operator.scenario.alternatives.spec import MAX_ALTERNATIVES, Alternative, Invocation
from faultlab_operator.scenario.expectation import (
    BUILT_IN_PERIOD,
    MAX_PHASE_LENGTH,
    PERIOD_ADVICE,
    PHASE_PATTERN,
    Expectation,
    build_default_expectations,
)
from faultlab_operator.scenario.nemesis.spec import Nemesis
from faultlab_operator.scenario.steady.spec import FAILURES, AbortWhen, EndpointTimeout, Failure
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.reference import SystemReference, list_history_writing_kinds, list_system_kinds

PhaseName = Literal[
    "Pending", "Deploy", "Healthy", "Setup", "WarmUp", "Fault", "Heal", "Settle", "FinalRead", "Check", "Done"
]
VerdictName = Literal["Pass", "Fail", "Inconclusive"]

MAX_FAULTS: Final = 500
"""The most faults of one run, repeated and drawn ones included."""
MIN_OPERATIONS_PER_FAULT: Final = 10
MAX_WARNINGS: Final = 16
MAX_CHECKS: Final = 32
MAX_CHECK_NAME_LENGTH: Final = 63
"""Limits of the status. verdict.json has all checks, with their whole names."""

PLAIN_KINDS: Final = {
    "StatefulSet": "apps/v1",
    "Deployment": "apps/v1",
    "Service": "v1",
    "ConfigMap": "v1",
    "PodDisruptionBudget": "policy/v1",
}
"""Kubernetes' own kinds that a scenario may bring along, and their API versions."""
WORKLOAD_KINDS: Final = ("StatefulSet", "Deployment")


def _list_manifest_kinds() -> Iterable[str]:
    """Returns the kinds that a scenario's systems may have: the lab's, and plain Kubernetes kinds."""
    return [*list_system_kinds(), *PLAIN_KINDS]


def _list_changeable_kinds() -> Iterable[str]:
    """Returns the kinds that a scenario's `changes` may name."""
    return [*list_system_kinds(), *WORKLOAD_KINDS, LoadTest.kind_name]


def _list_fault_kinds() -> Iterable[str]:
    return [*FAULTS, OUTSIDE_FAULT]


def _list_external_kinds() -> list[str]:
    """Returns the kinds of systems whose pods the lab did not create."""
    return [kind for kind, system in SYSTEMS.items() if system.topology.selects is not None]


class ManifestMetadata(Model):
    """Metadata of a manifest inside a scenario; the namespace is the scenario's."""

    name: SystemName = Field(description="The resource's name, by which `load` and faults refer to it.")
    labels: dict[str, Annotated[str, Field(max_length=63)]] | None = Field(
        default=None, max_length=16, description="Labels of the resource."
    )
    annotations: dict[str, Annotated[str, Field(max_length=1024)]] | None = Field(
        default=None, max_length=16, description="Annotations of the resource."
    )


class SystemSpec(OpenModel):
    """The spec of the manifest's kind, with all fields of that kind; validated before the run begins."""

    replicas: int | None = Field(
        default=None, description="The number of members or pods, for kinds that have this field."
    )
    reads: Annotated[str, Field(max_length=32)] | None = Field(
        default=None, description="The read mode, for kinds that have this field."
    )


_VERSIONS: Final = str(PLAIN_KINDS)


class SystemManifest(Model):
    """A whole manifest, which the scenario creates and owns: of a system, or of what a system consists of."""

    api_version: Literal["faultlab.dev/v1alpha1", "apps/v1", "v1", "policy/v1"] = Field(
        default=API_VERSION,
        description="Needed only for Kubernetes' own kinds, such as apps/v1 for a Deployment.",
    )
    kind: Annotated[str, OneOf(_list_manifest_kinds)] = Field(
        description="One of the lab's systems, or one of Kubernetes' own kinds that a system consists of."
    )
    metadata: ManifestMetadata
    spec: SystemSpec = Field(default_factory=SystemSpec)
    data: dict[str, Annotated[str, Field(max_length=65536)]] | None = Field(
        default=None, max_length=16, description="For a ConfigMap: its files or values, by key."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"self.apiVersion == (self.kind in {_VERSIONS} ? {_VERSIONS}[self.kind] : '{API_VERSION}')",
            "apiVersion and kind do not belong together: write apps/v1 for StatefulSet and Deployment, v1 "
            "for Service and ConfigMap, policy/v1 for PodDisruptionBudget, and for the lab's own kinds "
            f"{API_VERSION}",
        ),
    )


class WarmUp(Model):
    """The load before the first fault; a run that never came up to speed does not count."""

    duration: Duration = Field(
        default=Duration("5s"), description="How long the load runs before the timeline begins."
    )
    minimum_operations_per_second: float = Field(
        default=0, ge=0, le=100_000, description="Less than this over the warm-up ends the run Inconclusive."
    )
    skip_idle_period: bool | None = Field(
        default=None,
        description="For a service: start the load at once, without first measuring the pods' background "
        "traffic for 2s. Use it if an earlier run has shown that the load reaches the faults' targets.",
    )


class Diagnostics(Model):
    """What a run keeps to explain a failure. On a cluster, pods that the scenario did not create also need
    the label `faultlab.dev/diagnostics=enabled` on their namespace."""

    logs: bool = Field(default=True, description="Keep the logs of the systems' containers.")
    response_bodies: bool = Field(
        default=True, description="Keep the beginning of one response body for each kind of failed request."
    )
    resource_usage: bool = Field(
        default=True,
        description="Record the memory, file descriptors and threads of the systems' containers. The check "
        "noLeaks needs them. They need no label on the namespace.",
    )


class FaultSelector(OpenModel):
    """Whom the fault may touch."""

    system: SystemReference | None = Field(default=None, description="All members of this system.")


class FaultTopology(OpenModel):
    """For a partition: how the members are divided."""

    size: int | None = Field(
        default=None, description="The number of members in a minority; less than half of all."
    )


class FaultSpec(OpenModel):
    """The spec of the fault's kind, with all fields of that kind; validated before the run begins."""

    selector: FaultSelector | None = Field(
        default=None,
        description="The fault's possible targets; defaults to the system under load, or else the only "
        "system.",
    )
    topology: FaultTopology | None = None
    duration: Duration | None = Field(
        default=None,
        description="How long the fault lasts; every kind requires it. `at` plus this must be less than the "
        "scenario's `timeout`.",
    )
    repeat: Repeat | None = None
    instruction: Annotated[str, Field(max_length=400)] | None = Field(
        default=None,
        description="For an OutsideFault: what to do when its window opens. It is only shown, never run.",
    )


class Fault(Model):
    """A fault inline; it becomes a resource of its own, named after the scenario."""

    kind: Annotated[str, OneOf(_list_fault_kinds)] = Field(
        description="The kind of fault; it decides which fields `spec` has. OutsideFault is no resource: it "
        "reserves a window of `duration` in which you or another tool inject a fault."
    )
    spec: FaultSpec

    @property
    def is_outside(self) -> bool:
        """Whether somebody else injects the fault, so that its kind is not in FAULTS."""
        return self.kind == OUTSIDE_FAULT


class TimelineEntry(Model):
    """One fault and when it begins."""

    at: Duration = Field(
        description="Counted from the end of the warm-up. A fault that takes effect late delays those "
        "after it, so that they stay as far apart."
    )
    fault: Fault
    title: Annotated[str, Field(min_length=1, max_length=80)] | None = Field(
        default=None,
        description="In a comparison of locks: begins a row of the run's table, which also covers the "
        "following entries without a title. The run counts only if all of a row's faults were active at one "
        "time. If no entry has a title, each group of overlapping faults is a row.",
    )
    idle_target: bool | None = Field(
        default=None,
        description="True if the fault's target is idle on purpose, as a standby is. Otherwise a run cannot "
        "pass if the fault met no traffic.",
    )
    drawn: bool | None = Field(
        default=None,
        description="True if a nemesis drew the fault, as in replay.yaml. Its operations and traffic then "
        "count together with those of the other drawn faults, as they did in the nemesis's run.",
    )
    extend_up_to: Duration | None = Field(
        default=None,
        description="Lets the fault go on after its `duration` until it has met `minimumOperationsPerFault`, "
        "up to this long in all (at most 1h). Later faults and the scenario's `timeout` move by the added "
        "time. It never shortens a fault. It has no effect on a fault that replaces pods, or on a single "
        "pause or kill with `restartAfter`. It also has none with `load.shape`, `load.stop` or "
        "`load.findLimit`, or if one of the `changes` is due at or after the fault's `at` plus `duration`.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!has(self.extendUpTo) || !self.extendUpTo.matches('{get_cel_pattern()}') || "
            f"duration(self.extendUpTo) <= duration('{MAX_EXTENDED}')",
            f"extendUpTo must be at most {MAX_EXTENDED}: write for example extendUpTo: 1m",
        ),
    )


class ChangedSystem(Model):
    """One of the scenario's `systems`, or its load."""

    kind: Annotated[str, OneOf(_list_changeable_kinds)] = Field(
        description="One of the lab's systems, a Deployment or StatefulSet, or LoadTest for the `load`."
    )
    name: SystemName | None = Field(
        default=None,
        description="Its name in `systems`. The load needs none, and may be called like its system or like "
        "the scenario.",
    )


ChangeName = Annotated[
    str,
    pattern_field(
        f"^{PHASE_PATTERN}$",
        "write a lower-case letter, and then letters, digits and -, as in rush-hour",
        MAX_PHASE_LENGTH,
    ),
]


class SystemChange(Model):
    """What somebody does to a system or the load while it runs, as `kubectl scale` or `kubectl patch` do."""

    at: Duration = Field(description="Counted from the end of the warm-up.")
    name: ChangeName | None = Field(
        default=None,
        description="Names the phase from this change to the next later one, or to the load's end. A check "
        "chooses it by `during`.",
    )
    system: ChangedSystem | None = Field(
        default=None, description="One of `systems`; the one under load when left out."
    )
    spec: SystemSpec = Field(
        default_factory=SystemSpec,
        description="The fields of its spec to change; the rest stays. For a Deployment or StatefulSet only "
        "`replicas`, and images as in `template: {spec: {containers: [{name: web, image: shop:2}]}}`. For "
        "the load only `users`, `arrival`, `mix` and `keys`. Without it, the change only begins a phase.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!has(self.name) || !self.name.matches('{BUILT_IN_PERIOD}')",
            "every run has a period of this name: write another name",
        ),
    )

    @property
    def is_for_load(self) -> bool:
        """Whether it changes the scenario's load, and not a system."""
        return self.system is not None and self.system.kind == LoadTest.kind_name

    @property
    def is_for_workload(self) -> bool:
        """Whether it changes a Deployment or StatefulSet, and not one of the lab's systems."""
        return self.system is not None and self.system.kind in WORKLOAD_KINDS


def _get_default_replicas() -> dict[str, int]:
    """Returns the default number of members of each kind of system that is scaled by `replicas`."""
    resources = {kind: system.resource for kind, system in SYSTEMS.items()}
    specs = {
        kind: resource.model_fields["spec"].annotation
        for kind, resource in resources.items()
        if resource.scale is not None and resource.scale["specReplicasPath"] == ".spec.replicas"
    }
    return {kind: spec.model_fields["replicas"].default for kind, spec in specs.items() if spec is not None}


_DEFAULT_REPLICAS: Final = str(_get_default_replicas())
_MEMBERS: Final = (
    f"(s.kind in {_DEFAULT_REPLICAS} ? (has(s.spec.replicas) ? s.spec.replicas : "
    f"{_DEFAULT_REPLICAS}[s.kind]) : 99)"
)
_NAMES_A_SYSTEM: Final = "has(e.fault.spec.selector) && has(e.fault.spec.selector.system)"
_IS_AIMED_AT: Final = (
    f"({_NAMES_A_SYSTEM} ? s.kind == e.fault.spec.selector.system.kind && "
    "s.metadata.name == e.fault.spec.selector.system.name : "
    "has(self.load) && s.kind == self.load.system.kind && s.metadata.name == self.load.system.name)"
)
"""CEL: whether the fault of the entry `e` is for the system `s`."""
_SEARCHES: Final = "(has(self.load) && has(self.load.findLimit))"


class ScenarioSpec(Model):
    """One experiment. Immutable: a scenario runs once."""

    title: str = Field(default="", max_length=200, description="One line about what happens.")
    description: str = Field(
        default="", max_length=4096, description="What the scenario shows, at more length than the title."
    )
    systems: Annotated[list[SystemManifest], Field(max_length=8)] = Field(
        default_factory=list,
        description="Whole manifests; created, owned and removed by the scenario. Load and faults may also "
        "name existing systems, which are used and left running.",
    )
    load: LoadTestSpec | None = Field(
        default=None,
        description="The clients: which system they use, how many they are and what they send. Needed "
        "unless a system's members write a history by themselves, as clients of locks do.",
    )
    warm_up: WarmUp = Field(default_factory=WarmUp)
    timeline: Annotated[list[TimelineEntry], Field(max_length=MAX_FAULTS)] = Field(
        default_factory=list,
        description="The faults, each with the time at which it begins. `expect` calls them timeline.0, "
        "timeline.1 and so on.",
    )
    nemesis: Nemesis | None = None
    minimum_operations_per_fault: int | None = Field(
        default=None,
        ge=MIN_OPERATIONS_PER_FAULT,
        le=10_000_000,
        description="A run of a store is Inconclusive if fewer operations are invoked during a fault. "
        "The faults that a nemesis draws count together by kind, such as all kills. By "
        "default 500, or less for systems with slow operations. The verdict mentions a lowered value.",
    )
    changes: Annotated[list[SystemChange], Field(max_length=16)] = Field(
        default_factory=list,
        description="Changes to running systems' specs, such as their number of nodes, to a workload's "
        "replicas or image, or to the load. The run continues once all are rolled out.",
    )
    settle: Duration = Field(
        default=Duration("5s"),
        description="Load continues for this long after the last heal, and at least until 5s after the bound "
        "of `recovered`. It goes on for up to 30s more while a bound on this period lacks requests.",
    )
    end_when_recovered: bool | None = Field(
        default=None,
        description="For a service: stop waiting for the bound of `recovered` once all pods are ready, and "
        "requests have been normal for the time of `settle`, at least 3s. The run misses damage that appears "
        "later. It has no effect beside a bound on `after` or `settle`.",
    )
    expect: Annotated[list[Expectation], Field(min_length=1, max_length=16)] | None = Field(
        default=None,
        description="What must hold for a Pass. Required, except for your own client, whose workload has "
        "default checks, and for a service: by default at most 5% of its "
        "requests may fail during the faults, none if they only replace pods gracefully, and it must "
        "recover within 10s. `load.findLimit` adds highestRate, and then no other check is required.",
    )
    alternatives: Annotated[list[Alternative], Field(max_length=MAX_ALTERNATIVES)] | None = Field(
        default=None, description="Variants of this scenario that prevent its anomalies, or show others."
    )
    unpreventable: Annotated[str, Field(min_length=1, max_length=400)] | None = Field(
        default=None, description="A sentence that says why no alternative prevents an expected anomaly."
    )
    invocation: Invocation | None = None
    failures: Annotated[list[Failure], Field(min_length=1, max_length=16)] | None = Field(
        default=None, description=FAILURES
    )
    request_timeout: Duration | None = Field(
        default=None,
        description="A request without an answer after this long counts as a timeout, even if its client "
        "goes on waiting. By default 2s.",
    )
    audit_timeout: Duration | None = Field(
        default=None,
        description="How long the audits of the Locust file may wait, for example for a queue to drain; by "
        "default 30s, in addition to timeout. They find the seconds that are left in "
        "`FAULTLAB_AUDIT_TIMEOUT`, and are cut off 10s later. Before they begin, the load goes on until the "
        "service has recovered, for at most this long or 30s, whichever is longer.",
    )
    endpoint_timeouts: Annotated[list[EndpointTimeout], Field(max_length=32)] | None = Field(
        default=None,
        description="Replaces requestTimeout for single endpoints of a service, such as a long poll.",
    )
    abort_when: AbortWhen | None = None
    diagnostics: Diagnostics | None = None
    cleanup: Literal["always", "onPass", "never"] = Field(
        default="always", description="When to remove systems and load after the verdict."
    )
    timeout: Duration = Field(
        default=Duration("3m"),
        description="A run that takes longer is healed and ends Inconclusive. Up to 10m of waiting for nodes "
        "to pull images do not count.",
    )
    check_timeout: Duration | None = Field(
        default=None,
        description="The time for judging, in addition to timeout. By default one minute, and two seconds "
        "for each MiB of history. A search that has not finished after 80% of it is unknown, and the "
        "operator kills a judge that overruns it by 15s.",
    )
    seed: int | None = Field(
        default=None,
        ge=0,
        le=2**53 - 1,
        description="Seeds all random choices of the run; generated and reported if omitted.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self == oldSelf",
            "a scenario runs once and its spec cannot be changed: delete it and apply it again, or use "
            "`faultlab run`, which replaces a finished one",
        ),
        Rule(
            f"has(self.load) || self.systems.exists(s, s.kind in {list_history_writing_kinds()}) || "
            "self.timeline.exists(e, "
            f"{_NAMES_A_SYSTEM} && e.fault.spec.selector.system.kind in {list_history_writing_kinds()})",
            "a scenario is judged by what clients saw, and here are none: write load: {system: {kind: KIND, "
            "name: NAME}}",
        ),
        Rule(
            f"has(self.expect) || {_SEARCHES} || "
            f"(has(self.load) && self.load.system.kind in {_list_external_kinds()})",
            "spec.expect: Required, except for a service: write for example expect: [{check: linearizable}]",
        ),
        Rule(
            f"{_SEARCHES} || !has(self.expect) || "
            f"!self.expect.exists(e, has(e.check) && e.check == '{HIGHEST_RATE}')",
            f"{HIGHEST_RATE} judges a search: write for example load.findLimit: {{p99: 50ms}}",
        ),
        Rule(
            f"!{_SEARCHES} || (!has(self.nemesis) && size(self.changes) == 0)",
            "load.findLimit needs a system and a load that stay the same: leave nemesis and changes out",
        ),
        Rule(
            "!has(self.alternatives) || self.alternatives.all(a, "
            "self.alternatives.exists_one(other, other.title == a.title))",
            "two alternatives have the same title: write a different title in each of alternatives",
        ),
        Rule(
            "!has(self.load) || !has(self.load.record) || self.load.record",
            "a scenario is judged by the history of its load: leave load.record out, or write record: true",
        ),
        Rule(
            "self.changes.all(c, has(c.system) && c.system.kind == 'LoadTest' ? has(self.load) : "
            "(has(c.system) ? has(c.system.name) : has(self.load)) && self.systems.exists(s, "
            "s.kind == (has(c.system) ? c.system.kind : self.load.system.kind) && "
            "s.metadata.name == (has(c.system) ? c.system.name : self.load.system.name)))",
            "a change is for a system that the scenario makes itself: write its manifest in systems, and "
            "system: {kind: KIND, name: NAME} in the change; or for its load: write system: {kind: LoadTest}",
        ),
        Rule(
            "self.changes.all(c, !has(c.name) || "
            "self.changes.exists_one(o, has(c.name) && has(o.name) && o.name == c.name))",
            "two changes have the same name: write a different name in each of changes",
        ),
        *(
            Rule(
                f"!has(self.expect) || self.expect.all(e, !has(e.{field}) || "
                f"e.{field}.matches('{BUILT_IN_PERIOD}') || "
                f"self.changes.exists(c, has(e.{field}) && has(c.name) && c.name == e.{field}))",
                f"{field} in expect names no period and no phase: {PERIOD_ADVICE}",
            )
            for field in ("during", "relativeTo")
        ),
        Rule(
            "self.systems.all(s, self.systems.filter(o, o.kind == s.kind && o.metadata.name == "
            "s.metadata.name).size() == 1)",
            "two systems have the same kind and name: write a different metadata.name in each of systems",
        ),
        Rule(
            f"!self.timeout.matches('{get_cel_pattern()}') || "
            "(duration(self.timeout) >= duration('10s') && duration(self.timeout) <= duration('24h'))",
            "timeout must be at least 10s and at most 24h: write for example timeout: 3m",
        ),
        Rule(
            f"!has(self.checkTimeout) || !self.checkTimeout.matches('{get_cel_pattern()}') || "
            "(duration(self.checkTimeout) >= duration('10s') && "
            "duration(self.checkTimeout) <= duration('24h'))",
            "checkTimeout must be at least 10s and at most 24h: write for example checkTimeout: 10m",
        ),
        Rule(
            f"!has(self.requestTimeout) || !self.requestTimeout.matches('{get_cel_pattern()}') || "
            "duration(self.requestTimeout) >= duration('1ms')",
            "every request would time out: write for example requestTimeout: 2s",
        ),
        Rule(
            f"!has(self.auditTimeout) || !self.auditTimeout.matches('{get_cel_pattern()}') || "
            "(duration(self.auditTimeout) >= duration('1s') && "
            "duration(self.auditTimeout) <= duration('1h'))",
            "auditTimeout must be at least 1s and at most 1h: write for example auditTimeout: 2m",
        ),
        Rule(
            "self.timeline.all(e, !has(e.fault.spec.topology) || !has(e.fault.spec.topology.size) || "
            f"!self.systems.exists(s, {_IS_AIMED_AT} && "
            f"e.fault.spec.topology.size * 2 >= {_MEMBERS}))",
            "topology.size is not a minority of the members: write a size of less than half of replicas, "
            "such as 2 of 5",
        ),
        Rule(
            f"!self.timeout.matches('{get_cel_pattern()}') || self.timeline.all(e, "
            f"!e.at.matches('{get_cel_pattern()}') || !has(e.fault.spec.duration) || "
            f"!e.fault.spec.duration.matches('{get_cel_pattern()}') || "
            "duration(e.at) + duration(e.fault.spec.duration) < duration(self.timeout))",
            "the timeline is longer than timeout: write a longer timeout, or faults that begin sooner or end "
            "earlier",
        ),
        Rule(
            "!has(self.expect) || !has(self.load) || "
            "!self.expect.exists(e, has(e.check) && e.check == 'linearizable') || "
            "!self.systems.exists(s, s.kind == self.load.system.kind && s.metadata.name == "
            "self.load.system.name && has(s.spec.reads) && s.spec.reads == 'stale')",
            "a system with reads: stale does not promise linearizable reads: write check: promisedReads "
            "(or anomaly: nonLinearizable, to show that they are not)",
        ),
        Rule(
            "!has(self.load) || !has(self.load.reads) || self.load.reads != 'serializable' || "
            "!has(self.expect) || !self.expect.exists(e, has(e.check) && e.check == 'linearizable')",
            "load.reads: serializable asks for reads that may be stale: write check: promisedReads (or "
            "anomaly: staleRead, to show that they are)",
        ),
    )

    @property
    def keeps_logs(self) -> bool:
        """Whether the run stores its containers' logs. True unless `diagnostics` turns that off."""
        return self.diagnostics is None or self.diagnostics.logs

    @property
    def keeps_response_bodies(self) -> bool:
        """Whether the run stores the bodies of error responses. True unless `diagnostics` turns that off."""
        return self.diagnostics is None or self.diagnostics.response_bodies

    @property
    def keeps_resource_usage(self) -> bool:
        """Whether the run stores its containers' resource usage. True unless `diagnostics` turns that off."""
        return self.diagnostics is None or self.diagnostics.resource_usage

    @property
    def changes_by_phase(self) -> dict[str, SystemChange]:
        """The changes, by the phase that each begins."""
        return {format_phase(change.name, index): change for index, change in enumerate(self.changes)}

    @property
    def changes_workloads(self) -> bool:
        """Whether the run scales a Deployment or StatefulSet, or changes its image."""
        return any(change.is_for_workload for change in self.changes)

    @property
    def search(self) -> FindLimit | None:
        """The settings of the load's search for the highest rate; None without one."""
        return self.load.find_limit.to_settings() if self.load and self.load.find_limit else None

    @property
    def expectations(self) -> list[Expectation]:
        """`expect`, or the defaults of a client's workload or of a service. A search adds its own check."""
        expect = self.expect or []
        if not expect and self.load is not None and self.load.workload is not None:
            expect = [Expectation(check=name) for name in CLIENT_WORKLOADS[self.load.workload].checks]
        if self.search and not any(expectation.check == HIGHEST_RATE for expectation in expect):
            return [Expectation(check=HIGHEST_RATE), *expect]
        faults = [None] if self.nemesis else [entry.fault.wire() for entry in self.timeline]
        return expect or build_default_expectations(faults, has_rollouts=self.changes_workloads)


class ScenarioPhase(Model):
    """A phase that began, and ended or goes on."""

    name: PhaseName = Field(description="Which phase.")
    started_at: Time = Field(description="When it began.")
    ended_at: Time | None = Field(default=None, description="When it ended.")


class ScenarioFault(Model):
    """One fault of the timeline and the resource that it became."""

    name: StatusName = Field(description="The name of the fault's resource.")
    kind: str = Field(max_length=63, description="The fault's kind.")
    injected_at: Time | None = Field(default=None, description="All nodes had applied it.")
    observed_at: Time | None = Field(default=None, description="Its effect was measured.")
    healed_at: Time | None = Field(default=None, description="All nodes had removed it.")
    heal_verified_at: Time | None = Field(default=None, description="Measurements confirmed the heal.")
    cut_off: list[StatusName] = Field(
        default_factory=list, max_length=250, description="Members on the cut-off side."
    )


class ScenarioEarlyEnd(Model):
    """The abort, the refused fault or the mistake that ended the timeline."""

    cause: Literal["aborted", "faultRefused", "clientMistake"] = Field(
        description="aborted: a condition of abortWhen was met. faultRefused: a fault could not be injected. "
        "clientMistake: your own lock class has a mistake."
    )
    message: Text = Field(description="The entry of `reasons` that says so.")
    fault: str | None = Field(default=None, max_length=253, description="The fault that was refused.")


class ScenarioCheck(Model):
    """One check's result in short; verdict.json has the evidence."""

    name: str = Field(
        max_length=MAX_CHECK_NAME_LENGTH, description="The check or anomaly, with its endpoint and period."
    )
    result: Literal["pass", "fail", "unknown"] = Field(description="Whether the expectation was met.")
    message: Text = Field(default="", description="What was found, in words.")
    operations: int | None = Field(
        default=None, ge=0, description="How many operations or events it checked."
    )
    time_ms: float | None = Field(default=None, ge=0, description="How long checking took, in ms.")


class ScenarioStatus(Status):
    """How far the run is, and what came out."""

    phase: PhaseName | None = Field(default=None, description="The current phase.")
    phases: list[ScenarioPhase] = Field(
        default_factory=list, max_length=16, description="The phases so far, with their times."
    )
    verdict: VerdictName | None = Field(
        default=None,
        description="Pass: every expectation was met. Fail: one was not, or an invariant was violated. "
        "Inconclusive: the run proves neither.",
    )
    reasons: list[Text] = Field(default_factory=list, max_length=32, description="Why the run is not a Pass.")
    warnings: Annotated[list[Text], Field(max_length=MAX_WARNINGS)] | None = Field(
        default=None, description="Which faults were extended, or are likely to meet too few operations."
    )
    broken_off: bool | None = Field(
        default=None, description="Something went wrong; the rest is only healed, collected and judged."
    )
    early_end: ScenarioEarlyEnd | None = Field(
        default=None, description="Set if abortWhen or a refused fault broke the run off."
    )
    seed: int | None = Field(
        default=None,
        description="The seed that was used; write it into spec.seed to repeat the random choices.",
    )
    load_name: str | None = Field(
        default=None,
        max_length=63,
        description="The run's LoadTest. It has its system's name or, if that is taken, SCENARIO-run.",
    )
    run_id: str | None = Field(
        default=None, max_length=63, description="Identifies the operator process that runs it."
    )
    started_at: Time | None = Field(default=None, description="When the run began.")
    ended_at: Time | None = Field(default=None, description="When the run ended.")
    pull_seconds: float | None = Field(
        default=None, ge=0, description="The finished waits for images, which do not count against timeout."
    )
    pulling_since: Time | None = Field(default=None, description="When the current wait for an image began.")
    failover_ms: float | None = Field(
        default=None,
        ge=0,
        description="From the old leader's last successful write to a new leader's first, in ms.",
    )
    failover: str | None = Field(
        default=None,
        max_length=16,
        description="As `kubectl get` shows it: 812ms. If writes were too sparse for `failoverMs`, an upper "
        "bound: ≤830ms.",
    )
    unavailability_ms: float | None = Field(
        default=None, ge=0, description="The longest time around a fault without a successful write, in ms."
    )
    leader_before: str | None = Field(
        default=None, max_length=63, description="The leader before the first fault."
    )
    leader_after: str | None = Field(
        default=None, max_length=63, description="The leader at the end of the run."
    )
    operations: dict[str, int] | None = Field(default=None, max_length=8, description="ok, fail and info.")
    faults: list[ScenarioFault] = Field(
        default_factory=list, max_length=MAX_FAULTS, description="The run's faults so far."
    )
    checks: list[ScenarioCheck] = Field(
        default_factory=list,
        max_length=MAX_CHECKS,
        description="The result of each expectation and invariant.",
    )
    artifacts: list[Annotated[str, Field(max_length=128)]] = Field(
        default_factory=list, max_length=16, description="The names of the run's files."
    )
    report_url: Text | None = Field(
        default=None,
        alias="reportURL",
        description="The URL of the finished run's report.",
    )


class Scenario(Resource):
    """Systems under load and faults, run once to a verdict."""

    kind_name: ClassVar[str] = "Scenario"
    plural: ClassVar[str] = "scenarios"
    short_names: ClassVar[tuple[str, ...]] = ("scn",)
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Phase", ".status.phase"),
        Column("Verdict", ".status.verdict"),
        Column(
            "Failover", ".status.failover", description="From the last write of the old leader to the next."
        ),
        Column("Title", ".spec.title", wide=True),
        Column("Report", ".status.reportURL", wide=True),
        AGE,
    )
    root_rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "size(self.metadata.name) <= 45",
            "metadata.name is too long for the faults' names to be derived from it: write at most 45 "
            "characters",
        ),
    )

    spec: ScenarioSpec
    status: ScenarioStatus = Field(default_factory=ScenarioStatus)
