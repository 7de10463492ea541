"""Processes in the container's cgroup that use up its CPU or memory. They die with the worker."""

import ctypes
import math
import mmap
import os
import select
import signal
import time
from collections.abc import Callable
from contextlib import suppress

from faultlab_chaos.linux_calls import P_PIDFD, pidfd_open, pidfd_send_signal
from faultlab_chaos.tracing.cgroup_namespace import enter_node_cgroup_namespace
from faultlab_chaos.tracing.effects.base import Effect, EffectRefused
from faultlab_chaos.tracing.processes import CpuMeter, read_cpu_seconds, read_status

FIRST_SAMPLE_S = 0.1
SAMPLE_S = 0.5
_SET_PARENT_DEATH_SIGNAL = 1
_SLICE_S = 0.02


class _Hogs(Effect):
    """The base of effects that start resource-hogging child processes in the container's cgroups."""

    def __init__(self, process: int, cgroups: list[str]) -> None:
        super().__init__(process)
        self._cgroups = cgroups
        self._hogs: dict[int, int] = {}
        """A pidfd for each hog, which stays valid after the tracer has reaped it."""
        self._sampled_at = 0.0

    def wake(self, now: float) -> None:
        """Updates the counters for the time since the last sample, and schedules the next sample."""
        self.counters["seconds"] += now - self._sampled_at
        self._sample(now - self._sampled_at)
        self._sampled_at = now
        self.wake_at = now + (FIRST_SAMPLE_S if self.problem else SAMPLE_S)

    def end(self) -> None:
        """Takes a last sample, and then kills and reaps the child processes."""
        if self._hogs:
            self.wake(time.monotonic())
        while self._hogs:
            _, handle = self._hogs.popitem()
            with suppress(ProcessLookupError):
                pidfd_send_signal(handle, signal.SIGKILL)
            select.select([handle], [], [], FIRST_SAMPLE_S)
            with suppress(ChildProcessError):
                os.waitid(P_PIDFD, handle, os.WEXITED | os.WNOHANG)
            os.close(handle)

    def _sample(self, elapsed_s: float, /) -> None:
        """Updates the counters and `problem` for the last `elapsed_s` seconds. Subclasses implement this."""
        raise NotImplementedError

    def _spawn(self, work: Callable[[], None]) -> None:
        """Forks a child that runs `work` once it has been moved into the cgroups and given the container's
        OOM score, and schedules the first sample.

        If the move fails, ends the effect and raises EffectRefused. May also raise OSError.
        """
        self._sampled_at = time.monotonic()
        start_reader, start_writer = os.pipe()
        worker = os.getpid()
        hog = os.fork()
        if not hog:
            _run_child(worker, start_reader, work)
        self._hogs[hog] = pidfd_open(hog)
        with suppress(OSError):  # Only `nsdelegate` demands it, and the write then reports the failure.
            enter_node_cgroup_namespace()
        try:
            for cgroup in self._cgroups:
                _write(f"{cgroup}/cgroup.procs", str(hog))
            with suppress(OSError), open(f"/proc/{self.process}/oom_score_adj", encoding="ascii") as score:
                _write(f"/proc/{hog}/oom_score_adj", score.read())
            os.write(start_writer, b"!")
        except OSError as error:
            self.end()
            self.wake_at = math.inf
            raise EffectRefused(
                f"cannot add a process to the container's cgroup: {error.strerror}"
            ) from error
        finally:
            os.close(start_reader)
            os.close(start_writer)
        self.wake_at = time.monotonic() + FIRST_SAMPLE_S


class CpuHogs(_Hogs):
    """Runs busy loops that compete with the container for `cores` CPUs."""

    problem = "the competing processes have not had any CPU time yet"

    def __init__(self, process: int, cgroups: list[str], cores: float) -> None:
        super().__init__(process, cgroups)
        self._cores = cores
        self._meter = CpuMeter(process)
        self._used_s: dict[int, float] = {}

    def begin(self) -> None:
        """Starts one busy process for each core, rounded up, and divides the load evenly among them."""
        self._meter.read_s()
        count = math.ceil(self._cores)
        for _ in range(count):
            self._spawn(lambda: _burn_cpu(self._cores / count))

    def _sample(self, _elapsed_s: float) -> None:
        """Updates the CPU time of the hogs and the container, and clears `problem` once the hogs have run."""
        for hog in self._hogs:
            with suppress(OSError):
                self._used_s[hog] = read_cpu_seconds(hog)
        self.counters["hogSeconds"] = sum(self._used_s.values())
        self.counters["cpuSeconds"] += self._meter.read_s()
        if self.counters["hogSeconds"] >= _SLICE_S / 2:
            self.problem = ""


