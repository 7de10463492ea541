"""A split counter answers as one key would, except for the value that INCR returns."""

import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation, MoveOrder, Partitioning
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.data.instruction import INT64_MAX, Op, encode
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.mitigator.contract import SetRule
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.router.continuation import CallbackSlot
from faultlab.systems.sharding.router.rule_book import IF_RULE_KNOWN
from faultlab.systems.sharding.router.stored_names import list_part_names
from faultlab.systems.sharding.store.counters import MAX_PART
from faultlab.systems.sharding.store.steps import Step

from tests.unit.workloads.systems.sharding.router.shard_world import World
from tests.unit.workloads.systems.sharding.router.test_rules import hold_back, leader_of, rest

pytestmark = pytest.mark.slow

RULE = SubSharded(b"hits", 8)
PERMITTING = Mitigation("act", allow=("subShard",), hot_at=100.0, sub_shardable_keys=("hits",))


class Store(World):
    """Four nodes with the counter `hits`."""

    def __init__(self, shards=4, **options):
        super().__init__(shards=shards, **options)
        self.order(lambda old: changes.next_version(old, mitigation=PERMITTING))

    @property
    def map(self):
        return max((node.maps.current for node in self.nodes.values()), key=lambda known: known.version)

    @property
    def home(self):
        """The store of the leader of the counter's shard."""
        return self.nodes[leader_of(self, b"hits")].groups[self.nodes["n0"].maps.group_of(b"hits")].store

    @property
    def counters(self):
        return self.home.ownership.counters

    def count(self, times):
        for turn in range(times):
            assert isinstance(self.ask("INCR", "hits", at=self.names[turn % 4]), int)

    def split_at(self, total):
        """Brings the counter to `total`, of which some is in every part."""
        assert self.ask("SET", "hits", total - 40) == "+OK"
        if RULE not in self.map.rules:
            self.order(lambda old: changes.set_rule(old, RULE))
        self.wait(lambda: self.counters.is_split(b"hits"))
        for _ in range(2):  # The first round finds out whether the epoch that a node knows is over.
            rest(self, 0.3)
            self.count(4)
        self.count(32)
        assert int(self.home.value(b"hits")) <= total - 28
        return self

    def list_records(self):
        shards = [m for node in self.nodes.values() for m in node.groups.values() if m.group and m.is_leader]
        return [name for member in shards for name in member.store.ownership.counters.records]


@pytest.fixture(scope="module")
def store():
    return Store()


@pytest.mark.parametrize(
    ("command", "reply", "value"),
    [
        ("SET hits 0 EX 3600 NX", None, b"120"),
        ("SET hits 0 NX", None, b"120"),
        ("SETNX hits 0", 0, b"120"),
        ("SET hits 5 XX GET", b"120", b"5"),
        ("GETSET hits 0", b"120", b"0"),
        ("GETDEL hits", b"120", None),
        ("CAS hits 120 7", 1, b"7"),
        ("APPEND hits x", 4, b"120x"),
        ("SET hits 007", "+OK", b"007"),
        ("MSET other 1 hits 1_0", "+OK", b"1_0"),
        ("DEL hits nobody", 1, None),
        ("EXPIRE hits 0", 1, None),
    ],
)
def test_a_write_means_the_whole_counter(store, command, reply, value):
    store.split_at(120)
    assert store.ask(*command.split()) == reply
    assert [store.ask("GET", "hits", at=name) for name in store.names] == [value] * 4


def test_reads_see_the_whole_counter_and_leave_it_split(store):
    store.split_at(100)
    epoch = store.counters.records[b"hits"].epoch
    reads = ["GET hits", "STRLEN hits", "MGET hits {hits}x y", "EXISTS hits hits", "TYPE hits", "TTL hits"]
    replies = [b"100", 3, [b"100", None, None], 2, "+string", -1]
    assert [store.ask(*read.split()) for read in reads] == replies
    assert store.counters.is_split(b"hits")
    assert store.counters.records[b"hits"].epoch == epoch


