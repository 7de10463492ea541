"""A pause with `waitForNextHolder` lasts until the guard has seen another holder of each lock."""

from collections.abc import AsyncIterator
from random import Random
from typing import Any

import pytest

from faultlab.contract.run import MemberView
from faultlab.runtime.hosted.protocol import MemberContext, Request
from faultlab.systems.locks.critical_section.protocol import Guard, NoState
from faultlab_operator.core import Key
from faultlab_operator.systems.locks.status import LocksStatus

from tests.unit.operator.faults.fakes import NAMESPACE
from tests.unit.operator.faults.stepping import SteppedLab

LOCKS = ("redis", "etcd")


class LockLab(SteppedLab):
    """A comparison of two locks with a real guard, in which each holder is about to write."""

    def __init__(self) -> None:
        super().__init__()
        self.guard = Guard(MemberContext("g", {"guard": ("g",)}, Random(1)), NoState(), lambda: 0.0)
        for index, lock in enumerate(LOCKS):
            self.pod(f"locks-{lock}-holder", f"10.0.1.{index + 1}", "node-0")
            self.agents.marked[f"locks-{lock}-holder"] = int(self.clock.now().timestamp() * 1e9)
            self.tell_guard("ENTER", lock, f"locks-{lock}-holder/0-1", "", "0")
            self.tell_guard("LEAVE", lock, f"locks-{lock}-holder/0-1")
            self.take_over(lock)
            self.tell_guard("ENTER", lock, f"locks-{lock}-holder/0-2", "", "0")

    def tell_guard(self, command: str, *args: str) -> None:
        self.guard.step(Request("client", "g", command, tuple(arg.encode() for arg in args)))
        self.guard.tick()
        status = LocksStatus(system="guard", member="locks-guard-0", shows=dict(self.guard.status_fields))
        self.members.views = {status.member: MemberView(status.member, True, status)}

    def take_over(self, lock: str) -> None:
        self.tell_guard("ENTER", lock, f"locks-{lock}-clients/0-1", "", "2000")
        self.tell_guard("LEAVE", lock, f"locks-{lock}-clients/0-1")

    async def pause_holders(self, lease: str = "2s", **spec: Any) -> Key:
        comparison = {"lease": lease, "backends": [{"type": lock} for lock in LOCKS]}
        metadata = {"name": "locks", "namespace": NAMESPACE}
        self.kube.put({"kind": "LockComparison", "metadata": metadata, "spec": comparison})
        selector = {"system": {"kind": "LockComparison", "name": "locks"}}
        key = self.fault(
            selector=selector, target={"role": "holder"}, when="beforeWrite", duration="6s", **spec
        )
        assert "injectedAt" in await self.step(key)
        return key

    async def has_healed_at(self, key: Key, elapsed_s: float) -> bool:
        await self.step(key, elapsed_s - self.clock.elapsed_s)
        return "healedAt" in await self.step(key)


@pytest.fixture
async def lab() -> AsyncIterator[LockLab]:
    made = LockLab()
    yield made
    await made.reconciler.close()


async def test_the_pause_lasts_until_every_lock_has_been_taken_over(lab: LockLab) -> None:
    key = await lab.pause_holders(waitForNextHolder="10s")
    lab.take_over("redis")
    assert not await lab.has_healed_at(key, 9)
    lab.take_over("etcd")
    assert await lab.has_healed_at(key, 9.5)


async def test_a_takeover_in_time_leaves_the_pause_its_planned_length(lab: LockLab) -> None:
    key = await lab.pause_holders(waitForNextHolder="10s")
    for lock in LOCKS:
        lab.take_over(lock)
    assert not await lab.has_healed_at(key, 5.9)
    assert await lab.has_healed_at(key, 6)


async def test_the_wait_is_bounded(lab: LockLab) -> None:
    key = await lab.pause_holders(waitForNextHolder="10s")
    assert not await lab.has_healed_at(key, 15.9)
    assert await lab.has_healed_at(key, 16)


@pytest.mark.parametrize("spec", [{"lease": "8s", "waitForNextHolder": "10s"}, {}])
async def test_a_longer_lease_or_an_ordinary_pause_waits_for_nobody(lab: LockLab, spec: Any) -> None:
    assert await lab.has_healed_at(await lab.pause_holders(**spec), 6)


async def test_a_slow_agent_does_not_make_the_pause_outlast_a_longer_lease(lab: LockLab) -> None:
    lab.agents.answers_after_s = 0.5
    key = await lab.pause_holders(lease="6100ms", waitForNextHolder="10s")
    lab.agents.answers_after_s = 0
    assert not await lab.has_healed_at(key, 5.9)
    assert await lab.has_healed_at(key, 6)


async def test_a_system_without_locks_refuses_the_wait(lab: LockLab) -> None:
    status = await lab.step(lab.fault(when="committed", waitForNextHolder="10s"))
    assert status["reason"] == "NoLocks"
    assert "injectedAt" not in status
