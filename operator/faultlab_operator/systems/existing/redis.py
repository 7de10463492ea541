"""Reads a Redis server's role and replication state from INFO.

An isolated primary keeps reporting `master`. Its replicas are identified by the replication ID, which a
replica copies from its primary and replaces when it is promoted.

A member of a Redis Cluster reports its shard in CLUSTER INFO and CLUSTER NODES.
"""

from typing import Final, NamedTuple

from faultlab.contract.addresses import format_host_port
from faultlab_operator.members.resp import ErrorReply, InvalidReply, Reply, send_commands
from faultlab_operator.systems.existing.problem import Reason, Unsuitable
from faultlab_operator.systems.existing.server_status import Login, ServerStatus, Shard
from faultlab_operator.systems.existing.tls import TlsTrust, build_connect_options

_REFUSALS: Final[dict[str, tuple[Reason, str]]] = {
    "-NOAUTH": (
        "PasswordMissing",
        "asks for a password: write spec.credentials: {secretName: NAME}, a Secret with the keys username "
        "(`default` where there are no users) and password",
    ),
    "-WRONGPASS": (
        "PasswordWrong",
        "rejects the username and password of spec.credentials: put the right ones into that Secret",
    ),
    "-ERR invalid password": (
        "PasswordWrong",
        "rejects the password of spec.credentials: put the right one into that Secret",
    ),
    "-NOPERM": (
        "NotPermitted",
        "does not let the user of spec.credentials run PING, INFO or, in a cluster, CLUSTER: allow them with "
        "`ACL SETUSER NAME +ping +info +cluster|info +cluster|nodes +cluster|slots`, or name another user",
    ),
    "-DENIED": (
        "ProtectedMode",
        "answers nobody outside of its pod, since it is in protected mode: write `protected-mode no` or "
        "`requirepass` into its configuration",
    ),
}
"""Maps the prefix of the server's error to a reason and a message with advice."""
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


async def fetch_status(
    name: str, address: str, port: int, login: Login | None, trust: TlsTrust | None = None
) -> ServerStatus:
    """Queries a Redis server's role, and its shard if it is in a cluster. Raises Unsuitable or OSError."""
    at = f"{name} at {format_host_port(address, port)}"

    async def send(*commands: tuple[str, ...]) -> list[str]:
        auth_commands = [] if login is None else [("AUTH", *login)]
        options = build_connect_options(trust, address)
        try:
            replies = await send_commands(address, port, *auth_commands, *commands, **options)
        except InvalidReply as error:
            raise _make_not_redis_error(at, error.last_line or str(error)) from error
        texts = [_extract_text(at, reply) for reply in replies]
        return texts[len(auth_commands) :]

    ping, *infos = await send(("PING",), ("INFO", "server"), ("INFO", "replication"), ("INFO", "memory"))
    status = parse_status(at, ping, "\n".join(infos))
    if status.shard is None:
        return status
    if ping != "PONG":  # A server that is loading its data does not report its shard.
        return status._replace(leads=False, group="")
    info, nodes = await send(("CLUSTER", "INFO"), ("CLUSTER", "NODES"))
    try:
        return add_cluster_state(status, info, nodes)
    except ValueError as error:
        raise Unsuitable("NotSpoken", f"{at} does not list its cluster's nodes: {nodes[:80]!r}") from error


def _extract_text(at: str, reply: Reply) -> str:
    """Returns a reply as text; an error keeps its `-`. Raises Unsuitable for a refusal or another type."""
    if isinstance(reply, str):
        return reply
    if not isinstance(reply, ErrorReply):
        raise _make_not_redis_error(at, repr(reply)[:80])
    text = f"-{reply.message}"
    for prefix, (reason, advice) in _REFUSALS.items():
        if text.startswith(prefix):
            raise Unsuitable(reason, f"{at} {advice}")
    return text


def _make_not_redis_error(at: str, received: str) -> Unsuitable:
    """Returns the error for a server that does not answer as Redis does, quoting what was received."""
    return Unsuitable("NotSpoken", f"{at} does not answer as a Redis server: {received}")


def parse_status(at: str, ping: str, info: str) -> ServerStatus:
    """Parses the replies to PING and INFO.

    `at` names the server in messages. Raises Unsuitable for a Sentinel, for a server that evicts keys,
    or if INFO has no role.
    """
    fields = dict(line.split(":", 1) for line in info.splitlines() if ":" in line)
    # Valkey has its own names for mode and version; its redis_version is only what it is compatible with.
    mode = fields.get("server_mode") or fields.get("redis_mode", "standalone")
    if mode == "sentinel":
        raise Unsuitable(
            "WrongMode",
            f"{at} is a Sentinel, which holds no data: write the Redis servers' port in spec.port, usually "
            "6379, and a selector without pods of Sentinels alone",
        )
    if fields.get("maxmemory", "0") != "0" and fields.get("maxmemory_policy") != "noeviction":
        raise Unsuitable(
            "WrongMode",
            f"{at} evicts keys when it is full, so the load's keys could push out yours, and its own would "
            "look lost: test a server with `maxmemory-policy noeviction`",
        )
    if "role" not in fields:
        raise Unsuitable("NotSpoken", f"{at} does not say its role: {info[:80]!r}")
    leads = fields["role"] == "master"
    linked = leads or fields.get("master_link_status") == "up"
    return ServerStatus(
        program="valkey" if "valkey_version" in fields else "redis",
        version=fields.get("valkey_version") or fields.get("redis_version", ""),
        role=fields["role"],
        leads=leads,
        group=fields.get("master_replid", ""),
        ready=linked and ping == "PONG",
        applied_index=int(fields.get("master_repl_offset", 0)),
        shard=Shard(None, 0) if mode == "cluster" else None,
    )
