"""What `find` tests: the Scenario that every run starts from, and the workloads behind it."""

# The default of a method ignores the parameters that its overrides need.
# ruff: noqa: ARG002

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import ClassVar

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab.contract.replacement import CONSENT_LABEL
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_operator.overrides import get_list_entries
from faultlab_operator.systems.locks.resource import LockComparison
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.harms import may_restart_in_outage
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.service_ports import ServicePort
from faultlab_search.discovery.workloads import Workload, select_by_labels
from faultlab_search.find.experiments import Experiment, ShortPeriods
from faultlab_search.find.observations import Observation, Traffic


@dataclass(frozen=True)
class Source:
    """The Scenario that every run starts from."""

    written: Document
    """Without the command's options. Reproducers are made from it, since `run` applies the options again."""
    applied: Document
    notes: Sequence[str] = ()
    """What is left out, as sentences."""

    @property
    def spec(self) -> Document:
        """The spec with the command's options applied."""
        return dict(self.applied["spec"])

    @property
    def load(self) -> Document:
        """The spec's load. A LockComparison has its own clients, so its load only names the system."""
        if load := self.spec.get("load"):
            return dict(load)
        (comparison,) = list_comparisons(self.spec)
        return {"system": {"kind": comparison["kind"], "name": comparison["metadata"]["name"]}}


