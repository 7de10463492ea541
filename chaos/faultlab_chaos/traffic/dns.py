"""Reads a pod's resolv.conf, and the DNS messages that it takes to send one query or to make it fail.

The functions import dnspython when they are called: it takes 60 ms and 6 MB, and few faults need it.
"""

import re
from pathlib import Path
from typing import Final, NamedTuple

from faultlab_chaos.contract.traffic import ProbeOutcome

PORT: Final = 53
TYPE_A: Final = 1
TYPE_AAAA: Final = 28
_MAX_ANSWER_BYTES: Final = 4096
_MAX_NAME_BYTES: Final = 253
_MAX_LABEL_BYTES: Final = 63
_CODES: Final[dict[ProbeOutcome, int]] = {"ok": 0, "servfail": 2, "nxdomain": 3}
_OUTCOMES: Final = {code: outcome for outcome, code in _CODES.items()}


class Resolver(NamedTuple):
    servers: tuple[str, ...]
    search: tuple[str, ...]
    ndots: int = 1


class Response(NamedTuple):
    id: bytes
    name: str
    type: int
    outcome: ProbeOutcome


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
    """Returns a recursive query for a valid name. Without EDNS, its response could have only 512 bytes."""
    import dns.message

    question = dns.name.Name([*name.removesuffix(".").encode().split(b"."), b""])
    kind = dns.rdatatype.RdataType.make(record_type)
    query = dns.message.make_query(question, kind, id=int.from_bytes(identifier), payload=_MAX_ANSWER_BYTES)
    return query.to_wire()


def parse_response(message: bytes) -> Response | None:
    """Parses a response's header and question. Returns None for anything but a response with one question."""
    import dns.message

    try:
        parsed = dns.message.from_wire(message, question_only=True)
    except dns.exception.DNSException:
        return None
    if not parsed.flags & dns.flags.QR or len(parsed.question) != 1:
        return None
    (question,) = parsed.question
    name = question.name.to_text(omit_final_dot=True).lower()
    return Response(message[:2], name, question.rdtype, _OUTCOMES.get(parsed.rcode(), "refused"))


def list_addresses(message: bytes) -> tuple[str, ...]:
    """Returns the addresses among the complete answers of a response that `parse_response` accepts."""
    import dns.message

    answers = dns.message.from_wire(message, continue_on_error=True).answer
    return tuple(
        record.to_text()
        for records in answers
        if records.rdclass == dns.rdataclass.IN and records.rdtype in (TYPE_A, TYPE_AAAA)
        for record in records
    )


def make_error_response(message: bytes, outcome: ProbeOutcome) -> bytes:
    """Turns a response that `parse_response` accepts into one with an error code and no records."""
    import dns.message

    response = dns.message.from_wire(message, question_only=True)
    response.flags = dns.flags.QR | dns.flags.RD | dns.flags.RA
    response.set_rcode(dns.rcode.Rcode(_CODES[outcome]))
    return response.to_wire()
