"""Narrates a run for readers who do not know the system. Pure.

Every sentence is computed from the run's own events and operations, never from what a protocol should have
done. `tests/e2e/recount` computes each number a second time: a new sentence with a number needs a rule there.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from faultlab.contract.run import FaultRecord
from faultlab.history.operations import Operation
from faultlab.history.totals import compute_totals
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_duration, join_names_with_was
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window, find_longest_write_gap
from faultlab_operator.judge.leadership import find_leader_at, find_leadership_periods
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.phases import find_phases
from faultlab_operator.judge.reachability import (
    compute_reachability,
    decides_by_majority,
    find_system_hit_by,
    get_leader_title,
)
from faultlab_operator.judge.rollouts import find_rollouts
from faultlab_operator.judge.steady.fault_outcomes import count_outcomes
from faultlab_operator.judge.story.availability import describe_outage, describe_sides
from faultlab_operator.judge.story.faults import describe_fault, describe_restarts, find_fenced_members
from faultlab_operator.judge.story.leadership import LeadershipNarrator
from faultlab_operator.judge.story.lost_writes import (
    describe_lost_ending,
    describe_stale_reads,
    explain_lost_writes,
)
from faultlab_operator.judge.windows import list_begun_faults, select_during_fault, to_history_ns
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.contract import ReportSection, Sentence

MAX_SENTENCES = 60
"""Limits the timeline of a run with dozens of faults. Its results are always reported."""


class Remark(NamedTuple):
    """A sentence that may follow the cause at the top of the verdict."""

    text: str
    repeats: str = ""
    """The check whose damage, if there is any, makes this remark redundant."""
    fault: str = ""
    """The fault that the remark is about, if it makes sense only after that fault's description."""
    incidental: bool = False
    """Whether the remark only says who was served.

    Next to damage it is irrelevant, and reads like the cause.
    """
    measured_by: str = ""
    """The check whose message states the same time, if the scenario expects that check."""


class Story(NamedTuple):
    """A run described in sentences."""

    headline: tuple[str, ...] = ()
    """At most two sentences: what was done, and what came of it."""
    sentences: tuple[str, ...] = ()
    """All sentences, in order of time."""
    remarks: tuple[Remark, ...] = ()
    """The candidates for remarks in the summary, the most informative first."""
    hardest_fault: str = ""
    """The name of the fault that clients noticed most."""


class _Chapter(NamedTuple):
    """One fault and its consequences."""

    fault: str
    sentences: list[Sentence]
    """The sentences about the fault. The first describes the fault itself."""
    result: str
    sides: str
    """How many operations failed on each side of the fault; empty if none did."""
    severity: tuple[bool, int, bool]
    """Whether the leader changed, the outage in ns, and whether operations failed."""


def narrate(
    run: RecordedRun, useful_operations: Sequence[Operation], losses: str, sections: Sequence[ReportSection]
) -> Story:
    """Returns the story of a run. It is empty if no client ran, because its clock starts with the clients.

    `useful_operations` are the operations without lost writes, and `losses` says how many writes were lost.
    """
    record = run.record
    if record.load_started_at is None or not run.operations:
        return Story()
    end_ns = compute_totals(run.operations).end_ns
    chapters = list(_build_chapters(run, useful_operations, end_ns))
    rollouts = [Sentence(rollout.start_ns, rollout.describe()) for rollout in find_rollouts(run.events)]
    phases = [Sentence(phase.window.start_ns, phase.describe()) for phase in find_phases(run)]
    stale = list(describe_stale_reads(run.staleness, run.missing_writes))
    lost, aftermath = _describe_losses(run, useful_operations, losses)
    ending: list[str] = []
    system_headlines: list[str] = []
    for section in sections:
        ending += section.story
        system_headlines += section.headline
    ending += _describe_final_leaders(run, end_ns)

    # Among equals the last fault counts: earlier ones usually set the stage for it.
    worst = max(reversed(chapters), key=lambda chapter: chapter.severity, default=None)
    if worst is None or len(system_headlines) > 1:
        ranked = [*system_headlines[:1], *lost[:1], *stale, *system_headlines[1:], *ending]
        ranked = [*(sentence.text for sentence in rollouts[-1:]), *ranked]
    else:
        ranked = [worst.sentences[0].text, *lost[:1], *system_headlines, *stale, worst.result]
    headline = tuple(dict.fromkeys(filter(None, ranked)))[:2]

    remarks = [Remark(text, repeats="acknowledgedWritesKept") for text in lost[:1]]
    remarks += map(Remark, system_headlines)
    if not lost:  # Reads that miss a lost write are stale too, which adds nothing.
        remarks += [Remark(text, repeats="freshReads") for text in stale]
    remarks += [*map(Remark, aftermath), *_build_fault_remarks(chapters)]
    remarks += [Remark(sentence.text) for sentence in rollouts]

    sentences = (
        *describe_existing(record),
        *_merge_timeline(chapters, sections, [*phases, *rollouts]),
        *stale,
        *lost,
        *aftermath,
        *ending,
    )
    return Story(headline, sentences, tuple(remarks), worst.fault if worst else "")


