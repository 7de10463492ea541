"""Commands that concern several shards, on whole nodes: they are answered whole, or not at all."""

import random

import pytest

from faultlab.contract.sharding import Partitioning
from faultlab.systems.sharding.directory import changes

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.sharding.router.shard_world import Answer, World

BY_KEY = Partitioning("range", ("g", "n", "t"))
LETTERS = "abcdefghijklmnopqrstuvwxyz"


@pytest.fixture(scope="module", params=["hash", "range"])
def filled(request):
    """Returns a store with 26 keys, whose values are 0 to 25."""
    world = World(shards=4, partitioning=BY_KEY if request.param == "range" else None)
    assert world.ask("MSET", *[word for at, key in enumerate(LETTERS) for word in (key, at)]) == "+OK"
    return world


def move(world, shard):
    """Begins to move a shard to the node that has no copy of it; whether it is over."""
    where = world.nodes["n0"].maps.current.shards[shard]
    new = next(name for name in world.names if name not in where.nodes)
    world.order(lambda old: changes.begin_move(old, shard, (new, *where.nodes[:2]), "a test"))
    return lambda: all(
        node.maps.current.shards[shard].group != where.group and not node.maps.current.moves
        for node in world.nodes.values()
    )


@pytest.mark.slow
def test_many_keys_are_answered_in_the_order_in_which_they_were_named(filled):
    assert filled.ask("MGET", "z", "a", "nobody", "m", "a") == [b"25", b"0", None, b"12", b"0"]
    assert filled.ask("EXISTS", "a", "nobody", "z", "z") == 3
    assert filled.ask("MSET", "tmp1", 1, "tmp2", 2, "tmp1", 3, at="n2") == "+OK"
    assert filled.ask("MGET", "tmp1", "tmp2") == [b"3", b"2"]
    assert filled.ask("DEL", "tmp1", "tmp2", "tmp3", at="n3") == 2


@pytest.mark.slow
def test_the_store_is_listed_as_if_it_had_no_shards(filled):
    assert filled.ask("DBSIZE") == 26
    assert sorted(filled.ask("KEYS", "[a-e]")) == [b"a", b"b", b"c", b"d", b"e"]
    cursor, seen = b"0", []
    while not seen or cursor != b"0":
        cursor, keys = filled.ask("SCAN", cursor, "COUNT", 1)
        seen += keys
    assert sorted(seen) == [key.encode() for key in LETTERS]


@pytest.mark.slow
def test_a_range_comes_in_order_and_in_pages(filled):
    assert filled.ask("RANGE", "e", "i") == [b"0", [b"e", b"f", b"g", b"h"]]
    assert filled.ask("RANGE", "y", "", "VALUES") == [b"0", [b"y", b"24", b"z", b"25"]]
    cursor, pages = b"0", []
    while not pages or cursor != b"0":
        cursor, keys = filled.ask("RANGE", "", "", "LIMIT", 7, "CURSOR", cursor)
        assert len(keys) <= 7
        pages += keys
    assert pages == [key.encode() for key in LETTERS]


def test_keys_and_their_numbers_are_summed_up(filled):
    assert (filled.ask("COUNT"), filled.ask("COUNT", "c", "f")) == (26, 3)
    assert (filled.ask("SUM"), filled.ask("SUM", "c", "f")) == (325, 2 + 3 + 4)
    assert filled.ask("COUNT", "f", "c") == 0


def test_only_range_partitioning_answers_a_range_from_few_shards(filled):
    few = filled.nodes["n0"].maps.current.space.kind == "keys"
    assert filled.ask("RANGE", "a", "c", "STATS")[1] == {"asked": 1 if few else 4, "shards": 4}
    assert filled.ask("RANGE", "f", "o", "STATS")[1] == {"asked": 3 if few else 4, "shards": 4}
    assert filled.ask("RANGE", "f", "o", "LIMIT", 1, "STATS")[1]["asked"] == (1 if few else 4)
    assert filled.ask("SUM", "a", "c", "STATS") == [1, {"asked": 1 if few else 4, "shards": 4}]


@pytest.mark.parametrize(
    ("words", "code"),
    [
        (("RANGE", "a", "b", "LIMIT", "0"), "-ERR value is not"),
        (("RANGE", "a", "b", "CURSOR", "7"), "-ERR invalid cursor"),
        (("RANGE", "a", "b", "LIMIT"), "-ERR syntax"),
        (("COUNT", "a"), "-ERR syntax"),
        (("SUM", "a", "b", "c"), "-ERR syntax"),
        (("SCAN", "x"), "-ERR invalid cursor"),
    ],
)
def test_bad_words_are_refused(filled, words, code):
    assert filled.ask(*words).startswith(code)


