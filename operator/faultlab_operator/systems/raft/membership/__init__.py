"""Reconciles the membership in a RaftCluster's log with its spec.

The members decide (joint consensus, thesis 4.3). The operator sends the leader the desired members, and
creates or deletes pods and volumes to match the leader's configuration. Each step is derived from the API
server and the members' statuses, so a restarted operator resumes it.
"""

from faultlab_operator.systems.raft.membership.conditions import (
    SETTLED,
    MembershipResult,
    compute_membership_condition,
    derive_membership_events,
)
from faultlab_operator.systems.raft.membership.reconciler import MembershipReconciler

__all__ = [
    "SETTLED",
    "MembershipReconciler",
    "MembershipResult",
    "compute_membership_condition",
    "derive_membership_events",
]
