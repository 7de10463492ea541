"""Finds out which process listens on a port, and whether a server there answers.

A fault that names no container may hit the wrong one of several, so the agent asks whether another container
still serves the pod's port. Any reaction counts as an answer, except a proxy's: one of its typical statuses,
or hanging up before the request. An answer leaves the fault unproven.
"""

import asyncio
import re
import socket
import struct
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import Final, Literal

from faultlab_chaos.tracing.processes import map_sockets, read_process_tree

SILENCE_S: Final = 0.2
"""A TCP proxy whose backend is gone hangs up within this time, without waiting for a request."""
_REQUEST: Final = b"HEAD / HTTP/1.0\r\n\r\n"
"""The request that provokes a reply.

It changes nothing over HTTP, and other servers reject it. A Host line would raise an alarm in Redis.
"""
_FROM_A_PROXY: Final = re.compile(rb"HTTP/\S+ (426|502|503|504)")
"""The responses that a proxy gives when its backend is gone; 426 is Envoy's refusal of HTTP/1.0."""
_TCP_LISTEN: Final = "0A"
_UNIX_LISTEN: Final = "00010000"


def read_listeners(process: int) -> dict[int, int | None]:
    """Returns the TCP port of each listening socket in a process's network, by inode.

    None for Unix sockets.
    """
    found: dict[int, int | None] = {}
    for row in (*_read_table(process, "tcp"), *_read_table(process, "tcp6")):
        if row[3] == _TCP_LISTEN:
            found[int(row[9])] = int(row[1].rpartition(":")[2], 16)
    return found | {int(row[6]): None for row in _read_table(process, "unix") if row[3] == _UNIX_LISTEN}


def has_local_peer(client: socket.socket) -> bool:
    """Returns whether the other end of a TCP connection is in the calling thread's network namespace.

    After a redirect, the client still sees the dialled address, so this looks for the server's socket.
    """
    host, port = client.getsockname()[:2]
    for row in (*_read_table("thread-self", "tcp"), *_read_table("thread-self", "tcp6")):
        remote_host, _, remote_port = row[2].partition(":")
        if int(remote_port, 16) == port and _parse_address(remote_host) == ip_address(host):
            return True
    return False


def _parse_address(text: str) -> IPv4Address | IPv6Address:
    """Parses an address from /proc/net, which prints it as 32-bit words in the machine's byte order."""
    words = (struct.pack("=I", int(text[start : start + 8], 16)) for start in range(0, len(text), 8))
    address = ip_address(b"".join(words))
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        return address.ipv4_mapped
    return address


def list_socket_inodes(process: int) -> set[int]:
    """Returns the inodes of the sockets that a process and its descendants have open."""
    return set[int]().union(*map(map_sockets, read_process_tree(process)))


async def is_responsive(client: socket.socket, address: str, port: int, wait_s: float) -> bool:
    """Returns whether a server sends a greeting or reacts to a request, in whatever protocol.

    A successful connection alone shows nothing, because the kernel accepts it for a paused process too.
    """
    loop = asyncio.get_running_loop()
    client.setblocking(False)
    try:
        async with asyncio.timeout(wait_s):
            await loop.sock_connect(client, (address, port))
        greeting = await _receive_first_bytes(client, SILENCE_S)
        if greeting is not None:
            return bool(greeting) and not _FROM_A_PROXY.match(greeting)
        client.send(_REQUEST)
        # An empty reply counts: PostgreSQL and TLS servers reject the request by hanging up.
        reply = await _receive_first_bytes(client, wait_s - SILENCE_S)
    except OSError:
        return False
    return reply is not None and not _FROM_A_PROXY.match(reply)


async def _receive_first_bytes(client: socket.socket, wait_s: float) -> bytes | None:
    """Returns the first bytes that the server sends: empty if it hangs up, and None if it stays silent."""
    # Wait without reading: the data of a read would be lost if its timeout expired in the same loop
    # iteration.
    loop = asyncio.get_running_loop()
    readable = asyncio.Event()
    loop.add_reader(client.fileno(), readable.set)
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(wait_s):
                await readable.wait()
    finally:
        loop.remove_reader(client.fileno())
    try:
        return client.recv(256)  # Also after the timeout: this process may have had no CPU in time.
    except BlockingIOError:
        return None
    except ConnectionResetError:
        return b""


def _read_table(process: int | Literal["thread-self"], table: str) -> list[list[str]]:
    """Returns the rows of /proc/PID/net/TABLE split into fields, or an empty list if unreadable."""
    try:
        lines = Path(f"/proc/{process}/net/{table}").read_text(errors="replace").split("\n")
    except OSError:
        return []  # The process has ended, or the kernel has no IPv6.
    return [row for line in lines[1:] if len(row := line.split()) >= 7]
