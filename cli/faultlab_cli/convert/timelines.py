"""Lays out the steps of a Workflow in time, as the timeline of a Scenario.

As in Chaos Mesh, an experiment or a Suspend lasts until its deadline, a Serial or a Parallel until its
children are done, and every deadline also ends the steps below it. All times are milliseconds from the start.
"""

import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from faultlab_cli.convert.cron import EVERY, compute_interval_range_ms
from faultlab_cli.convert.draft import Draft, NoEquivalent, format_ms
from faultlab_cli.convert.experiments import (
    KILL_DURATION_MS,
    MAX_DURATION_MS,
    ConvertedExperiment,
    check_kind,
    convert_experiment,
)
from faultlab_cli.convert.schedules import Rounds, choose_rounds
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.workflows import Template, Workflow

MAX_FAULTS: Final = 16
"""The limit for one Workflow. Each fault is validated against the CRDs, which is slow."""
MAX_STEPS: Final = 1000
"""Templates can use each other many times, so a short Workflow can expand to any number of steps."""
MAX_DEPTH: Final = 50
_EXCLUSIVE_KINDS: Final = ("ProcessFault", "ClockFault")
"""A fault of these kinds is refused while another of its kind acts on the container."""
_MIN_GAP_MS: Final = 1000
"""The gap between two exclusive faults. It is needed because a run may begin a fault half a second early."""


class _TooLarge(NoEquivalent):
    """Refuses the whole Workflow, and not only one step."""


@dataclass
class TimelineEntry:
    """One fault of the timeline."""

    step: str
    kind: str
    fields: Document
    at_ms: float
    duration_ms: float
    rounds: int = 1
    gap_ms: float = 0

    @property
    def end_ms(self) -> float:
        """The latest time at which the fault's last round ends."""
        return self.at_ms + self.rounds * (self.duration_ms + self.gap_ms) - self.gap_ms

    def to_document(self) -> Document:
        """Returns the entry as it is written in a Scenario's `timeline`."""
        spec = self.fields | {"duration": format_ms(self.duration_ms)}
        if self.rounds > 1:
            spec["repeat"] = {"times": self.rounds, "gap": format_ms(self.gap_ms)}
        return {"at": format_ms(self.at_ms), "fault": {"kind": self.kind, "spec": spec}}


