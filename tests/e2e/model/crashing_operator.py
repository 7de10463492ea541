"""The operator's program, which crashes on request between two of its writes. It runs in the operator's pod.

To request a crash, write a number N into the file `crash-after`. The process then makes N more writes, and
crashes in place of sending the next. It deletes the file when it does.
"""

import os
import sys
from pathlib import Path
from typing import Any

from faultlab_operator import main, startup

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


def create_crashing_operator(settings: Any, create_operator: Any = startup.create_operator) -> Any:
    """Returns the operator, with a client that counts its writes, except for Events and the leader lock."""
    operator = create_operator(settings)
    # The operator orders its imports, so this one must come after its own.
    from faultlab_operator.kube.client import KubeClient

    send = KubeClient._send

    async def count_and_send(client: KubeClient, request: Any, credential: Any) -> Any:
        if request.method != "GET" and "/leases" not in request.path and "/events" not in request.path:
            count_write(f"{request.method} {request.path}")
        return await send(client, request, credential)

    KubeClient._send = count_and_send
    return operator


if __name__ == "__main__":
    startup.create_operator = create_crashing_operator
    sys.exit(main.main())
