"""The shop's protocols, step by step: how each handles an order, and a crash at its worst failpoint."""

import json

import pytest

from faultlab.contract.shop import Order
from faultlab.systems.shop.member import DurableState
from faultlab.systems.shop.messaging.position import LogPosition
from faultlab.systems.shop.servers.commands import Delivery, Envelope, Fetch
from faultlab.systems.shop.transactions.two_phase_commit import Decision

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.shop.bench import Shop

KINDS = [
    {"transactions": "none"},
    {"transactions": "twoPhaseCommit", "orders": "rows"},
    {"transactions": "twoPhaseCommit"},
    {"orders": "rows", "messages": "queue"},
    {"coordination": "choreography", "read_model": True},
]
CHOREOGRAPHY = {"coordination": "choreography", "messages": "queue"}


def effects(shop):
    return [entry.effect for entry in shop.books().ledger]


def crash(shop, member, moment, command="ORDER ann o1 lamp 2", down_ms=600):
    shop.kill_at = (member, moment)
    shop.ask(command, down_ms)
    assert member not in shop.members, f"{member} never reached {moment}"
    shop.start(member)
    shop.run(500)


@pytest.mark.parametrize("settings", KINDS, ids=str)
def test_an_order_is_paid_and_shipped_and_a_cancellation_undoes_that(settings):
    shop = Shop(**settings)
    shop.ask("ORDER ann o1 lamp 2", 500)
    books = shop.books()
    assert (books.spent, books.units_taken, books.units_shipped) == (80, 2, 2)
    assert json.loads(shop.ask("ORDERS ann")) == {"o1": "confirmed"}
    assert shop.ask("CANCEL bob o1") == b"declined"
    assert shop.ask("CANCEL ann o1", 500) in (b"cancelling", b"cancelled")
    assert shop.ask("CANCEL ann o1", 500) == b"declined"
    books = shop.books()
    assert (books.spent, books.units_taken, books.units_shipped, books.orders[0].state) == (
        0,
        0,
        0,
        "cancelled",
    )


@pytest.mark.parametrize("settings", KINDS, ids=str)
def test_a_declined_payment_leaves_no_trace_or_is_compensated(settings):
    shop = Shop(**settings)
    shop.ask("ORDER ann o1 piano 1", 500)
    shop.ask("ORDER ann o2 vase 1", 500)
    atomic = settings.get("transactions") == "twoPhaseCommit"
    assert effects(shop) == ([] if atomic else ["reserved", "released"])
    assert [row.state for row in shop.books().orders] == ([] if atomic else ["rejected"] * 2)


@pytest.mark.parametrize("settings", KINDS, ids=str)
def test_an_order_that_cannot_be_shipped_is_refunded(settings):
    shop = Shop(**settings)
    shop.ask("ORDER ann o1 chair 3", 500)
    assert ("refunded" in effects(shop)) == (settings.get("transactions") != "twoPhaseCommit")
    assert (shop.books().spent, shop.broken()) == (0, set())


@pytest.mark.parametrize("settings", KINDS, ids=str)
def test_a_name_is_used_for_one_order_only(settings):
    shop = Shop(**settings)
    shop.ask("ORDER ann o1 lamp 1", 500)
    assert_mentions(shop.ask("ORDER ann o1 mug 1", 500), "-ERR", "name exists")
    assert shop.books().spent == 40


@pytest.mark.parametrize(
    "arguments",
    [
        b"ann o1 pony 1",
        b"ann o1 lamp 0",
        b"ann o1 lamp 10",
        b"ann o1 lamp -1",
        b"ann o'1 lamp 1",
        b"\xff o1 lamp 1",
    ],
)
def test_a_bad_order_is_refused(arguments):
    shop = Shop()
    assert shop.ask([b"ORDER", *arguments.split()]).startswith("-ERR ")
    assert not shop.books().orders


