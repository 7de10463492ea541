"""Pauses and kills containers, at once or at a failpoint that their program names, or kills one of their
child processes.

A kill names the container by its id. The one that the kubelet starts in its place has another id, so it is
never killed by mistake. A restart is delayed by hiding the exit from the runtime.
For a member that is to stay down, see `successors`.
"""

import logging
import os
import time
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import ClassVar, Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.contract.wire import InjectionState, Leftover, PodRef, ProcessInjection, Trigger
from faultlab_chaos.errors import ChaosError, ContainerNotFound, RequestRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck
from faultlab_chaos.injectors.process.children import kill_child
from faultlab_chaos.injectors.process.successors import SuccessorWatcher, Watch
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, POD, TIMEOUT_S, injected, running_subject
from faultlab_chaos.injectors.traced import check_trigger, container_only, get_pending_trigger
from faultlab_chaos.tracing.attachments import Attacher, Attachment, describe_stray_tracer, read_process_state
from faultlab_chaos.tracing.failpoints import UNNAMED

MAX_PODS: Final = 64
MAX_SIGNAL: Final = 64
EXIT_TIMEOUT_S: Final = 0.5
"""Timeout after which the killed containers of a request are reported as still running."""
EXITED_STATES: Final = ("", "Z")
"""The states of a process that has exited."""

_log = logging.getLogger(__name__)
_Key = tuple[str, str, PodRef]
"""Identifies a target by its owner, injection id and container."""


@dataclass
class _Target:
    """A container that is paused or killed."""

    kill: bool
    until: float = 0.0
    """The lease's expiry on the monotonic clock."""
    attachment: Attachment | None = None
    pid: int = 0
    trigger: Trigger | None = None
    error: str = ""

    @property
    def reached_unix_ns(self) -> int:
        """The wall time at which the container reached the trigger's failpoint, or 0 until then."""
        return self.attachment.report.reached_unix_ns if self.attachment else 0

    @property
    def is_waiting(self) -> bool:
        """Whether the container has yet to reach its failpoint."""
        return self.trigger is not None and not self.reached_unix_ns

    @property
    def problem(self) -> str:
        """Why the container is not paused or dead as requested, according to the kernel. Empty if it is."""
        if self.error:
            return self.error
        if self.is_waiting and self.attachment is not None:
            return self.attachment.report.problem
        if read_process_state(self.pid) in (EXITED_STATES if self.kill else ("t",)):
            return ""
        return f"process {self.pid} is still {'alive' if self.kill else 'running'}"

    def release(self) -> None:
        """Ends the tracer's effect on the container, if there is one."""
        if self.attachment is not None:
            self.attachment.end()


def _try_pause_and_kill() -> None:
    """Pauses, resumes and then kills a test process. Raises KernelRefused if a step fails."""
    with running_subject() as subject, closing(ProcessInjector(subject, TIMEOUT_S)) as injector:
        pause = ProcessInjection(NAME, LEASE_MS, held=(POD,))
        kill = ProcessInjection(NAME, LEASE_MS, killed=(POD,), unseen=True)
        for injection in (pause, kill):
            subject.read_clock_offset_s()  # It answers only while it runs.
            with injected(injector, injection):
                pass


