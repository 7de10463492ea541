"""Keeps clocks shifted, and verifies the shift with the targets' own vDSO code.

Each process's memory records the shift's owner and deadline, so a restarted agent can adopt it.
"""

import errno
import logging
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import ClassVar, Final, NamedTuple, Protocol

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.contract.wire import ClockInjection, InjectionState, Leftover, PodRef, SearchFailure
from faultlab_chaos.errors import ChaosError, ContainerNotFound, KernelRefused, RequestRefused, TracerStarting
from faultlab_chaos.injectors.clock import shifting
from faultlab_chaos.injectors.clock.note import Note, hash_names
from faultlab_chaos.injectors.clock.probe import ClockProbe, Clocks
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck, search_containers
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, POD, TIMEOUT_S, injected, running_subject
from faultlab_chaos.injectors.traced import check_trigger, container_only, get_pending_trigger
from faultlab_chaos.tracing.attachments import Attacher, Attachment
from faultlab_chaos.tracing.processes import read_start_ticks

MAX_PODS: Final = 16
"""The limit is low because each pod is paused for a few ms, one after the other."""
MAX_JUMP_MS: Final = 366 * 24 * 3_600_000
MAX_PPM: Final = 1_000_000
CHECK_AFTER_END_S: Final = 30.0
"""The period for which clocks are still read after their shift has ended."""
SHIFT_TOLERANCE_NS: Final = 50_000_000
HEALED_TOLERANCE_NS: Final = 5_000_000
DRIFT_TOLERANCE_PPM: Final = 400
"""Tolerance of a 20 ms drift measurement on a busy machine."""
MAX_UNSHIFTED_NS: Final = 10_000
"""A clock this close to the true clock counts as unshifted, even while the true clock is being corrected."""

_log = logging.getLogger(__name__)
_Key = tuple[bytes, bytes]
"""The digests of a shift's owner and target; see `Note.key`."""
_FAILPOINT_POLL_S: Final = 0.01
_HOUR_S: Final = 3600


class _Names(NamedTuple):
    """The full names whose digests a note stores."""

    injection: str
    owner: str
    pod: PodRef


@dataclass
class _Shift:
    """The shift of one pod's clocks."""

    names: _Names
    note: Note
    container: Container
    until_ns: int
    """The deadline in monotonic nanoseconds."""
    awaits_removal: bool = False
    """Whether the shift has ended, but no tracer was ready to remove its patch."""


def _try_clock_shift() -> None:
    """Shifts a test process's clock by an hour and back. Raises KernelRefused if either step fails."""
    with running_subject() as subject, closing(ClockInjector(subject, TIMEOUT_S)) as injector:
        with injected(injector, ClockInjection(NAME, LEASE_MS, (POD,), jump_ms=_HOUR_S * 1000)):
            _expect_offset(subject.read_clock_offset_s(), _HOUR_S)
        _expect_offset(subject.read_clock_offset_s(), 0)


