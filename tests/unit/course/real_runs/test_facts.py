"""Real runs of the consensus systems give the facts that their lessons ask of simulated ones."""

from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any, cast

from faultlab.contract.facts import Facts
from faultlab.contract.facts.byzantine import Decision, Lying
from faultlab.contract.facts.common import Campaign, StatusSample
from faultlab.contract.facts.sharding import LoadSample
from faultlab.contract.facts.shop import InDoubt, OffsetJump, Resolution
from faultlab.contract.run import RunEvent
from faultlab.history.events import Event
from faultlab.history.operations import Operation, pair_events
from faultlab_course.facts.clients import compute_client_facts
from faultlab_course.real_runs.teaching import FinishedRun, load_teaching
from faultlab_course.run import Value
from faultlab_operator.systems import SYSTEMS

from tests.support.sentences import Mentioning


def event(at_ns: int, member: str, kind: str, term: int = 0, facts: Facts | None = None) -> RunEvent:
    return RunEvent(
        id=at_ns,
        wall_time="",
        source="member",
        type=kind,
        message="",
        time_ns=at_ns,
        subject=member,
        term=term,
        facts=facts.as_json() if facts else None,
    )


def facts_of(kind: str, events: list[RunEvent], history: list[Event]) -> Mapping[str, Value]:
    run = FinishedRun({}, (), pair_events(history), events, (10, 20), cast("Any", None))
    return load_teaching(SYSTEMS[kind]).facts(run)


def test_only_real_elections_since_the_fault_count() -> None:
    events = [
        event(1, "a", "LeaderElected", 1),
        event(11, "b", "ElectionStarted", 2, Campaign("vote")),
        event(12, "c", "ElectionStarted", 2, Campaign("vote")),
        event(13, "b", "ElectionStarted", 3, Campaign("vote")),
        event(14, "b", "LeaderElected", 3),
        event(15, "a", "ElectionStarted", 4, Campaign("preVote")),
        event(16, "b", "StatusSampled", 3, StatusSample({"lag": 40})),
        event(17, "b", "StatusSampled", 3, StatusSample({"lag": 2})),
    ]
    facts = facts_of("RaftCluster", events, [])
    assert (facts["leaders_elected"], facts["split_votes"], facts["follower_lag"]) == (1, 1, 40)


def test_a_liars_decision_is_no_disagreement() -> None:
    events = [
        event(11, "a", "Lies", facts=Lying("equivocate")),
        event(12, "a", "Decided", facts=Decision("blue")),
        event(13, "b", "Decided", facts=Decision("red")),
        event(14, "c", "Decided", facts=Decision("red")),
    ]
    facts = facts_of("ByzantineGroup", events, [])
    assert (facts["honest_values"], facts["honest_deciders"]) == (1, 2)


def test_every_members_decision_is_a_step_and_from_then_on_its_caption() -> None:
    values = {"a": "red", "b": "red", "c": "blue"}
    events = [event(n, name, "Decided", facts=Decision(values[name])) for n, name in enumerate(values, 1)]
    run = FinishedRun({}, (), [], events, None, cast("Any", None))
    teaching = load_teaching(SYSTEMS["ByzantineGroup"])
    assert [cue.text for cue in teaching.moments(run)][1:] == ["b decides red.", "c decides blue."]
    assert [teaching.caption(run, "c", at_ns) for at_ns in (2, 3)] == ["", "blue"]


def test_the_values_that_clients_were_given_count_and_not_those_that_they_proposed() -> None:
    history = []
    for process, proposed in enumerate(("red", "blue")):
        history.append(Event(process, "invoke", "propose", "decision", proposed, 0))
        history.append(Event(process, "ok", "propose", "decision", "red", 1))
    assert facts_of("PaxosGroup", [], history) == {"values_chosen": 1}


