"""Keeps clocks shifted, and verifies the shift with the targets' own vDSO code.

Nothing has to be remembered: in the memory of each process stands whose shift it is and until when, so that
a later agent goes on with it.
"""

import logging
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Final, NamedTuple, Protocol

import msgspec

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.contract.wire import ClockInjection, InjectionState, PodRef
from faultlab_chaos.errors import ChaosError, ContainerNotFound, KernelRefused, RequestRefused
from faultlab_chaos.injectors.clock import shifting
from faultlab_chaos.injectors.clock.capability_checks import checks
from faultlab_chaos.injectors.clock.note import Note, digest
from faultlab_chaos.injectors.clock.probe import ClockProbe, Clocks
from faultlab_chaos.injectors.contract import Trial
from faultlab_chaos.tracing.holds import Holder
from faultlab_chaos.tracing.worker import started_ticks

MAX_PODS: Final = 16
"""They stand still for some ms, one after the other."""
MAX_JUMP_MS: Final = 366 * 24 * 3_600_000
MAX_PPM: Final = 1_000_000
REMEMBERED_S: Final = 30.0
"""The period for which clocks are still read after their shift has ended."""
NEAR_NS: Final = 50_000_000
TRUE_NS: Final = 5_000_000
NEAR_PPM: Final = 400
"""Tolerance of a 20 ms drift measurement on a busy machine."""
SAME_NS: Final = 10_000
"""A clock that is no further from the true one is the true one, also while that one is being corrected."""

_log = logging.getLogger(__name__)
_Key = tuple[bytes, bytes]


class _Names(NamedTuple):
    """The full names whose digests a note stores."""

    injection: str
    owner: str
    pod: PodRef


@dataclass
class _Shift:
    """One pod's clocks."""

    names: _Names
    note: Note
    container: Container
    until: int
    """The deadline in monotonic nanoseconds."""


