"""Every built-in image starts in a pod as its official image documents, and as the user that it expects."""

from collections.abc import Callable
from typing import Any

import pytest

from faultlab_embedded.images.versions import get_tag
from faultlab_kube.labels import REPLACEABLE_TAG

from tests.support.polling import wait_until
from tests.support.programs import ETCD, REDIS, executable

Until = Callable[..., Any]
extended = pytest.mark.extended
pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]  # A first run downloads the programs.


def env(**values: str) -> list[dict[str, str]]:
    return [{"name": name, "value": value} for name, value in values.items()]


def serve(api: Any, name: str, container: dict[str, Any], **spec: Any) -> str:
    """Starts a server, and returns its address once it is ready."""
    executable(container["image"])
    container["readinessProbe"] |= {"periodSeconds": 1, "timeoutSeconds": 30}
    api.run(name, [], container=container, **spec)
    wait_until(
        lambda: api.container(name).get("ready") or api.phase(name) == "Failed", f"{name} is ready", 180
    )
    assert api.phase(name) == "Running", (api.container(name), api.logs(name))
    return str(api.pod(name)["status"]["podIP"])


@pytest.mark.root
def test_run_as_user_applies_to_the_program_and_its_probes(api: Any) -> None:
    listen = "python -c 'import socket; socket.create_server((\"\", 80))'"
    script = f"id -u; id -g; stat -c %u /v; grep CapEff /proc/self/status; {listen}; touch /v/done; sleep 60"
    container = {
        "securityContext": {"runAsUser": 1234},
        "volumeMounts": [{"name": "v", "mountPath": "/v"}],
        "readinessProbe": {
            "exec": {"command": ["sh", "-c", "[ -e /v/done -a $(id -u) = 1234 ]"]},
            "periodSeconds": 1,
        },
    }
    pod = {"securityContext": {"runAsUser": 1, "runAsGroup": 55}, "volumes": [{"name": "v", "emptyDir": {}}]}
    api.run("user", ["sh", "-ec", script], container=container, **pod)
    wait_until(lambda: api.container("user").get("ready"), "the probe succeeds")
    assert api.logs("user").split() == ["1234", "55", "1234", "CapEff:", "0" * 16]


@pytest.mark.parametrize(
    ("name", "image", "version"),
    [("redis", REDIS, "7.2.11"), pytest.param("valkey", "valkey/valkey:9.0.3", "9.0.3", marks=extended)],
)
def test_redis_and_valkey_serve_other_pods(api: Any, name: str, image: str, version: str) -> None:
    probe = {"exec": {"command": [f"{name}-cli", "ping"]}}
    host = serve(api, name, {"image": image, "args": ["--appendonly", "yes"], "readinessProbe": probe})
    script = f"{name}-cli -h {host} info server; {name}-cli -h {host} config get dir"
    lines = api.output(f"{name}-client", ["sh", "-c", script], container={"image": image}).split()
    assert {f"{name}_version:{version}", "/data"} <= set(lines)
    api.delete("pods", name, 0)


def test_etcd_runs_by_its_path_in_the_real_image(api: Any) -> None:
    urls = ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://127.0.0.1:2379"]
    command = ["/usr/local/bin/etcd", "--data-dir=/tmp/etcd", *urls]
    probe = {"httpGet": {"port": 2379, "path": "/health"}}
    labels = {REPLACEABLE_TAG: get_tag(ETCD)}
    serve(api, "etcd", {"image": ETCD, "command": command, "readinessProbe": probe}, labels=labels)
    api.delete("pods", "etcd", 0)


@extended
@pytest.mark.parametrize(
    ("major", "security", "data"),
    [(18, {}, "18/docker"), (18, {"runAsUser": 0}, "18/docker"), (17, {"runAsUser": 70}, "data")],
)
@pytest.mark.root
def test_postgres_initializes_its_database_and_requires_the_password(
    api: Any, major: int, security: dict[str, int], data: str
) -> None:
    name, image = f"postgres-{security.get('runAsUser', 'default')}", f"postgres:{major}-bookworm"
    api.create("configmaps", "ConfigMap", name, data={"1.sql": "CREATE TABLE t AS SELECT 42"})
    container = {
        "image": image,
        "args": ["-c", "max_connections=33"],
        "env": env(POSTGRES_PASSWORD="secret", POSTGRES_USER="shop", POSTGRES_INITDB_ARGS="--no-sync"),
        "readinessProbe": {"exec": {"command": ["sh", "-c", "pg_isready -h localhost && psql -U shop -l"]}},
        "volumeMounts": [
            {"name": "init", "mountPath": "/docker-entrypoint-initdb.d"},
            {"name": "data", "mountPath": "/var/lib/postgresql" + ("/data" if major < 18 else "")},
        ],
    }
    volumes = [{"name": "init", "configMap": {"name": name}}, {"name": "data", "emptyDir": {}}]
    host = serve(api, name, container, volumes=volumes, securityContext=security)
    psql = f"psql -h {host} -U shop -At -c 'TABLE t' -c 'SHOW max_connections' -c 'SHOW data_directory' 2>&1"
    script = f"PGPASSWORD=secret {psql}; PGPASSWORD=wrong {psql}"
    output = api.output(f"{name}-client", ["sh", "-c", script], container={"image": image})
    assert output.startswith(f"42\n33\n/var/lib/postgresql/{data}\n")
    assert "password authentication failed" in output
    api.delete("pods", name, 0)


@extended
def test_postgres_without_a_password_explains_what_is_missing(api: Any) -> None:
    executable("postgres:18")
    assert "needs POSTGRES_PASSWORD" in api.output("no-password", [], container={"image": "postgres:18"})


@extended
def test_rabbitmq_creates_its_default_user(api: Any) -> None:
    check = ": </dev/tcp/127.0.0.1/5672 && rabbitmqctl authenticate_user shop secret"
    container = {
        "image": "rabbitmq:4.2-management",
        "env": env(RABBITMQ_DEFAULT_USER="shop", RABBITMQ_DEFAULT_PASS="secret"),
        "readinessProbe": {"exec": {"command": ["bash", "-c", check]}},
    }
    serve(api, "rabbitmq", container)
    assert "listener started on port 15672" in api.logs("rabbitmq")
    api.delete("pods", "rabbitmq", 0)


@extended
@pytest.mark.parametrize("version", ["3.11", "3.12.11"])
def test_python_runs_code_from_a_config_map(api: Any, version: str) -> None:
    name, image = f"python-{version.replace('.', '-')}", f"python:{version}-slim"
    executable(image)
    api.create("configmaps", "ConfigMap", name, data={"main.py": "import ssl, sys; print(sys.version)"})
    container = {"image": image, "volumeMounts": [{"name": "code", "mountPath": "/app"}]}
    pod = {"volumes": [{"name": "code", "configMap": {"name": name}}], "securityContext": {"runAsUser": 1000}}
    assert api.output(name, ["python", "/app/main.py"], container=container, **pod).startswith(version)


@pytest.mark.root
def test_root_in_a_container_may_give_files_to_other_users(api: Any) -> None:
    """Init containers do that for their volumes, and tar for what it unpacks, as in `kubectl cp`."""
    script = """
        cd /tmp; mkdir data; echo kept >data/file; ln -s file data/link
        chown -R 999:999 data
        tar -c --owner=1001 --group=1001 data >archive; rm -r data; tar -xf archive
        cat data/link
    """
    assert api.output("owners", ["sh", "-ec", script]) == "kept\n"
