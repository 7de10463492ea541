"""The process in which the user's client runs: `python -m faultlab.load.own_client.host SETTINGS`.

It imports the file, and reports on the control socket. Then the load sends it one socket for each client,
which gets a thread and an instance of its own. So a driver may block, in C too, and a call that never returns
costs only that thread. All coroutines run on one event loop. The process ends with the control socket.

Messages are lines of JSON. A request is `[method, arguments, timeout in seconds]`, and a reply is one of:

| reply | meaning |
|---|---|
| `["ok", result]` | it returned |
| `["failed", text]` | it raised an error for which `failed` is true |
| `["unknown", text]` | it raised any other error |
| `["assertion", [location, message, text]]` | its own assertion failed, and the outcome is unknown |
| `["mistake", text]` | the client is wrong, and the outcome is unknown |

The client's requirements may bring any package in another version. So the only one that this process imports
is msgspec, and only to watch for files that were not sent.
"""

import asyncio
import concurrent.futures
import inspect
import json
import os
import resource
import socket
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from faultlab.load.own_client.results import ClientContractError, validate_result
from faultlab.load.own_client.user_class import UserClass, get_message
from faultlab.load.service.assertions import find_failed_assertion

CLOSE_TIMEOUT_S: Final = 5.0
LAST_CLOSE_S: Final = 2.0
"""How long clients may take to close before the process ends."""


class _CallTimedOut(Exception):
    """A coroutine was cancelled at its timeout."""


class ClientHost:
    """Serves one instance of the user's class for each connection from the load."""

    def __init__(self, code: UserClass, misses: Callable[[], Any]) -> None:
        """`misses` returns the files that the client has asked for and that were not sent."""
        self._code = code
        self._misses = misses
        self._loop = asyncio.new_event_loop()
        self._threads: set[threading.Thread] = set()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def accept(self, control: socket.socket) -> None:
        """Starts a thread that serves each socket that the load sends.

        When the load has closed the control socket, waits up to `LAST_CLOSE_S` for those threads, and
        returns.
        """
        while files := socket.recv_fds(control, 1, 1)[1]:
            os.set_inheritable(files[0], False)
            connection = socket.socket(fileno=files[0])
            connection.setblocking(True)
            # The greeting shows the load that neither the interpreter nor the event loop is stuck.
            asyncio.run_coroutine_threadsafe(asyncio.sleep(0), self._loop).result()
            thread = threading.Thread(target=self._serve, args=(connection,), daemon=True)
            self._threads.add(thread)
            thread.start()
        deadline = time.monotonic() + LAST_CLOSE_S
        for thread in list(self._threads):
            thread.join(max(deadline - time.monotonic(), 0))

    def _serve(self, connection: socket.socket) -> None:
        """Serves one client until the load hangs up.

        It greets with the number of clients that have not ended, and with the files missed so far.
        """
        client = None
        with suppress(OSError), connection, connection.makefile("rb") as requests:
            send(connection, "ok", [len(self._threads), self._misses()])
            for line in requests:
                method, arguments, timeout_s = json.loads(line)
                try:
                    if client is None:
                        client = self._code.create()
                    reply = "ok", self._call(client, method, arguments, timeout_s)
                except BaseException as error:
                    reply = self._classify(client, method, error, timeout_s)
                send(connection, *reply)
        if client is not None and "close" in self._code.methods:
            try:
                self._call(client, "close", [], CLOSE_TIMEOUT_S)
            except BaseException as error:
                self._code.describe("close", error)
        self._threads.discard(threading.current_thread())

    def _call(self, client: Any, method: str, arguments: list[Any], timeout_s: float) -> Any:
        """Calls a method of the client, awaits it if it is asynchronous, and returns the validated result."""
        # The client may fill in the steps that it was given, and the result is compared with them.
        call_arguments = [[list(step) for step in arguments[0]]] if method == "txn" else arguments
        if method == "failed" and not arguments:  # The trial checks how it classifies a timeout.
            call_arguments = [TimeoutError("timed out")]
        result = getattr(client, method)(*call_arguments)
        if inspect.isasyncgen(result) and method in ("read", "poll"):
            result = _collect_async(result)
        if inspect.isawaitable(result):
            result = self._wait(result, timeout_s)
        return validate_result(method, arguments, result)

    def _wait(self, result: Awaitable[Any], timeout_s: float) -> Any:
        """Runs an awaitable on the event loop and returns its result.

        Cancels it and raises `_CallTimedOut` after the timeout.
        """
        future = asyncio.run_coroutine_threadsafe(_await_outcome(result), self._loop)
        if not concurrent.futures.wait([future], timeout_s).done:
            future.cancel()
            raise _CallTimedOut
        value, error = future.result()
        if error is not None:
            raise error
        return value

    def _classify(self, client: Any, method: str, error: BaseException, timeout_s: float) -> tuple[str, Any]:
        """Returns (kind, details) for an error of the user's client.

        The kind is `mistake`, `assertion`, `failed` (the client says that the call had no effect) or
        `unknown`.
        """
        if isinstance(error, ClientContractError):
            return "mistake", str(error)
        if isinstance(error, _CallTimedOut):
            return "unknown", f"{method} did not return within {timeout_s:g} s"
        if assertion := self._find_assertion(method, error):
            return "assertion", assertion
        text = self._code.describe(method, error)
        if isinstance(error, NameError | ImportError):  # No state of the store leads to these.
            return "mistake", text
        if client is not None and "failed" in self._code.methods and method != "failed":
            try:
                if self._call(client, "failed", [error], timeout_s):
                    return "failed", text
            except BaseException as other:
                self._code.describe("failed", other)
        return "unknown", text

    def _find_assertion(self, method: str, error: BaseException) -> tuple[str, str, str] | None:
        """Returns the location, message and description of the user's failed assertion, also within an
        exception group; None for any other error.
        """
        if isinstance(error, BaseExceptionGroup):
            for inner_error in error.exceptions:
                if assertion := self._find_assertion(method, inner_error):
                    return assertion
        code = find_failed_assertion(error, self._code.is_own)
        if code is None:
            return None
        _, location = self._code.locate(error)
        return location, get_message(error) or f"`{code}` failed", self._code.describe(method, error)


