"""Writes the label selectors of systems, and the targets of faults. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from faultlab.contract.labels import SYSTEM_KIND
from faultlab_cli.survey.inventory import Inventory
from faultlab_cli.survey.settings import labels_of
from faultlab_cli.survey.workloads import Workload

Document = dict[str, Any]
Labels = Mapping[str, str]
Values = Mapping[str, Sequence[str]]
"""For each key of a label, the values of which a pod must have one."""

_MOST_VALUES: Final = 16
_MOST_CONDITIONS: Final = 8
"""As many as a selector's expressions, and a target's labels, can have."""
_NEVER_MEMBERS: Final = (SYSTEM_KIND, "job-name")
"""Labels of pods that may appear at any time: the lab's load, and those of Jobs."""


def store_selector(group: Sequence[Workload], inventory: Inventory) -> Document | None:
    """Selects the pods of these workloads and of no other; None if their labels do not allow that."""
    shared = _shared_keys(group)
    # A selector's labels come first: the others may change with an upgrade.
    stable = [key for key in shared if any(key in each.selector for each in group)]
    choices = [_values(group, keys[:_MOST_CONDITIONS]) for keys in (stable, shared) if keys]
    return _simplest(choices, group, inventory)


def service_selector(members: Sequence[Workload], inventory: Inventory) -> Document | None:
    """Selects the pods of these workloads and of no other; None if their labels do not allow that.

    If the workloads have no label in common, the selector only excludes the other pods.
    """
    shared = sorted(_shared_keys(members), key=lambda key: sum(key not in each.selector for each in members))
    return _simplest([*(_values(members, [key]) for key in shared), {}], members, inventory)


def target_of(group: Sequence[Workload], members: Sequence[Workload]) -> Document | None:
    """A target for all pods of `group` and of no other member; None if there is none."""
    others = [labels_of(pod) for each in members if each not in group for pod in each.pods]
    common = {
        key: value
        for key, value in group[0].labels.items()
        if all(each.labels.get(key) == value for each in group)
    }
    stable = {key: value for key, value in common.items() if key in group[0].selector}
    alone = [{key: value} for key, value in common.items()]
    for labels in (stable, common, *alone):
        # One place stays free for the label of a primary.
        if 0 < len(labels) < _MOST_CONDITIONS and not any(labels.items() <= each.items() for each in others):
            return {"labels": labels}
    name = group[0].name
    if len(group) == 1 and "." not in name and sum(each.name == name for each in members) == 1:
        return {"role": "any", "part": name[:63], "mode": "all"}
    return None


def _shared_keys(workloads: Sequence[Workload]) -> list[str]:
    return [key for key in workloads[0].labels if all(key in each.labels for each in workloads)]


def _values(workloads: Sequence[Workload], keys: Sequence[str]) -> Values:
    return {key: sorted({each.labels[key] for each in workloads}) for key in keys}


def _simplest(choices: Sequence[Values], wanted: Sequence[Workload], inventory: Inventory) -> Document | None:
    """Returns the selector of the choice that needs the fewest exceptions; on a tie, the first one's."""
    others = [*(each.labels for each in inventory.workloads if each not in wanted), *inventory.off_limits]
    own = [labels_of(pod) for each in wanted for pod in each.pods]
    selectors = [found for values in choices if (found := _selector(values, own, others))]
    return min(selectors, key=_exceptions, default=None)


def _exceptions(selector: Document) -> int:
    return sum(each["operator"] != "In" for each in selector.get("matchExpressions", ()))


def _selector(values: Values, own: Sequence[Labels], others: Sequence[Labels]) -> Document | None:
    """Returns a selector that requires `values`, and has exceptions for the `others` that would match too.

    `own` has the labels of the pods that it must select. Returns None if no selector can do that.
    """
    lists_values = any(len(each) <= _MOST_VALUES for each in values.values())
    absent = () if lists_values else _NEVER_MEMBERS
    matching = [other for other in others if _matches(other, values, absent)]
    excluded = _exclusions(own, matching)
    if excluded is None:
        return None
    labels = {key: each[0] for key, each in values.items() if len(each) == 1}
    with_several_values = {key: each for key, each in values.items() if key not in labels}
    expressions = list(_expressions(with_several_values, absent, excluded))
    if len(expressions) > _MOST_CONDITIONS:
        return None
    selector = {"matchLabels": labels, "matchExpressions": expressions}
    return {field: each for field, each in selector.items() if each}


def _matches(labels: Labels, values: Values, absent: Sequence[str]) -> bool:
    """Whether a selector without exceptions would select a pod with these labels."""
    for key, allowed in values.items():
        if key not in labels:
            return False
        # If the values are too many to list, the selector only requires the key.
        if len(allowed) <= _MOST_VALUES and labels[key] not in allowed:
            return False
    return labels.keys().isdisjoint(absent)


def _exclusions(own: Sequence[Labels], others: Sequence[Labels]) -> Values | None:
    """Returns label values that rule out all `others` and none of `own`; None if there are no such values."""
    excluded: dict[str, list[str]] = {}
    for other in others:
        if any(other.get(key) in excluded[key] for key in excluded):
            continue
        keys = [key for key in sorted(other) if not any(each.get(key) == other[key] for each in own)]
        if not keys:
            return None
        # A key that is already in use needs no further expression.
        key = next((key for key in keys if key in excluded), keys[0])
        excluded.setdefault(key, []).append(other[key])
    return excluded


def _expressions(values: Values, absent: Sequence[str], excluded: Values) -> Iterator[Document]:
    for key, own in values.items():
        if len(own) <= _MOST_VALUES:
            yield {"key": key, "operator": "In", "values": list(own)}
        else:
            yield {"key": key, "operator": "Exists"}
    for key in absent:
        yield {"key": key, "operator": "DoesNotExist"}
    for key, theirs in excluded.items():
        for first in range(0, len(theirs), _MOST_VALUES):
            yield {"key": key, "operator": "NotIn", "values": list(theirs[first : first + _MOST_VALUES])}
