"""Turns a run's directory into the `Run` that a lesson shows.

`python -m faultlab_course.real_runs.stored DIR` prints the `Run` as JSON, or exits 2 with a message. The
operator calls it as a subprocess, so that its event loop is not blocked.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

import msgspec

from faultlab.contract.facts.common import StatusSample
from faultlab.contract.run import RunEvent, VerdictDocument
from faultlab_course.errors import CourseError
from faultlab_course.facts.clients import compute_client_facts, compute_consistency_facts, compute_write_rate
from faultlab_course.real_runs.client_panels import ClientPanels
from faultlab_course.real_runs.cues import LEAD_IN_NS, pick_cues
from faultlab_course.real_runs.followed_key import FollowedKey, has_store_history
from faultlab_course.real_runs.schedule import FollowedTransactions
from faultlab_course.real_runs.step_builder import StepBuilder
from faultlab_course.real_runs.teaching import (
    HEAL_LAG_NS,
    FinishedRun,
    InjectedFault,
    Teaching,
    load_teaching,
)
from faultlab_course.run import Run, Step, Value
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.loads.transactions import Transactions
from faultlab_operator.replay.playback import RecordedRun
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems import SYSTEMS


def read_lesson_run(directory: Path) -> Run:
    """Converts the run in a directory to a lesson's `Run`, which `adapt_to_lesson` then completes.

    Raises CourseError if the run cannot be used for a lesson.
    """
    try:
        stored = RecordedRun(directory)
        verdict = _require_conclusive(stored.verdict)
        loaded = load_run(directory)
    except RecordError as error:
        raise CourseError(f"the run cannot be read: {error}") from error
    record = stored.record
    operations = loaded.operations
    system = record.system_under_load or next(iter(record.members), "")
    kind = SYSTEMS.get(record.kinds.get(system, ""))
    if kind is None or not operations:
        raise CourseError("the run has no history of a system's clients, so it cannot show this lesson")
    members = (*record.members[system], *record.passing.get(system, ()))
    faults = sorted(_iter_injected_faults(record), key=lambda fault: fault.start_ns)
    run = FinishedRun(
        spec=record.get_system_spec(system),
        members=tuple(dict.fromkeys(members)),
        operations=operations,
        events=[event for event in stored.events if event.subject in members and _is_from_member(event)],
        fault=(faults[0].start_ns, max(fault.end_ns for fault in faults)) if faults else None,
        verdict=verdict,
        faults=faults,
    )
    teaching = load_teaching(kind)
    step_builder = StepBuilder(stored, system, run, teaching)
    facts = _compute_client_facts(run) if record.has_load else {}
    if loaded.rival_leaders:
        # Which writes are lost is decided only when somebody picks one of the leaders.
        facts.pop("lost_writes", None)
    facts |= teaching.facts(run)
    if "writes_diverged" in facts:
        # One number for both endings: two leaders lack each other's writes, and one lacks the lost ones.
        facts["writes_missing"] = facts["writes_diverged"] or facts.get("lost_writes", 0)
    return Run(
        origin="live",
        settings={},
        facts=facts,
        steps=tuple(_build_steps(run, record, teaching, step_builder)),
        series=(compute_write_rate(operations),) if record.has_load else (),
        programs=verdict.programs,
    )


def _build_steps(
    run: FinishedRun, record: RunRecord, teaching: Teaching, step_builder: StepBuilder
) -> Iterator[Step]:
    """Yields a step for each cue of the run, with the panels that show the state at the cue's time."""
    followed_key = FollowedKey(run)
    client_panels = ClientPanels(run, step_builder.list_restarts())
    settings = Transactions.model_validate(
        (record.spec.get("load") or {}).get("transactions") or {}
    ).to_settings()
    transactions = FollowedTransactions(run, settings)
    for cue in pick_cues(run, teaching, step_builder, [*followed_key.iter_cues(), *transactions.iter_cues()]):
        if state := transactions.draw_panels(cue.at_ns):
            yield _remove_captions(step_builder.build_step(cue, state))
            continue
        state = list(teaching.state(run, cue.at_ns))
        # For third-party servers, the lab knows only what clients saw. A short lag also shows best there.
        if not state:
            state += client_panels.draw_storage(cue.at_ns)
            state += followed_key.draw_panels(cue.at_ns)
            state += client_panels.state(cue.at_ns)
        elif record.weak_reads:
            state += followed_key.draw_panels(cue.at_ns)
        yield step_builder.build_step(cue, state)


