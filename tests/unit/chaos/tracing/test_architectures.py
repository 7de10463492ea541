"""The machine code of each architecture, and what a thread keeps when a tracer uses it or dies."""

import itertools
import os
import struct
import subprocess
import sys
from pathlib import Path

import pytest

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing import vdso
from faultlab_chaos.tracing.architectures import ARCHITECTURES, NATIVE
from faultlab_chaos.tracing.architectures.base import Hook

from tests.support.polling import wait_until
from tests.unit.chaos.tracing.nodes import Node, Program

ARM64 = ARCHITECTURES["aarch64"]
PACIASP, BTI_C, CMP, ADR, SVC, RET = 0xD503233F, 0xD503245F, 0x71003C1F, 0x10FED483, 0xD4000001, 0xD65F03C0
DYING_TRACER = """
import os, signal, sys
sys.path.append(sys.argv[1])
from faultlab_chaos.tracing import syscalls, tracee, vdso
process, steps, task = int(sys.argv[2]), int(sys.argv[3]), sys.argv[4]
ptrace, own = tracee.ptrace, vdso.read_vdso(process)
def dying(request, *arguments, **named):
    global steps
    result = ptrace(request, *arguments, **named)
    steps -= request in (tracee.SET_SET, tracee.SET_MASK, tracee.SYSCALL, tracee.CONT, tracee.INTERRUPT)
    if not steps:
        os.kill(os.getpid(), signal.SIGKILL)
    return result
ptrace(tracee.SEIZE, process, tracee.TRACE_SYSGOOD)
ptrace(tracee.INTERRUPT, process)
thread = tracee.Tracee(process, os.waitpid(process, 0)[1])
print(flush=True)
while task != "map":
    thread._run_to_syscall_stop()
    entering, number, _ = syscalls.read_stop(process)
    if entering and number == syscalls.PWRITE:
        break
tracee.ptrace = dying
if task == "fail":
    thread.fail_call(5)
else:
    if task == "postpone":
        thread.postpone_call()
    thread.map_pages((1 << 38) + (steps << 20), own.address + vdso.find_scratch(own.image))
"""
"""Kills itself after so many of the steps that change the thread."""
RUNS_CODE = """
import ctypes, mmap, sys
page = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE, prot=7)
page.write(bytes.fromhex(sys.argv[1]))
rounds = mmap.mmap((file := open("rounds", "r+b")).fileno(), 8)
code, counter = (ctypes.addressof(ctypes.c_char.from_buffer(each)) for each in (page, rounds))
ctypes.CFUNCTYPE(None, ctypes.c_void_p)(code)(counter)
"""


def code(*instructions: int) -> bytes:
    return struct.pack(f"<{len(instructions)}I", *instructions)


def dying_tracer(program: Program, steps: int, task: str) -> subprocess.Popen[bytes]:
    """Starts a tracer that will die, and returns once it has attached."""
    arguments = (Path(vdso.__file__).parents[2], program.pid, steps, task)
    tracer = subprocess.Popen(
        [sys.executable, "-ISc", DYING_TRACER, *map(str, arguments)], stdout=subprocess.PIPE
    )
    assert tracer.stdout is not None
    tracer.stdout.readline()
    return tracer


@pytest.mark.parametrize("machine", ARCHITECTURES)
def test_a_jump_is_read_back_over_its_whole_reach(machine: str) -> None:
    architecture = ARCHITECTURES[machine]
    for target in (0, 8, 4096, architecture.reach - 4, 16 - architecture.reach):
        assert architecture.decode_jump_target(bytes(8) + architecture.encode_jump(8, target), 8) == target
    assert architecture.decode_jump_target(bytes(16), 8) is None


def test_arm64_knows_every_call_of_x86_64_that_has_no_newer_form() -> None:
    replaced = {"open", "creat", "pipe", "epoll_create", "inotify_init", "eventfd"}
    assert ARCHITECTURES["x86_64"].calls.keys() - ARM64.calls.keys() == replaced | {"restart_syscall"}


@pytest.mark.parametrize(
    ("begins", "hook", "original"),
    [
        ((CMP,), Hook(0), (CMP, 0x14000000 | -64 & 0x3FFFFFF)),
        ((PACIASP, CMP), Hook(4, lead=4), (PACIASP, CMP, 0x14000000 | -64 & 0x3FFFFFF)),
        ((BTI_C, 0x14000050), Hook(4), (BTI_C, 0x14000010)),
        ((PACIASP, ADR), Hook(4, lead=4), (0xD2800E28, SVC, RET)),
    ],
    ids=["plain", "signed", "tail call", "not movable"],
)
def test_on_arm64_a_landing_pad_stays_and_what_a_jump_displaces_does_the_same_elsewhere(
    begins: tuple[int, ...], hook: Hook, original: tuple[int, ...]
) -> None:
    assert ARM64.find_hook(code(*begins), 0) == hook
    assert ARM64.relocate_original(code(*begins), 0, at=256) == code(*original)


