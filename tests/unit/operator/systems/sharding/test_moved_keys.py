"""The share of keys that a joining node moves, beside that of `hash % n`."""

from typing import Any

import pytest

from faultlab.contract.facts import Facts
from faultlab.contract.facts.sharding import GroupLed, Handover
from faultlab.contract.run import RunEvent
from faultlab.history.operations import Operation
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.sharding.moved_keys import measure_keys_moved
from faultlab_operator.systems.sharding.report_section import build_report_section

from tests.support.sentences import assert_mentions

KEYS = ("foo", "bar", "hello", "a")
"""The keys' slots are 12182, 5061, 866 and 15495.

The first and third have the same remainder by 3 and by 4.
"""


def make_event(member: str, kind: str, facts: Facts) -> RunEvent:
    return RunEvent(0, "2026-01-01T00:00:00Z", "member", kind, "x", subject=member, facts=facts.as_json())


def owns(member: str, move: int, group: int, start: str, end: str | None) -> list[RunEvent]:
    handover = Handover(move, group, group, ((start, end),))
    return [make_event(member, "ShardLed", GroupLed(group)), make_event(member, "Took", handover)]


THREE = [*owns("n-0", 0, 1, "", "2000"), *owns("n-1", 0, 2, "2000", "3000"), *owns("n-2", 0, 3, "3000", None)]
JOIN = owns("n-3", 1, 4, "1000", "2000")


def run_of(events: list[RunEvent], **settings: Any) -> SystemRun:
    writes = [Operation(index, 0, "write", key, "v", None, "ok", 0, 1) for index, key in enumerate(KEYS)]
    return SystemRun({"replicas": 1, **settings}, (), (), (), events, writes)


def test_both_shares_are_stated_even_if_an_old_handover_is_reported_again() -> None:
    found = build_report_section(run_of([*THREE, *JOIN, *THREE]))
    assert_mentions(found.headline[0], "3 to 4 nodes", "25%", "4 keys", "hash % n", "50%")
    assert [(figure.name, figure.value) for figure in found.figures[:2]] == [
        ("keysMoved", 0.25),
        ("keysMovedByModulo", 0.5),
    ]


@pytest.mark.parametrize(
    "run",
    [
        pytest.param(run_of(THREE), id="no node joined"),
        pytest.param(run_of([*THREE, *JOIN], replicas=3), id="several copies"),
        pytest.param(run_of([*THREE, *JOIN], partitioning={"type": "range"}), id="no hash"),
        pytest.param(run_of([*THREE[2:], *JOIN]), id="an owner is unknown"),
    ],
)
def test_no_share_is_stated_where_it_would_mean_nothing(run: SystemRun) -> None:
    assert measure_keys_moved(run).number is None
    assert "keysMoved" not in {figure.name for figure in build_report_section(run).figures}
