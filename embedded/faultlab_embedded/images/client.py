"""The node's side of the image `service`."""

import asyncio
import json
import socket
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass

from faultlab_embedded.images.errors import ImageError, UnknownImage
from faultlab_embedded.images.image import Image
from faultlab_embedded.images.requirements import PackageRequest

_MAX_REPLY_BYTES = 1 << 24


@dataclass
class _SharedResult:
    value: Image | ImageError | None = None


class ImageClient:
    """Sends one request per image name at a time, so that the replicas of a workload share one pull.

    Equal requests that wait together also share one result, or every replica would repeat a failing install.
    No caller gets the result of a request that began before its call, since the folder may have changed.
    """

    def __init__(self, fd: int) -> None:
        self._service = socket.socket(fileno=fd)
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._waiting: dict[str, _SharedResult] = {}

    async def resolve(
        self, name: str, volumes: Sequence[str], on_pulling: Callable[[], None], *, any_version: bool = False
    ) -> Image:
        """Resolves an image name through the service; see `Resolver.resolve`. Raises ImageError."""
        request = json.dumps({"name": name, "volumes": volumes, "any_version": any_version})
        return await self._request_serially(name, request, on_pulling)

    async def install(self, packages: PackageRequest, on_pulling: Callable[[], None]) -> str:
        """Installs a container's packages, and returns their directory. Raises ImageError."""
        request = json.dumps({"packages": packages})
        return (
            await self._request_serially(" ".join(packages.requirements), request, on_pulling)
        ).cache_entry

    async def _request_serially(self, name: str, request: str, on_pulling: Callable[[], None]) -> Image:
        """Sends a request under the lock for `name`, and shares the result with equal waiting requests."""
        result = self._waiting.setdefault(request, _SharedResult())
        async with self._locks[name]:
            if result.value is None:
                self._waiting.pop(request, None)
                try:
                    result.value = await self._request(request, on_pulling)
                except ImageError as error:
                    result.value = error
                except OSError as error:
                    result.value = ImageError(f"the image service failed ({error}); see the world's log")
        if isinstance(result.value, ImageError):
            raise result.value
        return result.value

    async def _request(self, request: str, on_pulling: Callable[[], None]) -> Image:
        """Sends a request to the image service and waits for the image.

        Calls `on_pulling` if it is fetched. Raises ImageError for an error reply, and ConnectionError for no
        reply.
        """
        ours, theirs = socket.socketpair()
        with theirs:
            socket.send_fds(self._service, [request.encode()], [theirs.fileno()])
        reader, writer = await asyncio.open_unix_connection(sock=ours, limit=_MAX_REPLY_BYTES)
        with closing(writer):
            async for line in reader:
                reply = json.loads(line)
                if "image" in reply:
                    return Image.from_json(reply["image"])
                if "error" in reply:
                    raise (UnknownImage if reply["unknown"] else ImageError)(reply["error"])
                on_pulling()
        raise ConnectionError("no reply")