@pytest.mark.parametrize(
    ("moment", "expected"), [("prepared", []), ("decided", ["reserved", "charged", "shipped"])]
)
def test_the_coordinators_log_decides_after_a_crash(moment, expected):
    shop = Shop(transactions="twoPhaseCommit")
    crash(shop, "coordinator-0", moment)
    assert effects(shop) == expected
    assert shop.events.count("InDoubt") == shop.events.count("DoubtResolved") == 4


def test_a_transaction_in_doubt_blocks_only_its_own_rows_and_the_audit():
    shop = Shop(transactions="twoPhaseCommit", counts={"coordinator": 2})
    shop.kill_at = ("coordinator-0", "prepared")
    shop.ask("ORDER ann o1 lamp 1", 700)
    assert shop.ask("ORDER bob o2 lamp 1").startswith("-LOCKED")
    assert shop.ask("ORDER ann o3 mug 1").startswith("-LOCKED")
    assert shop.ask("ORDER bob o4 mug 1") == b"confirmed"
    assert_mentions(shop.ask("AUDIT ann", 3500), "-TRYAGAIN orders-0")


def test_a_late_copy_of_an_orders_commit_does_not_answer_its_cancellation():
    shop = Shop(transactions="twoPhaseCommit")
    shop.kill_at = ("coordinator-0", "decided")
    shop.ask("ORDER ann o1 lamp 1")
    (name,) = shop.stored["coordinator-0"][1]
    shop.start("coordinator-0")
    shop.run(200)
    del shop.members["coordinator-0"]
    assert shop.ask("CANCEL ann o1") is None
    shop.members["orders-0"].step(Decision("coordinator-0", "orders-0", name, None))
    shop.run(1000)
    assert_mentions(list(shop.answers.values())[-1], "-UNKNOWN", "coordinator", "decision")


def test_without_a_coordinator_an_order_is_refused_for_certain():
    shop = Shop(transactions="twoPhaseCommit")
    del shop.members["coordinator-0"]
    shop.run(200)
    assert shop.ask("ORDER ann o1 lamp 1").startswith("-TRYAGAIN no coordinator")


@pytest.mark.parametrize(
    ("transactions", "whole"), [("none", False), ("twoPhaseCommit", True), ("saga", True)]
)
def test_the_same_crash_costs_money_only_without_transactions(transactions, whole):
    shop = Shop(transactions=transactions)
    crash(shop, "coordinator-0", "decided")
    assert (shop.books().spent, shop.books().units_shipped) == (80, 2 * whole)


@pytest.mark.parametrize(("deduplicate", "spent"), [(True, 0), (False, -80)])
def test_a_refund_that_is_asked_for_twice_happens_once_only_with_an_inbox(deduplicate, spent):
    shop = Shop(deduplicate=deduplicate)
    shop.ask("ORDER ann o1 lamp 2", 500)
    crash(shop, "coordinator-0", "refundSent", "CANCEL ann o1")
    assert shop.books().spent == spent


@pytest.mark.parametrize(("rule", "broken"), [(None, False), ("forgetCancel", True)])
def test_a_step_that_comes_after_its_compensation_does_nothing(rule, broken):
    shop = Shop(rule, {"inventory": 2}, messages="queue", concurrency=1)
    del shop.members["inventory-1"]
    shop.kill_at = ("inventory-0", "beforeReserve")
    shop.ask("ORDER ann o1 lamp 2", 200)
    shop.start("inventory-1")
    shop.run(1000)
    shop.start("inventory-0")
    assert shop.books().orders[0].state == "rejected"
    assert ("stockConserved" in shop.broken(), "LateStepIgnored" in shop.events) == (broken, not broken)


@pytest.mark.parametrize(
    ("publishing", "broken"),
    [("outbox", set()), ("databaseFirst", {"ordersFinished"}), ("queueFirst", {"effectsHaveOrders"})],
)
def test_a_crash_between_two_writes_needs_an_outbox(publishing, broken):
    shop = Shop(publishing=publishing, **CHOREOGRAPHY)
    crash(shop, "orders-0", "halfWritten")
    assert shop.broken() == broken


