"""The operator's program, which crashes on request between two of its writes. It runs in the operator's pod.

To request a crash, write a number N into the file `crash-after`. The process then makes N more writes, and
crashes in place of sending the next. It deletes the file when it does.
"""

import os
import sys
from pathlib import Path
from typing import Any

from faultlab_operator import main
from faultlab_operator.kube.client import KubeClient

REQUEST = Path("/data/crash-after")


def count_write(description: str) -> None:
    """Counts a write that is about to be sent, and does not return if the crash is due."""
    if not REQUEST.exists():
        return
    writes_left = int(REQUEST.read_text() or 0)  # Empty if the world was killed while it was written.
    if writes_left > 0:
        REQUEST.write_text(str(writes_left - 1))
        return
    REQUEST.unlink()
    print(f"crashing before {description}", file=sys.stderr, flush=True)
    # As after SIGKILL, no handler runs, and all memory and connections are gone. But the next process starts
    # at once, whereas the node would delay it by up to five minutes after repeated crashes.
    os.execv(sys.executable, sys.orig_argv)


async def count_and_send(
    client: KubeClient, api: Any, method: str, path: str, *more: Any, send: Any = KubeClient._send
) -> Any:
    """Sends a request, and counts it if it is a write, except for Events and the leader lock."""
    if method != "GET" and "/leases" not in path and "/events" not in path:
        count_write(f"{method} {path}")
    return await send(client, api, method, path, *more)


if __name__ == "__main__":
    KubeClient._send = count_and_send
    sys.exit(main.main())