class ClockInjector:
    """Shifts the wall and monotonic clocks of containers by patching their vDSO. Implements `Injector`."""

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = {
        "clock": CapabilityCheck(
            "ClockFault: shift the clocks of running processes",
            _try_clock_shift,
            f"use an x86_64 or arm64 node, and {ALLOW_PTRACE}",
        )
    }

    def __init__(self, finder: ContainerFinder, timeout_s: float | None = None) -> None:
        """`timeout_s` replaces the short timeouts that keep other faults' leases from running out."""
        self._finder = finder
        self._attacher = Attacher(timeout_s)
        self._probe = ClockProbe(timeout_s)
        self._shifts: dict[_Key, _Shift] = {}
        self._ended: dict[_Key, _Shift] = {}
        self._adopted = False
        self._armed: dict[_Key, tuple[_Names, Attachment]] = {}
        self._lock = threading.RLock()
        """Guards this object against the threads that wait for failpoints."""

    def check(self, injection: ClockInjection) -> None:
        """Raises RequestRefused for invalid pods or an invalid trigger, too large a jump or drift, or a
        backward jump of a monotonic clock.
        """
        check_count(f"pods of {injection.id}", len(injection.pods), MAX_PODS)
        check_trigger(injection.trigger)
        for pod in injection.pods:
            check_pod(pod)
        if abs(injection.jump_ms) > MAX_JUMP_MS or abs(injection.drift_ppm) > MAX_PPM:
            raise RequestRefused(
                f"{injection.id}: expected jumpMs within {MAX_JUMP_MS} and driftPpm within {MAX_PPM}, "
                "either way"
            )
        if injection.monotonic and injection.jump_ms < 0:
            raise RequestRefused(
                f"{injection.id}: a monotonic clock never runs back: expected a jumpMs of 0 or more"
            )

    def apply(self, owner: str, injections: Sequence[ClockInjection]) -> list[InjectionState]:
        """Shifts the requested pods' clocks or arms their failpoints, and ends the owner's other shifts."""
        with self._lock:
            targets: list[tuple[ClockInjection, PodRef]] = []
            for injection in injections:
                targets += [(injection, pod) for pod in injection.pods]
            wanted = {Note.of(owner, injection, pod).key for injection, pod in targets}
            for key in [key for key in self._shifts if key[0] == hash_names(owner) and key not in wanted]:
                self._end(key)
            for key in [key for key in self._armed if key[0] == hash_names(owner) and key not in wanted]:
                self._armed.pop(key)[1].end()
            if injections:
                self._probe.prestart()
            found = self._finder.find({container_only(pod) for _, pod in targets})
            return [
                self._arm_or_shift(owner, injection, pod, found[container_only(pod)])
                for injection, pod in targets
            ]

    def active(self) -> list[InjectionState]:
        """Returns the state of each unexpired shift, verified by reading the target's clocks from its own
        code and memory.

        Also returns a state with a message for each shift that waits for its failpoint, and for each recently
        ended shift whose clocks are not confirmed to be right again.
        """
        with self._lock:
            now = time.monotonic_ns()
            shifts = [shift for shift in self._shifts.values() if shift.until_ns - now >= 1_000_000]
            ended = list(self._ended.values())
            readings = self._read_clocks({shift.container for shift in (*shifts, *ended)})
            states = [
                _make_state(
                    shift.names,
                    _describe_problem(shift, readings, _compare_with_request),
                    (shift.until_ns - now) // 1_000_000,
                    self._get_reached_unix_ns(shift.note.key),
                )
                for shift in shifts
            ]
            waiting = [
                (names, attachment.report.problem)
                for names, attachment in self._armed.values()
                if not attachment.ended
            ]
            states += [
                _make_state(names, problem or "its clocks are being shifted", 0) for names, problem in waiting
            ]
            ended_problems = [
                (shift.names, _describe_problem(shift, readings, _compare_with_true_time)) for shift in ended
            ]
            return states + [_make_state(names, message, 0) for names, message in ended_problems if message]

    def tidy(self) -> None:
        """Ends expired shifts, removes their patches, forgets old shifts, and starts the helper processes
        ahead of need.

        The first call also adopts the shifts found in processes' memory.
        """
        with self._lock:
            if not self._adopted:
                self._adopted = True
                self._adopt()
            now = time.monotonic_ns()
            for key in [key for key, shift in self._shifts.items() if shift.until_ns < now]:
                self._end(key)
            self._retry_removals()
            self._armed = {
                key: armed for key, armed in self._armed.items() if key in self._shifts or not armed[1].ended
            }
            cutoff_ns = now - int(CHECK_AFTER_END_S * 1e9)
            self._ended = {key: shift for key, shift in self._ended.items() if shift.until_ns > cutoff_ns}
            self._attacher.prestart()
            if self._shifts:
                self._probe.prestart()

    def undo(self) -> None:
        """Ends all clock shifts, and stops waiting for failpoints."""
        with self._lock:
            self._disarm()
            for key in list(self._shifts):
                self._end(key)
            self._retry_removals()

    def close(self) -> None:
        """Stops waiting for failpoints and closes the helper processes, without ending the shifts."""
        with self._lock:
            self._disarm()
            self._attacher.close()
            self._probe.close()

    def leftovers(self) -> list[Leftover | SearchFailure]:
        """Finds shifts that are still in effect but that this agent does not track.

        An expired patch is harmless.
        """

        def search(container: Container) -> Iterator[str]:
            try:
                shift = shifting.read_note(container.pid)
            except KernelRefused as error:
                if error.code in (0, errno.EACCES, errno.EPERM):
                    return  # It has no vDSO that this agent could have patched.
                raise
            if shift and shift[0].key not in self._shifts:
                yield "its clocks are still shifted"

        return list(search_containers(self._finder, search))

    def _disarm(self) -> None:
        """Stops waiting for all failpoints."""
        for _, attachment in self._armed.values():
            attachment.end()

    def _get_reached_unix_ns(self, key: _Key) -> int:
        """Returns the wall time at which the shift's target reached its failpoint, or 0 if it has not."""
        return self._armed[key][1].report.reached_unix_ns if key in self._armed else 0

    def _arm_or_shift(
        self, owner: str, injection: ClockInjection, pod: PodRef, container: Container | ContainerNotFound
    ) -> InjectionState:
        """Shifts the pod's clocks now or, if its failpoint is still to come, arms or renews a tracer to wait
        for it. Returns the injection's state, with a message on failure.
        """
        names = _Names(injection.id, owner, pod)
        key = Note.of(owner, injection, pod).key
        trigger = get_pending_trigger(injection.trigger, pod)
        if trigger is None or self._get_reached_unix_ns(key) or isinstance(container, ContainerNotFound):
            return self._shift(owner, injection, pod, container)
        if key not in self._armed or self._armed[key][1].ended:
            try:
                attachment = self._attacher.attach(container, injection.lease_ms, trigger=trigger)
            except ChaosError as error:
                return _make_state(names, str(error), 0)
            self._armed[key] = names, attachment
            _shift_at_failpoint(attachment, self._lock, lambda: self._shift(owner, injection, pod, container))
        self._armed[key][1].renew(injection.lease_ms)
        return _make_state(names, "", injection.lease_ms)

    def _adopt(self) -> None:
        """Starts tracking the shifts that an earlier agent left in running containers."""
        for container in self._finder.iter_running():
            try:
                found = shifting.read_note(container.pid)
            except ChaosError:
                continue
            if found is not None:
                note, until = found
                # The real names come with the owner's next renewal.
                names = _Names(note.target.hex(), "", PodRef("", "", container.container_id))
                self._shifts[note.key] = _Shift(names, note, container, until)

    def _shift(
        self, owner: str, injection: ClockInjection, pod: PodRef, container: Container | ContainerNotFound
    ) -> InjectionState:
        """Starts or renews the shift of one pod's clocks, and returns its state, with a message on failure.

        First ends the existing shift if its container or settings have changed.
        """
        names = _Names(injection.id, owner, pod)
        note = Note.of(owner, injection, pod, time.monotonic_ns())
        key = note.key
        shift = self._shifts.get(key)
        if shift is not None and (
            shift.container != container or shift.note._replace(began=note.began) != note
        ):
            self._end(key)
            shift = None
        if isinstance(container, ContainerNotFound):
            return _make_state(names, str(container), 0)
        if shift is None:
            shift = _Shift(names, note, container, 0)
        shift.names = names
        until = time.monotonic_ns() + injection.lease_ms * 1_000_000
        try:
            shifting.shift(self._attacher, container, shift.note, until)
        except ChaosError as error:
            if isinstance(error, TracerStarting):
                shift.until_ns = until  # Only new processes need the tracer. The others have been renewed.
            return _make_state(shift.names, str(error), 0)
        shift.until_ns = until
        self._shifts[key] = shift
        # From now on the container's clocks say nothing about faults that have ended.
        self._ended = {
            ended_key: old
            for ended_key, old in self._ended.items()
            if ended_key != key and old.container != container
        }
        return _make_state(shift.names, "", injection.lease_ms)

    def _end(self, key: _Key) -> None:
        """Ends a shift at once and, if its container still runs, keeps it among the ended shifts, which
        `active` verifies. A process that cannot be stopped keeps its patch, which has no effect any more.
        """
        shift = self._shifts.pop(key)
        if not _is_running(shift.container):
            return
        self._restore_clocks(shift)
        shift.until_ns = time.monotonic_ns()
        self._ended[key] = shift

    def _restore_clocks(self, shift: _Shift) -> None:
        """Gives the container the true time, and removes the patch or marks it for `_retry_removals`."""
        shift.awaits_removal = False
        try:
            shifting.end(self._attacher, shift.container, shift.note)
        except TracerStarting:
            shift.awaits_removal = True
        except ChaosError as error:
            _log.info("clocks of pod %s: %s", shift.names.pod.name, error)

    def _retry_removals(self) -> None:
        """Removes the patches for which no tracer was ready when their shifts ended."""
        for shift in self._ended.values():
            if shift.awaits_removal and _is_running(shift.container):
                self._restore_clocks(shift)

    def _read_clocks(self, containers: set[Container]) -> dict[Container, Clocks | str]:
        """Returns the clocks of each running container, or the reason why they cannot be read."""
        running = {container.pid: container for container in containers if _is_running(container)}
        try:
            clocks = self._probe.read_clocks(list(running))
        except KernelRefused as error:
            return dict.fromkeys(running.values(), str(error))
        return {container: clocks.get(pid, "its clocks cannot be read") for pid, container in running.items()}


