"""Shifts the clocks of one container's processes, and gives them the true time back.

The container is stopped for the milliseconds in which code is written; renewing or ending a shift changes
only a few bytes in memory.
"""

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.clock import old_go
from faultlab_chaos.injectors.clock.note import Note
from faultlab_chaos.injectors.clock.placement import Patch, allocate, find_patch, get_trampoline
from faultlab_chaos.injectors.clock.trampoline import (
    CLOCK_COUNT,
    MONOTONIC_CLOCK_IDS,
    PATCH_BYTES,
    WALL_CLOCK_IDS,
    Settings,
    make_clock_write,
    make_deadline_write,
)
from faultlab_chaos.tracing import memory
from faultlab_chaos.tracing.architectures import NATIVE
from faultlab_chaos.tracing.attachments import Attacher, Attachment, read_process_state
from faultlab_chaos.tracing.processes import read_process_tree
from faultlab_chaos.tracing.vdso import Vdso, read_vdso

MAX_ATTEMPTS: Final = 5
"""How often to try a shift. An attempt fails if a thread is reading a clock just as it is stopped."""
END_LEAD_NS: Final = 5_000_000
"""How far in the future a shift's end is set, so that the write lands first and no clock runs backwards."""
RATE_SCALE: Final = 1 << 32
FROZEN_PPM: Final = -1_000_000
MIN_CORRECTION_NS: Final = 1_000_000
"""The smallest correction of the true wall clock that is passed on to a shifted one."""


class _ClockBusy(KernelRefused):
    """A thread is just reading the clock that is to be changed."""


def read_note(pid: int) -> tuple[Note, int] | None:
    """Returns the note and deadline of the process's shift, or None if it has none. Raises KernelRefused."""
    patch = find_patch(read_vdso(pid))
    if patch is None or patch.note is None or patch.settings.until <= time.monotonic_ns():
        return None
    return patch.note, patch.settings.until


def shift(attacher: Attacher, container: Container, note: Note, until_ns: int) -> None:
    """Shifts the clocks of all the container's processes until `until_ns` on the monotonic clock.

    Renews the shift where it exists, and installs it in processes that started since the last call. Raises
    KernelRefused.
    """
    for attempts_left in reversed(range(MAX_ATTEMPTS)):
        unshifted = _renew(container, note, until_ns)
        if not unshifted:
            return
        if NATIVE.name == "arm64" and any(old_go.misses_vdso(vdso.process) for vdso in unshifted):
            raise KernelRefused(
                "it was built with an old Go that does not find this kernel's vDSO, and asks for the time by "
                "system call: use a build with a current Go"
            )
        try:
            with attacher.pause_briefly(container) as attachment:
                for vdso in _renew(container, note, until_ns):
                    _install_patch(attachment, vdso, note, until_ns)
            return
        except _ClockBusy:
            if not attempts_left:
                raise
        attacher.prestart()
        time.sleep(0.002)


def end(attacher: Attacher, container: Container, note: Note) -> None:
    """Restores the true time in the container. A monotonic clock keeps the time that it has gained.

    Raises KernelRefused if the patch could not be removed. The shift has ended even then.
    """
    if _expire(container, note):
        # Only the jumps are removed: a thread may still return into the code from a signal handler.
        with attacher.pause_briefly(container) as attachment:
            for vdso in _expire(container, note):
                attachment.write(
                    vdso.process,
                    {vdso.address + offset: code for offset, code in get_trampoline().originals.items()},
                )


def _expire(container: Container, note: Note) -> list[Vdso]:
    """Moves the deadline of this shift to now in each of the container's processes.

    Returns the vDSOs of the processes that no longer need the trampoline.
    """
    done: list[Vdso] = []
    for vdso, patch in _iter_patches(container):
        if patch is None or patch.note != note:
            continue
        settings = patch.settings
        now = time.monotonic_ns()
        if settings.until > now + END_LEAD_NS:
            settings = settings.with_deadline(now + END_LEAD_NS)
            memory.write(vdso.process, *make_deadline_write(patch.address, settings))
        if not settings.left:
            done.append(vdso)
    return done


def _iter_patches(container: Container) -> Iterator[tuple[Vdso, Patch | None]]:
    """Yields the vDSO of each running process of the container, with its patch or None.

    Raises KernelRefused if the main process cannot be read, or a live process has a foreign patch.
    """
    for pid in read_process_tree(container.pid):
        vdso = None
        try:
            vdso = read_vdso(pid)
            yield vdso, find_patch(vdso)
        except KernelRefused:
            if pid == container.pid or (vdso is not None and read_process_state(pid) not in ("", "Z")):
                raise


