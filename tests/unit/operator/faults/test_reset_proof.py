"""A reset that crashes its own pods is proven by the connections that it ended."""

import pytest

from faultlab_chaos.contract.effects import ESTABLISHED_COUNTER
from faultlab_chaos.contract.wire import Counter, Counters
from faultlab_operator.faults.network.proof import prove
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.scope import find_scope

from tests.unit.operator.faults.test_many_pods import SIDES, chosen, large_lab


@pytest.mark.parametrize(
    ("counter", "hit", "other_effects", "holds"),
    [
        (ESTABLISHED_COUNTER, 8, {}, True),
        ("reset", 1, {}, True),
        (ESTABLISHED_COUNTER, 0, {}, False),
        (ESTABLISHED_COUNTER, 8, {"delay": {"time": "10ms"}}, False),
    ],
)
async def test_without_running_pods_only_counted_hits_prove_a_reset(
    monkeypatch, counter, hit, other_effects, holds
):
    lab = large_lab(2)
    fault = await chosen(lab, "NetworkFault", between=SIDES, reset={"idle": True}, **other_effects)
    scope = find_scope(fault, lab.cache)

    async def read_counters(*_):
        return Counters(epoch="first", effects={counter: Counter(seen=hit, hit=hit)})

    monkeypatch.setattr(PodLocation, "is_running", property(lambda _: False), raising=False)
    monkeypatch.setattr(lab.agents, "post", read_counters, raising=False)
    assert (await prove(lab.agents, fault, scope, True)).holds == holds
