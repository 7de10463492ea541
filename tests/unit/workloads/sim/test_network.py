"""Links lose, delay, repeat, reorder and are cut, each direction for itself."""

import random

from faultlab.sim.hardware.network import Network, NetworkOptions
from faultlab.sim.loop import MS, Loop
from faultlab.sim.topologies import draw_cut


def _network(seed: int = 1, **habits: float) -> Network:
    return Network(Loop(), random.Random(seed), NetworkOptions(delay_ns=MS, asymmetry=1.0, **habits))


def test_an_orderly_link_keeps_the_order_and_its_delays() -> None:
    network = _network()
    channel = network.get_channel("a", "b")
    arrivals = [network.draw_arrivals(channel, True)[0] for _ in range(500)]

    assert arrivals == sorted(arrivals)
    assert MS // 2 <= arrivals[0] <= 2 * MS


def test_shares_of_loss_repetition_and_reordering_are_as_asked_for() -> None:
    network = _network(loss=0.2, duplicate=0.3, reorder=0.3)
    channel = network.get_channel("a", "b")
    outcomes = [network.draw_arrivals(channel, True) for _ in range(4000)]
    received = [arrivals for arrivals in outcomes if arrivals]
    firsts = [arrivals[0] for arrivals in received]

    assert 0.15 < 1 - len(received) / len(outcomes) < 0.25
    assert 0.25 < sum(len(arrivals) == 2 for arrivals in received) / len(received) < 0.35
    assert firsts != sorted(firsts)


def test_requests_and_answers_are_never_repeated() -> None:
    network = _network(duplicate=0.9)
    channel = network.get_channel("a", "b")

    assert {len(network.draw_arrivals(channel, False)) for _ in range(500)} == {1}


def test_cuts_add_up_and_each_is_mended_for_itself() -> None:
    network = _network()
    network.cut({"a": ["b"]})
    network.cut({"a": ["b", "c"], "b": ["a"]})
    network.repair({"a": ["b"]})

    assert not network.can_hear("a", "b")
    assert not network.can_hear("b", "a")
    assert network.can_hear("c", "a")
    network.repair({"a": ["b", "c"], "b": ["a"]})
    assert network.can_hear("a", "b")


def test_a_clogged_link_gives_everything_once_it_is_free() -> None:
    network = _network()
    channel = network.get_channel("a", "b")
    channel.clogged_until = 500 * MS
    arrivals = [network.draw_arrivals(channel, False)[0] for _ in range(10)]

    assert arrivals[0] == 500 * MS
    assert arrivals == sorted(set(arrivals))


def test_a_link_can_lose_more_than_the_others() -> None:
    network = _network()
    network.get_channel("a", "b").loss = 0.5

    assert (
        800 < sum(len(network.draw_arrivals(network.get_channel("a", "b"), True)) for _ in range(2000)) < 1200
    )
    assert sum(len(network.draw_arrivals(network.get_channel("b", "a"), True)) for _ in range(2000)) == 2000


def test_a_healed_link_holds_nothing_up_for_what_was_clogged_before() -> None:
    network = _network()
    channel = network.get_channel("a", "b")
    channel.clogged_until = 500 * MS
    network.draw_arrivals(channel, True)
    channel.loss, channel.slowed = 0.5, 9.0

    network.heal()

    assert network.draw_arrivals(channel, True)[0] <= 2 * MS


def test_topologies_are_drawn_from_the_seed_alone_and_cut_something() -> None:
    names = [f"m{number}" for number in range(5)]
    for seed in range(100):
        kind, cut = draw_cut(random.Random(seed), names)
        assert (kind, cut) == draw_cut(random.Random(seed), names)
        assert any(cut.values())
        assert all(target not in sources for target, sources in cut.items())
