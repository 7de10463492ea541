"""Reports a member's events to the lab, including the checkpoints used to compare members."""

from typing import Any, Final

import msgspec

from faultlab.contract.facts.common import Campaign
from faultlab.contract.member import MemberEvent, Weight
from faultlab.runtime.clock import Clock
from faultlab.runtime.events import EventRing
from faultlab.systems.raft.core.configuration import Configuration, name_of
from faultlab.systems.raft.core.messages import SnapshotMeta
from faultlab.systems.raft.core.ready import CoreEvent
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.text import join_names, pluralize

MIN_STRIDE = 64
MAX_STRIDE = 65_536
_MIN_INTERVAL_NS = 50_000_000
_MAX_INTERVAL_NS = 500_000_000

_TEMPLATES: Final[dict[str, tuple[Weight, str]]] = {
    "Started": ("detail", "started"),
    "RoleChanged": ("detail", "is now {role}{of} in term {term}"),
    "LeaderLost": ("news", "lost the leader{of}"),
    "ElectionStarted": ("news", "runs for leader{of} in term {term}"),
    "LeaderElected": ("news", "was elected leader{of} in term {term}"),
    "LeaderKnown": ("detail", "follows {leader} as leader{of} in term {term}"),
    "Applied": ("checkpoint", "has applied the log{of} up to index {index}"),
    "ConfigurationChanged": ("news", "has a new member list{of}"),
    "SnapshotTaken": ("detail", "has a snapshot{of} up to index {index}"),
    "SnapshotInstalled": ("news", "was far behind, and caught up from a snapshot{of}"),
    "SnapshotRefused": ("news", "refused a damaged snapshot{of} from {leader}"),
    "LeadershipTransfer": ("news", "hands the leadership{of} over to {leader}"),
    "InvariantViolated": ("alarm", "detected a broken invariant{of}"),
}
"""The weight and message template of each event type. `{of}` names the group, if the member has several."""
_TEMPLATES_BY_DETAIL: Final[dict[tuple[str, str | None], str]] = {
    ("ElectionStarted", "preVote"): "asks whether it could become leader{of} in term {term}",
    ("ElectionStarted", "vote"): _TEMPLATES["ElectionStarted"][1],
    (
        "ElectionStarted",
        "transfer",
    ): "runs for leader{of} in term {term}, because the old leader is handing over",
    ("LeadershipTransfer", "begun"): _TEMPLATES["LeadershipTransfer"][1],
    ("LeadershipTransfer", "given up"): "gave up handing the leadership{of} over to {leader}",
}
"""The templates for details that would mean nothing to a reader. Other details follow in parentheses."""
_STEP_DOWN_TEMPLATES: Final[dict[str, tuple[Weight, str]]] = {
    "LeaderLost": ("news", "stepped down as leader{of} ({detail})"),
    "RoleChanged": ("news", "stepped down as leader{of}, because another member is in term {term}"),
}
"""The templates used when the event ends this member's own leadership."""


class EventReporter:
    """Records a member's events as `MemberEvent`s.

    `Applied` checkpoints are emitted at indexes that are multiples of a stride, never by time, so that all
    members report the same indexes. The stride doubles if checkpoints are less than 50 ms apart, and halves
    if they are more than 500 ms apart. It is always a power of two, so members with different strides share
    the multiples of the larger one.
    """

    def __init__(self, member: str, clock: Clock, tick_s: float, incarnation: str, group: str = "") -> None:
        """`incarnation` distinguishes this process from others of the same member.

        `group` names the Raft group in messages, such as "the directory".
        """
        self._member = member
        self._of_group = f" of {group}" if group else ""
        self._tick_s = tick_s
        self._clock = clock
        self.incarnation = incarnation
        self.events: EventRing[MemberEvent] = EventRing()
        self.stride = MIN_STRIDE
        self._last_checkpoint_ns = 0
        self._leads = False
        """Whether this member was elected and has not reported stepping down since."""

    def report_start(self, term: int, detail: str) -> None:
        """Records the Started event, with the term in which the member starts."""
        self._add("Started", term, detail=detail)

    def report_core_event(self, event: CoreEvent) -> None:
        """Records a core event, with ids as names and ticks as ms. A leader's stepping down is notable."""
        detail = event.detail
        if event.ticks is not None:
            detail = f"{detail} for {event.ticks * self._tick_s * 1000:.0f} ms"
        template = _STEP_DOWN_TEMPLATES.get(event.type) if self._leads else None
        self._leads = event.type == "LeaderElected" or (self._leads and template is None)
        if (event.type, detail) in _TEMPLATES_BY_DETAIL:
            template = ("news", _TEMPLATES_BY_DETAIL[event.type, detail])
        elif event.configuration is not None:
            # Every member reports the same change, so only the leader's report is news.
            template = ("news" if self._leads else "detail", _choose_members_template(event.configuration))
        campaign = Campaign(event.detail) if event.type == "ElectionStarted" and event.detail else None
        self._add(
            event.type,
            event.term,
            template,
            role=event.role,
            leader=None if event.leader is None else name_of(event.leader),
            index=event.index,
            detail=detail,
            facts=None if campaign is None else campaign.as_json(),
        )

    def report_snapshot(self, meta: SnapshotMeta, detail: str) -> None:
        """Adds a SnapshotTaken event for a snapshot that has become durable."""
        self._add("SnapshotTaken", meta.term, index=meta.index, detail=detail)

    def report_checkpoint(self, store: KeyValueStore) -> None:
        """Adds an Applied event with the store's digest.

        Doubles `stride` if checkpoints come too often, and halves it if they are too rare. Call it at each
        index that is a multiple of `stride`.
        """
        now_ns = self._clock.monotonic_ns()
        since_ns = now_ns - self._last_checkpoint_ns
        self._last_checkpoint_ns = now_ns
        self._add("Applied", store.applied_term, index=store.applied_index, digest=store.digest())
        if since_ns < _MIN_INTERVAL_NS:
            self.stride = min(2 * self.stride, MAX_STRIDE)
        elif since_ns > _MAX_INTERVAL_NS:
            self.stride = max(self.stride // 2, MIN_STRIDE)

    def _add(self, kind: str, term: int, override: tuple[Weight, str] | None = None, **fields: Any) -> None:
        """Adds an event with its kind's weight and message template, unless `override` gives others."""
        weight, template = override or _TEMPLATES[kind]
        if override is None and fields.get("detail"):
            template += " ({detail})"
        self.events.add(
            MemberEvent(
                id=self.events.next_id,
                member=self._member,
                type=kind,
                term=term,
                wall_time=self._clock.wall_time(),
                monotonic_ns=self._clock.monotonic_ns(),
                incarnation=self.incarnation,
                message=f"{self._member} {template.format(term=term, of=self._of_group, **fields)}",
                weight=weight,
                **fields,
            )
        )


def _choose_members_template(configuration: Configuration) -> str:
    """Returns the message template for a change to this configuration."""
    verb = "begins to change" if configuration.joint else "has set"
    template = f"{verb} the voters{{of}} to {join_names(map(name_of, configuration.voters))}"
    learners = [name_of(learner) for learner in configuration.learners]
    if learners:
        template += (
            f"; {join_names(learners)} {pluralize(len(learners), 'catches', 'catch')} up without a vote"
        )
    return template


def format_event(event: CoreEvent) -> str:
    """Formats an event as a log line."""
    fields = msgspec.structs.asdict(event)
    kind = fields.pop("type")
    del fields["configuration"]
    return " ".join([kind, *(f"{key}={value}" for key, value in fields.items() if value is not None)])
