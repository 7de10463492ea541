"""The translation of Compose projects. The models have the form that `docker compose config` prints."""

import base64
import io
import json
import os
import subprocess
import tarfile
from pathlib import Path

import pytest

from faultlab_cli.errors import CliError
from faultlab_search.compose import files
from faultlab_search.compose.names import rename_hosts
from faultlab_search.compose.project import Project, find_host_access, select_services
from faultlab_search.compose.translation import Translation


def translate(root: Path, text: str | None = None, without: tuple = (), **services: dict) -> Translation:
    project = Project({"name": "shop", "services": services}, root, text or json.dumps(services))
    select_services(project, without)
    find_host_access(project).check()
    return Translation(project)


def get_pod(translation: Translation, name: str = "web") -> dict:
    return translation.workloads[name]["spec"]["template"]["spec"]


def bind(source: Path | str, target: str = "/app") -> dict:
    return {"volumes": [{"type": "bind", "source": str(source), "target": target}]}


def list_copied(translation: Translation) -> list[str]:
    content = b""
    for secret in translation.volumes.secrets.values():
        content += base64.b64decode(*secret["data"].values())
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        return [entry.name.removeprefix("content/") for entry in archive if not entry.isdir()]


def test_a_service_keeps_its_meaning(tmp_path: Path) -> None:
    check = {"test": ["CMD-SHELL", "true"], "interval": "1m0s", "retries": 2}
    web = {"command": ["echo", "$(HOME)"], "healthcheck": check, "restart": "on-failure", "cap_add": ["ALL"]}
    translation = translate(tmp_path, web=web | {"container_name": "front"})
    (container,) = get_pod(translation)["containers"]
    assert translation.workloads["web"]["kind"] == "Deployment"
    assert get_pod(translation)["enableServiceLinks"] is False
    assert container["args"] == ["echo", "$$(HOME)"]
    assert "livenessProbe" not in container
    probe = container["readinessProbe"]
    assert probe["periodSeconds"] * probe["failureThreshold"] == 120
    addresses = {
        service["metadata"]["name"]: service["spec"]["clusterIP"] for service in translation.services
    }
    assert addresses == {"web": "None", "front": "None"}
    assert list(translation.list_notes()) == ["Ignored in web: cap_add."]


@pytest.mark.parametrize(
    ("command", "kind"), [("migrate --noinput", "Job"), ("migrate && work", "Deployment")]
)
def test_only_a_setup_step_runs_once(tmp_path: Path, command: str, kind: str) -> None:
    assert translate(tmp_path, web={"command": ["sh", "-c", command]}).workloads["web"]["kind"] == kind


def test_interpolated_values_reach_the_container_but_no_manifest(tmp_path: Path) -> None:
    web = {
        "environment": {"MODE": "fast", "COLOR": "canary", "DB_PASSWORD": "written"},
        "command": ["serve", "--color=canary", "--password", "written"],
        "healthcheck": {"test": ["CMD", "echo", "canary's $HOME"]},
    }
    translation = translate(tmp_path, json.dumps(web).replace("canary", "${COLOR}"), web=web)
    printed = translation.format_manifests()
    assert ("fast" in printed, "canary" in printed, "written" in printed) == (True, False, False)
    stored = translation.volumes.secrets["compose-environment"]["data"]
    variables = {key.removeprefix("web."): base64.b64decode(value).decode() for key, value in stored.items()}
    (container,) = get_pod(translation)["containers"]
    assert variables[container["args"][1].strip("$()")] == "--color=canary"
    probe = container["readinessProbe"]["exec"]["command"]
    assert subprocess.check_output(probe, env=variables, text=True) == "canary's $HOME\n"


@pytest.mark.parametrize(
    ("setting", "text", "expected"),
    [
        ("URL", "postgres://my_db:1234@my_db/my_db", "postgres://my_db:1234@my-db/my_db"),
        ("DB_HOST", "my_db", "my-db"),
        ("DB_HOST_READ", "my_db", "my-db"),
        ("DB_HOSTS", "my_db,my_db,not_my_db", "my-db,my-db,not_my_db"),
        ("DB_NAME", "my_db", "my_db"),
        ("SQL_SERVER_USER", "my_db", "my_db"),
        ("", "wait-for my_db:5432 && psql -h my_db my_db", "wait-for my-db:5432 && psql -h my-db my_db"),
    ],
)
def test_a_name_is_replaced_only_where_it_is_a_host(setting: str, text: str, expected: str) -> None:
    assert rename_hosts(text, ["my_db"], setting) == expected


@pytest.mark.parametrize(
    "service",
    [{"privileged": True}, {"pid": "host"}, {"devices": [{}]}, bind("/run/docker.sock"), bind("/opt")],
)
def test_access_to_the_host_is_refused_by_name(tmp_path: Path, service: dict) -> None:
    web = bind("/etc/localtime") | {"depends_on": {"agent": {"condition": "service_started"}}}
    with pytest.raises(CliError, match=r"agent needs"):
        translate(tmp_path, web=web, agent=service)
    assert "volumes" not in get_pod(translate(tmp_path, without=("agent",), web=web, agent=service))


