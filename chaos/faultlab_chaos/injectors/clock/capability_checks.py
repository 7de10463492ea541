"""Finds out whether this node can shift clocks, by shifting one."""

from collections.abc import Callable
from contextlib import closing
from typing import Final

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.wire import ClockInjection
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck, Injector
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, POD, TIMEOUT_S, injected, running_subject

_Factory = Callable[[ContainerFinder, float], Injector[ClockInjection]]

_HOUR_S: Final = 3600


def _try_clock_shift(create: _Factory) -> None:
    """Shifts a test process's clock by an hour and back. Raises KernelRefused if either step fails."""
    with running_subject() as subject, closing(create(subject, TIMEOUT_S)) as injector:
        with injected(injector, ClockInjection(NAME, LEASE_MS, (POD,), jump_ms=_HOUR_S * 1000)):
            _expect_offset(subject.read_clock_offset_s(), _HOUR_S)
        _expect_offset(subject.read_clock_offset_s(), 0)


def _expect_offset(offset_s: float, expected_s: int) -> None:
    """Raises KernelRefused if the measured clock offset is more than `TIMEOUT_S` from `expected_s`."""
    if abs(offset_s - expected_s) > TIMEOUT_S:
        raise KernelRefused(f"the test process's clock was {offset_s:.0f} s ahead: expected {expected_s} s")


def make_checks(create: _Factory) -> dict[str, CapabilityCheck]:
    """Returns the check of the `clock` capability, which shifts a test process's clock with a new injector
    from `create`.
    """
    return {
        "clock": CapabilityCheck(
            "ClockFault: shift the clocks of running processes",
            lambda: _try_clock_shift(create),
            f"use an x86_64 or arm64 node, and {ALLOW_PTRACE}",
        )
    }