def _merge_timeline(
    chapters: Sequence[_Chapter], sections: Sequence[ReportSection], changes: Sequence[Sentence]
) -> list[str]:
    """Returns the distinct dated sentences of the faults, systems and changes, in the order of time."""
    timed = list(changes)
    for chapter in chapters:
        timed += chapter.sentences
    for section in sections:
        timed += section.timed
    # An outage that touches two faults is found twice.
    return order_sentences(dict.fromkeys(timed))


def order_sentences(sentences: Iterable[Sentence]) -> list[str]:
    """Returns the sentences in the order of time. After MAX_SENTENCES, a last one refers to the events."""
    timeline = [sentence.text for sentence in sorted(sentences, key=lambda sentence: sentence.time_ns)]
    if len(timeline) > MAX_SENTENCES:
        timeline[MAX_SENTENCES:] = ["The run's events show what happened after that."]
    return timeline


def _describe_losses(
    run: RecordedRun, useful_operations: Sequence[Operation], losses: str
) -> tuple[list[str], list[str]]:
    """Returns the sentences on how many writes were lost and why, and those on what followed."""
    if not losses:
        return [], []
    leaders = find_leadership_periods(run.events, run.record.members.get(run.record.system_under_load, ()))
    explanation = list(
        explain_lost_writes(run.durability.lost, leaders, by_own_client=bool(run.record.workload))
    )
    aftermath = [*explanation[1:], *describe_lost_ending(run.operations, useful_operations)]
    return [f"{losses}.", *explanation[:1]], aftermath


def _build_fault_remarks(chapters: Sequence[_Chapter]) -> Iterator[Remark]:
    """Yields each chapter's result and its sentence about the clients' sides as remarks for the summary."""
    for chapter in chapters:
        for text in filter(None, (chapter.result, chapter.sides)):
            incidental = text == chapter.sides or not any(chapter.severity)
            has_takeover, outage_ns, _ = chapter.severity
            measured_by = ""
            if text != chapter.sides and (has_takeover or outage_ns):
                measured_by = "failover" if has_takeover else "unavailability"
            yield Remark(text, fault=chapter.fault, incidental=incidental, measured_by=measured_by)


def describe_existing(record: RunRecord) -> list[str]:
    """Returns a sentence about the systems that existed before the run, if there are any."""
    return (
        [f"{join_names_with_was(record.existing)} there before this run, and stayed afterwards."]
        if record.existing
        else []
    )


def _build_chapters(
    run: RecordedRun, useful_operations: Sequence[Operation], end_ns: int
) -> Iterator[_Chapter]:
    """Yields a chapter of the story for each fault that took effect, in order of onset."""
    faults = list_begun_faults(run.record, end_ns)
    for index, (fault, window) in enumerate(faults):
        next_ns = faults[index + 1][1].start_ns if index + 1 < len(faults) else max(end_ns, window.end_ns)
        active = [other for other, other_window in faults[:index] if other_window.contains(window.start_ns)]
        chapter = _build_chapter(
            run, useful_operations, window, _make_narrator(run, fault, active, window, next_ns)
        )
        if fault.cut_edges and any(other.cut_edges for other in active):
            chapter.sentences.insert(1, Sentence(window.start_ns, "An earlier partition was still in place."))
        yield chapter


def _make_narrator(
    run: RecordedRun, fault: FaultRecord, active: Sequence[FaultRecord], window: Window, next_ns: int
) -> LeadershipNarrator:
    """Returns the narrator for the leadership of the system that the fault hit.

    The description covers the time from the fault's start to `next_ns`, when the next fault begins or the run
    ends.
    """
    system = find_system_hit_by(fault, run.record)
    reachability = compute_reachability(fault, run.record, active if fault.cut_edges else ())
    ending = "the fault ended" if fault.healed_at else "the run ended"
    return LeadershipNarrator(
        fault=fault,
        reachability=reachability,
        window=Window(window.start_ns, min(window.end_ns, next_ns)),
        until_ns=next_ns,
        ending="the next fault began" if next_ns < window.end_ns else ending,
        periods=find_leadership_periods(run.events, reachability.members),
        events=[event for event in run.events if event.subject in reachability.members],
        title=get_leader_title(run.record, system),
        lacks_pre_vote=run.record.get_system_spec(system).get("preVote") is False,
        decides_by_majority=decides_by_majority(run.record, system),
    )


