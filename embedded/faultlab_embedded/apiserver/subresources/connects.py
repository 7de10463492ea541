"""pods/exec, pods/attach and pods/portforward: requests that upgrade their connection.

Clients request WebSocket or SPDY. As far as possible, errors are raised before the upgrade, while the
response can still be a Status.
"""

import contextlib
from collections.abc import Sequence

from aiohttp import web

from faultlab_embedded.apiserver.backend import Container, NodeBackend
from faultlab_embedded.apiserver.subresources.pods import choose_container
from faultlab_embedded.apiserver.target import Target, parse_flag
from faultlab_embedded.remote.duplex import WebSocketDuplex, take_over
from faultlab_embedded.remote.multiplex import Multiplexer, SpdyWire
from faultlab_embedded.remote.ports import ForwardablePod, SpdyForwarder, forward_channels, is_port
from faultlab_embedded.remote.sessions import Program, run_session
from faultlab_embedded.store.errors import ApiError, BadRequest, Forbidden, MethodNotAllowed, TooManyRequests
from faultlab_embedded.store.registry import Registry
from faultlab_kube.remote import channels
from faultlab_kube.remote.channels import Channel, ClientConnection, WebSocketConnection

SUBRESOURCES = ("exec", "attach", "portforward")
MAX_CONNECTIONS = 256
"""The limit on concurrent connections. Further requests get 429."""
MAX_PORTS = 64
CLOSE_TIMEOUT_S = 3.0
SPDY = "SPDY/3.1"
PORT_FORWARD = "portforward.k8s.io"
TUNNEL = f"{SPDY}+{PORT_FORWARD}"
"""SPDY in WebSocket messages: kubectl 1.31 and later."""
_VERSION_HEADER = "X-Stream-Protocol-Version"


