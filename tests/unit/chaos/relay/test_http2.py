"""HTTP/2 through the relay, between two peers of the library h2, which reject any breach of the protocol."""

import random
from collections import defaultdict
from dataclasses import dataclass, field

import hpack
import pytest
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.settings import SettingCodes
from hyperframe.frame import ContinuationFrame, Frame, GoAwayFrame, HeadersFrame, RstStreamFrame
from hypothesis import given
from hypothesis import strategies as st

from faultlab_chaos.contract.http import HttpRule
from faultlab_chaos.relay.http2 import session
from faultlab_chaos.relay.http2.headers import Decoder, encode
from faultlab_chaos.relay.http2.leg import MAX_STREAM_ID, PREFACE, STREAM_WINDOW, Code
from faultlab_chaos.relay.link import MAX_HOLDBACK_S

from tests.support.budget import budget, seeds
from tests.unit.chaos.relay.fake_link import FakeLink, rule

OK = [(":status", "200")]
GRPC = [("content-type", "application/grpc")]


@dataclass
class Received:
    heads: list[dict[str, str]] = field(default_factory=list)
    data: bytes = b""
    ended: bool = False
    reset: int | None = None


class Peer:
    def __init__(self, *, client: bool) -> None:
        self.h2 = H2Connection(H2Configuration(client_side=client, header_encoding="utf-8"))
        self.streams: dict[int, Received] = defaultdict(Received)
        self.events: list[events.Event] = []
        self.reads = True
        self._unsent: dict[int, tuple[bytes, list[tuple[str, str]] | None]] = {}

    def send_body(self, number: int, data: bytes, trailers: list[tuple[str, str]] | None = None) -> None:
        """Sends the body as flow control allows, and ends the stream."""
        self._unsent[number] = (data, trailers)

    def output(self) -> bytes:
        for number, (data, trailers) in list(self._unsent.items()):
            del self._unsent[number]
            if self.streams[number].reset is not None:
                continue
            while data and (room := min(self.h2.local_flow_control_window(number), 16_000)) > 0:
                self.h2.send_data(number, data[:room])
                data = data[room:]
            if data:
                self._unsent[number] = (data, trailers)
            elif trailers:
                self.h2.send_headers(number, trailers, end_stream=True)
            else:
                self.h2.end_stream(number)
        return self.h2.data_to_send()

    def receive(self, data: bytes) -> None:
        for event in self.h2.receive_data(data):
            self.events.append(event)
            if isinstance(event, events.DataReceived):
                self.streams[event.stream_id].data += event.data
                if self.reads:
                    self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            elif isinstance(event, events.StreamEnded):
                self.streams[event.stream_id].ended = True
            elif isinstance(event, events.StreamReset):
                self.streams[event.stream_id].reset = event.error_code
            elif hasattr(event, "headers"):
                self.streams[event.stream_id].heads.append(dict(event.headers))

    def saw(self, kind: type) -> bool:
        return any(isinstance(event, kind) for event in self.events)


class Pair:
    def __init__(self, *rules: HttpRule, piece: int = 1 << 16) -> None:
        self.link = FakeLink(*rules)
        self.caller, self.server = Peer(client=True), Peer(client=False)
        self._piece = piece
        self.server.h2.initiate_connection()
        self.caller.h2.initiate_connection()
        self.settle()

    def settle(self) -> None:
        link = self.link
        while True:
            up, down = self.caller.output(), self.server.output()
            for data, send in ((down, link.server_sends), (up, link.caller_sends)):
                for start in range(0, len(data), self._piece):
                    send(data[start : start + self._piece])
            for_server, for_caller = link.server_gets(), link.caller_gets()
            self.server.receive(for_server)
            self.caller.receive(for_caller)
            if not (up or down or for_server or for_caller):
                return

    def wait(self, seconds: float) -> None:
        self.link.wait(seconds)
        self.settle()

    def request(
        self, path: str = "/hit", body: bytes | None = b"", headers: list[tuple[str, str]] | None = None
    ) -> Received:
        """Without a body, the request stays open."""
        number = self.caller.h2.get_next_available_stream_id()
        head = [(":method", "POST"), (":scheme", "http"), (":authority", "shop"), (":path", path)]
        self.caller.h2.send_headers(number, head + (headers or []))
        if body is not None:
            self.caller.send_body(number, body)
        self.settle()
        return self.caller.streams[number]

    def respond(self, number: int, body: bytes = b"", trailers: list[tuple[str, str]] | None = None) -> None:
        self.server.h2.send_headers(number, OK)
        self.server.send_body(number, body, trailers)
        self.settle()

    def cancel(self, number: int) -> None:
        self.caller.h2.reset_stream(number, Code.CANCEL)
        self.settle()

    def ping_reaches_server(self) -> bool:
        """Sends a ping from the caller, and checks that it is acknowledged."""
        self.caller.events.clear()
        self.server.events.clear()
        self.caller.h2.ping(b"12345678")
        self.settle()
        assert self.caller.saw(events.PingAckReceived)
        return self.server.saw(events.PingReceived)

    def accept_reconnection(self) -> None:
        self.server = Peer(client=False)
        self.server.h2.initiate_connection()
        self.settle()

    def arrived(self) -> list[str]:
        return [stream.heads[0][":path"] for stream in self.server.streams.values() if stream.heads]


