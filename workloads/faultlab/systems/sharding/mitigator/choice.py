"""Chooses among the proposed mitigations the one with the lowest cost for the load that it removes."""

from collections.abc import Callable, Iterable
from itertools import chain
from typing import NamedTuple

from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation, MitigationKind
from faultlab.text import join_names

from . import formatting
from .contract import HotSpot, SetRule, get_rule_key
from .load_snapshot import LoadSnapshot
from .policy import find_objections
from .strategies import MITIGATIONS_BY_CAUSE, STRATEGIES, Proposal

MAX_COST_PER_RELIEF = 50.0
"""The highest acceptable cost per mean load of relief.

A leader change, which costs 1, must therefore relieve a node of a fiftieth of the mean load.
"""
MIN_SHARE_OF_EXCESS = 0.2
"""The share of the excess load that a mitigation must remove if it leaves a rule or a new shard behind."""

_MITIGATION_NAMES: dict[MitigationKind, str] = {
    "move": "moving shards",
    "split": "a split",
    "cache": "caching a key",
    "readReplicas": "reads by followers",
    "subShard": "splitting a counter",
    "scatter": "a hash prefix for new keys",
}


class _Candidate(NamedTuple):
    """A proposal that is worth its cost."""

    proposal: Proposal
    relief: float
    """See `Choice.relief`."""
    key: bytes | None
    """The key or prefix of the rule that the proposal sets, if it sets one."""
    objections: dict[str, str]
    """The settings that forbid the proposal (policy.py)."""

    @property
    def cost_per_relief(self) -> float:
        """The proposal's cost divided by the load that the proposal removes; lower is better."""
        return self.proposal.cost / self.relief


class Choice(NamedTuple):
    """The best proposal for a hot spot."""

    proposal: Proposal
    relief: float
    """How far the heat should fall: from the hot node's heat to that of the hottest node that the action
    affects. A fall below `cool_at` does not count."""
    explanation: str
    """A sentence for users: what is hot, what is done about it, and why the runner-up lost."""


def choose_mitigation(
    spot: HotSpot, snapshot: LoadSnapshot, settings: Mitigation, is_allowed: Callable[[Proposal], bool]
) -> Choice | None:
    """Returns the allowed proposal with the lowest cost for its relief, or None if nothing helps enough.

    A proposal is allowed if the settings permit it and `is_allowed` accepts it.
    """
    for tier in MITIGATIONS_BY_CAUSE[spot.kind]:
        candidates = [
            candidate
            for candidate in _find_candidates(spot, snapshot, settings, tier)
            if not candidate.objections and is_allowed(candidate.proposal)
        ]
        if not candidates:
            continue
        best, *others = sorted(candidates, key=lambda candidate: candidate.cost_per_relief)
        explanation = f"{describe_heat(spot)}; {best.proposal.reason}"
        runner_up = next(
            (other for other in others if other.proposal.mitigation != best.proposal.mitigation), None
        )
        if runner_up is not None:
            explanation += f"; {_explain_rejection(runner_up, best)}"
        return Choice(best.proposal, best.relief, explanation)
    return None


def explain_refusal(spot: HotSpot, snapshot: LoadSnapshot, settings: Mitigation) -> str | None:
    """Returns a sentence that names the mitigations that would help, their keys, and the settings that forbid
    them. Returns None if the settings rule out nothing that would help.
    """
    mitigations = chain.from_iterable(MITIGATIONS_BY_CAUSE[spot.kind])
    clauses: dict[MitigationKind, str] = {}
    for candidate in _find_candidates(spot, snapshot, settings, mitigations):
        if candidate.objections:
            mitigation = candidate.proposal.mitigation
            target = "" if candidate.key is None else f" for {formatting.format_key(candidate.key)}"
            reasons = join_names(candidate.objections.values())
            # A strategy proposes the hottest key first.
            clauses.setdefault(mitigation, f"`{mitigation}`{target} would help, but {reasons}")
    return "; ".join([_describe_problem(spot), *clauses.values()]) if clauses else None


def explain_no_action(spot: HotSpot) -> str:
    """Returns a sentence for a hot spot that no mitigation would relieve."""
    return f"{_describe_problem(spot)}, and nothing that could be done now would help enough"


def _describe_problem(spot: HotSpot) -> str:
    """Returns a clause with the node's heat, and with its cause unless that is the overall load."""
    return describe_heat(spot) + ("" if spot.kind == "node" else f" because of {spot.label}")


def _explain_rejection(rejected: _Candidate, best: _Candidate) -> str:
    """Returns a clause that says why `rejected` lost to `best`, such as "a split would cost more"."""
    drawback = "help less" if rejected.relief < best.relief else "cost more"
    return f"{_MITIGATION_NAMES[rejected.proposal.mitigation]} would {drawback}"


def describe_heat(spot: HotSpot) -> str:
    """Returns a clause such as "demo-1 gets 2.4 times the mean"."""
    return f"{spot.node} gets {formatting.format_heat(spot.heat)}"


def _find_candidates(
    spot: HotSpot, snapshot: LoadSnapshot, settings: Mitigation, mitigations: Iterable[MitigationKind]
) -> list[_Candidate]:
    """Collects the proposals for the given kinds of mitigation, and returns those worth their cost."""
    heat = snapshot.expected_heat(spot.node)
    # The mode "observe" reports what the mode "act" would do.
    settings = replace(settings, mode="act")
    candidates: list[_Candidate] = []
    for mitigation in mitigations:
        min_relief = 0.0 if mitigation == "move" else MIN_SHARE_OF_EXCESS * (heat - settings.cool_at)
        for proposal in STRATEGIES[mitigation](spot, snapshot, settings):
            relief = heat - max(snapshot.max_heat_after(spot.node, proposal.shift), settings.cool_at)
            if relief >= max(min_relief, proposal.cost / MAX_COST_PER_RELIEF):
                key = get_rule_key(proposal.action.rule) if isinstance(proposal.action, SetRule) else None
                candidates.append(
                    _Candidate(proposal, relief, key, find_objections(settings, mitigation, key))
                )
    return candidates
