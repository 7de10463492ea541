"""Converts selectors and modes. A restriction is never dropped, because the fault would hit more pods."""

from typing import Final

from faultlab_cli.convert.draft import Draft, NoEquivalent
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.manifests import Experiment, Selection, Selector
from faultlab_kube.label_selectors import Requirement

_SUPPORTED: Final = ("namespaces", "labelSelectors", "expressionSelectors", "pods")


def check_supported(selector: Document) -> None:
    """Raises NoEquivalent for a field that would be lost, a misspelled one included."""
    for name, value in selector.items():
        if value and name not in _SUPPORTED and (name, value) != ("podPhaseSelectors", ["Running"]):
            raise NoEquivalent(f"faults do not select by {name}: use labelSelectors or pods")


def convert_target(experiment: Experiment, system: Document | None, draft: Draft) -> None:
    """Sets the draft's selector, namespace, side and mode.

    If `system` is None, the experiment's labels must select a system, or NoEquivalent is raised.
    """
    spec = experiment.spec
    own_namespace = experiment.metadata.namespace
    on_links = experiment.kind == "NetworkChaos"
    far = spec.target.selector if on_links and spec.target else None
    namespaces = _find_shared_namespaces(spec.selector, far, own_namespace, draft)
    draft.namespace, draft.side = own_namespace, _convert_side(spec.selector)
    draft.mode_fields = _convert_mode(spec, spec.rounds_up, draft)
    if system is not None:
        draft.selector, draft.namespace = (
            {"system": dict(system)},
            _choose_namespace(namespaces, own_namespace, draft),
        )
        return
    labels = _get_required_labels(spec.selector) or (_get_required_labels(far) if far else {})
    if not labels:
        raise NoEquivalent("a fault acts on one system, and no label selects one: pass --system KIND/NAME")
    draft.selector = {"labelSelectors": labels}
    if spec.selector.namespaces or namespaces != [own_namespace]:
        draft.selector["namespaces"] = namespaces
    if len(namespaces) > 1:
        draft.notes.append(
            "a fault acts on one system, so it is refused if several namespaces have such pods"
        )
    if on_links:
        draft.selector["wholeSystem"] = True
    else:
        draft.side = None


def convert_far_side(target: Selection, rounds_up: bool, draft: Draft) -> Document:
    """Converts the `target` of a NetworkChaos into the members and the mode of the link's far end.

    A target without pods or labels means any member.
    """
    return (_convert_side(target.selector) or {"role": "any"}) | _convert_mode(target, rounds_up, draft)


def _find_shared_namespaces(
    near: Selector, far: Selector | None, own_namespace: str, draft: Draft
) -> list[str]:
    """Returns the namespaces in which both ends select pods, and notes those that are left out.

    An empty name is wherever the manifest is applied. Raises NoEquivalent if the ends share no namespace.
    """
    near_namespaces = _list_selected_namespaces(near, own_namespace)
    far_namespaces = _list_selected_namespaces(far or near, own_namespace)
    shared = [namespace for namespace in near_namespaces if namespace in far_namespaces]
    if not shared:
        advice = (
            "; set metadata.namespace if they are the same"
            if "" in (*near_namespaces, *far_namespaces)
            else ""
        )
        raise NoEquivalent(
            "both ends of a link must be members of one system, and selector and target name different "
            f"namespaces{advice}"
        )
    if excluded := sorted({*near_namespaces, *far_namespaces} - {*shared}):
        draft.notes.append(
            f"a link stays in one namespace, so the pods in {', '.join(excluded)} are not affected"
        )
    return shared


def _list_selected_namespaces(selector: Selector, own_namespace: str) -> list[str]:
    """Returns the namespaces in the selector's `pods` or `namespaces`, or else `own_namespace`."""
    return list(dict.fromkeys(filter(None, selector.pods or selector.namespaces))) or [own_namespace]


def _choose_namespace(namespaces: list[str], own_namespace: str, draft: Draft) -> str:
    """Chooses the fault's namespace, because a fault must be in the namespace of the system it names.

    Returns `own_namespace` if it is among `namespaces`, or else their only entry; raises NoEquivalent if
    there are several.
    """
    if own_namespace in namespaces:
        if len(namespaces) > 1:
            note = f"a system is in one namespace, so only the pods in {own_namespace} are affected"
            draft.notes.append(note)
        return own_namespace
    if len(namespaces) > 1:
        raise NoEquivalent(
            f"a system is in one namespace: set metadata.namespace to one of {', '.join(namespaces)}"
        )
    if own_namespace:
        draft.notes.append(f"it moves from namespace {own_namespace} to {namespaces[0]}, where its pods are")
    return namespaces[0]


def _convert_side(selector: Selector) -> Document | None:
    """Returns the members that the selector picks, by name or by labels.

    None means all members. Raises NoEquivalent if the selector lists pods of several namespaces.
    """
    if len(selector.pods) > 1:
        raise NoEquivalent("a fault acts on one system: list the pods of one namespace")
    if selector.pods:
        (pod_names,) = selector.pods.values()
        return {"members": list(pod_names)}
    labels = _get_required_labels(selector)
    return {"labels": labels} if labels else None


def _convert_mode(selection: Selection, rounds_up: bool, draft: Draft) -> Document:
    """Returns the fault's `mode`, `value` and `rounding`. The lab rounds a percentage down by default."""
    fields: Document = {"mode": selection.mode}
    if selection.mode not in ("one", "all"):
        fields["value"] = selection.value
    if selection.mode.endswith("-percent") and rounds_up:
        fields["rounding"] = "up"
    elif selection.mode.endswith("-percent"):
        draft.notes.append("`scheduler` is from Chaos Mesh 1, so the percentage rounds down as it did there")
    if selection.mode == "random-max-percent":
        draft.notes.append("random-max-percent hits at least one pod; Chaos Mesh can also draw none")
    return fields


def _get_required_labels(selector: Selector) -> dict[str, str]:
    """Returns the labels that the selector requires.

    As in Chaos Mesh, `pods` overrides all labels. Raises NoEquivalent for expressions that contradict each
    other or do not reduce to one value per label.
    """
    if selector.pods:
        return {}
    labels = dict(selector.label_selectors)
    for expression in selector.expression_selectors:
        if expression.operator == "In" and len(set(expression.values)) == 1:
            labels.setdefault(expression.key, expression.values[0])
    for expression in selector.expression_selectors:
        if expression.key not in labels:
            raise NoEquivalent(
                f"faults select by one value per label, unlike the expression on {expression.key}"
            )
        if not Requirement(expression.key, expression.operator, expression.values).matches(labels):
            raise NoEquivalent(f"its conditions on the label {expression.key} contradict each other")
    return labels