def frames(data: bytes) -> list[Frame]:
    """h2 takes no frame after a GOAWAY, so tests of that read the frames themselves."""
    result = []
    while data:
        frame, length = Frame.parse_frame_header(memoryview(data[:9]))
        frame.parse_body(memoryview(data[9 : 9 + length]))
        result.append(frame)
        data = data[9 + length :]
    return result


@pytest.mark.slow
@pytest.mark.parametrize("piece", [1, 7, 1 << 16])
def test_heads_bodies_and_trailers_pass_however_the_bytes_are_split(piece: int) -> None:
    pair = Pair(piece=piece)
    response = pair.request(body=b"question", headers=[("x-long", "~" * (20_000 if piece > 1 else 9))])
    pair.server.h2.send_headers(1, [(":status", "103")])
    pair.server.h2.send_headers(1, OK)
    pair.server.h2.send_data(1, b"an", pad_length=9)
    pair.server.send_body(1, b"swer", [("grpc-status", "0")])
    pair.settle()
    request = pair.server.streams[1]
    assert (set(request.heads[0]["x-long"]), request.data, request.ended) == ({"~"}, b"question", True)
    heads = [{":status": "103"}, {":status": "200"}, {"grpc-status": "0"}]
    assert response == Received(heads, b"answer", ended=True)
    assert (pair.link.session.is_idle(), pair.link.session.buffered) == (True, 0)


@pytest.mark.seeds
@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(4))
def test_concurrent_calls_under_random_rules_and_windows_each_get_their_own_result(seed: int) -> None:
    chance = random.Random(seed)
    rules = [rule(stage, percent=40, delay_ms=50, jitter_ms=50) for stage in ("request", "response")]
    rules += [
        rule(stage, percent=15, status_code=503, body="n" * 30_000) for stage in ("request", "response")
    ]
    pair = Pair(*rules, piece=chance.choice([1000, 50_000]))
    for peer in (pair.caller, pair.server):
        window, table = chance.choice([3000, 65_535, 1 << 20]), chance.choice([0, 100, 8192])
        peer.h2.update_settings(
            {SettingCodes.INITIAL_WINDOW_SIZE: window, SettingCodes.HEADER_TABLE_SIZE: table}
        )
    pair.settle()
    calls, answered = [], set()
    for turn in range(40):
        if turn < 20:
            body = chance.randbytes(chance.choice([0, 10, 70_000, 300_000]))
            calls.append((body, pair.request(f"/{turn}", body)))
        pair.wait(0.02)
        for number, request in list(pair.server.streams.items()):
            if request.ended and number not in answered:
                answered.add(number)
                pair.respond(number, request.data[::-1], [("done", "yes")])
    spoiled = 0
    for body, response in calls:
        spoiled += response.heads[0][":status"] == "503"
        assert response.data == (b"n" * 30_000 if response.heads[0][":status"] == "503" else body[::-1])
        assert (response.ended, response.reset) == (True, None)
    assert spoiled == sum(counts.affected for counts in pair.link.rules.rule_counts()[2:])
    assert (pair.link.session.is_idle(), pair.link.session.buffered) == (True, 0)


def test_a_delayed_upload_is_bounded_and_later_calls_overtake_it() -> None:
    pair = Pair(rule(path="/hit", delay_ms=100))
    pair.request("/hit", bytes(2 * STREAM_WINDOW))
    pair.request("/other", b"x")
    assert (pair.arrived(), pair.server.streams[1].data) == (["/other"], b"x")
    assert pair.link.session.buffered < STREAM_WINDOW + 4096
    pair.wait(0.11)
    assert (pair.arrived(), len(pair.server.streams[3].data)) == (["/other", "/hit"], 2 * STREAM_WINDOW)


