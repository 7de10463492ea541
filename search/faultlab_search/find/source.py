"""Reads the Scenario that every run of a search starts from, and removes what `find` chooses itself."""

import copy
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from faultlab.contract.run import OUTSIDE_FAULT
from faultlab_cli.alternatives.variants import RunRequest, apply_request
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Manifest
from faultlab_cli.runs.scenario_file import select_scenarios
from faultlab_cli.runs.secret_settings import mask_settings
from faultlab_cli.validation.destination import Destination
from faultlab_cli.validation.locations import locate
from faultlab_cli.validation.mistakes import raise_for_mistakes
from faultlab_operator.judge.check_registry import ANOMALIES, find_check_for_anomaly
from faultlab_operator.judge.invariants import INVARIANTS
from faultlab_operator.overrides import get_list_entries
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.resources.duration import Duration
from faultlab_operator.systems.locks import MUTUAL_EXCLUSION, STALE_WRITES_REFUSED
from faultlab_operator.systems.locks.resource import LockComparison, LockComparisonSpec
from faultlab_search.find.subject import Source, list_comparisons

MIN_LEASE: Final = Duration("8s")
"""Long enough for a busy kubelet to restart a lock's server."""
_LESSON_FIELDS: Final = ("title", "description", "alternatives", "unpreventable", "invocation", "nemesis")
"""The fields of a Scenario that describe or choose its own faults."""
_CHOSEN_FIELDS: Final = ("timeline", "nemesis", "expect", "timeout", "seed", "cleanup")
"""The fields that `find` writes for each run. A reproducer has them, so their `--set` is not repeated."""


def read_source(request: RunRequest, destination: Destination) -> Source:
    """Reads and validates the Scenario of a file. Raises CliError."""
    file = SCENARIOS.resolve_file(request.file_or_name)
    manifest, *others = select_scenarios(list(map(_wrap_comparison, request.read())), file, request.only)
    if others:
        raise CliError(f"{file} has several Scenarios: choose one with --only NAME")
    written = copy.deepcopy(manifest.document)
    spec = written.get("spec") or {}
    for entry in get_list_entries(spec, "timeline"):
        match entry.get("fault"):
            case {"kind": str(kind)} if kind in (OUTSIDE_FAULT, "NodeFault"):
                raise CliError(
                    f"{file}: find repeats and shrinks only its own faults on pods, and the timeline has the "
                    f"kind {kind}: use `faultlab run`, or leave that entry out"
                )
    notes = ["The nemesis is left out, because find chooses the faults."] if spec.get("nemesis") else []
    match spec.get("load"):
        case {"system": {"kind": LockComparison.kind_name}}:
            del spec["load"]
            notes.append("The load is left out, because a LockComparison has its own clients.")
    if not spec.get("load"):
        if len(list_comparisons(spec)) != 1:
            raise CliError(
                f"{file}: find needs a load, whose history shows the failures: write spec.load, or exactly "
                "one LockComparison in spec.systems"
            )
        spec.setdefault("expect", [])
    for name in _LESSON_FIELDS:
        spec.pop(name, None)
    _convert_anomalies(spec)
    source = apply_options(written, request, notes)
    # Bounds on faults are valid although the timeline is still empty.
    mistakes = destination.find_mistakes({**source.applied, "spec": _add_example_fault(source.spec)})
    raise_for_mistakes(locate(manifest, mistakes), "nothing was started")
    return source if source.spec.get("load") else _lengthen_lease(source, request)


def _lengthen_lease(source: Source, request: RunRequest) -> Source:
    """Returns a comparison's source with a lease in which a server can restart, or else with a warning.

    The lease is kept if `--set` chose it, or if a timeline may depend on it.
    """
    if _get_lease(source).ms >= MIN_LEASE.ms:
        return source
    reason = "a restart or a clock jump shows a second holder only if it takes effect within the lease"
    written = copy.deepcopy(source.written)
    for comparison in list_comparisons(written["spec"]):
        comparison["spec"] = {**(comparison.get("spec") or {}), "lease": str(MIN_LEASE)}
    note = f"The lease is raised to {MIN_LEASE}, because {reason}. --set lease={_get_lease(source)} keeps it."
    longer = apply_options(written, request, [*source.notes, note])
    if _get_lease(longer) == MIN_LEASE and not source.spec.get("timeline"):
        return longer
    return replace(source, notes=[*source.notes, f"A lease below {MIN_LEASE} can hide failures: {reason}."])


def _get_lease(source: Source) -> Duration:
    (comparison,) = list_comparisons(source.spec)
    return LockComparisonSpec.model_validate(comparison.get("spec") or {}).lease