class MemoryHog(_Hogs):
    """Occupies `size` bytes under the container's memory limit, and counts the resulting OOM kills."""

    problem = "the memory has not been allocated yet"

    def __init__(
        self, process: int, cgroups: list[str], size: int, limit: int, events: str, pod_events: str
    ) -> None:
        """`events` and `pod_events` are the files that count `oom_kill` for the container and for its pod."""
        super().__init__(process, cgroups)
        self._size = size
        self._limit = limit
        self._oom_kills = OomKills(events, pod_events)
        self._kills_before = self._own_bytes = 0

    def begin(self) -> None:
        """Records the OOM kills so far as a baseline, and starts the process that occupies the memory."""
        self._kills_before, self._own_bytes = self._oom_kills.count(), _read_anonymous_bytes(os.getpid())
        self._spawn(lambda: _occupy_memory(self._size))

    def on_exit(self, exit_code: int) -> None:
        """Counts the container's exit as an OOM kill if it was by SIGKILL and the kill count has risen."""
        # A kill that was counted before, such as the hog's, does not explain this exit.
        new_kills = self._oom_kills.count() - self._kills_before - self.counters["hogKills"]
        if exit_code in (-signal.SIGKILL, 128 + signal.SIGKILL) and new_kills > 0:
            self.counters["memberKills"] = 1
            self.problem = ""

    def _sample(self, elapsed_s: float) -> None:
        """Adds up the memory taken, and clears `problem` once the hog has 90 % of it or was OOM-killed."""
        resident = sum(map(_read_anonymous_bytes, self._hogs))
        taken = max(0, resident - self._own_bytes)
        kills = self._oom_kills.count() - self._kills_before  # Each time, to tell a sidecar's kills apart.
        if not resident and kills > 0:
            self.counters["hogKills"] = 1
            self.problem = ""
        elif taken >= 0.9 * self._size:
            self.problem = ""
        self.counters["takenByteSeconds"] += taken * elapsed_s
        self.counters["limitByteSeconds"] += self._limit * elapsed_s


def _read_anonymous_bytes(process: int) -> int:
    """Returns the process's resident anonymous memory (`RssAnon`), or 0 if none is reported."""
    return int(read_status(process).get("RssAnon", "0").split()[0]) * 1024


def _write(path: str, text: str) -> None:
    """Appends `text` to the file as one line."""
    with open(path, "a", encoding="ascii") as file:
        file.write(f"{text.strip()}\n")


def _run_child(worker: int, start_reader: int, work: Callable[[], None]) -> None:
    """Runs `work` in a forked hog once the worker signals the start, and then exits the process without
    returning. The hog dies with the worker.
    """
    try:
        ctypes.CDLL(None).prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL)
        os.dup2(start_reader, 0)
        os.closerange(1, 4096)
        if os.getppid() == worker and os.read(0, 1):
            work()
    finally:
        os._exit(0)


def _burn_cpu(share: float) -> None:
    """Uses this share of one CPU, forever."""
    began = time.monotonic()
    while True:
        ahead_s = time.process_time() / share - (time.monotonic() - began)
        if ahead_s > _SLICE_S:
            time.sleep(ahead_s)


def _occupy_memory(size: int) -> None:
    """Maps `size` bytes and writes to each page every second. Never returns."""
    memory = mmap.mmap(-1, size, mmap.MAP_PRIVATE)
    while True:  # Again and again, so that the pages are not swapped out.
        for offset in range(0, size, mmap.PAGESIZE):
            memory[offset] = 1
        time.sleep(1)


class OomKills:
    """Counts the processes of a container that the kernel's OOM killer has killed.

    Under cgroup v2 the kubelet has the kernel kill all processes of a container together, and systemd removes
    the empty cgroup at once, often before its `memory.events` can be read. That file is hierarchical, so the
    pod's cgroup, which stays, has counted the same kills. It also counts those of the pod's other containers,
    so it is used only for the time since the container's own was last read.
    """

    def __init__(self, events: str, pod_events: str) -> None:
        """`events` and `pod_events` are the files that count `oom_kill` in the container's and the pod's
        cgroup.
        """
        self._events = events
        self._pod_events = pod_events
        self._in_pod = _read_oom_kills(pod_events)
        self._in_container = self._before = _read_oom_kills(events) or 0

    def count(self) -> int:
        """Returns the number of kills since this object was created.

        Once the container's cgroup is gone, counts the further kills in the pod's cgroup.
        """
        # The pod's count is read first, or a kill between the two reads would be lost with the cgroup.
        in_pod = _read_oom_kills(self._pod_events)
        if (in_container := _read_oom_kills(self._events)) is not None:
            self._in_container = in_container
        elif in_pod is not None and self._in_pod is not None:
            self._in_container += in_pod - self._in_pod
        self._in_pod = in_pod
        return self._in_container - self._before


def _read_oom_kills(file: str) -> int | None:
    """Returns the `oom_kill` count in a cgroup's events file, or None if the cgroup is gone."""
    with suppress(OSError), open(file, encoding="ascii") as lines:
        return sum(int(line.split()[1]) for line in lines if line.startswith("oom_kill "))
    return None
