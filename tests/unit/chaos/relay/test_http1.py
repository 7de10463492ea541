"""HTTP/1 through the relay, without sockets."""

import gzip
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from faultlab_chaos.contract.http import MAX_PATCHED_BODY
from faultlab_chaos.relay.link import BUFFER_BYTES, MAX_HEAD_BYTES, MAX_HOLDBACK_S

from tests.support.budget import budget
from tests.unit.chaos.relay.fake_link import FakeLink, rule

GET = b"GET /other HTTP/1.1\r\nHost: shop\r\n\r\n"
HIT = b"GET /hit HTTP/1.1\r\nHost: shop\r\n\r\n"
POST = b"POST /hit HTTP/1.1\r\nContent-Length: 7\r\n\r\n" + b'{"a":1}'
CHUNKED = b"Transfer-Encoding: chunked\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"
UNAVAILABLE = b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n"
UNAVAILABLE_AND_CLOSE = UNAVAILABLE[:-2] + b"Connection: close\r\n\r\n"

EXCHANGES = [
    (GET, OK),
    (b"GET /?\xc3\xa4 HTTP/1.1\r\nhOsT:  x  \r\nEmpty:\r\n\r\n", b"HTTP/1.1 200\nContent-Length: 1\n\nx"),
    (b"GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", OK.replace(b"1.1", b"1.0")),
    (b"HEAD / HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n"),
    (b"HEAD / HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\n" + CHUNKED),
    (GET, b"HTTP/1.1 204 No Content\r\n\r\n"),
    (GET, b"HTTP/1.1 304 Not Modified\r\nContent-Length: 99\r\n\r\n"),
    (GET, b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + OK),
    (b"PUT / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nhi", CONTINUE + OK),
    (b"POST / HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s\r\n" % (len(HIT), HIT), OK + b"\r\n"),
    (
        b"POST / HTTP/1.1\r\n" + CHUNKED + b"%X;a=b\r\n%s\r\n000\r\nSum: 1\r\n\r\n" % (len(HIT), HIT),
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, Chunked\r\n\r\n5\r\n0\r\n\r\n\r\n0\r\nSum: 2\r\n\r\n",
    ),
    (b"GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n", OK),
    (b"CONNECT shop:443 HTTP/1.1\r\n\r\n", b"HTTP/1.1 407 No\r\nContent-Length: 1\r\n\r\nx"),
]


def pieces(data: bytes, sizes: list[int]) -> list[bytes]:
    result: list[bytes] = []
    while data:
        size = sizes[len(result) % len(sizes)]
        result.append(data[:size])
        data = data[size:]
    return result


SIZES = st.lists(st.sampled_from([1, 2, 3, 7, 30, 1000]), min_size=1, max_size=5)


def json_response(body: bytes, headers: bytes = b"") -> bytes:
    return b"HTTP/1.1 200 OK\r\n%sContent-Length: %d\r\n\r\n%s" % (headers, len(body), body)


@pytest.mark.slow
@budget(60)
@given(st.lists(st.sampled_from(EXCHANGES), min_size=1, max_size=6), SIZES)
def test_pipelined_exchanges_pass_byte_for_byte_and_the_next_request_is_found(
    exchanges: list[tuple[bytes, bytes]], sizes: list[int]
) -> None:
    link = FakeLink(rule(path="/hit", status_code=503))
    requests, responses = (b"".join(chunks) for chunks in zip(*exchanges, strict=True))
    for piece in pieces(requests + HIT, sizes):
        link.caller_sends(piece)
    for _, response in exchanges:
        for piece in pieces(response, sizes):
            link.server_sends(piece)
    assert link.server_gets() == requests
    # An empty line after the last response may arrive before or after the relay's answer.
    received = link.caller_gets()
    assert received.replace(UNAVAILABLE, b"") == responses
    assert received.rstrip().endswith(UNAVAILABLE.rstrip())
    assert (link.counts.seen, link.counts.matched, link.counts.affected) == (len(exchanges) + 1, 1, 1)
    assert link.session.is_idle()


