from random import Random

from faultlab.systems.sharding.mitigator.frontier import MAX_SERIES, Frontier


def share_ahead(slices):
    """Returns the share of the writes after the first slice that lay beyond the frontier."""
    frontier, ahead, writes = Frontier(), 0, 0
    for number, tokens in enumerate(slices):
        beyond = sum(frontier.record_write(token) is not None for token in tokens)
        if number:
            ahead, writes = ahead + beyond, writes + len(tokens)
        frontier.end_slice()
    return ahead / writes


def test_new_keys_in_order_go_beyond_even_if_requests_overtake_each_other():
    chance = Random(1)
    numbers = sorted(range(1_000), key=lambda number: number + chance.uniform(0, 20))
    tokens = [b"order:%06d" % number for number in numbers]
    assert share_ahead([tokens[at : at + 100] for at in range(0, 1_000, 100)]) > 0.9


def test_a_series_has_an_end_of_its_own_in_the_middle_of_a_shard():
    slices = [
        [b"user:3", *(b"order:%06d" % (100 * at + offset) for offset in range(100))] for at in range(10)
    ]
    assert share_ahead(slices) > 0.9


def test_keys_without_a_number_go_beyond_all_of_the_shard():
    letters = "abcdefghijklmnopqrstuvwxyz"
    assert share_ahead([[f"log:{a}{b}".encode() for b in letters] for a in letters]) == 1


def test_keys_in_any_order_do_not_go_beyond():
    chance = Random(1)
    slices = [[b"user:%06d" % chance.randrange(10_000) for _ in range(100)] for _ in range(20)]
    assert share_ahead(slices) < 0.05


def test_what_is_remembered_is_bounded():
    frontier = Frontier()
    for at in range(20):
        for number in range(100):
            frontier.record_write(b"%d:%d:1" % (at, number))
        frontier.end_slice()
    assert len(frontier._highest_by_series) <= MAX_SERIES


def test_several_series_are_distinguished():
    frontier = Frontier()
    for token in (b"a:1", b"b:1", b"c:x"):
        frontier.record_write(token)
    frontier.end_slice()
    tokens = (b"a:2", b"b:2", b"c:y", b"b:0", b"b:x")
    assert [frontier.record_write(token) for token in tokens] == [b"a:", b"b:", b"", None, None]
