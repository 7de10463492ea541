"""The shaper prepares many pods over several requests, and meanwhile renews those that it has."""

import errno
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


@pytest.fixture
def detour_type(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Replaces the class `Detour`, and gives every process the network with inode 1."""
    fake = Mock()
    monkeypatch.setattr(shaper, "Detour", fake)
    monkeypatch.setattr(shaper, "NetworkNamespace", lambda _: nullcontext(SimpleNamespace(inode=1)))
    return fake


def inject(subject: shaper.Shaper, owner: str, peer: str = "10.0.0.1", inode: int = 1) -> list[bool]:
    """Requests a fault that is named after its owner, and returns whether each state is applied."""
    rule = Rule(owner, PodRef("lab", "p", ""), ((peer,),), (), (Loss(1),), 0)
    request = Request(owner=owner, leases=(Lease(rule, 1, inode, time.monotonic() + 3600),))
    return [state.applied for state in subject.handle_request(request).states]


def get_diverted_hosts(detour: Mock) -> set[int]:
    """Returns the last byte of each address that the detour diverts."""
    return {address[-1] for address in detour.divert.call_args.args[0]}


def test_a_fault_that_the_kernel_refuses_is_rolled_back_and_the_others_stay(detour_type: Mock) -> None:
    subject = shaper.Shaper(Mock(take_dropped=lambda: 0))
    detour_type.return_value.divert.side_effect = [None, OSError(errno.ENOMEM, "no memory"), None]
    assert inject(subject, "first") == [True]
    assert inject(subject, "second", "10.0.0.2") == [False]
    assert get_diverted_hosts(detour_type.return_value) == {1}


def test_a_deleted_detour_is_rebuilt_with_the_faults_of_all_owners(detour_type: Mock) -> None:
    deleted, rebuilt = detour_type.side_effect = [Mock(is_intact=False), Mock()]
    subject = shaper.Shaper(Mock(take_dropped=lambda: 0))
    inject(subject, "first")
    assert inject(subject, "second", "10.0.0.2") == [True]
    deleted.close.assert_called_once()
    assert get_diverted_hosts(rebuilt) == {1, 2}


def test_a_fault_whose_peer_changes_leaves_the_old_peer(detour_type: Mock) -> None:
    subject = shaper.Shaper(Mock(take_dropped=lambda: 0))
    inject(subject, "first")
    inject(subject, "first", "10.0.0.2")
    assert get_diverted_hosts(detour_type.return_value) == {2}


def test_the_network_of_a_process_that_reuses_the_pid_is_not_touched(detour_type: Mock) -> None:
    assert inject(shaper.Shaper(Mock(take_dropped=lambda: 0)), "first", inode=2) == [False]
    detour_type.assert_not_called()


@pytest.mark.usefixtures("detour_type")
def test_packets_that_the_forwarder_lost_count_as_overflow_of_every_fault() -> None:
    subject = shaper.Shaper(Mock(take_dropped=Mock(side_effect=[0, 0, 7, 0])))
    for owner in ("first", "second"):
        inject(subject, owner)
    for owner in ("first", "second"):
        assert subject.handle_request(Request(counters_of=owner)).counters.effects["loss"].overflow == 7