@st.composite
def damaged(draw: st.DrawFn, side: int) -> bytes:
    data = b"".join(exchange[side] for exchange in draw(st.lists(st.sampled_from(EXCHANGES), max_size=4)))
    for _ in range(draw(st.integers(0, 3))):
        at = draw(st.integers(0, len(data)))
        insert = draw(st.binary(max_size=4) | st.sampled_from([b"\r", b"\n", b" ", b"-", b"9" * 30, CHUNKED]))
        data = data[:at] + insert + data[at + draw(st.integers(0, 3)) :]
    return data


@pytest.mark.slow
@budget(200)
@given(damaged(0), damaged(1), SIZES)
def test_damaged_bytes_pass_unchanged(requests: bytes, responses: bytes, sizes: list[int]) -> None:
    link = FakeLink()
    for piece in pieces(requests, sizes):
        link.caller_sends(piece)
    for piece in pieces(responses, sizes):
        link.server_sends(piece)
    link.ends(link.caller)
    link.ends(link.server)
    assert (link.server_gets(), link.caller_gets()) == (requests, responses)
    assert (link.server.finished, link.caller.finished) == (True, True)


EFFECTS = [{"status_code": 503}, {"reset": True}, {"body": "x"}, {"patch": "{}"}, {"headers": {"a": "b"}}]


@pytest.mark.slow
@budget(200)
@given(damaged(0), damaged(1), SIZES, st.sampled_from(["request", "response"]), st.sampled_from(EFFECTS))
def test_damaged_bytes_under_a_rule_neither_crash_nor_outlive_both_peers(
    requests: bytes, responses: bytes, sizes: list[int], stage: str, effects: dict[str, object]
) -> None:
    link = FakeLink(rule(stage, percent=80, delay_ms=5, **effects))
    for piece in pieces(requests, sizes):
        link.caller_sends(piece)
        link.wait(0.01)
    for piece in pieces(responses, sizes):
        link.server_sends(piece)
    link.ends(link.caller)
    for _ in range(20):
        link.ends(link.server)
        link.wait(MAX_HOLDBACK_S)
    assert link.outcome or (link.server.finished and link.caller.finished)


@pytest.mark.parametrize(
    ("request_", "response"),
    [
        (
            b"GET /ws HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
            b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
        ),
        (b"CONNECT db:5432 HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\n\r\n"),
    ],
)
def test_after_an_upgrade_nothing_is_read(request_: bytes, response: bytes) -> None:
    link = FakeLink(rule(path="/hit", status_code=503))
    link.caller_sends(request_ + HIT)
    link.server_sends(response + b"\x81\x00")
    assert (link.server_gets(), link.caller_gets()) == (request_ + HIT, response + b"\x81\x00")
    assert (link.counts.seen, link.counts.other_connections) == (1, 0)


@pytest.mark.parametrize("head", [b"HTTP/1.0 200 OK\r\n\r\n", b"HTTP/1.1 200 OK\r\n" + CHUNKED + b"FF\r\n"])
def test_a_stream_passes_as_it_comes(head: bytes) -> None:
    link = FakeLink()
    link.caller_sends(GET)
    for piece in (head, b"data: 1\n\n", b"data: 2\n\n"):
        link.server_sends(piece)
        assert link.caller_gets() == piece
    link.ends(link.server)
    assert link.caller.finished


@pytest.mark.parametrize(
    ("first", "kind"),
    [
        (b"\x16\x03\x01\x02\x00", "tls"),
        (b"*1\r\n$4\r\nPING\r\n", "other"),
        (b"GET /key\r\n", "other"),
        (b"\0\0\0\x08\x04\xd2\x16\x2f", "other"),
        (b"GET / HTTP/1.1\r\nA: " + b"a" * MAX_HEAD_BYTES, "other"),
    ],
    ids=["tls", "resp", "inline", "postgres", "long"],
)
def test_what_is_not_http_passes_at_once_and_counts_for_a_later_rule(first: bytes, kind: str) -> None:
    link = FakeLink()
    link.caller_sends(first)
    assert link.server_gets() == first
    link.apply(rule(status_code=503))
    assert getattr(link.counts, f"{kind}_connections") == 0
    link.caller_sends(GET)
    link.caller_sends(GET)
    assert link.server_gets() == GET + GET
    assert (
        getattr(link.counts, f"{kind}_connections") == getattr(link.rules.counts, f"{kind}_connections") == 1
    )


