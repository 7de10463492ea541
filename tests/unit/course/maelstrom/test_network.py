"""The router and its faults, between nodes whose part the test plays."""

from itertools import permutations
from statistics import mean

import pytest

from faultlab.sim.loop import MS
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.router import journal, network
from faultlab_course.maelstrom.router.nemesis import Fault, Nemesis, plan_faults

from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.course.maelstrom.staged import Wires, short

MANY = 400


def under(wires, *kinds, nth_last=0, seed=0):
    """Begins faults that last ten seconds."""
    nemesis = Nemesis(wires, wires.network, seed, lambda node: wires.calls.append(("restart", node)))
    nemesis.schedule([Fault(kind, 0, 10 * SECOND, nth_last) for kind in kinds])
    wires.wait(0)
    return nemesis.injections


def with_talker(nodes=3, **changes):
    """n1 has sent the most, so it is the target."""
    wires = Wires(nodes, **changes)
    wires.say("n1", "n0")
    wires.wait(1)
    wires.got["n0"].clear()
    return wires


def broken_links(wires):
    broken = set()
    for sender, receiver in permutations(wires.network.sent_to_peers, 2):
        wires.got[receiver].clear()
        wires.say(sender, receiver)
        if not wires.got[receiver]:
            broken.add((sender, receiver))
    return broken


def stream(wires):
    for number in range(MANY):
        wires.say("n0", "n1", n=number)
    wires.wait(5)
    return wires.numbers("n1")


def test_a_delivered_message_has_an_id_and_the_body_as_it_was():
    wires = Wires()
    wires.on_line("n0", b'{"id": 77, "src": "n0", "dest": "n1", "body": {"any": [1, {"thing": null}]}}\r')
    wires.on_line("n0", b"  ")
    body = {"any": [1, {"thing": None}]}
    assert wires.got["n1"] == [{"id": 0, "src": "n0", "dest": "n1", "body": body, "at": 0}]


@pytest.mark.parametrize(
    ("distribution", "longest_ms", "reorders"),
    [("constant", (100, 100), False), ("uniform", (190, 200), True), ("exponential", (400, 2000), True)],
)
def test_latencies_have_their_mean_and_shape(distribution, longest_ms, reorders):
    wires = Wires(latency=100, latency_dist=distribution)
    arrived = stream(wires)
    delays_ms = [message["at"] / MS for message in wires.got["n1"]]
    assert sorted(arrived) == list(range(MANY))
    assert mean(delays_ms) == pytest.approx(100, rel=0.15)
    assert longest_ms[0] <= max(delays_ms) <= longest_ms[1]
    assert (arrived != sorted(arrived)) == reorders


def test_services_have_the_latency_both_ways_and_clients_none():
    wires = Wires(latency=100)
    wires.say("n0", "lin-tso", type="ts")
    wires.say("n1", "c0")
    wires.network.request("c0", "n2", b"{}")
    wires.wait(1)
    assert [wires.got[name][0]["at"] for name in ("n0", "c0", "n2")] == [200 * MS, 0, 0]


@pytest.mark.parametrize("kind", ["partition", "one-way", "loss", "duplicate", "reorder"])
def test_no_fault_of_links_touches_clients_services_or_a_nodes_messages_to_itself(kind):
    wires = with_talker()
    (injection,) = under(wires, kind)
    for number in range(30):
        assert wires.ask("n1", "lin-tso", "ts")["ts"] == number
        wires.network.request("c0", "n1", b'{"n":%d}' % (2 * number))
        wires.say("n1", "n1", n=2 * number + 1)
        wires.say("n1", "c0", n=number)
    wires.wait(1)
    assert (wires.numbers("n1"), wires.numbers("c0")) == (list(range(60)), list(range(30)))
    assert injection.hits == 0


@pytest.mark.parametrize("seed", range(3))
def test_the_last_partition_cuts_off_the_node_that_sent_most_until_it_heals(seed):
    wires = with_talker()
    (injection,) = under(wires, "partition", seed=seed)
    assert broken_links(wires) == {("n1", "n0"), ("n1", "n2"), ("n0", "n1"), ("n2", "n1")}
    assert (injection.description, injection.hits) == (Mentioning("n1", "cut off"), 4)
    wires.wait(10)
    assert broken_links(wires) == set()


def test_earlier_partitions_are_a_minority_a_ring_and_a_bridge():
    def unreachable(nth_last):
        wires = Wires(5)
        under(wires, "partition", nth_last=nth_last)
        broken = broken_links(wires)
        return sorted(sum(link[0] == f"n{number}" for link in broken) for number in range(5))

    assert [unreachable(nth) for nth in (1, 2, 3)] == [[2, 2, 2, 3, 3], [2, 2, 2, 2, 2], [0, 2, 2, 2, 2]]


