"""A ReplicatedStore's pods, each with a PostgreSQL server and its failover agent."""

from functools import cache
from importlib.resources import files
from typing import Final

import msgspec

from faultlab.contract.ports import CLIENT_PORT
from faultlab.contract.postgres import FailoverAgentSettings
from faultlab_operator.children.group import Plan, Role, group_members
from faultlab_operator.children.members import PEER_KEY_FILE
from faultlab_operator.children.servers import Server
from faultlab_operator.systems.postgres.resource import ReplicatedStoreSpec

ROLE: Final = "db"
_POSTGRES_UID: Final = 999
"""The Debian image's own user. In other images `server.sh` gives it a name."""


def build_plan(spec: ReplicatedStoreSpec, name: str = "") -> Plan:
    """Returns the plan of one role, whose pods each run PostgreSQL and a failover agent.

    The server's settings list the members, which takes the resource's `name`.
    """
    settings = FailoverAgentSettings(
        mode=spec.failover.mode,
        after_ms=round(spec.failover.after.ms),
        acks=spec.acks,
        retry_ms=round(spec.wal_retrieve_retry_interval.ms),
    )
    arguments = (f"--{setting}={value}" for setting, value in build_server_settings(spec, name).items())
    server = Server(
        spec.server_image,
        ("bash", "/config/server.sh", *arguments),
        env={"PASSWORD_FILE": PEER_KEY_FILE},
        user=_POSTGRES_UID,
        in_front=True,
        files={"server.sh": _read_server_script()},
        resources=spec.server_resources,
    )
    return Plan(
        "keeper",  # Only labels: the selector of an existing StatefulSet cannot change.
        {ROLE: Role(spec.replicas, "failover-agent", server)},
        needs=ROLE if settings.by_majority else None,
        settings=msgspec.to_builtins(settings),
        volume="1Gi",
    )


def build_server_settings(spec: ReplicatedStoreSpec, name: str) -> dict[str, object]:
    """Returns PostgreSQL's settings.

    They are the same on all members, so that a promoted server waits for replicas from its first commit on.
    """
    members = ", ".join(f'"{member}"' for member in group_members(name, {ROLE: spec.replicas}))
    method = "FIRST" if spec.replication == "sync" else "ANY"
    return {
        "listen_addresses": "*",
        "port": CLIENT_PORT,
        "synchronous_standby_names": f"{method} {spec.acks} ({members})" if spec.acks else "",
        "synchronous_commit": "on" if spec.synchronous_commit == "remote_flush" else "remote_apply",
        "wal_sender_timeout": round(spec.wal_sender_timeout.ms),
        "wal_receiver_timeout": round(spec.wal_receiver_timeout.ms),
        "wal_retrieve_retry_interval": round(spec.wal_retrieve_retry_interval.ms),
        "max_connections": spec.max_connections,
        # A clone takes two more connections and a slot, and old terms' slots linger for a moment.
        "max_wal_senders": 4 * spec.replicas,
        "max_replication_slots": 4 * spec.replicas,
        "restart_after_crash": "off",  # server.sh restarts it, as a standby.
        "hot_standby_feedback": "on",  # Replay would otherwise cancel reads, or wait for them.
        "shared_buffers": "32MB",
        # The log and two copies of the data must fit into the volume.
        "wal_keep_size": "32MB",
        "max_wal_size": "128MB",
        "max_slot_wal_keep_size": "128MB",
    }


@cache
def _read_server_script() -> str:
    """Returns the text of the package's `server.sh`, which is read only once."""
    return files(__package__).joinpath("server.sh").read_text()
