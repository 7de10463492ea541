"""Converts one Chaos Mesh manifest, and validates the result against the lab's CRDs."""

import json
import math
import re
from collections import Counter
from typing import Final, NamedTuple

from faultlab_cli.convert.cron import EVERY, compute_interval_range_ms
from faultlab_cli.convert.draft import Draft, NoEquivalent, format_ms
from faultlab_cli.convert.experiments import (
    MAX_DURATION_MS,
    check_kind,
    check_rendered,
    convert_experiment,
    unwrap_schedule,
)
from faultlab_cli.convert.schedules import Rounds, choose_rounds
from faultlab_cli.convert.timelines import Timeline
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document, check_fields
from faultlab_cli.simulated.admission import Admission
from faultlab_cli.witness import manifests
from faultlab_cli.witness.workflows import Workflow
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.network.effects import make_rate_effect
from faultlab_operator.resources.base import API_VERSION, DNS_LABEL
from faultlab_operator.scenario.nemesis.plan import find_plan_errors
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

_PAUSE_ANNOTATION: Final = "experiment.chaos-mesh.org/pause"
_MAX_FAULTS: Final = 64
"""The limit for one experiment, which becomes one fault per container name or per port of its hosts."""
_MAX_REASONS: Final = 5
_MAX_SCENARIO_NAME: Final = 45
_SETTLE_MS: Final = 5000
_MAX_RUN_MS: Final = 24 * 3_600_000
_RUN_OVERHEAD_MS: Final = 180_000
"""The time that a run is allowed for everything except its timeline."""
_PER_FAULT_MS: Final = 5000
"""The time that it takes to verify that a fault has taken effect and has healed."""


class Conversion(NamedTuple):
    """The result of converting one manifest."""

    manifests: list[Document]
    """Faults, or a Scenario."""
    notes: list[str]
    """How the resulting manifests differ from the source."""
    complete: bool = True
    """False if a step of a Workflow has no equivalent."""


class Converter:
    """Converts Chaos Mesh manifests one by one, and keeps the names that it generates unique."""

    def __init__(self, system: Document | None = None) -> None:
        """`system` refers to the system that has the experiments' pods.

        If it is None, their labels select one.
        """
        self._system = system
        self._admission = Admission("default")
        self._generated_name_counts: Counter[tuple[str, str]] = Counter()

    def convert(self, document: Document) -> Conversion:
        """Converts a Workflow into a Scenario, or an experiment into faults, with notes on what differs.

        Raises NoEquivalent if the lab cannot express the manifest, or CliError if it is invalid.
        """
        if document.get("apiVersion") != manifests.API_VERSION:
            raise NoEquivalent(f"its apiVersion is not {manifests.API_VERSION}")
        draft = Draft()
        document = manifests.normalize(document)
        if "kind" not in document:
            raise NoEquivalent("it has no kind")
        spec = document.get("spec")
        if document.get("kind") == "Schedule" and isinstance(spec, dict) and spec.get("type") == "Workflow":
            document, schedule = unwrap_schedule(document, draft)
            draft.notes.append(f"a Scenario runs once: start it on the schedule {schedule.times!r} yourself")
        if document.get("kind") not in ("Schedule", "Workflow"):
            check_kind(str(document.get("kind")))
        document["metadata"] = self._convert_metadata(document, draft)
        convert = self._convert_to_scenario if document["kind"] == "Workflow" else self._convert_to_faults
        conversion = convert(document, draft)
        return conversion._replace(notes=list(dict.fromkeys(conversion.notes)))

    def _convert_metadata(self, document: Document, draft: Draft) -> Document:
        """Returns the manifest's metadata with a name, because `apply` does not accept a generateName.

        A generateName becomes the name, numbered if it repeats, with a note. Raises CliError if the manifest
        has neither.
        """
        check_fields(document, {"metadata": {"generateName": str}}, f"invalid {document['kind']}")
        metadata = dict(document.get("metadata", {}))
        check_rendered([metadata.get(key) for key in ("name", "generateName", "namespace", "labels")])
        if "name" not in metadata:
            stem = metadata.get("generateName", "").rstrip("-.")
            if not stem:
                raise CliError("it needs metadata.name or metadata.generateName")
            key = metadata.get("namespace", ""), stem
            self._generated_name_counts[key] += 1
            metadata["name"] = (
                stem
                if self._generated_name_counts[key] == 1
                else f"{stem}-{self._generated_name_counts[key]}"
            )
            draft.notes.append(
                f"generateName becomes the name {metadata['name']}: delete it to apply it again"
            )
        return metadata

    def _convert_to_faults(self, document: Document, draft: Draft) -> Conversion:
        """Converts an experiment or a Schedule into one validated fault for each effect, with notes on how
        the timing differs.
        """
        converted = convert_experiment(document, self._system, draft)
        if len(converted.effects) > _MAX_FAULTS:
            raise NoEquivalent(f"it has more than {_MAX_FAULTS} faults: name fewer containers or hosts")
        duration_ms = converted.duration_ms
        schedule = None
        if converted.schedule is not None:
            round_ms = math.inf if duration_ms is None else duration_ms
            match choose_rounds(converted.schedule, converted.experiment, round_ms, draft.notes):
                case Rounds.ON_SCHEDULE:
                    schedule = converted.schedule.times
                    if (
                        min(round_ms, MAX_DURATION_MS) + _PER_FAULT_MS
                        > compute_interval_range_ms(schedule)[0]
                    ):
                        draft.notes.append("a time that comes before the last round has healed is skipped")
                case Rounds.BACK_TO_BACK:
                    schedule = f"{EVERY}1s"  # Unlike `repeat`, this has no end.
                case Rounds.UNBROKEN:
                    duration_ms = None
            if schedule != converted.schedule.times:
                draft.notes.append("it begins at once, not at the schedule's first time")
        if duration_ms is None or duration_ms > MAX_DURATION_MS:
            limit_text = f"{format_ms(MAX_DURATION_MS)}, the longest duration of a fault"
            if schedule is None or duration_ms is None:
                draft.notes.append(f"it ends after {limit_text}")
            else:
                draft.notes.append(f"each round lasts {limit_text}, instead of {format_ms(duration_ms)}")
            duration_ms = MAX_DURATION_MS
        common: Document = {"duration": format_ms(duration_ms)}
        if schedule is not None:
            common["schedule"] = schedule
            if not schedule.startswith(EVERY):
                draft.notes.append("the schedule is in UTC")
        if converted.experiment.metadata.annotations.get(_PAUSE_ANNOTATION) == "true":
            common["paused"] = True
        faults = []
        for number, (kind, fields) in enumerate(converted.effects, 1):
            name = document["metadata"]["name"] + (f"-{number}" if len(converted.effects) > 1 else "")
            spec = {"selector": draft.selector, **fields, **common}
            faults.append(_build_manifest(kind, name, draft.namespace, document, spec))
            self._validate(faults[-1])
        return Conversion(faults, draft.notes)

    def _convert_to_scenario(self, document: Document, draft: Draft) -> Conversion:
        """Converts a Workflow into one validated Scenario.

        Raises NoEquivalent if no step becomes a fault, or if the lab would refuse the result.
        """
        full_name = document["metadata"]["name"]
        name = full_name[:_MAX_SCENARIO_NAME].rstrip("-.")
        if name != full_name:
            draft.notes.append(f"its name is shortened to {name}")
        system = self._system or {"kind": EXTERNAL_SYSTEM_KIND, "name": _derive_system_name(name)}
        timeline = Timeline(Workflow(document), system, self._validate_step)
        notes = draft.notes + timeline.notes
        if not timeline.entries:
            reasons = "".join(f"; {note}" for note in timeline.notes[:_MAX_REASONS])
            if len(timeline.notes) > _MAX_REASONS:
                reasons += f"; and {len(timeline.notes) - _MAX_REASONS} more"
            raise NoEquivalent(f"none of its steps becomes a fault{reasons}")
        if self._system is None:
            notes.append(f"it runs on the {system['kind']} {system['name']}: pass --system to name another")
        spec = _build_scenario_spec(timeline, system, notes)
        scenario = _build_manifest("Scenario", name, timeline.namespace or "", document, spec)
        self._validate(scenario)
        if errors := find_plan_errors(ScenarioSpec.model_validate(spec), 0):
            raise NoEquivalent(f"the lab would refuse the result: {errors[0]}")
        return Conversion([scenario], notes, timeline.complete)

    def _validate_step(self, kind: str, spec: Document) -> None:
        """Validates a step as a stand-alone fault, because a Scenario's CRD does not check its faults'
        fields.
        """
        self._validate(_build_manifest(kind, "step", "", {"metadata": {}}, spec))

    def _validate(self, manifest: Document) -> None:
        """Raises NoEquivalent if the lab would refuse the manifest."""
        spec = manifest["spec"]
        namespace = manifest["metadata"].get("namespace")
        if namespace and not re.fullmatch(DNS_LABEL, namespace):
            raise NoEquivalent(f"{namespace!r} is not the name of a namespace")
        try:
            self._admission.admit(manifest)
            if "rate" in spec:
                make_rate_effect(spec["rate"], None)
        except (CliError, Refusal) as error:
            raise NoEquivalent(f"the lab would refuse the result: {error}") from error


