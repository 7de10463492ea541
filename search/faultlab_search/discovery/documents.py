"""Builds the Scenario for a proposed experiment. Does no I/O."""

import math
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from faultlab_operator.faults.shapes import Step
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND
from faultlab_search.discovery.workloads import Workload

Document = dict[str, Any]

FAULT_S: Final = 8
"""How long a proposed fault usually lasts."""
_DEFAULT_TIMEOUT_S: Final = 180
_TIMEOUT_SLACK_S: Final = 30
"""The time that a fault and its recovery may add to a run before it needs more than the default timeout."""
_MAX_TIMEOUT_MINUTES: Final = 120


class Proposal(NamedTuple):
    """One proposed experiment: its faults, its expectations, and why it is worth running."""

    name: str
    title: str
    why: str
    steps: Sequence[Step]
    expect: Sequence[Document]
    extra_s: int = 0
    """How long the run may have to wait for pods to stop and to start."""
    users: int = 10
    reconnects: bool = True
    """Whether a service's users replace their connections regularly."""
    settle_s: int | None = None
    """How long the load goes on after the heal, if the default is too short."""


def choose_container(workloads: Sequence[Workload]) -> str | None:
    """Returns the container that a fault should name, or None if the pods have only one.

    If the container's name varies, the fault finds it by its port. A guess is never returned: the lab checks
    its own choice during the fault, but trusts a name.
    """
    serving = {workload.container for workload in workloads}
    has_several = any(len(workload.containers) > 1 for workload in workloads)
    return serving.pop() if has_several and len(serving) == 1 else None


def build_scenario(
    namespace: str, proposal: Proposal, system: str, spec: Document, load: Document
) -> Document:
    """Builds the Scenario manifest for a proposed experiment: a load, faults from 1 s on, and expectations.

    `system` is the name, and `spec` the spec, of its ExistingSystem. The timeout is extended if the run may
    have to wait long for pods.
    """
    name = _shorten_name(system)
    if not name[0].isalpha():
        name = _shorten_name(
            f"the-{name}"
        )  # A workload's name may begin with a digit, and a system's may not.
    minutes = min(math.ceil((_DEFAULT_TIMEOUT_S + proposal.extra_s) / 60), _MAX_TIMEOUT_MINUTES)
    return {
        "apiVersion": API_VERSION,
        "kind": "Scenario",
        "metadata": {"name": _shorten_name(proposal.name), "namespace": namespace},
        "spec": {
            "title": proposal.title[:200],
            "description": proposal.why[:4096],
            "systems": [{"kind": EXTERNAL_SYSTEM_KIND, "metadata": {"name": name}, "spec": spec}],
            "load": {"system": {"kind": EXTERNAL_SYSTEM_KIND, "name": name}, "users": proposal.users, **load},
            "timeline": [
                {"at": f"{1 + step.at_s:g}s", "fault": step.to_manifest()} for step in proposal.steps
            ],
            **({"settle": f"{proposal.settle_s}s"} if proposal.settle_s else {}),
            "expect": list(proposal.expect),
            **({"timeout": f"{minutes}m"} if proposal.extra_s > _TIMEOUT_SLACK_S else {}),
        },
    }


def number_duplicates(scenarios: Sequence[Document]) -> None:
    """Makes the scenarios' names unique by appending numbers.

    Workloads of two kinds can have the same name, and so can long names once they are cut.
    """
    taken: set[str] = set()
    for manifest in scenarios:
        name = manifest["metadata"]["name"]
        choices = (name, *(f"{name[:44].rstrip('-')}-{number}" for number in range(2, len(scenarios) + 2)))
        manifest["metadata"]["name"] = next(choice for choice in choices if choice not in taken)
        taken.add(manifest["metadata"]["name"])


def _shorten_name(name: str) -> str:
    """Shortens a name and replaces its dots, because the lab derives the names of a run's objects from it."""
    return name.replace(".", "-")[:48].rstrip("-")
