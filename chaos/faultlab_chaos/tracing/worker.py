"""The process that traces one container and runs its effects, each for as long as its lease is renewed.

`attachments.py` starts it ahead of time; it prints {"ready": true} and reads lines of JSON. The first is
{"pid": 41, "started": 8123}, then:

    {"start": ID, "effect": "pause", "settings": {...}, "lease": 3.0, "moment": "", "nth": 1}
    {"renew": ID, "lease": 3.0}
    {"end": ID}
    {"process": 41, "write": [[ADDRESS, "HEX"], ...]}      while paused: see `Tracee.write`
    {"process": 41, "map": ADDRESS, "scratch": ADDRESS}    while paused: see `Tracee.map_pages`

A request with "request": N is answered with {"answer": N, "error": "" or the reason}. The worker also sends
{"report": ID, ...} by itself (see `attachments.Report`), and exits with its last effect or its input's end.
"""

import ctypes
import fcntl
import json
import os
import select
import signal
import struct
import time
from contextlib import suppress
from typing import Any

from faultlab_chaos.tracing import failpoints
from faultlab_chaos.tracing.architectures import UNSUPPORTED
from faultlab_chaos.tracing.effects.base import Effect, EffectRefused
from faultlab_chaos.tracing.effects.table import EFFECTS
from faultlab_chaos.tracing.tracer import Tracer

REPORT_S = 0.5
GRACE_S = 1.0
"""How long after the last lease the kernel kills a worker that is stuck or stopped."""
_WAKERS = (int(signal.SIGCHLD), int(signal.SIGIO))


class _Lease:
    """One effect, armed or active."""

    def __init__(self, effect: Effect, request: dict[str, Any]) -> None:
        self.effect = effect
        self.until: float = time.monotonic() + request["lease"]
        self.failpoint: str = request["moment"]
        self.nth: int = request["nth"]
        self.reached = 0
        self.reached_unix_ns = 0
        self.active = False
        self.reported: dict[str, object] = {}

    @property
    def problem(self) -> str:
        """The effect's problem or, while the effect is armed, how often the failpoint has been reached."""
        if self.active:
            return self.effect.problem
        return f"it has reached the failpoint {self.failpoint} {self.reached} of {self.nth} times"


class _Watchdog:
    """A kernel timer that sends this process SIGKILL."""

    def __init__(self) -> None:
        self._library = ctypes.CDLL("librt.so.1")
        self._timer = ctypes.c_void_p()
        event = struct.pack("8xi52x", signal.SIGKILL)
        if self._library.timer_create(time.CLOCK_MONOTONIC, event, ctypes.byref(self._timer)):
            raise EffectRefused("the tracer cannot create the timer that limits its life")

    def set(self, deadline: float) -> None:
        """Sets the timer to kill this process at the absolute time `deadline`, in seconds."""
        absolute = 1
        expiry = struct.pack("16xqq", *divmod(int(deadline * 1e9), 10**9))
        self._library.timer_settime(self._timer, absolute, expiry, None)


