"""Reconciles the membership in a RaftCluster's log with its spec.

The members decide (joint consensus, thesis 4.3); the operator tells the leader who is wanted, and gives and
takes pods and volumes as the leader's configuration has come to say. All of it is computed anew each time
from the API server and from what the members answer: an operator that dies half-way costs nothing but time.
"""

from faultlab_operator.systems.raft.membership.keeper import MembershipKeeper
from faultlab_operator.systems.raft.membership.words import (
    SETTLED,
    Outcome,
    membership_condition,
    membership_events,
)

__all__ = ["SETTLED", "MembershipKeeper", "Outcome", "membership_condition", "membership_events"]