class ConnectHandlers:
    """Handlers of the subresources that upgrade their connection."""

    def __init__(self, registry: Registry, backend: NodeBackend) -> None:
        self._registry = registry
        self._backend = backend
        self._open_count = 0

    async def handle(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Serves a pod's exec, attach or portforward subresource over WebSocket or SPDY.

        Raises BadRequest if the request is no upgrade, and TooManyRequests while MAX_CONNECTIONS are open.
        """
        if request.method not in ("GET", "POST"):
            raise MethodNotAllowed
        pod = self._registry.get("pods", target.namespace, target.name or "")
        if not _is_upgrade_to(request, "websocket") and not _is_upgrade_to(request, SPDY):
            raise BadRequest("Upgrade request required")
        if self._open_count >= MAX_CONNECTIONS:
            raise TooManyRequests(
                f"{MAX_CONNECTIONS} connections to pods are open, and no more are served at a time: end some"
            )
        namespace = pod["metadata"]["namespace"]
        name = pod["metadata"]["name"]
        self._open_count += 1
        try:
            if target.subresource == "portforward":
                return await _forward(request, self._backend.get_pod(namespace, name))
            container = choose_container(pod, request.query.get("container") or None)
            return await _exec_or_attach(
                request, target, self._backend.get_container(namespace, name, container)
            )
        finally:
            self._open_count -= 1


# Exec and attach


async def _exec_or_attach(request: web.Request, target: Target, container: Container) -> web.StreamResponse:
    """Upgrades the connection and connects its streams to a new command or to the running container."""
    query = request.query
    terminal = parse_flag(query, "tty")
    stdin = parse_flag(query, "stdin")
    command = query.getall("command", [])
    requested = [
        channel
        for channel in (Channel.STDIN, Channel.STDOUT, Channel.STDERR)
        if _is_requested(request, channel)
    ]
    if not requested:
        raise BadRequest("you must specify at least 1 of stdin, stdout, stderr")
    if target.subresource == "exec" and not command:
        raise BadRequest("you must specify at least one command for the container")
    response, wire = await _open_wire(
        request, [*requested, Channel.ERROR, *([Channel.RESIZE] if terminal else [])]
    )
    if wire is None:
        return response
    try:
        program: Program
        if target.subresource == "exec":
            program = await container.execute(command, stdin=stdin, terminal=terminal)
        else:
            program = await container.attach()
    except ApiError as error:
        await wire.finish(error.to_status())
        return response
    await run_session(wire, program)
    return response


def _is_requested(request: web.Request, channel: Channel) -> bool:
    """Returns whether the client requested a stream. With a terminal, stderr is merged into stdout."""
    if channel is Channel.STDERR and parse_flag(request.query, "tty"):
        return False
    return parse_flag(request.query, channel.name.lower())


async def _open_wire(
    request: web.Request, streams: Sequence[Channel]
) -> tuple[web.StreamResponse, ClientConnection | None]:
    """Upgrades an exec or attach request to WebSocket or SPDY, and returns the response and the connection
    that carries `streams`. The connection is None if a SPDY client did not open its streams.
    """
    if _is_upgrade_to(request, "websocket"):
        socket = await _upgrade_to_websocket(request, (channels.V5, channels.V4, channels.V1), optional=True)
        wire = WebSocketConnection(socket, streams)
        # Browser clients wait for this message before they accept input.
        await wire.send(Channel.STDOUT if Channel.STDOUT in streams else Channel.ERROR, b"")
        return socket, wire
    response, multiplexer = await _upgrade_to_spdy(request, (channels.V4,))
    spdy_wire = SpdyWire(multiplexer)
    if await spdy_wire.open(streams):
        return response, spdy_wire
    with contextlib.suppress(ConnectionError):
        await multiplexer.close()
    return response, None


# Port-forward


async def _forward(request: web.Request, pod: ForwardablePod) -> web.StreamResponse:
    """Upgrades the connection to the port-forward protocol that the client offers, and forwards its ports."""
    if not _is_upgrade_to(request, "websocket"):
        response, multiplexer = await _upgrade_to_spdy(request, (PORT_FORWARD,))
        await SpdyForwarder(multiplexer, pod).run()
        return response
    if TUNNEL in _parse_offered_protocols(request, "Sec-WebSocket-Protocol"):
        socket = await _upgrade_to_websocket(request, (TUNNEL,))
        await SpdyForwarder(Multiplexer(WebSocketDuplex(socket)), pod).run()
        return socket
    ports: list[str] = []
    for value in request.query.getall("ports", []):
        ports += value.split(",")
    if not ports or len(ports) > MAX_PORTS or not all(map(is_port, ports)):
        raise BadRequest(f'query parameter "ports" must name 1 to {MAX_PORTS} ports: ?ports=80,443')
    socket = await _upgrade_to_websocket(request, (channels.V4,), optional=True)
    await forward_channels(socket, pod, [int(port) for port in ports])
    return socket


# Upgrades


def _is_upgrade_to(request: web.Request, protocol: str) -> bool:
    """Returns whether the request's headers ask to upgrade the connection to the protocol."""
    upgrade = "upgrade" in request.headers.get("Connection", "").lower()
    return upgrade and request.headers.get("Upgrade", "").lower() == protocol.lower()


def _parse_offered_protocols(request: web.Request, header: str) -> list[str]:
    """Returns the protocols that the client lists in a header, in its order of preference."""
    protocols: list[str] = []
    for value in request.headers.getall(header, []):
        protocols += [name.strip() for name in value.split(",") if name.strip()]
    return protocols


def _negotiate_protocol(request: web.Request, header: str, served: Sequence[str]) -> str | None:
    """Returns the client's first protocol that is in `served`, or None if it offered none.

    Raises Forbidden if it offered only other protocols.
    """
    offered = _parse_offered_protocols(request, header)
    protocol = next((name for name in offered if name in served), None)
    if offered and protocol is None:
        raise Forbidden(
            "unable to upgrade: unable to negotiate protocol: "
            f"client supports {', '.join(offered)}; server accepts {', '.join(served)}"
        )
    return protocol


async def _upgrade_to_websocket(
    request: web.Request, served: Sequence[str], *, optional: bool = False
) -> web.WebSocketResponse:
    """Accepts a WebSocket. Raises BadRequest if no served subprotocol is offered, unless `optional`."""
    if _negotiate_protocol(request, "Sec-WebSocket-Protocol", served) is None and not optional:
        raise BadRequest(f"Sec-WebSocket-Protocol is required: {', '.join(served)}")
    socket = web.WebSocketResponse(protocols=served, compress=False, timeout=CLOSE_TIMEOUT_S)
    await socket.prepare(request)
    return socket


async def _upgrade_to_spdy(
    request: web.Request, served: Sequence[str]
) -> tuple[web.StreamResponse, Multiplexer]:
    """Switches the connection to SPDY, and returns the 101 response and the streams' multiplexer.

    Raises BadRequest if the client offers none of the served protocols.
    """
    protocol = _negotiate_protocol(request, _VERSION_HEADER, served)
    if protocol is None:
        raise BadRequest(f"unable to upgrade: {_VERSION_HEADER} is required")
    headers = {"Connection": "Upgrade", "Upgrade": SPDY, _VERSION_HEADER: protocol}
    response = web.StreamResponse(status=101, headers=headers)
    return response, Multiplexer(await take_over(request, response))
