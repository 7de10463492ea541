"""Follows load pods, and other pods that serve a history through the same API.

No redirect is followed: a load pod may run a user's code, which must not send the operator elsewhere.
"""

import asyncio
import contextlib
import functools
import logging
from collections.abc import AsyncIterator, Callable, Iterator
from io import FileIO
from pathlib import Path
from typing import Final

import aiohttp
import msgspec

from faultlab.contract.addresses import format_url_host
from faultlab.contract.load import LoadOffer, LoadStatus
from faultlab.contract.load_timeline import LabUpdate
from faultlab.contract.ports import LOCUST_PORT
from faultlab.text import format_error
from faultlab_operator.errors import MemberUnreachable, StorageError

log = logging.getLogger(__name__)

FINISHING_POLL_S: Final = 0.05
"""The first poll interval of a load that is finishing, and its growth with each poll. Most end at once."""
FAST_POLL_S: Final = 0.25
SLOW_POLL_S: Final = 1.0
IDLE_POLL_S: Final = 10.0
"""The poll interval for a finished load."""
POLL_TIMEOUT_S: Final = 1.0
REQUEST_TIMEOUT_S: Final = 5.0
SILENT_AFTER_POLLS: Final = 3
"""How many polls in a row a load must miss to count as silent. One can time out on a busy machine."""
MAX_REFUSAL_BYTES: Final = 1000
_decode = msgspec.json.Decoder(LoadStatus).decode


def make_hub_name(pod: str) -> str:
    """Returns the hub's name for a pod that belongs to no LoadTest; it cannot collide with a LoadTest's."""
    return f"Pod/{pod}"


