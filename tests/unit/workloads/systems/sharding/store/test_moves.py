"""Tokens pass from one group to another: nothing is lost or done twice, and no token has two owners."""

import random

import msgspec
import pytest

from faultlab.runtime.peers.frames import MAX_FRAME_BYTES
from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.kv.snapshot import read_chunks
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval, contains, intersection
from faultlab.systems.sharding.placement.space import SLOT_TOKENS, TokenSpace
from faultlab.systems.sharding.store import mover, steps
from faultlab.systems.sharding.store.mover import Mover, MoverChannels, Pace
from faultlab.systems.sharding.store.shard_store import CLOSED, ELSEWHERE, ShardStore

from tests.support.sentences import mentions

UPPER = (Interval(SLOT_TOKENS[8192], None),)


def command(*words):
    args = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return prepare(COMMANDS[str(words[0])], args, "")


class Group:
    """One group, whose log is applied at once."""

    def __init__(self, number, space):
        self.number, self.store, self.index = number, ShardStore(space), 0

    def write(self, data):
        self.index += 1
        return self.store.apply(Entry(self.index, 1, data))

    def restart(self):
        """Rebuilds the store from a snapshot, as another member would."""
        other = ShardStore(self.store.ownership.space)
        other.load(read_chunks(self.store.freeze().chunks()))
        assert other.fingerprint() == self.store.fingerprint()
        self.store = other


class Pair:
    """Two groups, the mover between them, and replies that take their time or never come."""

    def __init__(self, seed, space=None, pace=None):
        self.rng = random.Random(seed)
        space = space or TokenSpace()
        self.source, self.target = Group(1, space), Group(2, space)
        self.groups = {1: self.source, 2: self.target}
        self.source.write(steps.encode_found(EVERYTHING))
        self.now, self.term, self.stops = 0.0, 1, []
        self.waiting = []
        self.lossy = 0.0
        self.pace, self.chunk_problem, self.blocked, self.sent = pace or Pace(), None, [], []
        self.mover = self.new_mover()

    def new_mover(self):
        return Mover(
            1,
            self.source.store,
            MoverChannels(
                lambda data, reply: self.send(1, data, reply),
                self.send,
                lambda _: self.chunk_problem,
                lambda _, why: self.blocked.append(why),
            ),
            lambda: self.now,
            self.pace,
            lambda _, target: self.stops.append(target),
        )

    def send(self, group, data, reply):
        self.sent.append(data)
        self.waiting.append((group, data, reply))

    def deliver(self):
        """One of the commands under way arrives, or is lost, and so may be its answer."""
        group, data, reply = self.waiting.pop(self.rng.randrange(len(self.waiting)))
        fate = self.rng.random()
        if fate < self.lossy:
            reply("-NOTLEADER nothing happened")
            return
        result = self.groups[group].write(data)
        if fate < 2 * self.lossy:
            if self.rng.random() < 0.5:
                self.waiting.append((group, data, lambda _: None))  # it comes again, late
            result = "-UNKNOWN nobody knows"
        reply(result)

    def change_leader(self):
        """Changes the leader. The old leader's commands may still arrive, but it gets no replies."""
        self.mover.stop()
        self.source.restart()
        self.term += 1
        self.mover = self.new_mover()

    def step(self):
        self.now += 0.01
        self.mover.advance(self.term)
        if self.waiting:
            self.deliver()

    def owner(self, key):
        token = self.source.store.ownership.space.token_of(key)
        owners = [g for g in self.groups.values() if contains(g.store.ownership.owned, token)]
        assert len(owners) <= 1, f"{key} is owned twice"
        return owners[0] if owners else None


def finish(pair):
    for _ in range(3000):
        if pair.source.store.ownership.giving is None:
            return
        pair.step()
    raise AssertionError(f"the move does not end: {pair.source.store.ownership}")


def test_a_command_on_a_key_that_is_not_here_is_refused_and_says_where_it_went():
    pair = Pair(1)
    assert pair.source.write(command("SET", "a", 1)) == "+OK"
    assert pair.target.write(command("SET", "a", 1)) == f"{ELSEWHERE}0"
    pair.source.write(steps.encode_begin(7, EVERYTHING, 2))
    finish(pair)
    assert pair.source.write(command("SET", "a", 2)) == f"{ELSEWHERE}2"
    assert pair.source.store.read(command("GET", "a")) == f"{ELSEWHERE}2"
    assert pair.target.store.read(command("GET", "a")) == b"1"
    assert len(pair.source.store) == 0
    assert pair.stops == [None, 2]


