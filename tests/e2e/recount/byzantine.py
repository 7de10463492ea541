"""Who lied in a ByzantineGroup, and what its honest members decided."""

import json
import re

from .files import Json, Run
from .rules import Values, figure, rule


def _liars(run: Run) -> set[str]:
    return {event["subject"] for event in run.of_type("Lies")}


def _of_honest_members(run: Run, type_: str) -> list[Json]:
    return [event for event in run.of_type(type_) if event["subject"] not in _liars(run)]


@rule(r"<n> honest members? decided <n> different values")
def fork(run: Run, _: re.Match[str]) -> Values:
    yield len({event["subject"] for event in _of_honest_members(run, "Decided")}), values_decided(run)


@figure("valuesDecided")
def values_decided(run: Run) -> float:
    return len({event["facts"]["value"] for event in _of_honest_members(run, "Decided")})


@figure("liars")
def liars(run: Run) -> float:
    return len(_liars(run))


@figure("liarsTolerated")
def liars_tolerated(run: Run) -> float:
    """The largest f with n >= 3f + 1, and with an honest member in any two quorums."""
    record = json.loads((run.directory / "run.json").read_text())
    (n,) = map(len, record["members"].values())
    quorum = record["spec"]["systems"][0]["spec"].get("quorum") or n
    return max((f for f in range(n) if 3 * f + 1 <= n < 2 * quorum - f), default=0)


@figure("liarsProven")
def liars_proven(run: Run) -> float:
    return len({event["facts"]["liar"] for event in run.of_type("LieProven")})


@figure("viewChanges")
def view_changes(run: Run) -> float:
    return len({event["term"] for event in _of_honest_members(run, "ViewChanged")})
