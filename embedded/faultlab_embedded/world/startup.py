"""Reports to the launcher whether the world started. Used by the supervisor and by the world's PID 1."""

import json
import os
from typing import Any


def report_startup(fd: int, **fields: Any) -> bool:
    """Writes one line of JSON; returns False if the launcher is gone."""
    try:
        os.write(fd, json.dumps(fields).encode() + b"\n")
    except OSError:
        return False
    return True
