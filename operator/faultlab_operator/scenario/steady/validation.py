"""Finds expectations that a scenario's load or timeline cannot decide. Pure."""

from collections.abc import Iterator

from faultlab_operator.faults import FAULT_CHECKS, list_kinds_for_check
from faultlab_operator.judge.check_registry import SYSTEM_MEASURES, get_check_name, get_declaration
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge.leaks.declaration import is_leak_check
from faultlab_operator.judge.steady.catalog import AUDIT, CHANGE, PERIODS, RECOVERED, STEADY_CHECKS
from faultlab_operator.loads.protocol import uses_store_as_service
from faultlab_operator.resources.user_code import MAX_VARIABLES
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_operator.scenario.steady.timeouts import find_timeout_errors


def find_steady_state_errors(spec: ScenarioSpec, *, of_requests: bool) -> Iterator[str]:
    """Yields a message for each expectation or setting that does not fit the scenario's load or timeline.

    `of_requests` is true for a service's load, as in `RunRecord`.
    """
    expect = [expectation.to_entry() for expectation in spec.expectations]
    if spec.abort_when is not None and spec.load is None:
        yield "abortWhen watches a load, and this scenario has none: leave it out"
    if spec.load is not None and spec.load.reconnect_every is not None and not of_requests:
        yield "load.reconnectEvery is for the users of a service, and this load is a store's: leave it out"
    if error := _find_audit_timeout_error(spec):
        yield error
    if of_requests and spec.minimum_operations_per_fault is not None:
        yield "minimumOperationsPerFault is for a store, and a service's bounds set their own: leave it out"
    for index, timeline_entry in enumerate(spec.timeline):
        if timeline_entry.extend_up_to is not None and (of_requests or spec.load is None):
            yield f"timeline[{index}].extendUpTo needs the load of a store: leave it out"
    yield from find_timeout_errors(spec, of_requests=of_requests)
    if spec.expect is None and not of_requests and not (spec.load and spec.load.workload):
        yield "expect may be left out only for a service: write for example expect: [{check: linearizable}]"
    for index, entry in enumerate(expect):
        if error := _find_entry_error(entry, spec, of_requests=of_requests):
            yield f"expect[{index}]: {error}"
        elif CHANGE in entry.periods and not spec.changes_workloads:
            yield f"expect[{index}]: the period change needs a Deployment or StatefulSet in changes"
        elif get_check_name(entry) == AUDIT.name and (spec.load is None or spec.load.locustfile is None):
            yield f"expect[{index}]: an audit is a listener in a Locust file: give one with --locustfile"
        elif is_leak_check(entry) and not spec.keeps_resource_usage:
            yield f"expect[{index}]: noLeaks needs resource samples: remove diagnostics.resourceUsage: false"
        elif error := _find_missing_fault_error(get_check_name(entry), spec):
            yield f"expect[{index}]: {error}"
    if of_requests and not any(get_declaration(get_check_name(entry)).judges_services for entry in expect):
        yield f"expect: nothing is expected of the service: write at least one of {', '.join(STEADY_CHECKS)}"


def _find_missing_fault_error(check_name: str, spec: ScenarioSpec) -> str:
    """Returns a message if the check needs a kind of fault that the timeline lacks; empty otherwise."""
    if check_name not in FAULT_CHECKS:
        return ""
    kinds = list_kinds_for_check(check_name)
    if any(entry.fault.kind in kinds for entry in spec.timeline):
        return ""
    return f"{check_name} needs an {' or '.join(kinds)} in the timeline"


def _find_audit_timeout_error(spec: ScenarioSpec) -> str:
    """Returns why `auditTimeout` cannot be used with this load, or an empty string if it can or is unset."""
    locustfile = None if spec.load is None else spec.load.locustfile
    if spec.audit_timeout is None:
        return ""
    if locustfile is None:
        return "auditTimeout is for the audits of a Locust file: give one with --locustfile, or leave it out"
    if len(locustfile.env or {}) >= MAX_VARIABLES:
        return f"auditTimeout takes one of the {MAX_VARIABLES} variables of load.locustfile.env: write fewer"
    return ""


def _find_entry_error(entry: ExpectEntry, spec: ScenarioSpec, *, of_requests: bool) -> str:
    """Returns the first mistake in one expectation; empty if it has none."""
    name = get_check_name(entry)
    periods = set(entry.periods)
    subject = get_declaration(name).subject
    if subject == "service" and not of_requests:
        return f"{name} is about a service or a Locust file, and this is a store under the lab's own clients"
    if subject == "store":
        needs_load = name in CHECKS or name in SYSTEM_MEASURES
        if of_requests and needs_load and (error := _explain_store_check(name, spec)):
            return error
        if periods.intersection(PERIODS):
            return f"{name} is measured during warmUp, settle or one fault: timeline.0"
        return ""
    if entry.endpoint and not of_requests:
        return "only a service has endpoints, and this load is a store's: leave it out"
    if not (spec.timeline or spec.nemesis) and (name == RECOVERED or "fault" in periods):
        return "this scenario has no fault: write a timeline, or bound the whole run with during: before"
    if _is_percentage(name, entry) and (of_requests or periods.intersection(PERIODS)):
        return f'{name} is a share between 0 and 1: write "0.05" for 5%'
    return ""


def _explain_store_check(name: str, spec: ScenarioSpec) -> str:
    """Returns why a load of requests cannot decide this check of a store; empty if the members decide it."""
    instead = f"write one of {', '.join(STEADY_CHECKS)}"
    if not uses_store_as_service(spec.load):
        return f"{name} is about a store, and this load sends requests to a service: {instead}"
    if get_declaration(name).of_members:
        return ""
    return (
        f"{name} needs the history of the lab's own clients, and a Locust file records only its requests: "
        f"leave locustfile out, or {instead}"
    )


def _is_percentage(name: str, entry: ExpectEntry) -> bool:
    """Returns whether an absolute bound on a share exceeds 1, so that it was probably meant in percent."""
    if name not in ("errorRate", "availability") or entry.relative_to:
        return False
    return any(float(bound or 0) > 1 for bound in (entry.at_least, entry.at_most))
