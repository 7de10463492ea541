"""Lets root in a container give files away where no other user exists. The shim imports it.

An unprivileged world has a single user ID, so the kernel refuses chown to any other. But init containers
hand their volumes to the application's user, and tar restores the owners in an archive, as in `kubectl cp`.
A seccomp filter makes these calls succeed without doing anything. That is enough: whichever user a container
runs as, it owns every file of its volumes (see `users`).
"""

import os
import struct

from faultlab_embedded.node.runtime import syscalls as sc

# For each machine, its AUDIT_ARCH value and its numbers of chown, fchown, lchown and fchownat.
_CHOWN_CALLS = {
    "x86_64": (0xC000_003E, (92, 93, 94, 260)),
    "aarch64": (0xC000_00B7, (54, 55)),
}
# Instructions of classic BPF, and offsets in the kernel's `struct seccomp_data`.
_LOAD = 0x20
_JUMP_IF_EQUAL = 0x15
_RETURN = 0x06
_CALL_NUMBER = 0
_ARCHITECTURE = 4
_ALLOW = 0x7FFF_0000
_SKIP_AND_SUCCEED = 0x0005_0000  # SECCOMP_RET_ERRNO with the error 0


def is_the_only_user() -> bool:
    """Returns whether this process is root in a user namespace that has no other user ID."""
    with open("/proc/self/uid_map", "rb") as file:
        fields = file.read().split()
    return os.getuid() == 0 and fields[2:] == [b"1"]


def ignore_chown() -> None:
    """Makes chown do nothing in this process and its descendants. Raises OSError without seccomp."""
    machine = os.uname().machine
    if machine not in _CHOWN_CALLS:
        raise OSError(f"the numbers of chown on {machine} are not known here")
    architecture, calls = _CHOWN_CALLS[machine]
    program = [
        _encode_instruction(_LOAD, _ARCHITECTURE),
        _encode_instruction(_JUMP_IF_EQUAL, architecture, skip_if_true=1),
        _encode_instruction(_RETURN, _ALLOW),
        _encode_instruction(_LOAD, _CALL_NUMBER),
    ]
    for call in calls:
        program.append(_encode_instruction(_JUMP_IF_EQUAL, call, skip_if_false=1))
        program.append(_encode_instruction(_RETURN, _SKIP_AND_SUCCEED))
    program.append(_encode_instruction(_RETURN, _ALLOW))
    sc.add_seccomp_filter(program)


def _encode_instruction(code: int, operand: int, skip_if_true: int = 0, skip_if_false: int = 0) -> bytes:
    """Returns one classic BPF instruction, packed as the kernel's `struct sock_filter`."""
    return struct.pack("HBBI", code, skip_if_true, skip_if_false, operand)
