"""Follows members and loads: polls their statuses, and reads their events without gaps."""

from faultlab_operator.members.changes import derive_initial_events
from faultlab_operator.members.follower import StatusPoll
from faultlab_operator.members.hub import MembersHub
from faultlab_operator.members.loads import LoadsHub

__all__ = ["LoadsHub", "MembersHub", "StatusPoll", "derive_initial_events"]
