"""The agent resolves names in the order in which a pod's C library does."""

from ipaddress import ip_address

import pytest

from faultlab_chaos.contract.traffic import Found, ProbeOutcome
from faultlab_chaos.traffic import dns, lookups

ZONE = {
    "db.example.test": ["192.0.2.1", "192.0.2.2", "2001:db8::1"],
    "api.shop": ["192.0.2.3"],
    "api.shop.svc.test": ["10.96.0.3"],
    "six.test": ["2001:db8::6"],
}
SILENT, SERVER = "10.96.0.9", "10.96.0.10"


async def ask(server: str, query: bytes) -> tuple[ProbeOutcome, bytes]:
    if server == SILENT:
        return "timeout", b""
    question = dns.parse_response(query[:2] + b"\x81\x80" + query[4:])
    assert question is not None
    found = [ip_address(address).packed for address in ZONE.get(question.name, ())]
    found = [packed for packed in found if (len(packed) == 4) == (question.type == dns.TYPE_A)]
    records = [b"\xc0\x0c\0\5\0\1\0\0\0\0\0\2\xc0\x0c"]  # An alias comes first, as for most clouds' names.
    records += [
        b"\xc0\x0c" + question.type.to_bytes(2) + b"\0\1\0\0\0\0\0" + bytes([len(x)]) + x for x in found
    ]
    code = 0 if question.name in ZONE else 2 if question.name == "broken.test" else 3
    header = query[:2] + bytes([0x81, 0x80 + code, 0, 1, 0, len(records), 0, 0, 0, 0])
    return "ok", header + query[12 : query.index(0, 12) + 5] + b"".join(records)


@pytest.mark.parametrize(
    ("name", "servers", "ndots", "expected"),
    [
        ("db.example.test", [SERVER], 5, Found("ok", ("192.0.2.1", "192.0.2.2", "2001:db8::1"))),
        ("six.test", [SILENT, SERVER], 5, Found("ok", ("2001:db8::6",))),
        ("api.shop", [SERVER], 5, Found("ok", ("10.96.0.3",))),
        ("api.shop", [SERVER], 1, Found("ok", ("192.0.2.3",))),
        ("api.shop.", [SERVER], 5, Found("ok", ("192.0.2.3",))),
        ("Alias", [SILENT], 5, Found("ok", ("192.0.2.9",))),
        ("nobody.test", [SERVER], 5, Found("nxdomain")),
        ("x" * 64, [SERVER], 5, Found("nxdomain")),
        ("broken.test", [SERVER], 5, Found("servfail")),
        ("six.test", [SILENT], 5, Found("timeout")),
        ("six.test", ["no-address"], 5, Found("nxdomain")),
    ],
)
async def test_a_name_has_the_addresses_that_the_pod_gets(
    name: str, servers: list[str], ndots: int, expected: Found
) -> None:
    resolver = dns.Resolver(tuple(servers), ("svc.test",), ndots)
    assert await lookups.look_up(name, {"alias": ["192.0.2.9"]}, resolver, ask) == expected


async def test_a_response_that_is_cut_off_keeps_its_question_and_its_complete_answers() -> None:
    _, reply = await ask(SERVER, dns.encode_query(b"id", "db.example.test", dns.TYPE_A))
    assert dns.parse_response(reply[:-1]) == (b"id", "db.example.test", dns.TYPE_A, "ok")
    assert dns.list_addresses(reply[:-1]) == ("192.0.2.1",)
    assert dns.parse_response(reply[:20]) is None


def test_a_query_allows_a_response_of_more_than_512_bytes() -> None:
    assert dns.encode_query(b"id", "db.", dns.TYPE_A).endswith(b"\0\0\x29\x10\0" + bytes(6))
