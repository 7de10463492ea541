"""DiskFault: members' disks are slow or full, fail, lose unsynced writes or corrupt files."""

from collections.abc import Mapping
from typing import Annotated, ClassVar, Final, Literal

from msgspec.structs import asdict
from pydantic import Field

from faultlab.contract.power_failure import FileLeftAlone, PowerFailure
from faultlab.text import format_count
from faultlab_chaos.contract.wire import MAX_DAMAGE, MAX_UNFOLLOWED, InjectionState, UnfollowedReason
from faultlab_operator.faults.resource import CHOSEN, FaultResource
from faultlab_operator.faults.traced.counters import TOLERANCE, CountedFault, CountedStatus
from faultlab_operator.faults.traced.failpoints import TriggeredSpec
from faultlab_operator.resources.base import Column, Model, Rule, StatusName, pattern_field
from faultlab_operator.resources.duration import Duration, get_cel_pattern

TOLERANCE_MS: Final = 2
MAX_LISTED_FILES: Final = 128

CallName = Literal["fsync", "write", "read"]
FilePattern = Annotated[
    str,
    pattern_field("^/[ -~]*$", "write an absolute path in the container, such as /data or /data/*.log", 255),
]


def _make_duration_rule(field: str, minimum: str) -> Rule:
    """Returns the CEL rule that a duration field is between `minimum` and one hour."""
    return Rule(
        f"!has(self.{field}) || !self.{field}.matches('{get_cel_pattern()}') || "
        f"(duration(self.{field}) >= duration('{minimum}') && duration(self.{field}) <= duration('1h'))",
        f"{field} must be from {minimum} to 1h: write for example {field}: 200ms",
    )


class DiskAction(Model):
    """What goes wrong: exactly one of these."""

    slow: Duration | None = Field(default=None, description="Each call takes this much longer.")
    error: Literal["EIO", "ENOSPC", "EDQUOT", "EROFS", "EACCES"] | None = Field(
        default=None, description="Each call fails with this error."
    )
    full: bool = Field(default=False, description="Every write fails with ENOSPC. No real space is used.")
    lose_unsynced: bool = Field(
        default=False,
        description="A crash during the fault acts like a power failure: writes that were not synced are "
        "lost. The crash itself comes from a fault that kills.",
    )
    flip_bits: int | None = Field(
        default=None, ge=1, le=64, description="Flips this many bits in the files that `path` names."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "(has(self.slow) ? 1 : 0) + (has(self.error) ? 1 : 0) + (self.full ? 1 : 0) + "
            "(self.loseUnsynced ? 1 : 0) + (has(self.flipBits) ? 1 : 0) == 1",
            "write one of slow: 200ms, error: EIO, full: true, loseUnsynced: true and flipBits: 1",
        ),
        _make_duration_rule("slow", "1ms"),
    )


class DiskFaultSpec(TriggeredSpec):
    """Whose files are affected, and how."""

    first: ClassVar[tuple[str, ...]] = ("selector", "target", "action")

    action: DiskAction
    # Not `on`: YAML 1.1, which kubectl reads, takes that key for the boolean true.
    calls: list[CallName] | None = Field(
        default=None,
        min_length=1,
        max_length=3,
        description="For slow and error: the affected calls; [fsync] by default, which includes fdatasync "
        "and synchronous writes.",
    )
    path: FilePattern | None = Field(
        default=None,
        description="A file, directory or shell pattern in the container; all files by default. Links are "
        "resolved, and * also matches /.",
    )
    exclude: list[FilePattern] | None = Field(
        default=None,
        max_length=16,
        description="For loseUnsynced: files that hold no data of their own, such as a mapped index or a "
        "text log, written like `path`. They lose nothing, and do not make a run Inconclusive.",
    )
    percent: int | None = Field(
        default=None,
        ge=1,
        le=100,
        description="For slow and error: the share of affected calls; all by default.",
    )
    every: Duration | None = Field(
        default=None, description="For flipBits: repeat at this interval until the fault ends."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *TriggeredSpec.rules,
        Rule(
            "has(self.action.slow) || has(self.action.error) || !(has(self.calls) || has(self.percent))",
            "calls and percent belong to the actions slow and error: write one of those, or leave them out",
        ),
        Rule(
            "!has(self.action.flipBits) || has(self.path)",
            "flipped bits stay, so flipBits needs the files named: write for example path: /data/*.log",
        ),
        Rule(
            "!has(self.every) || has(self.action.flipBits)",
            "every belongs to the action flipBits: write that, or leave every out",
        ),
        Rule(
            "!has(self.exclude) || self.action.loseUnsynced",
            "exclude belongs to the action loseUnsynced: write that, or leave exclude out",
        ),
        Rule("!has(self.path) || !self.path.contains('..')", "write a path without .., such as /data"),
        _make_duration_rule("every", "100ms"),
    )

    @property
    def affected_calls(self) -> tuple[CallName, ...]:
        """The kinds of file call to affect: `write` for a full disk, else `calls`, by default `fsync`."""
        return ("write",) if self.action.full else tuple(dict.fromkeys(self.calls or ("fsync",)))

    @property
    def error(self) -> str | None:
        """The name of the errno that calls fail with (ENOSPC for a full disk), or None if none fail."""
        return "ENOSPC" if self.action.full else self.action.error

    @property
    def restart_cause(self) -> str:
        """The likely cause of a restart under errors or flipped bits; empty for the other actions."""
        return "it probably exited because of the disk errors" if self.error or self.action.flip_bits else ""