def test_many_parts_on_one_shard_are_read_in_one_request():
    store = Store(shards=1)
    store.ask("SET", "hits", 0)
    store.order(lambda old: changes.set_rule(old, SubSharded(b"hits", 16)))
    store.wait(lambda: store.counters.is_split(b"hits"))
    store.count(40)
    assert [store.ask("GET", "hits", at=name) for name in store.names] == [b"40"] * 4


@pytest.mark.parametrize("value", ["abc", "007", INT64_MAX])
def test_an_increment_fails_where_it_would_on_one_key(store, value):
    store.split_at(100)
    store.ask("SET", "hits", value)
    for turn in range(16):
        assert store.ask("INCR", "hits", at=store.names[turn % 4]).startswith("-ERR ")
        rest(store, 0.1)
    assert store.ask("GET", "hits") == str(value).encode()


def test_large_increments_add_up_to_the_last_integer_and_no_further(store):
    store.split_at(100)
    for _ in range(16):
        assert isinstance(store.ask("INCRBY", "hits", MAX_PART - 10), int)
    assert store.ask("GET", "hits") == b"%d" % (100 + 16 * (MAX_PART - 10))
    store.split_at(100)
    assert store.ask("INCRBY", "hits", INT64_MAX - 99).startswith("-ERR ")
    store.split_at(100)
    assert store.ask("INCRBY", "hits", INT64_MAX - 100) == INT64_MAX


@pytest.mark.parametrize("command", ["SET hits 0 EX 2", "EXPIRE hits 2"])
def test_a_deadline_ends_the_whole_counter(store, command):
    store.split_at(100)
    store.ask(*command.split())
    for _ in range(6):
        store.count(8)
        rest(store, 0.2)
    assert store.ask("PTTL", "hits") > 0
    rest(store, 1)
    assert [store.ask(name, "hits") for name in ("GET", "EXISTS", "TTL")] == [None, 0, -2]


@pytest.mark.parametrize("partitioning", [Partitioning(), Partitioning("range", ("g", "n", "t"))])
def test_listings_show_one_key_also_on_a_node_that_does_not_know_the_rule(partitioning):
    store = Store(partitioning=partitioning)
    store.ask("MSET", "a", 1, "m", 2, "z", "1_0")
    store.split_at(60)
    store.nodes["n3"].router.rule_book.counters.clear()
    for name in ("n0", "n3"):
        counts = [("DBSIZE",), ("COUNT", "a", "n"), ("SUM",), ("SUM", "b", "n"), ("SUM", "m", "")]
        assert [store.ask(*words, at=name) for words in counts] == [4, 3, 63, 62, 2]
        assert store.ask("RANGE", "", "n", "VALUES", at=name)[1] == [b"a", b"1", b"hits", b"60", b"m", b"2"]
        assert sorted(store.ask("KEYS", "*", at=name)) == [b"a", b"hits", b"m", b"z"]
        assert sorted(store.ask("SCAN", 0, "COUNT", 10_000, at=name)[1]) == [b"a", b"hits", b"m", b"z"]


def test_a_dropped_rule_leaves_one_key_and_nothing_else():
    store = Store().split_at(100)
    late = next(name for name in reversed(store.names) if not store.nodes[name].leads_directory)
    hold_back(store, late)
    store.order(lambda old: changes.drop_rule(old, RULE))
    store.wait(lambda: not store.map.rules)
    assert store.home.value(b"hits") == b"100"
    assert [store.ask("INCR", "hits", at=late) for _ in range(8)] == list(range(101, 109))
    assert store.ask("EXPIRE", "hits", 10) == 1
    assert store.list_records() == []


def test_a_counter_stays_split_and_whole_while_every_shard_moves():
    store = Store().split_at(100)
    for shard, placement in store.map.shards.items():
        order = MoveOrder("move", shard, to=tuple(set(store.names) - set(placement.nodes)))
        store.order(lambda old, order=order: changes.apply_order(old, order))
        store.count(8)
        store.wait(lambda: not store.map.moves)
    rest(store, 0.1)
    assert int(store.home.value(b"hits")) < 80
    assert store.ask("GETSET", "hits", 0) == b"132"


