"""What a copy on a cluster does as Docker would: volumes, addresses, health checks and images."""

import io
import json
import socket
import subprocess
from pathlib import Path

import pytest
from rich.console import Console

from faultlab.runtime import docker_dns
from faultlab_cli.errors import CliError
from faultlab_search.compose import images
from faultlab_search.compose.init_containers import TOOL_PREFIX
from faultlab_search.compose.project import Project, find_host_access, select_services
from faultlab_search.compose.translation import Translation

from tests.unit.search.compose.test_translation import bind, get_pod


def translate(root: Path, **services: dict) -> Translation:
    project = Project(
        {"name": "shop", "services": services}, root, json.dumps(services).replace("2379", "$P")
    )
    return Translation(project, on_cluster=True)


def mount(*names: str, **options: object) -> dict:
    volumes = [{"type": "volume", "source": name, "target": f"/{name}", "volume": options} for name in names]
    return {"volumes": volumes}


def list_init_containers(translation: Translation, name: str = "web") -> list[str]:
    return [container["name"] for container in get_pod(translation, name).get("initContainers", ())]


def get_service(translation: Translation, name: str) -> dict:
    return next(service["spec"] for service in translation.services if service["metadata"]["name"] == name)


def test_a_volume_gets_the_first_image_that_has_files_for_it(tmp_path: Path) -> None:
    _, filler = get_pod(translate(tmp_path, web=mount("static")))["initContainers"]
    script = filler["command"][-3].replace(TOOL_PREFIX, "").replace("/faultlab-claims", str(tmp_path))
    (tmp_path / "1/content").mkdir(parents=True)
    for name in ("first", "second"):
        (tmp_path / name).mkdir(0o700)
        (tmp_path / name / f".{name}").touch()
    for name in ("absent", "first", "second"):
        subprocess.run(["sh", "-c", script, "sh", tmp_path / name], check=True)
    assert [path.name for path in (tmp_path / "1/content").iterdir()] == [".first"]
    assert (tmp_path / "1/content").stat().st_mode & 0o777 == 0o700


def test_a_mounted_node_project_gets_the_images_packages(tmp_path: Path) -> None:
    (tmp_path / "package.json").write_text("{}")
    pod = get_pod(translate(tmp_path, web=bind(tmp_path, "/app")))
    assert pod["initContainers"][-1]["command"][-1] == "/app/node_modules"


def test_nocopy_leaves_a_volume_empty(tmp_path: Path) -> None:
    assert list_init_containers(translate(tmp_path, web=mount("static", nocopy=True))) == []


def test_an_empty_bind_mount_belongs_to_the_services_user(tmp_path: Path) -> None:
    (owner,) = get_pod(translate(tmp_path, web=bind(tmp_path / "pg") | {"user": "1000"}))["initContainers"]
    assert "chown 1000 content" in owner["command"][-1]


def test_services_that_are_connected_by_volumes_have_a_claim_in_common(tmp_path: Path) -> None:
    translation = translate(tmp_path, web=mount("a"), api=mount("b"), proxy=mount("a", "b"), db=mount("c"))
    claims = {}
    for name in translation.workloads:
        volumes = get_pod(translation, name)["volumes"]
        claims[name] = {volume["name"] for volume in volumes if "persistentVolumeClaim" in volume}
    assert claims["web"] & claims["api"] & claims["proxy"]
    assert len(claims["db"]) == 1


def test_a_health_check_with_a_variable_needs_no_shell_in_the_image(tmp_path: Path) -> None:
    translation = translate(tmp_path, web={"healthcheck": {"test": ["CMD", "etcdctl", "--endpoints=:2379"]}})
    (container,) = get_pod(translation)["containers"]
    program = container["readinessProbe"]["exec"]["command"][0]
    assert program.startswith(container["volumeMounts"][0]["mountPath"])
    assert list_init_containers(translation) == ["faultlab-tools"]


def test_a_store_with_several_ports_is_probed_on_its_own(tmp_path: Path) -> None:
    broker = {"image": "bitnami/rabbitmq", "ports": [{"target": port} for port in (4369, 5672, 15672)]}
    (container,) = get_pod(translate(tmp_path, web=broker))["containers"]
    assert container["readinessProbe"]["tcpSocket"] == {"port": 5672}


def test_the_plan_names_a_variable_that_may_keep_a_dead_host(tmp_path: Path) -> None:
    variables = dict.fromkeys(("PRIMARY", "DB_HOST", "POSTGRES_DB"), "main_db")
    notes = translate(tmp_path, web={"environment": variables}, main_db={}).list_notes()
    assert [note.split()[2] for note in notes if note.startswith("Not renamed")] == ["PRIMARY"]


@pytest.mark.parametrize(
    ("configuration", "ports"),
    [
        ("proxy_pass http://api:8000/;", [8000]),
        ("proxy_pass http://api;", [80]),
        ("upstream api { server api:8000; } proxy_pass http://api;", [8000]),
        ("fastcgi_pass ${BACKEND}:9000;", [9000]),
        ("backend all\n  server one api:8000 check", [8000]),
        ("location /api { root /srv/api; }  # proxy_pass http://api:8000;", []),
    ],
)
def test_a_service_that_a_proxy_calls_keeps_its_address(
    tmp_path: Path, configuration: str, ports: list
) -> None:
    (tmp_path / "site.conf").write_text(configuration)
    proxy = {"image": "nginx", "environment": {"BACKEND": "api"}} | bind(tmp_path / "site.conf", "/site.conf")
    service = get_service(translate(tmp_path, proxy=proxy, api={}), "api")
    assert [entry["port"] for entry in service["ports"]] == ports
    assert ("clusterIP" in service) == (not ports)