def test_a_caller_that_does_not_read_slows_the_server_down() -> None:
    pair = Pair()
    pair.caller.reads = False
    pair.request()
    pair.respond(1, bytes(4 * STREAM_WINDOW))
    assert 0 < pair.link.session.buffered < STREAM_WINDOW + 4096


def test_a_grpc_status_is_answered_without_the_server() -> None:
    pair = Pair(rule(grpc_status=14, body="größe 100%", headers={"Grpc-Retry-Pushback-Ms": "5"}))
    response = pair.request(body=b"message", headers=GRPC)
    trailers = {
        "grpc-status": "14",
        "grpc-message": "gr%C3%B6%C3%9Fe%20100%25",
        "grpc-retry-pushback-ms": "5",
    }
    assert response == Received([dict(OK + GRPC) | trailers], ended=True)
    assert pair.arrived() == []


def test_a_grpc_response_is_spoiled_once_a_message_shows_that_the_server_acted() -> None:
    pair = Pair(rule("response", grpc_status=14))
    response = pair.request(headers=GRPC)
    pair.server.h2.send_headers(1, OK + GRPC)
    pair.settle()
    assert (response, pair.link.counts.affected) == (Received(), 0)
    pair.server.h2.send_data(1, b"message")
    pair.settle()
    assert response == Received([dict(OK + GRPC) | {"grpc-status": "14"}], ended=True)
    assert (pair.server.streams[1].reset, pair.link.counts.affected) == (Code.CANCEL, 1)


def test_a_stream_whose_client_waits_for_headers_gets_them_and_then_the_fault_as_trailers() -> None:
    pair = Pair(rule("response", status_code=503))
    response = pair.request(body=None, headers=GRPC)
    pair.server.h2.send_headers(1, OK + GRPC)
    pair.settle()
    pair.wait(MAX_HOLDBACK_S)
    pair.server.h2.send_data(1, b"message")
    pair.settle()
    assert response == Received([dict(OK + GRPC), {"grpc-status": "14"}], ended=True)


def test_a_call_is_over_when_its_response_is_spoiled_while_its_upload_is_stuck() -> None:
    pair = Pair(rule("response", status_code=503))
    pair.server.reads = False
    response = pair.request(body=bytes(100_000))
    pair.respond(1)
    assert (response.heads[0][":status"], pair.link.session.is_idle()) == ("503", True)


def test_the_same_compressed_bytes_mean_other_headers_once_the_table_has_changed() -> None:
    encoder, decoder = hpack.Encoder(), Decoder()
    for value in (b"a", b"a", b"a", b"b", b"b", b"a"):
        assert decoder.decode(encoder.encode([(b"x", value)])) == [(b"x", value)]


@pytest.mark.parametrize("length", [0, 126, 127, 128, 20_000])
def test_hpack_reads_the_headers_that_the_relay_writes(length: int) -> None:
    headers = [(b"x", b"v" * length), hpack.NeverIndexedHeaderTuple(b"cookie", b"1")]
    decoded = hpack.Decoder().decode(encode(headers), raw=True)
    assert (decoded, [header.indexable for header in decoded]) == (headers, [True, False])


def test_a_reset_ends_only_its_stream() -> None:
    pair = Pair(rule("response", path="/hit", reset=True))
    hit, other = pair.request("/hit"), pair.request("/other")
    pair.respond(1, b"lost")
    pair.respond(3, b"fine")
    assert (hit, other.data, pair.link.outcome) == (Received(reset=Code.INTERNAL_ERROR), b"fine", None)


def test_a_body_longer_than_the_window_is_patched_and_a_response_replaced() -> None:
    pair = Pair(rule(patch='{"pad":null}'), rule("response", body="new"))
    response = pair.request(body=b'{"id":1,"pad":"%s"}' % (b"x" * STREAM_WINDOW))
    assert (pair.server.streams[1].data, pair.server.streams[1].heads[0]["content-length"]) == (
        b'{"id":1}',
        "8",
    )
    pair.respond(1, b"the old body")
    assert response == Received([{":status": "200", "content-length": "3"}], b"new", ended=True)


