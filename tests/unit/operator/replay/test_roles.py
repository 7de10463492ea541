"""The roles that a replay draws for members whose events do not always name one."""

import pytest

from faultlab.contract.run import RunEvent
from faultlab_operator.replay.members import MemberTracker
from faultlab_operator.runs.record import RunRecord

AT = "2026-01-01T00:00:00.000000Z"


@pytest.mark.parametrize(
    ("changes", "role"),
    [
        ([], "leader"),
        ([("LeaderLost", None)], None),
        ([("RoleChanged", "b")], "follower"),
        ([("RoleChanged", "b"), ("LeaderLost", None)], "follower"),
        ([("LeaderLost", None), ("LeaderKnown", "b")], "follower"),
        ([("RoleChanged", "b"), ("LeaderElected", "a")], "leader"),
    ],
)
def test_a_member_is_drawn_as_a_leader_only_while_it_claims_to_lead(
    changes: list[tuple[str, str | None]], role: str | None
) -> None:
    record = RunRecord("s", "lab", "embedded", 1, AT, {}, members={"store": ("a", "b")})
    events = [
        RunEvent(1, AT, "member", "LeaderElected", "", subject="a", leader="a", role="leader"),
        RunEvent(2, AT, "member", "LeaderElected", "", subject="b", leader="b", role="leader"),
    ]
    for event_type, leader in changes:
        events.append(RunEvent(len(events) + 1, AT, "member", event_type, "", subject="a", leader=leader))
    *_, last = MemberTracker(record, lambda name: f"ExistingSystem/lab/{name}").iter_changes(events)
    assert [member.role for member in last.members] == [role, "leader"]
