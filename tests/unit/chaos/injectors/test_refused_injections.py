"""Faults on links that the kernel or the shaper refuses are reported as not applied, and are healed."""

import errno
from contextlib import closing
from unittest.mock import MagicMock, Mock

import pytest

from faultlab_chaos import nft_encoding as nft
from faultlab_chaos.contract.effects import Loss
from faultlab_chaos.contract.wire import DropRule, NetworkInjection, PartitionInjection, PodRef, ShapedPod
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.network import injector as network
from faultlab_chaos.injectors.partition import injector as partition
from faultlab_chaos.injectors.partition.tables import Label, Partitions
from faultlab_chaos.shaping.messages import Reply

POD = PodRef("lab", "demo-0", "c0")
PEERS = ("192.0.2.1",)
CUTS = [PartitionInjection(name, 60_000, (DropRule(POD, PEERS),)) for name in ("first", "second")]


@pytest.fixture
def kernel() -> Mock:
    return Mock(tables=Mock(return_value=[]))


@pytest.fixture
def finder(kernel: Mock, monkeypatch: pytest.MonkeyPatch) -> MagicMock:
    """Finds every pod in one fake network, whose nftables is `kernel`."""
    for module in (network, partition):
        monkeypatch.setattr(module, "explain_protection", Mock(return_value=""))
    fake = MagicMock(find=lambda pods: dict.fromkeys(pods, Mock()))
    fake.open.return_value.run.return_value = kernel
    return fake


def cut(finder: Mock) -> dict[str, bool]:
    with closing(partition.PartitionInjector(finder)) as injector:
        return {state.id: state.applied for state in injector.apply("lab", CUTS)}


def test_a_refused_table_fails_only_its_own_partition(finder: Mock, kernel: Mock) -> None:
    kernel.commit.side_effect = [KernelRefused("no memory"), None]
    assert cut(finder) == {"first": False, "second": True}


def test_unreadable_tables_fail_every_partition_of_the_pod(finder: Mock, kernel: Mock) -> None:
    kernel.tables.side_effect = KernelRefused("no nftables")
    assert cut(finder) == {"first": False, "second": False}


def test_a_partition_beyond_the_pods_limit_is_not_installed(
    finder: Mock, kernel: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(partition, "MAX_TABLES_PER_POD", 1)
    assert cut(finder) == {"first": True, "second": False}
    kernel.commit.assert_called_once()


def test_a_refused_renewal_recreates_the_table_only_if_it_was_deleted(kernel: Mock) -> None:
    def renew(code: int) -> None:
        kernel.commit.side_effect = [KernelRefused("refused", code), None]
        Partitions(kernel).cut("table", Label("", "", "", ""), PEERS, 1000, exists=True)

    with pytest.raises(KernelRefused):
        renew(errno.EPERM)
    renew(errno.ENOENT)
    assert nft.Table(nft.INET, "table").add() in kernel.commit.call_args.args[0]


def test_a_fault_that_the_shaper_did_not_confirm_is_still_healed(
    finder: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    shaper = Mock()
    shaper.call.side_effect = [KernelRefused("no answer"), Reply(0)]
    monkeypatch.setattr(network, "HelperProcess", Mock(return_value=shaper))
    loss = NetworkInjection("f", 60_000, (ShapedPod(POD, (PEERS,)),), (Loss(1),))
    with closing(network.NetworkInjector(finder)) as injector:
        assert [state.applied for state in injector.apply("lab", [loss])] == [False]
        injector.apply("lab", [])
    assert [len(call.args[0].leases) for call in shaper.call.call_args_list] == [1, 0]