def _build_chapter(
    run: RecordedRun,
    useful_operations: Sequence[Operation],
    fault_window: Window,
    narrator: LeadershipNarrator,
) -> _Chapter:
    """Narrates one fault: what it did, who led, how writes fared, and what followed the heal."""
    record = run.record
    fault = narrator.fault
    window = narrator.window
    useful_operations = useful_operations if record.has_load else ()
    members = (
        *record.members.get(record.system_under_load, ()),
        *record.passing.get(record.system_under_load, ()),
    )
    sides = describe_sides(fault, members, count_outcomes(run, [window]), partial=window != fault_window)
    sides = "" if record.load_profile.asks_every_member else sides
    writes, outage_ns = _describe_writes(run, useful_operations, window, some_failed=bool(sides))

    sentences = [*describe_fault(fault, record, fault_window), *narrator.describe_during_fault()]
    if writes is not None:
        sentences.append(writes)
    if sides:
        sentences.append(Sentence(window.end_ns, sides))
    fenced = find_fenced_members(fault, record, narrator.events)
    sentences += [Sentence(fault_window.end_ns, text) for text in describe_restarts(fault, fenced)]
    if fault.healed_at is not None and window == fault_window:
        sentences += _describe_after_heal(run, useful_operations, narrator)

    result = "" if writes is None else writes.text
    if sides and not outage_ns:
        result = sides
    if takeover := narrator.describe_takeover():
        result = f"{takeover}; {result[0].lower()}{result[1:]}" if result else f"{takeover}."
    return _Chapter(fault.name, sentences, result, sides, (bool(takeover), outage_ns, bool(sides)))


def _describe_writes(
    run: RecordedRun, useful_operations: Sequence[Operation], window: Window, *, some_failed: bool
) -> tuple[Sentence | None, int]:
    """Returns a sentence on the longest gap between writes, and its length if it was an outage, or 0.

    The sentence is None if the window has neither an outage nor a successful write.
    """
    gap = find_longest_write_gap(useful_operations, window)
    if gap is None:
        return None, 0
    if gap.length_ns and _is_outage(run, gap):
        return _make_outage_sentence(run, gap), gap.length_ns
    during = select_during_fault(run.record, useful_operations, window)
    if not any(op.is_write and op.outcome == "ok" for op in during):
        return None, 0
    caveat = " that were not lost" if run.missing_writes else ""
    which = "Some writes" if some_failed else "Writes"
    text = (
        f"{which} kept succeeding: the longest gap between two{caveat} was {format_duration(gap.length_ns)}."
    )
    return Sentence(window.end_ns, text), 0


def _describe_after_heal(
    run: RecordedRun, useful_operations: Sequence[Operation], narrator: LeadershipNarrator
) -> list[Sentence]:
    """Describes who led after the heal, and the outage if an election then caused one."""
    sentences = list(narrator.describe_after_fault())
    if narrator.elected_later:
        gap = find_longest_write_gap(useful_operations, Window(narrator.window.end_ns, narrator.until_ns))
        if gap is not None and _is_outage(run, gap):
            sentences.append(_make_outage_sentence(run, gap))
    return sentences


def _is_outage(run: RecordedRun, gap: Window) -> bool:
    """Returns whether the gap is long enough to count as an outage under the run's load profile."""
    return gap.length_ns >= run.record.load_profile.outage_ms * NS_PER_MS


def _make_outage_sentence(run: RecordedRun, gap: Window) -> Sentence:
    """Returns the sentence on an outage, dated by the outage's end.

    The gap begins with the last successful write, so dating it by its start would put it before its cause.
    """
    return Sentence(gap.end_ns, f"{describe_outage(gap, writes_lost=bool(run.missing_writes))}.")


def _was_removed(record: RunRecord, member: str, since_ns: int) -> bool:
    """Returns whether the member's pod was removed after this time.

    Such a pod never reports stepping down.
    """
    for fault in record.faults:
        removed = fault.replacement.removed if fault.replacement else ()
        if any(pod.name == member and to_history_ns(record, pod.removed_at) > since_ns for pod in removed):
            return True
    return False


def _describe_final_leaders(run: RecordedRun, end_ns: int) -> Iterator[str]:
    """Yields a sentence for each system with a leader at the end, which names the leader or its rivals."""
    for system, members in run.record.members.items():
        all_periods = find_leadership_periods(run.events, members)
        title = get_leader_title(run.record, system)
        leader = find_leader_at(all_periods, end_ns)
        if leader is None or _was_removed(run.record, leader.leader, leader.start_ns):
            continue
        if leader.leader in run.rival_leaders:
            yield f"{join_names(run.rival_leaders)} each claimed to be the {title} at the end."
        elif run.record.faults or any(period.start_ns > 0 for period in all_periods):
            yield f"{leader.leader} was the {title} at the end."
        else:
            yield f"{leader.leader} was the {title} throughout."
