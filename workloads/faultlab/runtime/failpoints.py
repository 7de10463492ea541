"""Failpoints: named points in a program at which a fault can begin, as in `when: prepared, nth: 20`.

The agent's tracer (`faultlab_chaos.tracing.failpoints`) sets flags in a page that it shares with this
process. At a flagged failpoint the thread sends itself SIGWINCH with the CRC-32 of the name. The kernel stops
it for the tracer right there; without a tracer the signal is ignored.
"""

import signal
import threading
import zlib
from typing import Final

from faultlab.runtime.shared_page import PAGE_BYTES, create_shared_page

_ACKNOWLEDGED: Final = 1


_flags: Final = create_shared_page("faultlab-moments")
"""Byte 0 is set while a fault waits for any failpoint.

From byte 2 on, a byte is set while a fault waits for a failpoint whose name hashes to that byte.
"""
_signalling: Final = threading.Lock()


def moment(name: str) -> None:
    """Marks a failpoint, at which a fault can begin. Only reads one byte unless a fault is waiting."""
    if _flags[0] and is_awaited(name):
        _signal_tracer(zlib.crc32(name.encode()))


def is_awaited(name: str) -> bool:
    """Returns whether a fault waits for this failpoint, for a program that has to go out of its way to it."""
    return bool(_flags[0] and _flags[2 + zlib.crc32(name.encode()) % (PAGE_BYTES - 2)])


def _signal_tracer(code: int) -> None:
    """Stops this thread for the tracer, at the failpoint with this CRC-32."""
    import ctypes  # Late: most processes never get here.

    with _signalling:
        # A tracer acknowledges while this thread is stopped, so a dead one's flags last for one call.
        _flags[_ACKNOWLEDGED] = 0
        thread = ctypes.c_ulong(threading.get_ident())
        ctypes.CDLL(None).pthread_sigqueue(thread, signal.SIGWINCH, ctypes.c_void_p(code))
        if not _flags[_ACKNOWLEDGED]:
            _flags[0] = 0
