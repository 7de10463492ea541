"""Says where a search's load goes, which faults it may try, what it may restart, and what it misses."""

import math
from collections.abc import Iterator, Sequence

from faultlab.text import format_count, join_names
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.find.experiments import Experiment
from faultlab_search.find.observations import Observation
from faultlab_search.find.results import ExperimentResult
from faultlab_search.find.session import USUAL_CONTROL_S
from faultlab_search.find.subject import Subject
from faultlab_search.find.trials import MAX_CHOSEN_USERS, SPIKE_FACTOR, TrialBuilder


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
    if subject.is_service and subject.members:
        members = join_names([member.name for member in subject.members])
        yield f"  On each link among {members} that carries work:"
        yield "    reset all or some of its connections, cut it, and lose its responses;"
        yield f"    slow it down, also under {SPIKE_FACTOR} times the load;"
        yield "    if its caller may be replaced, do that while the dependency is down;"
        yield "    if it leads from a worker to a broker with a volume, kill the broker while messages wait;"
        yield "    for HTTP and gRPC also fail its calls, rate-limit them, and let them hang."
        yield "  On each of these workloads, if it has work:"
        shapes: dict[str, list[str]] = {}
        for experiment in planned:
            if experiment.target == experiment.component:
                shapes.setdefault(experiment.target, []).append(experiment.shape.name)
        yield from (f"    {workload}: {', '.join(names)}" for workload, names in shapes.items())
        yield "    A workload gets longOutage, vanish and replace only if another workload calls it."
        if any(experiment.shape.kills for experiment in planned):
            yield "    A worker may be paused before its kill, so that the kill meets a job."
        if any(experiment.wait_s for experiment in planned):
            yield "    replace deletes a pod, and so ignores disruption budgets. So do vanish and coldStart."
    yield from (f"  {experiment.title}." for experiment in planned if not experiment.component)
    if budget and not subject.is_lock_comparison:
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
    if subject.is_lock_comparison:
        return f"The clients of {place} are the load."
    if generated_load:
        return f"The load goes to {place}. {generated_load[0]}"
    if load.get("locustfile"):
        effect = "It writes whatever your Locust file writes"
    elif subject.is_service:
        action = "connects" if subject.system.get("speaks") == "tcp" else "sends GET /"
        effect = f"It only {action}, and writes nothing itself"
    else:
        effect = "It writes data of its own there, and leaves it"
    return f"The load goes to {place}. {effect}."


def _describe_permissions(rule: DataRule) -> Iterator[str]:
    """Yields which workloads may be restarted, and the options that would permit the others."""
    if permitted := [member.name for member in rule.members if rule.may_restart(member)]:
        yield f"It may restart {join_names(permitted)}, which may lose data."
    if spared := [member.name for member in rule.members if not rule.may_restart(member)]:
        yield f"It does not restart {join_names(spared)}."
    if options := [f"--disposable {name}" for name in spared if name not in rule.protected]:
        yield f"  Add those that have no data, or may lose it: {' '.join(options)}"


def describe_blind_spots(subject: Subject, control: Observation) -> Iterator[str]:
    """Yields a sentence for each kind of failure that this search cannot see."""
    if not subject.is_service:
        if control.members > 1 and not (control.has_leader or subject.is_lock_comparison):
            yield "No member is known to lead, so the faults hit members at random."
        return
    if not subject.load.get("locustfile"):
        yield "Without --locustfile the load only asks for /, and shows nothing about what that does not use."
    if not control.has_audit:
        yield "The load has no audit, so lost or duplicated data is no finding."
    steady = {link.caller for link in control.steady_links}
    if unsteady := sorted({link.caller for link in control.traffic or ()} - steady):
        yield f"The calls of {join_names(unsteady)} are too irregular to show whether they resume."
    if subject.members and control.traffic is None:
        yield "The links could not be measured, so only those that the manifests name are tested."
    elif control.traffic is not None and subject.front:
        if called := [name for name in control.called_by_unknown if name != subject.front.name]:
            yield (
                f"Calls to {join_names(called)} come from an unknown caller, such as a gateway, so no fault "
                "was aimed at those links."
            )
        if idle := list_idle_workloads(subject, control):
            yield f"The load causes no work in {', '.join(idle)}, so no fault was aimed there."
            if operations := join_names(subject.left_out_operations, limit=8):
                yield f"These left-out operations might reach {join_names(idle)}: {operations}."


def explain_unreached_stores(subject: Subject, control: Observation) -> str | None:
    """Returns why a search is pointless, if a copy's generated load reaches none of its stores; else None.

    An audit shows that the service keeps data by itself, and a link that it has another dependency to lose.
    """
    idle = list_idle_workloads(subject, control)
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


def list_idle_workloads(subject: Subject, control: Observation) -> list[str]:
    """Returns the names of a service's workloads that were measured to get no work."""
    if control.traffic is None or not (subject.front and subject.is_service):
        return []
    busy = {subject.front.name, *control.called_by_unknown}
    for link in control.traffic:
        busy |= {link.caller, link.callee}
    return [member.name for member in subject.members if member.name not in busy]
