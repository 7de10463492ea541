"""Derives what a run of an alternative expects.

A Pass must prove that the alternative keeps its promise.
"""

# Imports inside functions are deferred: a run without an alternative starts faster without the checker.

from contextlib import suppress

from faultlab_cli.errors import CliError
from faultlab_operator.overrides import Document, declare_settings, get_list_entries


def rewrite_expectations(alternative: Document, varied: Document, original: Document) -> Document:
    """Rewrites `spec.expect` of `varied`, which is the scenario `original` with the alternative's settings.

    Anomalies that the alternative prevents become forbidden. An anomaly that it shows replaces the check that
    the anomaly violates. Returns the fields of `spec.invocation` that describe the alternative. Raises
    CliError for an unknown anomaly.
    """
    from faultlab_operator.judge.expectations import list_anomaly_names

    prevents = alternative.get("prevents") or ()
    shows = alternative.get("shows") or ()
    if unknown := [name for name in (*prevents, *shows) if name not in list_anomaly_names()]:
        raise CliError(f"{unknown[0]} is no anomaly: write one of {', '.join(sorted(list_anomaly_names()))}")
    waived = alternative.get("waives") or ()
    removed_components = list(_list_component_names(original) - _list_component_names(varied))
    spec = varied.setdefault("spec", {})
    declare_settings(varied, original, alternative.get("set") or ())
    expect = [
        entry
        for entry in _get_expectations(spec)
        if entry.get("check") not in waived and entry.get("of") not in removed_components
    ]
    for anomaly in prevents:
        _forbid(expect, anomaly)
    side_effects = []
    ruled_out = []
    for anomaly in shows:
        if not _find_entries(expect, "anomaly", anomaly):
            side_effects.append(anomaly)
            if _find_violated_checks(expect, anomaly):
                ruled_out.append(anomaly)
            _expect_anomaly(expect, anomaly)
        for entry in _find_entries(expect, "anomaly", anomaly):
            entry.pop("preventedBy", None)
    spec["expect"] = expect
    return {"alternative": alternative.get("title"), "sideEffects": side_effects, "ruledOut": ruled_out}


def _forbid(expect: list[Document], anomaly: str) -> None:
    """Changes `expect` so that a run with this anomaly fails.

    Marks the anomaly's entries as forbidden, or adds such an entry unless a check already rules the anomaly
    out.
    """
    entries = _find_entries(expect, "anomaly", anomaly)
    for entry in entries:
        entry["forbidden"] = True
    if not entries and not _find_violated_checks(expect, anomaly):
        expect.append({"anomaly": anomaly, "forbidden": True})


def _expect_anomaly(expect: list[Document], anomaly: str) -> None:
    """Adds the anomaly to `expect`, in place of the checks that it violates if there are any."""
    checks = _find_violated_checks(expect, anomaly)
    if not checks:
        expect.append({"anomaly": anomaly})
    # The anomaly keeps the check's bounds and its `of`.
    for entry in checks:
        del entry["check"]
        entry["anomaly"] = anomaly


def _find_violated_checks(expect: list[Document], anomaly: str) -> list[Document]:
    """Returns the entries of a scenario's `expect` list that name the check that this anomaly violates.

    They are not copies, so the caller can change them in place.
    """
    from faultlab_operator.judge.check_registry import find_check_for_anomaly

    return _find_entries(expect, "check", find_check_for_anomaly(anomaly))


def _find_entries(expect: list[Document], field: str, value: str) -> list[Document]:
    """Returns the expectations whose `field` equals `value`."""
    return [entry for entry in expect if entry.get(field) == value]


def _get_expectations(spec: Document) -> list[Document]:
    """Returns `spec.expect`, or the default expectations of a service if the scenario has none."""
    from faultlab_operator.runs.scenario_spec import HIGHEST_RATE
    from faultlab_operator.scenario.expectation import build_default_expectations
    from faultlab_operator.scenario.resource import WORKLOAD_KINDS

    if spec.get("expect") is not None:
        return get_list_entries(spec, "expect")
    if isinstance(load := spec.get("load"), dict) and load.get("findLimit"):
        return [{"check": HIGHEST_RATE}]
    faults = (
        [None]
        if spec.get("nemesis")
        else [entry.get("fault") for entry in get_list_entries(spec, "timeline")]
    )
    changed = (change.get("system") for change in get_list_entries(spec, "changes"))
    has_rollouts = any(
        isinstance(system, dict) and system.get("kind") in WORKLOAD_KINDS for system in changed
    )
    defaults = build_default_expectations(faults, has_rollouts=has_rollouts)
    return [expectation.wire() for expectation in defaults]


def _list_component_names(scenario: Document) -> set[str]:
    """Returns the names that an expectation's `of` can have, such as the backends of a comparison."""
    from faultlab_operator.systems import SYSTEMS

    names: set[str] = set()
    for manifest in get_list_entries(scenario.get("spec") or {}, "systems"):
        if manifest.get("kind") in SYSTEMS:
            with suppress(ValueError):  # The API server refuses such a system, and says why.
                names.update(SYSTEMS[manifest["kind"]].topology.parts(manifest))
    return names
