"""Recognises a store in a pod's template: its container, its port, and its peers. Does no I/O.

An image's name is only one piece of evidence, since many teams build their own: see `_identify_store`.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final, Literal, NamedTuple

from faultlab_operator.common.commands import is_sentinel, parse_commands, starts_a_server
from faultlab_operator.common.containers import (
    find_serving_container,
    find_serving_ports,
    get_container_spec,
    list_containers,
)
from faultlab_search.discovery import vocabulary
from faultlab_search.discovery.settings import (
    WEB_PORTS,
    format_settings,
    get_image_base_name,
    get_probes,
    get_variables,
    list_declared_ports,
)

Object = Mapping[str, Any]
Family = Literal["inMemory", "database", "broker"]


class Store(NamedTuple):
    """A kind of store that the lab can recognise, such as Redis."""

    title: str
    family: Family
    """Only the user knows whether an in-memory store is a cache, a broker or the only copy of its data."""
    port: int
    """The default port for clients."""
    speaks: str | None = None
    """The protocol in which the lab can load and judge the store directly, if any."""


class Server(NamedTuple):
    """A container that runs a store."""

    store: Store
    container: str
    port: int
    peers: frozenset[str]
    """The hosts that its settings name as its primary, or as the other members of its cluster."""
    sharded: bool
    is_guess: bool = False
    """Whether nothing shows that this container, and no other, is the one that serves."""


class _Patterns(NamedTuple):
    """The regular expressions by which a store is recognised."""

    image: str
    """The last part of the image's name."""
    program: str = ""
    """The name of the server's executable."""
    settings: str = ""
    """Variables that the server reads and its clients do not."""


_KAFKA: Final = Store("Kafka", "broker", 9092)
_STORES: Final = {
    Store("Redis", "inMemory", 6379, "redis"): _Patterns(
        r"redis(mod|-cluster|-stack(-server)?)?|(gb-)?redis-?(slave|follower)",
        "redis(-stack)?-server",
        "REDIS_(REPLICATION_MODE|AOF_ENABLED)",
    ),
    Store("Valkey", "inMemory", 6379, "redis"): _Patterns(
        "valkey(-cluster)?", "valkey-server", "VALKEY_(REPLICATION_MODE|AOF_ENABLED)"
    ),
    Store("Memcached", "inMemory", 11211): _Patterns("memcached", "memcached"),
    Store("PostgreSQL", "database", 5432, "postgres"): _Patterns(
        r"postgres|postgresql(-repmgr)?|postgis|pgvector|timescaledb(-ha)?|crunchy-postgres|spilo(-\d+)?",
        "postgres|patroni",
        "PGDATA|POSTGRES_(INITDB_ARGS|HOST_AUTH_METHOD)|PATRONI_(SCOPE|NAME)|SPILO_CONFIGURATION",
    ),
    Store("etcd", "database", 2379, "etcd"): _Patterns("etcd", "etcd", "ETCD_(DATA_DIR|LISTEN_CLIENT_URLS)"),
    Store("MySQL", "database", 3306): _Patterns(
        "mysql(-server)?|mariadb(-galera)?", "mysqld|mariadbd", "(MYSQL|MARIADB)_ROOT_PASSWORD"
    ),
    Store("MongoDB", "database", 27017): _Patterns("mongo|mongodb", "mongod", r"MONGO_INITDB_\w+"),
    Store("Cassandra", "database", 9042): _Patterns("cassandra", "cassandra", "CASSANDRA_SEEDS"),
    Store("CockroachDB", "database", 26257): _Patterns("cockroach"),
    Store("Elasticsearch", "database", 9200): _Patterns("elasticsearch|opensearch"),
    Store("ClickHouse", "database", 8123): _Patterns("clickhouse(-server)?"),
    Store("SQL Server", "database", 1433): _Patterns("mssql(-server)?", "sqlservr"),
    Store("ZooKeeper", "database", 2181): _Patterns("(cp-)?zookeeper"),
    Store("RabbitMQ", "broker", 5672): _Patterns("rabbitmq", "rabbitmq-server", "RABBITMQ_ERLANG_COOKIE"),
    _KAFKA: _Patterns("kafka|cp-kafka", "kafka-server-start.sh", "KAFKA_(CFG_)?ADVERTISED_LISTENERS"),
    Store("NATS", "broker", 4222): _Patterns("nats", "nats-server"),
}

