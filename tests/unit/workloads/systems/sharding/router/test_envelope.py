"""What one node takes from another: requests that a node of this version makes, and nothing else."""

import msgspec
import pytest

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.sharding.placement.intervals import EVERYTHING
from faultlab.systems.sharding.router.covering import cover
from faultlab.systems.sharding.router.envelope import is_for_readers, kind_of, unwrap, wrap
from faultlab.systems.sharding.router.rule_book import IF_KNOWN, KNOWING
from faultlab.systems.sharding.store import steps

GET = prepare(COMMANDS["GET"], [b"GET", b"k"])
SET = prepare(COMMANDS["SET"], [b"SET", b"k", b"v"])
RANGE = steps.read_range(b"a", None, 10, True)


@pytest.mark.parametrize(
    ("kind", "own", "command"),
    [
        (Kind.READ, False, GET),
        (Kind.WRITE, False, SET),
        (Kind.WRITE, False, KNOWING + SET),
        (Kind.READ, False, IF_KNOWN + GET),
        (Kind.READ, False, cover(EVERYTHING[0], EVERYTHING, GET)),
        (Kind.READ, False, cover(EVERYTHING[0], EVERYTHING, RANGE)),
        (Kind.READ, False, cover(EVERYTHING[0], EVERYTHING, steps.count(b"", b"z", False))),
        (Kind.WRITE, True, steps.gave(3)),
    ],
)
@pytest.mark.parametrize("anywhere", [False, True])
def test_requests_arrive_as_they_were_sent(kind, own, command, anywhere):
    data = wrap(kind, own, 7, command, anywhere)
    assert kind_of(data) is kind
    assert unwrap(data) == (kind, own, 7, command)
    assert is_for_readers(data) is anywhere


@pytest.mark.parametrize(
    "command",
    [
        SET,
        KNOWING + SET,
        KNOWING + b"\x93",
        b"\xc1",
        b"\xc1\x93garbage",
        cover(EVERYTHING[0], EVERYTHING, SET),
        cover(EVERYTHING[0], EVERYTHING, steps.gave(3)),
        cover(EVERYTHING[0], EVERYTHING, msgspec.msgpack.encode((steps.Step.RANGE, 1, None, 10, True))),
        cover(EVERYTHING[0], EVERYTHING, msgspec.msgpack.encode((steps.Step.RANGE, b"", None, -1, True))),
        cover(EVERYTHING[0], EVERYTHING, msgspec.msgpack.encode((steps.Step.COUNT, b"", None))),
        cover(EVERYTHING[0], EVERYTHING, cover(EVERYTHING[0], EVERYTHING, GET)),
    ],
)
def test_what_is_no_read_is_not_taken_for_one(command):
    with pytest.raises(ValueError, match=r"."):
        kind_of(wrap(Kind.READ, False, 7, command))
