"""Reads a member's shard in a Redis Cluster from its own view, CLUSTER INFO and CLUSTER NODES. Pure."""

from typing import Final, NamedTuple

from faultlab_operator.systems.existing.server_status import ServerStatus, Shard

SLOTS: Final = 16_384


class _Node(NamedTuple):
    id: str
    myself: bool
    primary: str
    """The id of the node that it replicates, or its own."""
    first_slot: int | None


def add_cluster_state(status: ServerStatus, info: str, nodes: str) -> ServerStatus:
    """Returns the status with the member's shard. Raises ValueError for replies of another form.

    Shards are numbered by their lowest slot, so a shard keeps its name over a failover. A member has none
    until it knows the owner of every slot, and neither has a primary without slots.
    """
    fields = dict(line.split(":", 1) for line in info.splitlines() if ":" in line)
    cluster_nodes = [_parse_node(line) for line in nodes.splitlines() if line]
    (myself,) = (node for node in cluster_nodes if node.myself)
    owners = sorted((node.first_slot, node.id) for node in cluster_nodes if node.first_slot is not None)
    order = [owner for _, owner in owners]
    all_slots_assigned = fields.get("cluster_slots_assigned") == str(SLOTS)
    has_shard = all_slots_assigned and myself.primary in order
    return status._replace(
        leads=status.leads and has_shard and myself.primary == myself.id,
        group=myself.primary if has_shard else "",
        ready=status.ready and all_slots_assigned and fields.get("cluster_state") == "ok",
        shard=Shard(f"shard-{order.index(myself.primary)}" if has_shard else None, len(order)),
    )


def _parse_node(line: str) -> _Node:
    """Parses a line of CLUSTER NODES into the node's id, whether it is `myself`, its primary and its lowest
    slot.
    """
    node_id, _address, flags, primary, _ping, _pong, _epoch, _link, *slots = line.split()
    # Slots in brackets are being moved, and their owner lists them once more.
    first_slots = [
        int(slot_range.partition("-")[0]) for slot_range in slots if not slot_range.startswith("[")
    ]
    return _Node(
        node_id,
        "myself" in flags.split(","),
        node_id if primary == "-" else primary,
        min(first_slots, default=None),
    )
