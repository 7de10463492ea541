"""The verdicts on broadcasts, sets and counters, and how a lost value is explained."""

import json
from dataclasses import replace

import pytest
from broadcast import Broadcast, Flood, GivesUp, NoGossip, OneHop
from g_counter import QueuedStaleRead
from g_set import GSet

from faultlab.sim.loop import MS
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.judge.scene import build_scene
from faultlab_course.maelstrom.judge.verdict import judge
from faultlab_course.maelstrom.options import Bounds, numbered_nodes
from faultlab_course.maelstrom.record import Lateness
from faultlab_course.maelstrom.router import journal
from faultlab_course.maelstrom.workloads import WORKLOADS
from faultlab_course.maelstrom.workloads.broadcast import build_topology
from faultlab_course.maelstrom.workloads.sets import GrowingSet

from tests.support.sentences import assert_mentions
from tests.unit.course.maelstrom.staged import FINAL, decided, did, finding, short, written
from tests.unit.course.maelstrom.virtual import judged, recorded

CUT = short("broadcast", 3, nemesis=("partition",), topology="line", time_limit=4)


def results(workload, nodes, *operations):
    return [finding.result for finding in WORKLOADS[workload].judge(written(workload, nodes, *operations))]


def final(result, on="n0", **more):
    return did(FINAL + int(on[1:]), "read", None, result, on=on, **more)


@pytest.mark.parametrize(
    ("topology", "links"),
    [
        ("line", "01 12 23 34 45 56"),
        ("grid", "01 12 34 45 03 14 25 36"),
        ("tree", "01 02 13 14 25 26"),
        ("tree2", "01 02 13 14 25 26"),
        ("tree3", "01 02 03 14 15 16"),
        ("tree4", "01 02 03 04 15 16"),
        ("total", " ".join(f"{low}{high}" for high in range(7) for low in range(high))),
    ],
)
def test_topologies_of_seven_nodes(topology, links):
    found = [
        node[1] + peer[1]
        for node, peers in build_topology(numbered_nodes(7), topology).items()
        for peer in peers
    ]
    assert sorted(found) == sorted(link[::way] for link in links.split() for way in (1, -1))
    assert build_topology(["n0"], topology) == {"n0": []}


@pytest.mark.parametrize("concurrency", ["1n", "1"])
@pytest.mark.parametrize("forgetful", numbered_nodes(3))
def test_every_nodes_final_read_counts_even_without_a_client_of_its_own(forgetful, concurrency):
    class Forgets(Broadcast):
        def on_read(self, message):
            self.reply(
                message, messages=[value for value in self.messages if (self.id, value) != (forgetful, 2)]
            )

    judgement = judged(Forgets, short("broadcast", 3, concurrency=concurrency))
    assert decided(judgement) == ("Fail", "nothingLost")
    assert_mentions(judgement.decisive.message, forgetful, "value 2", "final read", absent="never")


@pytest.mark.parametrize(
    ("operations", "lost", "invented"),
    [
        pytest.param([final([1]), final([1], "n1")], "pass", "pass", id="all there"),
        pytest.param([final([]), final([1], "n1")], "fail", "pass", id="missing, but not in the last read"),
        pytest.param([final([1]), final(None, "n1", outcome="fail")], "unknown", "pass", id="a read failed"),
        pytest.param([final([1, 1]), final([1], "n1")], "pass", "fail", id="twice"),
        pytest.param([final([1, 9]), final([1], "n1")], "pass", "fail", id="never added"),
        pytest.param(
            [did(0, "read", None, [1]), final([1]), final([1], "n1")], "pass", "fail", id="not yet added"
        ),
        pytest.param(
            [did(2, "broadcast", 2, outcome="fail"), final([1, 2]), final([1, 2], "n1")],
            "pass",
            "fail",
            id="refused, but there",
        ),
        pytest.param(
            [did(2, "broadcast", 2, outcome="info"), final([1]), final([1], "n1")],
            "pass",
            "pass",
            id="unknown and never read",
        ),
        pytest.param(
            [did(2, "broadcast", 2, outcome="info"), did(3, "read", None, [2]), final([1]), final([1], "n1")],
            "fail",
            "pass",
            id="unknown, but read once",
        ),
    ],
)
def test_the_rules_of_a_set(operations, lost, invented):
    assert results("broadcast", 2, did(1, "broadcast", 1), *operations) == [lost, invented]


