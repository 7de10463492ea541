"""Pods that were deleted, evicted or rolled over, and their successors."""

import re

from .files import Fault, Json, Run
from .many_pods import describe_pods, join_names
from .rules import Values, format_duration, format_time, rule

LASTED = r"; the fault lasted for <time>\.$"


def _last(run: Run, fault: Fault, type_: str) -> dict[str, int]:
    """When each pod last had an event of this type under the fault."""
    return {e["detail"]: e["timeNs"] for e in run.of_type(type_) if e["subject"] == fault.event["subject"]}


def _record(run: Run, fault: Fault) -> Json:
    record: Json = next(
        candidate for candidate in run.record["faults"] if candidate["name"] == fault.event["subject"]
    )
    return record


def _replacing(run: Run, action: str = "") -> list[Fault]:
    faults = (fault for fault in run.faults if _record(run, fault).get("replacement"))
    return [fault for fault in faults if action in ("", _record(run, fault)["action"])]


def _pods(run: Run, fault: Fault, *kinds: str) -> list[Json]:
    return [pod for kind in kinds for pod in _record(run, fault)["replacement"][kind]]


def _named(run: Run, fault: Fault, pods: set[str]) -> str:
    own = {pod["name"]: pod["workload"] for pod in _pods(run, fault, "removed", "successors")}
    return describe_pods(pods, run.record["workloads"] | own) if pods else ""


@rule(r"^At <time> a rollout of (.+) began" + LASTED)
def rollout(run: Run, _: re.Match[str]) -> Values:
    for fault in _replacing(run, "restart"):
        workloads = {pod["workload"] for pod in _pods(run, fault, "removed", "successors", "unready")}
        yield (
            format_time(fault.start),
            join_names(sorted(workloads)),
            format_duration(fault.end - fault.start),
        )


@rule(r"^At <time> (.+) (?:was|were) deleted(?: with a grace period of (\S+))?" + LASTED)
def deletion(run: Run, _: re.Match[str]) -> Values:
    for fault in _replacing(run, "delete"):
        pods = _named(run, fault, set(_last(run, fault, "PodTerminating")))
        grace = _record(run, fault)["spec"].get("gracePeriod")
        yield format_time(fault.start), pods, grace, format_duration(fault.end - fault.start)


@rule(
    r"^At <time> the eviction of (.+) was requested(?:, and the PodDisruptionBudgets? (.+) refused it)?"
    + LASTED
)
def eviction(run: Run, _: re.Match[str]) -> Values:
    for fault in _replacing(run, "evict"):
        removed, refused = (set(_last(run, fault, type_)) for type_ in ("PodTerminating", "EvictionRefused"))
        budgets = (
            None if removed else join_names(sorted({pod["budget"] for pod in _pods(run, fault, "refused")}))
        )
        yield (
            format_time(fault.start),
            _named(run, fault, removed | refused),
            budgets,
            format_duration(fault.end - fault.start),
        )


@rule(r"^By <time>, (.+) (?:was|were) gone\.$")
def gone(run: Run, _: re.Match[str]) -> Values:
    for fault in _replacing(run):
        if times := _last(run, fault, "PodGone"):
            yield format_time(max(times.values())), _named(run, fault, set(times))


@rule(r"^By <time>, (.+) (?:was|were) Ready as ")
def ready(run: Run, _: re.Match[str]) -> Values:
    """A successor may have been Ready for a moment only."""
    for fault in _replacing(run):
        stayed = {pod["name"] for pod in _pods(run, fault, "successors") if pod["readyAt"]}
        if times := [time for pod, time in _last(run, fault, "SuccessorReady").items() if pod in stayed]:
            yield format_time(max(times)), _named(run, fault, stayed)


@rule(r"[Tt]he successor (\S+) did not become Ready(?: \((.+?)\))?")
def unready(run: Run, _: re.Match[str]) -> Values:
    for fault in _replacing(run):
        if not any(e["subject"] == fault.event["subject"] for e in run.of_type("HealVerified")):
            yield from ((pod["pod"], pod["reason"] or None) for pod in _pods(run, fault, "unready"))