def _remove_captions(step: Step) -> Step:
    """Returns the step without the members' captions, which count the writes of all transactions.

    Beside the few transactions that a lesson follows, such a count would mislead.
    """
    members = tuple(msgspec.structs.replace(member, caption="") for member in step.members)
    return msgspec.structs.replace(step, members=members)


def _require_conclusive(verdict: VerdictDocument | None) -> VerdictDocument:
    """Returns the verdict, or raises CourseError if it is missing, Inconclusive or of an aborted run.

    A Fail is accepted, because many of a lesson's settings are meant to break a guarantee.
    """
    if verdict is None:
        raise CourseError("the run has no verdict, so it cannot show this lesson")
    if verdict.verdict == "Inconclusive" or verdict.aborted:
        reason = verdict.reasons[0].rstrip(".") if verdict.reasons else "the judge could not decide"
        raise CourseError(f"the run proves nothing, so it cannot show this lesson: {reason}. Run it again")
    return verdict


def _is_from_member(event: RunEvent) -> bool:
    """Returns whether the event comes from a member, either by itself or as counters that the lab polled."""
    return event.source == "member" or event.type in StatusSample.EVENTS


def _iter_injected_faults(record: RunRecord) -> Iterator[InjectedFault]:
    """Yields each fault that was injected and healed, with its start and end on the history's clock."""
    for fault in record.faults:
        if fault.injected_at and fault.healed_at:
            # A fault that waits for a failpoint acts on a member only after it was injected.
            start_ns = max(to_history_ns(record, at) for at in (fault.injected_at, *fault.onsets.values()))
            if fault.action == "kill" and not fault.when:
                # Others notice a kill before the agent has confirmed it.
                start_ns = to_history_ns(record, fault.onset or fault.injected_at)
            yield InjectedFault(fault, start_ns, to_history_ns(record, fault.healed_at))


def _compute_client_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns the facts that a lesson takes from the history, with the judge's count of lost writes."""
    facts = compute_client_facts(run.operations, run.fault, run.fault[0] - LEAD_IN_NS if run.fault else 0)
    if has_store_history(run):
        facts |= compute_consistency_facts(run.operations)
    elif not any(operation.f in ("write", "append") for operation in run.operations):
        # Nothing was counted, which is not the same as nothing found.
        del facts["stale_reads"], facts["lost_writes"]
    # The judge also knows which members may lag at the final read, and a lesson must agree with the report.
    losses = [lost for name in ("writesLost", "incrementsLost") if (lost := run.get_figure(name)) is not None]
    if losses:
        facts["lost_writes"] = round(sum(losses))
    for fault in run.faults:
        if fault.record.cut_off:
            return facts | _count_cut_off_successes(run, fault)
    return facts


def _count_cut_off_successes(run: FinishedRun, cut: InjectedFault) -> dict[str, Value]:
    """Returns how many writes and reads succeeded at the cut-off members during a partition."""
    served = [
        operation
        for operation in run.operations
        if operation.outcome == "ok"
        and operation.last_member in cut.record.cut_off
        and cut.start_ns <= operation.start <= (operation.completed or 0) < cut.end_ns - HEAL_LAG_NS
    ]
    writes = sum(operation.is_write for operation in served)
    return {"cut_off_writes_ok": writes, "cut_off_reads_ok": len(served) - writes}


def main() -> int:
    """Prints the lesson's `Run` for the directory in `sys.argv[1]` as JSON. Returns 2 on a CourseError."""
    try:
        run = read_lesson_run(Path(sys.argv[1]))
    except CourseError as error:
        print(error, file=sys.stderr)
        return 2
    sys.stdout.buffer.write(msgspec.json.encode(run))
    return 0


if __name__ == "__main__":
    sys.exit(main())
