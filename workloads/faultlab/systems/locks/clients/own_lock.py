"""The user's own class `Lock` behind the `Locker` interface.

| method | returns |
|---|---|
| `__init__(addresses)` | |
| `acquire(name, lease_s)` | whether this one attempt got the lock |
| `release(name)` | False if the lock was lost; anything else otherwise |
| `renew(name, lease_s)`, optional | whether the lease now lasts `lease_s` again |
| `token(name)`, optional | the fencing token of the lock that was just acquired |
| `close()`, optional | |

The lab believes the class: a lease counts from the start of the call that returned True. An exception means
an unknown outcome, unless no state of the servers can cause it. The class runs in the clients' own process,
so a pause stops it too.
"""

import asyncio
import functools
import inspect
import math
import queue
import random
import secrets
import sys
import threading
import time
import traceback
from collections.abc import Callable, Sequence
from concurrent.futures import Future, wait
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NoReturn, Self

from faultlab.contract.own_client import LOCK_CLASS, LOCK_FIELD
from faultlab.load.own_client.process import IMPORT_TIMEOUT_S, sanitize_text
from faultlab.load.own_client.results import ClientContractError, build_result_error
from faultlab.load.own_client.user_class import UserClass
from faultlab.locks.contract import Busy, Hold, Locker, LockError, Lost, Unsure

CALL_TIMEOUT_S: Final = 30.0
"""A call that takes longer hangs. It is less than a run waits for its clients to finish."""
RETRY_S: Final = (0.01, 0.1)
"""The range of the random pause between two attempts."""
_TICK_S: Final = 0.25
_REQUIRED: Final = {"acquire": ("name", "lease_s"), "release": ("name",)}
_OPTIONAL: Final = {"renew": ("name", "lease_s"), "token": ("name",), "close": ()}


class Mistake(LockError):
    """The user's class does not keep its contract. The message says how, and where."""


class _CallThread:
    """Makes one instance's calls, since a library may keep a lock's secret in thread-local storage."""

    def __init__(self, code: UserClass) -> None:
        self._code = code
        self._calls: queue.Queue[tuple[Callable[[], Any], Any, Future[Any]]] = queue.Queue()
        # An executor's thread would keep the process alive while a call hangs.
        self._thread = threading.Thread(target=self._serve, name="own lock", daemon=True)
        self._thread.start()

    def call(self, method: str, function: Callable[[], Any], timeout_s: float) -> Future[Any]:
        """Calls the function, and returns its finished future. Raises ClientContractError if it hangs."""
        future: Future[Any] = Future()
        # The failpoint `insideAcquire` finds the requests by a profile function, which belongs to a thread.
        self._calls.put((function, sys.getprofile(), future))
        # A pause of the whole process counts as one tick, however long it lasts.
        for _ in range(math.ceil(timeout_s / _TICK_S)):
            if wait([future], _TICK_S).done:
                return future
        stack = traceback.extract_stack(sys._current_frames()[self._thread.ident or 0])
        _, location = self._code.locate_innermost([(frame.filename, frame.lineno or 0) for frame in stack])
        location = location or self._code.locate_method(method)
        raise ClientContractError(
            f"{method} did not return within {timeout_s:g} s ({location}): never wait for the lock, and give "
            "each request a timeout"
        )

    def close(self) -> None:
        """Lets the thread end after its current call."""
        self._calls.shutdown()

    def _serve(self) -> None:
        runner = asyncio.Runner()
        with suppress(queue.ShutDown):
            while True:
                function, profile, future = self._calls.get()
                sys.setprofile(profile)
                try:
                    result = function()
                    future.set_result(runner.run(result) if inspect.iscoroutine(result) else result)
                except BaseException as error:
                    future.set_exception(error)
        runner.close()


class OwnLock:
    """The user's class, loaded. It creates the lockers of one process."""

    def __init__(self, file: Path, root: Path, addresses: Sequence[str]) -> None:
        """Imports the file, whose modules are in `root`. Raises Mistake."""
        self.addresses = addresses
        self.code = UserClass(file, root, LOCK_CLASS, LOCK_FIELD)
        self.on_mistake: Callable[[str], object] = lambda _: None
        """Gets each mistake in a method, which a client would take for an unknown outcome."""
        thread = _CallThread(self.code)
        load = functools.partial(self.code.load, ("addresses",), _REQUIRED, _OPTIONAL)
        try:
            thread.call("the import", load, IMPORT_TIMEOUT_S).result()
        except ClientContractError as error:
            raise Mistake(sanitize_text(str(error))) from error
        finally:
            thread.close()

    def create_locker(self, timeout_s: float = CALL_TIMEOUT_S) -> OwnLocker:
        """Returns a locker with an instance of its own, which is created at the first call."""
        return OwnLocker(self, timeout_s)


