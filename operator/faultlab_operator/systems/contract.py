"""What the operator's general rooms ask of a system: all that they know of one."""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, Protocol, TypeVar

from faultlab.contract.member import PeerAddress
from faultlab.contract.observatory import Holds, Spread
from faultlab.contract.run import CheckRecord, HeatMap, MemberView, PartRecord, RunEvent, TableRecord
from faultlab.history.events import Event
from faultlab.history.operations import Operation
from faultlab_operator.resources.base import Resource

if TYPE_CHECKING:
    # The tables of kinds rest on this module, and these rest on those tables.
    from faultlab_operator.core import Key
    from faultlab_operator.services import Services

KEY_VALUE_PROTOCOLS = frozenset({"faultlab", "sharded", "redis", "etcd"})
"""The values of `System.speaks` for which the page can read and write a key."""


ResourceT = TypeVar("ResourceT", bound=Resource)


class SystemReconciler(Protocol):
    """A `Reconciler` of one kind of system, and what it does besides."""

    async def reconcile(self, key: "Key") -> float | None:
        """See `core.Reconciler`."""

    async def run(self) -> None:
        """Works in the background until cancelled; if it ends by itself, so does the operator."""


Finding = tuple[str, list[RunEvent]]
"""What is wrong, in one sentence, and the events that prove it."""

Judge = Callable[[Sequence[Event], str], CheckRecord]
"""Holds a history against one of the checker's models."""


class MembersCheck(NamedTuple):
    """What a system promises at all times, held against its members' own events in every run. A promise that
    was broken is proof, also in a run that does not count otherwise."""

    meaning: str
    """In words for people."""
    run: Callable[[Sequence[RunEvent]], tuple[int, Finding | None]]
    """How many events could have broken it, and what did."""
    anomaly: str | None = None
    """The name by which a scenario may expect it to be broken."""
    again: Callable[[Sequence[Event], Judge], CheckRecord] | None = None
    """Answers the same question by the history that members wrote. Where the two answers differ, one of those
    who gave them is wrong, and nothing is known. An `unknown` with operations allows for both answers: then
    the members' events decide."""
    idle: str = ""
    """What is said where nothing happened that could have broken it, as may well be in a good run; there it
    is left out unless a scenario expects it. Empty: every run has something."""


class Place(NamedTuple):
    """What a member is for in its system, for as long as the system is."""

    role: str
    part: str | None = None
    """One of `System.parts`; None for a member that is there for all of them."""


class SystemRun(NamedTuple):
    """What a run's record has of one system."""

    settings: Mapping[str, Any]
    """The system's spec as it ran."""
    parts: tuple[str, ...]
    """See `System.parts`."""
    expect: Sequence[Mapping[str, str]]
    """As in the scenario's spec."""
    faults: Sequence[tuple[int, int]]
    """From the earliest moment at which each can have acted until its heal, on the history's clock (ns)."""
    events: Sequence[RunEvent]
    """Of its members."""
    operations: Sequence[Operation]
    """Of the run's history, in the order of their beginning."""
    targets: Sequence[Collection[str]] = ()
    """For each of `faults`, the members that it cut off, paused or killed."""


class MembersMeasure(NamedTuple):
    """A number that a system's members tell of a run. A scenario may say how large it may be, in the end:
    `{check: NAME, atMost: "1.25"}`."""

    meaning: str
    """In words for people, as the question that a bound answers."""
    take: Callable[[SystemRun], tuple[float | None, str]]
    """The number, None where it cannot be stated, and how it came about. Pure."""
    of_load: bool = True
    """Whether it takes a scenario's load to tell it."""


class Sentence(NamedTuple):
    """A sentence of a run's story, with the moment by which it is sorted."""

    time_ns: int
    """On the history's clock."""
    text: str


