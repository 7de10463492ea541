"""Lists all faults of a run. Pure: a restarted operator computes the same list from the spec and the seed.

The timeline's entries come first, then their further rounds, then the nemesis's faults. Each becomes a
resource of its own, so the verdict has the targets and proofs of every one.
"""

import itertools
import random
from collections.abc import Collection, Iterator
from dataclasses import dataclass

from faultlab_operator.scenario.nemesis.spec import Nemesis, list_nemesis_faults
from faultlab_operator.scenario.resource import MAX_FAULTS, ScenarioSpec, TimelineEntry


@dataclass(frozen=True)
class ScriptedFault:
    """One round of a timeline entry."""

    kind: str
    entry: TimelineEntry
    after: int | None = None
    """The index of the round before; None for the first."""
    rest_ms: float = 0
    """The time from that round's heal to this one."""


@dataclass(frozen=True)
class DrawnFault:
    """A fault of the nemesis."""

    kind: str
    name: str
    rest_ms: int
    duration_ms: int
    seed: int
    """The seed from which the fault's targets and parameters are drawn."""


def plan_faults(
    spec: ScenarioSpec, seed: int, left_out: Collection[str] = ()
) -> list[ScriptedFault | DrawnFault]:
    """Returns all faults of a run in order, at most MAX_FAULTS + 1 so that an excess can be refused.

    The nemesis's faults named in `left_out` are replaced by its others. Their number and times stay the same.
    """
    planned: list[ScriptedFault | DrawnFault] = [
        ScriptedFault(entry.fault.kind, entry) for entry in spec.timeline
    ]
    for index, entry in enumerate(spec.timeline):
        if (repeat := entry.fault.spec.repeat) is not None:
            for round_ in range(1, repeat.times):
                after = index if round_ == 1 else len(planned) - 1
                planned.append(ScriptedFault(entry.fault.kind, entry, after, repeat.gap.ms))
    drawn = () if spec.nemesis is None else _draw(spec.nemesis, seed, left_out)
    return list(itertools.islice(itertools.chain(planned, drawn), MAX_FAULTS + 1))


def _draw(nemesis: Nemesis, seed: int, left_out: Collection[str]) -> Iterator[DrawnFault]:
    """Yields faults with random rests and durations until they fill the nemesis's duration.

    They come from a shuffled deck, so that each occurs once before any occurs twice. Another fault replaces
    each that is in `left_out`.
    """
    rng, drawable = random.Random(seed if nemesis.seed is None else nemesis.seed), list_nemesis_faults()
    bounds, total_ms, deck = sorted(nemesis.interval_ms), 0, list[str]()
    others = itertools.cycle([name for name in nemesis.faults if name not in left_out])
    while total_ms < nemesis.duration.ms:
        deck = deck or rng.sample(nemesis.faults, len(nemesis.faults))
        name, rest_ms, duration_ms = deck.pop(), rng.randint(*bounds), rng.randint(*bounds)
        if name in left_out:
            name = next(others, name)
        yield DrawnFault(drawable[name][0], name, rest_ms, duration_ms, rng.randrange(2**32))
        total_ms += rest_ms + duration_ms


def get_scripted_ms(spec: ScenarioSpec) -> float:
    """Returns the time from the start of the Fault phase to the last change or planned end of a fault."""
    ends = [change.at.ms for change in spec.changes]
    for entry in spec.timeline:
        duration, repeat = entry.fault.spec.duration, entry.fault.spec.repeat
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
    if spec.nemesis is not None:
        shortest, longest = spec.nemesis.interval_ms
        if not 1000 <= shortest <= longest <= 3_600_000:
            return [*errors, "nemesis.interval must be between 1s and 1h, the shorter first: write 5s-15s"]
        if not spec.nemesis.duration.ms:
            errors.append("nemesis.duration must be more than 0s: write for example duration: 1m")
        if spec.load is None:
            errors.append("a nemesis acts on the system under load: write load, or use a timeline")
    planned = plan_faults(spec, seed)
    total_ms = get_scripted_ms(spec) + sum(
        fault.rest_ms + fault.duration_ms for fault in planned if isinstance(fault, DrawnFault)
    )
    if len(planned) > MAX_FAULTS:
        errors.append(
            f"a run has at most {MAX_FAULTS} faults: write fewer rounds or a longer nemesis.interval"
        )
    elif len(planned) > len(spec.timeline) and total_ms >= spec.timeout.ms:
        errors.append(
            f"the faults take {total_ms / 1000:.0f} s, and timeout is {spec.timeout}: write a longer timeout"
        )
    return errors