class Worker:
    """Runs the effects of one container, and handles the agent's requests for them."""

    def __init__(self, process: int, start_ticks: int) -> None:
        """Attaches to the process and its descendants. Raises EffectRefused."""
        self._watchdog = _Watchdog()
        self._watchdog.set(time.monotonic() + 3 * GRACE_S)
        self._tracer = Tracer(process, start_ticks, self._on_failpoint)
        self._flags = failpoints.FlagPages(process)
        self._leases: dict[int, _Lease] = {}
        self._pausing: list[int] = []
        """Requests that are answered once every thread has stopped."""
        self._exit_seen = False
        self._report_at = self._due_at = 0.0

    def run(self, requests: _Input) -> None:
        """Serves requests, runs timers, steps the tracer and reports changes, until the last effect or the
        input ends. Then ends the remaining effects.
        """
        tracer = self._tracer
        readable = True
        while True:
            if readable:
                for request in requests.read():
                    self._handle(request)
                if requests.closed:
                    break
            if time.monotonic() >= self._due_at:
                self._run_timers()
            tracer.step()
            if tracer.exit_code is not None and not self._exit_seen:
                self._on_exit(tracer.exit_code)
            while self._pausing and (tracer.all_stopped or self._exit_seen):
                _send(answer=self._pausing.pop(), error="the container has ended" if self._exit_seen else "")
            if not self._leases:
                break
            for name, lease in self._leases.items():
                if lease.active and lease.effect.problem != lease.reported.get("problem"):
                    self._report(name, lease)
            timeout_s = max(0.0, min(self._due_at, tracer.wake_at) - time.monotonic())
            signal.sigtimedwait(_WAKERS, timeout_s)
            readable = requests.is_readable()
        for name in list(self._leases):
            self._end(name)
        tracer.step()  # Delivers the signals at which threads were held.

    def _handle(self, request: dict[str, Any]) -> None:
        """Executes one request of the agent (start, renew or end an effect, or edit memory), and resets the
        watchdog. If the request has a number, replies with the error or an empty string.

        For an effect that must stop the threads at once, `run` replies when they have stopped.
        """
        error = ""
        try:
            if "start" in request:
                if self._start(request).awaits_stop and not request["moment"]:
                    self._pausing.append(request.pop("request"))
            elif request.get("renew") in self._leases:
                self._leases[request["renew"]].until = time.monotonic() + request["lease"]
            elif request.get("end") in self._leases:
                self._end(request["end"])
                self._tracer.step()
            elif "process" in request:
                self._tracer.edit(request)
        except (EffectRefused, OSError) as refusal:
            error = _describe(refusal)
        last = max((lease.until for lease in self._leases.values()), default=0.0)
        self._watchdog.set(max(last, time.monotonic()) + GRACE_S)
        self._due_at = 0.0
        if "request" in request:
            _send(answer=request["request"], error=error)

    def _start(self, request: dict[str, Any]) -> Effect:
        """Creates, leases and returns the requested effect, and begins it unless it waits for a failpoint.

        Raises EffectRefused, for example if the container has ended.
        """
        if self._exit_seen:
            raise EffectRefused("the container has ended")
        self._watchdog.set(time.monotonic() + request["lease"] + GRACE_S)
        lease = _Lease(EFFECTS[request["effect"]](self._tracer.process, **request["settings"]), request)
        if lease.effect.intercepts and UNSUPPORTED:
            raise EffectRefused(f"system calls can only be intercepted {UNSUPPORTED}")
        if lease.failpoint:
            self._flags.discover()
        else:
            lease.effect.begin()
            lease.active = True
        self._leases[request["start"]] = lease
        self._configure()
        self._report(request["start"], lease)
        return lease.effect

    def _end(self, name: int) -> None:
        """Removes a lease, ends its effect if active, and sends the agent the final report."""
        lease = self._leases.pop(name)
        if lease.active:
            lease.effect.end()
        self._configure()
        self._report(name, lease, ended=True)

    def _configure(self) -> None:
        """Passes the active effects to the tracer, and the awaited failpoints to the program."""
        leases = self._leases.values()
        self._tracer.configure([lease.effect for lease in leases if lease.active])
        self._flags.write([failpoints.to_code(lease.failpoint) for lease in leases if not lease.active])

    def _on_failpoint(self, code: int) -> None:
        """Counts a hit for the effects armed at this failpoint, and begins those that reach their `nth`."""
        for name, lease in self._leases.items():
            if lease.active or failpoints.to_code(lease.failpoint) != code:
                continue
            lease.reached += 1
            if lease.reached == lease.nth:
                lease.active = True
                lease.reached_unix_ns = time.time_ns()
                self._due_at = 0.0
                try:
                    lease.effect.begin()
                except (EffectRefused, OSError) as refusal:
                    lease.effect.problem = _describe(refusal)
                self._report(name, lease)
        self._configure()

    def _on_exit(self, exit_code: int) -> None:
        """Tells the active effects that the container has exited, and ends all that do not hide the exit."""
        self._exit_seen = True
        # Newest first, so that effects that undo writes do it in the reverse order of recording.
        for name, lease in reversed(list(self._leases.items())):
            if lease.active:
                lease.effect.on_exit(exit_code)
            if not (lease.active and lease.effect.hides_exit):
                self._end(name)

    def _run_timers(self) -> None:
        """Ends expired leases, wakes due effects, sends periodic reports, and sets the next due time."""
        now = time.monotonic()
        for name, lease in list(self._leases.items()):
            if now >= lease.until:
                self._end(name)
            elif now >= lease.effect.wake_at:
                lease.effect.wake(now)
        if now >= self._report_at:
            self._report_at = now + REPORT_S
            for name, lease in self._leases.items():
                self._report(name, lease)
            if not all(lease.active for lease in self._leases.values()):
                self._flags.discover()
        self._configure()
        deadlines = [min(lease.until, lease.effect.wake_at) for lease in self._leases.values()]
        self._due_at = min([self._report_at, *deadlines])

    def _report(self, name: int, lease: _Lease, *, ended: bool = False) -> None:
        """Sends the agent an effect's problem, counters and new damage, if anything has changed."""
        effect = lease.effect
        report: dict[str, object] = {
            "problem": lease.problem,
            "reached_unix_ns": lease.reached_unix_ns,
            "counters": dict(effect.counters),
            "ended": ended,
        }
        if report != lease.reported or effect.damage or effect.unfollowed:
            _send(report=name, damage=effect.damage, unfollowed=effect.unfollowed, **report)
            lease.reported = report
            effect.damage = []
            effect.unfollowed = []


