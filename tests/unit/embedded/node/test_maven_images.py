"""Images that consist of jars, with a Maven repository on loopback."""

import base64
import hashlib
import json
import socket
import subprocess
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from faultlab_cli.commands.images import app
from faultlab_cli.doctor.programs import KAFKA_IMAGE
from faultlab_cli.world.images import list_library_images
from faultlab_embedded.images import maven
from faultlab_embedded.images.cache import lock_in_use
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.jars import read_jars
from faultlab_embedded.images.resolver import Resolver
from faultlab_embedded.images.versions import get_tag, parse
from faultlab_embedded.world import down

from tests.support.polling import wait_until
from tests.support.sentences import Fact, assert_mentions
from tests.unit.embedded.node.mirror import serving

TABLE = """
ledger:
  images: [ledger]
  command: [/opt/ledger/bin/start]
  maven: {jars: {1.2.0: ledger.sha256}, directory: /opt/ledger/libs, java: 17}
  mounts: {/opt/ledger/bin: scripts}
# The packages of the conda mirror have a program of their own name.
openjdk: {images: [openjdk], package: java, command: [java]}
"""
LEDGER = "ledger:1.2.0"
CORE, LOG = "com/example/core/1.2.0/core-1.2.0.jar", "com/example/log/3/log-3.jar"


class Repository(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/maven2"
        self.jars = {CORE: b"core\n", LOG: b"log\n"}
        self.logins: dict[str, str | None] = {}
        """The login of each request, by its path."""
        self.redirects = False
        self.withheld_bytes = 0

    def pin(self, file: Path) -> None:
        lines = (f"{hashlib.sha256(data).hexdigest()}  {path}\n" for path, data in self.jars.items())
        file.write_text("# a comment\n\n" + "".join(lines))


class _Handler(BaseHTTPRequestHandler):
    server: Repository

    def do_GET(self) -> None:
        self.server.logins[self.path] = self.headers["Authorization"]
        _, root, path = self.path.split("/", 2)
        data = self.server.jars.get(path, b"")
        if self.server.redirects and root == "maven2":
            self.send_response(302)
            self.send_header("Location", f"/storage/{path}")
        else:
            self.send_response(200 if data else 404)
        self.send_header("Content-Length", str(len(data) + self.server.withheld_bytes))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_: Any) -> None:
        pass


