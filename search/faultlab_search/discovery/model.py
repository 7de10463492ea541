"""The inventory of a namespace: its workloads, the Services in front of them, and who calls whom. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from faultlab.contract.labels import CHAOS
from faultlab_search.discovery.service_ports import ServicePort
from faultlab_search.discovery.workloads import Workload

Object = Mapping[str, Any]


@dataclass(frozen=True)
class Inventory:
    """What runs in a namespace, as far as it matters for proposing experiments."""

    namespace: str
    labels: Mapping[str, str]
    """The namespace's labels."""
    workloads: tuple[Workload, ...]
    """The workloads that faults can hit."""
    service_ports: tuple[ServicePort, ...]
    services: Mapping[str, Sequence[Workload]]
    """The workloads behind each Service."""
    calls: Mapping[Workload, Sequence[Workload]]
    """The workloads that each workload calls, as far as its settings and the names of stores show it."""
    off_limits: tuple[Mapping[str, str], ...]
    """The labels of the pods that faults cannot hit."""
    left_out: tuple[str, ...]
    """A sentence for each workload that faults cannot hit, with the reason."""
    checks_authors: bool | None = None
    """Whether the cluster checks that a PodFault's author could remove the pods by hand; None if unknown."""
    network_policies: tuple[Object, ...] = ()
    lab_workloads: tuple[Workload, ...] = ()
    """The workloads of the lab's own systems."""

    @property
    def allows_faults(self) -> bool:
        """Whether the namespace has the label that enables faults."""
        return self.labels.get(CHAOS) == "enabled"

    def is_served(self, workload: Workload) -> bool:
        """Returns whether a Service leads to the workload."""
        return any(workload in workloads for workloads in self.services.values())

    def is_worker(self, workload: Workload) -> bool:
        """Returns whether the workload calls another, and has no port for requests."""
        ports = [port for port in self.service_ports if port.workload is workload]
        return bool(self.calls.get(workload)) and all(port.protocol == "metrics" for port in ports)

    def list_callers(self, workload: Workload) -> list[Workload]:
        """Returns the workloads that call the given workload directly."""
        return [caller for caller, called in self.calls.items() if workload in called]

    def compute_distances(self, start: Workload) -> dict[Workload, int]:
        """Returns, for each workload that `start` reaches, the smallest number of calls that lead there."""
        distances = {start: 0}
        queue = [start]
        for caller in queue:
            for called in self.calls.get(caller, ()):
                if called not in distances:
                    distances[called] = distances[caller] + 1
                    queue.append(called)
        return distances