def _wrap_comparison(manifest: Manifest) -> Manifest:
    """Returns a Scenario that creates a copy of a LockComparison, and any other manifest as it is.

    The copy has another name, so that no fault hits the original if that is running.
    """
    match manifest.document:
        case {"kind": LockComparison.kind_name, "metadata": {"name": str(name)} as metadata} as original:
            system = {key: original[key] for key in original if key != "status"}
            system["metadata"] = {"name": f"copy-{name}"[:40].rstrip("-")}
            if isinstance(system.get("spec"), dict):
                system["spec"] = {**system["spec"], "record": True}
            scenario = {
                "apiVersion": API_VERSION,
                "kind": "Scenario",
                "metadata": {key: metadata[key] for key in ("name", "namespace") if key in metadata},
                "spec": {"systems": [system], "warmUp": {"duration": "1s"}, "settle": "1s"},
            }
            return replace(manifest, document=scenario)
    return manifest


def _convert_anomalies(spec: Document) -> None:
    """Replaces each anomaly in the spec's `expect` by the check that finds it.

    Linearizability is left out for reads that are stale by design, because a Scenario may not expect it then.
    """
    if not isinstance(spec.get("expect"), list):
        return
    read_modes = [spec["load"].get("reads")] if isinstance(spec.get("load"), dict) else []
    read_modes += [(system.get("spec") or {}).get("reads") for system in get_list_entries(spec, "systems")]
    is_stale = any(mode in ("stale", "serializable") for mode in read_modes)
    kept = [entry for entry in spec["expect"] if not (is_stale and entry == {"anomaly": "nonLinearizable"})]
    if is_stale and not kept:
        kept = [{"check": "freshReads"}]
    spec["expect"] = list(map(_convert_anomaly, kept))
    if not spec.get("load"):
        # Late writes are always checked. Naming the check makes each run without one Inconclusive.
        spec["expect"] = [
            entry
            for entry in spec["expect"]
            if not (isinstance(entry, dict) and entry.get("check") == STALE_WRITES_REFUSED)
        ] or [{"check": MUTUAL_EXCLUSION}]


def _convert_anomaly(entry: object) -> object:
    """Returns an entry of `expect` with the check that finds its anomaly in place of the anomaly.

    Any other entry is returned as it is, so that validation can report a mistake in it.
    """
    known = [*ANOMALIES, *(invariant.anomaly for invariant in INVARIANTS.values() if invariant.anomaly)]
    if not isinstance(entry, dict) or entry.get("anomaly") not in known:
        return entry
    bounds = {
        key: value for key, value in entry.items() if key not in ("anomaly", "preventedBy", "forbidden")
    }
    return {"check": find_check_for_anomaly(entry["anomaly"]), **bounds}


def _add_example_fault(spec: Document) -> Document:
    """Returns the spec with a fault that every bound may refer to, if it has no timeline."""
    if spec.get("timeline"):
        return spec
    expect = spec.get("expect")
    counts_calls = isinstance(expect, list) and any(
        isinstance(entry, dict) and entry.get("check") == "amplification" for entry in expect
    )
    kind, effect = (
        ("HttpFault", {"statusCode": 503}) if counts_calls else ("ProcessFault", {"action": "pause"})
    )
    fault = {"kind": kind, "spec": {"mode": "one", **effect, "duration": "1s"}}
    return {**spec, "timeline": [{"at": "1s", "fault": fault}]}


def apply_options(written: Document, request: RunRequest, notes: Sequence[str]) -> Source:
    """Returns the Scenario as written, and with `--set`, `--locustfile` and the like. Raises CliError."""
    applied = apply_request(copy.deepcopy(written), request).document
    applied["spec"].pop("invocation", None)  # Each run gets the search's own.
    if applied["spec"].get("nemesis"):
        raise CliError("--set nemesis: find chooses the faults, so leave it out")
    if not applied["spec"].get("load") and len(list_comparisons(applied["spec"])) != 1:
        raise CliError("--set: find needs a load, or exactly one LockComparison in spec.systems")
    _convert_anomalies(applied["spec"])
    return Source(written, applied, notes)


def select_repeated_settings(settings: Sequence[str], applied: Document) -> list[str]:
    """Returns the `--set` values that a reproducer needs again, because they are not written into it.

    A value with a secret is replaced by the word VALUE. `applied` is the scenario with the settings.
    """
    repeated = [setting for setting in settings if re.split("[.=]", setting)[0] not in _CHOSEN_FIELDS]
    return mask_settings(repeated, applied, "VALUE")
