"""Lists all faults of a run. Pure: a restarted operator computes the same list from the spec and the seed.

The timeline's entries come first, then their further rounds, then the nemesis's faults. Each becomes a
resource of its own, so the verdict has the targets and proofs of every one.
"""

import itertools
import random
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.extension import MAX_EXTENDED
from faultlab_operator.faults.shapes import Shape
from faultlab_operator.scenario.nemesis.spec import Nemesis, list_nemesis_faults, outline_steps
from faultlab_operator.scenario.resource import MAX_FAULTS, ScenarioSpec, TimelineEntry

OVERLAP_SHARE: Final = 0.75
"""How often two consecutive faults overlap if they can. The others test each fault on a healthy system."""


@dataclass(frozen=True)
class ScriptedFault:
    """One round of a timeline entry."""

    kind: str
    entry: TimelineEntry
    after: int | None = None
    """The index of the round before; None for the first."""
    rest_ms: float = 0
    """The time from that round's heal to this one."""
    earlier_rounds: int = 0

    @property
    def planned_ms(self) -> tuple[float, float]:
        """When the round begins and ends as written, counted from the start of the Fault phase."""
        duration = self.entry.fault.spec.duration
        duration_ms = 0.0 if duration is None else duration.ms
        begins_ms = self.entry.at.ms + self.earlier_rounds * (duration_ms + self.rest_ms)
        return begins_ms, begins_ms + duration_ms


@dataclass(frozen=True)
class DrawnFault:
    """A fault of the nemesis."""

    kind: str
    name: str
    """The name of its shape."""
    rest_ms: int
    """The time since the last heal or, for a fault that `follows` another, since that one began."""
    duration_ms: int
    seed: int
    """The seed from which the fault's targets and parameters are drawn."""
    step: int = 0
    """Which of the shape's steps it is."""
    follows: DrawnFault | None = None
    """The fault before it, if this one does not wait for the system to recover from that."""
    spares_a_member: bool = False
    """Whether the next fault overlaps with this one, and needs a member that this one does not hit."""


def plan_faults(
    spec: ScenarioSpec, seed: int, left_out: Collection[str] = ()
) -> list[ScriptedFault | DrawnFault]:
    """Returns all faults of a run in order, at most MAX_FAULTS + 1 so that an excess can be refused.

    The nemesis's faults named in `left_out` are replaced by its others. Their number stays the same.
    """
    planned: list[ScriptedFault | DrawnFault] = [
        ScriptedFault(entry.fault.kind, entry) for entry in spec.timeline
    ]
    for index, entry in enumerate(spec.timeline):
        if (repeat := entry.fault.spec.repeat) is not None:
            for round_ in range(1, repeat.times):
                after = index if round_ == 1 else len(planned) - 1
                planned.append(ScriptedFault(entry.fault.kind, entry, after, repeat.gap.ms, round_))
    drawn: Iterable[DrawnFault] = ()
    if spec.nemesis is not None:
        drawable = list_nemesis_faults()
        draws = _draw(spec.nemesis, drawable, seed, left_out)
        if spec.nemesis.overlap:
            draws = _overlap_draws(spec.nemesis, drawable, draws)
        drawn = itertools.chain.from_iterable(draws)
    return list(itertools.islice(itertools.chain(planned, drawn), MAX_FAULTS + 1))


def _draw(
    nemesis: Nemesis, drawable: Mapping[str, Shape], seed: int, left_out: Collection[str]
) -> Iterator[list[DrawnFault]]:
    """Yields the faults of one shape after another, with random times, until they fill the duration.

    The shapes come from a shuffled deck, so that each occurs once before any occurs twice. Another shape
    replaces each that is in `left_out`.
    """
    rng = random.Random(seed if nemesis.seed is None else nemesis.seed)
    bounds = sorted(nemesis.interval_ms)
    total_ms = 0
    deck = list[str]()
    others = itertools.cycle([name for name in nemesis.faults if name not in left_out])
    while total_ms < nemesis.duration.ms:
        deck = deck or rng.sample(nemesis.faults, len(nemesis.faults))
        name = deck.pop()
        rest_ms = rng.randint(*bounds)
        duration_ms = rng.randint(*bounds)
        fault_seed = rng.randrange(2**32)
        faults = _expand_shape(drawable[name], rest_ms, duration_ms, fault_seed)
        total_ms += _compute_total_ms(faults)
        if name not in left_out:
            yield faults
            continue
        substitutes = _expand_shape(drawable[next(others, name)], rest_ms, duration_ms, fault_seed)
        if len(substitutes) == len(faults):
            yield substitutes
            continue
        # A fault's index is its name, so their number must not depend on what the nodes can do.
        for position in range(len(faults)):
            yield [replace(substitutes[-1], rest_ms=rest_ms, seed=fault_seed + position, follows=None)]