_NO_SERVERS: Final = re.compile(
    r"(redis|valkey)-cli|psql|pg_(dump|dumpall|isready)|etcdctl|mysql(dump|admin)?|mongo(sh|dump)"
    r"|sleep|tail|true|:|echo|date|set|trap|wait|cp|mv|rm|gzip"
)
"""A container that starts nothing else is a client, or only idles."""

_PORT: Final = re.compile(
    r"(?:--port[ =]|\b(?:(?:REDIS|VALKEY|POSTGRESQL)_PORT(?:_NUMBER)?|PGPORT)="
    r"|listen.client.urls[ =]\w+://[^\s,]*:)(\d{1,5})\b",
    re.IGNORECASE,
)
_HOST: Final = r"[\"']?([a-z0-9][-a-z0-9.]*)"
_PRIMARY: Final = (
    rf"(?:replicaof|slaveof)\s+{_HOST}",
    rf"(?:MASTER|PRIMARY|LEADER)_(?:HOST|HOSTNAME|SERVICE)={_HOST}",
    rf"(?:pg_basebackup|primary_conninfo).*?(?:\s-h\s*|host[ =]){_HOST}",
)


def find_server(template: Object, services: Sequence[Object], files: str = "") -> Server | None:
    """Returns the pod's store; None if it has none, or only as a sidecar of what its Services lead to.

    `files` is the text of the pod's mounted ConfigMaps.
    """
    ports = find_serving_ports(template, services)
    serving = find_serving_container(template, services)
    servers = []
    for container_in_pod in list_containers(template):
        container_ports = list_declared_ports(container_in_pod) or (
            ports if container_in_pod["name"] == serving else ()
        )
        if store := _identify_store(container_in_pod, container_ports):
            servers.append(_build_server(container_in_pod, store, template, container_ports, files))
    served = [
        server for server in servers if not ports or server.port in ports or server.container == serving
    ]

    def rank_server(server: Server) -> tuple[bool, bool, bool]:
        """Scripts and health checks often run beside a store in its own image."""
        container = get_container_spec(template, server.container)
        has_the_port = server.port in (ports or (server.store.port,))
        return starts_a_server(container), has_the_port, has_the_port and bool(container.get("ports"))

    best = max(served, key=lambda server: (rank_server(server), server.container == serving), default=None)
    if best is None:
        return None
    runs_it, has_the_port, declares_it = rank_server(best)
    has_rival = any(rank_server(server) == rank_server(best) for server in served if server is not best)
    is_evident = has_the_port if ports else runs_it or declares_it
    return best._replace(is_guess=has_rival or not is_evident)


def is_store_helper(container: Object) -> bool:
    """Returns whether the container has a store's image but is not the store, like a Sentinel or a client."""
    return _match_store_by_image(container) is not None and _is_helper(container)


def _identify_store(container: Object, ports: Sequence[int]) -> Store | None:
    """Returns the store that a container runs, if any.

    The evidence is, in this order: the server that it starts, its image, and its settings and ports.
    """
    if _is_helper(container) or vocabulary.matches_name(vocabulary.TOOL, container):
        return None
    started = _match_store("program", [command.program for command in parse_commands(container)])
    if started and WEB_PORTS.isdisjoint(ports):
        return started
    if vocabulary.is_pooler(container):
        return None
    by_image = _match_store_by_image(container)
    if by_image is _KAFKA and ports and not any(9090 <= port % 10000 < 9100 for port in ports):
        # Strimzi runs ZooKeeper, Connect and its operators in Kafka's image too.
        return _match_store_by_port(ports)
    if by_image or vocabulary.is_proxy(container):
        return by_image
    return _match_store_by_settings_and_ports(container, ports)