def test_stable_latency_runs_from_when_a_value_is_known_to_the_last_read_without_it():
    record = written(
        "broadcast",
        1,
        did(1, "broadcast", 1),
        did(2, "read", None, []),
        did(3, "read", None, [1]),
        did(4, "broadcast", 2, took=4),
        did(5, "read", None, [2]),
        did(6, "read", None, [1]),
        did(7, "broadcast", 3),
        final([1, 2, 3]),
    )
    assert GrowingSet(record, "broadcast").stable_latencies_ms() == [0, 500, 3500]


def test_null_is_an_empty_list():
    class LikeGo(Broadcast):
        def on_read(self, message):
            self.reply(message, messages=list(self.messages) if self.host.now() > 1 else None)

    assert judged(LikeGo, short("broadcast")).verdict == "Pass"


def test_g_set_adds_some_elements_again():
    added = [operation.value for operation in recorded(GSet, short("g-set", rate=100)).get_operations("add")]
    assert len(set(added)) < len(added)


def test_a_value_lost_in_a_cut_is_reported_with_just_its_messages():
    record = recorded(Flood, CUT)
    lost = judge(record).decisive
    add, read = lost.operations
    scene = build_scene(record, lost)
    (dropped,) = (message for message in scene.messages if message.dropped)
    assert_mentions(
        lost.message,
        read.member,
        f"never got {add.value}",
        dropped.origin,
        "once",
        f"{dropped.sent_ns / SECOND:.1f} s",
        "partition",
        "never again",
    )
    bodies = [json.loads(message.body) for message in scene.messages]
    assert sorted(body["type"] for body in bodies) == sorted(
        ["broadcast", "broadcast_ok", "broadcast", "read", "read_ok"]
    )
    assert {body["message"] for body in bodies if body["type"] == "broadcast"} == {add.value}
    everywhere = set.intersection(*(set(read.result) for read in record.get_operations("read")[-3:]))
    missing = [
        broadcast.value
        for broadcast in record.get_operations("broadcast")
        if broadcast.value not in everywhere
    ]
    assert (add.value, lost.figures[0].value) == (missing[0], len(missing))


def test_a_msg_id_is_not_taken_for_the_value():
    class Pings(Flood):
        def started(self):
            super().started()
            self.ping(1)

        def ping(self, number):
            for peer in self.others:
                self.send(peer, {"type": "ping", "msg_id": number})
            self.after(0.5, lambda: self.ping(number + 1))

    assert "into the partition" in judged(Pings, CUT).decisive.message


def test_the_scene_has_the_senders_log_of_that_time():
    class Logs(GivesUp):
        def started(self):
            super().started()
            self.log("started")

    record = recorded(Logs, replace(CUT, nodes=numbered_nodes(2), rate=5))
    lost = judge(record).decisive
    add, read = lost.operations
    assert_mentions(lost.message, "3 times", "partition", "never again")
    (excerpt,) = build_scene(record, lost).logs
    texts = [line.text.decode() for line in excerpt.lines]
    assert excerpt.node == add.member
    assert f"giving up on sending {add.value} to {read.member}" in texts
    assert "started" not in texts


@pytest.mark.parametrize(
    ("node", "changes", "ending"),
    [
        (NoGossip, {}, ["no message", "contained"]),
        (OneHop, {"concurrency": "1"}, ["reached n1", "nobody"]),
        (Broadcast, {"nemesis": ("kill",)}, ["killed", "1.0 s", "nobody"]),
    ],
)
def test_other_ways_to_lose_a_value_have_their_own_sentences(node, changes, ending):
    assert_mentions(judged(node, short("broadcast", 3, topology="line", **changes)).decisive.message, *ending)


def test_after_a_full_journal_the_sentence_claims_nothing_about_messages(monkeypatch):
    monkeypatch.setattr(journal, "MAX_MESSAGES", 20)
    assert_mentions(
        judged(Flood, CUT).decisive.message,
        "final read lacks",
        "took",
        absent=["message", "messages", "sent", "never"],
    )