def test_resets_of_either_peer_arrive_with_their_codes() -> None:
    pair = Pair()
    _, refused = pair.request(body=None), pair.request(body=None)
    pair.caller.h2.reset_stream(1, Code.CANCEL)
    pair.server.h2.reset_stream(3, Code.REFUSED_STREAM)
    pair.settle()
    assert (pair.server.streams[1].reset, refused.reset) == (Code.CANCEL, Code.REFUSED_STREAM)
    assert pair.link.session.is_idle()


def test_a_server_that_answers_early_and_stops_the_upload_is_heard_out() -> None:
    pair = Pair()
    response = pair.request(body=None)
    pair.server.h2.send_headers(1, OK)
    pair.server.h2.send_data(1, b"enough", end_stream=True)
    pair.server.h2.reset_stream(1, Code.NO_ERROR)
    pair.settle()
    assert response == Received([dict(OK)], b"enough", ended=True, reset=Code.NO_ERROR)


@pytest.mark.parametrize("body", [b"pay", None], ids=["unary", "stream"])
@pytest.mark.parametrize("timeout_s", [2, 3, 4])
def test_a_cancellation_is_delayed_as_long_as_its_request(timeout_s: int, body: bytes | None) -> None:
    pair = Pair(rule(delay_ms=3000))
    pair.request(body=body)
    for second in range(1, timeout_s + 3):
        pair.wait(1)
        if second == timeout_s:
            pair.cancel(1)
    request = pair.server.streams[1]
    assert (pair.arrived(), request.data, request.reset) == (["/hit"], body or b"", None)
    pair.wait(1)
    assert (request.reset, pair.link.session.is_idle(), pair.link.session.buffered) == (Code.CANCEL, True, 0)


def test_the_response_to_a_cancelled_call_is_discarded() -> None:
    pair = Pair(rule(delay_ms=3000))
    pair.request()
    pair.wait(1)
    pair.cancel(1)
    pair.wait(2)
    pair.server.h2.send_headers(1, OK)
    pair.server.send_body(1, b"paid")
    pair.link.server_sends(pair.server.output())
    assert (pair.link.caller_gets(), pair.link.session.is_idle()) == (b"", True)


def test_after_the_heal_the_server_has_time_to_act_on_a_cancelled_call() -> None:
    pair = Pair(rule(delay_ms=60_000))
    pair.request()
    pair.wait(10)
    pair.cancel(1)
    pair.link.apply()
    pair.settle()
    assert (pair.arrived(), pair.server.streams[1].reset) == (["/hit"], None)
    pair.wait(MAX_HOLDBACK_S)
    assert pair.server.streams[1].reset == Code.CANCEL


@pytest.mark.parametrize("broken", [False, True])
def test_a_delayed_call_outlives_its_callers_connection(broken: bool) -> None:
    pair = Pair(rule(path="/hit", delay_ms=3000))
    pair.request("/watch")
    pair.request("/hit")
    pair.wait(1)
    pair.link.caller_sends(GoAwayFrame(0).serialize())
    pair.link.ends(pair.link.caller, broken=broken)
    pair.wait(2)
    assert (pair.arrived(), pair.link.server.finished) == (["/watch", "/hit"], False)
    assert (pair.server.streams[1].reset, pair.server.streams[3].reset) == (Code.CANCEL, None)
    pair.wait(1)
    assert pair.link.server.finished


def test_cancelled_calls_do_not_exceed_the_servers_limit_on_streams() -> None:
    pair = Pair(rule(path="/hit", delay_ms=3000))
    pair.server.h2.update_settings({SettingCodes.MAX_CONCURRENT_STREAMS: 1})
    pair.request("/hit")
    pair.wait(1)
    pair.cancel(1)
    pair.wait(2)
    pair.request("/other")
    assert pair.arrived() == ["/hit"]
    pair.respond(1)
    assert pair.arrived() == ["/hit", "/other"]


@pytest.mark.parametrize(("bound", "value"), [("MAX_CANCELLED_CALLS", 1), ("MAX_CANCELLED_BYTES", 15_000)])
def test_cancelled_calls_beyond_a_bound_are_dropped(
    monkeypatch: pytest.MonkeyPatch, bound: str, value: int
) -> None:
    pair = Pair(rule(delay_ms=3000))
    monkeypatch.setattr(session, bound, value)
    monkeypatch.setattr(session, "MAX_STREAMS", 1)
    for number in (1, 3):
        assert pair.request(f"/{number}", bytes(10_000)).reset is None
        pair.cancel(number)
    pair.wait(3)
    assert pair.arrived() == ["/1"]