@pytest.fixture(autouse=True)
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Repository]:
    """A machine with Java 21, an empty cache, and no conda-forge."""
    (tmp_path / "images.yaml").write_text(TABLE)
    script(tmp_path / "jdk" / "bin" / "java", "echo openjdk 21.0.2")
    monkeypatch.setenv("FAULTLAB_IMAGE_TABLE", str(tmp_path / "images.yaml"))
    monkeypatch.setenv("FAULTLAB_IMAGE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("FAULTLAB_CONDA_MIRROR", str(tmp_path / "no-channel"))
    monkeypatch.setenv("PATH", str(tmp_path / "jdk" / "bin"))
    with Repository() as repository:
        repository.pin(tmp_path / "ledger.sha256")
        monkeypatch.setenv("FAULTLAB_MAVEN_MIRROR", repository.url)
        threading.Thread(target=repository.serve_forever, args=(0.01,)).start()
        yield repository
        repository.shutdown()


def script(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def images(*arguments: str) -> str:
    return CliRunner().invoke(app, arguments, catch_exceptions=False).stdout


def installed(name: str = LEDGER) -> dict[str, bytes]:
    libs = Path(Resolver().resolve(name).to_image().mounts["/opt/ledger/libs"])
    return {jar.name: jar.read_bytes() for jar in libs.iterdir()}


def refusal(tmp_path: Path) -> str:
    with pytest.raises(ImageError) as caught:
        Resolver().resolve(LEDGER)
    assert not list(tmp_path.glob("cache/ledger/*"))
    return str(caught.value)


@pytest.mark.parametrize("name", [LEDGER, "ledger:1", "ledger"])
def test_only_the_first_use_needs_the_repository(repository: Repository, tmp_path: Path, name: str) -> None:
    assert Resolver().resolve_offline(name) is None
    assert not repository.logins
    assert installed(name) == {"core-1.2.0.jar": b"core\n", "log-3.jar": b"log\n"}
    repository.logins.clear()
    found = Resolver().resolve(name)
    assert_mentions(
        found.description, "ledger 1.2.0", "Maven Central", "openjdk 21.0.2", f"{tmp_path}/jdk/bin"
    )
    assert (found.substitution, Resolver().resolve_offline(name), repository.logins) == ("", found, {})


def test_a_tag_that_is_not_pinned_gets_only_a_patch_release() -> None:
    with pytest.raises(ImageError, match=r"not pinned.*1\.2\.0"):
        Resolver().resolve("ledger:2.0")
    assert not Resolver().cache.list_builds()
    assert_mentions(Resolver().resolve("ledger:1.2.5").substitution, "ledger 1.2.0", "not pinned")


def test_a_jar_with_another_hash_installs_nothing(repository: Repository, tmp_path: Path) -> None:
    repository.jars[LOG] = b"changed"
    message = refusal(tmp_path)
    assert_mentions(message, "log-3.jar", repository.url, "SHA-256")
    assert "not the pinned" in message


def test_a_missing_jar_is_named(repository: Repository, tmp_path: Path) -> None:
    del repository.jars[LOG]
    assert_mentions(refusal(tmp_path), "log-3.jar", repository.url, 404)


def test_a_download_that_breaks_off_is_not_called_a_wrong_hash(
    repository: Repository, tmp_path: Path
) -> None:
    repository.withheld_bytes = 1
    assert "the download broke off" in refusal(tmp_path)


def test_a_jar_has_a_largest_size(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(maven, "MAX_JAR_BYTES", 4)
    assert "larger than" in refusal(tmp_path)


def test_an_unreachable_mirror_is_named_without_its_password(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{refusing.getsockname()[1]}/m"
        monkeypatch.setenv("FAULTLAB_MAVEN_MIRROR", f"http://me:hunter2@{address}")
        message = refusal(tmp_path)
    assert f"from http://{address} (" in message
    assert "FAULTLAB_MAVEN_MIRROR" in message
    assert "hunter2" not in message


def test_a_directory_can_be_the_mirror(
    repository: Repository, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for path, data in repository.jars.items():
        (tmp_path / "my @jars" / path).parent.mkdir(parents=True)
        (tmp_path / "my @jars" / path).write_bytes(data)
    monkeypatch.setenv("FAULTLAB_MAVEN_MIRROR", str(tmp_path / "my @jars"))
    assert len(installed()) == 2
    assert not repository.logins


def settings(folder: Path, mirrors: dict[str, str], servers: str = "") -> Path:
    """`mirrors` are URLs by their `mirrorOf`."""
    entries = "".join(
        f"<mirror><id>own</id><mirrorOf>{of}</mirrorOf><url>{url}</url></mirror>"
        for of, url in mirrors.items()
    )
    folder.mkdir(exist_ok=True)
    (folder / "settings.xml").write_text(
        '<settings xmlns="http://maven.apache.org/SETTINGS/1.0.0">'
        f"<mirrors>{entries}</mirrors><servers>{servers}</servers></settings>"
    )
    return folder / "settings.xml"


@pytest.mark.parametrize(
    ("mirrors", "expected"),
    [
        ({}, maven.CENTRAL),
        ({"snapshots": "a", "*,!central": "b", "external:http:*": "c"}, maven.CENTRAL),
        ({"snapshots": "a", "external:*": "b", "*": "c"}, "b"),
        ({"*": "a", "central": "b"}, "b"),
    ],
)
def test_mavens_settings_choose_the_mirror(tmp_path: Path, mirrors: dict[str, str], expected: str) -> None:
    assert maven.read_configured_url(settings(tmp_path, mirrors)) == expected


def test_settings_may_be_absent_but_not_broken(tmp_path: Path) -> None:
    assert maven.read_configured_url(tmp_path / "settings.xml") == maven.CENTRAL
    (tmp_path / "settings.xml").write_text("<settings>")
    with pytest.raises(ImageError, match=r"cannot read .*settings\.xml"):
        maven.read_configured_url(tmp_path / "settings.xml")


def test_the_mirrors_login_does_not_follow_a_redirect(
    repository: Repository, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    server = "<server><id>own</id><username>me</username><password>${env.TOKEN}</password></server>"
    file = settings(tmp_path / ".m2", {"*": repository.url}, server)
    monkeypatch.setenv("TOKEN", "p@ss/word")
    assert str(repository.server_port) in maven.read_configured_url(file)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("FAULTLAB_MAVEN_MIRROR")
    repository.redirects = True
    assert len(installed()) == 2
    assert repository.logins[f"/maven2/{CORE}"] == f"Basic {base64.b64encode(b'me:p@ss/word').decode()}"
    assert repository.logins[f"/storage/{CORE}"] is None


def test_a_changed_list_is_fetched_again_once_no_pod_uses_it(repository: Repository, tmp_path: Path) -> None:
    prefix = Resolver().resolve(LEDGER).build.directory
    repository.jars[LOG] = b"repaired"
    repository.pin(tmp_path / "ledger.sha256")
    with lock_in_use(prefix), pytest.raises(ImageError, match="a running pod still uses"):
        Resolver().resolve(LEDGER)
    assert installed()["log-3.jar"] == b"repaired"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("# nothing", ["lists no jars"]),
        (f"abc  {CORE}", ["line 1:", "SHA-256"]),
        (f"{'0' * 64}  a/../core.jar", ["line 1: expected"]),
        (f"{'0' * 64}  a/core.jar\n{'0' * 64}  b/core.jar", ["line 2:", "another", "core.jar"]),
    ],
)
def test_an_invalid_list_is_explained(tmp_path: Path, text: str, message: list[Fact]) -> None:
    (tmp_path / "ledger.sha256").write_text(text)
    assert_mentions(refusal(tmp_path), *message)


@pytest.mark.slow
def test_a_java_that_is_too_old_is_replaced_by_conda_forges(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    script(tmp_path / "jdk" / "bin" / "java", "echo openjdk 11.0.2")
    with pytest.raises(ImageError, match=r"Java 17.*look up.*default-jre-headless"):
        Resolver().resolve(LEDGER)
    assert Resolver().resolve_offline(LEDGER) is None
    with serving() as mirror:
        mirror.publish("java", "11.0.2", "17.0.9")
        monkeypatch.setenv("FAULTLAB_CONDA_MIRROR", mirror.url)
        found = Resolver().resolve(LEDGER)
    assert subprocess.check_output([found.find_executable("java")], text=True).startswith("17.0.9")
    assert found.to_image().more_cache_entries == (str(tmp_path / "cache/openjdk/17.0.9-conda-forge"),)


@pytest.mark.slow
def test_the_command_pulls_lists_and_prunes_jars() -> None:
    assert_mentions(images("pull", LEDGER), f"{LEDGER}:", "ledger 1.2.0", "Maven Central")
    (build,) = json.loads(images("list", "-o", "json"))[0]["builds"]
    assert (build["version"], build["source"], build["sizeBytes"] > 0) == ("1.2.0", "maven", True)
    assert "Removed ledger 1.2.0" in images("prune")


@pytest.mark.slow
def test_the_librarys_kafka_is_pinned_and_waits_for_its_first_use() -> None:
    (name,) = (image for image in list_library_images(with_findings=True) if "kafka" in image)
    assert name == KAFKA_IMAGE
    assert name not in list_library_images()
    pins = Resolver().find_program(name).maven
    assert pins is not None
    jars = [jar.name for jar in read_jars(pins.listings[parse(get_tag(name))])]
    assert f"kafka_2.13-{get_tag(name)}.jar" in jars


@pytest.mark.slow
def test_a_container_sees_jars_scripts_and_java(tmp_path: Path, start_world: Callable[..., Any]) -> None:
    script(
        tmp_path / "scripts" / "start", "cat /opt/ledger/libs/*; java; touch /opt/ledger/libs/x || echo no"
    )
    api = start_world(tmp_path / "home")
    try:
        api.run("ledger", [], container={"image": LEDGER})
        wait_until(lambda: api.phase("ledger") == "Succeeded", within_s=60)
        assert {"core", "log", "openjdk 21.0.2", "no"} <= set(api.logs("ledger").splitlines())
    finally:
        down(tmp_path / "home", purge=True)