class ClockInjector:
    """See `Injector`."""

    trials: ClassVar[dict[str, Trial]] = checks(lambda finder, patience_s: ClockInjector(finder, patience_s))

    def __init__(self, finder: ContainerFinder, patience_s: float | None = None) -> None:
        """`patience_s` replaces the short timeouts that keep other faults' leases from running out."""
        self._finder = finder
        self._holder = Holder(patience_s)
        self._probe = ClockProbe(patience_s)
        self._shifts: dict[_Key, _Shift] = {}
        self._ended: dict[_Key, _Shift] = {}
        self._adopted = False

    def check(self, wish: ClockInjection) -> None:
        check_count(f"pods of {wish.id}", len(wish.pods), MAX_PODS)
        for pod in wish.pods:
            check_pod(pod)
        if abs(wish.jump_ms) > MAX_JUMP_MS or abs(wish.drift_ppm) > MAX_PPM:
            raise RequestRefused(
                f"{wish.id}: expected jumpMs within {MAX_JUMP_MS} and driftPpm within {MAX_PPM}, either way"
            )
        if wish.monotonic and wish.jump_ms < 0:
            raise RequestRefused(
                f"{wish.id}: a monotonic clock never runs back: expected a jumpMs of 0 or more"
            )

    def apply(self, owner: str, wishes: Sequence[ClockInjection]) -> list[InjectionState]:
        wanted = {Note.of(owner, wish, pod).key for wish in wishes for pod in wish.pods}
        for key in [key for key in self._shifts if key[0] == digest(owner) and key not in wanted]:
            self._end(key)
        if wishes:
            self._probe.warm()
        found = self._finder.find({_alone(pod) for wish in wishes for pod in wish.pods})
        return [self._shift(owner, wish, pod, found[_alone(pod)]) for wish in wishes for pod in wish.pods]

    def standing(self) -> list[InjectionState]:
        """Reports the targets' clocks, read from their own code and memory."""
        now = time.monotonic_ns()
        shifts = [shift for shift in self._shifts.values() if shift.until - now >= 1_000_000]
        ended = list(self._ended.values())
        seen = self._read_clocks({shift.container for shift in (*shifts, *ended)})
        states = [
            _state(shift.names, _differs(shift, seen, _as_wished), (shift.until - now) // 1_000_000)
            for shift in shifts
        ]
        left = [(shift.names, _differs(shift, seen, _as_true)) for shift in ended]
        return states + [_state(names, message, 0) for names, message in left if message]

    def tidy(self) -> None:
        """Adopts the shifts found in processes' memory, and removes expired ones."""
        if not self._adopted:
            self._adopted = True
            self._adopt()
        now = time.monotonic_ns()
        for key in [key for key, shift in self._shifts.items() if shift.until < now]:
            self._end(key)
        old = now - int(REMEMBERED_S * 1e9)
        self._ended = {key: shift for key, shift in self._ended.items() if shift.until > old}
        self._holder.warm()
        if self._shifts:
            self._probe.warm()

    def undo(self) -> None:
        for key in list(self._shifts):
            self._end(key)

    def close(self) -> None:
        self._holder.close()
        self._probe.close()

    def _adopt(self) -> None:
        for container in self._finder.running():
            try:
                found = shifting.note_of(container.pid)
            except ChaosError:
                continue
            if found is not None:
                note, until = found
                # The real names come with the owner's next renewal.
                names = _Names(note.target.hex(), "", PodRef("", "", container.container_id))
                self._shifts[note.key] = _Shift(names, note, container, until)

    def _shift(
        self, owner: str, wish: ClockInjection, pod: PodRef, container: Container | ContainerNotFound
    ) -> InjectionState:
        """Begins it or goes on with it."""
        names, note = _Names(wish.id, owner, pod), Note.of(owner, wish, pod, time.monotonic_ns())
        key = note.key
        shift = self._shifts.get(key)
        if shift is not None and (
            shift.container != container or shift.note._replace(began=note.began) != note
        ):
            self._end(key)
            shift = None
        if isinstance(container, ContainerNotFound):
            return _state(names, str(container), 0)
        if shift is None:
            shift = _Shift(names, note, container, 0)
        shift.names = names
        until = time.monotonic_ns() + wish.lease_ms * 1_000_000
        try:
            shifting.shift(self._holder, container, shift.note, until)
        except ChaosError as error:
            return _state(shift.names, str(error), 0)
        shift.until = until
        self._shifts[key] = shift
        # From now on its clocks say nothing about faults that have ended.
        self._ended = {k: old for k, old in self._ended.items() if k != key and old.container != container}
        return _state(shift.names, "", wish.lease_ms)

    def _end(self, key: _Key) -> None:
        """Ends shifting immediately; a process that cannot be stopped keeps code that does nothing any
        more."""
        shift = self._shifts.pop(key)
        if not _runs(shift.container):
            return
        try:
            shifting.end(self._holder, shift.container, shift.note)
        except ChaosError as error:
            _log.info("clocks of pod %s: %s", shift.names.pod.name, error)
        shift.until = time.monotonic_ns()
        self._ended[key] = shift

    def _read_clocks(self, containers: set[Container]) -> dict[Container, Clocks | str]:
        """Returns each container's clocks or the reason why they are unreadable; without those that have
        ended."""
        running = {container.pid: container for container in containers if _runs(container)}
        try:
            clocks = self._probe.read_clocks(list(running))
        except KernelRefused as error:
            return dict.fromkeys(running.values(), str(error))
        return {each: clocks.get(pid, "its clocks cannot be read") for pid, each in running.items()}


class Difference(Protocol):
    """Describes a deviation from the requested state; empty if all is."""

    def __call__(self, note: Note, clocks: Clocks, /) -> str: ...


def _differs(shift: _Shift, seen: dict[Container, Clocks | str], difference: Difference) -> str:
    """Nothing differs where nothing runs any more."""
    clocks = seen.get(shift.container, "")
    return clocks if isinstance(clocks, str) else difference(shift.note, clocks)


def _as_wished(note: Note, clocks: Clocks) -> str:
    jump_ns = note.jump_ms * 1_000_000
    moved_ns = jump_ns + (time.monotonic_ns() - note.began) * note.drift_ppm // 1_000_000
    near_ppm = max(NEAR_PPM, abs(note.drift_ppm) // 20)
    if note.wall and abs(clocks.wall.shift_ns - moved_ns) > NEAR_NS:
        return f"its wall clock is {_seconds(clocks.wall.shift_ns)} ahead, and not {_seconds(moved_ns)}"
    if note.monotonic and jump_ns and clocks.monotonic.shift_ns < jump_ns - NEAR_NS:
        return f"its monotonic clock is {_seconds(clocks.monotonic.shift_ns)} ahead, not {_seconds(jump_ns)}"
    for name, concerned, seen in (
        ("wall", note.wall, clocks.wall),
        ("monotonic", note.monotonic, clocks.monotonic),
    ):
        if concerned and abs(seen.shift_ns) <= SAME_NS:
            return f"its {name} clock is not shifted"
        if concerned and abs(seen.ppm - note.drift_ppm) > near_ppm:
            return f"its {name} clock runs {seen.ppm} ppm faster, and not {note.drift_ppm}"
    return ""


def _as_true(_note: Note, clocks: Clocks) -> str:
    if abs(clocks.wall.shift_ns) > TRUE_NS:
        return f"its wall clock is still {_seconds(clocks.wall.shift_ns)} ahead"
    if abs(clocks.monotonic.ppm) > NEAR_PPM:
        return f"its monotonic clock still runs {clocks.monotonic.ppm} ppm faster"
    return ""


def _seconds(ns: int) -> str:
    return f"{ns / 1e9:.3f} s"


def _runs(container: Container) -> bool:
    try:
        return started_ticks(container.pid) == container.start_ticks
    except OSError:
        return False


def _alone(pod: PodRef) -> PodRef:
    """Returns a reference that matches only the container, never the pod's sandbox."""
    return msgspec.structs.replace(pod, uid="")


def _state(names: _Names, message: str, lease_ms: int) -> InjectionState:
    return InjectionState(*names, not message, message, lease_ms)