def _derive_system_name(scenario: str) -> str:
    """Derives a valid system name from a scenario's name: it begins with a letter and has no dots."""
    return scenario.replace(".", "-").lstrip("0123456789-") or "system"


def _build_scenario_spec(timeline: Timeline, system: Document, notes: list[str]) -> Document:
    """Returns a Scenario's spec with the default load and a timeout that fits the timeline.

    Adds to `notes`, and raises NoEquivalent if the run would be too long.
    """
    spec: Document = {
        "load": {"system": dict(system)},
        "timeline": [entry.to_document() for entry in timeline.entries],
    }
    if timeline.final_wait_ms > _SETTLE_MS:
        spec["settle"] = format_ms(timeline.final_wait_ms)
    if system["kind"] == EXTERNAL_SYSTEM_KIND:
        notes.append(
            "the Scenario has the default load and expectations of a service: a store needs `expect`"
        )
    else:
        spec["expect"] = [{"check": "acknowledgedWritesKept"}]
        notes.append("the Scenario has the default load and expects acknowledgedWritesKept: add your checks")
    total_ms = max(entry.end_ms for entry in timeline.entries) + timeline.final_wait_ms + _RUN_OVERHEAD_MS
    total_ms += _PER_FAULT_MS * sum(entry.rounds for entry in timeline.entries)
    if total_ms > _MAX_RUN_MS:
        raise NoEquivalent(
            f"its run would take {format_ms(total_ms)}, and a run takes at most "
            f"{format_ms(_MAX_RUN_MS)}: shorten its deadlines, or split it up"
        )
    return spec | {"timeout": format_ms(math.ceil(total_ms / 60_000) * 60_000)}


def _build_manifest(kind: str, name: str, namespace: str, source: Document, spec: Document) -> Document:
    """Returns one of the lab's manifests, with the labels of the Chaos Mesh manifest `source`."""
    fields = {"name": name, "namespace": namespace, "labels": source["metadata"].get("labels")}
    metadata = {key: value for key, value in fields.items() if value}
    # Copy the spec so that no object occurs in it twice, which YAML would write as an alias.
    spec = json.loads(json.dumps(spec))
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}
