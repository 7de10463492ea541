"""The shop's totals, as the operator adds them up for the page."""

import pytest

from faultlab.contract.facts.shop import Progress, Work
from faultlab.contract.web_ui import Mark
from faultlab_operator.systems.shop.tally import ShopTally


def worked(member, at_ms=1, **fields):
    return Mark(at_ms, "Worked", "", member=f"shop-{member}", facts=Work(**fields).as_json())


def started(member):
    return Mark(1, "Started", "", member=f"shop-{member}")


def stepped(order, result, at_ms=1):
    return worked("orders-0", at_ms, steps=(Progress(order, "mug", result),))


def add_up(*marks):
    return list(map(ShopTally(), marks))[-1]


def read_projectors(*marks):
    source = add_up(*marks)["sources"]["projector"]
    return source["end"], [consumer["position"] for consumer in source["consumers"].values()]


def test_a_queues_counts_outlast_the_restart_of_a_consumer():
    sent = worked("orders-0", published={"projector": 30})
    taken = worked("projector-0", taken=12)
    assert read_projectors(sent, taken, started("projector-0"), taken) == (30, [24])


def test_a_reader_that_has_caught_up_gives_a_logs_end_and_a_new_projector_begins_at_the_start():
    marks = [
        worked("projector-0", taken=9, offset=50, keeps_up=True),
        worked("orders-0", published={"projector": 20}),
    ]
    assert read_projectors(*marks) == (70, [50])
    assert read_projectors(*marks, started("projector-0")) == (70, [0])


def test_an_order_stays_open_behind_many_later_ones_that_ended_in_any_order():
    later = []
    for number in range(400):
        later += [stepped(f"o{number}", "confirmed"), stepped(f"o{number}", "pending")]
    assert add_up(stepped("stuck", "pending", 7), *later)["openOrders"] == [(7, 1)]


@pytest.mark.parametrize("loss", [started("orders-0"), worked("orders-0", skipped=1)])
def test_an_order_whose_end_may_be_lost_is_not_open(loss):
    assert add_up(stepped("o1", "pending"), loss)["openOrders"] == []


def test_facts_of_another_shape_are_not_counted():
    assert add_up(Mark(1, "Worked", "", member="shop-orders-0", facts={"taken": "many"})) is None