@pytest.mark.parametrize(
    "fault", [rule("response", path="/hit", delay_ms=1000), rule(path="/hit", status_code=503, body="down")]
)
def test_the_relay_answers_the_ping_that_its_own_data_provoked(fault: HttpRule) -> None:
    pair = Pair(fault)
    pair.request("/watch")
    response = pair.request("/hit")
    if fault.stage == "response":
        pair.respond(3, b"late")
        assert pair.ping_reaches_server()
        pair.wait(1)
    assert response.data
    assert [pair.ping_reaches_server(), pair.ping_reaches_server()] == [False, True]
    pair.wait(MAX_HOLDBACK_S)
    pair.respond(1, b"news")
    assert pair.ping_reaches_server()


def test_the_relay_answers_keepalives_while_the_server_knows_of_no_call() -> None:
    pair = Pair(rule(delay_ms=1000))
    pair.request()
    assert not pair.ping_reaches_server()
    pair.wait(1)
    assert pair.ping_reaches_server()


@pytest.mark.parametrize(
    "goaway", [None, GoAwayFrame(0), GoAwayFrame(0, MAX_STREAM_ID), GoAwayFrame(0, 0, Code.INTERNAL_ERROR)]
)
def test_a_delay_may_outlast_the_servers_idle_timeout(goaway: GoAwayFrame | None) -> None:
    pair = Pair(rule(delay_ms=6000))
    response = pair.request(body=b"pay")
    for _ in range(2):
        pair.wait(2)
        if goaway is None:
            pair.link.ends(pair.link.server)
        else:
            pair.link.server_sends(goaway.serialize())
        pair.accept_reconnection()
    pair.wait(2)
    pair.respond(1, b"paid")
    assert (pair.server.streams[1].data, response.data, pair.link.reconnects) == (b"pay", b"paid", 2)
    assert not pair.caller.saw(events.ConnectionTerminated)


def test_a_delayed_response_and_unanswered_pings_survive_a_reconnection() -> None:
    pair = Pair(rule("response", path="/hit", delay_ms=6000))
    delayed = pair.request("/hit")
    pair.caller.h2.ping(b"caller's")
    pair.link.caller_sends(pair.caller.output())
    pair.link.server_gets()
    pair.respond(1, b"old")
    pair.server.h2.ping(b"server's")
    pair.link.server_sends(pair.server.output() + GoAwayFrame(0, 1).serialize())
    pair.accept_reconnection()
    assert (pair.caller.saw(events.PingAckReceived), pair.server.saw(events.PingAckReceived)) == (True, False)
    later = pair.request("/other")
    pair.wait(6)
    pair.respond(1, b"new")
    assert (delayed.data, later.data, pair.link.session.buffered) == (b"old", b"new", 0)


def test_a_delayed_response_arrives_although_the_reconnection_fails() -> None:
    pair = Pair(rule("response", delay_ms=1000))
    pair.request()
    pair.respond(1, b"last")
    pair.link.ends(pair.link.server)
    pair.link.ends(pair.link.server, broken=True)
    assert pair.link.outcome is None
    pair.link.wait(1)
    assert (frames(pair.link.caller_gets())[-1].data, pair.link.outcome) == (b"last", "close")


def test_a_keepalive_detects_a_server_that_hangs_during_a_reconnection() -> None:
    pair = Pair(rule(delay_ms=1000))
    pair.request()
    pair.link.ends(pair.link.server)
    pair.link.wait(1)
    pair.caller.h2.ping(b"12345678")
    pair.link.caller_sends(pair.caller.output())
    assert (pair.link.caller_gets(), pair.link.outcome) == (b"", None)


def test_an_idle_timeout_is_hidden_only_while_the_relay_answers_for_the_server() -> None:
    pair = Pair(rule(status_code=503))
    pair.request()
    pair.link.ends(pair.link.server)
    assert pair.link.outcome is None
    pair.accept_reconnection()
    pair.wait(MAX_HOLDBACK_S)
    pair.link.ends(pair.link.server)
    assert pair.link.outcome == "close"


