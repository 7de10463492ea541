"""The check `wallClockOrder`: do timestamps agree with happened-before?"""

from collections.abc import Sequence
from itertools import chain
from typing import Final

import msgspec

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Figure
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.judge.causality.order import CausalOrder
from faultlab_operator.judge.causality.section import (
    build_section,
    describe_inversion,
    find_widest_inversion,
    format_clock_time,
)
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.damage import counted_damage

WALL_CLOCK_ORDER: Final = "wallClockOrder"
WALL_CLOCKS_MISLEAD: Final = "timestampsMisordered"


class EventOrders:
    """Checks each system by itself, since no clocks travel between systems."""

    def __init__(self, systems: Sequence[SystemRun]) -> None:
        self._systems = systems
        self.sections: list[ReportSection] = []
        """The sections for the report. Empty unless the check was run."""

    def check(self) -> CheckRecord:
        """Checks that no event is stamped earlier than one of its causes.

        The result is unknown unless some event happened before an event of another member.
        """
        orders = [(order, run) for run in self._systems if (order := CausalOrder(run.events)).events]
        self.sections = [build_section(order, min(run.faults, default=(0, 0))[0]) for order, run in orders]
        events = list(chain.from_iterable(order.events for order, _ in orders))
        if not events:
            reason = "no event carries logical clocks: set logicalClocks: true in the system's spec"
            return make_unknown(WALL_CLOCK_ORDER, reason)
        inversions = list(chain.from_iterable(order.wall_clock_inversions for order, _ in orders))
        figures = (Figure("eventsMisordered", "Events stamped before a cause", len(inversions), harm=True),)
        if inversion := find_widest_inversion(inversions):
            cause, effect = inversion
            evidence = {
                "why": f"By their vector clocks the first of these happened before the second. But the wall "
                f"clock showed {format_clock_time(cause)} at the first and {format_clock_time(effect)} at "
                f"the second, {format_duration(inversion.gap_ns)} earlier.",
                "events": msgspec.to_builtins([cause.event, effect.event]),
            }
            gap = format_duration(inversion.gap_ns)
            damage = counted_damage(
                len(inversions),
                f"event was stamped {gap} earlier than its cause",
                f"events were stamped up to {gap} earlier than their causes",
                (misordered.effect.event.time_ns for misordered in inversions),
            )
            message = describe_inversion(inversion)
            return CheckRecord(
                WALL_CLOCK_ORDER, "fail", len(events), 0.0, message, evidence, damage=damage, figures=figures
            )
        if not any(order.spans_hosts for order, _ in orders):
            reason = "no event happened before one of another member, so no two clocks were compared"
            return make_unknown(WALL_CLOCK_ORDER, reason)
        held = "no event is stamped earlier than one that happened before it"
        return CheckRecord(WALL_CLOCK_ORDER, "pass", len(events), 0.0, held, figures=figures)
