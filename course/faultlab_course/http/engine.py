"""Runs the course's engine in a child process, which can be killed and does not block the event loop."""

import asyncio
import contextlib
import json
import sys
from asyncio.subprocess import DEVNULL, PIPE, Process
from typing import Final

MAX_RESPONSE_BYTES: Final = 16 * 2**20
TIMEOUT_S: Final = 60.0
IDLE_S: Final = 300.0
"""An unused engine ends after this time, to free its memory. The next call starts another one."""
MAX_WAITING: Final = 16
"""The limit on calls that wait for the engine or use it. Further ones are refused."""


class EngineError(Exception):
    """The engine did not answer. The message is a sentence for the student."""


class EngineProcess:
    """A child process that answers the calls of `faultlab_course.calls`, one at a time.

    It starts on the first call. Killing it loses nothing, because each call carries all of its state.
    """

    def __init__(self) -> None:
        self._process: Process | None = None
        self._lock = asyncio.Lock()
        self._waiting = 0
        self._idle_task: asyncio.Task[None] | None = None

    async def call(self, name: str, arguments: str) -> bytes:
        """Returns the engine's answer as JSON. Raises EngineError if it is busy, too slow, or has ended."""
        if self._waiting >= MAX_WAITING:
            raise EngineError("The simulator is busy with other calls. Try again.")
        self._waiting += 1
        try:
            async with self._lock:
                return await self._call_alone(json.dumps([name, arguments]).encode() + b"\n")
        finally:
            self._waiting -= 1

    async def close(self) -> None:
        """Ends the child process, if one is running."""
        if self._idle_task:
            self._idle_task.cancel()
        await self._kill()

    async def _call_alone(self, request: bytes) -> bytes:
        """Sends a line to the child, and returns its answer. The caller holds the lock."""
        if self._idle_task:
            self._idle_task.cancel()
        response = b""
        try:
            async with asyncio.timeout(TIMEOUT_S):
                if self._process is None or self._process.returncode is not None:
                    self._process = await start_module("faultlab_course.calls")
                assert self._process.stdin is not None
                assert self._process.stdout is not None
                self._process.stdin.write(request)
                response = await self._process.stdout.readline()
        except TimeoutError:
            raise EngineError(f"The run did not end within {TIMEOUT_S:g} s, so it was stopped.") from None
        finally:
            # After a timeout or a cancellation, the next call would get this call's answer.
            if not response.endswith(b"\n"):
                await self._kill()
        if not response.endswith(b"\n"):
            raise EngineError("The simulator's process ended unexpectedly. Try again.")
        self._idle_task = asyncio.create_task(self._kill_when_idle())
        return response

    async def _kill_when_idle(self) -> None:
        await asyncio.sleep(IDLE_S)
        await self._kill()

    async def _kill(self) -> None:
        process = self._process
        self._process = None
        if process is not None:
            await kill(process)


async def start_module(module: str, *arguments: str) -> Process:
    """Starts `python -m MODULE` with pipes for its input and output."""
    # -P: a file in the current folder, such as random.py, must not stand in for a module.
    command = (sys.executable, "-P", "-m", module, *arguments)
    return await asyncio.create_subprocess_exec(
        *command, stdin=PIPE, stdout=PIPE, stderr=DEVNULL, limit=MAX_RESPONSE_BYTES
    )


async def kill(process: Process) -> None:
    """Kills a process unless it has ended, and waits for it."""
    with contextlib.suppress(ProcessLookupError):
        process.kill()
    await process.communicate()
