"""The code that shifts a clock: its source, and where in a process it is placed."""

import ctypes
import mmap
import platform
import random
import re
import shutil
import struct
import subprocess
from pathlib import Path

import pytest

from faultlab_chaos.contract.wire import ClockInjection, PodRef
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.clock import placement, shifting
from faultlab_chaos.injectors.clock.injector import ClockInjector
from faultlab_chaos.injectors.clock.note import Note
from faultlab_chaos.injectors.clock.trampoline import (
    CLOCK_COUNT,
    CLOCK_GETTIME,
    CODE,
    ORIGINAL,
    PATCH_BYTES,
    SETTINGS_BYTES,
    Settings,
    Trampoline,
    decode_patch,
)
from faultlab_chaos.injectors.subject import NAME
from faultlab_chaos.linux_calls import memfd_create
from faultlab_chaos.tracing import memory
from faultlab_chaos.tracing.architectures import ARCHITECTURES, NATIVE, UNSUPPORTED

pytestmark = pytest.mark.skipif(bool(UNSUPPORTED), reason=f"clocks can only be shifted {UNSUPPORTED}")
CLOCK = Path(shifting.__file__).parent


def with_tail(free_bytes: int) -> bytes:
    return placement.get_trampoline().pristine.rstrip(b"\0") + bytes(free_bytes)


def test_a_patch_goes_into_a_tail_of_0_to_2000_bytes_only_if_it_fits() -> None:
    note = Note.of(NAME, ClockInjection(NAME, 0, ()), PodRef(NAME, NAME, NAME, NAME))
    settings = Settings(tuple(range(12)), 1, 2, 3, 4)
    for free_bytes in range(2001):
        image = bytearray(with_tail(free_bytes))
        trampoline = Trampoline(bytes(image))
        if trampoline.tail is None:
            assert free_bytes < PATCH_BYTES + 32
        else:
            assert image[trampoline.tail :].startswith(bytes(PATCH_BYTES))
        offset = trampoline.tail or -NATIVE.reach // 2
        writes = trampoline.build_writes(offset, settings, note)
        assert decode_patch(writes.pop(offset)) == (settings, note)
        for at, jump in writes.items():
            image[at : at + len(jump)] = jump
        assert trampoline.find_patch_offset(bytes(image)) == offset