def test_a_folder_is_copied_without_credentials_outside_files_and_a_stores_data(tmp_path: Path) -> None:
    root = tmp_path / "project"
    (root / "pg").mkdir(parents=True)
    (root / "uploads").mkdir()
    for name in ("main.py", ".env", "id_rsa", "app.db", "uploads/a", "pg/PG_VERSION", "../private"):
        (root / name).write_text("x")
    (root / "tls.pem").write_text("-----BEGIN PRIVATE KEY-----")
    for link, target in {"out": "../private", "up": "..", "alias": ".env", "loop": "loop"}.items():
        (root / link).symlink_to(target)
    os.mkfifo(root / "pipe")
    database = {"image": "postgres:16"} | bind(root / "pg", "/var/lib/postgresql/data/")
    translation = translate(root, web=bind(root), db=database)
    assert list_copied(translation) == ["main.py"]
    assert "initContainers" not in get_pod(translation, "db")
    with pytest.raises(CliError, match="outside the project"):
        translate(root, web=bind(root / "up"))


def test_an_applications_data_folder_starts_empty(tmp_path: Path) -> None:
    (tmp_path / "uploads").mkdir()
    (tmp_path / "uploads/photo.png").touch()
    volumes = translate(tmp_path, web=bind(tmp_path / "uploads")).volumes
    assert (len(volumes.claims), volumes.secrets) == (1, {})


def test_copies_have_a_size_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "MAX_BYTES", 3)
    (tmp_path / "large").write_text("1234")
    with pytest.raises(CliError, match="at large, the bind mounts exceed"):
        translate(tmp_path, web=bind(tmp_path))


@pytest.mark.parametrize(
    ("image", "folder"),
    [
        ("redis", "/data"),
        ("postgres", "/var/lib/postgresql"),
        ("pgvector:pg16", "/var/lib/postgresql/data"),
        ("redislabs/redismod", "/data"),
        ("mcr.microsoft.com/mssql/server:2022-latest", "/var/opt/mssql"),
        ("opensearchproject/opensearch:2", "/usr/share/opensearch/data"),
    ],
)
def test_a_store_without_a_volume_gets_a_claim(tmp_path: Path, image: str, folder: str) -> None:
    pod = get_pod(translate(tmp_path, db={"image": image}), "db")
    assert pod["containers"][0]["volumeMounts"][0]["mountPath"] == folder
    assert "persistentVolumeClaim" in pod["volumes"][0]


@pytest.mark.parametrize(
    ("command", "kind"),
    [
        ("python server.py --auto-migrate", "Deployment"),
        ("celery -A app worker -Q seed", "Deployment"),
        ("alembic --config app.ini upgrade head", "Job"),
        ("sh -c ./manage.py migrate --noinput", "Job"),
    ],
)
def test_an_option_does_not_make_a_service_one_off(tmp_path: Path, command: str, kind: str) -> None:
    translation = translate(tmp_path, web={"image": "web", "command": command.split()})
    assert translation.workloads["web"]["kind"] == kind


def test_a_host_is_renamed_in_json_but_a_database_is_not() -> None:
    assert (
        rename_hosts('{"host": "my_db", "name": "my_db"}', ["my_db"]) == '{"host": "my-db", "name": "my_db"}'
    )


def test_an_env_file_without_a_dot_is_not_copied(tmp_path: Path) -> None:
    for name in ("env.local", "env.py"):
        (tmp_path / name).write_text("MODE=1")
    assert list_copied(translate(tmp_path, web={"image": "web", **bind(tmp_path)})) == ["env.py"]


def test_a_name_from_an_env_file_is_not_printed_because_it_may_be_a_wrapped_secret(tmp_path: Path) -> None:
    translation = translate(tmp_path, "env_file: .env", web={"environment": {"c2Vjb25kbGluZQ": "="}})
    (source,) = get_pod(translation)["containers"][0]["envFrom"]
    assert translation.volumes.secrets[source["secretRef"]["name"]]["data"] == {"c2Vjb25kbGluZQ": "PQ=="}
    assert "c2Vjb25kbGluZQ" not in translation.format_manifests()


def test_a_password_is_hidden_wherever_it_is_repeated(tmp_path: Path) -> None:
    web = {
        "command": ["add-admin", "boss", "canary-77"],
        "environment": {"FIRST_LOGIN": "boss/canary-77"},
        "healthcheck": {"test": ["CMD", "check", "canary-77"]},
    }
    translation = translate(tmp_path, web=web, db={"environment": {"ADMIN_PASSWORD": "canary-77"}})
    assert "canary" not in translation.format_manifests()
    assert get_pod(translation)["containers"][0]["args"] == ["add-admin", "boss", "$(COMPOSE_VALUE_1)"]
    values = translation.volumes.secrets["compose-environment"]["data"]
    assert base64.b64decode(values["web.COMPOSE_VALUE_1"]) == b"canary-77"
