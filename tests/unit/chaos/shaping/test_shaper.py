"""The shaper prepares many pods over several requests, and meanwhile renews those that it has."""

import time
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from faultlab_chaos.contract.effects import Loss
from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.shaping import shaper
from faultlab_chaos.shaping.messages import Lease, Request, Rule


def test_pods_for_which_a_request_has_no_time_are_reported_and_come_next(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def namespace_at(path: str) -> nullcontext[SimpleNamespace]:
        return nullcontext(SimpleNamespace(inode=int(path.split("/")[2])))

    monkeypatch.setattr(shaper, "_SETUP_BUDGET_S", -1.0)
    monkeypatch.setattr(shaper, "Detour", Mock())
    monkeypatch.setattr(shaper, "NetworkNamespace", namespace_at)
    rules = [Rule("f", PodRef("lab", f"p{n}", ""), (("10.0.0.1",),), (), (Loss(1),), 0) for n in range(40)]
    leases = tuple(Lease(rule, n, n, time.monotonic() + 3600) for n, rule in enumerate(rules))
    subject = shaper.Shaper(Mock(take_dropped=lambda: 0))
    replies = [subject.handle_request(Request(owner="test", leases=leases)) for _ in range(3)]
    assert [sum(state.applied for state in reply.states) for reply in replies] == [16, 32, 40]
    assert [len(reply.states) for reply in replies] == [40, 40, 40]