class ProcessInjector:
    """Pauses and kills containers. Implements `Injector`."""

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = {
        "ptrace": CapabilityCheck("ProcessFault: pause and kill processes", _try_pause_and_kill, ALLOW_PTRACE)
    }

    def __init__(self, finder: ContainerFinder, timeout_s: float | None = None) -> None:
        """`timeout_s` replaces the short timeouts that keep other faults' leases from running out."""
        self._finder = finder
        self._attacher = Attacher(timeout_s)
        self._exit_timeout_s = timeout_s or EXIT_TIMEOUT_S
        self._targets: dict[_Key, _Target] = {}
        self._successors = SuccessorWatcher(finder)
        self._watches: dict[tuple[str, str, str], Watch] = {}
        """The watches by owner, injection id and pod name.

        The name is used because a recreated pod has another `PodRef`.
        """

    def check(self, injection: ProcessInjection) -> None:
        """Raises RequestRefused for too many pods, or an invalid pod, trigger or signal number."""
        pods = _list_pods(injection)
        check_count(f"pods of {injection.id}", len(pods), MAX_PODS)
        check_trigger(injection.trigger)
        for pod in pods:
            check_pod(pod)
        if not 0 < injection.signal <= MAX_SIGNAL:
            raise RequestRefused(f"signal {injection.signal} of {injection.id}: expected 1 to {MAX_SIGNAL}")

    def apply(self, owner: str, injections: Sequence[ProcessInjection]) -> list[InjectionState]:
        """Pauses or kills the requested containers, at once or at their failpoint, renews their leases, and
        releases the owner's others. Returns a state for each pod, with the reason if it failed.
        """
        wanted: dict[_Key, ProcessInjection] = {}
        for injection in injections:
            for pod in _list_pods(injection):
                wanted[owner, injection.id, pod] = injection
        # Release the owner's targets that are no longer requested, or that switch between pause and kill.
        for key, target in list(self._targets.items()):
            if key[0] == owner and (key not in wanted or target.kill != _kills(wanted[key], key[2])):
                self._targets.pop(key).release()
        self._watch_successors(owner, wanted)
        found = self._finder.find({container_only(pod) for _, _, pod in wanted})
        for key, injection in wanted.items():
            pod = key[2]
            target = self._targets.setdefault(key, _Target(kill=_kills(injection, pod)))
            trigger = injection.trigger or (Trigger(UNNAMED) if injection.mark else None)
            target.trigger = get_pending_trigger(trigger, pod)
            target.error = ""
            inject = self._kill if target.kill else self._pause
            if injection.children:
                inject = self._kill_child
            try:
                inject(injection, pod, target, found[container_only(pod)])
            except ChaosError as error:
                target.error = str(error)
            target.until = time.monotonic() + injection.lease_ms / 1000
        self._wait_for_exits([self._targets[key] for key in wanted])
        return [
            _make_state(key, self._targets[key], self._targets[key].error, injection.lease_ms)
            for key, injection in wanted.items()
        ]

    def active(self) -> list[InjectionState]:
        """Returns the states of the kills, and of the pauses not yet ended, whose leases have time left."""
        now = time.monotonic()
        return [
            _make_state(key, target, target.problem, int((target.until - now) * 1000))
            for key, target in self._targets.items()
            if target.until > now
            and (target.kill or (target.attachment is not None and not target.attachment.ended))
        ]

    def leftovers(self) -> list[Leftover]:
        """Finds stray tracers, whichever kind of fault they served."""
        found = (
            (running.container_id, describe_stray_tracer(running)) for running in self._finder.iter_running()
        )
        return [Leftover(container, description) for container, description in found if description]

    def tidy(self) -> None:
        """Releases the targets and successor watches whose leases have expired, and starts a spare worker."""
        for key in [key for key, target in self._targets.items() if target.until < time.monotonic()]:
            self._targets.pop(key).release()
        for member in [member for member, watch in self._watches.items() if watch.until < time.monotonic()]:
            self._successors.end(self._watches.pop(member))
        self._attacher.prestart()

    def undo(self) -> None:
        """Releases all containers, and stops watching for the successors of killed containers."""
        while self._targets:
            self._targets.popitem()[1].release()
        while self._watches:
            self._successors.end(self._watches.popitem()[1])

    def close(self) -> None:
        """Resumes all containers, because no other agent could renew their pauses."""
        self.undo()
        self._attacher.close()

    def _watch_successors(self, owner: str, wanted: Mapping[_Key, ProcessInjection]) -> None:
        """Starts, renews and ends the watches that keep this owner's killed containers down.

        Call it before the kills, so that a tracer is ready when the runtime learns of an exit.
        """
        down = {
            (owner, injection.id, pod.name): (injection, pod)
            for (_, _, pod), injection in wanted.items()
            if injection.keeps_down
            and pod in injection.killed
            and not get_pending_trigger(injection.trigger, pod)
        }
        for member in [member for member in self._watches if member[0] == owner and member not in down]:
            self._successors.end(self._watches.pop(member))
        attachers: dict[tuple[str, str, str], tuple[str, Attacher]] = {}
        for member, (injection, pod) in down.items():
            if member not in self._watches:
                # After a restart of the agent, only a successor is left to tell the name.
                refs = (ref for ref in (pod, *injection.held) if ref.name == pod.name)
                names = (self._finder.read_name(ref.container_id) for ref in refs)
                if name := next(filter(None, names), ""):
                    attachers[member] = name, self._attacher.split()
        deadline = time.monotonic() + self._exit_timeout_s
        for member, (name, attacher) in attachers.items():
            attacher.wait_until_ready(deadline)
            self._watches[member] = self._successors.watch(name, attacher, down[member][0].lease_ms)
        for member, (injection, _) in down.items():
            if watch := self._watches.get(member):
                self._successors.renew(watch, injection.lease_ms, exit_hidden=injection.unseen)

    def _pause(
        self,
        injection: ProcessInjection,
        _pod: PodRef,
        target: _Target,
        container: Container | ContainerNotFound,
    ) -> None:
        """Attaches a tracer that pauses the container, at once or at the target's failpoint, or renews the
        tracer's lease. Replaces a tracer that has ended or belongs to another container. Raises ChaosError.
        """
        if isinstance(container, ContainerNotFound):
            raise container
        if target.attachment is None or target.attachment.ended or target.attachment.container != container:
            target.release()
            target.attachment = self._attacher.attach(container, injection.lease_ms, trigger=target.trigger)
            target.pid = container.pid
        target.attachment.renew(injection.lease_ms)

    def _kill(
        self,
        injection: ProcessInjection,
        pod: PodRef,
        target: _Target,
        container: Container | ContainerNotFound,
    ) -> None:
        """Kills the container, now or at its failpoint, without waiting for its exit. Records any problem in
        `target.error`, or raises ChaosError.

        A tracer is attached only if it has to wait for the failpoint or hide the exit.
        """
        needs_tracer = injection.unseen or target.is_waiting
        if target.attachment is not None:
            target.attachment.renew(injection.lease_ms)
            if not needs_tracer or target.attachment.ended:
                target.release()
        if isinstance(container, ContainerNotFound):
            target.pid = 0
            if target.is_waiting:
                target.error = "its container ended before it reached the failpoint"
            return
        target.pid = container.pid
        if needs_tracer and (target.attachment is None or target.attachment.ended):
            settings = {"signal": injection.signal, "hides_exit": injection.unseen}
            target.attachment = self._attacher.attach(
                container, injection.lease_ms, "kill", settings, target.trigger
            )
        elif not target.is_waiting:
            with suppress(ProcessLookupError):
                os.kill(container.pid, injection.signal)
        if not target.is_waiting and pod != POD:
            _log.info("sent signal %d to process %d of pod %s", injection.signal, container.pid, pod.name)

    def _kill_child(
        self,
        injection: ProcessInjection,
        pod: PodRef,
        target: _Target,
        container: Container | ContainerNotFound,
    ) -> None:
        """Kills the container's chosen child process, unless that was done before. Raises ChaosError."""
        if not (target.pid or injection.children_killed):
            child = dict(injection.children)[pod]
            kill_child(container, child)
            target.pid = child.pid
            _log.info("killed %s of pod %s", child.label, pod.name)

    def _wait_for_exits(self, targets: Sequence[_Target]) -> None:
        """Waits for the killed containers among the targets to exit, and sets `error` of any that do not.

        They share one timeout, because a container may take seconds to shut down after SIGTERM.
        """
        deadline = time.monotonic() + self._exit_timeout_s
        for target in targets:
            if target.kill and not target.is_waiting and not target.error:
                while target.problem and time.monotonic() < deadline:
                    time.sleep(0.005)
                target.error = target.problem


def _list_pods(injection: ProcessInjection) -> list[PodRef]:
    return [*injection.killed, *injection.held, *dict(injection.children)]


def _kills(injection: ProcessInjection, pod: PodRef) -> bool:
    """Returns whether the injection kills the container or a child process of it, rather than pausing it."""
    return pod in injection.killed or bool(injection.children)


def _make_state(key: _Key, target: _Target, problem: str, lease_ms: int) -> InjectionState:
    """Builds a target's injection state, which counts as applied if `problem` is empty."""
    owner, injection, pod = key
    return InjectionState(injection, owner, pod, not problem, problem, lease_ms, target.reached_unix_ns)