class ClockComparison(Protocol):
    """Describes how the clocks deviate from an expectation. Returns an empty string if they do not."""

    def __call__(self, note: Note, clocks: Clocks, /) -> str: ...


def _describe_problem(
    shift: _Shift, readings: dict[Container, Clocks | str], compare: ClockComparison
) -> str:
    """Returns what is wrong with a shift's clocks, or an empty string if nothing is or the container has
    ended.
    """
    clocks = readings.get(shift.container, "")
    return clocks if isinstance(clocks, str) else compare(shift.note, clocks)


def _compare_with_request(note: Note, clocks: Clocks) -> str:
    """Describes how the clocks differ from the shift in `note`. Returns an empty string if they match."""
    jump_ns = note.jump_ms * 1_000_000
    expected_shift_ns = jump_ns + (time.monotonic_ns() - note.began) * note.drift_ppm // 1_000_000
    tolerance_ppm = max(DRIFT_TOLERANCE_PPM, abs(note.drift_ppm) // 20)
    if note.wall and abs(clocks.wall.shift_ns - expected_shift_ns) > SHIFT_TOLERANCE_NS:
        return (
            f"its wall clock is {_format_seconds(clocks.wall.shift_ns)} ahead, "
            f"and not {_format_seconds(expected_shift_ns)}"
        )
    if note.monotonic and jump_ns and clocks.monotonic.shift_ns < jump_ns - SHIFT_TOLERANCE_NS:
        return (
            f"its monotonic clock is {_format_seconds(clocks.monotonic.shift_ns)} ahead, "
            f"not {_format_seconds(jump_ns)}"
        )
    for name, should_be_shifted, reading in (
        ("wall", note.wall, clocks.wall),
        ("monotonic", note.monotonic, clocks.monotonic),
    ):
        if should_be_shifted and abs(reading.shift_ns) <= MAX_UNSHIFTED_NS:
            return f"its {name} clock is not shifted"
        if should_be_shifted and abs(reading.ppm - note.drift_ppm) > tolerance_ppm:
            return f"its {name} clock runs {reading.ppm} ppm faster, and not {note.drift_ppm}"
    return ""


def _compare_with_true_time(_note: Note, clocks: Clocks) -> str:
    """Describes the shift that remains after a fault has ended. Returns an empty string if none does."""
    if abs(clocks.wall.shift_ns) > HEALED_TOLERANCE_NS:
        return f"its wall clock is still {_format_seconds(clocks.wall.shift_ns)} ahead"
    if abs(clocks.monotonic.ppm) > DRIFT_TOLERANCE_PPM:
        return f"its monotonic clock still runs {clocks.monotonic.ppm} ppm faster"
    return ""


def _format_seconds(ns: int) -> str:
    """Formats nanoseconds as seconds with three decimals, such as `1.500 s`."""
    return f"{ns / 1e9:.3f} s"


def _is_running(container: Container) -> bool:
    """Returns whether the container's PID still belongs to the same process, going by its start time."""
    try:
        return read_start_ticks(container.pid) == container.start_ticks
    except OSError:
        return False


def _make_state(names: _Names, message: str, lease_ms: int, reached_unix_ns: int = 0) -> InjectionState:
    """Builds a state, which counts as applied if `message` is empty."""
    return InjectionState(*names, not message, message, lease_ms, reached_unix_ns)


def _shift_at_failpoint(pause: Attachment, lock: threading.RLock, shift: Callable[[], object]) -> None:
    """Starts a thread that waits until `pause` reaches its failpoint, calls `shift` under `lock`, and ends
    the pause. If the pause ends first, `shift` is not called.
    """

    def wait() -> None:
        while not pause.ended and not pause.report.reached_unix_ns:
            time.sleep(_FAILPOINT_POLL_S)
        with lock:
            try:
                if not pause.ended:
                    shift()
            finally:
                pause.end()

    threading.Thread(target=wait, name="clock-trigger", daemon=True).start()


def _expect_offset(offset_s: float, expected_s: int) -> None:
    """Raises KernelRefused if the measured clock offset is more than `TIMEOUT_S` from `expected_s`."""
    if abs(offset_s - expected_s) > TIMEOUT_S:
        raise KernelRefused(f"the test process's clock was {offset_s:.0f} s ahead: expected {expected_s} s")