class Timeline:
    """The faults of a Workflow. Raises CliError for an invalid one, and NoEquivalent for one too large."""

    def __init__(
        self, workflow: Workflow, system: Document, validate: Callable[[str, Document], None]
    ) -> None:
        """`validate` raises NoEquivalent for a fault's kind and spec that the lab would refuse."""
        self.entries: list[TimelineEntry] = []
        self.complete = True
        """False if a step has no equivalent."""
        self.namespace: str | None = None
        """The namespace of the first fault's pods."""
        self.final_wait_ms = 0.0
        """How long the Workflow goes on after its last experiment."""
        self._workflow = workflow
        self._system = system
        self._validate = validate
        self._notes: dict[str, None] = {}
        self._converted: dict[str, ConvertedExperiment | NoEquivalent] = {}
        self._refused_faults = 0
        self._visited_steps = 0
        self._last_end_ms = 0.0
        end_ms = self._add_step(workflow.entry, 0, math.inf, ())
        self.final_wait_ms = end_ms - self._last_end_ms
        self.entries.sort(key=lambda entry: entry.at_ms)
        self._keep_apart()
        self._warn_of_back_off()
        self.notes = list(self._notes)

    def _add_step(self, name: str, start_ms: float, limit_ms: float, parents: tuple[str, ...]) -> float:
        """Adds a step that must end by `limit_ms`, with its children, and returns when it ends.

        A step that cannot be converted is left out with a note. Raises NoEquivalent for a cycle or too many
        steps, and CliError for an invalid step.
        """
        if name in parents:
            cycle = " → ".join((*parents[parents.index(name) :], name))
            raise NoEquivalent(f"its steps form a cycle ({cycle}), and a timeline has an end")
        self._visited_steps += 1
        if self._visited_steps > MAX_STEPS or len(parents) >= MAX_DEPTH:
            raise NoEquivalent(f"it has more than {MAX_STEPS:,} steps, or {MAX_DEPTH} levels of them")
        step = self._workflow.step(name)
        deadline_ms = step.parse_deadline_ms()
        own_end_ms = math.inf if deadline_ms is None else start_ms + deadline_ms
        end_ms = min(own_end_ms, limit_ms)
        if step.template_type in ("Serial", "Parallel"):
            done_ms = start_ms
            for child in step.children:
                begins_ms = done_ms if step.template_type == "Serial" else start_ms
                done_ms = max(done_ms, self._add_step(child, begins_ms, end_ms, (*parents, name)))
            return done_ms
        if end_ms <= start_ms:
            self._note(name, "a deadline is over before it begins, so it is left out")
            return start_ms
        if step.template_type == "Suspend":
            if deadline_ms is None:
                raise CliError(f"step {name}: a Suspend needs a deadline, such as deadline: 30s")
            return end_ms
        if step.template_type in ("Task", "StatusCheck"):
            return self._leave_out(step, start_ms, end_ms)
        if limit_ms < own_end_ms < math.inf:
            self._note(name, f"the deadline of a step above ends it after {format_ms(end_ms - start_ms)}")
        try:
            return self._add_experiment(step, start_ms, end_ms)
        except _TooLarge:
            raise
        except NoEquivalent as reason:
            self.complete = False
            self._note(name, f"not converted: {reason}")
            return start_ms if deadline_ms is None else end_ms
        except CliError as error:
            raise CliError(f"step {name}: {error}") from error

    def _leave_out(self, step: Template, start_ms: float, end_ms: float) -> float:
        """Marks the timeline as incomplete, and notes that a Task or a StatusCheck is not converted.

        Returns when the next step may begin: `end_ms` after a continuous check with a deadline, otherwise
        `start_ms`.
        """
        self.complete = False
        if step.template_type == "Task":
            reason = "a Scenario runs no Task"
        else:
            fields = "`expect` and `abortWhen`" if step.abort_with_status_check else "`expect`"
            reason = f"a Scenario has no StatusCheck, and checks its system with {fields}"
        waits = self._workflow.is_continuous(step) and bool(step.deadline)
        timing = "its time is kept as a pause" if waits else "the next step does not wait for it"
        self._note(step.name, f"not converted: {reason}; {timing}")
        if step.conditional_branches:
            branches = ", ".join(branch.target for branch in step.conditional_branches)
            self._note(step.name, f"its conditional branches are left out: {branches}")
        return end_ms if waits else start_ms

    def _add_experiment(self, step: Template, start_ms: float, end_ms: float) -> float:
        """Adds the faults and notes of an experiment step, and returns when the step ends.

        Raises NoEquivalent if the step cannot be converted, or is in another namespace than the earlier
        steps.
        """
        converted = self._convert(step)
        own_notes = converted.draft.notes
        # A fresh list collects the notes that depend on when this use of the step occurs.
        draft = replace(converted.draft, notes=[])
        converted = replace(converted, draft=draft)
        if self.namespace not in (None, draft.namespace):
            raise NoEquivalent("its pods are in another namespace than those of the steps before it")
        if not step.deadline:
            end_ms = _end_without_deadline(converted, start_ms, end_ms)
        entries = _build_entries(step.name, converted, start_ms, end_ms)
        self._admit(entries, draft.selector)
        self.entries += entries
        if entries:
            self.namespace = draft.namespace
            self._last_end_ms = max(self._last_end_ms, end_ms)
        for note in (*own_notes, *draft.notes):
            self._note(step.name, note)
        own_notes.clear()  # Once is enough, however often the step is used.
        return end_ms

    def _convert(self, step: Template) -> ConvertedExperiment:
        """Returns the step's converted experiment, or raises NoEquivalent.

        Either result is cached, because a step may be large and be used a thousand times.
        """
        if step.name not in self._converted:
            try:
                if step.template_type != "Schedule":
                    check_kind(step.template_type)
                manifest = self._workflow.build_manifest(step)
                draft = Draft()
                self._converted[step.name] = convert_experiment(manifest, self._system, draft)
            except NoEquivalent as reason:
                self._converted[step.name] = reason
        converted = self._converted[step.name]
        if isinstance(converted, NoEquivalent):
            raise converted
        return converted

    def _admit(self, entries: list[TimelineEntry], selector: Document) -> None:
        """Raises NoEquivalent if the lab would refuse one of a step's faults.

        Validation is slow, so more than MAX_FAULTS accepted or refused faults raise _TooLarge.
        """
        if len(self.entries) + len(entries) > MAX_FAULTS:
            raise _TooLarge(f"it has more than {MAX_FAULTS} faults, the most that are converted: split it up")
        try:
            for entry in entries:
                self._validate(entry.kind, {"selector": selector, **entry.to_document()["fault"]["spec"]})
        except NoEquivalent as reason:
            self._refused_faults += len(entries)
            if self._refused_faults > MAX_FAULTS:
                raise _TooLarge(
                    f"it has more than {MAX_FAULTS} faults that cannot be converted, such as "
                    f"{entries[0].step}: {reason}"
                ) from reason
            raise

    def _keep_apart(self) -> None:
        """Shortens each exclusive fault that would end just before the next of its kind begins.

        The fault ends a second early, and gets a note.
        """
        for entry in self.entries:
            for later in self.entries:
                follows = later.kind == entry.kind and 0 <= later.at_ms - entry.end_ms < _MIN_GAP_MS
                if follows and entry.kind in _EXCLUSIVE_KINDS and entry.duration_ms > _MIN_GAP_MS:
                    entry.duration_ms -= _MIN_GAP_MS
                    self._note(entry.step, f"it ends 1s early, so that it is healed before {later.step}")

    def _warn_of_back_off(self) -> None:
        """Adds a note for repeated kills, because the kubelet restarts a container at once only the first
        time.
        """
        kills: Counter[str] = Counter()
        for entry in self.entries:
            if entry.kind == "ProcessFault":
                victim = str([entry.fields.get("target"), entry.fields.get("container")])
                kills[victim] += entry.rounds
                if kills[victim] > 1:
                    self._note(
                        entry.step,
                        "a container that is killed again restarts only after 10s or more, and another fault "
                        "on its pod in that time makes the run Inconclusive",
                    )

    def _note(self, step: str, text: str) -> None:
        """Adds a note about a step for the user, unless the same note exists already."""
        self._notes[f"step {step}: {text}"] = None