@pytest.mark.parametrize(
    ("nth_last", "end", "does"), [(0, 0, "no other node hears {}"), (1, 1, "{} hears no")]
)
def test_a_one_way_cut_breaks_the_direction_that_it_names(nth_last, end, does):
    wires = Wires()
    (injection,) = under(wires, "one-way", nth_last=nth_last)
    broken = broken_links(wires)
    (target,) = {link[end] for link in broken}
    assert len(broken) == 2
    assert injection.description.startswith(does.format(target))


@pytest.mark.parametrize("src", ["n2", "c0"])
def test_another_name_in_src_does_not_cross_a_cut(src):
    wires = with_talker()
    under(wires, "partition")
    wires.say("n1", "n0", src, n=1)
    wires.say("n2", "n0", "n1", n=2)
    assert [(message["src"], message["body"]["n"]) for message in wires.got["n0"]] == [("n1", 2)]


def test_a_cut_drops_a_message_when_it_would_arrive():
    wires = with_talker(latency=100)
    wires.say("n1", "n0", n=1)
    under(wires, "partition")
    wires.wait(9.95)
    wires.say("n1", "n0", n=2)
    wires.wait(1)
    assert wires.numbers("n0") == [2]
    assert [message.fate for message in wires.network.journal.messages[-2:]] == ["partition", "arrived"]


def test_loss_drops_a_quarter():
    wires = Wires()
    (injection,) = under(wires, "loss")
    assert MANY - len(stream(wires)) == injection.hits == pytest.approx(MANY / 4, rel=0.25)


def test_duplicate_repeats_a_quarter_and_the_nodes_are_not_charged_for_that():
    wires = Wires()
    (injection,) = under(wires, "duplicate")
    arrived = stream(wires)
    assert set(arrived) == set(range(MANY))
    assert len(arrived) - MANY == injection.hits == pytest.approx(MANY / 4, rel=0.25)
    assert wires.network.server_messages == MANY


def test_reorder_loses_nothing_and_counts_the_messages_that_were_overtaken():
    wires = Wires()
    (injection,) = under(wires, "reorder")
    arrived = stream(wires)
    assert sorted(arrived) == list(range(MANY))
    assert (
        injection.hits == sum(number < max(arrived[: index + 1]) for index, number in enumerate(arrived)) > 0
    )
    assert max(message["at"] for message in wires.got["n1"]) <= 500 * MS


def test_a_paused_node_gets_its_messages_afterwards_in_order():
    wires = with_talker()
    under(wires, "pause")
    assert (stream(wires), wires.calls) == ([], [("pause", "n1")])
    wires.wait(5)
    assert (wires.numbers("n1"), wires.calls[1:]) == (list(range(MANY)), [("resume", "n1")])


def test_a_killed_node_never_gets_the_messages_of_that_time():
    wires = with_talker()
    under(wires, "kill")
    stream(wires)
    assert (wires.network.is_down("n1"), wires.network.is_down("n0")) == (True, False)
    wires.wait(5)
    assert (wires.got["n1"], wires.calls) == ([], [("kill", "n1"), ("restart", "n1")])
    assert not wires.network.is_down("n1")


def test_a_pause_and_a_kill_at_once_take_different_nodes():
    assert len({injection.node for injection in under(with_talker(), "pause", "kill")}) == 2


def test_server_messages_are_all_without_a_client_even_dropped_ones():
    wires = with_talker()
    under(wires, "partition")
    wires.say("n1", "n0")
    wires.ask("n0", "lin-tso", "ts")
    wires.say("n2", "n2")
    wires.say("n0", "c0")
    wires.network.request("c0", "n0", b"{}")
    assert wires.network.server_messages == 5
    assert wires.network.sent_to_peers == {"n0": 0, "n1": 2, "n2": 0}


