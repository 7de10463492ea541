"""What a run is told as: computed from its events, never from what the protocol should have done."""

import time
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.run import CutEdge, VerdictDocument
from faultlab_operator.common.reachability import Reachability
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge

from tests.unit.operator.judge.sample import CUT_AT, HEALED_AT, MEMBERS, MS, SPEC, S, Sample, at, sample
from tests.unit.operator.judge.split_brain import PROMOTED_AT, split_brain


def judged(made: Sample, directory: Path) -> VerdictDocument:
    return judge(load_run(made.write(directory)), run_faultlab_checker, time.monotonic() + 20)


def edges(*groups: tuple[str, ...]) -> tuple[CutEdge, ...]:
    """Every edge between members of different groups, in both directions."""
    return tuple(
        CutEdge(a, b) for one in groups for other in groups if one is not other for a in one for b in other
    )


def test_a_takeover_is_reported_with_who_led_and_how_long_writes_stopped(tmp_path: Path) -> None:
    verdict = judged(sample(), tmp_path)
    assert verdict.story == (
        "At 10.0 s demo-0 and demo-1 were cut off from demo-2, demo-3 and demo-4 for 10.0 s.",
        "The leader demo-0 could reach 2 of the 5 members, counting itself; "
        "every decision needs a majority of 3.",
        "demo-2 took over from demo-0 as leader 640 ms after the fault began. "
        "demo-2 could reach 3 of the 5 members, counting itself.",
        "No write succeeded for 704 ms, until 10.7 s.",
        "demo-0 stepped down 900 ms after the fault began.",
        "During the fault, 80 of 80 operations sent to demo-0 and demo-1 failed or got no answer, "
        "compared with 12 of 2,400 sent to demo-2, demo-3 and demo-4.",
        "demo-2 was the leader at the end.",
    )
    assert verdict.headline == (
        verdict.story[0],
        "demo-2 took over from demo-0 as leader 640 ms after the fault began; "
        "no write succeeded for 704 ms, until 10.7 s.",
    )


def test_three_groups_without_a_majority_are_an_outage_and_no_failover(tmp_path: Path) -> None:
    made = sample()
    groups = (("demo-0", "demo-1"), ("demo-2", "demo-3"), ("demo-4",))
    cut_off = ("demo-2", "demo-3", "demo-4")
    fault = msgspec.structs.replace(made.record.faults[0], cut_edges=edges(*groups), cut_off=cut_off)
    made.change(faults=(fault,))
    # Nobody is elected before the heal, and no write succeeds meanwhile.
    made.events = [event for event in made.events if event.term != 4]
    for event in made.history:
        if event.type == "ok" and CUT_AT <= event.time < HEALED_AT:
            event.type = "fail"
    made.say("LeaderElected", HEALED_AT + 40 * MS, subject="demo-3", term=4, incarnation="a")
    verdict = judged(made, tmp_path)
    story = "\n".join(verdict.story)
    assert "split into 3 groups for 10.0 s: demo-0 and demo-1; demo-2 and demo-3; demo-4 alone." in story
    assert "No member could reach enough of the others" in story
    assert "No new leader was elected before the fault ended." in story
    assert "No write succeeded for 10.0 s, until 20.0 s." in story
    assert "demo-3 became leader 40 ms after the fault ended." in story
    assert verdict.failover_ms is None
    failover = next(check for check in verdict.checks if check.name == "failover")
    assert failover.result == "fail"
    assert "nobody could take over for 10,000 ms: no group had 3 of 5 members" in failover.message


