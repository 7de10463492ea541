"""StressFault: members are short of CPU, memory or file descriptors."""

from collections.abc import Mapping
from typing import Annotated, ClassVar

from pydantic import Field

from faultlab.text import format_count
from faultlab_operator.common.formatting import format_times
from faultlab_operator.faults.resource import CHOSEN, FaultResource
from faultlab_operator.faults.traced.counters import TOLERANCE, CountedFault, CountedStatus
from faultlab_operator.faults.traced.failpoints import TriggeredSpec
from faultlab_operator.resources.base import Column, Model, Rule, pattern_field
from faultlab_operator.resources.quantity import Size

Cores = Annotated[
    str,
    pattern_field(
        r"^(0\.[1-9][0-9]?|([1-9]|1[0-5])(\.[0-9]{1,2})?|16)$", 'write 0.1 to 16 cores, such as "1.5"', 5
    ),
]


class CpuStress(Model):
    """How much CPU is taken away: one of the two."""

    cores: Cores | None = Field(
        default=None,
        description="Processes in the container's cgroup try to use this many cores. A container without a "
        "cgroup of its own is held for cores/(cores+1) of the time instead.",
    )
    percent: int | None = Field(
        default=None,
        ge=1,
        le=99,
        description="The container's threads are held for this share of each 200 ms.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule("has(self.cores) != has(self.percent)", 'write either cores: "1.5" or percent: 80'),
    )

    def summarize(self, totals: Mapping[str, float]) -> str:
        """Describes from the summed counters how much CPU was taken away, and how much the container got."""
        seconds = totals["seconds"]
        cores = float(self.cores or 0)
        if totals["hogSeconds"]:
            taken = totals["hogSeconds"] / seconds
            effect = (
                f"competing processes used {taken:.2f} cores{_format_deviation(taken, cores, f'{cores:g}')}"
            )
        else:
            held = 100 * totals["heldSeconds"] / seconds
            requested = self.percent or 100 * cores / (cores + 1)
            effect = (
                f"held for {held:.0f} % of the time{_format_deviation(held, requested, f'{requested:.0f} %')}"
            )
        return f"{effect}, and it got {totals['cpuSeconds'] / seconds:.2f} cores"


class MemoryStress(Model):
    """How much memory a process in the container's cgroup takes: one of the two. Needs a memory limit."""

    size: Size | None = Field(default=None, description="An amount, at most the container's limit.")
    percent: int | None = Field(default=None, ge=1, le=100, description="A share of the container's limit.")

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule("has(self.size) != has(self.percent)", "write either size: 256Mi or percent: 80"),
    )

    def summarize(self, totals: Mapping[str, float]) -> str:
        """Describes from the summed counters how much memory was taken on average, and any OOM kills."""
        taken, limit = (
            totals[name] / totals["seconds"] / 2**20 for name in ("takenByteSeconds", "limitByteSeconds")
        )
        effect = f"{taken:.0f} MiB of its {limit:.0f} MiB taken on average"
        if kills := int(totals["memberKills"]):
            return f"killed {format_times(kills)} for lack of memory instead of slowed, with {effect}"
        if totals["hogKills"]:
            return f"only {effect}, because the limit was reached and the kernel killed the competing process"
        return effect


def _format_deviation(measured: float, requested: float, text: str) -> str:
    """Returns " instead of TEXT" if the measured value is outside the tolerance, and otherwise nothing."""
    return f" instead of {text}" if abs(measured - requested) > TOLERANCE * requested else ""


class StressFaultSpec(TriggeredSpec):
    """Who is short of which resource."""

    cpu: CpuStress | None = None
    memory: MemoryStress | None = None
    descriptors: bool = Field(
        default=False, description="Every call that would create a file descriptor fails with EMFILE."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *TriggeredSpec.rules,
        Rule(
            "(has(self.cpu) ? 1 : 0) + (has(self.memory) ? 1 : 0) + (self.descriptors ? 1 : 0) == 1",
            "write one of cpu: {percent: 80}, memory: {size: 256Mi} and descriptors: true",
        ),
    )

    @property
    def scarce_resource(self) -> str:
        """The resource that the fault takes away: `CPU`, `memory` or `descriptors`."""
        if self.cpu:
            return "CPU"
        return "memory" if self.memory else "descriptors"

    @property
    def restart_cause(self) -> str:
        """The likely cause of a restart: a lack of memory or descriptors. Empty for CPU stress."""
        return "" if self.cpu else f"it probably ran out of {self.scarce_resource}"


class StressFault(CountedFault):
    """Members are short of CPU, memory or file descriptors."""

    kind_name: ClassVar[str] = "StressFault"
    plural: ClassVar[str] = "stressfaults"
    short_names: ClassVar[tuple[str, ...]] = ("strfault",)
    columns: ClassVar[tuple[Column, ...]] = (CHOSEN, *FaultResource.columns)

    spec: StressFaultSpec
    status: CountedStatus = Field(default_factory=CountedStatus)

    def summarize(self, totals: Mapping[str, float]) -> str:
        """Describes from the summed counters the CPU or memory taken, or the calls that got EMFILE."""
        stress = self.spec.cpu or self.spec.memory
        if stress is None:
            return f"{format_count(int(totals['affected']), 'call')} failed with EMFILE"
        return stress.summarize(totals) if totals["seconds"] else "no effect yet"