def test_a_fold_that_its_node_began_and_left_is_finished_by_the_next_increment(store):
    store.split_at(100)
    epoch = store.counters.records[b"hits"].epoch
    for name in list_part_names(store.map.space, b"hits", 8):
        seal = encode((Step.SEAL, name, epoch))
        store.nodes["n0"].router.submit_internal(Kind.WRITE, seal, name, CallbackSlot(lambda _: None))
    rest(store, 0.1)
    store.count(8)
    store.wait(lambda: store.counters.records[b"hits"].epoch > epoch)
    assert store.ask("GET", "hits") == b"108"


class TestMigration:
    """Counters as 0.6.0 stored them: the parts are keys, and the key itself need not exist."""

    @staticmethod
    def make_store(own_value, *, written):
        store = Store()
        store.versions = dict.fromkeys(store.names, 2) | {"n3": 1}
        for node in store.nodes.values():
            node.controller._version_of = store.versions.get
        for name in list_part_names(store.map.space, b"hits", 8):
            store.ask("SET", name, 10)
        if own_value is not None:
            store.ask("SET", "hits", own_value)
        rules = (replace(RULE, written=written),)
        store.order(lambda old: changes.next_version(old, rules=rules, counted_since={b"hits": old.version}))
        rest(store, 0.1)
        return store

    @pytest.mark.parametrize("written", [True, False])
    @pytest.mark.parametrize(("own_value", "total"), [(None, b"70"), (5, b"75")])
    def test_it_has_its_whole_sum_once_all_nodes_are_upgraded(self, own_value, total, written):
        store = self.make_store(own_value, written=written)
        store.versions["n3"] = 2
        reads = []
        for _ in range(200):
            reads += [store.send(name, "GET", "hits") for name in store.names]
            rest(store, 0.001)
        store.wait(lambda: all(read.results for read in reads))
        assert {read.results[0] for read in reads} == {total}
        assert (store.map.rules, store.map.counted_since) == ((RULE,) if written else (), {})
        assert store.ask("KEYS", "*") == [b"hits"]
        assert store.ask("GETSET", "hits", 0) == total

    @pytest.mark.parametrize("parts_left", [7, 1])
    def test_the_next_leader_of_the_directory_does_not_add_the_parts_again(self, parts_left):
        store = self.make_store(5, written=False)
        store.versions["n3"] = 2
        leader = next(node for node in store.nodes.values() if node.leads_directory)
        submit, deletions = leader.router.submit_internal, []

        def lose_last_deletions(kind, command, key, slot):
            if command[1] == Op.DEL:
                deletions.append(key)
            if len(deletions) <= 7 - parts_left:
                submit(kind, command, key, slot)

        leader.router.submit_internal = lose_last_deletions
        store.wait(lambda: deletions)
        rest(store, 0.1)
        assert store.home.value(b"hits") == b"75"
        store.down.update(name for name, node in store.nodes.items() if node is leader)
        store.wait(lambda: not store.map.rules, 20)
        store.down.clear()
        rest(store, 1)
        assert [store.ask("GET", "hits"), store.ask("KEYS", "*")] == [b"75", [b"hits"]]

    def test_beside_an_older_node_it_is_refused_and_stays_as_it_was(self):
        store = self.make_store(5, written=True)
        for command in ("GET hits", "MGET hits other", "INCR hits", "SET hits 0 NX", "DEL hits", "DBSIZE"):
            assert store.ask(*command.split()).startswith("-TRYAGAIN ")
        with pytest.raises(changes.ChangeRefused, match="n3"):
            store.nodes["n0"].controller.check_action(SetRule(SubSharded(b"other", 4)))
        store.versions["n3"] = 2
        assert store.ask("GET", "hits") == b"75"

    def test_an_older_node_gets_no_permission_to_write_its_parts(self):
        store = self.make_store(5, written=True)
        replies = []
        question = IF_RULE_KNOWN + encode((Op.EXISTS, b"hits"))
        store.nodes["n3"].router.submit(Kind.READ, question, b"hits", CallbackSlot(replies.append))
        store.wait(lambda: replies)
        assert replies[0].startswith("-")
