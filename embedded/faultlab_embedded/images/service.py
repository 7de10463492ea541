"""Resolves images for a world from outside its namespaces, where the network is.

A request is one packet, the JSON of `Resolver.resolve`'s arguments, with a stream socket attached. The
replies on that socket are JSON lines: `{"pulling": true}` if the network is needed, then `{"image": ...}` or
`{"error": ..., "unknown": ...}`.

Containers cannot reach the service. The request `{"packages": ...}` is for a container's `requirements`, and
their folder is the `cache_entry` of the image in the reply.
"""

import json
import os
import signal
import socket
import traceback
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import asdict
from functools import cache, partial

from faultlab_embedded.images.errors import ImageError, UnknownImage
from faultlab_embedded.images.settings import ImageSettings

_MAX_REQUEST_BYTES = 1 << 17


def start(settings: ImageSettings, inherited: Iterable[int]) -> tuple[int, int]:
    """Forks the service, which closes the descriptors `inherited`. Returns (its PID, the request descriptor).

    The service and all its pulls end when the request descriptor is closed.
    """
    client, server = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with server:
        pid = _fork(partial(_serve, server, settings), (client.fileno(), *inherited))
    return pid, client.detach()


def _fork(work: Callable[[], None], close: Iterable[int]) -> int:
    """Runs `work` in a child process that first closes the descriptors `close`. Returns the child's pid."""
    if pid := os.fork():
        return pid
    try:
        for fd in close:
            os.close(fd)
        work()
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(0)


def _serve(server: socket.socket, settings: ImageSettings) -> None:
    """Forks a worker for each request until the socket closes, then kills its own process group."""
    os.setpgid(0, 0)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # The kernel reaps the workers.
    while True:
        request, fds, _, _ = socket.recv_fds(server, _MAX_REQUEST_BYTES, 1)
        if not request:
            break
        with socket.socket(fileno=fds[0]) as replies:
            _fork(_make_worker(request, replies, settings), (server.fileno(),))
    os.killpg(os.getpid(), signal.SIGKILL)  # The cache tolerates interrupted pulls.


def _make_worker(request: bytes, replies: socket.socket, settings: ImageSettings) -> Callable[[], None]:
    """Returns a function that resolves the request's image or installs its packages.

    The function sends the resulting image, or the error, to `replies` as a line of JSON.
    """
    # Imported on the first request, and before the fork: most worlds send none, the others send many.
    from faultlab_embedded.images.folders import builder
    from faultlab_embedded.images.image import Image
    from faultlab_embedded.images.requirements import PackageRequest, install
    from faultlab_embedded.images.resolver import Resolver

    def reply(**message: object) -> None:
        with suppress(ConnectionError):  # The pod is gone; the pull still fills the cache.
            replies.sendall(json.dumps(message).encode() + b"\n")

    def work() -> None:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        announce_once = cache(partial(reply, pulling=True))
        fields = json.loads(request)
        try:
            resolver = Resolver(settings)
            if "packages" in fields:
                installed = install(
                    resolver.cache, PackageRequest(*fields["packages"]), lambda *_: announce_once()
                )
                image = Image("", (), cache_entry=str(installed))
            elif folder := resolver.folders.find(fields["name"]):
                image = builder.build(settings, fields["name"], folder, lambda *_: announce_once()).to_image()
            else:
                image = resolver.resolve(progress=lambda *_: announce_once(), **fields).to_image()
            reply(image=asdict(image))
        except ImageError as error:
            reply(error=str(error), unknown=isinstance(error, UnknownImage))

    return work