def _end_without_deadline(converted: ConvertedExperiment, start_ms: float, limit_ms: float) -> float:
    """Returns when an experiment without a deadline ends: after its duration, and by `limit_ms`.

    A scheduled or endless experiment lasts until `limit_ms`, or without a limit for MAX_DURATION_MS.
    """
    duration_ms = KILL_DURATION_MS if converted.experiment.kills else converted.duration_ms
    if converted.schedule is not None or duration_ms is None:
        if limit_ms < math.inf:
            return limit_ms
        duration_ms = MAX_DURATION_MS
    end_ms = min(start_ms + duration_ms, limit_ms)
    converted.draft.notes.append(f"it has no deadline, and is given {format_ms(end_ms - start_ms)}")
    return end_ms


def _build_entries(
    step: str, converted: ConvertedExperiment, start_ms: float, end_ms: float
) -> list[TimelineEntry]:
    """Returns an entry for each fault of an experiment that exists from `start_ms` to `end_ms`.

    A schedule becomes repeated rounds, and the list is empty if no round would begin in time. Notes in the
    draft what is shortened or left out.
    """
    notes = converted.draft.notes
    kills = converted.experiment.kills
    period_ms = None if converted.schedule is None else _parse_period_ms(converted.schedule.times)
    at_ms = start_ms + (period_ms or 0)
    remaining_ms = end_ms - at_ms
    if remaining_ms <= 0:
        notes.append("its deadline is over before its first round, so it is left out")
        return []
    duration_ms = converted.duration_ms or remaining_ms
    if converted.schedule is not None and period_ms is not None and not kills:
        match choose_rounds(converted.schedule, converted.experiment, min(duration_ms, remaining_ms), notes):
            case Rounds.UNBROKEN:
                duration_ms = remaining_ms
                period_ms = None
            case Rounds.BACK_TO_BACK:
                period_ms = min(duration_ms, MAX_DURATION_MS)
    # The duration of a deletion is only a limit for the new pods, which a deadline must not shorten.
    if converted.experiment.spec.action != "pod-kill":
        duration_ms = min(duration_ms, remaining_ms)
    if duration_ms > MAX_DURATION_MS:
        duration_ms = MAX_DURATION_MS
        notes.append(f"it ends after {format_ms(MAX_DURATION_MS)}, the longest duration of a fault")
    rounds = 1
    gap_ms = 0.0
    if period_ms is not None:
        if kills:
            rounds = math.ceil(remaining_ms / period_ms)
            gap_ms = max(0, period_ms - KILL_DURATION_MS)
        else:
            rounds = int((remaining_ms - duration_ms) // period_ms) + 1
            gap_ms = period_ms - duration_ms
            if rounds * period_ms < remaining_ms:
                notes.append("the last round, which its deadline would cut short, is left out")
        if rounds > 1:
            notes.append(
                f"each of its {rounds} rounds waits until the last has healed, so they can take longer"
            )
    return [
        TimelineEntry(step, kind, fields, at_ms, duration_ms, rounds, gap_ms)
        for kind, fields in converted.effects
    ]


def _parse_period_ms(schedule: str) -> float:
    """Returns the interval of an `@every` schedule. Raises NoEquivalent for any other schedule."""
    if not schedule.startswith(EVERY):
        raise NoEquivalent(f"a run does not go by the time of day, as {schedule!r} does: write @every 1m")
    return compute_interval_range_ms(schedule)[0]
