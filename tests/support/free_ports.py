"""Loopback ports for the servers that tests start."""

import random
import socket
from collections.abc import Iterator

FIRST, END = 10_240, 32_000
"""Below the ports that the kernel gives to outgoing connections.

Members dial each other before all of them listen; a port that the kernel may choose for one member's outgoing
connection could be gone when the member it was meant for binds it."""
BLOCK = 256

_claims: list[socket.socket] = []


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("0.0.0.0", port))  # Taken on any address is taken.
        except OSError:
            return False
    return True


def _ports() -> Iterator[int]:
    """Each port once, out of blocks that no other process of the tests uses.

    That nothing listens on a port is not enough: its server may not have started yet, or be about to start
    again. A process claims a block by keeping the block's first port bound until it exits.
    """
    blocks = range(FIRST, END, BLOCK)
    for block in random.Random().sample(blocks, len(blocks)):
        claim = socket.socket()
        try:
            claim.bind(("127.0.0.1", block))
        except OSError:
            claim.close()
            continue
        _claims.append(claim)
        yield from filter(_is_free, range(block + 1, block + BLOCK))
    raise OSError(f"no port is free between {FIRST} and {END}")


_unused = _ports()


def free_port() -> int:
    return next(_unused)


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]
