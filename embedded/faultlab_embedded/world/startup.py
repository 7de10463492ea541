"""Reports to the launcher whether the world started. Used by the supervisor and by the world's PID 1."""

import json
import os
import select
from typing import Any


def report_startup(fd: int, **fields: Any) -> bool:
    """Writes one line of JSON; returns False if the launcher is gone."""
    try:
        os.write(fd, json.dumps(fields).encode() + b"\n")
    except OSError:
        return False
    return True


def is_launcher_gone(fd: int) -> bool:
    """Returns whether the launcher has stopped waiting for the report."""
    poll = select.poll()
    poll.register(fd, select.POLLERR)
    return bool(poll.poll(0))