class _Input:
    """The agent's requests. Their arrival raises SIGIO."""

    def __init__(self) -> None:
        self.closed = False
        self._unread = b""
        fcntl.fcntl(0, fcntl.F_SETOWN, os.getpid())
        fcntl.fcntl(0, fcntl.F_SETFL, os.O_ASYNC)
        self._poll = select.poll()
        self._poll.register(0, select.POLLIN)

    def is_readable(self) -> bool:
        """Returns whether stdin can be read without blocking."""
        return bool(self._poll.poll(0))

    def wait_for_target(self) -> dict[str, int] | None:
        """Blocks until the first line and the first request have come; None if the input ends before."""
        while self._unread.count(b"\n") < 2 and not self.closed:
            self._fill()
        line, _, self._unread = self._unread.partition(b"\n")
        return None if self.closed else dict(json.loads(line))

    def read(self) -> list[dict[str, Any]]:
        """Returns the complete requests that have arrived, without blocking."""
        if self.is_readable():
            self._fill()
        *lines, self._unread = self._unread.split(b"\n")
        return [json.loads(line) for line in lines]

    def _fill(self) -> None:
        """Reads once from stdin into the buffer, and sets `closed` at the end of the input."""
        received = os.read(0, 65536)
        self.closed = not received
        self._unread += received


def _describe(error: EffectRefused | OSError) -> str:
    """Returns the error's `strerror` if it has one, and otherwise its text."""
    return str(getattr(error, "strerror", None) or error)


def _send(**message: object) -> None:
    """Writes a message to the agent as a line of JSON on stdout, ignoring a broken pipe."""
    with suppress(BrokenPipeError):
        os.write(1, json.dumps(message).encode() + b"\n")


def main() -> None:
    """Reports readiness, waits for the agent to name a container, traces it, and exits the process."""
    signal.pthread_sigmask(signal.SIG_BLOCK, _WAKERS)
    requests = _Input()
    _send(ready=True)
    if target := requests.wait_for_target():
        try:
            Worker(target["pid"], target["started"]).run(requests)
        except EffectRefused as refusal:
            _send(answer=requests.read()[0]["request"], error=str(refusal))
    os._exit(0)  # Tracees would have to wait for the interpreter's shutdown.
