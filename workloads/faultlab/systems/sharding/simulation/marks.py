"""The coverage marks of the sharding simulator: situations that a campaign must reach."""

from itertools import product
from types import MappingProxyType

from .plan import ROLES, STEPS

MARKS = MappingProxyType(
    {
        **{
            f"{role} lost at {step}": f"The leader of the {role} crashed or was isolated around that step."
            for step, role in product(STEPS, ROLES)
        },
        "shard moved": "A whole shard moved to other nodes.",
        "shard split": "A shard was split.",
        "shards merged": "A shard was merged into another.",
        "cancelled in time": "A target refused a move, and the source kept the keys.",
        "cancelled too late": "A cancellation arrived after the target had taken over.",
        "copying went on under a new leader": "The new leader resumed from its predecessor's progress.",
        "late part refused": "A former leader's batch arrived after the new leader's.",
        "changes sent after the copies": "Keys were written while they were being copied.",
        "old route refused": "A command came to a group that had given its keys away.",
        "refused write done elsewhere": "A misrouted write was resent to the right group.",
        "write waited for a move": "A command arrived during a cutover, while no group served its keys.",
        "lease granted": "A node got the right to serve a key from its cache.",
        "write met a lease": "The log refused a write, because its leader had not seen the key's lease yet.",
        "lease released by a new leader": "A leader released a lease that its predecessor had granted.",
        "part sent in chunks": "A batch of a move was too long for one log entry.",
        "node replaced": "A node that had lost its disk joined a group under a new id.",
        "group ended": "A node dropped a group that no longer owned any keys.",
        "group's snapshot read back": "A group recovered from its own snapshot after a restart.",
        "group's snapshot installed": "A member of a group installed its leader's snapshot.",
        "node's snapshot read back": "A node read its log back from a snapshot of all its groups.",
        "power lost by all": "Every machine lost its power at once.",
        "disk error ended a member": "EIO of a write.",
        "failed sync ended a member": "EIO of a sync.",
    }
)
"""The description of each mark, by name."""
