"""The network injector resets established connections once, and only if the fault asks for it."""

import os
from unittest.mock import Mock

import pytest

from faultlab_chaos.contract.effects import ESTABLISHED_COUNTER, Reset
from faultlab_chaos.contract.wire import Counters, InjectionState, PodRef
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.network import injector
from faultlab_chaos.shaping.messages import Lease, Reply, Rule

from tests.support.platforms import require_linux


@pytest.mark.parametrize(
    ("idle", "applied", "count"), [(True, [False, True, True], 3), (False, [True] * 3, 0)]
)
def test_renewals_repeat_only_a_reset_that_failed(monkeypatch, idle, applied, count):
    require_linux()
    pod = PodRef("shop", "web-0", "uid")
    rule = Rule("fault", pod, (), (), (Reset(1, idle),))
    lease = Lease(rule, os.getpid(), os.stat("/proc/self/ns/net").st_ino, 0)
    reply = Reply(0, (InjectionState("fault", "owner", pod, True),), Counters())
    network = injector.NetworkInjector(Mock())
    monkeypatch.setattr(network, "_make_leases", Mock(return_value=([lease], [])))
    monkeypatch.setattr(network, "_call_shaper", Mock(return_value=reply))
    monkeypatch.setattr(injector.NetworkNamespace, "run", Mock(side_effect=[KernelRefused("no"), 3]))

    assert [network.apply("owner", [Mock()])[0].applied for _ in range(3)] == applied
    hits = {name: counter.hit for name, counter in network.counters("fault").effects.items()}
    assert hits == ({ESTABLISHED_COUNTER: count} if idle else {})
