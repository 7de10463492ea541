"""The shop in the simulator: its books balance, and they need each rule and each safe setting."""

import pytest
from msgspec.structs import replace

from faultlab.sim.action import Action
from faultlab.sim.loop import MS
from faultlab.systems.shop.messaging.position import LogPosition
from faultlab.systems.shop.simulation import SIMULATION, ShopCase

pytestmark = pytest.mark.slow

TWO_PHASE = {"transactions": "twoPhaseCommit"}
ORCHESTRATION = {"transactions": "saga", "coordination": "orchestration"}
CHOREOGRAPHY = {"transactions": "saga", "coordination": "choreography"}
ATOMICITY = ("effectsHaveOrders", "shippedIfPaid", "ordersFinished", "stockConserved")
STUCK = ("ordersFinished",)
BROKEN = {
    "forgetDecision": (TWO_PHASE, ATOMICITY),
    "abortInDoubt": (TWO_PHASE, ATOMICITY),
    "forgetSagas": (ORCHESTRATION, STUCK),
    "forgetCancel": (ORCHESTRATION, ("ordersFinished", "stockConserved")),
    "relayAboveLast": (CHOREOGRAPHY, STUCK),
    "skipUnfinished": (CHOREOGRAPHY | {"messages": "log", "concurrency": 16}, ATOMICITY),
    "mailOnReplay": (CHOREOGRAPHY | {"readModel": True, "messages": "log"}, ("mailsOnce",)),
}
FIRST_SEED = {
    "forgetDecision": 7,
    "abortInDoubt": 26,
    "forgetSagas": 3,
    "forgetCancel": 6,
    "skipUnfinished": 3,
    "mailOnReplay": 3,
}
"""Where the search begins, to save time: the seeds before these find nothing."""


def breaks(promises, rule, settings, first_seed=1):
    violations = (ShopCase.of(seed, rule, settings).run().violation for seed in range(first_seed, 200))
    return any((violation or "").startswith(promises) for violation in violations)


@pytest.mark.parametrize("settings", [TWO_PHASE, ORCHESTRATION, CHOREOGRAPHY], ids=str)
def test_the_promises_hold(settings):
    """`make sim` runs more seeds, and checks that they reach every situation."""
    assert [ShopCase.of(seed, None, settings).run().violation for seed in range(1, 5)] == [None] * 4


def test_a_seed_gives_the_same_run_every_time():
    assert ShopCase.of(3, None).run().hash == ShopCase.of(3, None).run().hash


@pytest.mark.parametrize("rule", [rule for rule in SIMULATION.rules if rule != "ackBeforeSync"])
def test_each_rule_is_needed_for_a_promise(rule):
    settings, promises = BROKEN[rule]
    assert breaks(promises, rule, settings, FIRST_SEED.get(rule, 1))


def test_a_decision_must_be_on_disk_before_it_is_sent():
    """Random faults seldom meet like this: one participant misses a commit whose write is then cut short."""
    plan = (
        Action(id=0, at_ns=0, kind="crash", target="payments-0", detail="beforeCommit", lasts_ns=700 * MS),
        Action(id=1, at_ns=MS, kind="power", target="coordinator-0", detail="writing", lasts_ns=700 * MS),
    )

    def violation(seed, rule):
        return replace(ShopCase.of(seed, rule, TWO_PHASE), plan=plan).run().violation or ""

    seed = next(seed for seed in range(1, 20) if violation(seed, "ackBeforeSync").startswith(ATOMICITY))
    assert not violation(seed, None)


@pytest.mark.parametrize(
    ("unsafe", "promises"),
    [
        ({"transactions": "none"}, ATOMICITY),
        ({"deduplicate": False}, ("effectsOnce",)),
        ({"acknowledge": "first"}, STUCK),
        ({"publishing": "databaseFirst"}, STUCK),
        ({"publishing": "queueFirst"}, ("effectsHaveOrders",)),
        ({"confirms": False, "messages": "queue"}, STUCK),
    ],
    ids=str,
)
def test_each_unsafe_setting_does_its_damage(unsafe, promises):
    assert breaks(promises, None, CHOREOGRAPHY | unsafe)


def test_a_reader_that_trusts_its_offset_loses_orders_that_the_broker_did_not(monkeypatch):
    monkeypatch.setattr(LogPosition, "locate", lambda self, fetch: fetch._replace(offset=self.read.offset))
    assert breaks(ATOMICITY, None, CHOREOGRAPHY | {"messages": "log"}, first_seed=7)