def test_a_server_may_speak_first_and_a_caller_may_send_one_letter() -> None:
    link = FakeLink()
    link.server_sends(b"220 mail\r\n")
    assert link.caller_gets() == b"220 mail\r\n"
    link = FakeLink()
    link.caller_sends(b"P")
    link.wait(MAX_HOLDBACK_S)
    assert link.server_gets() == b"P"


def test_an_answer_at_the_request_stage_hides_the_request_and_keeps_the_connection() -> None:
    link = FakeLink(rule(path="/hit", status_code=429, body='{"slow":1}', headers={"Retry-After": "3"}))
    link.caller_sends(POST + GET)
    assert link.server_gets() == GET
    assert link.caller_gets() == (
        b"HTTP/1.1 429 Too Many Requests\r\ncontent-type: application/json\r\ncontent-length: 10\r\n"
        b'Retry-After: 3\r\n\r\n{"slow":1}'
    )


def test_an_answer_to_head_has_no_body() -> None:
    link = FakeLink(rule(status_code=500, body="oops"))
    link.caller_sends(b"HEAD / HTTP/1.1\r\n\r\n")
    assert link.caller_gets().endswith(b"content-length: 4\r\n\r\n")


@pytest.mark.parametrize(
    "request_",
    [
        b"GET / HTTP/1.0\r\n\r\n",
        b"GET / HTTP/1.1\r\nConnection: close\r\n\r\n",
        b"PUT / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n",
    ],
)
def test_an_answer_closes_a_connection_that_cannot_go_on(request_: bytes) -> None:
    link = FakeLink(rule(status_code=503))
    link.caller_sends(request_ + GET)
    assert (link.caller_gets(), link.server_gets(), link.outcome) == (UNAVAILABLE_AND_CLOSE, b"", "close")


def test_at_the_response_stage_the_server_acts_and_only_then_is_the_request_affected() -> None:
    link = FakeLink(rule("response", path="/hit", status_code=503))
    link.caller_sends(POST + GET)
    assert (link.server_gets(), link.caller_gets(), link.counts.affected) == (POST + GET, b"", 0)
    link.server_sends(b"HTTP/1.1 201 Created\r\n" + CHUNKED + b"2\r\nid\r\n0\r\n\r\n" + OK)
    assert (link.caller_gets(), link.counts.affected, link.outcome) == (UNAVAILABLE + OK, 1, None)


def test_an_endless_response_is_spoiled_too() -> None:
    link = FakeLink(rule("response", status_code=503))
    link.caller_sends(GET)
    link.server_sends(b"HTTP/1.1 200 OK\r\n" + CHUNKED)
    link.wait(MAX_HOLDBACK_S)
    assert (link.caller_gets(), link.outcome) == (UNAVAILABLE_AND_CLOSE, "close")


@pytest.mark.parametrize(("stage", "seen_by_server"), [("request", GET), ("response", GET + HIT)])
def test_a_reset_follows_the_earlier_responses(stage: str, seen_by_server: bytes) -> None:
    link = FakeLink(rule(stage, path="/hit", reset=True))
    link.caller_sends(GET + HIT)
    assert link.outcome is None
    link.server_sends(OK + OK)
    assert (link.server_gets(), link.caller_gets(), link.outcome) == (seen_by_server, OK, "reset")