def confined(world, *words):
    """Sends a command as a user who may read only the keys that begin with b."""
    args, endpoint = [word.encode() for word in words], world.endpoints["n0"]
    spec, answer = endpoint.commands[words[0]], Answer(world.loop)
    assert spec.names_keys
    endpoint.submit(spec.kind, endpoint.confine(endpoint.prepare(spec, args, "user"), (b"b",)), answer)
    world.wait(lambda: answer.results)
    return answer.results[0]


def test_who_may_read_some_keys_alone_hears_of_no_others(filled):
    assert confined(filled, "KEYS", "*") == [b"b"]
    assert confined(filled, "SCAN", "0", "COUNT", "5000")[1] == [b"b"]
    assert confined(filled, "RANGE", "b", "c", "VALUES") == [b"0", [b"b", b"1"]]
    for words in (("RANGE", "b", "d"), ("RANGE", "a", "c"), ("SUM",), ("COUNT", "b", "")):
        assert confined(filled, *words).startswith("-NOPERM ")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_nothing_is_missed_or_counted_twice_while_shards_move(seed):
    world, rng = World(shards=4, seed=seed), random.Random(seed)
    assert world.ask("MSET", *[word for number in range(300) for word in (f"key:{number}", 1)]) == "+OK"
    asked = 0
    for _ in range(3):
        is_over = move(world, rng.randint(1, 4))
        while not is_over():
            at = rng.choice(world.names)
            questions = [("DBSIZE",), ("SUM",), ("COUNT", "key:", ""), ("RANGE", "", "", "LIMIT", 400)]
            answers = [world.send(at, *words) for words in questions]
            world.wait(lambda answers=answers: all(answer.results for answer in answers))
            assert [answer.results[0] for answer in answers[:3]] == [300, 300, 300]
            assert len(set(answers[3].results[0][1])) == len(answers[3].results[0][1]) == 300
            asked += 1
    assert asked > 10


@pytest.mark.slow
def test_a_scan_meets_every_key_though_its_shard_moves():
    world = World(shards=4)
    assert world.ask("MSET", *[word for number in range(300) for word in (f"key:{number}", 1)]) == "+OK"
    is_over, cursor, seen, steps = move(world, 2), b"0", [], 0
    while steps == 0 or cursor != b"0":
        cursor, keys = world.ask("SCAN", cursor, "COUNT", 5, at=f"n{steps % 4}")
        seen += keys
        steps += 1
        world.wait(lambda end=world.loop.now_s + 0.1: world.loop.now_s > end)
    assert is_over(), "the scan was over before the move"
    assert len(set(seen)) == 300
    assert len(seen) == 300


def test_keys_that_were_in_one_shard_are_found_when_it_was_split():
    world = World(shards=1, nodes=3, partitioning=Partitioning("range"))
    assert world.ask("MSET", "a", 1, "m", 2, "z", 3) == "+OK"
    world.order(lambda old: changes.begin_split(old, 1, b"k", old.shards[1].nodes, "a test"))
    while len(world.nodes["n0"].maps.current.shards) == 1:
        assert world.ask("MGET", "a", "m", "z") == [b"1", b"2", b"3"]
        assert world.ask("DEL", "a", "z") == 2
        assert world.ask("MSET", "a", 1, "z", 3) == "+OK"
    assert world.ask("RANGE", "", "", "STATS") == [
        [b"0", [b"a", b"m", b"z"]],
        {"asked": 2, "shards": 2},
    ]


def test_who_did_not_answer_is_named():
    world = World(shards=4, partitioning=BY_KEY)
    keys = [word for key in LETTERS for word in (key, 1)]
    assert world.ask("MSET", *keys) == "+OK"
    lost = world.nodes["n0"].maps.current.shards[3].nodes
    world.down |= {*lost[:2]}
    at = next(name for name in world.names if name not in world.down)
    answer = world.ask("COUNT", "o", "p", at=at)
    assert answer.startswith("-NOTLEADER ")
    assert_mentions(answer, "1 of 1", "shard 3:")
    assert world.ask("MGET", *LETTERS, at=at).startswith("-NOTLEADER ")
    assert world.ask("DBSIZE", at=at).startswith("-NOTLEADER ")


def test_a_write_that_happened_in_part_is_unknown():
    world = World(shards=4, partitioning=BY_KEY)
    current = world.nodes["n0"].maps.current
    lost = set(current.shards[1].nodes[:2])
    whole = next(
        shard for shard, where in current.shards.items() if len(lost & {*where.nodes}) < 2 and shard != 1
    )
    key = "agnt"[whole - 1]
    world.down |= lost
    at = next(name for name in world.names if name not in lost)
    answer = world.ask("MSET", "a", 1, key, 1, at=at)
    assert answer.startswith("-UNKNOWN ")
    assert_mentions(answer, "in part", "1 of 2", "shard 1: NOTLEADER")
    assert world.ask("GET", key, at=at) == b"1"
