"""What one node takes from another: requests that a node of this version makes, and nothing else."""

import msgspec
import pytest

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.sharding.placement.intervals import EVERYTHING
from faultlab.systems.sharding.router.covering import encode_covered_read
from faultlab.systems.sharding.router.envelope import allows_follower_read, unwrap, validate_request, wrap
from faultlab.systems.sharding.router.rule_book import IF_RULE_KNOWN, RULE_APPLIED
from faultlab.systems.sharding.store import steps

GET = prepare(COMMANDS["GET"], [b"GET", b"k"])
SET = prepare(COMMANDS["SET"], [b"SET", b"k", b"v"])
RANGE = steps.encode_range_read(b"a", None, 10, True)


@pytest.mark.parametrize(
    ("kind", "own", "command"),
    [
        (Kind.READ, False, GET),
        (Kind.WRITE, False, SET),
        (Kind.WRITE, False, RULE_APPLIED + SET),
        (Kind.READ, False, IF_RULE_KNOWN + GET),
        (Kind.READ, False, encode_covered_read(EVERYTHING[0], EVERYTHING, GET)),
        (Kind.READ, False, encode_covered_read(EVERYTHING[0], EVERYTHING, RANGE)),
        (
            Kind.READ,
            False,
            encode_covered_read(EVERYTHING[0], EVERYTHING, steps.encode_count(b"", b"z", False)),
        ),
        (Kind.WRITE, True, steps.encode_gave(3)),
    ],
)
@pytest.mark.parametrize("anywhere", [False, True])
def test_requests_arrive_as_they_were_sent(kind, own, command, anywhere):
    data = wrap(kind, own, 7, command, anywhere)
    assert validate_request(data) is kind
    assert unwrap(data) == (kind, own, 7, command)
    assert allows_follower_read(data) is anywhere


@pytest.mark.parametrize(
    "command",
    [
        SET,
        RULE_APPLIED + SET,
        RULE_APPLIED + b"\x93",
        b"\xc1",
        b"\xc1\x93garbage",
        encode_covered_read(EVERYTHING[0], EVERYTHING, SET),
        encode_covered_read(EVERYTHING[0], EVERYTHING, steps.encode_gave(3)),
        encode_covered_read(
            EVERYTHING[0], EVERYTHING, msgspec.msgpack.encode((steps.Step.RANGE, 1, None, 10, True))
        ),
        encode_covered_read(
            EVERYTHING[0], EVERYTHING, msgspec.msgpack.encode((steps.Step.RANGE, b"", None, -1, True))
        ),
        encode_covered_read(EVERYTHING[0], EVERYTHING, msgspec.msgpack.encode((steps.Step.COUNT, b"", None))),
        encode_covered_read(EVERYTHING[0], EVERYTHING, encode_covered_read(EVERYTHING[0], EVERYTHING, GET)),
    ],
)
def test_what_is_no_read_is_not_taken_for_one(command):
    with pytest.raises(ValueError, match=r"."):
        validate_request(wrap(Kind.READ, False, 7, command))
