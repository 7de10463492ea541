"""Stands in for Docker's DNS server in a pod, as a sidecar of a Compose service that names its address.

nginx and HAProxy ignore search domains, so the cluster's DNS server would not know their `api`. This server
asks the C library, which completes such a name. It answers only queries for IPv4 addresses.
"""

import signal
import socket
import socketserver
import sys
from contextlib import suppress
from typing import Final

import dns.exception
import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset

ADDRESS: Final = "127.0.0.11"
TTL_S: Final = 5
MAX_ADDRESSES: Final = 15
"""The number of addresses that fit into a datagram of 512 bytes, beside the longest name."""


def answer(datagram: bytes) -> bytes:
    """Returns the response to a query. Raises DNSException or ValueError if that is malformed."""
    query = dns.message.from_wire(datagram, question_only=True)
    (question,) = query.question
    response = dns.message.make_response(query, recursion_available=True)
    if question.rdtype == dns.rdatatype.A:
        # The Service of `my_api` is `my-api`.
        name = question.name.to_text(omit_final_dot=True).replace("_", "-")
        try:
            addresses = socket.gethostbyname_ex(name)[2][:MAX_ADDRESSES]
            response.answer.append(dns.rrset.from_text(question.name, TTL_S, "IN", "A", *addresses))
        except socket.gaierror as error:
            response.set_rcode(dns.rcode.SERVFAIL if error.errno == socket.EAI_AGAIN else dns.rcode.NXDOMAIN)
    return response.to_wire()


class _Handler(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        query, server = self.request
        with suppress(dns.exception.DNSException, ValueError):
            server.sendto(answer(query), self.client_address)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # A container's first process ignores it otherwise.
    socketserver.ThreadingUDPServer.daemon_threads = True
    socketserver.ThreadingUDPServer((ADDRESS, 53), _Handler).serve_forever()