def test_between_closing_and_the_targets_confirmation_nobody_serves_the_tokens():
    pair = Pair(1)
    pair.source.write(command("SET", "a", 1))
    pair.source.write(steps.encode_begin(7, EVERYTHING, 2))
    pair.source.write(steps.encode_close(7))
    assert pair.source.write(command("INCR", "a")) == CLOSED
    assert pair.source.store.read(command("GET", "a")) == CLOSED
    assert pair.source.store.read(command("DBSIZE")) == 0
    finish(pair)
    assert pair.target.write(command("INCR", "a")) == 2


def test_a_move_that_the_target_refuses_leaves_everything_as_it_was():
    pair = Pair(3)
    for number in range(100):
        pair.source.write(command("SET", number, number))
    pair.source.write(steps.encode_begin(7, UPPER, 2))
    for _ in range(2):
        pair.step()
    assert pair.target.write(steps.encode_refuse(7)) == [b"refused"]
    finish(pair)
    assert pair.source.store.read(command("DBSIZE")) == 100
    assert len(pair.target.store) == 0
    assert pair.source.write(steps.encode_begin(7, UPPER, 2)) == [b"kept"]


def test_the_first_word_of_the_target_counts():
    pair = Pair(4)
    pair.source.write(steps.encode_begin(7, UPPER, 2))
    finish(pair)
    assert pair.target.write(steps.encode_refuse(7)) == [b"took"]


@pytest.mark.slow
@pytest.mark.seeds
@pytest.mark.parametrize("space", [TokenSpace(), TokenSpace("keys")], ids=["slots", "keys"])
@pytest.mark.parametrize("seed", range(30))
def test_whatever_happens_on_the_way_no_write_is_lost_or_doubled(seed, space):
    """Counters that go up while they move, by leaders that change, with answers that are lost."""
    pair = Pair(seed, space)
    rng = pair.rng
    pair.lossy = rng.choice((0.0, 0.1, 0.3))
    keys = [f"k{number}".encode() for number in range(rng.choice((5, 60, 300)))]
    counts = dict.fromkeys(keys, 0)
    tokens = (
        EVERYTHING if rng.random() < 0.3 else UPPER if space.kind == "slots" else (Interval(b"k2", b"k7"),)
    )
    pair.source.write(steps.encode_begin(1, tokens, 2))
    for at in range(2000):
        for key in rng.choices(keys, k=rng.randrange(4)):
            for group in pair.groups.values():
                result = group.write(command("INCR", key))
                if isinstance(result, int):
                    counts[key] += 1
                    assert result == counts[key]
                    assert pair.owner(key) is group
        if rng.random() < 0.01:
            pair.change_leader()
        if rng.random() < 0.001:
            pair.target.write(steps.encode_refuse(1))
        if rng.random() < 0.01:
            pair.target.restart()
        pair.step()
        if pair.source.store.ownership.giving is None and at > 300:
            break
    pair.lossy = 0.0
    finish(pair)
    for key, count in counts.items():
        owner = pair.owner(key)
        assert owner is not None
        assert owner.store.read(command("GET", key)) == (b"%d" % count if count else None)
    outcome = pair.source.store.ownership.settled[1]
    assert outcome == {"took": "gave", "refused": "kept"}[pair.target.store.ownership.settled[1]]
    moved = intersection(tokens, pair.target.store.ownership.owned)
    assert moved == (tokens if outcome == "gave" else ())


def test_values_of_every_kind_arrive_with_their_deadlines():
    pair = Pair(5)
    pair.source.write(command("RPUSH", "list", "a", "b"))
    pair.source.write(command("SADD", "set", "x", "y"))
    pair.source.write(command("HSET", "hash", "field", "value"))
    pair.source.write(command("ZADD", "sorted", "1.5", "m"))
    pair.source.store.data.now_ms = 1000
    pair.source.write(command("SET", "soon", "gone"))
    pair.source.store.data.expire_at(b"soon", 5000)
    pair.source.write(steps.encode_begin(1, EVERYTHING, 2))
    finish(pair)
    read = pair.target.store.read
    assert read(command("LRANGE", "list", 0, -1)) == [b"a", b"b"]
    assert set(read(command("SMEMBERS", "set"))) == {b"x", b"y"}
    assert read(command("HGETALL", "hash")) == {b"field": b"value"}
    assert read(command("ZSCORE", "sorted", "m")) == 1.5
    assert pair.target.store.data.expires == {b"soon": 5000}


def test_ranges_and_sums_leave_out_what_the_shard_does_not_own():
    pair = Pair(6, TokenSpace("keys"))
    for name in "abcdef":
        pair.source.write(command("SET", name, ord(name)))
    pair.source.write(steps.encode_begin(1, (Interval(b"c", b"e"),), 2))
    pair.source.write(steps.encode_close(1))
    assert pair.source.store.read(steps.encode_range_read(b"", None, 10, False)) == [b"a", b"b", b"e", b"f"]
    assert pair.source.store.read(steps.encode_range_read(b"b", b"f", 10, True)) == [
        b"b",
        b"98",
        b"e",
        b"101",
    ]
    assert pair.source.store.read(steps.encode_count(b"", None, False)) == 4
    assert pair.source.store.read(steps.encode_count(b"b", None, True)) == [3, 98 + 101 + 102]


