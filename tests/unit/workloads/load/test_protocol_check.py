"""Whether members speak what the load was told is decided at its start, and then for good."""

from contextlib import suppress

from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import MemberConnection, Misconfigured, NotSent, Unanswered
from faultlab.load.protocol_check import MAX_SILENCE_NS, ProtocolCheck

MEMBER = PeerAddress("m-0", "h")


class Channel:
    def request(self, command: tuple[str, ...], timeout_s: float) -> None: ...

    def close(self) -> None: ...


def _problems(*meetings: tuple[int, NotSent | None], allows_silence: bool = False) -> list[str]:
    """Returns the problems that make the load give up, if a member treats its clients as given."""
    now = 0
    meeting: NotSent | None = None
    problems: list[str] = []

    def connect(_member: PeerAddress, _timeout_s: float) -> MemberConnection:
        if meeting:
            raise meeting
        return Channel()  # type: ignore[return-value]

    understanding = ProtocolCheck(connect, problems.append, lambda: now, allows_silence=allows_silence)
    for now, meeting in meetings:  # noqa: B007
        with suppress(NotSent):
            understanding.connect(MEMBER, 1)
    return problems


def test_another_protocol_is_known_at_once_and_silence_after_a_while() -> None:
    away, silent, other = NotSent("refused"), Unanswered("hung up"), Misconfigured("speaks HTTP")
    assert _problems((0, other)) == ["speaks HTTP"]
    assert _problems((0, silent), (MAX_SILENCE_NS - 1, silent)) == []
    assert _problems((0, silent), (MAX_SILENCE_NS, silent)) == ["hung up"]
    assert _problems((0, silent), (1, away), (MAX_SILENCE_NS, silent)) == []
    assert _problems((0, away), (9 * MAX_SILENCE_NS, away)) == []


def test_what_has_let_a_client_in_may_do_what_it_likes() -> None:
    other, silent = Misconfigured("speaks HTTP"), Unanswered("hung up")
    assert _problems((0, None), (1, other), (2, silent), (9 * MAX_SILENCE_NS, silent)) == []


def test_a_standing_load_outlasts_a_member_that_is_silent_from_its_start() -> None:
    other, silent = Misconfigured("speaks HTTP"), Unanswered("timed out")
    assert _problems((0, silent), (9 * MAX_SILENCE_NS, silent), allows_silence=True) == []
    assert _problems((0, other), allows_silence=True) == ["speaks HTTP"]
