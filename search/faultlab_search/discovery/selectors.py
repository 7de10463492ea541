"""Builds the label selectors of systems, and the targets of faults. Does no I/O."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final

from faultlab.contract.labels import SYSTEM_KIND
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.settings import get_labels
from faultlab_search.discovery.workloads import Workload

Document = dict[str, Any]
Labels = Mapping[str, str]
Values = Mapping[str, Sequence[str]]
"""Maps each label key to its allowed values. A pod must have one of them."""

_MAX_VALUES: Final = 16
_MAX_CONDITIONS: Final = 8
"""The limit on a selector's expressions, and on a target's labels."""
_NEVER_MEMBERS: Final = (SYSTEM_KIND, "job-name")
"""Labels of pods that may appear at any time: the lab's load, and those of Jobs."""


def build_store_selector(group: Sequence[Workload], inventory: Inventory) -> Document | None:
    """Returns a selector for the pods of these workloads and no others; None if their labels allow none."""
    shared = _find_shared_label_keys(group)
    # A selector's labels come first: the others may change with an upgrade.
    selector_keys = set(chain.from_iterable(workload.selector for workload in group))
    stable = [key for key in shared if key in selector_keys]
    choices = [_label_values(group, keys[:_MAX_CONDITIONS]) for keys in (stable, shared) if keys]
    return _choose_simplest_selector(choices, group, inventory)


def build_service_selector(members: Sequence[Workload], inventory: Inventory) -> Document | None:
    """Returns a selector for the pods of these workloads and no others; None if their labels allow none.

    If the workloads have no label in common, the selector only excludes the other pods.
    """
    shared = sorted(
        _find_shared_label_keys(members),
        key=lambda key: sum(key not in member.selector for member in members),
    )
    return _choose_simplest_selector(
        [*(_label_values(members, [key]) for key in shared), {}], members, inventory
    )


def build_target(group: Sequence[Workload], members: Sequence[Workload]) -> Document | None:
    """Returns a fault's target for all pods of `group` and of no other member; None if there is none."""
    others: list[Labels] = []
    for member in members:
        if member not in group:
            others += map(get_labels, member.pods)
    common = dict(group[0].labels)
    for workload in group:
        common = {key: value for key, value in common.items() if workload.labels.get(key) == value}
    stable = {key: value for key, value in common.items() if key in group[0].selector}
    single_labels = [{key: value} for key, value in common.items()]
    for labels in (stable, common, *single_labels):
        if 0 < len(labels) < _MAX_CONDITIONS and not any(labels.items() <= other.items() for other in others):
            return {"labels": labels}
    name = group[0].name
    if len(group) == 1 and "." not in name and sum(member.name == name for member in members) == 1:
        return {"role": "any", "part": name[:63], "mode": "all"}
    return None


def _find_shared_label_keys(workloads: Sequence[Workload]) -> list[str]:
    """Returns the label keys that every workload has, whatever their values."""
    return [key for key in workloads[0].labels if all(key in workload.labels for workload in workloads)]


def _label_values(workloads: Sequence[Workload], keys: Sequence[str]) -> Values:
    """Returns, for each label key, the sorted distinct values that the workloads have."""
    return {key: sorted({workload.labels[key] for workload in workloads}) for key in keys}


def _choose_simplest_selector(
    choices: Sequence[Values], selected: Sequence[Workload], inventory: Inventory
) -> Document | None:
    """Returns the selector of the choice that needs the fewest exceptions; on a tie, the first one's.

    Returns None if no choice tells the selected workloads from all others.
    """
    others = [
        *(workload.labels for workload in inventory.workloads if workload not in selected),
        *inventory.off_limits,
    ]
    own_labels: list[Labels] = []
    for workload in selected:
        own_labels += map(get_labels, workload.pods)
    selectors = [selector for values in choices if (selector := _build_selector(values, own_labels, others))]
    return min(selectors, key=_count_exceptions, default=None)


def _count_exceptions(selector: Document) -> int:
    """Counts the selector's `matchExpressions` whose operator is not `In`."""
    return sum(expression["operator"] != "In" for expression in selector.get("matchExpressions", ()))


def _build_selector(values: Values, own: Sequence[Labels], others: Sequence[Labels]) -> Document | None:
    """Returns a selector that requires `values`, and has exceptions for the `others` that would match too.

    `own` has the labels of the pods that it must select. Returns None if no selector can do that.
    """
    lists_values = any(len(allowed) <= _MAX_VALUES for allowed in values.values())
    absent = () if lists_values else _NEVER_MEMBERS
    matching = [other for other in others if _matches(other, values, absent)]
    excluded = _find_exclusions(own, matching)
    if excluded is None:
        return None
    labels = {key: allowed[0] for key, allowed in values.items() if len(allowed) == 1}
    with_several_values = {key: allowed for key, allowed in values.items() if key not in labels}
    expressions = list(_build_expressions(with_several_values, absent, excluded))
    if len(expressions) > _MAX_CONDITIONS:
        return None
    selector = {"matchLabels": labels, "matchExpressions": expressions}
    return {field: content for field, content in selector.items() if content}


def _matches(labels: Labels, values: Values, absent: Sequence[str]) -> bool:
    """Returns whether a selector without exceptions would select a pod with these labels."""
    for key, allowed in values.items():
        if key not in labels:
            return False
        # If the values are too many to list, the selector only requires the key.
        if len(allowed) <= _MAX_VALUES and labels[key] not in allowed:
            return False
    return labels.keys().isdisjoint(absent)


def _find_exclusions(own: Sequence[Labels], others: Sequence[Labels]) -> Values | None:
    """Returns label values that rule out all `others` and none of `own`; None if there are no such values."""
    excluded: dict[str, list[str]] = {}
    for other in others:
        if any(other.get(key) in excluded[key] for key in excluded):
            continue
        keys = [key for key in sorted(other) if all(labels.get(key) != other[key] for labels in own)]
        if not keys:
            return None
        # A key that is already in use needs no further expression.
        key = next((key for key in keys if key in excluded), keys[0])
        excluded.setdefault(key, []).append(other[key])
    return excluded


def _build_expressions(values: Values, absent: Sequence[str], excluded: Values) -> Iterator[Document]:
    """Yields `matchExpressions` for the allowed values, the absent keys and the excluded values.

    A key with too many allowed values only has to exist.
    """
    for key, allowed in values.items():
        if len(allowed) <= _MAX_VALUES:
            yield {"key": key, "operator": "In", "values": list(allowed)}
        else:
            yield {"key": key, "operator": "Exists"}
    for key in absent:
        yield {"key": key, "operator": "DoesNotExist"}
    for key, forbidden in excluded.items():
        for first in range(0, len(forbidden), _MAX_VALUES):
            yield {"key": key, "operator": "NotIn", "values": list(forbidden[first : first + _MAX_VALUES])}