def _renew(container: Container, note: Note, until_ns: int) -> list[Vdso]:
    """Extends the shift to `until_ns` in the processes that have it, and returns the vDSOs of the processes
    with no current shift. Raises KernelRefused if another fault has shifted a process.
    """
    unshifted: list[Vdso] = []
    for vdso, patch in _iter_patches(container):
        if patch is None or patch.settings.until <= time.monotonic_ns() + END_LEAD_NS:
            unshifted.append(vdso)
        elif patch.note == note:
            memory.write(
                vdso.process, *make_deadline_write(patch.address, patch.settings.with_deadline(until_ns))
            )
            _follow_time_corrections(vdso.process, note, patch)
        else:
            raise KernelRefused("another fault has shifted its clock, and a process can only have one")
    return unshifted


def _follow_time_corrections(pid: int, note: Note, patch: Patch) -> None:
    """Applies a time service's corrections to a shifted wall clock too, unless that is frozen."""
    if not note.wall or note.drift_ppm == FROZEN_PPM:
        return
    readings = _make_settings(note, patch.settings.began, 0).shown
    if abs(readings[time.CLOCK_REALTIME] - patch.settings.shown[time.CLOCK_REALTIME]) > MIN_CORRECTION_NS:
        for clock in WALL_CLOCK_IDS:
            memory.write(pid, *make_clock_write(patch.address, clock, readings[clock]))


def _install_patch(attachment: Attachment, vdso: Vdso, note: Note, until_ns: int) -> None:
    """Writes the patch that shifts the clocks until `until_ns` into a stopped process, allocating room if it
    has no patch yet.

    Raises `_ClockBusy` if a thread is in the code that would change, and KernelRefused if `until_ns` has
    passed.
    """
    patch = find_patch(vdso)
    for thread in Path(f"/proc/{vdso.process}/task").iterdir():
        resume_address = _read_resume_address(thread)
        in_trampoline = patch is not None and (
            0 <= resume_address - vdso.address < len(vdso.image)
            or 0 <= resume_address - patch.address < PATCH_BYTES
        )
        if in_trampoline or get_trampoline().is_inside_jump(resume_address - vdso.address):
            raise _ClockBusy(f"process {vdso.process} reads its clock all the time")
    address = allocate(attachment, vdso) if patch is None else patch.address
    now = time.monotonic_ns()
    if until_ns <= now:
        raise KernelRefused("the lease ran out before the clock was shifted")
    ahead = 0 if patch is None else patch.settings.get_monotonic_offset(now)
    if note.monotonic and (patch is None or patch.note != note):
        ahead += note.jump_ms * 1_000_000
    writes = get_trampoline().build_writes(
        address - vdso.address, _make_settings(note, now, ahead).with_deadline(until_ns), note
    )
    attachment.write(vdso.process, {vdso.address + offset: content for offset, content in writes.items()})


def _read_resume_address(thread: Path) -> int:
    """Returns the address at which a stopped thread will resume.

    Raises `_ClockBusy` if the thread still runs, and KernelRefused if /proc cannot be read.
    """
    try:
        syscall_fields = (thread / "syscall").read_text().split()
    except OSError as error:
        raise KernelRefused(f"cannot find out where thread {thread.name} is: {error.strerror}") from error
    if syscall_fields[0] == "running":
        raise _ClockBusy(f"thread {thread.name} is still running")
    return int(syscall_fields[-1], 16)


def _make_settings(note: Note, now: int, ahead: int) -> Settings:
    """Builds settings that take effect at `now`, with the monotonic clock `ahead` of the true one by that
    many ns.

    All processes of a container share one wall clock, however late they were started.
    """
    rate = note.drift_ppm * RATE_SCALE // 1_000_000
    moved = note.jump_ms * 1_000_000 + ((now - note.began) * rate >> 32)
    readings = [0] * CLOCK_COUNT
    if note.wall:
        for clock in WALL_CLOCK_IDS:
            readings[clock] = now + _measure_offset_from_monotonic(clock) + moved
    if note.monotonic:
        for clock in MONOTONIC_CLOCK_IDS:
            readings[clock] = now + _measure_offset_from_monotonic(clock) + ahead
    return Settings(tuple(readings), now, rate, 0, ahead)


def _measure_offset_from_monotonic(clock: int) -> int:
    """Returns how many nanoseconds this clock is ahead of the monotonic clock, from the least disturbed of
    five samples.
    """
    # Clocks 5 and 6 are the coarse variants, whose precise counterparts are measured instead.
    precise = {5: time.CLOCK_REALTIME, 6: time.CLOCK_MONOTONIC}.get(clock, clock)
    if precise == time.CLOCK_MONOTONIC:
        return 0
    samples: list[tuple[int, int]] = []
    for _ in range(5):
        before = time.monotonic_ns()
        reading = time.clock_gettime_ns(precise)
        after = time.monotonic_ns()
        samples.append((after - before, reading - (before + after) // 2))
    return min(samples)[1]