def test_the_delays_of_two_rules_add_up_at_each_stage() -> None:
    link = FakeLink(rule(delay_ms=100), rule(delay_ms=200), rule("response", delay_ms=400))
    link.caller_sends(POST)
    link.ends(link.caller)
    link.wait(0.29)
    assert (link.server_gets(), link.server.finished) == (b"", False)
    link.wait(0.02)
    assert (link.server_gets(), link.server.finished) == (POST, True)
    link.server_sends(OK)
    link.ends(link.server)
    link.wait(0.39)
    assert (link.caller_gets(), link.caller.finished) == (b"", False)
    link.wait(0.02)
    assert (link.caller_gets(), link.caller.finished) == (OK, True)
    assert [counts.affected for counts in link.rules.rule_counts()] == [1, 1, 1]


def test_a_rule_that_ends_releases_what_it_delays_and_spoils_nothing_more() -> None:
    link = FakeLink(rule(delay_ms=60_000, status_code=503), rule("response", reset=True))
    link.caller_sends(GET)
    link.apply()
    assert link.server_gets() == GET
    link.server_sends(OK)
    assert link.caller_gets() == OK


@pytest.mark.parametrize("farewell", [b"", b"HTTP/1.1 408 Request Timeout\r\n\r\n"])
def test_a_delay_may_outlast_the_servers_idle_timeout(farewell: bytes) -> None:
    link = FakeLink(rule(delay_ms=10_000))
    link.caller_sends(GET)
    link.server_sends(farewell)
    link.ends(link.server)
    link.wait(10)
    link.server_sends(OK)
    assert (link.reconnects, link.server_gets(), link.caller_gets()) == (1, GET, OK)


def test_a_connection_stays_usable_after_a_response_was_delayed_past_the_idle_timeout() -> None:
    link = FakeLink(rule("response", delay_ms=10_000))
    link.caller_sends(GET)
    link.server_sends(OK)
    link.ends(link.server)
    link.wait(10)
    assert (link.server_gets(), link.caller_gets(), link.caller.finished) == (GET, OK, False)
    link.caller_sends(POST)
    assert (link.reconnects, link.server_gets()) == (1, POST)


@pytest.mark.parametrize("answered", [False, True])
@pytest.mark.parametrize("broken", [False, True])
def test_a_callers_disconnect_is_delayed_as_long_as_its_request(broken: bool, answered: bool) -> None:
    link = FakeLink(rule(delay_ms=3000))
    link.caller_sends(POST)
    link.wait(1)
    link.ends(link.caller, broken=broken)
    link.wait(2)
    assert (link.server_gets(), link.server.finished, link.outcome) == (POST, False, None)
    if answered:
        link.server_sends(OK)
    else:
        link.wait(1)
    assert (link.server.finished, link.outcome) == ((False, "reset") if broken else (True, None))


def test_a_server_that_the_relay_kept_idle_closes_a_busy_callers_connection_only_once_it_rests() -> None:
    link = FakeLink(rule(status_code=503))
    link.caller_sends(GET)
    link.ends(link.server)
    link.caller_sends(GET)
    assert (link.caller_gets(), link.caller.finished) == (UNAVAILABLE * 2, False)
    link.wait(MAX_HOLDBACK_S)
    assert link.caller.finished


@pytest.mark.parametrize("size", [1, 1000])
def test_a_chunked_request_is_patched_after_the_relay_has_asked_for_it(size: int) -> None:
    link = FakeLink(rule(path="/hit", patch='{"a":null,"c":3}'))
    link.caller_sends(b"POST /hit HTTP/1.1\r\nExpect: 100-continue\r\n" + CHUNKED)
    assert link.caller_gets() == CONTINUE
    for piece in pieces(b'7\r\n{"a":1,\r\n6\r\n"b":2}\r\n0\r\n\r\n' + GET, [size]):
        link.caller_sends(piece)
    assert link.server_gets() == b'POST /hit HTTP/1.1\r\ncontent-length: 13\r\n\r\n{"b":2,"c":3}' + GET


