"""Real Redis, etcd and PostgreSQL servers on loopback, one address each, as pods have them."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from tests.support.free_ports import free_port
from tests.support.platforms import without_root
from tests.support.polling import MAX_WAIT_S
from tests.support.programs import ETCD, REDIS, executable

POSTGRES = "postgres:18-bookworm"
"""PostgreSQL refuses to run as root."""


class Stores:
    """Servers that end with the test."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._running: dict[str, asyncio.subprocess.Process] = {}

    async def redis(self, address: str, port: int, *settings: str) -> None:
        binary = executable(REDIS)
        listens = ("--bind", address, "--port", str(port), "--save", "", "--repl-diskless-sync-delay", "0")
        await self._run(address, port, binary, *listens, *settings)

    async def postgres(self, address: str, port: int, data: Path, *settings: str) -> None:
        listens = ("-h", address, "-p", str(port), "-k", "", "-F")
        await self._run(
            address, port, *without_root(), executable(POSTGRES), "-D", str(data), *listens, *settings
        )

    async def etcd_with_tls(self, address: str, port: int, *settings: str) -> None:
        """Starts one etcd member with TLS. It may not serve yet when this returns."""
        clients, peers = f"https://{address}:{port}", f"http://{address}:{free_port()}"
        urls = (f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}")
        await self._run(address, port, executable(ETCD), *urls, f"--listen-peer-urls={peers}", *settings)

    async def etcd(self, addresses: list[str], port: int) -> None:
        """Starts an etcd cluster with a member at each address."""
        binary, peers = executable(ETCD), free_port()
        cluster = ",".join(f"{address}=http://{address}:{peers}" for address in addresses)
        await asyncio.gather(
            *(
                self._run(
                    address,
                    port,
                    binary,
                    f"--name={address}",
                    f"--data-dir={self._folder / address}",
                    f"--listen-client-urls=http://{address}:{port}",
                    f"--advertise-client-urls=http://{address}:{port}",
                    f"--listen-peer-urls=http://{address}:{peers}",
                    f"--initial-advertise-peer-urls=http://{address}:{peers}",
                    f"--initial-cluster={cluster}",
                    "--unsafe-no-fsync",
                )
                for address in addresses
            )
        )

        await asyncio.gather(*(_healthy(address, port) for address in addresses))

    async def stop(self, address: str) -> None:
        process = self._running.pop(address)
        process.kill()
        await process.wait()

    async def _run(self, address: str, port: int, *command: str) -> None:
        quiet = asyncio.subprocess.DEVNULL
        process = await asyncio.create_subprocess_exec(*command, cwd=self._folder, stdout=quiet, stderr=quiet)
        self._running[address] = process
        async with asyncio.timeout(MAX_WAIT_S):
            while True:
                assert process.returncode is None, command
                try:
                    _, writer = await asyncio.open_connection(address, port)
                except OSError:
                    await asyncio.sleep(0.02)
                    continue
                writer.close()
                return

    async def close(self) -> None:
        for address in list(self._running):
            await self.stop(address)


async def _healthy(address: str, port: int) -> None:
    """Waits until the etcd member serves, and knows a leader."""
    async with asyncio.timeout(MAX_WAIT_S):
        while True:
            reader, writer = await asyncio.open_connection(address, port)
            writer.write(b"GET /health HTTP/1.0\r\n\r\n")
            answer = await reader.read()
            writer.close()
            if b'"health":"true"' in answer:
                return
            await asyncio.sleep(0.02)


@asynccontextmanager
async def stores_in(folder: Path) -> AsyncIterator[Stores]:
    stores = Stores(folder)
    try:
        yield stores
    finally:
        await stores.close()
