"""How long a member's answer to `leader` counts."""

from unittest.mock import Mock

import pytest

from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import Indefinite, Reply
from faultlab.load.own_client.leaders import LeaderViews

MEMBER = PeerAddress("store-0", "127.0.0.1", client_port=4222)


@pytest.mark.parametrize(("is_down", "views"), [(False, {"store-0": "store-0"}), (True, {})])
def test_an_answer_outlasts_a_failed_call_but_not_a_crash(is_down: bool, views: dict[str, str]) -> None:
    connection = Mock(**{"request.side_effect": [Reply("store-0"), Indefinite("connection closed")]})
    pauses: list[float] = []
    leaders = LeaderViews([MEMBER], lambda *_: connection, 60, lambda _: is_down)
    leaders.watch(MEMBER, should_continue=lambda: len(pauses) < 2, sleep=pauses.append)
    assert leaders.get_views() == views