def test_a_healthy_leader_that_is_deposed_after_the_heal_is_reported(tmp_path: Path) -> None:
    made = sample()
    alone, rest = ("demo-4",), MEMBERS[:4]
    fault = msgspec.structs.replace(made.record.faults[0], cut_edges=edges(alone, rest), cut_off=alone)
    system = {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 5, "preVote": False}}
    made.change(faults=(fault,), spec={**SPEC, "systems": [system]})
    made.events = [event for event in made.events if event.time_ns is None or event.time_ns < 0]
    made.say("ElectionStarted", HEALED_AT - S, subject="demo-4", term=9, detail="vote", incarnation="a")
    made.say("RoleChanged", HEALED_AT + MS, subject="demo-0", term=9, role="follower", incarnation="a")
    made.say("LeaderElected", HEALED_AT + 800 * MS, subject="demo-0", term=10, incarnation="a")
    story = "\n".join(judged(made, tmp_path).story)
    assert "demo-0 could reach 4 of the 5 members" in story
    assert "demo-0 remained leader." in story
    assert "demo-0 still had a majority, but had to step down after the fault ended: demo-4 had" in story
    assert "came back with a higher term (9)" in story
    assert "preVote: true prevents that" in story
    assert "demo-0 became leader again 800 ms after the fault ended." in story


def test_a_leader_that_hands_over_after_the_heal_was_not_deposed(tmp_path: Path) -> None:
    made = sample()
    alone, rest = ("demo-4",), MEMBERS[:4]
    made.change(
        faults=(msgspec.structs.replace(made.record.faults[0], cut_edges=edges(alone, rest), cut_off=alone),)
    )
    made.events = [event for event in made.events if event.time_ns is None or event.time_ns < 0]
    made.say("ElectionStarted", HEALED_AT + MS, subject="demo-4", term=9, detail="transfer", incarnation="a")
    made.say("RoleChanged", HEALED_AT + 2 * MS, subject="demo-0", term=9, role="follower", incarnation="a")
    made.say("LeaderElected", HEALED_AT + 3 * MS, subject="demo-4", term=9, incarnation="a")
    story = "\n".join(judged(made, tmp_path).story)
    assert "demo-0 then handed over of its own accord." in story
    assert "had to step down" not in story


def test_groups_are_only_reported_where_the_cut_makes_some() -> None:
    members = MEMBERS
    assert Reachability(members, ()).find_groups() == (members,)
    assert Reachability(members, edges(members[:1], members[1:])).find_groups() == (members[:1], members[1:])
    one_way = [CutEdge(members[0], other) for other in members[1:]]
    assert Reachability(members, one_way).find_groups() is None
    assert not Reachability(members, one_way).can_lead(members[0])
    # A bridge: demo-2 hears both sides, which do not hear each other.
    bridge = Reachability(members, edges(members[:2], members[3:]))
    assert bridge.find_groups() is None
    assert [member for member in members if bridge.can_lead(member)] == list(members)
    # Edges that end at clients say nothing of the members.
    assert Reachability(members, [CutEdge("demo-load", members[0])]).is_fully_connected


def test_a_split_brain_is_explained_without_redis_terms(tmp_path: Path) -> None:
    verdict = judged(split_brain(), tmp_path)
    assert (verdict.verdict, verdict.leader_before, verdict.leader_after) == ("Pass", "redis-0", "redis-1")
    assert verdict.story == (
        "redis was there before this run, and stayed afterwards.",
        "At 10.0 s redis-0 was cut off from redis-1 and redis-2 for 10.0 s.",
        "redis-1 took over from redis-0 as leader 2.0 s after the fault began.",
        "There were now two leaders: redis-0 did not step down until 30.0 s.",
        "Apart from writes that were lost later, none succeeded for 2.0 s, until 12.0 s.",
        "Within 10.0 s of the fault's end, redis-0 learned that redis-1 was the leader.",
        "1,400 acknowledged writes are gone: from 10.0 s to 30.0 s, "
        "400 of them after the network was healed.",
        "redis-0 had acknowledged all of them, and the others followed redis-1 from 12.0 s on.",
        "In the end the data of redis-1 won, and writes that only redis-0 had were dropped.",
        "redis-1 was the leader at the end.",
    )
    # Writes that are gone are no writes: nobody was served who still has something of it.
    assert verdict.failover_ms == pytest.approx(2000, abs=10)
    assert verdict.unavailability_ms == pytest.approx(2000, abs=10)


