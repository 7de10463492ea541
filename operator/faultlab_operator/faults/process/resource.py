"""ProcessFault: members are paused for a while, or are killed."""

from typing import Annotated, ClassVar, Final, Literal

from pydantic import Field

from faultlab_operator.faults.resource import CHOSEN, ContainerStatus, FaultResource
from faultlab_operator.faults.traced.failpoints import TriggeredSpec
from faultlab_operator.resources.base import Column, Model, Rule, StatusName, Time
from faultlab_operator.resources.duration import Duration, get_cel_pattern

SignalName = Literal["KILL", "TERM", "INT", "QUIT", "ABRT", "SEGV"]
MAX_WAIT_FOR_NEXT_HOLDER: Final = "15s"
"""Half of the time by which a scenario's timeline may overrun."""


def _compare_restart_after(field: str, operator: str) -> str:
    """Returns the CEL condition `restartAfter OPERATOR field`, which also passes if either is no valid
    duration.
    """
    valid = " && ".join(f"self.{name}.matches('{get_cel_pattern()}')" for name in ("restartAfter", field))
    return (
        f"!has(self.restartAfter) || !({valid}) || duration(self.restartAfter) {operator} "
        f"duration(self.{field})"
    )


class ProcessFaultSpec(TriggeredSpec):
    """Whose processes, and what becomes of them."""

    first: ClassVar[tuple[str, ...]] = ("selector", "target", "action")

    action: Literal["pause", "kill", "killChild"] = Field(
        description="pause: every process of the member's container is frozen where it is, and resumes "
        "after `duration`. kill: it exits, and its replacement is held until `duration` is "
        "over. killChild: one worker process of its program gets SIGKILL, as from the OOM killer, and "
        "the others keep running."
    )
    signal: SignalName = Field(default="KILL", description="For kill: the signal to send.")
    every: Duration | None = Field(
        default=None,
        description="For kill: repeat at this interval until the fault ends. Not together with `when`.",
    )
    restart_after: Duration | None = Field(
        default=None,
        description="When the member runs again, if before the fault ends. For kill: nothing is started in "
        "its place earlier. For pause: it resumes, and the fault is over.",
    )
    wait_for_next_holder: Duration | None = Field(
        default=None,
        description="For a pause of clients that hold locks: how much longer it may last, until another "
        f"client has taken each lock; at most {MAX_WAIT_FOR_NEXT_HOLDER}. It waits only if `duration` is "
        "longer than the lease.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *TriggeredSpec.rules,
        Rule(
            "!has(self.every) || !has(self.when)",
            "every cannot be combined with when: write repeat instead of every, or leave when out",
        ),
        Rule(
            "self.action == 'kill' || (!has(self.every) && self.signal == 'KILL')",
            "signal and every belong to action: kill: write that, or leave them out",
        ),
        Rule(
            "self.action != 'killChild' || "
            "!(has(self.when) || has(self.restartAfter) || (has(self.target) && self.target.follow))",
            "killChild acts once and at once, and only the program can replace its child: leave when, "
            "restartAfter and follow out",
        ),
        Rule(
            "!has(self.restartAfter) || self.action == 'kill' || "
            f"!self.restartAfter.matches('{get_cel_pattern()}') || duration(self.restartAfter) > "
            "duration('0s')",
            "a pause must last: write a restartAfter of more than 0s, or leave it out",
        ),
        Rule(
            _compare_restart_after("duration", "<="),
            "restartAfter must be at most duration, with which every fault ends: write a longer duration",
        ),
        Rule(
            f"!has(self.every) || {_compare_restart_after('every', '<')}",
            "restartAfter must be shorter than every, or there is nobody to kill: write a longer every",
        ),
        Rule(
            "!has(self.waitForNextHolder) || (self.action == 'pause' && has(self.when))",
            "waitForNextHolder belongs to a pause before a write: write action: pause and when: beforeWrite, "
            "or leave it out",
        ),
        Rule(
            f"!has(self.waitForNextHolder) || !self.waitForNextHolder.matches('{get_cel_pattern()}') || "
            f"duration(self.waitForNextHolder) <= duration('{MAX_WAIT_FOR_NEXT_HOLDER}')",
            f"waitForNextHolder must be at most {MAX_WAIT_FOR_NEXT_HOLDER}: write a longer duration instead",
        ),
    )

    @property
    def follows(self) -> bool:
        """Whether the targets must be chosen again during the fault: to follow a role, kill again or allow a
        restart.
        """
        return super().follows or self.every is not None or self.restart_after is not None

    @property
    def keeps_down(self) -> bool:
        """Whether the successor of a killed container is paused until the heal."""
        return self.every is None and self.restart_after is None

    @property
    def down_until_heal(self) -> bool:
        """Whether a killed member does not run again before the fault ends."""
        return self.keeps_down or (
            self.restart_after is not None and self.restart_after.ms >= self.duration.ms
        )

    @property
    def restart_cause(self) -> str:
        """The likely cause of a restart after a child process was killed. Empty for the other actions."""
        return "its program probably exits when it loses a worker" if self.action == "killChild" else ""

    @property
    def lasts(self) -> Duration:
        """The time from injection to heal. A pause ends early if `restartAfter` resumes its member."""
        return self.restart_after or self.duration if self.action == "pause" else self.duration


class Victim(Model):
    """A member and the container to kill."""

    name: StatusName = Field(description="The member's pod.")
    container: str = Field(max_length=253, description="The ID of the container.")
    node: str | None = Field(default=None, max_length=253, description="Where the container ran.")


class ChildVictim(Model):
    """A member and the child process to kill."""

    name: StatusName = Field(description="The member's pod.")
    process: str = Field(max_length=253, description="Its name, and its ID in the container.")
    pid: int = Field(description="Its ID on the node.")
    start_ticks: int = Field(description="Its start time, in clock ticks since the node's boot.")


class ProcessFaultStatus(ContainerStatus):
    """The affected members."""

    killed: Annotated[list[Victim], Field(max_length=16)] = Field(
        default_factory=list, description="For kill: the containers that it ends."
    )
    killed_at: Time | None = Field(default=None, description="When the latest kill was ordered.")
    children: Annotated[list[ChildVictim], Field(max_length=16)] = Field(
        default_factory=list, description="For killChild: the processes that it ends."
    )


class ProcessFault(FaultResource):
    """Members are paused for a while, or killed."""

    kind_name: ClassVar[str] = "ProcessFault"
    plural: ClassVar[str] = "processfaults"
    short_names: ClassVar[tuple[str, ...]] = ("procfault",)
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Action", ".spec.action"),
        CHOSEN,
        *FaultResource.columns,
    )

    spec: ProcessFaultSpec
    status: ProcessFaultStatus = Field(default_factory=ProcessFaultStatus)

    @property
    def refutation(self) -> str:
        """The evidence that another container of a target kept serving, or an empty string."""
        done = "killed" if self.spec.action == "kill" else "paused"
        return self.status.still_serving.describe(done) if self.status.still_serving else ""