def test_a_shops_steps_show_the_first_odd_reply_of_each_kind_since_the_fault() -> None:
    def read(start: int, end: int, unseen: list[str], states: dict[str, str]) -> Operation:
        return Operation(start, 1, "read", "ann", unseen, states, "ok", start, end, "orders-0")

    operations = [
        Operation(0, 0, "order", "ann", {"order": "o2"}, "pending", "ok", 0, 1),
        read(2, 3, [], {"o0": "reserved"}),
        read(11, 12, [], {"load-o0": "charged", "load-o1": "reserved"}),
        read(13, 14, ["o2"], {"o1": "charged"}),
        read(15, 2_000_000_015, [], {}),
    ]
    run = FinishedRun({}, (), operations, [], (10, 20), cast("Any", SimpleNamespace(checks=())))
    assert [(cue.at_ns, cue.text) for cue in load_teaching(SYSTEMS["OrderProcessing"]).moments(run)] == [
        (12, Mentioning("o1", "reserved", "not paid")),
        (14, Mentioning("o2", "lacks")),
        (2_000_000_015, Mentioning("2 s", "list")),
    ]


def test_a_nodes_caption_is_its_share_of_the_load_before_the_final_read() -> None:
    events = [
        event(at_ns, "a", "LoadSeen", facts=LoadSample({"a": load, "b": 10}, {}, {}))
        for at_ns, load in ((1, 10), (5, 30), (9, 10))
    ]
    write = Operation(0, 0, "write", "k", "v", None, "ok", 7, 8)
    run = FinishedRun({}, (), [write], events, None, cast("Any", None))
    caption = load_teaching(SYSTEMS["ShardedStore"]).caption
    assert [caption(run, "a", at_ns) for at_ns in (0, 2, 10)] == ["", "50 % of load", "75 % of load"]


def test_the_steps_of_paxos_show_a_value_that_stays_and_one_that_replaces_it() -> None:
    answers = [("red", "red"), ("blue", "red"), ("pink", "red"), ("grey", "grey"), ("teal", "grey")]
    operations = [
        Operation(n, n, "propose", "k", *answer, "ok", n, n + 1) for n, answer in enumerate(answers)
    ]
    run = FinishedRun({}, (), operations, [], None, cast("Any", None))
    assert [cue.text for cue in load_teaching(SYSTEMS["PaxosGroup"]).moments(run)] == [
        Mentioning("proposes blue", "red", "chosen"),
        Mentioning("proposes grey", "grey", "chosen"),
    ]


def test_only_the_longest_doubt_gets_steps() -> None:
    events = [
        event(11, "a", "InDoubt", facts=InDoubt("long", ())),
        event(12, "b", "InDoubt", facts=InDoubt("long", ())),
        event(13, "a", "InDoubt", facts=InDoubt("short", ())),
        event(14, "a", "DoubtResolved", facts=Resolution("short", False)),
        event(18, "a", "DoubtResolved", facts=Resolution("long", False)),
        event(19, "b", "DoubtResolved", facts=Resolution("long", False)),
    ]
    order = Operation(0, 0, "order", "ann", {"order": "long"}, "pending", "ok", 0, 1)
    run = FinishedRun({}, (), [order], events, (10, 20), cast("Any", SimpleNamespace(checks=())))
    assert [cue.at_ns for cue in load_teaching(SYSTEMS["OrderProcessing"]).moments(run)] == [11, 19]


def test_the_time_in_which_clients_connect_is_no_gap() -> None:
    second = 1_000_000_000
    spans = [(0, 3), (4, 4), (5, 5)]
    writes = [Operation(a, 0, "write", "k", a, None, "ok", a * second, b * second) for a, b in spans]
    assert [compute_client_facts(writes, None, since)["write_gap_s"] for since in (0, 4 * second)] == [3, 1]


def test_only_the_events_that_the_projector_missed_count() -> None:
    events = [
        event(11, "shop-orders-0", "MessagesMissed", facts=OffsetJump(21, 25)),
        event(12, "shop-projector-0", "MessagesMissed", facts=OffsetJump(37, 65)),
    ]
    run = FinishedRun({}, (), [], events, None, cast("Any", SimpleNamespace(checks=())))
    assert load_teaching(SYSTEMS["OrderProcessing"]).facts(run)["events_missed"] == 28
