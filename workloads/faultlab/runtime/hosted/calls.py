"""Carries a protocol's calls to real servers, through the system's drivers."""

import asyncio
from collections.abc import Callable, Iterable
from functools import partial

from faultlab.contract.group import GroupMember

from .protocol import Call, CallResult
from .system import Driver, HostedSystem


class DriverCalls:
    """Runs each call as a task, for at most the system's `patience_s`."""

    def __init__(self, system: HostedSystem, members: Iterable[GroupMember]) -> None:
        self._timeout_s = system.patience_s
        self._factories = {
            member.name: partial(system.drivers[member.role], member)
            for member in members
            if member.role in system.drivers
        }
        self._drivers: dict[str, Driver] = {}
        """Made on first use, so that a member loads only the libraries that it needs."""
        self._tasks: set[asyncio.Task[None]] = set()

    def start(self, call: Call, done: Callable[[CallResult], None]) -> None:
        """Sends the call's command to its server in a background task.

        `done` gets the result, error or timeout.
        """
        task = asyncio.create_task(self._run(call, done))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def close(self) -> None:
        """Cancels the calls in flight and closes the drivers."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await asyncio.gather(*(driver.close() for driver in self._drivers.values()), return_exceptions=True)

    async def _run(self, call: Call, done: Callable[[CallResult], None]) -> None:
        """Executes a call with its server's driver, and passes the result, error or timeout to `done`."""
        try:
            if call.to not in self._drivers:
                self._drivers[call.to] = self._factories[call.to]()
            async with asyncio.timeout(self._timeout_s):
                result = call.returned(await self._drivers[call.to].execute(call.command))
        except Exception as error:
            result = call.failed(error)
        done(result)
