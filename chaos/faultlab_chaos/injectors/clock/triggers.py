"""Shifts a clock at a failpoint: the tracer pauses the container there until the agent has patched it."""

import threading
import time
from collections.abc import Callable
from typing import Final

from faultlab_chaos.tracing.attachments import Attachment

POLL_S: Final = 0.01


def shift_at_failpoint(pause: Attachment, lock: "threading.RLock", shift: Callable[[], object]) -> None:
    """Starts a thread that waits until `pause` reaches its failpoint, calls `shift` under `lock`, and ends
    the pause. If the pause ends first, `shift` is not called.
    """

    def wait() -> None:
        while not pause.ended and not pause.report.reached_unix_ns:
            time.sleep(POLL_S)
        with lock:
            try:
                if not pause.ended:
                    shift()
            finally:
                pause.end()

    threading.Thread(target=wait, name="clock-trigger", daemon=True).start()