@pytest.mark.parametrize(("overlap_ns", "is_reported"), [(400_000, False), (S, True)])
def test_two_leaders_must_overlap_for_longer_than_a_poll(
    tmp_path: Path, overlap_ns: int, is_reported: bool
) -> None:
    made = split_brain()
    made.history = made.history[:10] + made.history[-2:]
    made.say("LeaderLost", PROMOTED_AT + overlap_ns, subject="redis-0")
    story = " ".join(judged(made, tmp_path).story)
    assert ("two leaders" in story, "did not step down" in story) == (is_reported, is_reported)


def test_nothing_is_called_lost_while_two_still_lead(tmp_path: Path) -> None:
    made = split_brain()
    made.events = [event for event in made.events if event.subject != "redis-0"]
    made.say("LeaderElected", -3 * S, subject="redis-0", role="master", leader="redis-0")
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert "redis-0 and redis-1 each claimed to be the leader" in verdict.reasons[0]
    assert "set a longer settle" in verdict.reasons[0]
    assert not any("gone" in sentence for sentence in verdict.story)


def test_where_nobody_is_elected_the_votes_of_each_side_are_reported(tmp_path: Path) -> None:
    made = sample()
    alone = ("group-proposer-0", "group-acceptor-0")
    rest = ("group-proposer-1", "group-acceptor-1", "group-acceptor-2")
    fault = msgspec.structs.replace(made.record.faults[0], cut_edges=edges(alone, rest), cut_off=alone)
    made.change(faults=(fault,), members={"demo": (*alone, *rest)}, kinds={"demo": "PaxosGroup"})
    made.events = []
    verdict = judged(made, tmp_path)
    assert (
        verdict.story[1] == "Of the 3 votes, there were 1 on the side of group-proposer-0 and "
        "2 on the side of group-proposer-1; every decision needs a majority of 2."
    )
    assert verdict.failover_ms is None
    assert verdict.not_stated["failover"] == "nobody was elected leader in this run"


def test_who_is_elected_while_the_system_is_taken_down_is_no_part_of_the_run(tmp_path: Path) -> None:
    made = sample()
    before = judged(made, tmp_path)
    made.say("PhaseChanged", 60 * S, subject="Done")
    made.say("LeaderElected", 61 * S, subject="demo-4", term=9, incarnation="a")
    after = judged(made, tmp_path)
    assert (after.leader_after, after.terms) == (before.leader_after, before.terms)


def test_who_leads_for_a_moment_only_is_no_part_of_the_story(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**SPEC, "expect": [{"check": "linearizable"}]})
    made.events = [
        msgspec.structs.replace(event, weight="detail") if event.type == "LeaderElected" else event
        for event in made.events
    ]
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.leader_before, verdict.terms) == ("Pass", None, ())
    assert not any(" led" in sentence or "leader" in sentence for sentence in verdict.story)


def test_a_leader_that_is_paused_is_reported_without_a_network(tmp_path: Path) -> None:
    made = sample()
    fault = msgspec.structs.replace(
        made.record.faults[0], kind="ProcessFault", cut_edges=(), cut_off=(), does="stops demo-0"
    )
    made.change(faults=(fault,))
    story = judged(made, tmp_path).story
    assert story[:4] == (
        "At 10.0 s a fault began that stops demo-0; it lasted for 10.0 s.",
        "demo-2 took over from demo-0 as leader 640 ms after the fault began.",
        "No write succeeded for 704 ms, until 10.7 s.",
        "demo-0 did not step down until 10.9 s.",
    )
    assert not any("network" in sentence for sentence in story)


def test_a_fault_lasts_on_while_the_next_one_begins(tmp_path: Path) -> None:
    made = sample()
    (cut,) = made.record.faults
    meanwhile = at(CUT_AT + 5 * S)
    other = msgspec.structs.replace(
        cut, name="other", kind="ProcessFault", cut_edges=(), cut_off=(), does="stops demo-4"
    )
    made.change(faults=(cut, msgspec.structs.replace(other, injected_at=meanwhile, observed_at=meanwhile)))
    story = judged(made, tmp_path).story
    assert story[0].endswith("from demo-2, demo-3 and demo-4 for 10.0 s.")
    assert "At 15.0 s a fault began that stops demo-4; it lasted for 5.0 s." in story
