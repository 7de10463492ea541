"""Gives up what the relay has inherited from the agent, before it reads a stranger's bytes."""

import ctypes
import itertools
import os
import resource
from contextlib import suppress
from typing import Final

_NOBODY: Final = 65534
_MAX_ADDRESS_SPACE: Final = 2 * 1024**3
_PR_SET_DUMPABLE: Final = 4
_PR_CAPBSET_DROP: Final = 24
_PR_SET_NO_NEW_PRIVS: Final = 38
_CAPABILITY_VERSION_3: Final = 0x20080522

_libc = ctypes.CDLL(None, use_errno=True)


def allow_descriptors(wanted: int) -> int:
    """Sets both the soft and the hard limit of open descriptors to `wanted`, and returns the new limit.

    The limit is capped by the current hard limit, which this call can therefore lower but never raise.
    """
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    allowed = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, allowed))
    return allowed


def drop_privileges() -> None:
    """Drops the process's capabilities and user, and sets resource limits.

    Raises OSError if a capability might remain. Import all modules first, because they may become unreadable.
    """
    os.chdir("/")
    for capability in itertools.count():
        if _prctl(_PR_CAPBSET_DROP, capability) != 0:
            break  # Past the last one, or not allowed. Without new privileges, the set does not matter.
    # A user namespace that an ordinary user made has no other user or group to change to.
    with suppress(OSError):
        os.setgroups([])
    with suppress(OSError):
        os.setresgid(_NOBODY, _NOBODY, _NOBODY)
    with suppress(OSError):
        os.setresuid(_NOBODY, _NOBODY, _NOBODY)
    header = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION_3, 0)
    no_capabilities = (ctypes.c_uint32 * 6)()
    _check(_libc.capset(header, no_capabilities))
    _check(_prctl(_PR_SET_NO_NEW_PRIVS, 1))
    _check(_prctl(_PR_SET_DUMPABLE, 0))  # Its memory holds bodies and headers.
    for kind, limit in (
        (resource.RLIMIT_CORE, 0),
        (resource.RLIMIT_NPROC, 0),
        (resource.RLIMIT_AS, _MAX_ADDRESS_SPACE),
    ):
        with suppress(ValueError):  # The limit is lower already.
            resource.setrlimit(kind, (limit, limit))


def _prctl(option: int, value: int) -> int:
    """Calls prctl(2) with one argument, and returns its result unchecked."""
    zero = ctypes.c_ulong(0)
    return int(_libc.prctl(option, ctypes.c_ulong(value), zero, zero, zero))


def _check(result: int) -> None:
    """Raises OSError from errno if the result of a C call is not 0."""
    if result != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
