"""What a report and its replay say about a ByzantineGroup."""

from faultlab.contract.run import RunEvent
from faultlab_operator.replay.members import MemberTracker
from faultlab_operator.report.glossary import render_glossary
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.byzantine.report_section import (
    build_report_section,
    check_honest_members_agree,
)
from faultlab_operator.systems.contract import SystemRun

from tests.support.sentences import Mentioning, find_mention

AT = "2026-01-01T00:00:00.000000Z"


def _event(member: str, kind: str, **fields: object) -> RunEvent:
    return RunEvent(1, AT, "member", kind, "", subject=member, **fields)


def test_a_replay_knows_the_primary() -> None:
    record = RunRecord("s", "lab", "embedded", 1, AT, {}, members={"demo": ("a", "b")})
    follows = [_event(member, "Follows", leader="a", term=0) for member in "ab"]
    *_, last = MemberTracker(record, lambda name: f"ByzantineGroup/lab/{name}").iter_changes(follows)
    assert last.leader == "a"


def test_the_story_says_why_a_misled_member_still_agreed() -> None:
    events = [
        _event("a", "Accepted", facts={"value": "x"}, term=0),
        _event("b", "Accepted", facts={"value": "forged"}, term=0),
        *(_event(member, "Decided", facts={"value": "x"}) for member in "ab"),
    ]
    story = build_report_section(SystemRun({}, (), (), (), events, ())).story
    find_mention(story, "b had accepted", "no quorum")


def test_primary_and_votes_do_not_mean_what_they_mean_in_a_database() -> None:
    own = SYSTEMS["ByzantineGroup"].display.glossary
    among_liars = render_glossary(["The primary got votes."], system_terms=own)
    elsewhere = render_glossary(["The primary got votes from honest members."])
    assert ("proposes the value" in among_liars, "more than half" in among_liars) == (True, False)
    assert ("proposes the value" in elsewhere, "more than half" in elsewhere) == (False, True)


def test_a_fork_is_dated_by_the_first_honest_decision_of_a_second_value() -> None:
    decisions = [("liar", "z", 1), ("a", "x", 2), ("b", "y", 5), ("c", "y", 3)]
    events = [_event("liar", "Lies")]
    events += [
        _event(member, "Decided", facts={"value": value}, time_ns=at) for member, value, at in decisions
    ]
    damage = check_honest_members_agree(events).violation.damage
    assert (damage.clause, damage.onsets_ns) == (Mentioning("3 honest", "2 different"), (3,))


def test_a_small_quorum_tolerates_fewer_liars_than_the_size_of_the_group() -> None:
    def tolerated(**settings: int) -> float:
        figures = build_report_section(SystemRun(settings, (), (), (), [_event("a", "Lies")], ())).figures
        return next(figure.value for figure in figures if figure.name == "liarsTolerated")

    assert [tolerated(members=5), tolerated(members=5, quorum=3)] == [1, 0]
    assert [tolerated(members=7, quorum=quorum) for quorum in (3, 4, 5, 7)] == [0, 0, 2, 2]