@dataclass(frozen=True)
class Subject(ABC):
    """The system under test. `Service`, `Store` and `Locks` say how each kind of system is tested.

    In their methods, `control` is the run without faults, or None before that has passed.
    """

    has_load: ClassVar[bool] = True
    """False if the system has clients of its own. No load then watches its restarts."""

    source: Source
    namespace: str
    system: Document
    """The spec of the system under load."""
    is_created_per_run: bool
    """Whether each run creates the system's pods anew, so that no damage lasts."""
    inventory: Inventory | None = None
    members: Sequence[Workload] = field(default_factory=tuple)
    """The system's workloads. Empty for the lab's own kinds of systems."""
    protected: Sequence[str] = ()
    """The names of the workloads that must keep their data, whatever else is permitted."""
    disposable: Sequence[str] = ()
    """The names of the workloads whose data the user can lose."""
    optional: Sequence[str] = ()
    """The names of the workloads that all endpoints must be able to do without."""
    existing: Inventory | None = None
    """What runs in the namespace already, if `inventory` does not say so and faults can reach it."""
    is_discovered: bool = False
    """Whether the lab has written the Scenario, from what runs in the namespace."""
    port: ServicePort | None = None
    """The port that gets the load, if the lab has chosen it."""
    is_copy: bool = False
    """Whether the lab has started the workloads from a Compose file, and so may destroy their data."""
    start_afresh: Callable[[float], None] | None = None
    """Replaces a copy by a new one within so many seconds, or raises CliError. None if that is unsafe."""
    has_generated_load: bool = False
    left_out_operations: Sequence[str] = ()
    """The operations that a generated load lacks, and that might reach a further workload."""

    is_proposal: bool = False
    """Whether `try` plans for it. No run measures it first, and the user reads each Scenario."""

    @abstractmethod
    def list_experiments(self, control: Observation | None, rule: DataRule) -> Iterator[Experiment]:
        """Yields an experiment for each shape and each target that it applies to, the best shapes first."""

    @abstractmethod
    def describe_load(self, place: str) -> str:
        """Says that the load goes to the place, and whether it writes."""

    def describe_faults(self, planned: Sequence[Experiment]) -> Iterator[str]:
        """Yields the lines of a plan that say which faults may run."""
        return (f"{experiment.title}." for experiment in planned)

    def list_data_checks(self) -> Sequence[str]:
        """Returns the checks of its data, for a Scenario that names none. Audits need no name."""
        return ()

    def expect_without_faults(self, control: Observation | None) -> list[Document]:
        """Returns what any sound system of this kind meets in a run without faults."""
        return []

    def expect_under(
        self, experiment: Experiment, control: Observation | None, independent_endpoints: Sequence[str]
    ) -> list[Document]:
        """Returns what it meets under the experiment, which the `independent_endpoints` must not notice."""
        return []

    def bound_recovery_s(self, experiment: Experiment, own: Sequence[Document]) -> float | None:
        """Returns the default bound on recovery, if there is one. `own` has the user's expectations."""
        return None

    def needs_reconnects(self, experiment: Experiment) -> bool:
        """Returns whether the load's users replace their connections regularly."""
        return False

    def blocks_all_clients(self, experiment: Experiment, control: Observation | None) -> bool:
        """Returns whether every client has to wait until the fault ends, so that it meets few operations."""
        return False

    def plan_screening(
        self,
        experiment: Experiment,
        expect: Sequence[Document],
        control: Observation | None,
        failover_s: float | None,
    ) -> tuple[float, ShortPeriods] | None:
        """Returns the seconds of a short run's faults, and its periods. None if it needs a full run."""
        return None

    def list_advice(self) -> Iterable[str]:
        """Returns a sentence for each kind of outage that its manifests make certain."""
        return ()

    def list_idle_workloads(self, control: Observation) -> list[str]:
        """Returns the names of the workloads that were measured to get no work."""
        return []

    def describe_blind_spots(self, control: Observation) -> Iterable[str]:
        """Returns a sentence for each kind of failure that a search cannot see."""
        return ()

    def is_optional(self, experiment: Experiment) -> bool:
        """Returns whether it takes away a workload that `--optional` names, so that no request may fail."""
        return experiment.component in self.optional and experiment.takes_component_away

    def build_data_rule(self, *, allows_data_loss: bool = False) -> DataRule:
        """Returns the rule that decides what may be done."""
        load = self.load
        existing = self.existing if self.is_created_per_run else self.existing or self.inventory
        everyone = [*existing.workloads, *existing.lab_workloads] if existing else []
        members = self.members
        if not (members or self.is_created_per_run):
            labels = {SYSTEM_KIND: load["system"]["kind"], SYSTEM_NAME: load["system"]["name"]}
            members = select_by_labels(labels, everyone)
        own = {
            (manifest["kind"], manifest["metadata"]["name"])
            for manifest in self.source.spec.get("systems") or ()
        }
        return DataRule(
            members=members,
            others=[workload for workload in everyone if workload not in members],
            system=load.get("system"),
            created=[
                member
                for member in members
                if self.is_created_per_run
                or self.is_copy
                or ((member.kind, member.name) in own and not member.is_running)
            ],
            creates_system=self.is_created_per_run,
            reaches_outside=self.is_copy and self.start_afresh is None,
            protected=self.protected,
            disposable=self.disposable,
            allows_data_loss=allows_data_loss,
        )

    def find_dependents(self, workload: Workload, links: Sequence[Traffic] | None) -> list[Workload]:
        """Returns the members that call the workload, directly or not. Without measured links, any may."""
        if links is None:
            return [member for member in self.members if member is not workload]
        names = [workload.name]
        for name in names:
            names += {link.caller for link in links if link.callee == name}.difference(names)
        return [member for member in self.members if member.name in names[1:]]

    def plan_repair(self, rule: DataRule, links: Sequence[Traffic] | None) -> tuple[list[str], str]:
        """Returns the running Deployments that a repair may restart, and why it may not restart the others.

        A restart is no remedy for a store, and a second pod may wait in vain for a volume. It is an outage
        for the callers, whose liveness probes may fail.
        """
        permitted = []
        at_risk: list[Workload] = []
        for member in self.members:
            has_data = member.store or (member.has_volume and not (self.is_copy and member.recreates))
            if member.kind == "Deployment" and member.rolls and member.is_running and not has_data:
                restarted = [member, *filter(may_restart_in_outage, self.find_dependents(member, links))]
                at_risk += restarted
                if all(map(rule.may_restart, restarted)):
                    permitted.append(member.name)
        return permitted, rule.explain_refusal(at_risk)

    @property
    def load(self) -> Document:
        """The load; see `Source.load`."""
        return self.source.load

    @cached_property
    def front(self) -> Workload | None:
        """The workload behind the Service that gets the load, or None if there is no such Service."""
        service = (self.system.get("service") or {}).get("name", "")
        behind = self.inventory.services.get(service, ()) if self.inventory else ()
        return next((workload for workload in behind if workload in self.members), None)

    @property
    def missing_consent_to_replace(self) -> str:
        """Why pods may not be replaced; empty if they may."""
        inventory = self.inventory
        if self.is_created_per_run or inventory is None or inventory.checks_authors:
            return ""
        if inventory.labels.get(CONSENT_LABEL) == "enabled":
            return ""
        return f"the namespace lacks the label {CONSENT_LABEL}=enabled"


def list_comparisons(spec: Document) -> list[Document]:
    """Returns the LockComparisons that a Scenario creates."""
    systems = get_list_entries(spec, "systems")
    return [system for system in systems if system.get("kind") == LockComparison.kind_name]


def check_workload_names(
    members: Sequence[Workload],
    front: Workload | None,
    options: Mapping[str, Collection[str]],
    *,
    is_service: bool,
) -> None:
    """Raises CliError unless each option names members, and `--optional` only dependencies of the `front`.

    Permissions and measured links go by name, so it also refuses two members with one name.
    """
    names: dict[str, Workload] = {}
    for member in members:
        other = names.setdefault(member.name, member)
        if other.kind != member.kind:
            raise CliError(
                f"{other.title} and {member.title} have one name, so a fault or a permission could go to "
                "the wrong workload: rename one, or name only the other's pods in a Scenario"
            )
    for option, chosen in options.items():
        for name in chosen:
            if name not in names:
                raise CliError(
                    f"{option} {name[:100]}: expected a workload ({', '.join(names) or 'there is none'})"
                )
            if option == "--optional" and (not is_service or (front and front.name == name)):
                raise CliError(
                    "--optional: expected a dependency of a service, and not what the load goes to"
                )