def _expand_shape(shape: Shape, rest_ms: int, duration_ms: int, seed: int) -> list[DrawnFault]:
    """Returns a fault for each step of the shape."""
    faults: list[DrawnFault] = []
    previous = None
    previous_at_s = 0.0
    for index, step in enumerate(outline_steps(shape, duration_ms)):
        wait_ms = rest_ms if previous is None else round(1000 * (step.at_s - previous_at_s))
        fault = DrawnFault(
            step.kind, shape.name, wait_ms, round(1000 * step.duration_s), seed, index, previous
        )
        faults.append(fault)
        previous = fault
        previous_at_s = step.at_s
    return faults


def _overlap_draws(
    nemesis: Nemesis, drawable: Mapping[str, Shape], draws: Iterator[list[DrawnFault]]
) -> Iterator[list[DrawnFault]]:
    """Yields the draws, with most neighbours that can overlap merged into one."""
    pending: list[DrawnFault] = []
    for draw in draws:
        if (
            len(pending) == len(draw) == 1
            and _can_overlap(nemesis, drawable[pending[0].name], drawable[draw[0].name])
            and random.Random(f"overlap {draw[0].seed}").random() < OVERLAP_SHARE
        ):
            yield _nest_faults(pending[0], draw[0], drawable)
            pending = []
        else:
            yield pending
            pending = draw
    yield pending


def _can_overlap(nemesis: Nemesis, first: Shape, second: Shape) -> bool:
    """Returns whether a fault of one shape may begin while one of the other is active."""
    steps = [*outline_steps(first), *outline_steps(second)]
    if len(steps) > 2 or (first.needs_healthy_start and second.needs_healthy_start):
        return False
    # Probes cannot tell two faults on links apart. Two faults in containers need different members.
    on_links = sum(FAULTS[step.kind].probes_links for step in steps)
    return on_links == 1 or (on_links == 0 and nemesis.allows_majority)


def _nest_faults(first: DrawnFault, second: DrawnFault, drawable: Mapping[str, Shape]) -> list[DrawnFault]:
    """Returns the two faults with one inside the other. Together they take as long as they did in a row.

    The outer one is the one whose proof needs more of a working system, since it is proven before the inner
    one begins.
    """
    outer, inner = sorted(
        (first, second),
        key=lambda fault: (not drawable[fault.name].needs_healthy_start, not FAULTS[fault.kind].probes_links),
    )
    outer = replace(
        outer,
        duration_ms=inner.rest_ms + inner.duration_ms + outer.duration_ms,
        spares_a_member=not (FAULTS[outer.kind].probes_links or FAULTS[inner.kind].probes_links),
    )
    return [outer, replace(inner, follows=outer)]


def _compute_total_ms(faults: Sequence[DrawnFault]) -> int:
    """Returns the time that the faults and their quiet times take, if the system recovers at once."""
    start_ms = end_ms = 0
    for fault in faults:
        start_ms = (end_ms if fault.follows is None else start_ms) + fault.rest_ms
        end_ms = max(end_ms, start_ms + fault.duration_ms)
    return end_ms


def get_scripted_ms(spec: ScenarioSpec) -> float:
    """Returns the time from the start of the Fault phase to the last change or planned end of a fault."""
    ends = [change.at.ms for change in spec.changes]
    for entry in spec.timeline:
        duration = entry.fault.spec.duration
        repeat = entry.fault.spec.repeat
        once_ms = 0.0 if duration is None else duration.ms
        more_ms = 0.0 if repeat is None else (repeat.times - 1) * (repeat.gap.ms + once_ms)
        ends.append(entry.at.ms + once_ms + more_ms)
    return max(ends, default=0)


