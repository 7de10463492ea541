"""A worker handles different orders at once and each order's messages in sequence, and loses none."""

import pytest

from faultlab.contract.shop import Order
from faultlab.systems.shop.member import DurableState
from faultlab.systems.shop.messaging.position import LogPosition
from faultlab.systems.shop.servers.commands import Delivery, Envelope, Transaction

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.shop.bench import Shop

BROKERS = ["log", "queue"]


def hold(shop, server, *orders):
    """Keeps back the transactions of these orders, and returns the list in which they collect."""
    held = []

    def unanswered(call):
        command = call.command
        if call.to == server and isinstance(command, Transaction) and command.values.get("id") in orders:
            held.append(call)
            return True
        return False

    shop.unanswered = unanswered
    return held


def release(shop, held):
    shop.unanswered = lambda _call: False
    for call in held:
        result = shop.servers[call.to].execute(call.sender, call.command)
        shop.members[call.sender].step(call.returned(result))
    shop.run(500)


def states(shop):
    return shop.ask("ORDERS ann").decode()


def overtaken(rule=None, **settings):
    """Payments is stuck on the first of three orders."""
    shop = Shop(rule, coordination="choreography", **settings)
    held = hold(shop, "payments-db-0", "o1")
    for name in ("o1", "o2", "o3"):
        shop.ask(f"ORDER ann {name} lamp 1", 300)
    return shop, held


def restart_payments(shop):
    shop.unanswered = lambda _call: False
    shop.start("payments-0")
    shop.run(500)


@pytest.mark.parametrize("messages", BROKERS)
@pytest.mark.parametrize(("concurrency", "confirmed"), [(1, 0), (2, 2)])
def test_a_slow_order_holds_up_no_other(messages, concurrency, confirmed):
    shop, held = overtaken(messages=messages, concurrency=concurrency)
    assert states(shop).count("confirmed") == confirmed
    release(shop, held)
    assert (states(shop).count("confirmed"), shop.broken()) == (3, set())


@pytest.mark.parametrize("messages", BROKERS)
def test_a_worker_takes_no_more_than_its_limit(messages):
    shop = Shop(coordination="choreography", messages=messages, concurrency=3)
    names = [f"o{number}" for number in range(5)]
    held = hold(shop, "payments-db-0", *names)
    for name in names:
        shop.ask(f"ORDER ann {name} lamp 1", 200)
    assert [call.command.values["id"] for call in held] == names[:3]


@pytest.mark.parametrize("messages", BROKERS)
def test_a_compensation_waits_for_its_orders_step(messages):
    shop = Shop(messages=messages, deduplicate=False)
    held = hold(shop, "payments-db-0", "o1")
    shop.ask("ORDER ann o1 lamp 1", 1200)
    assert ("StepTimedOut" in shop.events, len(held)) == (True, 1)
    release(shop, held)
    assert [entry.effect for entry in shop.books().ledger] == ["reserved", "released", "charged", "refunded"]


def test_the_stored_offset_stays_before_an_unfinished_message_and_then_jumps():
    shop, held = overtaken()
    assert shop.stored["payments-0"][0].offset == 0
    release(shop, held)
    assert shop.stored["payments-0"][0].offset == 3


@pytest.mark.parametrize(("messages", "repeated"), [("log", 2), ("queue", 0)])
def test_a_crash_loses_no_overtaken_message_and_a_log_repeats_those_behind_it(messages, repeated):
    shop, _ = overtaken(messages=messages)
    restart_payments(shop)
    assert (states(shop).count("confirmed"), shop.broken()) == (3, set())
    assert shop.events.count("DuplicateIgnored") == repeated


def test_an_offset_beyond_an_unfinished_message_loses_it():
    shop, _ = overtaken("skipUnfinished")
    restart_payments(shop)
    assert "ordersFinished" in shop.broken()


@pytest.mark.slow
@pytest.mark.parametrize("messages", BROKERS)
def test_at_most_once_repeats_nothing_that_has_overtaken(messages):
    shop, _ = overtaken(messages=messages, acknowledge="first", deduplicate=False)
    restart_payments(shop)
    assert sorted(entry.order for entry in shop.books().ledger if entry.effect == "charged") == ["o2", "o3"]


def test_a_shop_with_an_unfinished_message_is_not_idle():
    shop, _ = overtaken()
    assert_mentions(shop.ask("AUDIT ann", 3500), "-TRYAGAIN payments-0")


def delivery(offset, origin="a"):
    return Delivery(Envelope("charged", Order(f"o{offset}", "ann", "mug", 1)), offset, origin)


def test_an_unfinished_message_holds_the_offset_back_even_if_the_log_reuses_its_own():
    position, old, new = LogPosition(DurableState()), delivery(5), delivery(5, "b")
    position.take(old)
    position.rewind()
    assert (position.has_read(old), position.has_read(new)) == (True, False)
    position.take(new)
    position.acknowledge(new)
    assert position.durable == DurableState()
    position.acknowledge(old)
    assert position.durable == DurableState(6, (("a", 5), ("b", 5)))


def test_a_reader_gets_only_so_far_ahead_of_a_stuck_message():
    position, stuck = LogPosition(DurableState()), delivery(0)
    position.take(stuck)
    for offset in range(1, 1000):
        assert not position.is_far_ahead
        position.take(finished := delivery(offset))
        position.acknowledge(finished)
    assert position.is_far_ahead
    position.acknowledge(stuck)
    assert (position.is_far_ahead, position.durable.offset) == (False, 1000)