def test_a_snapshot_without_ownership_is_refused():
    from faultlab.systems.raft.errors import BadState
    from faultlab.systems.raft.kv.store import KeyValueStore

    with pytest.raises(BadState, match="has no valid shard ownership"):
        ShardStore(TokenSpace()).load(KeyValueStore().freeze())


def test_steps_stay_below_what_messagepack_holds_in_one_byte():
    assert all(64 <= step < 128 for step in steps.Step)
    assert msgspec.msgpack.decode(steps.encode_close(5)) == [steps.Step.CLOSE, 5]


def test_a_value_longer_than_a_frame_moves_and_survives_a_snapshot_of_the_target():
    pair, element = Pair(1), b"x" * 1_000_000
    for _ in range(18):
        pair.source.write(command("RPUSH", "feed", element))
    pair.source.write(steps.encode_begin(7, EVERYTHING, 2))
    while sum(map(len, pair.sent)) <= MAX_FRAME_BYTES + 1000:
        pair.step()
    pair.target.restart()
    assert len(pair.target.store) == 0
    finish(pair)
    assert pair.target.store.export_key(b"feed")[1] == [element] * 18
    assert max(map(len, pair.sent)) < 1_000_000
    assert sum(map(len, pair.sent)) < 19_000_000, "nothing was sent twice"


def moving_large_list(seed=1):
    pair = Pair(seed, pace=Pace(part_bytes=100, chunk_bytes=200))
    pair.source.write(command("RPUSH", "feed", "x" * 1000))
    pair.source.write(steps.encode_begin(7, EVERYTHING, 2))
    return pair


@pytest.mark.parametrize("seed", range(6))
def test_a_large_value_that_is_written_all_the_time_arrives_whole(seed):
    pair, expected = moving_large_list(seed), [b"x" * 1000]
    pair.lossy = 0.05
    for number in range(400):
        if pair.source.store.ownership.giving is None:
            break
        if isinstance(pair.source.write(command("RPUSH", "feed", number)), int):
            expected.append(b"%d" % number)
            pair.source.write(command("SET", "other", number))
        if number == 3 + 5 * seed:
            pair.change_leader()
            pair.target.restart()
        pair.step()
    assert pair.target.store.read(command("LRANGE", "feed", 0, -1)) == expected


def test_older_nodes_get_a_part_whole_if_it_fits_into_a_frame():
    pair = moving_large_list()
    pair.chunk_problem = "n2 runs an older version"
    finish(pair)
    assert pair.owner(b"feed") is pair.target
    assert all(data[1] != steps.Step.CHUNK for data in pair.sent)


@pytest.mark.parametrize("then", ["upgraded", "cancelled", "closed"])
def test_a_value_too_large_for_older_nodes_stays_served_and_the_move_says_why(then, monkeypatch):
    monkeypatch.setattr(mover, "MAX_UNCHUNKED_BYTES", 500)
    pair = moving_large_list()
    pair.chunk_problem = "n2 runs an older version"
    for _ in range(300):
        pair.step()
    assert [mentions(why, "n2", "older version") for why in pair.blocked] == [True]
    assert {data[1] for data in pair.sent} == {steps.Step.TAKE}
    assert pair.owner(b"feed") is pair.source
    if then == "upgraded":
        pair.chunk_problem = None
    elif then == "cancelled":
        pair.target.write(steps.encode_refuse(7))
    else:
        pair.source.write(steps.encode_close(7))
    finish(pair)
    assert pair.owner(b"feed") is (pair.target if then == "upgraded" else pair.source)


def test_a_split_does_not_copy_changes_of_keys_that_stay():
    pair = Pair(1)
    pair.source.write(steps.encode_begin(7, UPPER, 2))
    pair.step()
    for number in range(20):
        pair.source.write(command("SET", number, number))
    finish(pair)
    assert len(pair.source.store) + len(pair.target.store) == 20


def test_a_late_part_of_an_earlier_leader_does_not_revive_a_deleted_key():
    pair = Pair(1)
    pair.source.write(command("SET", "a", 1))
    pair.source.write(steps.encode_begin(7, EVERYTHING, 2))
    pair.step()
    _, late, _ = pair.waiting.pop()
    pair.source.write(command("DEL", "a"))
    pair.change_leader()
    pair.step()
    pair.target.write(late)
    finish(pair)
    assert pair.target.store.read(command("GET", "a")) is None
