"""The parts of DNS (RFC 1035) and resolv.conf that are needed to ask one question, or to fail it."""

import socket
import struct
from pathlib import Path
from typing import Final, NamedTuple

from faultlab_chaos.contract.traffic import ProbeOutcome

PORT: Final = 53
TYPE_A: Final = 1
_HEADER: Final = struct.Struct("!6H")
_RECORD: Final = struct.Struct("!HHIH")
_RESPONSE: Final = 0x8000
_RECURSION_DESIRED: Final = 0x0100
_RECURSION_AVAILABLE: Final = 0x0080
_MAX_LABEL_BYTES: Final = 63
_CODES: Final[dict[ProbeOutcome, int]] = {"ok": 0, "servfail": 2, "nxdomain": 3}


class Resolver(NamedTuple):
    servers: tuple[str, ...]
    search: tuple[str, ...]


class Response(NamedTuple):
    id: bytes
    name: str
    type: int
    outcome: ProbeOutcome
    question_end: int


def resolver_of(pid: int | str) -> Resolver:
    """Reads a process's resolv.conf. One that cannot be read counts as empty."""
    path = Path(f"/proc/{pid}/root/etc/resolv.conf")
    try:
        if not path.is_file():  # Opening a pipe would block.
            return Resolver((), ())
        with path.open(errors="replace") as file:
            lines = [line.split() for line in file.read(8192).splitlines()]
    except OSError:
        return Resolver((), ())
    servers = (word for line in lines if line[:1] == ["nameserver"] for word in line[1:2])
    search = (word.strip(".").lower() for line in lines if line[:1] == ["search"] for word in line[1:])
    return Resolver(tuple(servers), tuple(search))


def query(identifier: bytes, name: str, record_type: int) -> bytes:
    labels = b"".join(bytes([len(label)]) + label for label in name.strip(".").encode().split(b"."))
    header = _HEADER.pack(int.from_bytes(identifier), _RECURSION_DESIRED, 1, 0, 0, 0)
    return header + labels + struct.pack("!BHH", 0, record_type, 1)


def parse_response(message: bytes) -> Response | None:
    """Returns None for anything but a response with one question."""
    try:
        _, flags, questions, *_ = _HEADER.unpack_from(message)
        labels, at = _name(message, _HEADER.size)
        record_type, _ = struct.unpack_from("!HH", message, at)
    except (struct.error, IndexError):
        return None
    if not flags & _RESPONSE or questions != 1:
        return None
    outcomes = {code: outcome for outcome, code in _CODES.items()}
    name = b".".join(labels).decode(errors="replace").lower()
    return Response(message[:2], name, record_type, outcomes.get(flags & 0xF, "refused"), at + 4)


def first_address(message: bytes, response: Response) -> str:
    """Returns the first IPv4 address among the answers, or an empty string."""
    at = response.question_end
    try:
        for _ in range(_HEADER.unpack_from(message)[3]):
            _, at = _name(message, at)
            record_type, _, _, length = _RECORD.unpack_from(message, at)
            at += _RECORD.size + length
            if record_type == TYPE_A:
                return socket.inet_ntoa(message[at - length : at])
    except (struct.error, IndexError, OSError):
        pass  # A truncated message has no further answers.
    return ""


def failed(message: bytes, response: Response, outcome: ProbeOutcome) -> bytes:
    """Returns a response to the same question with an error code and no records."""
    flags = _RESPONSE | _RECURSION_DESIRED | _RECURSION_AVAILABLE | _CODES[outcome]
    header = _HEADER.pack(int.from_bytes(response.id), flags, 1, 0, 0, 0)
    return header + message[_HEADER.size : response.question_end]


def _name(message: bytes, at: int) -> tuple[list[bytes], int]:
    """Returns the labels before any compression pointer, and the offset after the name."""
    labels = []
    while 0 < (length := message[at]) <= _MAX_LABEL_BYTES:
        labels.append(message[at + 1 : at + 1 + length])
        at += 1 + length
    return labels, at + (2 if length else 1)