@pytest.mark.usefixtures("node")
def test_scratch_is_never_a_part_of_the_vdso_that_a_process_uses(monkeypatch: pytest.MonkeyPatch) -> None:
    image = vdso.read_vdso(os.getpid()).image
    assert (
        max(vdso.parse_functions(image).values())
        < vdso.find_scratch(image)
        <= len(image) - NATIVE.scratch_bytes
    )
    monkeypatch.setattr(NATIVE, "scratch_bytes", len(image) - max(vdso.parse_functions(image).values()))
    with pytest.raises(KernelRefused, match="bytes to spare"):
        vdso.find_scratch(image)


def test_a_call_is_made_or_fails_whenever_the_tracer_that_fails_it_dies(node: Node, program: Program) -> None:
    for steps in itertools.count(1):
        with dying_tracer(program, steps, "fail") as tracer:
            result = program("os.pwrite(log, b'x', 0)")
        assert (node.folder / "log").read_bytes() == b""
        if not tracer.returncode:
            break
        assert result in ("EIO", "ENOSYS")
    assert steps > 1
    assert result == "EIO"


def checking_registers(*, calls: bool, scalable: bool) -> bytes:
    """arm64 code that fills the registers, checks them for ever, and counts its rounds at [x0]."""
    kept, pwrite = (
        [register for register in range(1, 31) if register not in (8, 27)],
        NATIVE.calls["pwrite64"],
    )
    fill = [
        0xAA0003FB,
        0xD2800008 | pwrite << 5,
        *(0xD2800000 | register << 5 | register for register in kept),
    ]  # mov
    fill += [0x4F00E400 | register << 5 | register for register in range(32)]  # movi vN.16b, #N
    fill += [0x25D8E3E0] * scalable  # ptrue p0.d
    require = [0x54000040, 0xD4200000]  # b.eq .+8; brk
    loop = [0xD2800C60, SVC] if calls else []  # On descriptor 99, which is not open.
    for register in kept:
        loop += [0xF100001F | register << 10 | register << 5, *require]  # cmp xN, #N
    for register in range(32):
        loop += [
            0x0E1F3C00 | register << 5,
            0xF100001F | register << 10,
            *require,
        ]  # umov w0, vN.b[15]; cmp x0, #N
    loop += [0x2550C000, 0x54000041, 0xD4200000] * scalable  # ptest p0, p0.b; b.ne .+8; brk
    loop += [0xF9400360, 0x91000400, 0xF9000360]  # [x27] += 1
    return code(*fill, *loop) + NATIVE.encode_jump(4 * len(loop), 0)


def goes_on(node: Node, program: Program) -> None:
    """Waits for two more rounds, so that one whole round has come after this call."""

    def rounds() -> int:
        assert program.process.poll() is None, "a register has changed"
        return int.from_bytes((node.folder / "rounds").read_bytes(), "little")

    before = rounds()
    wait_until(lambda: rounds() > before + 1, "went on")


def start_checking(node: Node, *, calls: bool = False, scalable: bool = False) -> Program:
    (node.folder / "rounds").write_bytes(bytes(8))
    checks = checking_registers(calls=calls, scalable=scalable).hex()
    program = node.start(command=[sys.executable, "-ISc", RUNS_CODE, checks])
    os.setpriority(os.PRIO_PROCESS, program.pid, 19)  # It never waits, and should not slow down the tracers.
    goes_on(node, program)
    return program


@pytest.mark.skipif(NATIVE is not ARM64, reason="runs arm64 code")
@pytest.mark.parametrize("task", ["map", "postpone"])
def test_every_register_survives_the_mapping_of_pages_and_the_tracers_death_at_each_step(
    node: Node, task: str
) -> None:
    program = start_checking(node, calls=task == "postpone")
    for steps in itertools.count(1):
        with dying_tracer(program, steps, task) as tracer:
            pass
        goes_on(node, program)
        assert f"SigBlk:\t{0:016}" in Path(f"/proc/{program.pid}/status").read_text()
        if tracer.returncode >= 0:
            break
    assert (tracer.returncode, steps > 16) == (0, True)


@pytest.mark.skipif(" sve" not in Path("/proc/cpuinfo").read_text(), reason="needs arm64's scalable vectors")
def test_scalable_vectors_survive_the_mapping_of_pages(node: Node) -> None:
    program = start_checking(node, scalable=True)
    with dying_tracer(program, 1000, "map") as tracer:
        pass
    assert tracer.returncode == 0
    goes_on(node, program)
