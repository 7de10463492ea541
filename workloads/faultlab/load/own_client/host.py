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
import importlib.util
import inspect
import json
import os
import resource
import socket
import sys
import threading
import time
import traceback
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any, Final

from faultlab.load.own_client.results import MAX_TEXT_LENGTH, ClientContractError, validate_result
from faultlab.load.service.assertions import find_failed_assertion

CLOSE_TIMEOUT_S: Final = 5.0
LAST_CLOSE_S: Final = 2.0
"""How long clients may take to close before the process ends."""
MAX_TRACEBACKS: Final = 50
_BASE_CLASSES: Final = "faultlab.client"


class _CallTimedOut(Exception):
    """A coroutine was cancelled at its timeout."""


class ClientHost:
    """Loads the user's `Client` class, and serves one instance of it for each connection from the load."""

    def __init__(self, file: Path, root: Path, misses: Callable[[], Any]) -> None:
        """`misses` returns the files that the client has asked for and that were not sent."""
        self._file = file
        self._root = root
        self._misses = misses
        self._class: Any = None
        self.methods: list[str] = []
        self._loop = asyncio.new_event_loop()
        self._threads: set[threading.Thread] = set()
        self._logged: set[str] = set()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def load(self, required: Mapping[str, list[str]], optional: Mapping[str, list[str]]) -> None:
        """Imports the file, checks its class `Client` against the required and optional methods, and lists
        those that it has in `methods`. Raises `ClientContractError` if the import or a check fails.
        """
        name = self._file.stem
        loader = SourceFileLoader(name, str(self._file))
        spec = importlib.util.spec_from_file_location(name, self._file, loader=loader)  # type: ignore[arg-type]
        assert spec is not None, "it has a loader"
        module = importlib.util.module_from_spec(spec)
        sys.modules.setdefault(name, module)  # A file named queue.py must not replace Python's module.
        try:
            loader.exec_module(module)
        except BaseException as error:
            raise ClientContractError(self._describe("the import", error)) from error
        self._class = getattr(module, "Client", None)
        if not inspect.isclass(self._class):
            raise ClientContractError(f"{self._file.name} has no class Client: give your class that name")
        if not _accepts(self._class, 0):
            raise ClientContractError(
                "the lab calls Client() without arguments: connect in open(self, member, members)"
            )
        for method, parameters in {**optional, **required}.items():
            signature = f"{method}({', '.join(['self', *parameters])})"
            function = getattr(self._class, method, None)
            if not callable(function) or getattr(function, "__module__", "") == _BASE_CLASSES:
                if method in required:
                    raise ClientContractError(f"Client has no method {method}: write def {signature}")
                continue
            has_self = inspect.isfunction(inspect.getattr_static(self._class, method))
            if not _accepts(function, has_self + len(parameters)):
                raise ClientContractError(
                    f"Client.{method} has other parameters than the lab passes: write def {signature}"
                )
            self.methods.append(method)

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
                        client = self._class()
                    reply = "ok", self._call(client, method, arguments, timeout_s)
                except BaseException as error:
                    reply = self._classify(client, method, error, timeout_s)
                send(connection, *reply)
        if client is not None and "close" in self.methods:
            try:
                self._call(client, "close", [], CLOSE_TIMEOUT_S)
            except BaseException as error:
                self._describe("close", error)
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
        text = self._describe(method, error)
        if isinstance(error, NameError | ImportError):  # No state of the store leads to these.
            return "mistake", text
        if client is not None and "failed" in self.methods and method != "failed":
            try:
                if self._call(client, "failed", [error], timeout_s):
                    return "failed", text
            except BaseException as other:
                self._describe("failed", other)
        return "unknown", text

    def _find_assertion(self, method: str, error: BaseException) -> tuple[str, str, str] | None:
        """Returns the location, message and description of the user's failed assertion, also within an
        exception group; None for any other error.
        """
        if isinstance(error, BaseExceptionGroup):
            for inner_error in error.exceptions:
                if assertion := self._find_assertion(method, inner_error):
                    return assertion
        code = find_failed_assertion(error, self._is_own)
        if code is None:
            return None
        _, location = self._locate(error)
        return location, _get_message(error) or f"`{code}` failed", self._describe(method, error)

    def _locate(self, error: BaseException) -> tuple[str, str]:
        """Returns the path and the `file, line` text of the error's innermost line in the user's files, or
        empty strings.
        """
        frames = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
        if isinstance(error, SyntaxError):
            frames.append((error.filename or "", error.lineno or 0))
        own_frames = [(name, line) for name, line in frames if self._is_own(name)]
        if not own_frames:
            return "", ""
        path, line = own_frames[-1]
        return path, f"{os.path.relpath(path, self._file.parent)}, line {line}"

    def _describe(self, during: str, error: BaseException) -> str:
        """Names the error and its innermost line in the user's files. Logs the first traceback of a kind."""
        path, location = self._locate(error)
        where = f" ({location})" if location else ""
        kind = f"{type(error).__name__} in {during}{where}"
        if kind not in self._logged and len(self._logged) < MAX_TRACEBACKS:
            self._logged.add(kind)
            print("".join(traceback.format_exception(error)), end="", file=sys.stderr)
        message = _get_message(error)
        if path and (package := _find_shadowed_package(error, path)):
            advice = f"rename the file, for example to my_{package}.py"
            message = f"{package}.py hides the package {package}: {advice}"
        elif isinstance(error, ModuleNotFoundError):
            message += "; in a run, name its package in load.client.requirements, or send it with --include"
        return f"{kind}: {message}".removesuffix(": ")

    def _is_own(self, file_name: str) -> bool:
        """Returns whether a file is the user's own code, and neither an installed package's nor the lab's."""
        is_installed = "/site-packages/" in file_name or file_name.startswith(os.path.dirname(__file__))
        return file_name.startswith(f"{self._root}/") and not is_installed


def _find_shadowed_package(error: BaseException, file_name: str) -> str | None:
    """Returns the package's name if the file failed because it imported itself instead of that package."""
    if isinstance(error, ImportError):
        name = (error.name or "").partition(".")[0]
    elif isinstance(error, AttributeError) and inspect.ismodule(error.obj):
        name = error.obj.__name__
    else:
        return None
    is_self_import = getattr(sys.modules.get(name), "__file__", None) == file_name
    return name if is_self_import and name == Path(file_name).stem else None


def _get_message(error: BaseException) -> str:
    """Returns the error's text, cut to `MAX_TEXT_LENGTH`, or an empty string if `str` raises."""
    with suppress(Exception):
        return str(error)[:MAX_TEXT_LENGTH]
    return ""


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


def _accepts(function: Any, arguments: int) -> bool:
    """Returns whether the function can be called with this many positional arguments."""
    try:
        inspect.signature(function, follow_wrapped=False).bind(*[None] * arguments)
    except TypeError:
        return False
    except ValueError:  # It is written in C, and has no signature.
        pass
    return True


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
    host = ClientHost(file, root, misses)
    with suppress(ConnectionError):
        try:
            host.load(settings["required"], settings["optional"])
        except ClientContractError as mistake:
            send(control, "mistake", [str(mistake), misses()])
        else:
            send(control, "ok", [host.methods, misses()])
            host.accept(control)
    os._exit(0)  # A driver's threads would keep the process alive.


if __name__ == "__main__":
    main()
