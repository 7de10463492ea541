"""The checks and the report of a shop, on histories that are written by hand."""

import msgspec
import pytest

from faultlab.checker.shop_audit import Audit, check_orders_finished
from faultlab.contract.run import RunEvent
from faultlab.contract.shop import Books, Entry, OrderRow
from faultlab.history.operations import Operation
from faultlab_operator.report.glossary import render_glossary
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.shop import GLOSSARY
from faultlab_operator.systems.shop.checks import CHECKS
from faultlab_operator.systems.shop.report_section import build_report_section

JUDGES = {check.name: check for check in CHECKS}
S = 1_000_000_000
WHOLE = ("reserved", "charged", "shipped")
OF_BOOKS = ("moneyConserved", "stockConserved", "shippedIfPaid", "ordersFinished", "effectsOnce")
OF_BOOKS += ("effectsHaveOrders", "answersKept")


def operation(f, value, result, at, outcome="ok", error=None, key="p-c0"):
    return Operation(at, 0, f, key, value, result, outcome, at * S, at * S + 1000, error=error)


def order(result="pending", **fields):
    return operation("order", {"order": "p-o1", "item": "lamp", "units": 2}, result, 1, **fields)


def audit(state="confirmed", effects=WHOLE, **changes):
    def net(done, undone):
        return effects.count(done) - effects.count(undone)

    books = Books(
        [OrderRow("p-o1", "lamp", 2, state, 10**6, 2 * 10**6)] if state else [],
        [Entry("p-o1", effect, 2, 80, 10**6 + number) for number, effect in enumerate(effects, 1)],
        80 * net("charged", "refunded"),
        2 * net("reserved", "released"),
        2 * net("shipped", "recalled"),
    )
    return operation("read", None, msgspec.to_builtins(msgspec.structs.replace(books, **changes)), 20)


def event(kind, at, incarnation="a", **facts):
    wall_time = f"1970-01-01T00:00:{at:02}.000000Z"
    return RunEvent(
        at, wall_time, "member", kind, "", at * S, "shop-x-0", incarnation=incarnation, facts=facts
    )


def run(*operations, events=()):
    return SystemRun({"readModel": {}}, (), (), (), [event("Started", 0), *events], operations)


def violated(names, *operations, **fields):
    return {name for name in names if JUDGES[name].by.run(run(*operations, **fields))[1]}


@pytest.mark.parametrize(
    ("state", "effects", "broken"),
    [
        ("confirmed", WHOLE, ""),
        ("rejected", ("reserved", "released"), ""),
        ("cancelled", (*WHOLE, "recalled", "refunded", "released"), ""),
        ("pending", (), "ordersFinished"),
        ("rejected", WHOLE, "ordersFinished"),
        ("rejected", ("reserved",), "ordersFinished stockConserved"),
        ("confirmed", ("reserved", "shipped"), "ordersFinished moneyConserved shippedIfPaid"),
        ("confirmed", (*WHOLE, "charged"), "effectsOnce moneyConserved"),
        ("confirmed", (*WHOLE, "shipped"), "effectsOnce stockConserved"),
        (None, WHOLE, "effectsHaveOrders answersKept"),
        (None, (), "answersKept"),
    ],
)
def test_each_kind_of_damage_breaks_its_own_checks(state, effects, broken):
    history = (order(), audit(state, effects))
    assert violated(OF_BOOKS, *history) == set(broken.split())
    assert bool(violated(["booksBalance"], *history)) == bool(broken)
    assert (
        build_report_section(run(*history))
        .story[-1]
        .startswith("The books do not" if broken else "The books balance")
    )


def test_balances_and_shelves_count_and_not_only_the_ledgers():
    assert violated(OF_BOOKS, order(), audit(spent=81, units_taken=3)) == {"moneyConserved", "stockConserved"}