@pytest.mark.slow
@pytest.mark.parametrize("free_bytes", [0, PATCH_BYTES - 1, PATCH_BYTES + 32, 2000])
def test_a_clock_is_shifted_whatever_the_tail_and_the_length_of_names(
    free_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    real = placement.get_trampoline()
    monkeypatch.setattr(real, "tail", Trampoline(with_tail(free_bytes)[: len(real.pristine)]).tail)
    ClockInjector.capability_checks["clock"].attempt()


def test_pages_are_not_mapped_where_heap_or_stack_grow_or_beyond_a_jump() -> None:
    def region(page: int, name: str) -> memory.Region:
        return memory.Region(page << 12, (page + 1) << 12, "rw-p", name)

    regions = [region(10, "[vdso]"), region(12, "[heap]"), region(100, "[stack]")]
    assert placement.find_free_address(regions, 10 << 12) == 101 << 12
    with pytest.raises(KernelRefused, match="no free addresses within"):
        placement.find_free_address(regions, 1 << 40)


def tool(machine: str, name: str) -> str:
    found = shutil.which(f"{machine}-linux-gnu-{name}")
    if found is None:
        pytest.skip(f"no {machine}-linux-gnu-{name} here")
    return found


def build(machine: str, folder: Path) -> bytes:
    """Compiles the source with this machine's gcc, as its comment says."""
    source = (CLOCK / "trampoline.c").read_text()
    command = source.partition(f"{machine}-linux-gnu-gcc")[2].partition("-c trampoline.c")[0]
    flags = command.replace("*", "").split()
    made, code = folder / "trampoline.o", folder / "trampoline.bin"
    subprocess.run([tool(machine, "gcc"), *flags, "-c", CLOCK / "trampoline.c", "-o", made], check=True)
    subprocess.run([tool(machine, "objcopy"), "-O", "binary", "-j", ".text", made, code], check=True)
    return code.read_bytes()


def readings(code: bytes, seed: int) -> list[tuple[object, ...]]:
    """Runs the code in this process on made-up clocks and settings, and returns what each call gave."""
    chance = random.Random(seed)
    time_pointer = ctypes.POINTER(ctypes.c_long)
    clock_gettime_type = ctypes.CFUNCTYPE(ctypes.c_long, ctypes.c_int, time_pointer)
    now = 10**13
    failing = None

    @clock_gettime_type
    def true_clock(clock: int, timespec: ctypes._Pointer[ctypes.c_long]) -> int:
        timespec[0], timespec[1] = divmod(now + (clock - 1) * 1_234_567_891, 10**9)
        return -22 if clock == failing else 0

    target = struct.pack("<Q", ctypes.cast(true_clock, ctypes.c_void_p).value)
    jump = {
        "x86_64": b"\x48\xb8" + target + b"\xff\xe0",  # movabs rax, target; jmp rax
        "aarch64": struct.pack("<II", 0x58000050, 0xD61F0200) + target,  # ldr x16, target; br x16
    }[platform.machine()]
    # Mapped from a file, so that the kernel brings the instruction cache up to date.
    with open(memfd_create("trampoline"), "wb", buffering=0) as file:
        file.write(code[:ORIGINAL] + jump + code[ORIGINAL + len(jump) :])
        page = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC)
    entry = ctypes.addressof(ctypes.c_char.from_buffer(page)) + CLOCK_GETTIME
    clock_gettime = clock_gettime_type(entry)
    gettimeofday = ctypes.CFUNCTYPE(ctypes.c_long, time_pointer, time_pointer)(entry + 8)
    time = ctypes.CFUNCTYPE(ctypes.c_long, time_pointer)(entry + 16)

    results: list[tuple[object, ...]] = []
    for _ in range(300):
        clock_values = [chance.choice((0, chance.getrandbits(60))) for _ in range(CLOCK_COUNT)]
        since, rate = chance.getrandbits(40), chance.randint(-(2**32), 2**34)
        span, left = since + chance.choice((-1, 0, 1, 10**9)), chance.choice((0, chance.getrandbits(40)))
        page[:SETTINGS_BYTES] = struct.pack(
            f"<{CLOCK_COUNT}qqqQq", *clock_values, now - since, rate, span, left
        )
        failing = chance.choice((None, None, 1, chance.randrange(CLOCK_COUNT)))
        timespec, zone = (ctypes.c_long * 2)(), (ctypes.c_long * 1)(-1)
        results += [
            (clock, clock_gettime(clock, timespec), *timespec) for clock in range(-1, CLOCK_COUNT + 1)
        ]
        results.append((gettimeofday(timespec, zone), gettimeofday(None, None), *timespec, *zone))
        if "time" in NATIVE.vdso_clocks:
            results.append((time(timespec), time(None), timespec[0]))
    return results


def test_the_shipped_code_behaves_as_its_source_does(tmp_path: Path) -> None:
    """Each version of gcc makes other bytes."""
    assert readings(CODE, seed=1) == readings(build(platform.machine(), tmp_path), seed=1)


@pytest.mark.parametrize("machine", ARCHITECTURES)
def test_the_compiler_that_built_the_shipped_code_builds_it_again(machine: str, tmp_path: Path) -> None:
    """This also covers the architecture whose code cannot run here."""
    (builder,) = re.findall(r"gcc \((.+)\)", (CLOCK / "trampoline.c").read_text())
    if builder not in subprocess.check_output([tool(machine, "gcc"), "--version"], text=True):
        pytest.skip(f"the gcc for {machine} is not {builder}")
    assert build(machine, tmp_path) == (CLOCK / f"trampoline-{ARCHITECTURES[machine].name}.bin").read_bytes()
