"""What the tracer and the clock's patch need to know about a processor."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol


class Thread(Protocol):
    """A stopped thread. Each method is one step of the tracer, and raises OSError."""

    def registers(self) -> list[int]:
        """Returns the thread's general registers."""

    def set_registers(self, values: Sequence[int]) -> None:
        """Overwrites the thread's general registers."""

    def read_set(self, kind: int, size: int) -> bytes:
        """Returns the register set of this kind, padded to `size` bytes."""

    def write_set(self, kind: int, content: bytes) -> None:
        """Overwrites the register set of this kind."""

    def read(self, address: int, length: int) -> bytes:
        """Returns `length` bytes of the thread's memory."""


class Hook(NamedTuple):
    """The location at which a vDSO function is diverted."""

    site: int
    """The offset of the jump in the vDSO."""
    lead: int = 0
    """How many bytes before the function's entry in the trampoline the jump lands."""


class Architecture(ABC):
    """The system calls, registers and jump instructions of one processor architecture.

    Offsets are relative to a vDSO's `image`, and may lie outside it. An unknown vDSO raises KernelRefused.
    """

    name: str
    audit: int
    """The AUDIT_ARCH value that marks this architecture's system calls in PTRACE_GET_SYSCALL_INFO."""
    calls: Mapping[str, int]
    """The numbers of system calls by name. A call that the architecture lacks is left out."""
    register_count: int
    result: int
    """The index of the register in which a system call returns."""
    hides_registers = False
    """Whether some registers cannot be read or written while a thread is stopped at a system call."""
    scratch_bytes: int
    """The maximum size of the code that `prepare_call` returns."""

    vdso_prefix: str
    vdso_clocks: tuple[str, ...]
    """The vDSO's functions that tell the time, without their prefix."""
    jump_bytes: int
    reach: int
    """The maximum distance of `encode_jump`, in bytes."""
    address_bits: int
    far_jump: bytes
    """Code for the start of a function that jumps to the address in the eight bytes after it."""

    @abstractmethod
    def is_in_system_call(self, thread: Thread) -> bool:
        """Returns whether the thread was stopped inside a system call."""

    @abstractmethod
    def fail_call(self, thread: Thread, error: int) -> None:
        """Skips the system call that is being entered, so that it fails with `error`.

        If the tracer dies meanwhile, the call is either made as intended, or fails.
        """

    @abstractmethod
    def postpone_call(self, thread: Thread) -> list[int]:
        """Skips the system call that is being entered. Sets and returns registers that make it again."""

    @abstractmethod
    def prepare_call(
        self, thread: Thread, mask: int, scratch: int, number: int, arguments: Sequence[int]
    ) -> tuple[bytes, list[int]]:
        """Returns code for the address `scratch`, and the registers with which that code makes a system call.

        If the tracer dies, the code keeps running and restores the present registers and the signal mask
        `mask`.
        """

    def read_volatile_sets(self, _thread: Thread) -> dict[int, bytes]:
        """Reads the register sets that the kernel discards in a system call."""
        return {}

    @abstractmethod
    def encode_jump(self, source: int, target: int) -> bytes:
        """Encodes a relative jump from the offset `source` to the offset `target`."""

    @abstractmethod
    def decode_jump_target(self, image: bytes, site: int) -> int | None:
        """Returns the target of the jump at offset `site`, or None if another instruction is there."""

    def find_hook(self, _image: bytes, function: int) -> Hook:
        """Returns where to place the jump that diverts the function at this offset."""
        return Hook(function)

    @abstractmethod
    def relocate_original(self, image: bytes, function: int, at: int) -> bytes:
        """Returns up to 28 bytes of code for the offset `at` that do what the unhooked clock_gettime did."""
