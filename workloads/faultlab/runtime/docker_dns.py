"""Stands in for Docker's DNS server in a pod, as a sidecar of a Compose service that names its address.

nginx and HAProxy ignore search domains, so the cluster's DNS server would not know their `api`. This server
asks the C library, which completes such a name. It answers only queries for IPv4 addresses (RFC 1035).
"""

import signal
import socket
import socketserver
import struct
import sys
from contextlib import suppress
from typing import Final

ADDRESS: Final = "127.0.0.11"
TTL_S: Final = 5
MAX_ADDRESSES: Final = 15
"""The number of addresses that fit into a datagram of 512 bytes, beside the longest name."""
_HEADER_BYTES: Final = 12
_TYPE_A: Final = b"\0\1"
_RESPONSE: Final = 0x8180
_SERVER_FAILURE: Final = 2
_NO_SUCH_NAME: Final = 3


def answer(query: bytes) -> bytes:
    """Returns the response to a query. Raises IndexError or ValueError if that is malformed."""
    labels = []
    end = _HEADER_BYTES
    while length := query[end]:
        # The Service of `my_api` is `my-api`.
        labels.append(query[end + 1 : end + 1 + length].replace(b"_", b"-"))
        end += 1 + length
    flags = _RESPONSE
    addresses = []
    if query.startswith(_TYPE_A, end + 1):
        try:
            addresses = socket.gethostbyname_ex(b".".join(labels).decode())[2][:MAX_ADDRESSES]
        except socket.gaierror as error:
            flags |= _SERVER_FAILURE if error.errno == socket.EAI_AGAIN else _NO_SUCH_NAME
    response = query[:2] + struct.pack("!5H", flags, 1, len(addresses), 0, 0) + query[_HEADER_BYTES : end + 5]
    for address in addresses:
        # The record's name is a pointer to the question's.
        response += struct.pack("!3HIH", 0xC000 | _HEADER_BYTES, 1, 1, TTL_S, 4) + socket.inet_aton(address)
    return response


class _Handler(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        query, server = self.request
        with suppress(IndexError, ValueError):
            server.sendto(answer(query), self.client_address)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # A container's first process ignores it otherwise.
    socketserver.ThreadingUDPServer.daemon_threads = True
    socketserver.ThreadingUDPServer((ADDRESS, 53), _Handler).serve_forever()
