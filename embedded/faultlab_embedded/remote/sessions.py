"""Connects an exec or attach client to a program until either ends."""

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Mapping
from typing import Any, Protocol

from faultlab_kube.remote.channels import Channel, ClientConnection
from faultlab_kube.remote.race import race

KEEP_ALIVE_S = 2.0
"""The keep-alive interval for idle clients."""
MAX_TERMINAL_SIZE = 10_000
"""The limit on a terminal's columns and rows."""


class Program(Protocol):
    """A running program and its streams, as the node provides it."""

    @property
    def exited(self) -> Awaitable[int]:
        """The program's exit code, once it has exited."""
        ...

    def outputs(self) -> Mapping[Channel, AsyncIterator[bytes]]:
        """Returns an iterator over the program's output for each of its channels, such as stdout."""
        ...

    async def write(self, data: bytes) -> None:
        """Writes to the program's stdin, waiting until it accepts the data."""
        ...

    async def end_input(self) -> None:
        """Signals the end of input."""
        ...

    def resize(self, columns: int, rows: int) -> None:
        """Resizes the program's terminal, if it has one."""
        ...

    async def hang_up(self) -> None:
        """Handles the client's disconnection."""
        ...

    def close(self) -> None:
        """Releases the program's streams."""
        ...


async def run_session(wire: ClientConnection, program: Program) -> None:
    """Relays the streams between a client and a program until either ends, then closes the program.

    If the client disconnected first, the program is hung up.
    """
    finished: set[int] = set()
    try:
        finished = await race(
            _forward_output(wire, program), _forward_input(wire, program), _keep_alive(wire)
        )
    finally:
        try:
            if 0 not in finished:
                await program.hang_up()
        finally:
            program.close()


async def _forward_output(wire: ClientConnection, program: Program) -> None:
    """Sends the program's output to the client, followed by its exit status."""
    async with asyncio.TaskGroup() as streams:
        for channel, chunks in program.outputs().items():
            streams.create_task(_pump(wire, channel, chunks))
    await wire.finish(build_exit_status(await program.exited))


async def _pump(wire: ClientConnection, channel: Channel, chunks: AsyncIterator[bytes]) -> None:
    """Sends each chunk of a program's output to the client on the channel, until the output ends."""
    async for chunk in chunks:
        await wire.send(channel, chunk)


async def _forward_input(wire: ClientConnection, program: Program) -> None:
    """Passes the client's input and resize messages to the program, until the client disconnects."""
    while (incoming := await wire.receive()) is not None:
        if incoming.channel == Channel.STDIN:
            if incoming.data:
                await program.write(incoming.data)
            if incoming.last:
                await program.end_input()
        elif incoming.channel == Channel.RESIZE and (size := parse_terminal_size(incoming.data)):
            program.resize(*size)


async def _keep_alive(wire: ClientConnection) -> None:
    """Pings the client, to notice a disconnect even while the program is not reading its input."""
    while True:
        await asyncio.sleep(KEEP_ALIVE_S)
        await wire.keep_alive()


def parse_terminal_size(message: bytes) -> tuple[int, int] | None:
    """Parses a resize message into (columns, rows). Returns None if it is malformed or out of range."""
    try:
        size = json.loads(message)
        columns, rows = int(size["Width"]), int(size["Height"])
    except ValueError, KeyError, TypeError:
        return None
    return (columns, rows) if 0 < columns <= MAX_TERMINAL_SIZE and 0 < rows <= MAX_TERMINAL_SIZE else None


def build_exit_status(code: int) -> dict[str, Any]:
    """Builds the Status object that reports an exit code."""
    if code == 0:
        return {"metadata": {}, "status": "Success"}
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"command terminated with non-zero exit code: {code}",
        "reason": "NonZeroExitCode",
        "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
    }
