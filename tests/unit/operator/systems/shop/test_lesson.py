"""What a shop's verdict says first: the damage, when it began, the remarks, and the order that is shown."""

from typing import NamedTuple

import msgspec
import pytest

from faultlab.contract.facts.shop import InDoubt, LateRow, ModelCheckpoint, Resolution, SagaAction
from faultlab.contract.run import RunEvent
from faultlab.contract.shop import PRICES, UNDONE_BY, Books, Entry, OrderRow
from faultlab.history.operations import Operation
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.shop.checks import CHECKS
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.report_section import build_report_section
from faultlab_operator.systems.shop.speed import measure_speeds

from tests.support.sentences import Mentioning, assert_mentions, mentions

WHOLE = "reserved charged shipped"


def ns(seconds):
    return round(seconds * 1e9)


class Story(NamedTuple):
    """One order of one unit. Its effects are 10 ms apart, unless one is written as `effect@seconds`."""

    name: str
    state: str | None
    effects: str = ""
    at: float = 1.0
    item: str = "lamp"
    customer: str = "c0"
    outcome: str = "ok"
    error: str | None = None
    ended: float | None = None

    def entries(self):
        for number, timed_effect in enumerate(self.effects.split(), 1):
            effect, _, at = timed_effect.partition("@")
            at_us = ns(float(at or self.at + number / 100)) // 1000
            yield Entry(f"p-{self.name}", effect, 1, PRICES[self.item], at_us)

    def row(self):
        changed = self.at if self.state == "pending" else self.ended or self.at + 0.1
        return OrderRow(f"p-{self.name}", self.item, 1, self.state, ns(self.at) // 1000, ns(changed) // 1000)

    def placement(self, index):
        value = {"order": f"p-{self.name}", "item": self.item, "units": 1}
        result, end = "pending" if self.outcome == "ok" else None, ns(self.at + (1 if self.error else 0.005))
        key = f"p-{self.customer}"
        return Operation(
            index, 0, "order", key, value, result, self.outcome, ns(self.at), end, error=self.error
        )


def net(stories, effect, weight):
    signs = {effect: 1, UNDONE_BY[effect]: -1}
    return sum(signs.get(entry.effect, 0) * weight(entry) for story in stories for entry in story.entries())


def event(kind, at, facts=None, member="shop-inventory-0", incarnation="a"):
    wall_time, data = f"1970-01-01T00:00:{at:09.6f}Z", facts and facts.as_json()
    return RunEvent(0, wall_time, "member", kind, "x", ns(at), member, incarnation=incarnation, facts=data)


def run(*stories, faults=(), events=(), expect=(), **settings):
    """Returns a run of the orders. Each of `faults` has its start, its end and the member that it hit."""
    operations = [story.placement(index) for index, story in enumerate(sorted(stories, key=lambda s: s.at))]
    for customer in dict.fromkeys(story.customer for story in stories):
        own = [story for story in stories if story.customer == customer]
        books = Books(
            [story.row() for story in own if story.state],
            [entry for story in own for entry in story.entries()],
            net(own, "charged", lambda entry: entry.price),
            net(stories, "reserved", lambda entry: entry.units),
            net(stories, "shipped", lambda entry: entry.units),
        )
        found = msgspec.to_builtins(books)
        operations.append(Operation(999, 0, "read", f"p-{customer}", None, found, "ok", ns(50), ns(51)))
    windows, targets = [(ns(a), ns(b)) for a, b, _ in faults], [(member,) for _, _, member in faults]
    return SystemRun(settings, (), expect, windows, [event("Started", 0), *events], operations, targets)


def check(name, recorded):
    return next(check for check in CHECKS if check.name == name).by.run(recorded)


def figures(found):
    return {figure.name: figure.value for figure in found.figures}


def table(recorded, title):
    return next(
        candidate for candidate in build_report_section(recorded).tables if candidate.title.startswith(title)
    )


def test_a_piano_that_would_be_declined_anyway_costs_nobody_anything():
    recorded = run(
        Story("o1", "pending", "reserved", item="piano"),
        Story("o2", "pending", "reserved charged", at=2),
        Story("o3", "pending", "reserved charged", at=3, item="mug"),
        Story("o4", "pending", "reserved charged", at=4, item="book", customer="c1"),
        Story("o5", "confirmed", WHOLE, at=5),
    )
    violation = check("moneyConserved", recorded).violation
    assert_mentions(violation.damage.clause, "2 customers", "charged", "$60")
    assert (violation.damage.size, violation.damage.unit) == (60, "dollars")
    assert_mentions(violation.message, "c0", "$88", "$40", "1 other")
    clause = "4 of 5 orders went wrong and 2 customers were wrongly charged $60"
    assert check("booksBalance", recorded).violation.damage.clause == clause
    assert (
        figures(build_report_section(recorded)).items()
        >= {"dollarsWronglyCharged": 60, "ordersGoneWrong": 4}.items()
    )
    assert "$300" not in str(table(recorded, "The damage"))


@pytest.mark.parametrize(
    ("state", "effects", "name", "clause", "charged", "given"),
    [
        ("confirmed", f"{WHOLE} shipped", "effectsOnce", "1 order was shipped twice", 0, 40),
        ("confirmed", f"{WHOLE} shipped", "booksBalance", "1 order was shipped twice", 0, 40),
        (
            "confirmed",
            f"{WHOLE} charged charged",
            "effectsOnce",
            Mentioning("1 order", "more than once"),
            80,
            0,
        ),
        (
            "confirmed",
            f"{WHOLE} charged",
            "moneyConserved",
            Mentioning("1 customer", "charged", "$40"),
            40,
            0,
        ),
        ("rejected", "charged refunded refunded", "moneyConserved", Mentioning("gave away", "$40"), 0, 40),
        ("confirmed", "reserved shipped", "shippedIfPaid", Mentioning("1 order", "not paid", "$40"), 0, 40),
        ("rejected", "reserved", "stockConserved", Mentioning("inventory", "1 unit"), 0, 0),
        ("rejected", "reserved", "ordersFinished", Mentioning("1 of 1", "half done"), 0, 0),
        (None, "", "answersKept", Mentioning("untrue", "1 order"), 0, 0),
    ],
)
def test_damage_is_named_for_what_it_is(state, effects, name, clause, charged, given):
    recorded = run(Story("o1", state, effects))
    assert check(name, recorded).violation.damage.clause == clause
    assert figures(build_report_section(recorded))["dollarsWronglyCharged"] == charged
    assert figures(check("effectsOnce", recorded))["dollarsGivenAway"] == given


def test_a_check_that_holds_has_the_figures_of_one_that_does_not():
    whole, broken = run(Story("o1", "confirmed", WHOLE)), run(Story("o1", "pending", "reserved charged"))
    for name in ("booksBalance", "moneyConserved", "shippedIfPaid", "ordersFinished", "stockConserved"):
        assert figures(check(name, whole)) == dict.fromkeys(figures(check(name, broken)), 0) != {}


@pytest.mark.parametrize(
    ("story", "onset"),
    [
        pytest.param(Story("o1", "pending", "reserved charged@8.05", at=5.5), 5.51, id="stalls in the pause"),
        pytest.param(Story("o1", "pending", "reserved charged@8.05", at=7.9), 8.05, id="ends just after it"),
        pytest.param(Story("o1", "pending", "reserved charged", at=8.9), 9.0, id="in flight at the kill"),
        pytest.param(Story("o1", "confirmed", f"{WHOLE} shipped@14", at=8.9), 9.0, id="repeated after it"),
        pytest.param(Story("o1", "pending", "reserved", at=1), 1.01, id="long before any fault"),
    ],
)
def test_an_order_breaks_where_it_stood_still(story, onset):
    recorded = run(story, faults=[(5, 8, "shop-payments-0"), (9, 13, "shop-coordinator-0")])
    assert check("booksBalance", recorded).violation.damage.onsets_ns == (ns(onset),)


@pytest.mark.parametrize(
    ("settings", "killed", "blamed"),
    [
        ({}, "shop-broker-0", True),
        ({}, "shop-payments-0", False),
        ({"messages": "queue"}, "shop-broker-0", False),
        ({"confirms": False}, "shop-broker-0", False),
        ({"publishing": "databaseFirst"}, "shop-broker-0", False),
        ({"consumers": {"acknowledge": "first"}}, "shop-broker-0", False),
        ({"breakRule": "relayAboveLast"}, "shop-broker-0", False),
    ],
)
def test_the_broker_is_blamed_only_where_nobody_else_can_have_lost_a_message(settings, killed, blamed):
    story, faults = (
        Story("o1", "pending", "reserved charged", at=2),
        [(1, 9, "shop-shipping-0"), (6, 9, killed)],
    )
    recorded = run(story, faults=faults, coordination="choreography", **settings)
    assert mentions(build_report_section(recorded).headline[0], "broker lost", "confirmed") == blamed
    assert check("ordersFinished", recorded).violation.damage.onsets_ns == (ns(6 if blamed else 2.02),)


def test_the_first_victim_is_shown_and_the_books_show_a_difference():
    recorded = run(
        Story("o9", "pending", at=20, outcome="info"),
        Story("o2", "pending", at=9, outcome="info", customer="c1"),
        coordination="choreography",
        publishing="databaseFirst",
    )
    explanation, example = build_report_section(recorded).headline
    assert "two writes" in explanation
    assert_mentions(example, "o2", "no effect", "pending", "never", "answer")
    assert table(recorded, "The history of").title.startswith("The history of o2 ")
    assert check("ordersFinished", recorded).violation.message.startswith("o2 ")
    assert [row[3] for row in table(recorded, "The books").rows] == ["none", "none", "none", "2"]
    assert table(recorded, "The damage").rows == (("never finished; no definite answer", "2", ""),)


def test_the_way_of_a_late_step_shows_the_overtaking():
    events = [
        event("StepTimedOut", 4, SagaAction("p-o2", "reserve"), "shop-coordinator-0"),
        event("CompensatedEarly", 4.1, SagaAction("p-o2", "release"), "shop-inventory-1"),
        event("LateStepIgnored", 8, SagaAction("p-o2", "reserve")),
    ]
    stories = Story("o1", "rejected", "reserved released"), Story("o2", "rejected", at=2, ended=4.2)
    recorded = run(*stories, events=events)
    assert_mentions(build_report_section(recorded).headline[0], "compensation", "o2", "overtook")
    assert [row[1:] for row in table(recorded, "The history of o2").rows[3:]] == [
        ("shop-coordinator-0", Mentioning("gave up", "reserve", "compensated")),
        ("shop-inventory-1", Mentioning("nothing to release", "note")),
        ("orders", "rejected"),
        ("shop-inventory-0", Mentioning("reserve", "note", "did nothing")),
    ]


def test_the_way_is_that_of_the_outbox_row_in_the_remark():
    events = [
        event("CommittedLate", 5, LateRow("p-o1", 3, 40)),
        event("CommittedLate", 6, LateRow("p-o2", 44, 46)),
        event("DuplicateIgnored", 7, SagaAction("p-o2", "reserve")),
    ]
    recorded = run(Story("o1", "confirmed", WHOLE), Story("o2", "confirmed", WHOLE, at=2), events=events)
    assert_mentions(build_report_section(recorded).headline[0], "row 3", "o1", "unsent", "row 40")
    assert_mentions(table(recorded, "The history of o1").rows[-1][2], "published", "row 3", "row 40")


def test_a_replaced_projector_is_reported_to_have_read_the_log_again():
    events = [
        event("ModelAt", 2, ModelCheckpoint(50, 1, "ignoresCancellations"), "shop-projector-0"),
        event("ModelAt", 9, ModelCheckpoint(25, 2, "correct"), "shop-projector-0", "b"),
    ]
    section = build_report_section(run(Story("o1", "confirmed", WHOLE), events=events, readModel={}))
    assert_mentions(section.headline[0], "shop-projector-0", "bug", "cancellations")
    assert "at least 50 events" in section.timed[0].text


def test_blocking_is_dated_by_the_doubt_and_told_apart_from_other_failures():
    locked = [Story(f"l{at}", None, at=at, outcome="fail", error="LOCKED row") for at in (7, 7.5)]
    aborted = [Story(f"a{n}", None, at=6.5, outcome="fail", error="TRYAGAIN aborted") for n in range(3)]
    recorded = run(
        Story("o1", None, at=2, item="book", outcome="info"),
        *locked,
        *aborted,
        faults=[(2, 13, "shop-coordinator-0"), (6, 8, "shop-inventory-db-0")],
        events=[
            event("InDoubt", 0.2, InDoubt("p-slow", ("accounts",))),
            event("DoubtResolved", 1.9, Resolution("p-slow", committed=True)),
            event("InDoubt", 3, InDoubt("p-o1", ("stock",))),
            event("DoubtResolved", 13.5, Resolution("p-o1", committed=False)),
        ],
        expect=[{"anomaly": "blocked"}],
        transactions="twoPhaseCommit",
    )
    outcome = check("noLockTimeouts", recorded)
    assert outcome.violation.damage.onsets_ns == (ns(3), ns(3))
    assert figures(outcome) == {"requestsBlocked": 2, "blockedMs": 1500}
    doubt, others = build_report_section(recorded).headline
    assert_mentions(doubt, '"book"', "locked", "more than 10.5 s")
    assert_mentions(others, "4 of the 6", "other causes")


def test_no_more_orders_are_finished_in_a_period_than_were_placed_in_it():
    backlog = [Story(f"b{n}", "confirmed", WHOLE, at=n / 10, ended=1.5) for n in range(5)]
    own = [Story("o1", "confirmed", WHOLE, at=2), Story("o2", "confirmed", WHOLE, at=2.5, ended=6)]
    before, _ = measure_speeds(ShopRun(run(*backlog, *own, faults=[(3, 5, "shop-payments-0")])))
    assert (before.offered_per_s, before.finished_per_s, before.throughput_per_s) == (1.0, 0.5, 3.0)