@pytest.mark.parametrize("still_listens", [False, True])
def test_delayed_calls_are_refused_if_the_server_is_shutting_down(still_listens: bool) -> None:
    pair = Pair(rule(delay_ms=6000))
    pair.request()
    pair.link.server_sends(GoAwayFrame(0).serialize())
    if still_listens:
        pair.accept_reconnection()
        pair.link.server_sends(GoAwayFrame(0).serialize())
    else:
        pair.link.wait(6)
        pair.link.ends(pair.link.server, broken=True)
    goaway, reset = frames(pair.link.caller_gets())
    assert (type(goaway), reset.error_code, pair.link.reconnects) == (GoAwayFrame, Code.REFUSED_STREAM, 1)


def test_a_rule_that_ends_releases_the_calls_that_it_delays() -> None:
    pair = Pair(rule(delay_ms=60_000))
    pair.request()
    pair.link.apply()
    pair.settle()
    assert pair.arrived() == ["/hit"]


def test_only_the_server_answers_a_ping_and_its_limit_on_streams_reaches_the_caller() -> None:
    pair = Pair()
    pair.caller.h2.ping(b"12345678")
    pair.link.caller_sends(pair.caller.output())
    assert pair.link.caller_gets() == b""
    pair.server.h2.update_settings({SettingCodes.MAX_CONCURRENT_STREAMS: 7})
    pair.settle()
    assert pair.caller.saw(events.PingAckReceived)
    assert pair.caller.h2.remote_settings.max_concurrent_streams == 7


def test_a_servers_goaway_refuses_exactly_the_calls_that_it_did_not_take() -> None:
    pair = Pair(rule(path="/hit", delay_ms=100))
    for path in ("/hit", "/taken", "/not-taken"):
        pair.request(path)
    pair.link.server_sends(GoAwayFrame(0, last_stream_id=1).serialize())
    goaway, *resets = frames(pair.link.caller_gets())
    assert (type(goaway), goaway.last_stream_id) == (GoAwayFrame, 5)
    assert [(type(reset), reset.stream_id, reset.error_code) for reset in resets] == [
        (RstStreamFrame, 1, Code.REFUSED_STREAM),
        (RstStreamFrame, 5, Code.REFUSED_STREAM),
    ]


def test_draining_warns_the_caller_and_serves_the_calls_under_way() -> None:
    pair = Pair()
    pair.request()
    pair.link.draining = True
    pair.link.step()
    assert [frame.last_stream_id for frame in frames(pair.link.caller_gets())] == [MAX_STREAM_ID]
    assert not pair.link.session.is_idle()
    pair.respond(1)
    assert pair.link.session.is_idle()


@pytest.mark.parametrize(("broken", "outcome"), [(False, "close"), (True, "reset")])
def test_a_servers_end_follows_the_responses_that_are_delayed(broken: bool, outcome: str) -> None:
    pair = Pair(rule("response", delay_ms=100))
    response = pair.request()
    pair.request("/unanswered")
    pair.respond(1, b"last")
    pair.link.ends(pair.link.server, broken=broken)
    assert pair.link.outcome is None
    pair.wait(0.11)
    assert (response.data, pair.link.outcome) == (b"last", outcome)


def test_a_server_without_http2_gives_its_own_answer() -> None:
    link = FakeLink()
    link.caller_sends(PREFACE)
    link.server_sends(complaint := b"HTTP/1.1 505 Version Not Supported\r\n\r\n")
    assert link.caller_gets() == complaint


