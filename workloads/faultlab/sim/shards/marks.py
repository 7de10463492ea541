"""Coverage marks: the situations that a run of many seeds must have been in, or its green says little."""

from types import MappingProxyType

from .plan import ROLES, STEPS

MARKS = MappingProxyType(
    {
        **{
            f"{role} lost at {step}": f"Who led the {role} ended, or was cut off, around that step."
            for step in STEPS
            for role in ROLES
        },
        "shard moved": "All of a shard went to other nodes.",
        "shard split": "A part of a shard became one of its own.",
        "shards merged": "All of a shard went to another one.",
        "cancelled in time": "A target refused what was on its way, and its source kept it.",
        "cancelled too late": "A target was to refuse what it had taken over already.",
        "copying went on under a new leader": "It found out how far the one before had come.",
        "late part refused": "What a leader of before had sent came behind what the new one sent.",
        "changes sent after the copies": "Keys were written while they were being copied.",
        "old route refused": "A command came to a group that had given its keys away.",
        "refused write done elsewhere": "What had come by an old route was sent to the right group.",
        "write waited for a move": "A command came while its keys were served by nobody.",
        "part sent in chunks": "A part of a move was too long for one log entry.",
        "node replaced": "A node that had lost its disk joined a group under a new id.",
        "group ended": "A node gave up a group whose places had gone.",
        "group's snapshot read back": "A group went on from its own snapshot after a restart.",
        "group's snapshot installed": "A member of a group went on from its leader's snapshot.",
        "node's snapshot read back": "A node read its log back from a snapshot of all its groups.",
        "power lost by all": "Every machine lost its power at once.",
        "disk error ended a member": "EIO of a write.",
        "failed sync ended a member": "EIO of a sync.",
    }
)
"""Each mark, and what it means."""