def test_bodies_and_headers_are_replaced_in_both_directions() -> None:
    link = FakeLink(rule(body="in", headers={"X-A": "1"}), rule("response", body="", headers={"x-b": "2"}))
    link.caller_sends(POST)
    link.server_sends(json_response(b"old", b"X-B: 1\r\nContent-Encoding: br\r\n"))
    assert link.server_gets() == b"POST /hit HTTP/1.1\r\ncontent-length: 2\r\nX-A: 1\r\n\r\nin"
    assert link.caller_gets() == b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nx-b: 2\r\n\r\n"


def test_a_compressed_response_is_patched() -> None:
    link = FakeLink(rule("response", patch='{"price":0}'))
    link.caller_sends(GET)
    link.server_sends(json_response(gzip.compress(b'{"price":5,"id":1}'), b"Content-Encoding: gzip\r\n"))
    head, _, body = link.caller_gets().partition(b"\r\n\r\n")
    assert (head, json.loads(body)) == (b"HTTP/1.1 200 OK\r\ncontent-length: 18", {"price": 0, "id": 1})


@pytest.mark.parametrize(
    ("response", "reason"),
    [
        (OK, "notJson"),
        (json_response(b'{"a": 1}'), "unchanged"),
        (json_response(b"{}", b"Content-Encoding: br\r\n"), "encoding"),
        (json_response(b" " * MAX_PATCHED_BODY + b"{}"), "tooLong"),
        (json_response(gzip.compress(bytes(2 * MAX_PATCHED_BODY)), b"Content-Encoding: gzip\r\n"), "tooLong"),
        (b"HTTP/1.1 200 OK\r\n" + CHUNKED + b"1\r\n{\r\n", "tooLong"),
        (b"HTTP/1.1 204 No Content\r\n\r\n", "noBody"),
    ],
    ids=["text", "unchanged", "brotli", "long", "bomb", "endless", "empty"],
)
def test_what_cannot_be_patched_passes_and_is_not_affected(response: bytes, reason: str) -> None:
    link = FakeLink(rule("response", patch='{"a":1}'))
    link.caller_sends(GET)
    link.server_sends(response)
    link.wait(MAX_HOLDBACK_S)
    assert link.caller_gets() == response
    assert (link.counts.affected, link.counts.skipped) == (0, {reason: 1})


def test_a_grpc_status_leaves_other_requests_alone() -> None:
    link = FakeLink(rule(grpc_status=14, body="down"))
    link.caller_sends(POST)
    assert (link.server_gets(), link.counts.affected, link.counts.skipped) == (POST, 0, {"notGrpc": 1})


def test_a_caller_that_never_reads_its_answers_is_no_longer_read() -> None:
    link = FakeLink(rule(status_code=503, body="x" * 10_000))
    link.caller_sends(GET * 100)
    assert len(link.caller.outbox) < 2 * BUFFER_BYTES
    assert link.caller.inbox
    assert link.caller_gets().count(b"HTTP/1.1 503") == 100


def test_draining_closes_after_the_last_pipelined_response_and_says_so() -> None:
    link = FakeLink()
    link.caller_sends(GET + GET)
    link.draining = True
    link.server_sends(OK + OK)
    assert link.caller_gets() == OK + OK.replace(b"\r\n\r\n", b"\r\nConnection: close\r\n\r\n")
    assert link.outcome == "close"


@pytest.mark.parametrize("broken", [False, True])
def test_a_response_that_ends_with_its_connection_is_patched_unless_that_was_reset(broken: bool) -> None:
    link = FakeLink(rule("response", patch='{"a":2}'))
    link.caller_sends(HIT)
    link.server_sends(b'HTTP/1.1 200 OK\r\n\r\n{"a":1}')
    link.ends(link.server, broken=broken)
    assert link.caller_gets().endswith(b'{"a":1}' if broken else b'{"a":2}')
    assert link.counts.affected == (0 if broken else 1)


def test_an_injected_answer_tells_an_http_10_caller_that_its_connection_stays_open() -> None:
    link = FakeLink(rule(status_code=503))
    link.caller_sends(b"GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
    assert (link.caller_gets(), link.outcome) == (UNAVAILABLE[:-2] + b"Connection: keep-alive\r\n\r\n", None)