class FileDamage(Model):
    """A flipped bit, or the writes that one file lost at one crash."""

    member: StatusName = Field(description="The member whose file it is.")
    series: int = Field(description="The measurement that it belongs to.")
    path: str = Field(max_length=255, description="The file's path.")
    offset: int = Field(description="The first affected byte.")
    bit: int | None = Field(default=None, description="The flipped bit; 0 is the lowest.")
    lost_bytes: int | None = Field(default=None, description="How many bytes of unsynced writes were lost.")


class UnfollowedFile(Model):
    """A file that loseUnsynced left alone, although it may hold data."""

    member: StatusName = Field(description="The member whose file it is.")
    path: str = Field(max_length=255, description="The file's path.")
    reason: UnfollowedReason = Field(
        description="The file has a writable shared mapping, io_uring may write or sync it, the agent "
        "may not read it, or it was written on a volume outside `path`."
    )


class DiskFaultStatus(CountedStatus):
    """The affected members, the measurements and the lasting damage."""

    damage: list[FileDamage] = Field(
        default_factory=list,
        max_length=MAX_DAMAGE,
        description=f"The first {MAX_DAMAGE} changes to files that remain after the heal.",
    )
    dropped_bytes: int | None = Field(
        default=None, description="For loseUnsynced, after a crash: the unsynced bytes that all members lost."
    )
    unfollowed: list[UnfollowedFile] = Field(
        default_factory=list,
        max_length=MAX_LISTED_FILES,
        description=f"For loseUnsynced: the first {MAX_UNFOLLOWED} files of each member whose writes the lab "
        "cannot follow.",
    )

    def list_unfollowed(self, member: str) -> list[UnfollowedFile]:
        """Returns the member's files whose unsynced writes the lab cannot follow."""
        return [file for file in self.unfollowed if file.member == member]

    def record(self, state: InjectionState) -> None:
        """Adds an injection's counters, newly damaged files and unfollowed files to the status, up to their
        limits. After a crash, also updates `dropped_bytes`.
        """
        super().record(state)
        member = state.pod.name
        series = state.series
        listed = sum((damage.member, damage.series) == (member, series) for damage in self.damage)
        new = [FileDamage(member=member, series=series, **asdict(damage)) for damage in state.damage[listed:]]
        self.damage = [*self.damage, *new][:MAX_DAMAGE]

        counters = [measurement.counters for measurement in self.measurements]
        if any(counts.get("crashes") for counts in counters):
            self.dropped_bytes = int(sum(counts.get("lostBytes", 0) for counts in counters))
        for file in state.unfollowed:
            known_paths = [known.path for known in self.list_unfollowed(member)]
            has_room = len(known_paths) < MAX_UNFOLLOWED and len(self.unfollowed) < MAX_LISTED_FILES
            if has_room and file.path not in known_paths:
                self.unfollowed = [*self.unfollowed, UnfollowedFile(member=member, **asdict(file))]


class DiskFault(CountedFault):
    """Members' disks are slow or full, fail, lose unsynced writes or corrupt files."""

    kind_name: ClassVar[str] = "DiskFault"
    plural: ClassVar[str] = "diskfaults"
    short_names: ClassVar[tuple[str, ...]] = ("dskfault",)
    columns: ClassVar[tuple[Column, ...]] = (CHOSEN, *FaultResource.columns)

    spec: DiskFaultSpec
    status: DiskFaultStatus = Field(default_factory=DiskFaultStatus)

    @property
    def power_failures(self) -> tuple[PowerFailure, ...]:
        """What `loseUnsynced` did to each measured member; empty for the other actions."""
        if not self.spec.action.lose_unsynced:
            return ()
        return tuple(
            map(
                self._make_power_failure,
                sorted({measurement.member for measurement in self.status.measurements}),
            )
        )

    def _make_power_failure(self, member: str) -> PowerFailure:
        """Sums up a member's crashes, lost writes and unfollowed files from its counters."""
        totals = self.status.sum_counters(member)
        return PowerFailure(
            pod=member,
            crashes=int(totals["crashes"]),
            dropped_writes=int(totals["lostWrites"]),
            dropped_bytes=int(totals["lostBytes"]),
            unfollowed=tuple(
                FileLeftAlone(file.path, file.reason) for file in self.status.list_unfollowed(member)
            ),
        )

    def describe(self, member: str) -> str:
        """Describes the measured effect on a member, and names a file whose writes cannot be followed."""
        files = self.status.list_unfollowed(member)
        if not files:
            return super().describe(member)
        others = " and other files" if len(files) > 1 else ""
        return f"{super().describe(member)}, but the lab cannot follow the writes to {files[0].path}{others}"

    def summarize(self, totals: Mapping[str, float]) -> str:
        """Formats the fault's effect from the summed counters, such as "3 bits flipped"."""
        action = self.spec.action

        def count(name: str, singular: str, plural: str = "") -> str:
            return format_count(int(totals[name]), singular, plural)

        if action.flip_bits:
            return f"{count('flippedBits', 'bit')} flipped"
        if action.lose_unsynced:
            if not totals["crashes"]:
                return f"{count('writes', 'write')} and no crash, so nothing lost"
            lost = f"{count('lostWrites', 'unsynced write')} ({count('lostBytes', 'byte')})"
            return f"{lost} lost in {count('crashes', 'crash', 'crashes')}"
        calls = f"{totals['affected']:,.0f} of {count('calls', '/'.join(self.spec.affected_calls) + ' call')}"
        if action.slow is None:
            return f"{calls} failed with {self.spec.error}"
        if not totals["delays"]:
            return f"{calls} held, and none completed"
        mean_ms = 1000 * totals["delaySeconds"] / totals["delays"]
        deviates = abs(mean_ms - action.slow.ms) > max(TOLERANCE * action.slow.ms, TOLERANCE_MS)
        deviation = f" instead of {action.slow}" if deviates else ""
        return f"{calls} delayed by {mean_ms:.1f} ms on average{deviation}"
