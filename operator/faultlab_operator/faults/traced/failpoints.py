"""Faults that begin at a failpoint that the target's program names: `when: prepared, nth: 20`."""

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Annotated, ClassVar

from pydantic import Field

from faultlab_chaos.contract.wire import InjectionState, Trigger
from faultlab_operator.common.formatting import describe_failpoint
from faultlab_operator.common.times import format_time
from faultlab_operator.faults.resource import ContainerSpec, FaultStatus
from faultlab_operator.resources.base import Rule, pattern_field

FailpointName = Annotated[
    str, pattern_field("^[A-Za-z][-A-Za-z0-9]*$", "write the name of a failpoint, such as prepared", 63)
]


class TriggeredSpec(ContainerSpec):
    """A fault on processes, which may begin at a failpoint."""

    when: FailpointName | None = Field(
        default=None,
        description="Begin on each target exactly when its program reaches this failpoint, such as "
        "committed or beforeWrite. The wait counts towards `duration`.",
    )
    nth: int | None = Field(
        default=None,
        ge=1,
        le=1_000_000,
        description="With `when`: begin the nth time that the failpoint is reached; the first by default.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *ContainerSpec.rules,
        Rule("!has(self.nth) || has(self.when)", "nth needs a failpoint: write when: NAME, or leave nth out"),
    )

    @property
    def triggered(self) -> bool:
        """Whether the fault waits for the failpoint in `when`, instead of beginning at once."""
        return self.when is not None

    @property
    def timing(self) -> str:
        """The failpoint as a phrase for messages. Empty without one."""
        return describe_failpoint(self.when, self.nth or 1) if self.when else ""

    def trigger(self, status: FaultStatus) -> Trigger | None:
        """Returns the agent's trigger, listing the pods where the fault has begun; None without `when`."""
        if self.when is None:
            return None
        return Trigger(self.when, self.nth or 1, tuple(onset.name for onset in status.onsets))


def extract_onsets(states: Iterable[InjectionState]) -> tuple[tuple[str, str], ...]:
    """Returns (pod name, time) for each pod that reached its failpoint.

    The time is from the clock of the pod's node, which also dates the pod's operations.
    """
    return tuple(
        (state.pod.name, format_time(datetime.fromtimestamp(state.marked_unix_ns / 1e9, UTC)))
        for state in states
        if state.marked_unix_ns
    )
