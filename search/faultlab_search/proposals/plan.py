"""Takes a few experiments of each shape from `find`'s plan, and says what they need and leave out. Pure."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from typing import Final

from faultlab.contract.labels import CHAOS
from faultlab.contract.replacement import CONSENT_LABEL, POLICY_NAME
from faultlab.text import join_names
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.systems import System, choose_systems, shorten_name
from faultlab_search.discovery.workloads import Workload, select_workloads
from faultlab_search.find.experiments import Experiment, Proposal
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.services import Service
from faultlab_search.find.stores import Store
from faultlab_search.find.subject import Source, Subject, check_workload_names
from faultlab_search.find.trials import TrialBuilder

_CONTROL_S: Final = 60
"""How long a run without faults is assumed to take. The Scenarios' timeouts follow from it."""
_REJOIN_S: Final = 30
"""The time for a deposed leader to rejoin. It drops its writes only then, and Sentinel is slow to tell it."""


@dataclass
class Plan:
    """The scenarios proposed for a namespace, with notes for the user."""

    systems: Sequence[System]
    scenarios: list[Document]
    remarks: list[str]
    """What is not tested, and why."""
    prerequisites: list[str]
    """What the user has to do before the scenarios can run."""

    @property
    def members(self) -> list[Workload]:
        """The workloads of all systems."""
        return [member for system in self.systems for member in system.members]


def build_plan(
    inventory: Inventory,
    service: str | None = None,
    logins: Sequence[str] = (),
    *,
    optional: Sequence[str] = (),
    disposable: Sequence[str] = (),
    allows_data_loss: bool = False,
) -> Plan:
    """Proposes scenarios for the inventory. The arguments are the command's options. Raises CliError."""
    choice = choose_systems(inventory, service, logins, watches_links=False)
    plan = Plan(choice.systems, [], choice.remarks, choice.prerequisites)
    port = choice.systems[0].port
    options = {"--disposable": disposable, "--optional": optional}
    check_workload_names(plan.members, port.workload if port else None, options, is_service=bool(port))
    for system in choice.systems:
        scenario = system.build_scenario(inventory.namespace)
        subject = (Service if port else Store)(
            Source(scenario, scenario),
            inventory.namespace,
            system.spec,
            is_created_per_run=False,
            # The consent to replace pods is a prerequisite here, and no reason to leave a scenario out.
            inventory=replace(inventory, checks_authors=True),
            members=system.members,
            disposable=disposable,
            optional=optional,
            is_proposal=True,
        )
        _add_scenarios(plan, subject, allows_data_loss=allows_data_loss)
    if not plan.scenarios:
        raise CliError("\n  ".join(["every scenario needs your permission:", *plan.remarks]))
    plan.prerequisites[:0] = _describe_consents(plan, inventory)
    plan.prerequisites += _describe_obstacles(plan.members, inventory)
    return plan


def _add_scenarios(plan: Plan, subject: Subject, *, allows_data_loss: bool) -> None:
    """Adds the first experiments of each shape that has a proposal, or a remark if one is not permitted."""
    rule = subject.build_data_rule(allows_data_loss=allows_data_loss)
    experiments = list_experiments(subject, None, allows_data_loss=allows_data_loss)
    uses: Counter[tuple[Proposal, bool]] = Counter()
    named = set()
    for experiment in sorted(experiments, key=partial(_rank_harm, subject)):
        proposal = experiment.shape.proposal
        if proposal is None:
            continue
        # The manifests need not show every call, so any member may depend on a fault's target.
        refusal = rule.find_refusal(experiment.timeline, subject.members) or experiment.refusal
        uses[proposal, bool(refusal)] += 1
        if uses[proposal, bool(refusal)] > proposal.limit and not subject.is_optional(experiment):
            continue
        named.add(experiment.component)
        name = shorten_name(f"{proposal.verb}-{experiment.component or subject.load['system']['name']}")
        if refusal:
            plan.remarks.append(f"{name}, because {refusal}")
        else:
            name = _choose_free_name(name, [scenario["metadata"]["name"] for scenario in plan.scenarios])
            plan.scenarios.append(_build_scenario(subject, experiment, name, proposal.why))
    if subject.front and (spared := [member.name for member in subject.members if member.name not in named]):
        plan.remarks.append(
            f"{join_names(spared)}, to keep the list short: copy a scenario and change its target"
        )


def _rank_harm(subject: Subject, experiment: Experiment) -> tuple[bool, ...]:
    """Returns a sort key with the mildest first: a fault that leaves the system broken spoils later runs."""
    databases = {member.name for member in subject.members if member.is_database}
    return (
        not databases.isdisjoint(experiment.killed),
        bool(experiment.killed),
        bool(experiment.wait_s),
        experiment.takes_component_away,
    )


def _choose_free_name(name: str, taken: Collection[str]) -> str:
    """Returns the name, with a number if it is taken. Long names can be equal once they are cut."""
    numbered = (f"{name[:44].rstrip('-')}-{number}" for number in count(2))
    return next(choice for choice in numbered if choice not in taken) if name in taken else name


def _build_scenario(subject: Subject, experiment: Experiment, name: str, why: str) -> Document:
    """Returns the Scenario with which `find` would confirm a failure of the experiment."""
    trial = TrialBuilder(subject).build(experiment, seed=0)
    if experiment.deposes_leader:
        trial = replace(trial, settle_s=_REJOIN_S)
    scenario = trial.write_into(subject.source.written, name, _CONTROL_S)
    spec = scenario["spec"]
    del spec["seed"]  # Each of the user's runs draws its own.
    if trial.recovery_s:
        spec["endWhenRecovered"] = True
    return scenario | {"spec": {"title": spec["title"], "description": why, **spec}}


def _describe_consents(plan: Plan, inventory: Inventory) -> Iterator[str]:
    """Yields the instructions for the labels that the namespace still needs for these scenarios."""
    label = f"kubectl label namespace {inventory.namespace}"
    if not inventory.allows_faults:
        yield f"Allow faults there: {label} {CHAOS}=enabled"
    removes_pods = any(
        manifest["spec"]["timeline"][0]["fault"]["kind"] == "PodFault" for manifest in plan.scenarios
    )
    if removes_pods and not inventory.checks_authors and inventory.labels.get(CONSENT_LABEL) != "enabled":
        known = inventory.checks_authors is not None
        prefix = "Allow" if known else f"Unless the cluster has the admission policy {POLICY_NAME}, allow"
        yield f"{prefix} the lab to replace pods there: {label} {CONSENT_LABEL}=enabled"


def _describe_obstacles(members: Sequence[Workload], inventory: Inventory) -> Iterator[str]:
    """Yields a sentence for NetworkPolicies on the members, and one for pods that are not ready."""
    policies = sorted(
        policy["metadata"]["name"]
        for policy in inventory.network_policies
        if select_workloads((policy.get("spec") or {}).get("podSelector") or {}, members)
    )
    if policies:
        yield (
            f"NetworkPolicies select these pods ({join_names(abbreviate_names(policies))}). Make sure that "
            "they admit the load's pod, and UDP ports 32768-60999 in both directions among these pods and "
            "the load. Otherwise partitions and network faults are refused, because their probes cannot pass."
        )
    if unready := [member.name for member in members if member.ready < member.replicas]:
        yield f"A scenario begins when all pods are ready; those of {join_names(unready)} are not yet."
