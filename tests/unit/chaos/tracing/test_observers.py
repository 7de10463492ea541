"""Observers measure a container without asking the injector of its fault."""

import pytest

from faultlab_chaos.contract.observation import Observe
from faultlab_chaos.contract.wire import ClockInjection, ProcessInjection
from faultlab_chaos.injectors import observers
from faultlab_chaos.injectors.subject import TIMEOUT_S

from tests.unit.chaos.tracing.nodes import LEASE_MS, Node, Program


def test_running_paused_and_ended_containers_are_told_apart(node: Node, program: Program) -> None:
    request = Observe(program.pod, "activity", window_ms=1)
    assert observers.observe(node, request).figures == {"stoppedShare": 0}
    node.apply(ProcessInjection("f", LEASE_MS, held=(program.pod,)))
    assert observers.observe(node, request).figures == {"stoppedShare": 1}
    program.crash()
    assert not observers.observe(node, request).running


def test_the_offset_of_each_clock_is_measured(
    node: Node, program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(observers, "_TIMEOUT_S", TIMEOUT_S)
    node.apply(ClockInjection("f", LEASE_MS, (program.pod,), jump_ms=3_600_000))
    figures = observers.observe(node, Observe(program.pod, "clocks")).figures
    assert figures == pytest.approx({"wall": 3600, "monotonic": 0}, abs=1)
