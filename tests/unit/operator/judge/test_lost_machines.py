"""Verdicts on a lost node, and on a fault that somebody else injected."""

import pytest
from msgspec.structs import replace

from faultlab_operator.runs.pod_records import Restart, RestartsRecord

from tests.support.sentences import find_mention
from tests.unit.operator.judge.sample import MS, START, S, at
from tests.unit.operator.judge.service_run import BEGINS, HEALED, OK, REFUSED, between, service_run
from tests.unit.operator.judge.short_run import judged, recounted, short_run

pytestmark = pytest.mark.slow
HIT = {"pods": ("demo-0", "demo-3"), "onsets": dict.fromkeys(("demo-0", "demo-3"), at(S))}
OUTSIDE = {"kind": "OutsideFault", "action": "outside", "opened_at": at(5 * S), "closed_at": at(HEALED)}


def change_fault(run, **fields):
    run.change(faults=(replace(run.record.faults[0], **fields),))
    return run


@pytest.mark.parametrize(
    ("action", "words"), [("powerOff", "powered off"), ("isolate", "cut off"), ("drain", "drained")]
)
def test_the_story_names_the_machine_and_only_a_power_off_has_a_caveat(tmp_path, action, words):
    run = short_run(kind="NodeFault", action=action, nodes=("kind-worker2",), restarts={"demo-0": 1}, **HIT)
    run.say("LeaderElected", 1500 * MS, subject="demo-1", term=2)
    verdict = recounted(run, tmp_path)
    find_mention(verdict.story, "kind-worker2", "demo-0 and demo-3", words)
    assert any("Unsynced" in note for note in verdict.notes) == (action == "powerOff")
    assert not any("restarted" in sentence for sentence in verdict.story)
    # Only a leader that lives on can step down.
    assert any("stepped down" in sentence for sentence in verdict.story) == (action == "isolate")


def test_the_story_of_an_outside_fault_names_what_the_lab_saw(tmp_path):
    run = short_run(**OUTSIDE | {"opened_at": at(0)}, nodes=("kind-worker2",), **HIT)
    find_mention(recounted(run, tmp_path).story, "outside fault", "demo-0 and demo-3", "kind-worker2")


@pytest.mark.parametrize(("pods", "doubts"), [(("web-0",), ()), (("stranger",), ("noMemberOnNode",))])
def test_a_lost_node_must_have_had_a_member_whose_restart_is_then_excused(tmp_path, pods, doubts):
    run = service_run(lambda *_: OK, '{check: restarts, atMost: "0"}')
    restart = Restart(START + HEALED + S, pods[0], "app", 255, "Unknown")
    run.change(restarts=RestartsRecord(START, (restart,)))
    verdict = judged(
        change_fault(run, kind="NodeFault", action="powerOff", nodes=("a",), pods=pods), tmp_path
    )
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive" if doubts else "Pass", doubts)


def test_a_window_without_an_effect_has_a_doubt_of_its_own(tmp_path):
    run = service_run(lambda *_: OK, '{check: errorRate, during: before, atMost: "0"}')
    unseen = dict.fromkeys(("injected_at", "observed_at", "healed_at", "heal_verified_at"))
    verdict = judged(change_fault(run, **OUTSIDE, **unseen), tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("outsideFaultUnseen",))


def test_failures_that_the_pods_showed_only_later_belong_to_the_outside_fault(tmp_path):
    run = service_run(between(7 * S, BEGINS, REFUSED), '{check: errorRate, during: fault, atMost: "0.01"}')
    verdict = judged(change_fault(run, **OUTSIDE, pods=("web-0",)), tmp_path)
    assert verdict.verdict == "Fail"
    assert at(7 * S) <= verdict.faults[0].onset < at(7 * S + 400 * MS)
    assert verdict.service.periods[0].failed == 0


@pytest.mark.parametrize(("start_s", "end_s"), [(0, 10), (6, 7)], ids=["before the window", "over by then"])
def test_other_failures_do_not_move_the_onset(tmp_path, start_s, end_s):
    run = service_run(
        between(start_s * S, end_s * S, REFUSED), '{check: errorRate, during: fault, atMost: "0"}'
    )
    assert judged(change_fault(run, **OUTSIDE, pods=("web-0",)), tmp_path).faults[0].onset == at(BEGINS)
