"""Events that are derived from polled statuses."""

from datetime import UTC, datetime

from faultlab.contract.member import MemberStatus
from faultlab_operator.members.changes import ChangeDetector


def test_an_etcd_leader_that_still_shows_the_old_term_is_elected_once() -> None:
    changes, events = ChangeDetector(), []
    for leader, term in (("b", 2), (None, 2), ("a", 2), ("a", 2), ("a", 3)):
        events += changes.derive_events(
            MemberStatus(system="etcd", member="a", leader=leader, term=term), datetime.now(UTC), 0
        )
    assert [event.term for event in events if event.type == "LeaderElected"] == [3]