def test_requests_after_an_upgrade_from_http1_meet_the_rules() -> None:
    pair = Pair()
    link = pair.link = FakeLink(rule(path="/hit", status_code=503))
    pair.caller, pair.server = Peer(client=True), Peer(client=False)
    settings = pair.caller.h2.initiate_upgrade_connection()
    link.caller_sends(b"GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
    link.server_gets()
    pair.server.h2.initiate_upgrade_connection(settings)
    link.server_sends(switch := b"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
    assert link.caller_gets() == switch
    pair.respond(1, b"first")
    assert pair.caller.streams[1].data == b"first"
    assert pair.request("/hit").heads[0][":status"] == "503"


def test_a_stream_beyond_the_bound_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    pair = Pair()
    monkeypatch.setattr(session, "MAX_STREAMS", 2)
    assert [pair.request().reset for _ in range(3)] == [None, None, Code.REFUSED_STREAM]
    assert pair.link.rules.counts.refused_streams == 1


def test_endless_headers_end_the_connection() -> None:
    pair = Pair()
    more = ContinuationFrame(1, bytes(16_000)).serialize()
    pair.link.caller_sends(HeadersFrame(1).serialize() + more * 10)
    assert frames(pair.link.caller_gets())[-1].error_code == Code.ENHANCE_YOUR_CALM
    assert (pair.link.outcome, pair.link.rules.counts.refused_connections) == ("close", 1)


_BLOCKS = [b"\x83\x86\x84", b"\x88", b"\x08\x03100", b"\x83\x84\x0f\x10\x10application/grpc", b""]
_FRAMES = st.builds(
    lambda kind, flags, number, payload: (
        len(payload).to_bytes(3, "big") + bytes([kind, flags]) + number.to_bytes(4, "big") + payload
    ),
    st.sampled_from([0, 1]) | st.integers(0, 11),
    st.sampled_from([0, 1, 4, 5]) | st.integers(0, 255),
    st.sampled_from([1, 3, 5, 0, 2]),
    st.sampled_from([*_BLOCKS, bytes(4), b"\0\0\0\x08", bytes(8), b"\0\x04\0\0\0\0"])
    | st.binary(max_size=12),
)
_EFFECTS = [{}, {"status_code": 503, "body": "x"}, {"grpc_status": 1}, {"reset": True}, {"patch": "{}"}]


@pytest.mark.slow
@budget(200)
@given(
    st.lists(st.tuples(st.sampled_from(["caller", "server"]), _FRAMES), max_size=12),
    st.sampled_from(["request", "response"]),
    st.sampled_from(_EFFECTS),
)
def test_arbitrary_frames_neither_crash_the_session_nor_leave_anything_behind(
    sent: list[tuple[str, bytes]], stage: str, effects: dict[str, object]
) -> None:
    pair = Pair(rule(stage, percent=80, delay_ms=5, **effects))
    link = pair.link
    pair.request(body=None)
    pair.wait(0.01)
    for sender, frame in sent:
        (link.caller_sends if sender == "caller" else link.server_sends)(frame)
        link.wait(0.003)
    link.ends(link.caller)
    link.ends(link.server)
    if link.reconnects:
        link.ends(link.server)
    assert link.outcome == "close"
    frames(link.caller_gets())
    frames(link.server_gets())


@pytest.mark.parametrize("silence_s", [0, MAX_HOLDBACK_S], ids=["with its headers", "after its headers"])
def test_a_delayed_grpc_message_arrives_whole(silence_s: float) -> None:
    pair = Pair(rule("response", delay_ms=100, headers={"x-fault": "yes"}))
    response = pair.request(headers=GRPC)
    pair.server.h2.send_headers(1, OK + GRPC)
    pair.settle()
    pair.wait(silence_s)
    pair.server.send_body(1, b"message", [("grpc-status", "0")])
    pair.settle()
    assert not response.data
    pair.wait(0.2)
    heads = [dict(OK + GRPC) | {"x-fault": "yes"}, {"grpc-status": "0"}]
    assert response == Received(heads, b"message", ended=True)


@pytest.mark.parametrize("path", ["/hit", "/other"])
def test_a_servers_reset_after_its_headers_reaches_the_caller_and_is_not_the_faults(path: str) -> None:
    pair = Pair(rule("response", path="/hit", grpc_status=14))
    response = pair.request(path, headers=GRPC)
    pair.server.h2.send_headers(1, OK + GRPC)
    pair.settle()
    pair.server.h2.reset_stream(1, Code.ENHANCE_YOUR_CALM)
    pair.settle()
    assert (response.reset, pair.link.counts.affected) == (Code.ENHANCE_YOUR_CALM, 0)


def test_a_body_that_waits_for_100_continue_is_asked_for_and_patched() -> None:
    pair = Pair(rule(patch='{"a":2}'))
    assert pair.request(body=None, headers=[("expect", "100-continue")]).heads == [{":status": "100"}]
    pair.caller.send_body(1, b'{"a":1}')
    pair.settle()
    assert pair.server.streams[1].data == b'{"a":2}'


def test_an_injected_body_waits_for_the_callers_window() -> None:
    pair = Pair(rule(status_code=503, body="later"))
    pair.caller.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 0})
    pair.settle()
    response = pair.request()
    assert not response.data
    pair.caller.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 100})
    pair.settle()
    assert (response.data, response.ended) == (b"later", True)
