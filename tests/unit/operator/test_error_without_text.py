"""A timeout has no text of its own, so a message about it has to name its type."""

from unittest.mock import Mock

import pytest

from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.members.stream import stream_member_events


async def test_an_error_without_text_is_named_by_its_type() -> None:
    http = Mock(get=Mock(side_effect=TimeoutError()))
    with pytest.raises(MemberUnreachable, match=r"^/events: TimeoutError$"):
        await anext(stream_member_events(http, "/events", None))