@pytest.mark.parametrize(
    ("told", "state", "kept"),
    [
        (order("confirmed"), "cancelled", True),
        (order("confirmed"), "rejected", False),
        (order("rejected"), None, True),
        (order("rejected"), "confirmed", False),
        (order(None, outcome="fail"), "confirmed", False),
        (order(None, outcome="info"), "confirmed", True),
        (operation("cancel", {"order": "p-o1"}, "cancelling", 2), "confirmed", False),
        (operation("read", [], {"p-o1": "charged"}, 2), "rejected", True),
        (operation("read", [], {"p-o1": "confirmed"}, 2), "pending", False),
    ],
)
def test_an_order_ends_in_a_state_that_can_follow_what_its_customer_was_told(told, state, kept):
    assert bool(violated(["answersKept"], told, audit(state, ()))) != kept


def test_a_pass_needs_the_books_of_every_customer():
    other = operation("order", {"order": "p-o2", "item": "mug", "units": 1}, "pending", 2, key="p-c1")
    assert JUDGES["booksBalance"].by.run(run(order(), audit()))[:2] == (1, None)
    failed = operation("read", None, None, 21, "fail", "TRYAGAIN shop-orders-0 is still at work", key="p-c1")
    partly = run(order(), other, audit(), failed)
    outcome = JUDGES["booksBalance"].by.run(partly)
    assert (outcome.checked, outcome.violation, outcome.figures) == (0, None, ())
    for text in (outcome.undecided, build_report_section(partly).headline[0]):
        assert "could not be audited" in text
        assert "shop-orders-0 is still at work" in text
    assert not build_report_section(partly).figures


@pytest.mark.parametrize(
    ("read", "broken"),
    [
        (operation("read", ["p-o1"], {"p-o1": "pending"}, 2), set()),
        (operation("read", ["p-o1"], {}, 2), {"ownOrdersSeen"}),
        (operation("read", ["p-o1"], {}, 0), set()),
        (operation("read", [], {"p-o1": "reserved"}, 5), {"ordersIsolated"}),
        (operation("read", [], {"p-o1": "pending"}, 5), {"progressKnown"}),
        (operation("cancel", {"order": "p-o1"}, None, 5, "fail", "LOCKED row"), {"noLockTimeouts"}),
    ],
)
def test_what_customers_noticed(read, broken):
    names = ("ownOrdersSeen", "ordersIsolated", "progressKnown", "noLockTimeouts")
    assert violated(names, order(), read, audit()) == broken


def test_read_models_and_mails_are_compared_with_the_orders():
    names = ("readModelsAgree", "mailsOnce")
    assert not violated(names, order(), audit(read_models={"a": {"p-o1": "confirmed"}}, mails={"p-o1": 1}))
    assert violated(names, order(), audit(read_models={"a": {}}, mails={"p-o1": 2})) == set(names)


@pytest.mark.parametrize(
    ("digest", "projection", "result"), [(7, "a", (1, False)), (8, "a", (1, True)), (8, "b", (0, False))]
)
def test_a_replay_is_compared_with_the_same_code_at_the_same_position(digest, projection, result):
    events = [
        event("ModelAt", 1, position=25, digest=7, projection="a"),
        event("ModelAt", 2, position=50, digest=9, projection="a"),
        event("ModelAt", 3, "b", position=25, digest=digest, projection=projection),
    ]
    count, violation, *_ = JUDGES["replaysAgree"].by.run(run(order(), events=events))
    assert (count, violation is not None) == result


def test_a_report_explains_a_lock_as_a_database_has_it():
    words = render_glossary(["The member was killed and kept its locks."], system_terms=GLOSSARY)
    assert "changing a row" in words
    assert "<dt>killed" in words
    assert "<dt>member" not in words


@pytest.mark.parametrize(
    ("state", "effects", "problem"),
    [
        ("confirmed", ("charged", "shipped"), "not reserved"),
        ("confirmed", (), "not reserved or charged or shipped"),
        ("cancelled", ("reserved", "charged", "refunded"), "still reserved"),
    ],
)
def test_an_unfinished_order_is_described_by_what_is_missing_or_left(state, effects, problem):
    books = msgspec.convert(audit(state, effects).result, Books)
    (found,) = check_orders_finished(Audit("p-c0", books))
    assert found.text.endswith(problem)
