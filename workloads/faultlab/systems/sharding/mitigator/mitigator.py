"""Detects hot nodes and decides how to relieve them.

A node's *heat* is its load divided by the mean load of all nodes. Once or twice a second the directory's
leader calls `Mitigator.evaluate`, which takes these steps:

1. Measure. Combine the latest sample of every live node into a `LoadSnapshot`. Samples lag by some seconds,
   so add the expected effect of recent actions. Otherwise the same load would be mitigated twice.
2. Detect. A node becomes a hot spot once its heat has been at least `hot_at` for `MIN_HOT_DURATION_S`, and
   remains a hot spot until its heat falls below `cool_at`. The cause is one key, sequential new keys, one
   shard, or the node's overall load (detect.py).
3. Check earlier actions. Once the samples show their effect, compare the actual relief with the expected
   relief. A mitigation that did not help a node is not tried there again for a while.
4. Mitigate, hottest node first. The strategies that fit the cause propose actions, such as moving a shard or
   caching a key. Of the proposals that the settings and the `RateLimiter` allow, the one with the lowest cost
   for its relief wins (choice.py). If there is none for some time, explain why.
5. Revert. While no node is hot, undo a mitigation that is no longer needed (reverter.py).

Each call decides at most one action. The mitigator only returns decisions: the caller applies them if the
setting `mode` is "act", and merely reports them if it is "observe". The caller also withdraws the rules that
new settings forbid (policy.py).
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from faultlab.contract.sharding import Mitigation, MitigationKind

from ..placement.shard_map import ShardMap
from .choice import choose_mitigation, explain_no_action, explain_refusal
from .contract import (
    Action,
    Decision,
    DropRule,
    HotSpot,
    MoveShard,
    NodeSample,
    SetReaders,
    TransferLeadership,
)
from .detect import diagnose, find_hot_spots
from .load_snapshot import LoadSnapshot
from .pending_actions import ACTION_TIMEOUT_S, OBSERVED_ACTION_TIMEOUT_S, PendingActions
from .policy import describe_undo
from .rate_limiter import RateLimiter
from .reverter import Reverter
from .strategies import Proposal

MIN_HOT_DURATION_S = 1.0
"""How long a node must be hot before it counts as a hot spot."""
ACTION_DELAY_S = 1.5
"""How long a node must be hot before the first action, so that the samples show the cause."""
MIN_MEASURABLE_RELIEF = 0.2
"""The smallest expected relief, in multiples of the mean load, that is checked against the samples."""
NO_ACTION_NOTICE_DELAY_S = 3.0
"""How long no action must be available for a hot node before the mitigator reports that."""
NO_ACTION_NOTICE_INTERVAL_S = 60.0
"""The minimum interval between two such reports about the same node."""


@dataclass
class _HotNode:
    """A node that is currently a hot spot, and the actions on it whose effect has not been checked yet."""

    first_spot: HotSpot
    """The hot spot as first detected. Its cause is the one that users see, even if the cause changes."""
    spot: HotSpot
    """The node's current heat and cause."""
    hot_since_s: float
    heat_before: float
    """The node's heat before the first of `actions` was chosen."""
    expected_relief: float = 0.0
    """How far `actions` should lower the node's heat."""
    mitigations: set[MitigationKind] = field(default_factory=set)
    """The kinds of mitigation that `actions` belong to."""
    actions: list[Action] = field(default_factory=list)
    must_await_effect: bool = False
    """Whether the remaining heat is unknown until the latest action takes effect."""
    no_action_since_s: float | None = None
    """Since when no action has been available; None if the latest attempt found one."""
    no_action_reported_s: float | None = None
    """When the mitigator last reported that no action is available."""