class _LoadPoller:
    """Polls the status of one load pod until its task is cancelled."""

    def __init__(
        self, http: aiohttp.ClientSession, name: str, address: str, port: int, on_status: Callable[[], None]
    ) -> None:
        self.name = name
        self.address = address
        self.base_url = f"http://{format_url_host(address)}:{port}"
        self.headers: dict[str, str] = {}
        self.status: LoadStatus | None = None
        self.reachable = False
        self.missed_polls = 0
        self._http = http
        self._on_status = on_status
        self._finishing_polls = 0
        self.fast_poll_requests = 0
        self.poll_requested = asyncio.Event()
        self.task = asyncio.create_task(self._poll(), name=f"load {name}")

    @contextlib.asynccontextmanager
    async def request(
        self, path: str, timeout_s: float, body: bytes | None = None, *, with_token: bool = True
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Posts the body to the load, or gets the path if there is none, and yields the response.

        Raises MemberUnreachable if the load refuses or does not answer, also while the response is read.
        """
        try:
            async with self._http.request(
                "GET" if body is None else "POST",
                f"{self.base_url}/{path}",
                data=body,
                headers=self.headers if with_token else None,
                timeout=aiohttp.ClientTimeout(total=timeout_s),
                allow_redirects=False,
            ) as response:
                if response.status >= 300:
                    detail = (await response.content.read(MAX_REFUSAL_BYTES)).decode(errors="replace").strip()
                    raise MemberUnreachable(
                        f"load {self.name} answered {response.status} to {path}: {detail}"
                    )
                yield response
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            raise MemberUnreachable(f"load {self.name}: {path}: {format_error(error)}") from error

    async def _poll(self) -> None:
        """Fetches the load's status until cancelled, at intervals and whenever a poll is requested.

        Each poll updates `reachable` and calls `on_status`; a failed one keeps the last status.
        """
        while True:
            self.poll_requested.clear()
            try:
                # Without the token, because another pod may have got this address.
                async with self.request("faultlab/status", POLL_TIMEOUT_S, with_token=False) as response:
                    self.status = _decode(await response.read())
                self.reachable = True
                self.missed_polls = 0
            except (MemberUnreachable, msgspec.DecodeError) as error:
                self.reachable = False
                self.missed_polls += 1
                log.debug("load %s: %s", self.name, error)
            if self.status is not None and self.status.phase == "finishing":
                self._finishing_polls += 1
            self._on_status()
            try:
                async with asyncio.timeout(self._choose_poll_interval_s()):
                    await self.poll_requested.wait()
            except TimeoutError:
                continue

    def _choose_poll_interval_s(self) -> float:
        """Returns the time until the next poll, by the load's phase and the requests for fast polling."""
        if self.status is not None and self.status.phase in ("finished", "failed"):
            return IDLE_POLL_S
        if self.status is not None and self.status.phase == "finishing":
            return min(self._finishing_polls * FINISHING_POLL_S, FAST_POLL_S)
        if self.fast_poll_requests or self.status is None or self.status.phase == "starting":
            return FAST_POLL_S
        return SLOW_POLL_S


class LoadsHub:
    """Polls load pods and sends them commands.

    The LoadTest reconciler registers them (`follow`, `forget`).
    """

    def __init__(self, http: aiohttp.ClientSession, *, port: int = LOCUST_PORT) -> None:
        self._http = http
        self._port = port
        self._loads: dict[tuple[str, str], _LoadPoller] = {}
        self._listeners: list[Callable[[str, str], None]] = []
        self._closing: set[asyncio.Task[None]] = set()

    def listen(self, listener: Callable[[str, str], None]) -> None:
        """Calls `listener(namespace, name)` after each poll."""
        self._listeners.append(listener)

    def follow(
        self, namespace: str, name: str, address: str, *, token: str = "", notify: bool = True
    ) -> None:
        """Starts polling the load pod of the LoadTest `name` at its pod IP. `token` is the load's own.

        For a pod that belongs to no LoadTest, pass a name from `make_hub_name` and `notify=False`.
        """
        key = (namespace, name)
        if key not in self._loads or self._loads[key].address != address:
            self.forget(namespace, name)
            on_status = functools.partial(self._notify, key) if notify else _ignore_status
            self._loads[key] = _LoadPoller(self._http, name, address, self._port, on_status)
        self._loads[key].headers = {"Authorization": f"Bearer {token}"}

    def forget(self, namespace: str, name: str) -> None:
        """Stops polling the load and drops its status; safe to repeat."""
        load = self._loads.pop((namespace, name), None)
        if load is not None:
            load.task.cancel()
            self._closing.add(load.task)
            load.task.add_done_callback(self._closing.discard)

    async def close(self) -> None:
        """Stops polling all loads, and waits until the polling tasks have ended."""
        for namespace, name in list(self._loads):
            self.forget(namespace, name)
        await asyncio.gather(*self._closing, return_exceptions=True)

    def get_status(self, namespace: str, name: str) -> LoadStatus | None:
        """Returns the load pod's last status; None before its first response."""
        load = self._loads.get((namespace, name))
        return None if load is None else load.status

    def is_reachable(self, namespace: str, name: str) -> bool:
        """Returns whether the load answered the last poll."""
        load = self._loads.get((namespace, name))
        return load is not None and load.reachable

    def is_silent(self, namespace: str, name: str) -> bool:
        """Returns whether the load has missed the last `SILENT_AFTER_POLLS` polls, or is not followed."""
        load = self._loads.get((namespace, name))
        return load is None or load.missed_polls >= SILENT_AFTER_POLLS

    @contextlib.contextmanager
    def poll_fast(self, namespace: str, name: str) -> Iterator[None]:
        """Returns a context in which the load is polled every `FAST_POLL_S`, if it is followed."""
        load = self._loads.get((namespace, name))
        if load is None:
            yield
            return
        load.fast_poll_requests += 1
        load.poll_requested.set()
        try:
            yield
        finally:
            load.fast_poll_requests -= 1

    async def finish(self, namespace: str, name: str) -> None:
        """Tells the load to stop, read every key once more and close its history. It is safe to repeat.

        Raises MemberUnreachable if the load pod does not accept the request.
        """
        await self._post(namespace, name, "finish", b"")

    async def offer(self, namespace: str, name: str, offer: LoadOffer) -> None:
        """Changes the offered load; idempotent.

        Raises MemberUnreachable if the load pod does not accept the request, for example because it is
        finishing.
        """
        await self._post(namespace, name, "offer", msgspec.json.encode(offer))

    async def relocate(self, namespace: str, name: str, addresses: dict[str, str | None]) -> None:
        """Tells the load where its members are now; idempotent. Raises MemberUnreachable."""
        await self._post(namespace, name, "addresses", msgspec.json.encode(addresses))

    async def send_lab_events(self, namespace: str, name: str, lab_events: LabUpdate) -> None:
        """Sends the lab's events to the load, for its page.

        Raises MemberUnreachable if the load pod does not accept them.
        """
        await self._post(namespace, name, "lab", msgspec.json.encode(lab_events), poll_after=False)

    async def _post(
        self, namespace: str, name: str, endpoint: str, body: bytes, *, poll_after: bool = True
    ) -> None:
        """Posts to one of the load's endpoints.

        Raises MemberUnreachable if the load refuses or does not answer. `poll_after` polls at once, since the
        status may have changed.
        """
        load = self._require_load(namespace, name)
        async with load.request(f"faultlab/{endpoint}", REQUEST_TIMEOUT_S, body):
            if poll_after:
                load.poll_requested.set()

    async def fetch_history(
        self, namespace: str, name: str, path: Path, *, max_bytes: int, timeout_s: float = 60
    ) -> int:
        """Downloads the current history to `path`, and returns its size in bytes.

        Raises MemberUnreachable if it cannot be fetched completely, and StorageError if it is longer than
        `max_bytes` or the disk is full. `path` is then left unchanged.
        """
        load = self._require_load(namespace, name)
        partial = path.with_name(path.name + ".partial")
        size = 0
        try:
            async with load.request("faultlab/history", timeout_s) as response:
                with translate_disk_errors():
                    out = partial.open("wb", buffering=0)
                with out:
                    async for chunk in response.content.iter_chunked(256 * 1024):
                        size += len(chunk)
                        if size > max_bytes:
                            raise StorageError(
                                f"the history is longer than {max_bytes} bytes: use a shorter run or a lower "
                                "rate, or raise FAULTLAB_KEEP_BYTES"
                            )
                        with translate_disk_errors():
                            _write_whole(out, chunk)
            with translate_disk_errors():
                partial.replace(path)
        finally:
            with contextlib.suppress(OSError):
                partial.unlink(missing_ok=True)
        return size

    async def fetch_page(self, namespace: str, name: str, path: str, *, max_bytes: int) -> bytes:
        """Fetches this path from Locust's web UI, and returns the body.

        Raises MemberUnreachable if it cannot be fetched, or is longer than `max_bytes`.
        """
        load = self._require_load(namespace, name)
        body = bytearray()
        async with load.request(path, REQUEST_TIMEOUT_S) as response:
            async for chunk in response.content.iter_any():
                body += chunk
                if len(body) > max_bytes:
                    raise MemberUnreachable(f"load {name}: {path} is longer than {max_bytes} bytes")
        return bytes(body)

    def _require_load(self, namespace: str, name: str) -> _LoadPoller:
        """Returns the object that polls this load's pod.

        Raises MemberUnreachable if the load is not being polled.
        """
        load = self._loads.get((namespace, name))
        if load is None:
            raise MemberUnreachable(f"load {namespace}/{name} has no running pod")
        return load

    def _notify(self, key: tuple[str, str]) -> None:
        """Calls each listener with the namespace and name of a load."""
        for listener in self._listeners:
            listener(*key)


def _ignore_status() -> None:
    """Does nothing: the callback for polls that have no listener."""


@contextlib.contextmanager
def translate_disk_errors() -> Iterator[None]:
    """Turns an OSError into a StorageError, so that it is not taken for a connection error and retried."""
    try:
        yield
    except OSError as error:
        raise StorageError.from_os_error(error, "the history could not be stored") from error


def _write_whole(out: FileIO, chunk: bytes) -> None:
    """Writes all of the chunk to an unbuffered file, so that a full disk is noticed here and not at the
    close.
    """
    remaining = memoryview(chunk)
    while remaining:
        remaining = remaining[out.write(remaining) :]
