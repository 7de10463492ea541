"""The operator's RESP client: the replies that it reads, and those that it refuses."""

import pytest

from faultlab_operator.members.resp import MAX_REPLY_BYTES, ErrorReply, InvalidReply, Reply, send_commands

from tests.unit.workloads.load.fake_member import serving


async def receive(data: bytes) -> Reply:
    with serving(lambda _: data) as member:
        (reply,) = await send_commands("127.0.0.1", member.port, ("PING",))
    return reply


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"+PONG\r\n", "PONG"),
        (b"-LOADING later\r\n", ErrorReply("LOADING later")),
        (b"$4\r\na\r\n\xff\r\n", "a\r\n\\xff"),
        (b"$0\r\n\r\n", ""),
        (b"*2\r\n$-1\r\n*2\r\n$3\r\nm-0\r\n:-3\r\n", [None, ["m-0", -3]]),
    ],
)
async def test_every_type_of_reply_is_read(data: bytes, expected: Reply) -> None:
    assert await receive(data) == expected


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        pytest.param(b"+" + b"x" * 2 * MAX_REPLY_BYTES, "too long", id="long line"),
        pytest.param(b"*99999\r\n" + b":1\r\n" * MAX_REPLY_BYTES, "too long", id="long array"),
        pytest.param(b"*1\r\n" * 2000, "does not speak", id="deep array"),
        pytest.param(b"$many\r\n", "does not speak", id="no length"),
    ],
)
async def test_a_malformed_or_unbounded_reply_is_refused(data: bytes, problem: str) -> None:
    with pytest.raises(InvalidReply, match=problem):
        await receive(data)