def test_an_upstream_keeps_the_ports_that_others_call(tmp_path: Path) -> None:
    proxy = {"image": "nginx", "environment": {"UPSTREAM": "api:8000"}}
    translation = translate(tmp_path, proxy=proxy, api={"expose": ["81"]}, worker={"command": ["api:9000"]})
    assert [entry["port"] for entry in get_service(translation, "api")["ports"]] == [81, 8000, 9000]


def test_only_the_proxy_that_names_dockers_resolver_gets_a_stand_in(tmp_path: Path) -> None:
    (tmp_path / "site.conf").write_text("resolver 127.0.0.11 valid=5s;")
    translation = translate(tmp_path, proxy=bind(tmp_path, "/etc/nginx/conf.d"), web=bind(tmp_path))
    assert "docker-dns" in list_init_containers(translation, "proxy")
    assert "docker-dns" not in list_init_containers(translation, "web")


@pytest.mark.parametrize(
    ("question", "code", "record"),
    [
        (b"\6my_api\0\0\1\0\1", 0, b"\xc0\x0c\0\1\0\1\0\0\0\5\0\4\x0a\0\0\7"),
        (b"\6my_api\0\0\x1c\0\1", 0, b""),
        (b"\4gone\0\0\1\0\1", 3, b""),
    ],
)
def test_the_stand_in_answers_with_the_c_librarys_addresses(monkeypatch, question, code, record) -> None:
    def look_up(name: str) -> tuple:
        if name != "my-api":
            raise socket.gaierror(socket.EAI_NONAME, "unknown")
        return name, [], ["10.0.0.7"]

    monkeypatch.setattr(socket, "gethostbyname_ex", look_up)
    response = docker_dns.answer(b"id\1\0\0\1\0\0\0\0\0\1" + question + b"an option")
    assert (
        response == b"id" + bytes([0x81, 0x80 | code, 0, 1, 0, bool(record), 0, 0, 0, 0]) + question + record
    )


DOCKER = """#!/bin/sh
echo "${0##*/} $*" >>"$CALLS"
case "${0##*/} $*" in
  $FAILS) echo "content digest not found" >&2; exit 1 ;;
  "docker image inspect"*) echo "$DETAILS" ;;
  "docker run"*) echo 'proxy_pass http://api:${PORT};' ;;
esac
"""


@pytest.fixture
def provide(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Runs `provide_on_kind` with stand-ins for docker and kind. Returns their calls, and then the output."""
    for name in ("docker", "kind"):
        (tmp_path / name).write_text(DOCKER)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("CALLS", str(tmp_path / "calls"))

    def run(services: dict, fails: str = "", config: dict | None = None, **fields: object) -> str:
        details = {"Id": "sha256:abc", "Os": "linux", "Architecture": "arm64", "Config": config}
        monkeypatch.setenv("DETAILS", json.dumps([details]))
        monkeypatch.setenv("FAILS", fails)
        console = Console(file=io.StringIO())
        project = Project({"name": "shop", "services": services}, tmp_path, "", **fields)
        images.provide_on_kind(project, "lab", console)
        return (tmp_path / "calls").read_text() + console.file.getvalue()

    return run


def test_a_pulled_image_that_kind_refuses_is_loaded_for_one_platform(provide) -> None:
    text = provide({"db": {"image": "postgres"}}, fails="kind load docker-image*")
    assert ("--platform=linux/arm64" in text, "image-archive" in text, "Warning" in text) == (
        True,
        True,
        False,
    )


def test_a_failure_to_load_is_shown_and_stops_only_a_built_image(provide) -> None:
    assert "postgres: content digest not found" in provide({"db": {"image": "postgres"}}, fails="kind*")
    with pytest.raises(CliError, match="content digest not found"):
        provide({"web": {"build": {"context": "/web"}}}, fails="kind*")


def test_a_proxys_configuration_is_read_from_its_image(provide, tmp_path: Path) -> None:
    services = {"front": {"image": "front"}, "api": {"image": "api"}}
    provide(services, config={"Env": ["NGINX_VERSION=1", "PORT=9000"], "ExposedPorts": {"81/tcp": {}}})
    service = get_service(translate(tmp_path, **services), "api")
    assert [entry["port"] for entry in service["ports"]] == [81, 9000]


def test_a_base_image_is_built_first(provide) -> None:
    build = {"context": "/api", "additional_contexts": {"base": "service:base"}}
    text = provide({"api": {"build": build}}, builds={"base": {"context": "/base"}})
    assert f"--build-context=base=docker-image://{images.REPOSITORY}/shop-base:abc " in text
    with pytest.raises(CliError, match="needs base"):
        provide({"api": {"build": build}}, builds={"base": build})


def test_a_base_that_does_not_run_is_confined_to_the_project_too(tmp_path: Path) -> None:
    api = {"build": {"context": str(tmp_path), "additional_contexts": {"base": "service:base"}}}
    services = {"api": api, "base": {"build": {"context": "/opt"}, "scale": 0}}
    project = Project({"name": "shop", "services": services}, tmp_path, "")
    select_services(project, ())
    with pytest.raises(CliError, match=r"outside the project \(/opt"):
        find_host_access(project).check()