def _match_store_by_settings_and_ports(container: Object, ports: Sequence[int]) -> Store | None:
    """Guesses a container's store from the names of its variables and from its ports.

    Returns None without ports, or if the container looks like a web application.
    """
    if not ports:
        return None
    # An application may be given its database's settings, or declare its port by mistake. It then has a port
    # or a probe for HTTP as well.
    by_settings = _match_store("settings", list(get_variables(container)))
    if by_settings and by_settings.port in ports:
        return by_settings
    if WEB_PORTS.intersection(ports) or any("httpGet" in probe for probe in get_probes(container)):
        return None
    return by_settings or _match_store_by_port(ports)


def _match_store_by_image(container: Object) -> Store | None:
    """Returns the store that the image is named after. `mssql/server` is read as `mssql-server`."""
    image = container.get("image", "").replace("/server", "-server")
    return _match_store("image", [get_image_base_name(container), get_image_base_name({"image": image})])


def _match_store_by_port(ports: Sequence[int]) -> Store | None:
    """Returns the first known store whose default port is among `ports`, or None."""
    return next((store for store in _STORES if store.port in ports), None)


def _match_store(attribute: Literal["image", "program", "settings"], names: Sequence[str]) -> Store | None:
    """Returns the first known store whose pattern for `attribute` matches one of the names, or None."""
    for store, patterns in _STORES.items():
        if any(name and re.fullmatch(getattr(patterns, attribute), name) for name in names):
            return store
    return None


def _is_helper(container: Object) -> bool:
    """Returns whether the container runs a Sentinel or a client, or only idles, instead of a server."""
    if list_declared_ports(container) == [26379] or "--sentinel" in (container.get("args") or ()):
        return True
    commands = parse_commands(container)
    if not commands or starts_a_server(container):
        return False
    return any(map(is_sentinel, commands)) or all(
        _NO_SERVERS.fullmatch(command.program) for command in commands
    )


def _build_server(
    container: Object, store: Store, template: Object, ports: Sequence[int], files: str
) -> Server:
    """Describes a store's container: its client port, the peers that its settings and files name, and whether
    it is sharded.
    """
    own_settings = format_settings(container)
    # A replica's first copy is often made by an init container.
    settings = "\n".join([own_settings, *map(format_settings, template["spec"].get("initContainers") or ())])
    peers: set[str] = set()
    for pattern in _PRIMARY:
        peers.update(re.findall(pattern, settings))
    peers.update(re.findall(rf"^(?:replicaof|slaveof) +{_HOST}", files, re.MULTILINE))
    for members in re.findall(r"initial.cluster[ =](\S+)", own_settings, re.IGNORECASE):
        peers.update(re.findall(f"://{_HOST}", members))
    sharded = re.search(r"cluster-enabled[ =]yes", f"{own_settings}\n{files}") is not None
    return Server(
        store,
        container["name"],
        _find_client_port(container, store, own_settings, ports),
        frozenset(peers),
        sharded,
    )


def _find_client_port(container: Object, store: Store, settings: str, ports: Sequence[int]) -> int:
    """Returns the store's default port if the container declares it.

    Otherwise tries the configured, declared and served ports, before falling back to the default.
    """
    declared = list_declared_ports(container)
    if store.port in declared:
        return store.port
    configured = (int(number) for number in reversed(_PORT.findall(settings)))
    # A Service may lead to a proxy beside the store, unless nothing else shows what the container is.
    served = () if store.port in ports or _match_store_by_image(container) else ports
    return next((port for port in (*configured, *declared, *served) if 0 < port < 65536), store.port)
