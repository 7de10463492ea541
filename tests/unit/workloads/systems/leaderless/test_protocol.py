"""The protocol step by step, on a network without delay."""

from collections import deque
from itertools import permutations
from random import Random

import pytest

from faultlab.runtime.hosted.protocol import Answer, MemberContext, Request
from faultlab.systems.leaderless.messages import DurableState, Got, Repair, Settings
from faultlab.systems.leaderless.protocol import MAX_SIBLINGS, TICK_MS, Node, preference_list
from faultlab.systems.leaderless.sample import FORGET_MS, MAX_TEXT_BYTES, MAX_VERSIONS, Sampler
from faultlab.systems.leaderless.versions import Record


class Cluster:
    def __init__(self, names="abc", **settings):
        self.now_us, self.cut_off, self.delivered, self.results = 0, set(), [], []
        group = {"node": tuple(names)}
        self.nodes = {
            name: Node(
                MemberContext(name, group, Random(name), None, Settings(**settings), lambda: self.now_us),
                DurableState(),
            )
            for name in names
        }

    def ask(self, name, command, *args):
        self.now_us += 1
        self.nodes[name].step(Request("client", name, command, args))
        self._drain(name)
        return self.results.pop()

    def wait(self, seconds, cut_off=()):
        self.cut_off = set(cut_off)
        for _ in range(seconds * 1000 // TICK_MS):
            self.now_us += TICK_MS * 1000
            for name, node in self.nodes.items():
                node.tick()
                self._drain(name)

    def values(self, name, key):
        return self.nodes[name].row(name, key).record.values

    def sample(self, name):
        self.nodes[name].report()
        return self.nodes[name].status_fields["picture"]

    def _drain(self, name):
        queue = deque(self.nodes[name].ready().messages)
        while queue:
            message = queue.popleft()
            if isinstance(message, Answer):
                self.results.append(message.result)
            elif (message.sender in self.cut_off) == (message.to in self.cut_off):
                self.delivered.append(message)
                self.nodes[message.to].step(message)
                queue += self.nodes[message.to].ready().messages


def test_records_merge_to_the_same_in_any_order():
    first = Record().update({}, "a", 1, b"old")
    records = [
        first,
        first.update(first.clock, "a", 2, b"left"),
        Record().update(first.clock, "b", 3, b"right"),
    ]
    for x, y, z in permutations(records):
        assert x.merge(y).merge(z) == x.merge(y.merge(z)).merge(x)
        assert x.merge(y).merge(z).values == [b"left", b"right"]


def test_two_clients_that_take_turns_never_create_more_than_two_siblings():
    cluster, contexts = Cluster("abcde", versions="vectorClocks"), [b"", b""]
    for number, member in enumerate("abcde" * 4):
        cluster.ask(member, "MVSET", b"k", contexts[number % 2], b"%d" % number)
        contexts[number % 2], values = cluster.ask(member, "MVGET", b"k")
    assert values == [b"18", b"19"]
    assert sum(len(node.table) for node in cluster.nodes.values()) == 3


def test_a_substitute_that_has_handed_off_does_not_overwrite_its_earlier_write():
    cluster = Cluster("abcde", versions="vectorClocks", sloppy=True, anti_entropy_ms=0)
    order = preference_list(b"k", tuple("abcde"))
    for value in (b"first", b"second"):
        cluster.wait(1, cut_off=order[3:])
        assert cluster.ask(order[3], "MVSET", b"k", b"", value) == "+OK"
        cluster.wait(2)
    assert [cluster.values(owner, b"k") for owner in order[:3]] == [[b"first", b"second"]] * 3
    assert not any(cluster.nodes[substitute].table for substitute in order[3:])


def test_a_minority_refuses_reads_and_its_failed_write_surfaces_later():
    cluster = Cluster()
    cluster.wait(1, cut_off="c")
    assert cluster.ask("c", "GET", b"k").startswith("-UNAVAILABLE only 1 of the 2")
    assert cluster.ask("c", "SET", b"k", b"v").startswith("-UNKNOWN")
    cluster.wait(2)
    assert cluster.ask("a", "GET", b"k") == b"v"


@pytest.mark.parametrize(("repair", "copy"), [("blocking", [b"v"]), ("background", [b"v"]), ("none", [])])
def test_read_repair_updates_a_stale_copy(repair, copy):
    cluster = Cluster(read_repair=repair, hints=False, anti_entropy_ms=0)
    cluster.wait(1, cut_off="c")
    cluster.ask("a", "SET", b"k", b"v")
    cluster.wait(2, cut_off="a")
    assert cluster.ask("b", "GET", b"k") == b"v"
    assert cluster.values("c", b"k") == copy


@pytest.mark.parametrize("versions", ["lastWriterWins", "vectorClocks"])
@pytest.mark.parametrize(("tombstones_ms", "value"), [(1000, b"v"), (60_000, None)])
def test_a_deleted_value_returns_only_if_its_tombstone_has_expired(versions, tombstones_ms, value):
    cluster = Cluster(versions=versions, hints=False, tombstones_ms=tombstones_ms)
    cluster.ask("a", "SET", b"k", b"v")
    cluster.wait(1, cut_off="c")
    cluster.ask("a", "DEL", b"k")
    cluster.wait(2, cut_off="c")
    assert cluster.ask("a", "GET", b"k") is None
    cluster.wait(3)
    assert [cluster.ask(name, "GET", b"k") for name in "abc"] == [value] * 3


def test_anti_entropy_moves_only_the_records_that_differ():
    cluster = Cluster(hints=False)
    for key in range(500):
        cluster.ask("a", "SET", b"%d" % key, b"old")
    cluster.wait(1, cut_off="c")
    cluster.ask("a", "SET", b"7", b"new")
    cluster.wait(3)
    assert cluster.values("c", b"7") == [b"new"]
    assert {
        key for message in cluster.delivered if isinstance(message, Repair) for key in message.records
    } == {b"7"}


@pytest.mark.parametrize(
    "context", [b"x", b'{"\xff":1}', b'{"a":-1}', b'{"a":%d}' % 2**64, b" " * 70_000], ids=len
)
def test_a_bad_context_is_refused(context):
    assert Cluster(versions="vectorClocks").ask("a", "MVSET", b"k", context, b"v").startswith("-ERR")


def test_siblings_are_bounded_and_a_write_with_their_context_resolves_them():
    cluster = Cluster(versions="vectorClocks")
    results = [cluster.ask("a", "MVSET", b"k", b"", b"%d" % n) for n in range(MAX_SIBLINGS + 1)]
    assert [result[:4] for result in results] == ["+OK"] * MAX_SIBLINGS + ["-ERR"]
    cluster.ask("b", "MVSET", b"k", cluster.ask("b", "MVGET", b"k")[0], b"merged")
    assert cluster.ask("c", "MVGET", b"k")[1] == [b"merged"]


def test_a_read_counts_the_local_copy_even_if_another_answers_first():
    cluster = Cluster(write_quorum=1, read_quorum=1)
    cluster.ask("a", "SET", b"k", b"mine")
    node = cluster.nodes["a"]
    node.step(Request("client", "a", "GET", (b"k",)))
    node.step(Got("b", "a", list(node.operations)[-1], Record()))
    assert [message.result for message in node.ready().messages if isinstance(message, Answer)] == [b"mine"]


def replies(request):
    return {replica["member"]: replica["reply"] for replica in request["asked"]}


def test_a_sample_tells_the_quorum_from_late_and_outdated_copies():
    cluster = Cluster(hints=False, anti_entropy_ms=0)
    cluster.ask("a", "SET", b"k", b"old")
    assert sorted(replies(cluster.sample("a")["write"]).values()) == ["counted", "counted", "late"]
    cluster.wait(1, cut_off="c")
    cluster.ask("a", "SET", b"k", b"new")
    assert replies(cluster.sample("a")["write"]) == {"a": "counted", "b": "counted", "c": "none"}
    assert [cluster.sample(name)["versions"][0]["value"] for name in "abc"] == ["new", "new", "old"]
    cluster.wait(1, cut_off="b")
    cluster.ask("c", "GET", b"k")
    assert replies(cluster.sample("c")["read"]) == {"a": "counted", "b": "none", "c": "stale"}


def test_a_sample_shows_a_substitute_and_its_hint_until_that_is_delivered():
    cluster = Cluster("abcde", sloppy=True, anti_entropy_ms=0)
    first, _, away, substitute, _ = preference_list(b"k", tuple("abcde"))
    cluster.wait(1, cut_off=away)
    cluster.ask(first, "SET", b"k", b"v")
    assert {replica["member"]: replica["owner"] for replica in cluster.sample(first)["write"]["asked"]}[
        substitute
    ] == away
    assert cluster.sample(substitute)["hints"] == {away: 1}
    cluster.wait(1)
    assert cluster.sample(substitute).keys() == {"key", "owners"}


def test_a_sample_is_bounded_and_has_the_dots_of_siblings():
    cluster = Cluster(versions="vectorClocks")
    for _ in range(MAX_VERSIONS + 2):
        cluster.ask("a", "MVSET", b"k", b"", b"\xff" * 1000)
    sample = cluster.sample("b")
    assert (len(sample["versions"]), sample["moreVersions"]) == (MAX_VERSIONS, 2)
    assert len(sample["versions"][-1]["value"]) == MAX_TEXT_BYTES + 1
    assert [sample["versions"][-1]["dot"]] == [list(entry) for entry in sample["clock"].items()]


def test_the_lowest_key_is_followed_until_nobody_asks_for_it():
    sampler = Sampler()
    for key, now_ms, followed in [
        (b"b", 0, b"b"),
        (b"a", 1, b"a"),
        (b"c", 2, b"a"),
        (b"c", FORGET_MS + 2, b"c"),
    ]:
        sampler.on_request(key, now_ms)
        assert sampler.key == followed
