"""Composes the summary of a run's verdict. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from faultlab.contract.run import CheckRecord, Verdict
from faultlab.contract.summary import Damage, Figure, Summary
from faultlab.history.totals import compute_totals
from faultlab_operator.judge.checks.consistency import STOP_AT_FIRST_PROOF
from faultlab_operator.judge.checks.levels import LEVEL_CHECKS
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.power_failures import find_other_halves
from faultlab_operator.judge.story.faults import describe_onset
from faultlab_operator.judge.story.narrative import Story
from faultlab_operator.judge.summary.blame import (
    Blame,
    Suspect,
    assign_blame,
    describe_nemesis,
    describe_withstood_fault,
)
from faultlab_operator.judge.summary.outcome import choose_tone, describe_outcome, is_demonstrated_anomaly
from faultlab_operator.judge.summary.remedies import find_remedies
from faultlab_operator.judge.summary.settings import list_settings
from faultlab_operator.judge.windows import list_begun_faults
from faultlab_operator.runs.scenario_spec import RecordedSpec

MAX_REMARKS: Final = 2


def compose_summary(
    run: RecordedRun,
    verdict: Verdict,
    checks: Sequence[CheckRecord],
    story: Story,
    figures: Iterable[Figure],
    *,
    has_table_by_fault: bool,
) -> Summary:
    """Builds the summary of a verdict: what happened, which fault caused it, remarks, remedies and figures.

    `checks` must still have the onsets of their damage. A table by fault says what each fault did, so the
    summary then blames none.
    """
    record = run.record
    spec = run.record.scenario_spec
    # What an invalid run finds wrong, other than what it was to show, may be the machine's doing.
    damaged = [
        check for check in checks if check.damage and (verdict == "Fail" or is_demonstrated_anomaly(check))
    ]
    cause = Blame("") if has_table_by_fault and len(record.faults) > 1 else _find_cause(run, damaged, story)
    advice, no_remedy = find_remedies(
        record.scenario,
        spec,
        [check.anomaly for check in checks if check.anomaly and is_demonstrated_anomaly(check)],
    )
    remarks = _choose_remarks(story, damaged, cause)
    decided = {check.check for check in checks if check.result != "unknown"}
    measured = {
        remark.text for remark in story.remarks if remark.measured_by and remark.measured_by in decided
    }
    return Summary(
        title=spec.title or record.scenario,
        tone=choose_tone(verdict, checks),
        happened=describe_outcome(verdict, checks),
        cause=cause.text,
        blamed=cause.faults,
        remarks=remarks,
        why=_get_explanation(spec) if choose_tone(verdict, checks) == "shown" else "",
        remedies=advice,
        no_remedy=no_remedy,
        figures=tuple(figures),
        settings=list_settings(spec),
        remarks_in_checks=tuple(remark for remark in remarks if remark in measured),
    )


def _get_explanation(spec: RecordedSpec) -> str:
    """Returns the scenario's description, unless changed settings may have made it untrue."""
    if spec.invocation.settings or spec.invocation.alternative:
        return ""
    return " ".join(spec.description.split())


def strip_onsets(check: CheckRecord) -> CheckRecord:
    """Returns the check without the onsets of its damage, so that verdict.json does not grow with them."""
    return check if check.damage is None else replace(check, damage=replace(check.damage, onsets_ns=()))


def _find_cause(run: RecordedRun, damaged: Sequence[CheckRecord], story: Story) -> Blame:
    """Returns the faults to blame, or without damage a sentence on the fault that was withstood.

    The result is empty if the clients never began, since their clock dates the faults.
    """
    record = run.record
    if record.load_started_at is None or not run.operations:
        return Blame("")
    faults = list(_list_suspects(run))
    if not faults and any(fault.opened_at for fault in record.faults):
        return Blame("The lab saw no effect of the outside fault.")
    damages = _select_datable_damage(damaged)
    cause = (
        assign_blame(damages, faults) if damages else describe_withstood_fault(faults, story.hardest_fault)
    )
    if record.scenario_spec.nemesis and (drawn := record.drawn_faults):
        return cause._replace(text=f"{describe_nemesis(drawn)} {cause.text}")
    return cause


def _select_datable_damage(damaged: Sequence[CheckRecord]) -> list[Damage]:
    """Returns the damage whose times should decide the blame.

    A check that stops at its first violation does not show when most damage began, so its damage counts only
    if no other has times.
    """
    damages = [(check.check, check.damage) for check in damaged if check.damage is not None]
    first_proofs = {*STOP_AT_FIRST_PROOF, *LEVEL_CHECKS}
    counted = [damage for name, damage in damages if name not in first_proofs and damage.onsets_ns]
    return counted or [damage for _, damage in damages]


def _list_suspects(run: RecordedRun) -> Iterator[Suspect]:
    """Yields each fault that took effect, with its window and a description of its onset."""
    record = run.record
    drawn = {fault.name for fault in record.drawn_faults}
    for fault, window in list_begun_faults(record, compute_totals(run.operations).end_ns):
        sentences = describe_onset(fault, record, window)
        text = " ".join(sentence.text for sentence in sentences)
        partners = find_other_halves(fault, record.faults)
        yield Suspect(fault.name, window, text, is_drawn=fault.name in drawn, partners=partners)


def _choose_remarks(story: Story, damaged: Sequence[CheckRecord], cause: Blame) -> tuple[str, ...]:
    """Chooses the summary's remarks.

    Skips those that repeat the summary's other sentences, or are about a fault that those do not describe.
    """
    stated = {check.check for check in damaged}
    described = cause.faults if damaged else (story.hardest_fault,)
    remarks: list[str] = []
    for remark in story.remarks:
        if damaged and remark.incidental:
            continue
        is_relevant = not remark.fault or described == (remark.fault,)
        is_new = remark.repeats not in stated and not any(
            remark.text in sentence for sentence in (cause.text, *remarks)
        )
        if is_relevant and is_new:
            remarks.append(remark.text)
    return tuple(remarks[:MAX_REMARKS])
