"""A request's waits do not add up over its pods, so that the leases of other faults are renewed in time."""

import math
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import SimpleNamespace

import pytest

from faultlab_chaos.agent import injections
from faultlab_chaos.contract.wire import ClockInjection, DiskInjection, ProcessInjection, WantedInjections
from faultlab_chaos.errors import TracerStarting
from faultlab_chaos.injectors import INJECTORS
from faultlab_chaos.injectors.clock import placement
from faultlab_chaos.injectors.process import injector as process_injector
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.tracing import attachments
from faultlab_chaos.tracing.attachments import START_WAIT_S, Attacher, limit_start_wait
from faultlab_chaos.tracing.vdso import read_vdso

from tests.support.fake_clocks import ManualClock
from tests.support.polling import wait_until
from tests.unit.chaos.tracing.nodes import LEASE_MS

HOUR_S = 3600


class SlowWorkers:
    """Keeps all workers from becoming ready while `are_starting`. Waiting for one only advances `clock`."""

    def __init__(self, monkeypatch):
        self.are_starting = True
        self.clock = ManualClock()
        self._wait = Attacher.wait_until_ready
        monkeypatch.setattr(attachments, "time", self.clock)
        monkeypatch.setattr(Attacher, "wait_until_ready", lambda *arguments: self._wait_for(*arguments))

    def _wait_for(self, attacher, deadline):
        if not self.are_starting:
            return self._wait(attacher, self.clock.elapsed_s + TIMEOUT_S)
        self.clock.elapsed_s = max(self.clock.elapsed_s, deadline)
        return False


@pytest.fixture
def workers(monkeypatch):
    return SlowWorkers(monkeypatch)


@pytest.fixture
def manager(node, monkeypatch):
    factories = {
        kind: lambda finder, kind=kind: INJECTORS[kind](finder, TIMEOUT_S)
        for kind in (ProcessInjection, ClockInjection, DiskInjection)
    }
    monkeypatch.setattr(injections, "INJECTORS", factories)
    with closing(injections.InjectionManager(node)) as made:
        yield made


def put(manager, *wanted):
    """Returns the problem on each pod, which is empty if the injection is applied."""
    return [state.message for state in manager.put(WantedInjections("lab", wanted)).injections]


def make_jump(*programs, lease_ms=LEASE_MS):
    return ClockInjection("jump", lease_ms, tuple(program.pod for program in programs), jump_ms=HOUR_S * 1000)


def read_hours_ahead(program):
    return round((program("time.time()") - time.time()) / HOUR_S)


def is_patched(program):
    return placement.find_patch(read_vdso(program.pid)) is not None


def test_all_pods_and_faults_of_a_request_share_one_wait_for_their_tracers(node, manager, workers):
    pods = tuple(node.start(f"demo-{number}").pod for number in range(2))
    faults = (
        ProcessInjection("pause", LEASE_MS, held=pods),
        make_jump(*node.programs),
        DiskInjection("disk", LEASE_MS, pods, action="error", calls=("fsync",)),
    )
    for requests in (1, 2):
        assert put(manager, *faults) == ["the container's tracer is still starting"] * 6
        assert workers.clock.elapsed_s == pytest.approx(requests * START_WAIT_S)
    workers.are_starting = False
    assert put(manager, *faults) == [""] * 6


def test_requests_that_do_not_wait_at_all_reach_every_pod_in_turn(node, manager, monkeypatch):
    monkeypatch.setattr(attachments, "START_WAIT_S", 0.0)
    programs = [node.start(f"demo-{number}") for number in range(3)]
    wait_until(lambda: not any(put(manager, make_jump(*programs))), "shifted all clocks")
    assert [read_hours_ahead(program) for program in programs] == [1, 1, 1]


def test_other_threads_and_later_calls_keep_their_own_timeout(program, workers):
    def measure_wait_s():
        began = workers.clock.elapsed_s
        with closing(Attacher(TIMEOUT_S)) as attacher, pytest.raises(TracerStarting):
            attacher.attach(program.container, LEASE_MS)
        return workers.clock.elapsed_s - began

    with limit_start_wait(), ThreadPoolExecutor(1) as thread:
        assert thread.submit(measure_wait_s).result() == pytest.approx(TIMEOUT_S)
    assert measure_wait_s() == pytest.approx(TIMEOUT_S)


@pytest.mark.slow
@pytest.mark.parametrize("clean_up", ["tidy", "undo"])
def test_clocks_heal_without_a_tracer_and_their_patches_are_removed_later(node, manager, workers, clean_up):
    programs = [node.start(f"demo-{number}") for number in range(2)]
    workers.are_starting = False
    assert put(manager, make_jump(*programs)) == ["", ""]
    workers.are_starting = True
    assert put(manager) == []
    manager.tidy()
    assert workers.clock.elapsed_s == pytest.approx(2 * START_WAIT_S)
    wait_until(lambda: not any(map(read_hours_ahead, programs)), "restored the true time")
    assert all(map(is_patched, programs))
    workers.are_starting = False
    getattr(manager, clean_up)()
    assert not any(map(is_patched, programs))


def test_a_shift_is_renewed_while_a_new_process_waits_for_a_tracer(program, manager, workers):
    workers.are_starting = False
    assert put(manager, make_jump(program, lease_ms=LEASE_MS // 2)) == [""]
    workers.are_starting = True
    program("exec('from subprocess import PIPE, Popen')")
    program("globals().update(child=Popen(['sh', '-c', 'echo; read line'], stdin=PIPE, stdout=PIPE))")
    program("child.stdout.readline()")
    assert put(manager, make_jump(program)) == ["the container's tracer is still starting"]
    (state,) = manager.read().injections
    assert state.lease_remaining_ms > LEASE_MS // 2


def test_containers_that_are_slow_to_shut_down_share_one_wait_for_their_exits(node, manager, monkeypatch):
    clock = ManualClock()

    def sleep(_seconds):
        clock.elapsed_s += 1

    monkeypatch.setattr(process_injector, "time", SimpleNamespace(monotonic=clock.monotonic, sleep=sleep))
    *lingering, quick = (node.start(f"demo-{number}") for number in range(4))
    for program in lingering:
        program("bool(__import__('signal').signal(15, lambda *_: None))")
    quick.crash()
    pods = tuple(program.pod for program in node.programs)
    problems = put(manager, ProcessInjection("kill", LEASE_MS, killed=pods, signal=signal.SIGTERM))
    assert problems == [*(f"process {program.pid} is still alive" for program in lingering), ""]
    assert clock.elapsed_s == math.ceil(TIMEOUT_S)
