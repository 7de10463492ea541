"""Just enough of DNS (RFC 1035) and resolv.conf to send one query, or to make it fail."""

import re
import socket
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from faultlab_chaos.contract.traffic import ProbeOutcome

PORT: Final = 53
TYPE_A: Final = 1
TYPE_AAAA: Final = 28
_TYPE_OPT: Final = 41
_FAMILIES: Final = {TYPE_A: socket.AF_INET, TYPE_AAAA: socket.AF_INET6}
_MAX_ANSWER_BYTES: Final = 4096
_MAX_NAME_BYTES: Final = 253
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
    ndots: int = 1


class Response(NamedTuple):
    id: bytes
    name: str
    type: int
    outcome: ProbeOutcome
    question_end: int


def read_lines(pid: int | str, name: str, max_bytes: int) -> list[str]:
    """Returns the lines of a file as a process sees it, up to `max_bytes`.

    An unreadable file counts as empty.
    """
    path = Path(f"/proc/{pid}/root{name}")
    try:
        if not path.is_file():  # Opening a pipe would block.
            return []
        with path.open(errors="replace") as file:
            return file.read(max_bytes).splitlines()
    except OSError:
        return []


def read_resolver(pid: int | str) -> Resolver:
    """Returns the name servers, search domains and `ndots` of a process's resolv.conf.

    An unreadable file counts as empty.
    """
    servers: list[str] = []
    search: list[str] = []
    options: list[str] = []
    for line in read_lines(pid, "/etc/resolv.conf", 8192):
        keyword, *values = line.split() or [""]
        if keyword == "nameserver":
            servers += values[:1]
        elif keyword == "search":
            search += [domain.strip(".").lower() for domain in values]
        elif keyword == "options":
            options += values
    ndots = re.findall(r"\bndots:([0-9]{1,2})", " ".join(options)) or ["1"]
    return Resolver(tuple(servers), tuple(search), int(ndots[-1]))


def is_valid_name(name: str) -> bool:
    """Returns whether the name and each of its labels have a length that DNS allows."""
    encoded = name.removesuffix(".").encode(errors="replace")
    labels = encoded.split(b".")
    return len(encoded) <= _MAX_NAME_BYTES and all(0 < len(label) <= _MAX_LABEL_BYTES for label in labels)


def encode_query(identifier: bytes, name: str, record_type: int) -> bytes:
    """Returns a recursive DNS query with one question, for the name and the record type."""
    labels = b"".join(bytes([len(label)]) + label for label in name.strip(".").encode().split(b"."))
    header = _HEADER.pack(int.from_bytes(identifier), _RECURSION_DESIRED, 1, 0, 0, 0)
    return header + labels + struct.pack("!BHH", 0, record_type, 1)


def add_edns(message: bytes) -> bytes:
    """Adds the record of EDNS (RFC 6891) to a query. Without it, a response has at most 512 bytes."""
    header = message[: _HEADER.size - 2] + (1).to_bytes(2)
    return header + message[_HEADER.size :] + b"\0" + _RECORD.pack(_TYPE_OPT, _MAX_ANSWER_BYTES, 0, 0)


def parse_response(message: bytes) -> Response | None:
    """Parses a response's header and question. Returns None for anything but a response with one question."""
    try:
        _, flags, questions, *_ = _HEADER.unpack_from(message)
        labels, offset = _parse_name(message, _HEADER.size)
        record_type, _ = struct.unpack_from("!HH", message, offset)
    except (struct.error, IndexError):
        return None
    if not flags & _RESPONSE or questions != 1:
        return None
    outcomes = {code: outcome for outcome, code in _CODES.items()}
    name = b".".join(labels).decode(errors="replace").lower()
    return Response(message[:2], name, record_type, outcomes.get(flags & 0xF, "refused"), offset + 4)


def find_first_ipv4(message: bytes, response: Response) -> str:
    """Returns the first IPv4 address among the answers, or an empty string."""
    return next((address for address in iter_addresses(message, response) if ":" not in address), "")


def iter_addresses(message: bytes, response: Response) -> Iterator[str]:
    """Yields the IPv4 and IPv6 addresses among the answers."""
    offset = response.question_end
    try:
        for _ in range(_HEADER.unpack_from(message)[3]):
            _, offset = _parse_name(message, offset)
            record_type, _, _, length = _RECORD.unpack_from(message, offset)
            offset += _RECORD.size + length
            if record_type in _FAMILIES:
                yield socket.inet_ntop(_FAMILIES[record_type], message[offset - length : offset])
    except (struct.error, IndexError, ValueError):
        pass  # A truncated message has no further answers.


def make_error_response(message: bytes, response: Response, outcome: ProbeOutcome) -> bytes:
    """Returns a response to the same question with an error code and no records."""
    flags = _RESPONSE | _RECURSION_DESIRED | _RECURSION_AVAILABLE | _CODES[outcome]
    header = _HEADER.pack(int.from_bytes(response.id), flags, 1, 0, 0, 0)
    return header + message[_HEADER.size : response.question_end]


def _parse_name(message: bytes, offset: int) -> tuple[list[bytes], int]:
    """Returns the labels before any compression pointer, and the offset after the name."""
    labels: list[bytes] = []
    while 0 < (length := message[offset]) <= _MAX_LABEL_BYTES:
        labels.append(message[offset + 1 : offset + 1 + length])
        offset += 1 + length
    return labels, offset + (2 if length else 1)
