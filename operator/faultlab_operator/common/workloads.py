"""Names many pods in few words, by the workloads (Deployments, StatefulSets, ...) that they belong to."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from faultlab.text import join_names

MAX_NAMED: Final = 12
"""More pods than this are counted instead of named."""
NO_WORKLOAD: Final = "other pods"
_EXAMPLES: Final = 3
_MAX_WORKLOADS: Final = 6


def group_by_workload(pods: Iterable[str], workloads: Mapping[str, str]) -> dict[str, list[str]]:
    """Groups pod names by their Deployment, StatefulSet or other workload, sorted by the workload's name.

    `workloads` maps each pod to its workload. Pods without one come last, under `NO_WORKLOAD`.
    """
    groups: dict[str, list[str]] = {}
    for pod in pods:
        groups.setdefault(workloads.get(pod) or NO_WORKLOAD, []).append(pod)
    return {name: groups[name] for name in sorted(groups, key=lambda name: (name == NO_WORKLOAD, name))}


def abbreviate_names(pods: Sequence[str]) -> list[str]:
    """Returns the pods' names or, if there are many, the first few and an entry such as `97 more`."""
    if len(pods) <= MAX_NAMED:
        return list(pods)
    return [*pods[:_EXAMPLES], f"{len(pods) - _EXAMPLES} more"]


def summarize_pods(pods: Sequence[str], workloads: Mapping[str, str]) -> str:
    """Names pods briefly: `web-0 and web-1`, `40 pods of web` or `100 pods (34 of api and 66 of web)`."""
    groups = group_by_workload(pods, workloads)
    groups.pop(NO_WORKLOAD, None)
    if len(pods) <= MAX_NAMED or not groups:
        return join_names(abbreviate_names(pods))
    counts = {name: len(group) for name, group in list(groups.items())[:_MAX_WORKLOADS]}
    others = len(pods) - sum(counts.values())
    if len(counts) == 1 and not others:
        return f"{len(pods)} pods of {next(iter(counts))}"
    parts = [f"{count} of {name}" for name, count in counts.items()]
    return f"{len(pods)} pods ({join_names([*parts, f'{others} more'] if others else parts)})"


def split_ordinal(name: str) -> tuple[str, int]:
    """Returns a key that sorts pod names by their trailing number, so that `db-2` precedes `db-10`."""
    stem, _, ordinal = name.rpartition("-")
    return (stem, int(ordinal)) if ordinal.isdigit() else (name, -1)
