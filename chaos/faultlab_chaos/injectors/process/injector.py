"""Pauses and kills. What is held is held by a process of this agent's, so it ends with the agent at the
latest.

Killed is a container, by its id: what the kubelet starts in its place has another. So nothing has to be
remembered, and no successor is killed by mistake. Where none is to come yet, the runtime does not learn of
the end: no kubelet can be told to wait.
"""

import logging
import os
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Final

import msgspec

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.contract.wire import InjectionState, PodRef, ProcessInjection
from faultlab_chaos.errors import ChaosError, ContainerNotFound, RequestRefused
from faultlab_chaos.injectors.contract import Trial
from faultlab_chaos.injectors.process.capability_checks import checks
from faultlab_chaos.injectors.subject import POD as TRIAL_POD
from faultlab_chaos.tracing.holds import Hold, Holder, state_of

MAX_PODS: Final = 64
MAX_SIGNAL: Final = 64
GONE_S: Final = 0.5
"""Timeout after which a killed container is reported as still running."""
ENDED: Final = ("", "Z")
"""States of a process that does nothing any more."""

_log = logging.getLogger(__name__)


@dataclass
class _Held:
    """One pod that an owner's injection holds."""

    wish: ProcessInjection
    owner: str
    pod: PodRef
    hold: Hold
    until: float
    """The lease's expiry on the monotonic clock."""


class ProcessInjector:
    """See `Injector`."""

    trials: ClassVar[dict[str, Trial]] = checks(
        lambda finder, patience_s: ProcessInjector(finder, patience_s)
    )

    def __init__(self, finder: ContainerFinder, patience_s: float | None = None) -> None:
        """`patience_s` replaces the short timeouts that keep other faults' leases from running out."""
        self._finder = finder
        self._holder = Holder(patience_s)
        self._gone_s = patience_s or GONE_S
        self._held: dict[tuple[str, str, PodRef], _Held] = {}
        self._unseen: dict[tuple[str, str, PodRef], Hold] = {}
        """Killed containers whose runtime has not learned of it."""
        self._killed: dict[str, list[InjectionState]] = {}
        """The results of kill requests, by owner."""

    def check(self, wish: ProcessInjection) -> None:
        check_count(f"pods of {wish.id}", len(wish.held) + len(wish.killed), MAX_PODS)
        for pod in (*wish.held, *wish.killed):
            check_pod(pod)
        if not 0 < wish.signal <= MAX_SIGNAL:
            raise RequestRefused(f"signal {wish.signal} of {wish.id}: expected 1 to {MAX_SIGNAL}")

    def apply(self, owner: str, wishes: Sequence[ProcessInjection]) -> list[InjectionState]:
        wanted = {(owner, wish.id, pod) for wish in wishes for pod in wish.held}
        for key in [key for key in self._held if key[0] == owner and key not in wanted]:
            self._held.pop(key).hold.end()
        unseen = {(owner, wish.id, pod) for wish in wishes if wish.unseen for pod in wish.killed}
        for key in [key for key in self._unseen if key[0] == owner and key not in unseen]:
            self._unseen.pop(key).end()
        found = self._finder.find({_alone(pod) for wish in wishes for pod in (*wish.held, *wish.killed)})
        held = [self._hold(owner, wish, pod, found[_alone(pod)]) for wish in wishes for pod in wish.held]
        killed = [self._kill(owner, wish, pod, found[_alone(pod)]) for wish in wishes for pod in wish.killed]
        self._killed[owner] = killed
        return held + killed

    def standing(self) -> list[InjectionState]:
        """Returns the pauses that are verified from outside, and the results of kills."""
        now = time.monotonic()
        states = [state for killed in self._killed.values() for state in killed]
        for held in self._held.values():
            left_ms = int((held.until - now) * 1000)
            if held.hold.ended or left_ms <= 0:
                continue
            held.hold.read_reports()
            message = ""
            if held.wish.mark and not held.hold.marked_unix_ns:
                message = "no thread has reached the mark yet"
            elif state_of(held.hold.container.pid) != "t":
                message = f"process {held.hold.container.pid} is still running"
            state = _state(held.wish, held.owner, held.pod, message, left_ms)
            states.append(msgspec.structs.replace(state, marked_unix_ns=held.hold.marked_unix_ns))
        return states

    def tidy(self) -> None:
        """Nothing outlives an agent; here its own that have ended are forgotten."""
        for key in [key for key, held in self._held.items() if held.hold.ended]:
            self._held.pop(key).hold.end()
        for gone in [key for key, hold in self._unseen.items() if hold.ended]:
            self._unseen.pop(gone).end()
        self._holder.warm()

    def undo(self) -> None:
        for held in self._held.values():
            held.hold.end()
        for hold in self._unseen.values():
            hold.end()
        self._held.clear()
        self._unseen.clear()
        self._killed.clear()

    def close(self) -> None:
        """All that is held runs again: nobody could renew it."""
        self.undo()
        self._holder.close()

    def _hold(
        self, owner: str, wish: ProcessInjection, pod: PodRef, container: Container | ContainerNotFound
    ) -> InjectionState:
        """Begins or renews it."""
        if isinstance(container, ContainerNotFound):
            return _state(wish, owner, pod, str(container), 0)
        key = (owner, wish.id, pod)
        held = self._held.get(key)
        if held is None or held.hold.ended or held.hold.container != container:
            if held is not None:
                self._held.pop(key).hold.end()
            try:
                hold = self._holder.hold(container, wish.lease_ms, mark=wish.mark)
            except ChaosError as error:
                return _state(wish, owner, pod, str(error), 0)
            held = self._held[key] = _Held(wish, owner, pod, hold, 0.0)
        held.hold.renew(wish.lease_ms)
        held.until = time.monotonic() + wish.lease_ms / 1000
        return _state(wish, owner, pod, "", wish.lease_ms)

    def _kill(
        self, owner: str, wish: ProcessInjection, pod: PodRef, container: Container | ContainerNotFound
    ) -> InjectionState:
        """One that is not there is what it was to be."""
        key = (owner, wish.id, pod)
        if key in self._unseen:
            self._unseen[key].renew(wish.lease_ms)
        if isinstance(container, ContainerNotFound):
            return _state(wish, owner, pod, "", wish.lease_ms)
        if wish.unseen and key not in self._unseen:
            try:
                self._unseen[key] = self._holder.keep_end(container, wish.lease_ms)
            except ChaosError as error:
                return _state(wish, owner, pod, str(error), 0)
        return _state(wish, owner, pod, _end(container.pid, wish.signal, pod, self._gone_s), wish.lease_ms)


def _alone(pod: PodRef) -> PodRef:
    """Returns a reference that matches only the container, never the pod's sandbox."""
    return msgspec.structs.replace(pod, uid="")


def _end(process: int, number: int, pod: PodRef, patience_s: float) -> str:
    """Sends the signal; says so if the process lives on."""
    try:
        os.kill(process, number)
    except ProcessLookupError:
        return ""
    if pod != TRIAL_POD:
        _log.info("sent signal %d to process %d of pod %s", number, process, pod.name)
    deadline = time.monotonic() + patience_s
    while state_of(process) not in ENDED and time.monotonic() < deadline:
        time.sleep(0.005)
    return "" if state_of(process) in ENDED else f"process {process} is still alive"


def _state(wish: ProcessInjection, owner: str, pod: PodRef, message: str, lease_ms: int) -> InjectionState:
    return InjectionState(wish.id, owner, pod, not message, message, lease_ms)
