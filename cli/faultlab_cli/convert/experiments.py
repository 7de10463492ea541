"""Converts one experiment or Schedule into the specs of faults."""

import json
import re
from dataclasses import dataclass, replace
from typing import Final

from faultlab_cli.convert import cron, http, targets
from faultlab_cli.convert.draft import Draft, NoEquivalent
from faultlab_cli.convert.effects import EFFECTS, Effects
from faultlab_cli.convert.schedules import Schedule
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document, check_fields
from faultlab_cli.witness import manifests
from faultlab_cli.witness.claims import parse_seconds
from faultlab_cli.witness.sources import RENDER_ADVICE
from faultlab_cli.witness.workflows import get_nested_spec, get_spec_field_name

MAX_DURATION_MS: Final = 3_600_000
"""The longest duration that a fault can have."""
KILL_DURATION_MS: Final = 3000
"""Long enough to verify a container's kill, and short enough not to skip the next round of a schedule."""
_SUCCESSORS_READY_MS: Final = 120_000
"""A PodFault ends as soon as the new pods are Ready; its duration is only the limit."""
_PLACEHOLDER: Final = re.compile(r'\{\{[^"{}]{0,80}\}\}|\$\{[^"{}]{1,80}\}|\$[A-Z_]{2,80}')


@dataclass(frozen=True)
class ConvertedExperiment:
    """The faults for one experiment, still without their duration."""

    experiment: manifests.Experiment
    effects: Effects
    schedule: Schedule | None
    draft: Draft

    @property
    def duration_ms(self) -> int | None:
        """How long each fault lasts; None if the experiment lasts until it is deleted.

        A kill has a fixed duration.
        """
        spec = self.experiment.spec
        if self.experiment.kills:
            return _SUCCESSORS_READY_MS if spec.action == "pod-kill" else KILL_DURATION_MS
        return round(parse_seconds(spec.duration) * 1000) if spec.duration else None


def convert_experiment(document: Document, system: Document | None, draft: Draft) -> ConvertedExperiment:
    """Converts a normalized experiment or Schedule into the specs of faults and a translated schedule.

    Records the target and notes in `draft`. Raises NoEquivalent if the lab cannot express the experiment, or
    CliError if it is invalid.
    """
    schedule = None
    if document.get("kind") == "Schedule":
        document, schedule = unwrap_schedule(document, draft)
    check_kind(str(document.get("kind")))
    check_rendered(document.get("spec"))
    experiment = manifests.parse({**document, "status": {}})
    spec = experiment.spec
    source = document["spec"]
    if spec.http:
        http.check_known_fields(source)
    if spec.remote_cluster:
        raise NoEquivalent("remoteCluster: a fault acts in the cluster where it is applied")
    for selection in (source, source["target"] if spec.target else {}):
        targets.check_supported(selection.get("selector", {}))
    targets.convert_target(experiment, system, draft)
    effects = EFFECTS[experiment.kind](spec, draft)
    seed: Document = {}
    if len(effects) > 1:
        draft.notes.append(f"it becomes {len(effects)} faults, with one seed so that they hit the same pods")
        seed = {"seed": 1}
    draft.converted_paths |= {"selector", "mode", "value", "duration", "scheduler.cron"}
    if spec.action:
        draft.converted_paths.add("action")
    draft.report_unused(source)
    specs: Effects = []
    for kind, fields in effects:
        present_fields = {name: value for name, value in fields.items() if value is not None}
        specs.append((kind, draft.mode_fields | present_fields | seed))
    if spec.scheduler and spec.scheduler.cron:
        schedule = schedule or Schedule(spec.scheduler.cron)
    if schedule is not None:
        check_rendered(schedule.times)
        original_times = schedule.times
        schedule = replace(schedule, times=cron.translate(schedule.times))
        if schedule.times != original_times:
            draft.notes.append(f"{original_times!r} is written as {schedule.times!r}, as Chaos Mesh reads it")
    return ConvertedExperiment(experiment, specs, schedule, draft)


def check_kind(kind: str) -> None:
    """Raises NoEquivalent if the lab cannot convert experiments of this kind."""
    if kind == "StatusCheck":
        raise NoEquivalent("the lab has no StatusCheck; a Scenario checks its system with `expect`")
    if kind not in EFFECTS:
        raise NoEquivalent(f"the lab has no {kind}; only {', '.join(EFFECTS)}, Schedule and Workflow convert")


def check_rendered(fields: object) -> None:
    """Raises NoEquivalent if the fields contain a template placeholder.

    A template whose placeholders are in quotes is valid YAML, so parsing does not catch it.
    """
    if placeholder := _PLACEHOLDER.search(json.dumps(fields)):
        raise NoEquivalent(f"it has the placeholder {placeholder[0]}: {RENDER_ADVICE}")


def unwrap_schedule(document: Document, draft: Draft) -> tuple[Document, Schedule]:
    """Returns the experiment or Workflow inside a Schedule, and its schedule, which is not yet translated.

    Notes the dropped fields in `draft`. Raises CliError for an invalid Schedule, and NoEquivalent for a kind
    that the lab lacks.
    """
    check_fields(document, {"spec": {"schedule": str, "type": str}}, "invalid Schedule")
    spec = dict(document.get("spec", {}))
    if not spec.get("schedule") or not spec.get("type"):
        raise CliError("a Schedule needs spec.schedule and spec.type")
    kind = spec.pop("type")
    times = spec.pop("schedule")
    if kind != "Workflow":
        check_kind(kind)
    inner = get_nested_spec(kind, spec)
    del spec[get_spec_field_name(kind)]
    policy = spec.pop("concurrencyPolicy", "Forbid")
    if policy not in ("Forbid", "Allow"):
        raise CliError("spec.concurrencyPolicy must be Forbid or Allow")
    schedule = Schedule(
        times,
        allows_overlap=policy == "Allow",
        has_starting_deadline="startingDeadlineSeconds" in spec,
    )
    draft.report_unused(spec)
    return {**document, "kind": kind, "spec": inner}, schedule
