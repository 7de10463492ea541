"""An OrderProcessing's pods: the services, a PostgreSQL for each, and what the settings need besides."""

from functools import cache
from importlib.resources import files
from typing import Final

import msgspec

from faultlab.contract.ports import CLIENT_PORT
from faultlab.contract.shop import SERVICES, Settings
from faultlab_operator.children.group import Plan, Role
from faultlab_operator.children.servers import Server
from faultlab_operator.systems.shop.resource import Consumers, OrderProcessingSpec, ReadModel

ROLES: Final = (*SERVICES, "coordinator", "projector", "broker", *(f"{service}-db" for service in SERVICES))
_IMAGE_UID: Final = 999
"""The uid of both default images. In other PostgreSQL images, `postgres.sh` gives it a name."""

_RABBITMQ_FILES: Final = {
    "rabbitmq.conf": f"""\
listeners.tcp.default = {CLIENT_PORT}
loopback_users.guest = false
distribution.listener.interface = 127.0.0.1
log.console = true
log.console.level = warning
log.file = false
raft.wal_max_size_bytes = 32000000
""",
    "rabbitmq-plugins": "[].\n",
}
_RABBITMQ_ENV: Final = {
    "HOME": "/tmp",
    "ERL_EPMD_ADDRESS": "127.0.0.1",
    "RABBITMQ_NODENAME": "rabbit@localhost",
    "RABBITMQ_MNESIA_BASE": "/data/rabbitmq",
    "RABBITMQ_LOG_BASE": "/tmp",
    "RABBITMQ_CONFIG_FILE": "/config/rabbitmq.conf",
    "RABBITMQ_ENABLED_PLUGINS_FILE": "/config/rabbitmq-plugins",
    # One scheduler that does not spin: the broker shares a small machine with a dozen other pods.
    "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none",
}


def flatten_settings(spec: OrderProcessingSpec) -> Settings:
    """Flattens the spec, and fills in the defaults of the fields that only sagas have."""
    consumers = spec.consumers or Consumers()
    read_model = spec.read_model or ReadModel()
    return Settings(
        transactions=spec.transactions,
        coordination=spec.coordination or "orchestration",
        publishing=spec.publishing or "outbox",
        confirms=spec.confirms is not False,
        messages=spec.messages or "log",
        retention_s=round(spec.retention.seconds) if spec.retention else Settings().retention_s,
        acknowledge=consumers.acknowledge,
        deduplicate=consumers.deduplicate,
        concurrency=consumers.concurrency or Settings().concurrency,
        orders=spec.orders,
        read_model=spec.read_model is not None,
        wait_for_position=read_model.wait_for_position,
        projection=read_model.projection,
        step_timeout_ms=round(spec.step_timeout.ms),
    )


def build_plan(spec: OrderProcessingSpec) -> Plan:
    """Returns the shop's layout: the services, their databases, and what the spec needs besides."""
    settings = flatten_settings(spec)
    roles: dict[str, int | Role] = {service: getattr(spec.workers, service, 1) for service in SERVICES}
    if settings.has_coordinator:
        roles["coordinator"] = spec.workers.coordinator
    if spec.read_model is not None:
        roles["projector"] = spec.read_model.projectors
    if spec.transactions == "saga":
        broker = Server(
            spec.broker_image,
            ("rabbitmq-server",),
            env=_RABBITMQ_ENV,
            user=_IMAGE_UID,
            files=_RABBITMQ_FILES,
            resources=spec.server_resources,
        )
        roles["broker"] = Role(1, server=broker, volume="1Gi")
    database = Server(
        spec.database_image,
        ("bash", "/config/postgres.sh"),
        env={"PGPORT": str(CLIENT_PORT)},
        user=_IMAGE_UID,
        files={"postgres.sh": _read_postgres_script()},
        resources=spec.server_resources,
    )
    return Plan(
        "shop",
        roles | {f"{service}-db": Role(1, server=database, volume="1Gi") for service in SERVICES},
        break_rule=spec.break_rule,
        settings=msgspec.to_builtins(settings),
        volume="256Mi",
        private_settings={"projection": "projector"},
    )


@cache
def _read_postgres_script() -> str:
    """Returns the text of the package's `postgres.sh`, which is read only once."""
    return files(__package__).joinpath("postgres.sh").read_text()
