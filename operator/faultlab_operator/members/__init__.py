"""Following members and loads: their statuses by polling, their events without a gap."""

from faultlab_operator.members.changes import present
from faultlab_operator.members.follower import StatusPoll
from faultlab_operator.members.hub import MembersHub
from faultlab_operator.members.loads import LoadsHub

__all__ = ["LoadsHub", "MembersHub", "StatusPoll", "present"]
