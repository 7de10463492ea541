"""What a report and its replay say about a ByzantineGroup."""

from faultlab.contract.run import RunEvent
from faultlab_operator.replay.members import Members
from faultlab_operator.report.glossary import explained
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.byzantine.account import account
from faultlab_operator.systems.contract import SystemRun

AT = "2026-01-01T00:00:00.000000Z"


def _event(member: str, kind: str, **fields: object) -> RunEvent:
    return RunEvent(1, AT, "member", kind, "", subject=member, **fields)


def test_a_replay_knows_the_primary() -> None:
    record = RunRecord("s", "lab", "embedded", 1, AT, {}, members={"demo": ("a", "b")})
    follows = [_event(member, "Follows", leader="a", term=0) for member in "ab"]
    *_, last = Members(record, lambda name: f"ByzantineGroup/lab/{name}").changes(follows)
    assert last.leader == "a"


def test_the_story_says_why_a_misled_member_still_agreed() -> None:
    events = [
        _event("a", "Accepted", detail="x", term=0),
        _event("b", "Accepted", detail="forged", term=0),
        *(_event(member, "Decided", detail="x") for member in "ab"),
    ]
    story = account(SystemRun({}, (), (), (), events, ())).story
    assert "b had accepted another value, but no quorum committed that one." in story


def test_primary_and_votes_do_not_mean_what_they_mean_in_a_database() -> None:
    among_liars, elsewhere = (
        explained([f"The primary got votes. {rest}"]) for rest in ("Honest members", "")
    )
    assert ("proposes the value" in among_liars, "more than half" in among_liars) == (True, False)
    assert ("proposes the value" in elsewhere, "more than half" in elsewhere) == (False, True)
