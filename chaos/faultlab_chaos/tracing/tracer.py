"""Traces all threads of a container, and stops, delays or fails them as the active effects require."""

import ctypes
import math
import os
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import chain
from typing import Any

from faultlab_chaos.tracing import failpoints, tracee
from faultlab_chaos.tracing.effects.base import Effect, EffectRefused
from faultlab_chaos.tracing.processes import (
    find_ancestors,
    find_vfork_child,
    list_threads,
    read_process_tree,
    read_start_ticks,
    read_status,
)
from faultlab_chaos.tracing.syscalls import Call, read_stop
from faultlab_chaos.tracing.tracee import ALL_THREADS, EVENT_STOP, SYSCALL_STOP, Tracee, ptrace

_OPTIONS = tracee.TRACE_SYSGOOD | 0x02 | 0x04 | 0x08 | 0x10  # and follow fork, vfork, clone and exec
_EVENT_EXEC = 4
_MAX_ROUNDS = 100
_VFORK_CHECK_S = 0.05
"""How long threads get to stop before the tracer looks for one that waits for a held child."""
_PEEK = os.WSTOPPED | os.WNOHANG | os.WNOWAIT | ALL_THREADS
_HARDWARE_FAULTS = (signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)


class Tracer:
    """Traces one container with ptrace. Only one thread may use it, as ptrace requires."""

    def __init__(self, process: int, start_ticks: int, on_failpoint: Callable[[int], None]) -> None:
        """Attaches to the process and its descendants without stopping them. Raises EffectRefused."""
        try:
            if process in find_ancestors() or process <= 1:
                raise EffectRefused(f"process {process} is the agent itself, or the node")
            if read_start_ticks(process) != start_ticks:
                raise EffectRefused("the container has ended")
        except (FileNotFoundError, ProcessLookupError) as error:
            raise EffectRefused("the container has ended") from error
        self.process = process
        self.exit_code: int | None = None
        """The container's exit code, negative for a signal.

        The parent learns of the exit only once the tracer is gone.
        """
        self.wake_at = math.inf
        """When `step` is due even if no thread stops, as for a delayed call."""
        self._on_failpoint = on_failpoint
        self._effects: list[Effect] = []
        self._holding = False
        self._intercepted: frozenset[int] = frozenset()
        self._threads: set[int] = set()
        self._stopped: dict[int, int] = {}
        """The wait status of each stopped thread."""
        self._entering: dict[int, tuple[Call, list[Effect]]] = {}
        self._executing: dict[int, tuple[Call, list[Effect]]] = {}
        self._vfork_check_at = math.inf
        self._vfork_children: set[int] = set()
        """The processes that run although the container is held, so that their parents can stop."""
        self._attach()

    @property
    def all_stopped(self) -> bool:
        """Whether every traced thread is stopped."""
        return len(self._stopped) == len(self._threads)

    def configure(self, effects: list[Effect]) -> None:
        """Sets the active effects, and interrupts the running threads if the effects begin to hold them or to
        intercept calls. Call it again whenever an effect changes `holding`.
        """
        holding = any(effect.holding for effect in effects)
        intercepted = frozenset(chain.from_iterable(effect.intercepts for effect in effects))
        if (holding and not self._holding) or (intercepted and not self._intercepted):
            for thread in self._threads - self._stopped.keys():
                with suppress(ProcessLookupError):
                    ptrace(tracee.INTERRUPT, thread)
        self._effects = effects
        self._holding = holding
        self._intercepted = intercepted
        for _, call_effects in (*self._entering.values(), *self._executing.values()):
            call_effects[:] = [effect for effect in call_effects if effect in effects]

    def step(self) -> None:
        """Collects all threads that have stopped, and resumes them unless an effect holds the container or
        delays their call. Sets `wake_at` to the end of the earliest delay. Does not block.
        """
        self._collect()
        self._release_vfork_children()
        self.wake_at = self._vfork_check_at
        for thread in list(self._stopped):
            is_held = self._holding and thread not in self._vfork_children
            if (thread in self._entering and self._is_delayed(thread)) or is_held:
                continue
            try:
                self._resume(thread, self._stopped.pop(thread))
            except ProcessLookupError:
                continue  # Killed meanwhile; its exit is reported next.

    def _release_vfork_children(self) -> None:
        """Exempts from a hold the children that a thread waits for, and holds the others again.

        A thread in vfork cannot stop before its child has called exec, so holding the child would deadlock.
        """
        now = time.monotonic()
        if not self._holding or self.all_stopped:
            self._vfork_check_at = math.inf
            self._vfork_children.clear()
        elif now < self._vfork_check_at and not self._vfork_children:
            self._vfork_check_at = min(self._vfork_check_at, now + _VFORK_CHECK_S)
        else:
            running = self._threads - self._stopped.keys()
            awaited = set(filter(None, map(find_vfork_child, running)))
            for child in (self._vfork_children - awaited) & running:
                with suppress(ProcessLookupError):
                    ptrace(tracee.INTERRUPT, child)
            # A child at its failpoint is past any vfork, and must stay exactly there.
            self._vfork_children = {
                child for child in awaited if self._stopped.get(child, 0) >> 8 != signal.SIGWINCH
            }
            self._vfork_check_at = now + _VFORK_CHECK_S

    def edit(self, request: dict[str, Any]) -> None:
        """Maps pages and writes memory in a stopped process, as the request says, through one of its threads.
        Raises EffectRefused if no thread is usable, or OSError.
        """
        stopped_threads = self._stopped.keys() & read_process_tree(request["process"]).get(
            request["process"], []
        )
        # A thread that is stopped inside fork or clone cannot start another system call.
        usable = [
            Tracee(thread, self._stopped[thread])
            for thread in stopped_threads
            if self._stopped[thread] >> 16 in (0, EVENT_STOP)
        ]
        if not usable:
            raise EffectRefused("it has ended, or is just forking")
        chosen = usable[0]
        try:
            if "map" in request:
                # A thread that waits in the kernel is not inside a restartable sequence (rseq).
                chosen = next(filter(Tracee.is_in_system_call, usable), chosen)
                if chosen.status >> 8 == SYSCALL_STOP and read_stop(chosen.thread)[0]:
                    self._entering.pop(chosen.thread, None)
                    chosen.postpone_call()
                chosen.map_pages(request["map"], request["scratch"])
            for address, content in request.get("write", ()):
                chosen.write(address, bytes.fromhex(content))
        finally:
            self._record(chosen.thread, chosen.status)

    def _attach(self) -> None:
        """Seizes all threads of the container, repeating until no new ones appear.

        Raises EffectRefused if the container has ended or a thread cannot be traced.
        """
        seen: set[int] = set()
        for _ in range(_MAX_ROUNDS):
            new = list_threads(self.process) - seen
            if not new:
                break
            seen |= new
            self._threads.update(filter(_seize, new))
        if not self._threads:
            raise EffectRefused("the container has ended")

    def _collect(self) -> None:
        """Handles all pending stops and exits of threads, without blocking.

        Sets `exit_code` when the main process ends, to a negative number for a signal.
        """
        while True:
            try:
                event = os.waitid(os.P_ALL, 0, _PEEK | (os.WEXITED if self.exit_code is None else 0))
            except ChildProcessError:
                if self.exit_code is None:
                    self.exit_code = 0
                return
            if event is None:
                return
            thread = event.si_pid
            if event.si_code in (os.CLD_TRAPPED, os.CLD_STOPPED):
                self._take_stop(thread)
            elif thread == self.process:
                self.exit_code = event.si_status if event.si_code == os.CLD_EXITED else -event.si_status
                self._forget(thread)
            else:
                self._record(*os.waitpid(thread, ALL_THREADS))

    def _take_stop(self, thread: int) -> None:
        """Consumes and handles a thread's stop.

        Never reaps a thread that was killed meanwhile, because that would pass its exit on to the parent.
        """
        try:
            event = os.waitid(os.P_PID, thread, _PEEK & ~os.WNOWAIT)
            if event is None or event.si_code != os.CLD_TRAPPED:
                return
            reason = event.si_status
            self._threads.add(thread)
            self._stopped[thread] = reason << 8 | 0x7F
            if reason == SYSCALL_STOP:
                self._on_system_call(thread)
            elif reason == signal.SIGWINCH:
                self._on_failpoint(failpoints.read_reported_code(Tracee(thread, 0)))
            elif reason >> 8 == _EVENT_EXEC:
                self._on_exec(thread)
            elif reason in _HARDWARE_FAULTS:
                self._on_hardware_fault(thread, reason)
        except ProcessLookupError, ChildProcessError:
            return

    def _record(self, thread: int, status: int) -> None:
        """Stores the wait status of a stopped thread, or forgets a thread that has ended."""
        if os.WIFSTOPPED(status):
            self._stopped[thread] = status
        else:
            self._forget(thread)

    def _forget(self, thread: int) -> None:
        """Removes a thread from the traced threads, together with its stop and its call in progress."""
        self._threads.discard(thread)
        for table in (self._stopped, self._entering, self._executing):
            table.pop(thread, None)

    def _on_system_call(self, thread: int) -> None:
        """Notes which effects select a call at its entry, and passes them the result at its exit."""
        entering, value, arguments = read_stop(thread)
        if entering and value in self._intercepted:
            call = Call(thread, value, arguments)
            with suppress(OSError):  # Another thread has closed the descriptor.
                call_effects = [
                    effect for effect in self._effects if value in effect.intercepts and effect.selects(call)
                ]
                if call_effects:
                    self._entering[thread] = call, call_effects
        elif not entering and thread in self._executing:
            call, call_effects = self._executing.pop(thread)
            if call.error:
                # A seccomp filter also sees the skipped call, and may have replaced the error with its own.
                Tracee(thread, 0).fail_call(call.error)
                value = -call.error
            for effect in call_effects:
                effect.after_call(call, value)

    def _on_exec(self, thread: int) -> None:
        """Handles an exec, in which the calling thread takes over the main thread's id: forgets its former
        id, and notifies the effects. If the container is held, moves the thread on to an ordinary stop.
        """
        former = ctypes.c_ulong()
        ptrace(tracee.GET_EVENT_MESSAGE, thread, ctypes.addressof(former))
        if former.value != thread:
            self._forget(former.value)
            self._entering.pop(thread, None)
            self._executing.pop(thread, None)
        for effect in self._effects:
            with suppress(OSError):  # The container has just ended.
                effect.on_exec()
        self.configure(self._effects)
        if self._holding:
            # `edit` cannot use this stop. An ordinary one also comes before the program's first instruction.
            ptrace(tracee.INTERRUPT, thread)
            self._resume(thread, self._stopped.pop(thread))

    def _on_hardware_fault(self, thread: int, number: int) -> None:
        """Kills a PID 1 that has no handler for a hardware fault such as SIGSEGV.

        The kernel does not kill a traced PID 1 for such a fault, so it would repeat the instruction forever.
        """
        status = read_status(thread)
        is_init = status.get("NStgid", "").split()[-1:] == ["1"]
        if is_init and not int(status["SigCgt"], 16) >> (number - 1) & 1:
            origin, _ = Tracee(thread, 0).signal_info()
            if origin > 0:
                os.kill(thread, signal.SIGKILL)

    def _is_delayed(self, thread: int) -> bool:
        """Returns whether the thread's call must wait longer, and schedules `wake_at` for the end of its
        delay.
        """
        call, call_effects = self._entering[thread]
        due = call.entered_at + sum(effect.delay_s for effect in call_effects)
        now = time.monotonic()
        if now < due:
            self.wake_at = min(self.wake_at, due)
        elif call.late_s is None:
            call.late_s = now - due
        return now < due

    def _resume(self, thread: int, status: int) -> None:
        """Resumes a stopped thread, passing on the signal that stopped it.

        If the thread is entering a system call, first fails the call with an effect's error, or else calls
        the effects' `before_call`.
        """
        if thread in self._entering:
            call, call_effects = self._entering.pop(thread)
            if call_effects:
                self._executing[thread] = call, call_effects
            if error := next((effect.error for effect in call_effects if effect.error), 0):
                call.error = error
                Tracee(thread, status).fail_call(error)
            else:
                for effect in call_effects:
                    effect.before_call(call)
        reason = status >> 8
        if reason >> 8 == EVENT_STOP and reason & 0xFF != signal.SIGTRAP:
            ptrace(tracee.LISTEN, thread)  # Somebody else's SIGSTOP stays in force.
        else:
            request = tracee.SYSCALL if self._intercepted else tracee.CONT
            ptrace(request, thread, reason if reason < signal.NSIG else 0)


def _seize(thread: int) -> bool:
    """Attaches to a thread without stopping it.

    Returns True if this process now traces the thread, and False if the thread has ended. Raises
    EffectRefused if tracing is not allowed.
    """
    try:
        ptrace(tracee.SEIZE, thread, _OPTIONS)
    except OSError as error:
        status = read_status(thread)
        if status.get("State", "X")[0] in "ZX":
            return False
        if int(status["TracerPid"]) != os.getpid():  # Else a thread that is already traced has started it.
            raise EffectRefused(
                f"thread {thread} cannot be stopped: {error.strerror} (another tracer has it, or see sysctl "
                "kernel.yama.ptrace_scope)"
            ) from error
    return True
