"""The Linux calls that some or all builds of Python lack: namespaces, mounts, prctl. Standard library only.

Every function raises `OSError` with the call and its arguments in the message.
"""

import ctypes
import os

CLONE_NEWNS = 0x0002_0000
CLONE_NEWUTS = 0x0400_0000
CLONE_NEWIPC = 0x0800_0000
CLONE_NEWUSER = 0x1000_0000
CLONE_NEWPID = 0x2000_0000
CLONE_NEWNET = 0x4000_0000

MS_RDONLY = 0x1
MS_NOSUID = 0x2
MS_NODEV = 0x4
MS_NOEXEC = 0x8
MS_BIND = 0x1000
MS_REC = 0x4000
MS_PRIVATE = 0x4_0000
MNT_DETACH = 0x2

_MFD_CLOEXEC = 0x1
_AT_FDCWD = -100
_AT_RECURSIVE = 0x8000
_MOUNT_ATTR_RDONLY = 0x1
_SYS_MOUNT_SETATTR = 442
_SYS_PIVOT_ROOT = {"x86_64": 155, "aarch64": 41}
_PR_SET_PDEATHSIG = 1
_PR_SET_SECCOMP = 22
_PR_SET_NO_NEW_PRIVS = 38
_SECCOMP_MODE_FILTER = 2

_libc = ctypes.CDLL(None, use_errno=True)


def _check(result: int, call: str) -> None:
    """Raises OSError with the current errno and the call's name, if a C call's result is not 0."""
    if result != 0:
        code = ctypes.get_errno()
        raise OSError(code, f"{call}: {os.strerror(code)}")


def memfd_create(name: str) -> int:
    """Creates an anonymous file in memory, and returns its descriptor. conda's Python lacks this call."""
    descriptor: int = _libc.memfd_create(os.fsencode(name), _MFD_CLOEXEC)
    _check(min(descriptor, 0), f"memfd_create({name!r})")
    return descriptor


def unshare(flags: int) -> None:
    """Moves the calling thread (for CLONE_NEWUSER the whole, single-threaded process) into new namespaces."""
    _check(_libc.unshare(flags), f"unshare({flags:#x})")


def setns(fd: int, kind: int = 0) -> None:
    """Moves the calling thread into the namespace that `fd` (of /proc/PID/ns/...) refers to."""
    _check(_libc.setns(fd, kind), f"setns({fd}, {kind:#x})")


def mount(source: str, target: str, fstype: str = "", flags: int = 0, data: str = "") -> None:
    """Calls mount(2). The paths must exist."""
    result = _libc.mount(
        os.fsencode(source),
        os.fsencode(target),
        fstype.encode() or None,
        ctypes.c_ulong(flags),
        data.encode() or None,
    )
    _check(result, f"mount({source!r}, {target!r}, {fstype!r}, {flags:#x}, {data!r})")


def umount(target: str, flags: int = 0) -> None:
    """Calls umount2(2)."""
    _check(_libc.umount2(os.fsencode(target), flags), f"umount({target!r})")


class _MountAttr(ctypes.Structure):
    _fields_ = (
        ("attr_set", ctypes.c_uint64),
        ("attr_clr", ctypes.c_uint64),
        ("propagation", ctypes.c_uint64),
        ("userns_fd", ctypes.c_uint64),
    )


def set_read_only(target: str, read_only: bool = True, recursive: bool = True) -> None:
    """Makes the mount at `target` (and, if `recursive`, all below it) read-only, or writable again.

    mount_setattr(2), Linux 5.12 and later; ENOSYS before.
    """
    attributes = _MountAttr(
        attr_set=_MOUNT_ATTR_RDONLY if read_only else 0,
        attr_clr=0 if read_only else _MOUNT_ATTR_RDONLY,
    )
    result = _libc.syscall(
        _SYS_MOUNT_SETATTR,
        _AT_FDCWD,
        os.fsencode(target),
        _AT_RECURSIVE if recursive else 0,
        ctypes.byref(attributes),
        ctypes.c_size_t(ctypes.sizeof(attributes)),
    )
    _check(result, f"mount_setattr({target!r})")


def pivot_root(new_root: str) -> None:
    """Makes `new_root` (a mount point) the root of this mount namespace and detaches the old one."""
    machine = os.uname().machine
    if machine not in _SYS_PIVOT_ROOT:
        raise OSError(f"pivot_root: the number of this call on {machine} is not known here")
    os.chdir(new_root)
    _check(_libc.syscall(_SYS_PIVOT_ROOT[machine], b".", b"."), f"pivot_root({new_root!r})")
    umount(".", MNT_DETACH)
    os.chdir("/")


def sethostname(name: str) -> None:
    """Sets the host name of the calling thread's UTS namespace (at most 64 bytes)."""
    raw = name.encode()[:64]
    _check(_libc.sethostname(raw, ctypes.c_size_t(len(raw))), f"sethostname({name!r})")


def die_with_parent(signal_number: int) -> None:
    """Asks the kernel to send this process a signal when the thread that forked it ends."""
    _check(_libc.prctl(_PR_SET_PDEATHSIG, signal_number, 0, 0, 0), "prctl(PR_SET_PDEATHSIG)")


def forbid_new_privileges() -> None:
    """Forbids this process and its children to gain privileges through execve."""
    _check(_libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "prctl(PR_SET_NO_NEW_PRIVS)")


class _FilterProgram(ctypes.Structure):
    _fields_ = (("length", ctypes.c_ushort), ("instructions", ctypes.c_char_p))


def add_seccomp_filter(instructions: list[bytes]) -> None:
    """Runs this BPF program for each later system call of the process and of its descendants."""
    program = _FilterProgram(len(instructions), b"".join(instructions))
    result = _libc.prctl(_PR_SET_SECCOMP, _SECCOMP_MODE_FILTER, ctypes.byref(program), 0, 0)
    _check(result, "prctl(PR_SET_SECCOMP)")
