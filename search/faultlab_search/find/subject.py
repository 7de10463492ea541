"""What `find` tests: the Scenario that every run starts from, and the workloads behind it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab.contract.replacement import CONSENT_LABEL
from faultlab_cli.alternatives.variants import RunRequest
from faultlab_cli.cluster.kube import Document
from faultlab_operator.runs.record import sends_requests
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.harms import may_restart_in_outage
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.service_ports import ServicePort
from faultlab_search.discovery.workloads import Workload, select_by_labels
from faultlab_search.find.observations import Traffic
from faultlab_search.find.source import Source, apply_options


@dataclass(frozen=True)
class Subject:
    """The system under test."""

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

    def use_generated_load(self, request: RunRequest, left_out: Sequence[str] = ()) -> "Subject":
        """Returns the subject with the request that names a generated Locust file. Raises CliError."""
        source = apply_options(self.source.written, request, self.source.notes)
        return replace(self, source=source, has_generated_load=True, left_out_operations=left_out)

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

    @property
    def is_lock_comparison(self) -> bool:
        """Whether the system is a LockComparison, whose Scenarios have no `load`."""
        return not self.source.spec.get("load")

    @property
    def is_service(self) -> bool:
        """Whether the load sends requests to a service, rather than operations to a store."""
        return sends_requests(self.load, self.system)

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