@pytest.fixture(scope="module")
def two_hops():
    """Values take up to 200 ms, and two messages each."""
    return recorded(Flood, short("broadcast", 3, topology="line", latency=100, rate=100))


def bounded(record, bounds, **changes):
    return judge(replace(record, options=replace(record.options, bounds=bounds), **changes))


def test_a_broadcast_must_stay_under_each_bound(two_hops):
    figures = {figure.name: figure.value for figure in judge(two_hops).figures}
    median, longest = figures["stableLatencyMedian"], figures["stableLatencyMax"]
    messages = 2 * len(two_hops.get_operations("broadcast")) / len(two_hops.operations)
    assert figures["messagesPerOperation"] == round(messages, 1)
    assert 0 < median < longest <= 200
    assert bounded(two_hops, Bounds(messages + 0.01, median + 1, longest + 1)).verdict == "Pass"
    assert decided(bounded(two_hops, Bounds(messages, 999, 999))) == ("Fail", "fewMessages")
    assert decided(bounded(two_hops, Bounds(9, median, 999))) == ("Fail", "fastEnough")
    assert decided(bounded(two_hops, Bounds(9, 999, longest))) == ("Fail", "fastEnough")


def test_a_busy_machine_excuses_only_the_latency_that_it_can_explain(two_hops):
    busy = Lateness(20 * MS, 40 * MS, 50 * MS)
    judgement = bounded(two_hops, Bounds(9, 999, 150), lateness=busy)
    assert decided(judgement) == ("Inconclusive", "fastEnough")
    assert_mentions(judgement.decisive.message, "20 ms", "hop", "stalled", "50 ms")
    assert bounded(two_hops, Bounds(9, 999, 150), lateness=busy._replace(p99_ns=MS)).verdict == "Fail"
    assert bounded(two_hops, Bounds(9, 999, 50), lateness=busy).verdict == "Fail"
    assert bounded(two_hops, Bounds(9, 10, 999), lateness=busy).verdict == "Fail"


def test_a_busy_machine_excuses_messages_only_if_it_held_the_load_back(two_hops):
    busy, bounds = Lateness(20 * MS, 40 * MS, 50 * MS), Bounds(0.5, 999, 999)
    assert decided(bounded(two_hops, bounds, lateness=busy, operation_count=100)) == (
        "Inconclusive",
        "fewMessages",
    )
    assert bounded(two_hops, bounds, lateness=busy).verdict == "Fail"
    assert bounded(two_hops, bounds, operation_count=100).verdict == "Fail"


ADDS = [
    did(1, "add", 10),
    did(2, "add", 4, outcome="info"),
    did(3, "add", -3, outcome="info"),
    did(4, "add", 4, outcome="info"),
    did(5, "add", 2, outcome="fail"),
    did(6, "read", None, 999),
]


def test_a_counter_ends_at_the_acknowledged_adds_and_any_subset_of_the_unknown_ones():
    values = [*range(-20, 40), 2**63]
    passing = [value for value in values if results("pn-counter", 1, *ADDS, final(value)) == ["pass"]]
    assert passing == [7, 10, 11, 14, 15, 18]


@pytest.mark.parametrize(
    ("finals", "result"),
    [
        ([final(14), final(14, "n1")], "pass"),
        ([final(13), final(14, "n1")], "fail"),
        ([final(14), final(13, "n1")], "fail"),
        ([final(10), final(14, "n1")], "unknown"),
        ([final(14), final(None, "n1", outcome="fail")], "unknown"),
        ([final(13), final(None, "n1", outcome="fail")], "fail"),
    ],
)
def test_every_nodes_final_value_counts(finals, result):
    assert results("pn-counter", 2, *ADDS, *finals) == [result]


@pytest.mark.parametrize("seed", range(8))
def test_a_stale_final_read_of_seq_kv_fails_for_every_seed_and_the_scene_has_that_answer(seed):
    record = recorded(QueuedStaleRead, short("g-counter", 2, seed=seed))
    wrong = finding(judge(record), "addsUp")
    assert wrong.result == "fail"
    scene = build_scene(record, wrong)
    assert scene.stale in scene.messages
    assert (scene.stale.origin, scene.stale.dest) == ("seq-kv", wrong.operations[0].member)
    assert json.loads(scene.stale.body)["value"] == wrong.operations[0].result
