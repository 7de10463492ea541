from faultlab.contract.run import RunEvent
from faultlab_operator.replay.members import MemberTracker
from faultlab_operator.runs.record import RunRecord

AT = "2026-01-01T00:00:00.000000Z"


def _term_after_campaign(kind: str) -> int | None:
    record = RunRecord("s", "lab", "embedded", 1, AT, {}, members={"demo": ("a",)})
    events = [
        RunEvent(1, AT, "member", "LeaderKnown", "", subject="a", leader="b", term=1),
        RunEvent(2, AT, "member", "ElectionStarted", "", subject="a", term=2, facts={"kind": kind}),
    ]
    *_, last = MemberTracker(record, lambda name: f"RaftCluster/lab/{name}").iter_changes(events)
    return last.members[0].term


def test_a_pre_vote_does_not_enter_the_term_that_it_asks_about() -> None:
    assert _term_after_campaign("preVote") == 1
    assert _term_after_campaign("vote") == 2