@pytest.mark.parametrize(
    ("line", "says"),
    [
        (b"Starting up", ["`Starting up`", "not JSON"]),
        (b"\xff\xfe", ["which is not JSON"]),
        (b"{", ["start of a message"]),
        (b'{"src":"n0"}{"src":"n0"}', ["holds several messages"]),
        (b"17", ["which is not a message"]),
        (b'{"level":"info"}', ["which is not a message"]),
        (b'{"src":"n0","body":{}}', ["which lacks dest"]),
        (b'{"src":"n0","dest":"n1","body":{},"type":"x"}', ['has "type" beside src']),
        (b'{"src":null,"dest":"n1","body":{}}', ["src is not"]),
        (b'{"src":"n0","dest":"n1","body":[]}', ["body an object"]),
        (b'{"src":"","dest":"n1","body":{}}', ['from ""', "set src"]),
        (b'{"src":"lin-kv","dest":"n1","body":{}}', ['a message from "lin-kv"']),
        (b'{"src":"n0","dest":"n9","body":{}}', ['"n9"', "not exist"]),
        (b'{"src":"n0","dest":"lin-kv","body":{"key":"\xff"}}', ["cannot be read"]),
        pytest.param(b"[" * 100_000, ["100"], id="deep line"),
        pytest.param(
            b'{"src":"n0","dest":"lin-kv","body":{"key":%s}}' % (b"[" * 101 + b"]" * 101),
            ["100"],
            id="deep body",
        ),
    ],
)
def test_a_line_that_is_no_message_is_explained(line, says):
    with pytest.raises(NodeError) as raised:
        Wires().on_line("n0", line)
    assert raised.value.node == "n0"
    assert_mentions(str(raised.value), *says)
    assert len(str(raised.value)) < 400


def test_each_request_of_a_client_allows_the_nodes_more_messages(monkeypatch):
    monkeypatch.setattr(network, "FREE_MESSAGES", 10)
    monkeypatch.setattr(network, "MESSAGES_PER_REQUEST", 100)
    wires = Wires()
    wires.network.request("c0", "n0", b"{}")
    with pytest.raises(NodeError, match=r"111 messages.*from n0 to n1.*loop"):
        stream(wires)


def test_only_messages_that_are_still_under_way_count_against_their_bound(monkeypatch):
    monkeypatch.setattr(network, "MAX_WAITING_BYTES", 10_000)
    wires = Wires(latency=100)
    for _ in range(MANY):
        wires.say("n0", "n1", n=0)
        wires.wait(0.05)
    with pytest.raises(NodeError, match="under way at once"):
        stream(wires)


def test_a_paused_nodes_buffer_overflows_without_blaming_the_senders(monkeypatch):
    monkeypatch.setattr(network, "MAX_WAITING_BYTES", 10_000)
    wires = with_talker()
    under(wires, "pause")
    stream(wires)
    wires.wait(5)
    assert wires.numbers("n1") == list(range(19))
    assert wires.network.journal.messages[-1].fate == "pause"


@pytest.mark.parametrize(("bound", "value"), [("MAX_MESSAGES", 3), ("MAX_BODY_BYTES", 25)])
def test_a_full_journal_keeps_the_first_messages_and_the_network_goes_on(bound, value, monkeypatch):
    monkeypatch.setattr(journal, bound, value)
    wires = Wires()
    for number in range(6):
        wires.say("n0", "n1", n=number)
        wires.wait(1)
    assert [message.id for message in wires.network.journal.messages] == [0, 1, 2]
    assert (wires.network.journal.full_at_ns, wires.numbers("n1")) == (3 * SECOND, list(range(6)))


def test_a_log_keeps_its_end_and_joins_the_parts_of_a_line():
    log = journal.Log(500)
    for at_ns, data in enumerate([b"old\n", b"one\ntw", b"o\n\n"]):
        log.add(at_ns, data)
    assert not log.truncated
    log.add(3, b"thr")
    assert log.truncated
    assert log.lines(0, 9) == [(1, b"one"), (2, b"two"), (3, b"thr")]


@pytest.mark.parametrize(
    ("time_limit", "interval", "spans"),
    [
        (20, 10, [(10, 20)]),
        (60, 10, [(10, 20), (30, 40), (50, 60)]),
        (4, 10, [(2, 4)]),
        (7, 2, [(1, 3), (5, 7)]),
    ],
)
def test_faults_come_at_the_same_times_for_every_seed_and_the_last_ends_with_the_load(
    time_limit, interval, spans
):
    for seed in range(5):
        options = short(
            "echo", 3, time_limit=time_limit, nemesis_interval=interval, nemesis=("loss",), seed=seed
        )
        assert [(fault.start_ns / SECOND, fault.end_ns / SECOND) for fault in plan_faults(options)] == spans
        assert [fault.nth_last for fault in plan_faults(options)] == list(reversed(range(len(spans))))


def test_a_single_node_has_no_links_to_break_and_a_kind_counts_once():
    assert [fault.kind for fault in plan_faults(short("echo", nemesis=("partition", "kill", "kill")))] == [
        "kill"
    ]
