"""What the shop's members tell the page, and that it is bounded."""

from collections import Counter

import pytest

from faultlab.contract.facts.shop import SagaAction, Work
from faultlab.contract.shop import Order
from faultlab.systems.shop.servers.commands import Transaction
from faultlab.systems.shop.work_log import WorkLog

from tests.unit.workloads.systems.shop.bench import Shop


def summaries(shop, member=None):
    return [facts for name, facts in shop.facts if isinstance(facts, Work) and member in (None, name)]


def snapshot(shop, member):
    return shop.members[member].status_fields["picture"]


@pytest.mark.parametrize(
    "settings", [{"transactions": "none"}, {}, {"coordination": "choreography"}], ids=str
)
def test_every_step_and_compensation_of_an_order_is_reported_once(settings):
    shop = Shop(**settings)
    shop.ask("ORDER ann o1 chair 3", 2000)
    results = [step.result for work in summaries(shop) for step in work.steps if step.order == "o1"]
    assert sorted(results) == sorted(
        ["pending", "reserved", "charged", "undeliverable", "refunded", "released", "rejected"]
    )


@pytest.mark.parametrize(("messages", "offset"), [("log", 2), ("queue", None)])
def test_consumers_take_what_publishers_counted_for_them(messages, offset):
    shop = Shop(coordination="choreography", messages=messages)
    shop.ask("ORDER ann o1 lamp 1")
    shop.ask("ORDER ann o2 mug 1", 3000)
    published = sum((Counter(work.published) for work in summaries(shop)), Counter())
    assert published == dict.fromkeys(("inventory", "payments", "shipping", "orders"), 2)
    for role in published:
        assert sum(work.taken for work in summaries(shop, f"{role}-0")) == 2
        assert summaries(shop, f"{role}-0")[-1].offset == offset


def second(log):
    (summary,) = [output for output in (log.tick() for _ in range(100)) if output] or [None]
    return summary


def test_a_summary_is_bounded_and_an_idle_member_sends_none():
    log = WorkLog()
    for number in range(250):
        log.step(Order(f"o{number}", "ann", "mug", 1), "reserved")
    summary = second(log)
    assert (len(summary.steps), summary.skipped) == (100, 150)
    assert second(log) is None


def test_a_consumer_says_once_that_it_has_caught_up():
    log = WorkLog()
    log.record_taken(7)
    assert second(log) == Work(taken=1, offset=7)
    with log.track_waiting():
        assert second(log) == Work(offset=7, keeps_up=True)
        assert second(log) is None


def test_participants_show_their_doubt_its_rows_and_who_gave_up():
    shop = Shop(transactions="twoPhaseCommit", counts={"coordinator": 2})
    shop.kill_at = ("coordinator-0", "prepared")
    shop.ask("ORDER ann o1 lamp 2", 1200)
    shop.ask("ORDER bob o2 lamp 1", 200)
    doubt = {"order": "o1", "coordinator": "coordinator-0", "seconds": 1}
    assert snapshot(shop, "inventory-0") == {"inDoubt": ({**doubt, "row": "stock: lamp"},), "gaveUp": 1}
    assert snapshot(shop, "payments-0") == {"inDoubt": ({**doubt, "row": "account: ann"},)}
    votes = {"orders": "yes", "inventory": "locked", "payments": "yes", "shipping": "yes"}
    assert snapshot(shop, "coordinator-1") == {"order": "o2", "votes": votes, "committed": False}

    shop.start("shipping-0")
    shop.run(1000)
    assert [transaction["order"] for transaction in snapshot(shop, "shipping-0")["inDoubt"]] == ["o1"]

    shop.start("coordinator-0")
    shop.run(500)
    assert [snapshot(shop, f"{service}-0") for service in ("inventory", "shipping")] == [{}, {}]


def test_only_an_order_that_needs_a_locked_row_is_shown_as_waiting():
    shop = Shop(transactions="twoPhaseCommit", counts={"coordinator": 2})
    shop.kill_at = ("coordinator-0", "prepared")
    shop.ask("ORDER ann o1 lamp 2", 600)
    shop.unanswered = lambda call: call.to == "inventory-db-0" and isinstance(call.command, Transaction)
    shop.ask("ORDER bob mugs mug 1")
    for number in range(6):
        shop.ask(f"ORDER bob lamps{number} lamp 1")
    shop.run(200)
    assert [transaction["order"] for transaction in snapshot(shop, "inventory-0")["waiting"]] == [
        f"lamps{n}" for n in range(4)
    ]


def test_a_compensation_reports_that_it_overtook_its_step_and_only_then():
    shop = Shop(messages="queue", counts={"inventory": 2}, concurrency=1)
    shop.ask("ORDER ann o1 piano 1", 500)
    assert "CompensatedEarly" not in shop.events
    held = []

    def hold_first_reservation(call):
        if not held and "stock" in repr(call.command):
            held.append(call)
        return call in held

    shop.unanswered = hold_first_reservation
    shop.ask("ORDER ann o2 lamp 1", 1500)
    assert shop.events.count("CompensatedEarly") == 1
    assert SagaAction("o2", "release") in [facts for _, facts in shop.facts]
