"""`faultlab-load` as a process, and requests to its page."""

import hashlib
import json
import os
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from faultlab.contract.load import TOKEN_DIGEST

from tests.support.fork_server import ForkServer, Process
from tests.support.platforms import require_linux
from tests.support.polling import wait_until

TOKEN = "the load's own token"
TOKEN_VARIABLE = {TOKEN_DIGEST: hashlib.sha256(TOKEN.encode()).hexdigest()}
MAIN = "from faultlab.load.main import main; main()"
COMMAND = [sys.executable, "-c", MAIN]
"""Starts a new interpreter, in which the load is prepared before Locust is imported."""
AFTER_FORK = "import gevent; gevent.reinit(); gevent.get_hub().loop.update_now()"
"""Locust's import makes gevent's loop. Without a new reading of the clock, timers would count from then."""
LOAD = ForkServer("import faultlab.load.main, locust.main", f"{AFTER_FORK}; {MAIN}")
"""Saves the import of Locust, which takes most of a short load's processor time."""
TIMEOUT_S = 90
"""A timeout that only a failing test reaches. On a busy machine each start of Locust can take 20 s."""


@contextmanager
def running(config: Path, port: int, *, new_interpreter: bool = False) -> Iterator[str]:
    """Runs a load, and yields the address of its page. `load.log` and `pid` are put beside `config`."""
    require_linux()
    arguments = ["--config", str(config), "--listen", "127.0.0.1", "--port", str(port)]
    environment = os.environ | {"NO_PROXY": "127.0.0.1"}
    process: Process | subprocess.Popen[bytes]
    with (config.parent / "load.log").open("wb") as log:
        if new_interpreter:
            process = subprocess.Popen([*COMMAND, *arguments], stdout=log, stderr=log, env=environment)
        else:
            process = LOAD.start(arguments, log, log, env=environment)
    (config.parent / "pid").write_text(str(process.pid))
    try:
        yield f"http://127.0.0.1:{port}"
    finally:
        process.terminate()
        process.wait(TIMEOUT_S)


def fetch(url: str, method: str = "GET", data: bytes | None = None, token: str = TOKEN) -> bytes:
    request = urllib.request.Request(url, data, {"Authorization": f"Bearer {token}"}, method=method)
    with urllib.request.urlopen(request, timeout=30) as answer:
        return bytes(answer.read())


def wait_for_status(base: str, condition: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    """Returns the first status of the load for which the condition holds."""
    return wait_until(
        lambda: json.loads(fetch(f"{base}/faultlab/status")), within_s=30, holds=condition, ignoring=OSError
    )