@pytest.mark.parametrize("messages", ["queue", "log"])
@pytest.mark.parametrize(
    ("acknowledge", "deduplicate", "parcels"), [("first", True, 0), ("last", False, 2), ("last", True, 1)]
)
def test_a_consumers_crash_loses_or_repeats_a_message(messages, acknowledge, deduplicate, parcels):
    shop = Shop(
        coordination="choreography", messages=messages, acknowledge=acknowledge, deduplicate=deduplicate
    )
    crash(shop, "shipping-0", "received")
    assert effects(shop).count("shipped") == parcels


@pytest.mark.parametrize(("messages", "rebuilt"), [("log", {"o1": "confirmed"}), ("queue", {})])
def test_only_a_log_rebuilds_a_read_model(messages, rebuilt):
    shop = Shop(read_model=True, messages=messages)
    shop.ask("ORDER ann o1 lamp 1", 800)
    shop.start("projector-0")
    assert shop.books().read_models == {"projector-0": rebuilt}


@pytest.mark.parametrize(("rule", "mails"), [(None, 1), ("mailOnReplay", 2)])
def test_a_replay_sends_no_mail(rule, mails):
    shop = Shop(rule, read_model=True)
    shop.ask("ORDER ann o1 lamp 1", 800)
    shop.start("projector-0")
    assert shop.books().mails == {"o1": mails}


@pytest.mark.parametrize(("waits", "seen"), [(False, []), (True, ["o1"])])
def test_a_read_shows_its_customers_order_only_if_it_waits(waits, seen):
    shop = Shop(read_model=True, wait_for_position=waits)
    shop.ask("ORDER ann o1 lamp 1")
    assert list(json.loads(shop.ask("ORDERS ann o1", 300))) == seen


def power_failure(shop):
    """o1 is on the broker's disk; o2 was confirmed and handled, and is lost from the logs."""
    broker = shop.servers["broker-0"]
    shop.ask("ORDER ann o1 lamp 1", 800)
    broker.write_back()
    broker.write_back = lambda: None
    shop.ask("ORDER ann o2 lamp 1", 800)
    return broker


@pytest.mark.parametrize("published_meanwhile", [0, 1, 3])
def test_new_messages_at_offsets_that_a_reader_has_passed_are_handled_once(published_meanwhile):
    """Whether the log is shorter than the reader's offset when it is back, as long, or longer."""
    shop = Shop(coordination="choreography", deduplicate=False)
    broker = power_failure(shop)
    del shop.members["shipping-0"]
    broker.restart()
    for number in range(published_meanwhile):
        shop.ask(f"ORDER ann new{number} mug 1", 800)
    shop.start("shipping-0")
    shop.ask("ORDER ann last mug 1", 800)
    assert [row.state for row in shop.books().orders] == ["confirmed"] * (3 + published_meanwhile)
    assert shop.broken() == set()
    assert shop.events.count("LogTruncated") == 4


@pytest.mark.parametrize(("messages", "state"), [("log", "pending"), ("queue", "confirmed")])
def test_only_a_log_loses_a_confirmed_message_in_a_power_failure(messages, state):
    shop = Shop(coordination="choreography", messages=messages)
    broker = power_failure(shop)
    del shop.members["shipping-0"]
    shop.ask("ORDER ann o3 lamp 1", 800)
    broker.restart()
    shop.start("shipping-0")
    assert {row.id: row.state for row in shop.books().orders}["o3"] == state


def test_an_offset_that_was_stored_without_origins_covers_the_messages_without_one():
    position, envelope = LogPosition(DurableState(5)), Envelope("charged", Order("o1", "ann", "mug", 1))
    assert position.locate(Fetch("shipping", 10, 1)) == Fetch("shipping", 10, 1, offset=5, follows="")
    deliveries = [Delivery(envelope, 4), Delivery(envelope, 5), Delivery(envelope, 4, "new")]
    assert [position.has_read(delivery) for delivery in deliveries] == [True, False, False]
