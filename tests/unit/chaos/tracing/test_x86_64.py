"""The first instructions of clock_gettime, which depend on the compiler that built the kernel."""

import pytest

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing.architectures import ARCHITECTURES

X86_64 = ARCHITECTURES["x86_64"]
FUNCTION = 64
PATCH = 4096


def relocate(code: str) -> bytes:
    return X86_64.relocate_original(bytes(FUNCTION) + bytes.fromhex(code) + b"\xcc" * 32, FUNCTION, PATCH)


@pytest.mark.parametrize(
    ("moved", "rest"),
    [
        ("55 4889e5 4157", "4156"),  # push %rbp; mov %rsp,%rbp; push %r15
        ("f30f1efa 55", "4889e5"),  # endbr64; push %rbp
        ("55 4189fa 4889e5", "4156"),  # push %rbp; mov %edi,%r10d; mov %rsp,%rbp
        ("55 4863cf 31c0", "53"),  # push %rbp; movslq %edi,%rcx; xor %eax,%eax
        ("55 4883e4f0", "53"),  # push %rbp; and $-16,%rsp
        ("4881ec80000000", "53"),  # sub $128,%rsp
        ("55 41b801000000", "53"),  # push %rbp; mov $1,%r8d
    ],
)
def test_whole_instructions_are_moved_and_followed_by_a_jump_to_the_rest(moved: str, rest: str) -> None:
    instructions = bytes.fromhex(moved)
    expected = instructions + X86_64.encode_jump(PATCH + len(instructions), FUNCTION + len(instructions))
    assert relocate(moved + rest) == expected


@pytest.mark.parametrize("before", ["", "f30f1efa"])
def test_a_tail_call_keeps_its_target(before: str) -> None:
    instructions = bytes.fromhex(before)
    tail_call = X86_64.encode_jump(FUNCTION + len(instructions), 16)
    assert relocate(before + tail_call.hex()) == instructions + X86_64.encode_jump(
        PATCH + len(instructions), 16
    )


@pytest.mark.parametrize(
    "code",
    [
        "55 8b153ad8ffff",  # push %rbp; mov -0x27c6(%rip),%edx
        "55 833d7a94ffff01",  # push %rbp; cmpl $1,-0x6b86(%rip)
        "83ff0f 7710",  # cmp $15,%edi; ja
        "55 e810000000",  # push %rbp; call
        "48b8 0102030405060708",  # movabs, whose operand is longer than that of the same opcode without REX.W
    ],
)
def test_any_other_instruction_is_refused(code: str) -> None:
    with pytest.raises(KernelRefused, match="unknown instructions"):
        relocate(code)
