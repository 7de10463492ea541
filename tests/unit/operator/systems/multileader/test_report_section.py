"""What a MultiLeaderStore's report says about counters and delivery."""

import pytest

from faultlab.contract.facts.common import ReplicaState
from faultlab.contract.facts.stores import ConflictingWrite, Conflicts
from faultlab.contract.run import RunEvent
from faultlab.history.operations import Operation
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.multileader.report_section import build_report_section

from tests.support.sentences import Mentioning


def op(f, at, result=None, member="a", outcome="ok"):
    end = at + 1 if outcome == "ok" else None
    return Operation(at, 0, f, "n", None, result, outcome, at, end, last_member=member)


def event(facts):
    return RunEvent(0, "", "member", facts.EVENTS[0], "x", subject="a", facts=facts.as_json())


def build_section(*operations, events=(), expect=(), **settings):
    return build_report_section(SystemRun(settings, (), expect, (), events, operations))


def test_the_final_counter_is_shown_beside_the_increments():
    increments = op("incr", 1), op("incr", 2), op("incr", 3), op("incr", 4, outcome="info")
    found = build_section(op("read", 0, 0), *increments, op("read", 10, 2), op("read", 11, 2, "b"))
    assert found.headline == (Mentioning("ended at 2", "3 acknowledged", 1, "unknown"),)
    assert {figure.name: figure.value for figure in found.figures} == {
        "counterTotal": 2,
        "incrementsAcknowledged": 3,
    }


@pytest.mark.parametrize("final", [(), (op("read", 10, 1), op("read", 11, 2, "b"))])
def test_a_counter_has_no_final_value_if_it_was_not_read_or_the_sites_disagree(final):
    found = build_section(op("incr", 1), op("incr", 2), *final)
    assert (found.headline, found.figures) == ((), ())


def test_conflicts_are_a_remark_only_if_the_scenario_is_about_them():
    events = [event(Conflicts((ConflictingWrite("n", "counter", 1, "b", 0),))), event(ReplicaState(behind=2))]
    assert build_section(events=events, expect=[{"anomaly": "writesConflicted"}]).headline == (
        Mentioning("merged", "conflicting"),
    )
    assert build_section(events=events).headline == (Mentioning("held writes back"),)
