"""Reads the clocks of other processes by running copies of their patches, without touching them.

`probe.py` starts it with four arguments: the offset at which a patch calls the kernel's clock_gettime, the
offset of the patch's own entry, the number of that system call, and the code of a far jump in hex. It imports
nothing from the project. It prints `ready`. Then each line of input is {"PROCESS": "HEX"}, with the code and
settings copied from that process. It runs them, compares the results with a system call, and replies

    {"PROCESS": {"0": [SHIFT_NS, PPM], "1": [SHIFT_NS, PPM]}, ...}

For each clock id, this says how far the clock is ahead of the true one, and how much faster it runs than the
true monotonic clock. The true wall clock is no reference for speed, as a time service may be correcting it.
"""

import ctypes
import json
import mmap
import sys
import time
from collections.abc import Callable

ORIGINAL, ENTRY, CLOCK_GETTIME = map(int, sys.argv[1:4])
FAR_JUMP = bytes.fromhex(sys.argv[4])
CLOCKS = (time.CLOCK_REALTIME, time.CLOCK_MONOTONIC)
SAMPLE_INTERVAL_S = 0.02
READS_PER_SAMPLE = 40

Sample = dict[int, tuple[int, int, int]]
"""Three times in ns for each clock id: the true monotonic time, the clock's offset from that time, and its
offset from the true clock with the same id.
"""

Reader = Callable[[int], int]
"""Takes a clock id and returns that clock's time in ns."""

_libc = ctypes.CDLL(None)
_timespec = (ctypes.c_long * 2)()


def read_true_ns(clock: int) -> int:
    """Reads a clock from the kernel: libc's `syscall` bypasses the vDSO."""
    _libc.syscall(CLOCK_GETTIME, clock, _timespec)
    return _timespec[0] * 1_000_000_000 + _timespec[1]


def measure_offset(read: Reader, clock: int, true_clock: int) -> tuple[int, int]:
    """Returns the true time and the shifted clock's offset, in ns, from the least disturbed sample."""
    samples: list[tuple[int, int, int]] = []
    for _ in range(READS_PER_SAMPLE):
        before = read_true_ns(true_clock)
        shifted = read(clock)
        after = read_true_ns(true_clock)
        samples.append((after - before, (before + after) // 2, shifted))
    _, true, shifted = min(samples)
    return true, shifted - true


def take_sample(read: Reader) -> Sample:
    """Samples the clocks of one process.

    Returns, for each clock, the true monotonic time, the clock's offset from that time, and its offset from
    its unshifted counterpart, in ns.
    """
    return {
        clock: (*measure_offset(read, clock, time.CLOCK_MONOTONIC), measure_offset(read, clock, clock)[1])
        for clock in CLOCKS
    }


def compute_shift_and_drift(first: Sample, last: Sample) -> dict[int, tuple[int, int]]:
    """Returns each clock's offset in ns and drift in ppm, from two samples of the same clocks."""
    readings: dict[int, tuple[int, int]] = {}
    for clock, (now, after, shift) in last.items():
        began, before, _ = first[clock]
        readings[clock] = shift, round((after - before) * 1e6 / (now - began))
    return readings


class PatchCopy:
    """A `Reader` that runs a patch in a page of this process."""

    def __init__(self, patch: bytes) -> None:
        self._page = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE)
        self._page.write(patch)
        # Its jump back into the vDSO is relative, so the copy gets an absolute one.
        self._page.seek(ORIGINAL)
        self._page.write(FAR_JUMP + bytes(ctypes.cast(_libc.clock_gettime, ctypes.c_void_p)))
        address = ctypes.addressof(ctypes.c_char.from_buffer(self._page))
        if _libc.mprotect(ctypes.c_void_p(address), mmap.PAGESIZE, mmap.PROT_READ | mmap.PROT_EXEC):
            raise PermissionError("the agent may not make memory executable")
        self._clock_gettime = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_int, ctypes.c_void_p)(address + ENTRY)

    def __call__(self, clock: int) -> int:
        self._clock_gettime(clock, _timespec)
        return _timespec[0] * 1_000_000_000 + _timespec[1]


def main() -> None:
    """Prints `ready`, and then replies to each JSON line of patches by process with a line of each process's
    clock offsets and drifts, until the input ends.
    """
    print("ready", flush=True)
    for line in sys.stdin:
        readers: dict[str, Reader] = {
            process: PatchCopy(bytes.fromhex(patch)) if patch else time.clock_gettime_ns
            for process, patch in json.loads(line).items()
        }
        first = {process: take_sample(read) for process, read in readers.items()}
        time.sleep(SAMPLE_INTERVAL_S)
        readings = {
            process: compute_shift_and_drift(first[process], take_sample(read))
            for process, read in readers.items()
        }
        print(json.dumps(readings), flush=True)


if __name__ == "__main__":
    main()
