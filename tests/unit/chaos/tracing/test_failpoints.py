"""Faults that begin exactly at the nth time that a program reaches a failpoint."""

import os
import signal
import time

import pytest
from msgspec.structs import replace

from faultlab_chaos.contract.wire import (
    ClockInjection,
    DiskInjection,
    ProcessInjection,
    Trigger,
)

from tests.support.polling import wait_until
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.chaos.tracing.nodes import LEASE_MS, Node, Program

THIRD = Trigger("prepared", nth=3)
STEPS = (
    "len([(moment('begun'), os.write(log, b'p'), moment('prepared'), os.write(log, b'c')) for _ in range(5)])"
)


@pytest.fixture(autouse=True)
def _names_moments(program: Program) -> None:
    program.import_failpoints()


def test_a_pause(node: Node, program: Program) -> None:
    fault = ProcessInjection("f", LEASE_MS, held=(program.pod,), trigger=THIRD)
    node.apply(fault)
    assert_mentions(node.state(fault).message, "prepared", "0 of 3")
    before = time.time_ns()
    program.send(STEPS)
    assert before < node.proven(fault).marked_unix_ns < time.time_ns()
    assert (node.folder / "log").read_text() == "pcpcp"
    node.apply()
    assert program.receive() == 5


@pytest.mark.slow
@pytest.mark.parametrize("unseen", [False, True])
def test_a_kill(node: Node, program: Program, unseen: bool) -> None:
    fault = ProcessInjection("f", LEASE_MS, killed=(program.pod,), unseen=unseen, trigger=THIRD)
    node.apply(fault)
    node.apply(fault)
    program.send(STEPS)
    node.proven(fault)
    node.apply(fault)
    assert node.proven(fault).marked_unix_ns
    assert program.process.poll() == (None if unseen else -signal.SIGKILL)
    assert (node.folder / "log").read_text() == "pcpcp"


def test_a_crash_before_the_failpoint_is_not_the_faults_kill(node: Node, program: Program) -> None:
    fault = ProcessInjection("f", LEASE_MS, killed=(program.pod,), unseen=True, trigger=THIRD)
    node.apply(fault)
    program.crash()
    assert node.request(fault) == [Mentioning("container ended", "before")]


def test_a_disk_fault_which_then_needs_no_failpoint_after_a_restart(node: Node, program: Program) -> None:
    fault = DiskInjection("f", LEASE_MS, (program.pod,), THIRD, action="error", calls=("write",))
    node.apply(fault)
    assert program(STEPS) == "EIO"
    assert (node.folder / "log").read_text() == "pcpcp"
    successor = node.start()
    node.apply(replace(fault, pods=(successor.pod,)))
    assert successor("os.write(log, b'x')") == "EIO"


def test_a_clock_jump(node: Node, program: Program) -> None:
    fault = ClockInjection("f", LEASE_MS, (program.pod,), jump_ms=3_600_000, trigger=THIRD)
    node.apply(fault)
    assert not node.state(fault).applied
    readings = program("[moment('prepared') or time.time() for _ in range(4)]")
    assert [reading > time.time() + 3000 for reading in readings] == [False, False, True, True]
    node.apply(fault)
    assert node.proven(fault).marked_unix_ns


def test_no_signal_is_raised_unless_a_tracer_waits_for_that_failpoint(node: Node, program: Program) -> None:
    program("signal.signal(signal.SIGWINCH, lambda *_: os.write(log, b'!')) and None or 0")
    program("moment('prepared')")
    node.apply(ProcessInjection("f", LEASE_MS, held=(program.pod,), trigger=THIRD))
    program("moment('begun')")
    assert (node.folder / "log").read_text() == ""
    worker = program.tracer
    assert worker
    os.kill(worker, signal.SIGKILL)
    wait_until(lambda: not program.tracer, "detached")
    program("[moment('prepared') for _ in range(9)]")
    assert (node.folder / "log").read_text() == "!"


def test_a_clock_jump_that_is_healed_before_its_failpoint_never_begins(node: Node, program: Program) -> None:
    node.apply(ClockInjection("f", LEASE_MS, (program.pod,), jump_ms=3_600_000, trigger=THIRD))
    node.apply()
    assert not program.tracer
    assert max(program("[moment('prepared') or time.time() for _ in range(4)]")) < time.time() + 3000


def test_only_its_own_failpoint_counts_for_each_of_two_faults(node: Node, program: Program) -> None:
    fault = DiskInjection("f", LEASE_MS, (program.pod,), THIRD, action="error", calls=("write",))
    node.apply(fault, replace(fault, id="g", trigger=Trigger("begun", nth=99)))
    assert program(STEPS) == "EIO"
    assert (node.folder / "log").read_text() == "pcpcp"
