"""`faultlab try` finds stores in any container, makes one system of each, and proposes revealing loads."""

import pytest

from faultlab_cli.errors import CliError

from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.search.discovery.objects import (
    Object,
    app,
    build_full_plan,
    container,
    fault_of,
    inventory,
    members,
    plan_text,
    pod,
    proposed,
    redis,
    service,
    validated,
    with_secret,
    workload,
)


def systems(*objects: Object) -> dict[str, str]:
    return {
        name: members(spec, *objects) for name, spec in proposed(*objects).items() if name.startswith("kill-")
    }


def postgres(args: str = "", **env: str) -> Object:
    return container("postgresql", "bitnami/postgresql:17", args, **env)


ETCD = container("etcd", "quay.io/coreos/etcd:v3.6.17", "--initial-cluster a=http://a:2380,b=http://b:2380")
SHARD = redis("--cluster-enabled yes")
LAYOUTS = {
    "two releases of one chart": (
        [
            workload(f"{release}-{role}", f"name=redis instance={release} component={role}")
            for release in ("cache", "jobs")
            for role in ("master", "replica")
        ],
        {"kill-cache": "cache-master cache-replica", "kill-jobs": "jobs-master jobs-replica"},
    ),
    "the role in the only label": (
        [workload("redis-slave", "app=redis-slave"), workload("redis-master", "app=redis-master")],
        {"kill-redis": "redis-slave redis-master"},
    ),
    "a primary and read replicas": (
        [
            workload("db", "name=postgresql component=primary", postgres()),
            workload("db-read", "name=postgresql component=read", postgres()),
        ],
        {"kill-db": "db db-read"},
    ),
    "a replica that names a Service": (
        [
            workload("blue", "app=blue"),
            workload("green", "app=green", redis("--replicaof writes.ns.svc 6379")),
            workload("red", "app=red", redis("--replicaof writes.elsewhere.svc 6379")),
            service("writes", "app=blue", 6379),
        ],
        {"kill-blue": "blue green"},
    ),
    "a replica that names a pod": (
        [
            workload("a", "app=a", postgres()),
            workload("b", "app=b", postgres(POSTGRES_MASTER_HOST="a-0.all")),
            workload("c", "app=c", postgres("pg_basebackup -R -h a-0.all")),
        ],
        {"kill-a": "a b c"},
    ),
    "a workload for each member of etcd": (
        [
            *(workload(f"etcd-{node}", f"app=etcd node={node}", ETCD) for node in "ab"),
            *(service(node, f"node={node}", 2380) for node in "ab"),
        ],
        {"kill-etcd": "etcd-a etcd-b"},
    ),
    "a workload for each shard": (
        [workload(f"redis-{number}", f"app=redis shard={number}", SHARD) for number in range(3)],
        {"kill-redis": "redis-0 redis-1 redis-2"},
    ),
    "a StatefulSet for each instance of an operator's cluster": (
        [
            workload(name, f"example.com/cluster={name[0]} instance={name}", postgres())
            for name in ("a-x", "a-y", "b")
        ],
        {"kill-a": "a-x a-y", "kill-b": "b"},
    ),
    "unrelated, behind one Service": (
        [
            workload("redis-cache", "app=redis component=cache"),
            workload("redis-jobs", "app=redis component=jobs"),
            service("all", "app=redis", 6379),
        ],
        {"kill-redis-cache": "redis-cache", "kill-redis-jobs": "redis-jobs"},
    ),
    "Sentinels with the store's label": (
        [
            workload("redis", "app=redis"),
            workload("sentinel", "app=redis part=sentinel", redis("/etc/sentinel.conf --sentinel")),
            service("sentinel", "part=sentinel", 26379),
        ],
        {"kill-redis": "redis"},
    ),
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_each_store_is_one_system_of_all_its_pods(layout: str) -> None:
    objects, expected = LAYOUTS[layout]
    assert systems(*objects) == expected


def test_a_leader_is_cut_off_if_it_has_other_members_and_is_restarted_at_once() -> None:
    assert list(proposed(workload("db", "app=db"))) == ["kill-db"]
    found = validated(build_full_plan(inventory(workload("db", "app=db", ETCD, replicas=3))), with_rules=True)
    assert {name: fault_of(spec) for name, spec in found.items()} == {
        "cut-db": {"topology": {"type": "isolate", "with": {"role": "leader"}}, "duration": "25s"},
        "kill-db": {
            "target": {"role": "leader"},
            "action": "kill",
            "restartAfter": "500ms",
            "duration": "8s",
        },
    }
    assert found["cut-db"]["settle"] == "30s"


def test_a_store_whose_pods_no_selector_can_join_is_named_and_not_tested_in_halves() -> None:
    replica = workload("b", "name=b", redis("--replicaof a-0.all 6379"))
    with pytest.raises(CliError, match=r"store of a, b.*no label"):
        proposed(workload("a", "app=a"), replica)


@pytest.mark.parametrize(
    "image", ["redis:8", "valkey/valkey:8", "postgres:18", "quay.io/coreos/etcd:v3.6.17"]
)
def test_no_write_of_the_load_replaces_another(image: str) -> None:
    load = proposed(workload("db", "app=db", container("db", image)))["kill-db"]["load"]
    if "etcd" in image:
        assert load["keys"]["distribution"] == "sequential"
        assert load["keys"]["count"] > 60 * load["arrival"]["operationsPerSecond"]
    else:
        assert (load["mix"]["write"], load["mix"]["append"]) == (0, 80)


PROXY = container("proxy", "envoyproxy/envoy:v1.31", port=4191)
EXPORTER = container("metrics", "oliver006/redis_exporter:v1.62.0", port=9121)


@pytest.mark.parametrize(
    "objects",
    [
        [workload("cache", "app=cache", PROXY, redis())],
        [workload("cache", "app=cache", PROXY, redis()), service("cache", "app=cache", 6379)],
        [workload("cache", "app=cache", PROXY, sidecars=(redis(),))],
        [workload("cache", "app=cache", redis(), sidecars=(PROXY,))],
        [workload("cache", "app=cache", EXPORTER, redis()), service("cache-metrics", "app=cache", 9121)],
        [workload("cache", "app=cache", container("backup", "redis:7.2", "/backup.sh"), redis(port=6379))],
    ],
)
def test_the_kill_names_the_stores_container(objects: list[Object]) -> None:
    assert proposed(*objects)["kill-cache"]["timeline"][0]["fault"]["spec"]["container"] == "redis"


def test_an_exporter_is_no_store() -> None:
    with pytest.raises(CliError, match="nothing to test"):
        proposed(workload("exporter", "app=exporter", EXPORTER))


def test_an_exporter_or_a_sentinel_does_not_get_the_load_in_place_of_its_store() -> None:
    found = proposed(
        workload("cache", "app=cache"),
        workload("exporter", "app=exporter", EXPORTER),
        service("exporter", "app=exporter", 9121),
    )
    assert found["kill-cache"]["systems"][0]["spec"]["speaks"] == "redis"


@pytest.mark.parametrize("server", [redis("--port 7000"), redis(port=7000), redis(REDIS_PORT="7000")])
def test_a_store_on_another_port_is_loaded_there(server: Object) -> None:
    found = proposed(workload("cache", "app=cache", EXPORTER, server))
    assert found["kill-cache"]["systems"][0]["spec"]["port"] == 7000


def test_a_service_with_a_cache_and_a_proxy_beside_it_is_hit_in_its_own_container() -> None:
    web = workload("web", "app=web", PROXY, redis(), container("shop", "shop:1", port=8080))
    found = proposed(web, service("web", "app=web", 8080))
    assert {name: fault_of(spec).get("container") for name, spec in found.items()} == {
        "starve-web": "shop",
        "restart-web": None,
        "kill-web": "shop",
    }


def script(name: str, text: str, image: str = "redis:7.2") -> Object:
    return {"name": name, "image": image, "command": ["/bin/sh", "-ec", text]}


@pytest.mark.parametrize(
    ("beside", "store"),
    [
        (script("sentinel", "echo 'port 26379' > s.conf; exec redis-server s.conf --sentinel"), redis()),
        (script("backup", "while true; do sleep 60; redis-cli --rdb /b; done"), redis("--appendonly no")),
        (script("backup", "/backup.sh"), redis("/etc/redis.conf")),
        (script("backup", "/backup.sh"), script("redis", "cp /a /b && exec /usr/bin/redis-server \\\n /b")),
        (script("sentinel", "redis-sentinel /s.conf"), script("redis", "/start.sh")),
        (
            script("dump", "/wait.sh; pg_dump -U postgres", "postgres:18"),
            container("db", "postgres:18", "docker-entrypoint.sh postgres -c fsync=off"),
        ),
    ],
)
def test_a_store_is_distinguished_from_a_sidecar_in_its_image_by_what_they_run(
    beside: Object, store: Object
) -> None:
    port = 5432 if store["name"] == "db" else 6379
    found = proposed(workload("db", "app=db", beside, store), service("db", "app=db", port))
    assert found["kill-db"]["timeline"][0]["fault"]["spec"]["container"] == store["name"]


@pytest.mark.parametrize(
    ("containers", "ports"),
    [
        ([container("logs", "python:3"), container("web", "python:3")], [8080]),
        ([container("admin", "admin:1", port=9000), container("web", "web:1", port=8080)], [8080, 9000]),
        ([container("admin", "admin:1", port=9000), container("web", "web:1")], [8080, 9000]),
        ([script("backup", "/backup.sh"), script("redis", "/start.sh")], [6379]),
    ],
    ids=["no ports", "two that serve", "an undeclared port", "two scripts in a store's image"],
)
def test_a_guess_is_not_written_as_the_container(containers: list[Object], ports: list[int]) -> None:
    services = [service(f"port-{port}", "app=a", port) for port in ports]
    objects = workload("a", "app=a", *containers), *services
    assert not any("container" in fault_of(spec) for spec in proposed(*objects).values())
    text = plan_text(*objects)
    assert "which container of a" in text
    assert "`container: NAME`" in text
    assert "in container" not in text


def test_a_database_that_gets_the_load_itself_is_slowed_towards_the_load() -> None:
    objects = workload("db", "app=db", container("db", "mysql:9")), service("db", "app=db", 3306)
    slow = proposed(*objects, service="db")["slow-db"]
    assert fault_of(slow)["peers"] == "clients"
    assert slow["systems"][0]["spec"]["speaks"] == "tcp"


def own(args: str = "", port: int = 0, **env: str) -> Object:
    return container("main", "example.org/ours:1", args, port, **env)


@pytest.mark.parametrize(
    ("main", "served", "store"),
    [
        (own(port=27017), 0, "MongoDB"),
        (own(), 5672, "RabbitMQ"),
        (own("redis-server --port 7000"), 0, "Redis"),
        (own(port=3307, MYSQL_ROOT_PASSWORD="x"), 0, "MySQL"),
        (own(port=5432, PGDATA="/data"), 5432, "PostgreSQL"),
        (container("zookeeper", "quay.io/strimzi/kafka:0.45", port=2181), 0, "ZooKeeper"),
        (container("connect", "quay.io/strimzi/kafka:0.45", port=8083), 0, None),
        (own(port=8080, REDIS_URL="redis://cache:6379"), 8080, None),
        (own(port=80, MYSQL_ROOT_PASSWORD="x"), 80, None),
        (own("redis-server & python app.py", 8080), 8080, None),
        (own(PGDATA="/data"), 0, None),
        ({**own(), "ports": [{"containerPort": 8080}, {"containerPort": 6379}]}, 8080, None),
        (container("main", "bitnami/postgres-exporter:0.17", port=9187, PGDATA="/data"), 9187, None),
        (container("main", "edoburu/pgbouncer:1", port=5432), 5432, None),
        (own(port=5432, POOL_MODE="session"), 5432, None),
        (container("main", "haproxy:3", port=6379), 6379, None),
    ],
)
def test_a_store_is_known_by_its_command_port_and_settings(
    main: Object, served: int, store: str | None
) -> None:
    services = [service("it", "app=it", served)] if served else []
    (found,) = inventory(workload("it", "app=it", main), *services).workloads
    assert (found.store and found.store.title) == store


def cloudnativepg() -> list[Object]:
    """A Cluster of three instances that owns its pods, and a Pooler, which has the Cluster's label too."""
    main = container(
        "postgres", "ghcr.io/cloudnative-pg/postgresql:17", "/controller/manager instance run", 5432
    )
    labels = "cnpg.io/cluster=db cnpg.io/podRole=instance cnpg.io/instanceName=db-{} cnpg.io/instanceRole={}"
    roles = enumerate(("primary", "replica", "replica"), 1)
    bouncer = container("pgbouncer", "ghcr.io/cloudnative-pg/pgbouncer:1.24", port=5432)
    return [
        *(pod(f"db-{number}", labels.format(number, role), "Cluster/db", main) for number, role in roles),
        service("db-rw", "cnpg.io/cluster=db cnpg.io/instanceRole=primary", 5432, "postgres"),
        workload(
            "pool",
            "cnpg.io/cluster=db cnpg.io/poolerName=pool cnpg.io/podRole=pooler",
            bouncer,
            kind="Deployment",
        ),
        service("pool", "cnpg.io/poolerName=pool", 5432, "pgbouncer"),
    ]


@pytest.mark.parametrize("chosen", [None, "pool", "db-rw"])
def test_the_database_of_an_operator_is_tested_behind_its_pooler(chosen: str | None) -> None:
    system = {
        "selector": {"matchLabels": {"cnpg.io/cluster": "db", "cnpg.io/podRole": "instance"}},
        "speaks": "postgres",
        "credentials": {"secretName": "db-app"},
        "database": "app",
    }
    assert {
        name: spec["systems"][0]["spec"] for name, spec in proposed(*cloudnativepg(), service=chosen).items()
    } == {"cut-db": system, "kill-db": system}
    assert_mentions(plan_text(*cloudnativepg()), "Left out: Deployment pool", "pooler")


def test_the_login_is_that_of_the_clusters_bootstrap() -> None:
    bootstrap = {"initdb": {"database": "shop", "secret": {"name": "owner"}}}
    cluster = {"kind": "Cluster", "metadata": {"name": "db"}, "spec": {"bootstrap": bootstrap}}
    system = proposed(*cloudnativepg(), cluster)["kill-db"]["systems"][0]["spec"]
    assert (system["credentials"], system["database"]) == ({"secretName": "owner"}, "shop")


def test_behind_a_service_an_operators_store_is_killed_although_no_label_is_shared() -> None:
    job = pod("backup-x", "job-name=backup", "Job/backup", own())
    objects = *app("web", DATABASE_URL="postgres://app:x@pool/app"), *cloudnativepg(), job
    found = proposed(*objects)
    assert members(found["kill-db"], *objects) == "web db-1 db-2 db-3 pool"
    assert fault_of(found["kill-db"])["target"]["mode"] == "busiest"
    assert "cnpg.io/instanceRole" not in fault_of(found["slow-db"])["of"]["labels"]
    assert "kill-pool" in found
    assert_mentions(plan_text(*objects), "Left out: Job backup", "completion")


def test_patroni_is_selected_without_the_label_that_moves_and_with_its_superuser() -> None:
    spilo = container("postgres", "ghcr.io/zalando/spilo-17:4.0", port=5432)
    spilo = with_secret(spilo, "PGPASSWORD_SUPERUSER", "postgres.acid.credentials", "password")
    labels, bouncer = (
        "application=spilo cluster-name=acid",
        container("connection-pooler", "acid/pgbouncer:32"),
    )
    objects = (
        workload("acid", labels, spilo, replicas=2),
        pod("acid-0", f"{labels} spilo-role=master", "StatefulSet/acid", spilo),
        pod("acid-1", f"{labels} spilo-role=replica", "StatefulSet/acid", spilo),
        service("acid", "", 5432),
        workload("acid-pooler", "application=db-connection-pooler cluster-name=acid", bouncer),
    )
    kill = proposed(*objects)["kill-acid"]
    assert members(kill, *objects) == "acid acid-0 acid-1"
    assert kill["systems"][0]["spec"]["credentials"] == {"secretName": "postgres.acid.credentials"}


def bitnami_redis() -> list[Object]:
    def node(role: str, replicas: int, **env: str) -> Object:
        main = container("redis", "bitnami/redis:8", port=6379, REDIS_REPLICATION_MODE=role, **env)
        main = {**main, "command": ["/bin/bash"], "args": ["-c", f"/opt/bitnami/scripts/start-{role}.sh"]}
        main = with_secret(main, "REDIS_PASSWORD", "r-redis", "redis-password")
        return workload(f"r-redis-{role}", f"name=redis instance=r component={role}", main, replicas=replicas)

    primary = "r-redis-master-0.r-redis-headless.ns.svc.cluster.local"
    return [
        node("master", 1),
        node("replicas", 3, REDIS_MASTER_HOST=primary),
        service("r-redis-master", "name=redis instance=r component=master", 6379, "tcp-redis"),
    ]


def test_a_store_with_a_password_is_proposed_once_a_secret_is_named() -> None:
    with pytest.raises(CliError, match=r"username=default .* --login r-redis=r-redis-login"):
        proposed(*bitnami_redis())
    system = proposed(*bitnami_redis(), logins=("r-redis=mine",))["kill-r-redis"]["systems"][0]["spec"]
    assert system["credentials"] == {"secretName": "mine"}
    for wrong in ("redis=mine", "r-redis", "r-redis=Not a name"):
        with pytest.raises(CliError, match=r"STORE=SECRET.*r-redis"):
            proposed(*bitnami_redis(), logins=(wrong,))


def test_the_secret_of_a_login_needs_its_label() -> None:
    plan = build_full_plan(inventory(*bitnami_redis()), logins=["r-redis=mine"])
    assert Mentioning("label secret mine faultlab.dev/load=enabled") in plan.prerequisites


def test_a_secret_from_which_the_server_takes_user_and_password_is_the_login() -> None:
    main = with_secret(postgres(POSTGRES_DB="shop"), "POSTGRES_USER", "login", "username")
    main = with_secret(main, "POSTGRES_PASSWORD", "login", "password")
    system = proposed(workload("db", "app=db", main))["kill-db"]["systems"][0]["spec"]
    assert (system["credentials"], system["database"]) == ({"secretName": "login"}, "shop")


@pytest.mark.parametrize(
    ("store", "why"),
    [
        (workload("db", "app=db", redis("--requirepass x")), "asks for a login"),
        (workload("db", "app=db", postgres(POSTGRES_PASSWORD="x")), "username=postgres"),
        (
            workload("db", "app=db", postgres(POSTGRES_USER="me", POSTGRES_HOST_AUTH_METHOD="trust")),
            "username=me",
        ),
        (workload("db", "app=db", redis("--tls-port 6379")), "speaks TLS"),
        (
            workload("db", "app=db", redis("--replicaof db.example.org 6379")),
            "is a replica of db.example.org",
        ),
        (workload("db", "app=db", kind="Deployment", replicas=2), "nothing shows that they replicate"),
        (workload("db", "app=db", replicas=251), "at most 250 pods"),
        (workload("db", "app=db", container("db", "mongo:8")), r"MongoDB.*only through"),
        (pod("db", "app=db", "", redis(), restartPolicy="Never"), "would not start again"),
    ],
)
def test_a_store_whose_scenario_could_not_run_is_named_with_the_reason(store: Object, why: str) -> None:
    with pytest.raises(CliError, match=f"the store of db .*{why}"):
        proposed(store)