class OwnLocker(Locker):
    """One instance of the user's class. Each method also raises Mistake."""

    def __init__(self, lock: OwnLock, timeout_s: float) -> None:
        self.attempts = 0
        self._lock = lock
        self._code = lock.code
        self._timeout_s = timeout_s
        self._thread = _CallThread(lock.code)
        self._instance: Any = None
        self._mistake = ""

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Repeats the class's attempt until it gets the lock; see `Locker.acquire`."""
        deadline = time.monotonic() + (math.inf if wait_s is None else wait_s)
        if self._instance is None:
            self._instance = self._run("__init__", lambda: self._code.create(list(self._lock.addresses)))
        while True:
            self.attempts += 1
            began = time.monotonic()
            if self._call_for_bool("acquire", name, lease_s):
                return Hold(name, secrets.token_hex(8), began + lease_s, self._read_token(name))
            if (left_s := deadline - time.monotonic()) <= 0:
                raise Busy(f"{name} is held by somebody else")
            time.sleep(min(left_s, random.uniform(*RETRY_S)))

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease; see `Locker.extend`. If the class has no `renew`, the lease keeps its end."""
        if "renew" not in self._code.methods:
            return hold
        began = time.monotonic()
        if not self._call_for_bool("renew", hold.name, lease_s):
            raise Lost(f"{hold.name} is no longer held: renew returned False")
        return hold._replace(valid_until=began + lease_s)

    def release(self, hold: Hold) -> None:
        """Releases the lock; see `Locker.release`."""
        if self._call("release", hold.name) is False:
            raise Lost(f"{hold.name} is no longer held: release returned False")

    def close(self) -> None:
        """Closes the instance, and ignores its errors."""
        if self._instance is not None and "close" in self._code.methods:
            with suppress(LockError):
                self._call("close")
        self._thread.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def _read_token(self, name: str) -> int | None:
        """Returns the fencing token of the lock that was just acquired; None if the class gives none."""
        if "token" not in self._code.methods:
            return None
        result = self._call("token", name)
        if not isinstance(result, int) or isinstance(result, bool) or not 0 <= result < 2**63:
            self._refuse_result("token", "an int from 0 to 2**63 - 1", result)
        return int(result)

    def _call_for_bool(self, method: str, *arguments: Any) -> bool:
        """Calls a method that must return True or False. None may well be a forgotten `return`."""
        result = self._call(method, *arguments)
        if not isinstance(result, bool):
            self._refuse_result(method, "True or False", result)
        return result

    def _call(self, method: str, *arguments: Any) -> Any:
        return self._run(method, lambda: getattr(self._instance, method)(*arguments))

    def _run(self, method: str, function: Callable[[], Any]) -> Any:
        """Runs the user's code, and returns its result. Raises Unsure for an error that is no mistake."""
        if self._mistake:
            raise Mistake(self._mistake)  # The thread may still hang.
        try:
            future = self._thread.call(method, function, self._timeout_s)
        except ClientContractError as hang:
            self._report_mistake(str(hang))
        if (error := future.exception()) is None:
            return future.result()
        description = self._code.describe(method, error)
        if self._is_mistake(error):
            self._report_mistake(description)
        raise Unsure(sanitize_text(description)) from error

    def _is_mistake(self, error: BaseException) -> bool:
        """Returns whether the error is the class's own, whatever the servers did.

        A library may raise TypeError or AttributeError itself when its connection breaks.
        """
        innermost = traceback.extract_tb(error.__traceback__)[-1].filename
        is_own = self._code.is_own(innermost) and isinstance(error, TypeError | AttributeError)
        return is_own or isinstance(error, NameError | ImportError) or not isinstance(error, Exception)

    def _refuse_result(self, method: str, expected: str, result: Any) -> NoReturn:
        """Reports that a method returned what it must not."""
        self._report_mistake(
            f"{self._code.locate_method(method)}: {build_result_error(method, expected, result)}"
        )

    def _report_mistake(self, description: str) -> NoReturn:
        self._mistake = sanitize_text(description)
        self._lock.on_mistake(self._mistake)
        raise Mistake(self._mistake)