class Account(NamedTuple):
    """What a system has to say of a run for people, beside what can be told of any."""

    parts: tuple[PartRecord, ...] = ()
    story: tuple[str, ...] = ()
    """Sentences for somebody who does not know the system. They have no time, and follow all that have."""
    heat_maps: tuple[HeatMap, ...] = ()
    """How much of something there was where and when: for the report, and to compare with other runs."""
    tables: tuple[TableRecord, ...] = ()
    """Numbers of the system's own, for terminal and report."""
    timed: tuple[Sentence, ...] = ()
    """Merged by time with the sentences about faults and leaders."""
    headline: tuple[str, ...] = ()
    """What matters most, in one or two sentences. A single one follows the sentence about the fault."""
    failover: tuple[float | None, str] | None = None
    """With many leaders: the failover in ms (None if there was none), and how it was measured."""


class System(NamedTuple, Generic[ResourceT]):
    """One kind of system: a folder beside this module, and a line in `SYSTEMS`."""

    resource: type[ResourceT]
    """Its custom resource. The system serves once the condition Ready is true."""
    reconciler: Callable[["Services"], SystemReconciler]
    """Made once, when the operator begins to serve. It tells the members' hub whom to follow."""
    members: Callable[[Mapping[str, Any]], tuple[str, ...]]
    """The names of the members, which are their pods', that a manifest asks for, in order. The manifest is
    as on the wire: it may be part of a Scenario, or one that the resource's model refuses."""
    doors: Callable[[ResourceT], tuple[PeerAddress, ...]]
    """Where a load reaches the system."""
    speaks: Callable[[ResourceT], str] = lambda _: "faultlab"
    """What clients speak there, see `LoadConfig.speaks`."""
    histories: Callable[[Mapping[str, Any]], tuple[str, ...]] | None = None
    """Of the members that a manifest asks for, those that write a history by themselves; their pods serve on
    LOCUST_PORT what a load pod does. With such a system a scenario needs no load. None: no member does."""
    parts: Callable[[Mapping[str, Any]], tuple[str, ...]] = lambda _: ()
    """The things that a manifest asks for side by side, by the names that `Expectation.of` may have. Each is
    held by itself to what the system promises. In histories a part is the key."""
    part: Callable[[RunEvent], str | None] = lambda _: None
    """Which of them an event is about."""
    roles: tuple[str, ...] = ()
    """Of members, beside who leads and who follows: faults may aim by them."""
    places: Callable[[Mapping[str, Any]], Mapping[str, Place]] = lambda _: {}
    """By member, which of `roles` and of `parts` is its, in the order of `members`."""
    account: Callable[[SystemRun], Account] = lambda _: Account()
    """Pure."""
    selects: Callable[[Mapping[str, Any], Mapping[str, Any]], bool] | None = None
    """Whether a manifest means a Pod, or the pods of a StatefulSet, that the lab did not make, both as on the
    wire; such objects are watched as the lab's own are. None: all members are the lab's own."""
    login: Callable[[ResourceT], str | None] = lambda _: None
    """The Secret with the keys `username` and `password` for loads that name none; None: nobody logs in."""
    checks: Mapping[str, MembersCheck] = {}
    """By name."""
    measures: Mapping[str, MembersMeasure] = {}
    """By name."""
    weak_reads: Callable[[Mapping[str, Any]], str] = lambda spec: (
        "reads: stale" if spec.get("reads") == "stale" else ""
    )
    """The setting by which reads may be stale, as a spec on the wire has it; empty where they must not."""
    voters: Callable[[Sequence[str], Mapping[str, Any]], Sequence[str]] = lambda members, _: members
    """Of the members, those whose majority it takes to decide anything, by the system's spec as on the wire;
    nobody where it takes none."""
    shows: Callable[[str, int, Mapping[str, MemberView]], tuple[Holds | Spread, ...]] = lambda *_: ()
    """What the lab's page shows of a system beside its members: given its id there, the time, and what the
    members say. Pure."""
    showed: Callable[[str, int, RunEvent], Holds | Spread | None] = lambda *_: None
    """The same of a past run, as far as an event of a member tells it."""
    leader_title: str = "leader"
    """What sentences call the member that reports `LeaderElected`, if it does not lead the whole system."""
