"""A client's connection to one node of a store."""

import asyncio

import hiredis
from side_by_side.processes import BenchmarkError


class Connection:
    """One request at a time."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._answers = hiredis.Reader(replyError=hiredis.ReplyError)

    @classmethod
    async def to(cls, host: str, port: int) -> Connection:
        return cls(*await asyncio.open_connection(host, port))

    async def ask(self, *command: str) -> object:
        self._writer.write(hiredis.pack_command(command))
        while (answer := self._answers.gets()) is False:
            data = await self._reader.read(4096)
            if not data:
                raise BenchmarkError("a node has closed a client's connection")
            self._answers.feed(data)
        return answer

    def close(self) -> None:
        self._writer.close()
