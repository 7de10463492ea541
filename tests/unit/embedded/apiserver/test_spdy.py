"""SPDY/3.1 as Kubernetes' clients speak it."""

import struct
import zlib

import pytest

from faultlab_embedded.remote import spdy
from faultlab_embedded.remote.spdy import Codec, Data, GoAway, Ping, Reset, SpdyError, StreamOpened


def test_header_compression_begins_with_the_dictionary_of_the_draft() -> None:
    assert zlib.adler32(spdy.DICTIONARY) == 0xE3C6A7C2


def test_frames_are_read_wherever_the_stream_was_cut() -> None:
    client = Codec()
    sent = [
        client.open(1, {"streamtype": "error", "port": "80"}),
        client.open(3, {"streamtype": "data", "port": "80"}),
        spdy.encode_data(3, b"hello"),
        spdy.encode_data(1, b"", last=True),
        spdy.encode_ping(7),
        spdy.encode_reset(3),
        spdy.encode_go_away(),
    ]
    frames = [
        StreamOpened(1, {"streamtype": "error", "port": "80"}, last=False),
        StreamOpened(3, {"streamtype": "data", "port": "80"}, last=False),
        Data(3, b"hello", last=False),
        Data(1, b"", last=True),
        Ping(7),
        Reset(3),
        GoAway(),
    ]
    stream = b"".join(sent)
    for size in (1, 7, len(stream)):
        server = Codec()
        pieces = [stream[at : at + size] for at in range(0, len(stream), size)]
        assert [frame for piece in pieces for frame in server.feed(piece)] == frames


def test_what_is_unknown_is_passed_over() -> None:
    settings = struct.pack(">III", 1 << 31 | 3 << 16 | 4, 4, 0)
    assert list(Codec().feed(settings + spdy.encode_ping(1))) == [Ping(1)]


@pytest.mark.parametrize(
    ("sent", "says"),
    [
        (struct.pack(">II", 1, spdy.MAX_FRAME_BYTES + 1), "at most"),
        (b"GET / HTTP/1.1\r\n\r\n", "at most"),
        (struct.pack(">III", 1 << 31 | 2 << 16 | 6, 4, 1), "version 2"),
        (struct.pack(">III", 1 << 31 | 3 << 16 | 1, 4, 1), "cut short"),
        (struct.pack(">IIIIH", 1 << 31 | 3 << 16 | 1, 14, 1, 0, 0) + b"junk", "headers that cannot be read"),
        (Codec().open(1, {"a": "x" * 2 * spdy.MAX_HEADER_BYTES}), "headers of more than"),
    ],
)
def test_what_makes_no_sense_or_is_too_much_ends_it(sent: bytes, says: str) -> None:
    with pytest.raises(SpdyError, match=says):
        list(Codec().feed(sent))
