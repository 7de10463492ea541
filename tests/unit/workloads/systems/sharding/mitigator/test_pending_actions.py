"""What is under way is counted where it goes, and left alone."""

from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation
from faultlab.systems.sharding.mitigator.contract import TransferLeadership
from faultlab.systems.sharding.mitigator.load_snapshot import LoadSnapshot
from faultlab.systems.sharding.mitigator.mitigator import Mitigator
from faultlab.systems.sharding.mitigator.pending_actions import ACTION_TIMEOUT_S, SETTLED_S, PendingActions
from faultlab.systems.sharding.placement.shard_map import Move

from tests.unit.workloads.systems.sharding.mitigator.samples import EVEN, samples, shard_map
from tests.unit.workloads.systems.sharding.mitigator.simulated_store import carry_out

HOT = EVEN | {1: {"reads": 400}}
MOVE = Move(1, "move", 1, 1, 1, 20, ("demo-2", "demo-1"), ())


def evaluate(orders, now_s, a_map, loads=HOT):
    view = LoadSnapshot(a_map, samples(shard_map(), loads))
    orders.update(now_s, view)
    return view


def test_a_move_that_somebody_else_ordered_is_expected_until_the_samples_show_it():
    orders = PendingActions()
    view = evaluate(orders, 10, shard_map(moves=(MOVE,)))
    assert (view.measured["demo-0"], view.expected["demo-0"], view.expected["demo-2"]) == (500, 100, 600)
    assert view.busy_shards == {1}
    assert evaluate(orders, 100, shard_map(moves=(MOVE,))).expected["demo-0"] == 100
    assert evaluate(orders, 101, shard_map()).expected["demo-0"] == 100
    assert 100 < evaluate(orders, 102, shard_map()).expected["demo-0"] < 500
    later = evaluate(orders, 101 + SETTLED_S, shard_map())
    assert (later.expected, later.busy_shards) == (later.measured, set())


def test_an_order_that_nobody_carries_out_is_forgotten():
    orders, action = PendingActions(), TransferLeadership(1, "demo-1")
    orders.add(action, {"demo-0": -400, "demo-1": 400}, 0)
    assert evaluate(orders, ACTION_TIMEOUT_S - 1, shard_map()).expected["demo-1"] == 600
    assert (orders.is_any_pending([action]), orders.timed_out) == (True, [])
    assert evaluate(orders, ACTION_TIMEOUT_S, shard_map()).expected["demo-1"] == 200
    assert (orders.is_any_pending([action]), orders.timed_out) == (False, [action])


def test_an_order_that_is_carried_out_fades():
    orders, action = PendingActions(), TransferLeadership(1, "demo-1")
    orders.add(action, {"demo-0": -400, "demo-1": 400}, 0)
    after = carry_out(action, shard_map())
    assert evaluate(orders, 1, after).expected["demo-0"] == 100
    assert evaluate(orders, 1 + SETTLED_S, after).expected["demo-0"] == 500


def test_the_mitigator_waits_for_a_move_that_will_cool_the_node():
    def decisions(a_map):
        mitigator = Mitigator(Mitigation(mode="act", allow=("move",)))
        reported = samples(shard_map(), HOT)
        return [decision for now_s in range(6) for decision in mitigator.evaluate(now_s, a_map, reported)]

    assert decisions(shard_map())
    away = replace(MOVE, nodes=("demo-1", "demo-2"))
    assert all(
        decision.action.shard != 1 for decision in decisions(shard_map(moves=(away,))) if decision.action
    )
