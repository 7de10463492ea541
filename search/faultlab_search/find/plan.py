"""Says where a search's load goes, which faults it may try, and what it may restart."""

import math
from collections.abc import Iterator, Sequence

from faultlab.text import format_count, join_names
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.find.experiments import Experiment
from faultlab_search.find.observations import Observation
from faultlab_search.find.results import ExperimentResult
from faultlab_search.find.session import USUAL_CONTROL_S
from faultlab_search.find.subject import Subject
from faultlab_search.find.trials import MAX_CHOSEN_USERS, TrialBuilder


def describe_plan(
    subject: Subject,
    experiments: Sequence[Experiment],
    rule: DataRule,
    budget: str | None,
    *,
    chooses_users: bool = False,
    generated_load: Sequence[str] = (),
) -> Iterator[str]:
    """Yields all that the search may do to the subject. `experiments` are those known before a run.

    `generated_load` has the lines that say what the load does, if the lab generates it.
    """
    whose = (
        "its own copy of the system"
        if subject.is_created_per_run or subject.is_copy
        else "the running system"
    )
    limit = f"within {budget}" if budget else "until each fault is tried"
    yield f"Plan for {whose} in namespace {subject.namespace}, {limit}:"
    yield f"  {_describe_load(subject, generated_load)}"
    yield from (f"    {line}" for line in generated_load[1:])
    yield "  Watch it under load, without faults."
    if chooses_users:
        yield f"  If that load is too light or too heavy, change its users, to at most {MAX_CHOSEN_USERS}."
    planned = [experiment for experiment in experiments if not experiment.refusal]
    yield from (f"  {line}" for line in subject.describe_faults(planned))
    if budget and subject.has_load:
        yield "  Combine pairs of the faults that it survives."
    yield f"  By the manifests: {describe_size(subject, experiments, None)}"
    if not subject.is_created_per_run:
        if subject.start_afresh:
            yield "  If a fault leaves it broken, start it afresh, with empty volumes."
        elif restartable := subject.plan_repair(rule, links=())[0]:
            yield f"  If a fault leaves it broken, restart {join_names(restartable)} as needed."
        yield from _describe_permissions(rule)
    refused = [experiment.to_result() for experiment in experiments if experiment.refusal]
    yield from describe_skipped("Not planned", refused)
    yield from subject.source.notes


def describe_size(subject: Subject, experiments: Sequence[Experiment], control: Observation | None) -> str:
    """Returns how many of the experiments are permitted, and how long it takes to screen them."""
    builder = TrialBuilder(subject)
    seconds = 0.0
    permitted = [experiment for experiment in experiments if not experiment.refusal]
    for experiment in permitted:
        trial = builder.shorten(builder.build(experiment, 0), experiment, control)
        seconds += trial.estimate_s(control.seconds if control else USUAL_CONTROL_S)
    minutes = format_count(math.ceil(seconds / 60), "minute")
    return (
        f"{format_count(len(permitted), 'fault')} to screen, in about {minutes} if the system survives them."
    )


def describe_skipped(heading: str, skipped: Sequence[ExperimentResult]) -> list[str]:
    """Returns a sentence for each reason why experiments are not run."""
    names: dict[str, list[str]] = {}
    for result in skipped:
        names.setdefault(result.reason, []).append(f"{result.shape}: {result.target}")
    return [f"{heading} ({', '.join(names[reason])}), because {reason}." for reason in names]


def _describe_load(subject: Subject, generated_load: Sequence[str]) -> str:
    """Returns where the load goes, and whether it writes."""
    load = subject.load
    service = subject.system.get("service")
    if service:
        place = f"Service {service['name']}, port {service['port']}"
    elif subject.members:
        ports = subject.inventory.service_ports if subject.inventory else ()
        behind = [
            f"Service {port.service}, port {port.port}" for port in ports if port.workload in subject.members
        ]
        place = f"the pods of {join_names([member.name for member in subject.members])}"
        place += f" ({behind[0]})" if behind else ""
    else:
        place = f"{load['system']['kind']} {load['system']['name']}"
    return (
        f"The load goes to {place}. {generated_load[0]}" if generated_load else subject.describe_load(place)
    )


def _describe_permissions(rule: DataRule) -> Iterator[str]:
    """Yields which workloads may be restarted, and the options that would permit the others."""
    if permitted := [member.name for member in rule.members if rule.may_restart(member)]:
        yield f"It may restart {join_names(permitted)}, which may lose data."
    if spared := [member.name for member in rule.members if not rule.may_restart(member)]:
        yield f"It does not restart {join_names(spared)}."
    if options := [f"--disposable {name}" for name in spared if name not in rule.protected]:
        yield f"  Add those that have no data, or may lose it: {' '.join(options)}"


def explain_unreached_stores(subject: Subject, control: Observation) -> str | None:
    """Returns why a search is pointless, if a copy's generated load reaches none of its stores; else None.

    An audit shows that the service keeps data by itself, and a link that it has another dependency to lose.
    """
    idle = subject.list_idle_workloads(control)
    stores = [member.name for member in subject.members if member.store and member.name in idle]
    if (
        control.traffic
        or control.has_audit
        or not (stores and subject.is_copy and subject.has_generated_load)
    ):
        return None
    return (
        f"the load reaches no store of the Compose file: {join_names(stores)} got no work. Either the "
        "operations that need a store were left out, for the reasons above, or the service is set up to use "
        "another store, such as SQLite. To search anyway, pass the generated load with --locustfile"
    )
