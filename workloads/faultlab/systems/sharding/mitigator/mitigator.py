"""Finds hot spots and says what to do about them. It does nothing itself: `observe` decides as `act` does.

Call `evaluate` once or twice a second with the latest sample of every node that is alive. A node becomes a
hot spot with `hot_at` times the mean, if that lasts, and is treated until it is below `cool_at`; each call
yields at most one action. What was decided is counted as done until the samples show it.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from faultlab.contract.sharding import Cure, Mitigation

from ..placement.shard_map import ShardMap
from .choice import choose, regret
from .contract import Action, Decision, HotSpot, LeadElsewhere, MoveShard, NodeSample, SetReaders
from .cures import Proposal
from .detect import explain, hot_spots
from .normal import Normal
from .orders import LAPSES_S, OBSERVED_S, Orders
from .picture import Picture
from .restraint import Restraint

LASTS_S = 1.0
"""How long a node must be hot before it counts as a hot spot."""
CLEAR_S = 1.5
"""The delay before acting, so that the samples show the cause."""
MIN_MEASURABLE_RELIEF = 0.2
"""Relative to the mean load: a predicted relief of this size must show in the samples."""
HOPELESS_S = 3.0
"""How long no action must be available before that is reported; repeated every REPEAT_NOTICE_S."""
REPEAT_NOTICE_S = 60.0


@dataclass
class _Case:
    """One hot node, and what was tried."""

    found: HotSpot
    """The hot spot as first reported. What makes most of the heat may change while it is being cured."""
    spot: HotSpot
    since_s: float
    heat: float
    """When the first of the cures was chosen that are not judged yet."""
    promised: float = 0.0
    """By so much these were to make it cooler."""
    cures: set[Cure] = field(default_factory=set)
    actions: list[Action] = field(default_factory=list)
    waits: bool = False
    """The remaining heat is unknown until these take effect."""
    stuck_s: float | None = None
    """Since when there is nothing to do."""
    reported_s: float | None = None
    """When that was last reported."""


class Mitigator:
    """One store's mitigator. The caller may set `settings` and `readers` at any time."""

    def __init__(self, settings: Mitigation, *, readers: int = 0) -> None:
        self.settings = settings
        self.readers = readers
        """How many followers of each shard answer reads in any case."""
        self._orders = Orders()
        self._restraint = Restraint()
        self._normal = Normal()
        self._hot_since_s: dict[str, float] = {}
        self._cases: dict[str, _Case] = {}

    @property
    def hot_spots(self) -> tuple[HotSpot, ...]:
        """Returns the current hot spots, hottest first. One keeps its kind and its name until it is over."""
        cases = sorted(self._cases.values(), key=lambda case: -case.spot.heat)
        return tuple(case.found._replace(heat=case.spot.heat) for case in cases)

    def evaluate(self, now_s: float, shard_map: ShardMap, samples: Iterable[NodeSample]) -> list[Decision]:
        """Evaluates the samples and returns the decisions to take now. Mostly nothing."""
        if self.settings.mode == "off":
            self._cases.clear()
            return []
        picture = Picture(shard_map, samples)
        lapses_s = LAPSES_S if self.settings.mode == "act" else OBSERVED_S
        for shard, new in self._orders.follow(now_s, picture, lapses_s):
            self._normal.learn(shard, new)
        self._find(now_s, picture)
        self._judge(now_s)
        decisions = []
        for case in sorted(self._cases.values(), key=lambda case: -case.spot.heat):
            decision = self._treat(now_s, picture, case)
            if decision is not None:
                decisions.append(decision)
                if decision.action is not None:
                    break
        return decisions or self._undo(now_s, picture)

    def _find(self, now_s: float, picture: Picture) -> None:
        """Updates which nodes are hot."""
        hot = {spot.node: spot for spot in hot_spots(picture, self.settings.hot_at)}
        self._hot_since_s = {node: self._hot_since_s.get(node, now_s) for node in hot}
        for node, spot in hot.items():
            if node not in self._cases and now_s - self._hot_since_s[node] >= LASTS_S:
                self._cases[node] = _Case(spot, spot, self._hot_since_s[node], spot.heat)
        for node, case in list(self._cases.items()):
            if node in picture.seen and picture.is_hot(node, picture.seen[node], self.settings.cool_at):
                case.spot = explain(picture, node)
            else:
                del self._cases[node]

    def _judge(self, now_s: float) -> None:
        """Checks whether a cure helped, once all its orders show in the samples."""
        for node, case in self._cases.items():
            if self._orders.has(case.actions):
                continue
            if case.promised >= MIN_MEASURABLE_RELIEF and not any(
                each in self._orders.lapsed for each in case.actions
            ):
                helped = case.heat - case.spot.heat > case.promised / 3
                self._restraint.learn(node, case.cures, helped, now_s)
            case.heat, case.promised, case.cures, case.actions = case.spot.heat, 0.0, set(), []

    def _treat(self, now_s: float, picture: Picture, case: _Case) -> Decision | None:
        spot, node, settings = case.spot, case.spot.node, self.settings
        if now_s - case.since_s < CLEAR_S or (case.waits and case.actions):
            return None
        if not picture.is_hot(node, picture.expected[node], settings.cool_at):
            return None

        def may(proposal: Proposal) -> bool:
            return not self._restraint.is_barred(node, proposal.cure, now_s) and self._restraint.may(
                proposal.action, now_s, settings.moves_per_minute
            )

        chosen = choose(spot, picture, settings, may)
        if chosen is None:
            return self._regret(now_s, picture, case)
        proposal = chosen.proposal
        self._decide(now_s, picture, proposal.action, dict(proposal.shift), proposal.shows_after_s)
        case.stuck_s = None
        case.promised += chosen.relief
        case.cures.add(proposal.cure)
        case.actions.append(proposal.action)
        case.waits = proposal.cure not in ("move", "split")
        return Decision(spot, proposal.cure, proposal.action, chosen.what)

    def _regret(self, now_s: float, picture: Picture, case: _Case) -> Decision | None:
        """Reports that nothing can be done, unless something is under way."""
        spot, settings = case.spot, self.settings
        case.stuck_s = now_s if case.stuck_s is None else case.stuck_s
        if (
            now_s - case.stuck_s < HOPELESS_S
            or spot.heat < settings.hot_at
            or case.actions
            or (case.reported_s is not None and now_s - case.reported_s < REPEAT_NOTICE_S)
            or not self._restraint.has_moves_left(now_s, settings.moves_per_minute)
        ):
            return None
        case.reported_s = now_s
        return Decision(spot, None, None, regret(spot, picture, settings))

    def _undo(self, now_s: float, picture: Picture) -> list[Decision]:
        """Back to normal, one thing at a time, and nothing that would be a reversal."""
        idle = self._normal.evaluate(now_s, picture, self.settings.cool_at, self.readers)
        for each in () if self._cases else idle:
            if self._restraint.takes_back(each.action, now_s):
                continue
            if self._restraint.may(each.action, now_s, self.settings.moves_per_minute):
                self._decide(now_s, picture, each.action, each.shift)
                return [Decision(None, None, each.action, each.what)]
        return []

    def _decide(
        self,
        now_s: float,
        picture: Picture,
        action: Action,
        shift: dict[str, float],
        shows_after_s: float = 0.0,
    ) -> None:
        before: str | int | None = None
        if isinstance(action, LeadElsewhere | MoveShard):
            before = picture.leaders.get(action.shard)
        elif isinstance(action, SetReaders):
            before = picture.map.shards[action.shard].readers
        self._restraint.did(action, now_s, before)
        self._orders.give(action, shift, now_s, shows_after_s)
        picture.expect(shift)
