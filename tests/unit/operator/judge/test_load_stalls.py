"""What a verdict says about a load that stood still."""

from pathlib import Path

import msgspec
import pytest

from faultlab.contract.load import Blocker, LoadChange
from faultlab.history.events import Event
from faultlab_operator.judge.validity import explain_stalls

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import S
from tests.unit.operator.judge.service_run import hangs, service_run
from tests.unit.operator.judge.short_run import judged
from tests.unit.operator.judge.test_steady_state import ERRORS

GRPC = Blocker("locustfile.py", 11, "grpc", 3 * S, computed=False, repeated=False)


def stall(lasted_s: int = 3, **fields: object) -> LoadChange:
    return LoadChange("heldUp", "file", 12 * S, "", "", lasted_s * S, msgspec.structs.replace(GRPC, **fields))


def test_a_line_that_blocked_spoils_the_run_and_the_machine_is_not_blamed(tmp_path: Path) -> None:
    made = service_run(hangs(12 * S, 15 * S), ERRORS)
    made.history.append(Event("nemesis", "info", "load", None, msgspec.to_builtins(stall()), 15 * S))
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("loadBlocked",))
    assert_mentions(verdict.reasons[0], "locustfile.py", "line 11", "3.0 s", "12.0 s")


@pytest.mark.parametrize(
    ("fields", "facts"),
    [
        ({}, ["init_gevent()"]),
        ({"library": "psycopg2"}, ["patch_psycopg()"]),
        ({"library": "confluent_kafka"}, ["threadpool.apply"]),
        ({"computed": True}, ["load.workers"]),
        ({"repeated": True, "blocked_ns": S}, ["again", "1.0 s", "3.0 s"]),
    ],
)
def test_the_advice_fits_the_call(fields: dict[str, object], facts: list[str]) -> None:
    (reason,) = explain_stalls([stall(3, **fields)])
    assert_mentions(reason.text, *facts)


def test_each_line_is_named_once_and_the_machine_if_it_had_its_part() -> None:
    reasons = explain_stalls([stall(), stall(), stall(20, line=12, blocked_ns=4 * S)])
    assert [reason.doubt.name for reason in reasons] == ["loadBlocked", "loadBlocked", "loadStoodStill"]
    assert "line 12" in reasons[0].text