async def _await_outcome(result: Awaitable[Any]) -> tuple[Any, BaseException | None]:
    """Returns (result, None) or (None, error), because a SystemExit that left the task would end the loop for
    all.
    """
    try:
        return await result, None
    except BaseException as error:
        return None, error


async def _collect_async(values: Any) -> list[Any]:
    """Exhausts an asynchronous iterator, and returns its values as a list."""
    return [value async for value in values]


def send(connection: socket.socket, kind: str, value: Any) -> None:
    """Sends `[kind, value]` to the load as one line of JSON."""
    connection.sendall(json.dumps([kind, value]).encode() + b"\n")


def _watch_files(left_behind: str, file: Path, root: Path) -> Callable[[], Any]:
    """Starts to watch for accesses to files that were not sent, and returns a function that gives each `Miss`
    so far, in JSON's types. Watches nothing if `left_behind` is empty.
    """
    if not left_behind:
        return list
    import msgspec

    from faultlab.contract.locustfile.left_behind import read_left_behind
    from faultlab.load.service.errors import UserCode
    from faultlab.load.service.file_watch import FileWatch

    watch = FileWatch(read_left_behind(left_behind), UserCode(file, root))
    watch.install()
    return lambda: msgspec.to_builtins(watch.misses())


def main() -> None:
    """Loads the user's client, tells the load whether that worked, and serves the load's connections."""
    settings = json.loads(sys.argv.pop())
    control = socket.socket(fileno=settings["control"])
    control.setblocking(True)
    control.set_inheritable(False)
    with suppress(ValueError, OSError):  # Each call that hangs keeps its sockets.
        hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard_limit, 65_536), hard_limit))
    file = Path(settings["file"])
    root = Path(settings["root"])
    misses = _watch_files(settings["leftBehind"], file, root)
    sys.path[:0] = settings["path"]
    code = UserClass(file, root, "Client", "load.client")
    with suppress(ConnectionError):
        try:
            code.load((), settings["required"], settings["optional"])
        except ClientContractError as mistake:
            send(control, "mistake", [str(mistake), misses()])
        else:
            send(control, "ok", [code.methods, misses()])
            ClientHost(code, misses).accept(control)
    os._exit(0)  # A driver's threads would keep the process alive.


if __name__ == "__main__":
    main()