def find_plan_errors(spec: ScenarioSpec, seed: int) -> list[str]:
    """Returns the reasons why the faults cannot run as written."""
    errors: list[str] = []
    for index, entry in enumerate(spec.timeline):
        fields = entry.fault.spec.wire()
        if fields.get("schedule"):
            errors.append(
                f"timeline[{index}]: a run does not go by the time of day, so it takes no schedule: write "
                "for example repeat: {times: 5, gap: 3s}"
            )
        if fields.get("paused"):
            errors.append(f"timeline[{index}]: a paused fault would never begin: leave paused out")
        if entry.fault.is_outside:
            errors += [f"timeline[{index}]: {error}" for error in _iter_window_errors(spec, entry)]
    if spec.nemesis is not None:
        shortest, longest = spec.nemesis.interval_ms
        if not 1000 <= shortest <= longest <= 3_600_000:
            return [*errors, "nemesis.interval must be between 1s and 1h, the shorter first: write 5s-15s"]
        if not spec.nemesis.duration.ms:
            errors.append("nemesis.duration must be more than 0s: write for example duration: 1m")
        if spec.load is None:
            errors.append("a nemesis acts on the system under load: write load, or use a timeline")
        if spec.nemesis.overlap and not _has_overlapping_shapes(spec.nemesis):
            errors.append(
                "nemesis.overlap: no two of these faults can overlap: list a network fault and a fault in a "
                "container, such as faults: [partition, kill]"
            )
    planned = plan_faults(spec, seed)
    drawn = [fault for fault in planned if isinstance(fault, DrawnFault)]
    if any(fault.duration_ms > MAX_EXTENDED.ms for fault in drawn):
        errors.append(f"a fault would last longer than {MAX_EXTENDED}: write a shorter nemesis.interval")
    total_ms = get_scripted_ms(spec) + _compute_total_ms(drawn)
    if len(planned) > MAX_FAULTS:
        errors.append(
            f"a run has at most {MAX_FAULTS} faults: write fewer rounds or a longer nemesis.interval"
        )
    elif len(planned) > len(spec.timeline) and total_ms >= spec.timeout.ms:
        errors.append(
            f"the faults take {total_ms / 1000:.0f} s, and timeout is {spec.timeout}: write a longer timeout"
        )
    return errors


def _iter_window_errors(spec: ScenarioSpec, entry: TimelineEntry) -> Iterator[str]:
    """Yields what is wrong with an entry that reserves a window for an outside fault."""
    fields = entry.fault.spec.wire()
    unknown = [*fields.keys() - {"duration", "instruction", "selector"}]
    unknown += [f"selector.{name}" for name in fields.get("selector", {}).keys() - {"system"}]
    if entry.extend_up_to:
        unknown.append("extendUpTo")
    if unknown:
        yield f"a window takes only duration, instruction and selector.system: leave {min(unknown)} out"
    begins_ms, ends_ms = ScriptedFault(entry.fault.kind, entry).planned_ms
    if not 1000 <= ends_ms - begins_ms <= MAX_EXTENDED.ms:
        yield f"a window's duration must be between 1s and {MAX_EXTENDED}: write for example duration: 2m"
    others = [
        fault.planned_ms
        for fault in plan_faults(spec, seed=0)
        if isinstance(fault, ScriptedFault) and fault.entry is not entry
    ]
    if spec.changes or any(start_ms < ends_ms and begins_ms < end_ms for start_ms, end_ms in others):
        yield (
            "the lab could not tell the outside fault's effect from its own doing: write no changes, and no "
            "other fault during the window"
        )


def _has_overlapping_shapes(nemesis: Nemesis) -> bool:
    """Returns whether any two draws of the nemesis can overlap."""
    drawable = list_nemesis_faults()
    pairs = itertools.combinations_with_replacement([drawable[name] for name in set(nemesis.faults)], 2)
    return any(_can_overlap(nemesis, first, second) for first, second in pairs)