class Mitigator:
    """Decides how to mitigate the hot spots of one store.

    The caller may call `configure` and change `readers` at any time. A typical loop:

        mitigator = Mitigator(Mitigation(mode="act"))
        while True:
            for decision in mitigator.evaluate(time.monotonic(), shard_map, latest_samples()):
                print(decision.explanation)
                if decision.action is not None:
                    shard_map = apply_action(shard_map, decision.action, decision.explanation)
            time.sleep(0.5)

    `latest_samples` stands for your source of one `NodeSample` per node (see `Meter`). `apply_action` is in
    directory/rebalancer.py, which also has the real loop.
    """

    def __init__(self, settings: Mitigation, *, readers: int = 0) -> None:
        self.settings = settings
        self.readers = readers
        """The number of followers of each shard that serve reads even without a mitigation."""
        self._pending = PendingActions()
        self._rate_limiter = RateLimiter()
        self._reverter = Reverter()
        self._hot_since_s: dict[str, float] = {}
        self._hot_nodes: dict[str, _HotNode] = {}

    @property
    def hot_spots(self) -> tuple[HotSpot, ...]:
        """The current hot spots, hottest first. Each has its current heat and the cause first detected."""
        return tuple(hot.first_spot._replace(heat=hot.spot.heat) for hot in self._sort_hottest_first())

    def configure(self, settings: Mitigation) -> None:
        """Adopts the settings. If they are new, each hot spot that remains unmitigated is explained again."""
        if settings == self.settings:
            return
        self.settings = settings
        for hot in self._hot_nodes.values():
            # The delay starts again, so that the samples show the load without the withdrawn rules.
            hot.no_action_since_s = None
            hot.no_action_reported_s = None
            # An action that the new settings withdraw must not count as one that did not help.
            hot.expected_relief = 0.0

    def get_earliest_revert_s(self, undo: Action) -> float | None:
        """Returns the time before which `undo` is not chosen, even if the load has gone; None if any time."""
        return self._rate_limiter.get_reversal_end_s(undo)

    def evaluate(self, now_s: float, shard_map: ShardMap, samples: Iterable[NodeSample]) -> list[Decision]:
        """Returns the decisions to take now, given the latest sample of every live node.

        The list is usually empty. At most one decision has an action, and that decision comes last.
        """
        if self.settings.mode == "off":
            self._hot_nodes.clear()
            return []
        snapshot = self._measure(now_s, shard_map, samples)  # Step 1
        self._detect(now_s, snapshot)  # Step 2
        self._check_effects(now_s)  # Step 3
        decisions = self._mitigate(now_s, snapshot)  # Step 4
        return decisions or self._revert(now_s, snapshot)  # Step 5

    def _measure(self, now_s: float, shard_map: ShardMap, samples: Iterable[NodeSample]) -> LoadSnapshot:
        """Returns a snapshot of the load that includes the expected effect of the pending actions.

        Also updates those actions, and tells the reverter about the splits that have completed.
        """
        snapshot = LoadSnapshot(shard_map, samples)
        timeout_s = ACTION_TIMEOUT_S if self.settings.mode == "act" else OBSERVED_ACTION_TIMEOUT_S
        completed_splits = self._pending.update(now_s, snapshot, timeout_s)
        for shard, new_shard in completed_splits:
            self._reverter.record_split(shard, new_shard)
        return snapshot

    def _detect(self, now_s: float, snapshot: LoadSnapshot) -> None:
        """Starts to track the nodes that have been hot for long enough, diagnoses the tracked nodes anew, and
        drops those that have cooled below `cool_at`.
        """
        spots = {spot.node: spot for spot in find_hot_spots(snapshot, self.settings.hot_at)}
        # A node that is not hot now loses its entry, so that short spikes do not add up.
        self._hot_since_s = {node: self._hot_since_s.get(node, now_s) for node in spots}
        for node, spot in spots.items():
            since_s = self._hot_since_s[node]
            if node not in self._hot_nodes and now_s - since_s >= MIN_HOT_DURATION_S:
                self._hot_nodes[node] = _HotNode(
                    first_spot=spot, spot=spot, hot_since_s=since_s, heat_before=spot.heat
                )
        # `cool_at` is below `hot_at`, so that a node near the threshold does not flap.
        for node, hot in list(self._hot_nodes.items()):
            if node in snapshot.measured and snapshot.is_hot(
                node, snapshot.measured[node], self.settings.cool_at
            ):
                hot.spot = diagnose(snapshot, node)
            else:
                del self._hot_nodes[node]

    def _check_effects(self, now_s: float) -> None:
        """Records whether each hot node's actions helped, once the samples show all of them, and then clears
        them. Actions helped if they gave more than a third of the expected relief. No outcome is recorded if
        one timed out or the relief is too small to measure.
        """
        for node, hot in self._hot_nodes.items():
            if self._pending.is_any_pending(hot.actions):
                continue
            # An action that was never carried out says nothing about whether its mitigation helps.
            timed_out = any(action in self._pending.timed_out for action in hot.actions)
            if hot.expected_relief >= MIN_MEASURABLE_RELIEF and not timed_out:
                actual_relief = hot.heat_before - hot.spot.heat
                helped = actual_relief > hot.expected_relief / 3
                self._rate_limiter.record_outcome(node, hot.mitigations, helped, now_s)
            hot.heat_before = hot.spot.heat
            hot.expected_relief = 0.0
            hot.mitigations = set()
            hot.actions = []

    def _mitigate(self, now_s: float, snapshot: LoadSnapshot) -> list[Decision]:
        """Returns the decisions for the hot nodes, hottest first, up to the first one with an action."""
        decisions: list[Decision] = []
        for hot in self._sort_hottest_first():
            decision = self._mitigate_node(now_s, snapshot, hot)
            if decision is None:
                continue
            decisions.append(decision)
            if decision.action is not None:
                break
        return decisions

    def _mitigate_node(self, now_s: float, snapshot: LoadSnapshot, hot: _HotNode) -> Decision | None:
        """Chooses a mitigation for one hot node, and records it as pending.

        Returns a decision without an action if nothing helps, and None if it is better to wait.
        """
        node = hot.spot.node
        settings = self.settings
        if now_s - hot.hot_since_s < ACTION_DELAY_S:
            return None
        # `_check_effects` clears the actions once the samples show them, which ends this wait.
        if hot.must_await_effect and hot.actions:
            return None
        if not snapshot.is_hot(node, snapshot.expected[node], settings.cool_at):
            return None  # The pending actions should be enough.

        def is_allowed(proposal: Proposal) -> bool:
            if self._rate_limiter.is_backing_off(node, proposal.mitigation, now_s):
                return False
            return self._rate_limiter.is_allowed(proposal.action, now_s, settings.moves_per_minute)

        choice = choose_mitigation(hot.spot, snapshot, settings, is_allowed)
        if choice is None:
            return self._report_no_action(now_s, snapshot, hot)
        proposal = choice.proposal
        self._record_action(now_s, snapshot, proposal.action, dict(proposal.shift), proposal.effect_delay_s)
        hot.no_action_since_s = None
        hot.expected_relief += choice.relief
        hot.mitigations.add(proposal.mitigation)
        hot.actions.append(proposal.action)
        hot.must_await_effect = proposal.mitigation not in ("move", "split")
        return Decision(hot.spot, proposal.mitigation, proposal.action, choice.explanation)

    def _report_no_action(self, now_s: float, snapshot: LoadSnapshot, hot: _HotNode) -> Decision | None:
        """Returns a decision that explains why nothing helps the node; None if no such report is due.

        A report is due after a delay and then at intervals, while the node is hot and no action is under way.
        Unless a setting is in the way, it also waits for observed actions and for the budget of moves.
        """
        settings = self.settings
        if hot.no_action_since_s is None:
            hot.no_action_since_s = now_s
        if now_s - hot.no_action_since_s < NO_ACTION_NOTICE_DELAY_S:
            return None
        if hot.spot.heat < settings.hot_at or (hot.actions and settings.mode == "act"):
            return None  # The node is only warm by now, or earlier actions may still help.
        if (
            hot.no_action_reported_s is not None
            and now_s - hot.no_action_reported_s < NO_ACTION_NOTICE_INTERVAL_S
        ):
            return None
        refusal = explain_refusal(hot.spot, snapshot, settings)
        has_moves_left = self._rate_limiter.has_moves_left(now_s, settings.moves_per_minute)
        if refusal is None and (hot.actions or not has_moves_left):
            return None
        hot.no_action_reported_s = now_s
        return Decision(hot.spot, None, None, refusal or explain_no_action(hot.spot))

    def _revert(self, now_s: float, snapshot: LoadSnapshot) -> list[Decision]:
        """Returns at most one decision that undoes an old mitigation which is no longer needed, and records
        its action. Skips reversals and actions that the rate limits forbid.

        While a node is hot, it only drops rules that carry no load, such as the cache of a key whose writes
        have made it useless, and keep its node hot.
        """
        # The reverter measures how long each mitigation has been idle, so it runs even while a node is hot.
        reverts = self._reverter.find_reverts(now_s, snapshot, self.settings.cool_at, self.readers)
        for revert in reverts:
            is_useless_rule = isinstance(revert.action, DropRule) and not any(revert.shift.values())
            if self._hot_nodes and not is_useless_rule:
                continue
            if self._rate_limiter.is_reversal(revert.action, now_s):
                continue
            if self._rate_limiter.is_allowed(revert.action, now_s, self.settings.moves_per_minute):
                self._record_action(now_s, snapshot, revert.action, revert.shift)
                explanation = f"{describe_undo(revert.action)} because {revert.reason}"
                return [Decision(None, None, revert.action, explanation)]
        return []

    def _record_action(
        self,
        now_s: float,
        snapshot: LoadSnapshot,
        action: Action,
        shift: dict[str, float],
        effect_delay_s: float = 0.0,
    ) -> None:
        """Counts an action against the rate limits, and expects `shift`, its change of each node's load."""
        # The rate limiter needs the previous leader or number of readers to recognise a later reversal.
        previous: str | int | None = None
        if isinstance(action, TransferLeadership | MoveShard):
            previous = snapshot.leaders.get(action.shard)
        elif isinstance(action, SetReaders):
            previous = snapshot.map.shards[action.shard].readers
        self._rate_limiter.record_action(action, now_s, previous)
        self._pending.add(action, shift, now_s, effect_delay_s)
        snapshot.expect_shift(shift)

    def _sort_hottest_first(self) -> list[_HotNode]:
        return sorted(self._hot_nodes.values(), key=lambda hot: -hot.spot.heat)
