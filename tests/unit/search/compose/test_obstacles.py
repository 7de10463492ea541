"""What the lab says about a project before it starts anything in the embedded world."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.main import app
from faultlab_search.compose import project

from tests.support.platforms import needs_linux

PORTS = {"ports": [{"target": 8000}]}
SOCKET = {"volumes": [{"type": "bind", "source": "/run/docker.sock", "target": "/run/docker.sock"}]}


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(project, "_find_compose", lambda _: ["sh", "-c", "cat docker-compose.yml"])


def plan(file: str = "docker-compose.yml", **services: dict) -> str:
    """Returns the error of a dry run, or else its output."""
    Path("docker-compose.yml").write_text(json.dumps({"name": "shop", "services": services}))
    result = CliRunner().invoke(app, ["find", file, "--dry-run", "--allow-writes", "--world", "embedded"])
    return str(result.exception or result.output)


def build(name: str, dockerfile: str) -> dict:
    Path(name).mkdir()
    Path(name, "Dockerfile").write_text(dockerfile)
    return {"build": {"context": str(Path(name).resolve())}}


def test_a_missing_file_names_the_one_that_exists() -> None:
    assert "Did you mean docker-compose.yml?" in plan("compose.yaml")


@needs_linux
def test_one_message_has_all_obstacles() -> None:
    error = plan(
        web={"image": "python:3.11"} | SOCKET,
        adminer={"image": "adminer"},
        db=build("db", "FROM postgres:16"),
    )
    for part in (
        "web needs the Docker socket",
        "faultlab find docker-compose.yml --allow-writes --context kind-faultlab",
        "{db: {image: postgres, build: !reset null}}",
        "add --without adminer\n",
        "--service NAME:PORT",
    ):
        assert part in error


@needs_linux
def test_only_a_service_beside_the_application_is_proposed_for_leaving_out() -> None:
    python = build("python", "FROM python:3.11")
    node = build("node", "FROM node")
    assert "--without" not in plan(web=node | PORTS, worker=python, gauge={"image": "python:3.11"} | PORTS)
    assert "--without" not in plan(web={"image": "shop"} | PORTS, cache={"image": "redis"} | PORTS)
    assert "--without" not in plan(web={"image": "shop"} | PORTS, gauge={"image": "python:3.11"} | PORTS)
    assert plan(web=python | PORTS, styles=node).endswith("--without styles")


@needs_linux
def test_the_plan_lists_the_skipped_steps() -> None:
    web = build("web", "FROM python:3.11\nRUN apt-get install -y jq") | PORTS
    assert "Skipped in the build of web: RUN apt-get install (line 2)." in plan(web=web)
