"""Resolving, pulling and pruning images, with a channel on loopback."""

import json
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from rich.console import Console
from typer.testing import CliRunner

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.commands.images import app
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_documents
from faultlab_cli.world.images import list_library_images, list_scenario_images, prefetch
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.resolver import Resolver
from faultlab_embedded.images.versions import find_nearest, get_tag, parse
from faultlab_embedded.world import down
from faultlab_kube.labels import REPLACEABLE_TAG

from tests.support.polling import wait_until
from tests.support.programs import ETCD, REDIS
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.embedded.node.mirror import Mirror, serving

TABLE = "shop: {images: [example.com/shop], package: shop, command: [shop]}"
SHOP = "example.com/shop"
LOCK = {"name": "etcd", "type": "etcd"}
NATS = "nats:2.12.1-alpine"
GO = 'for a; do [ "$last" != -o ] || install -D "$0" "$a"; last=$a; done'
"""Stands in for Go: its build is a copy of itself."""


@pytest.fixture(autouse=True)
def mirror(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Mirror]:
    """A machine with nothing on its PATH, an empty cache, and one entry in the user's table."""
    (tmp_path / "images.yaml").write_text(TABLE)
    monkeypatch.setenv("FAULTLAB_IMAGE_TABLE", str(tmp_path / "images.yaml"))
    monkeypatch.setenv("FAULTLAB_IMAGE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    with serving() as mirror:
        mirror.publish("shop", "1.2.3", "1.2.10", "2.0.0", "3.0.0rc1")
        mirror.publish("etcd", "3.4.16")
        monkeypatch.setenv("FAULTLAB_CONDA_MIRROR", mirror.url)
        yield mirror


def script(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\nPATH=/usr/bin:/bin\n{text}\n")
    path.chmod(0o755)


def images(*arguments: str) -> str:
    return CliRunner().invoke(app, arguments, catch_exceptions=False).stdout


@pytest.mark.parametrize(
    ("tag", "expected"),
    [("7", "7.4.1"), ("7.0-alpine", "7.0.12"), ("v7.0.5", "7.0.4"), ("7.1", "7.0.12"), ("5", "6.2.6")],
)
def test_the_nearest_version_stays_in_the_closest_series(tag: str, expected: str) -> None:
    versions = map(parse, ("6.2.6", "7.0.4", "7.0.12", "7.4.1", "8.0.0"))
    assert find_nearest(versions, parse(tag)) == parse(expected)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tag", "version", "substituted"),
    [("1.2.3", "1.2.3", False), ("1", "1.2.10", False), ("latest", "2.0.0", False), ("1.2.4", "1.2.3", True)],
)
def test_only_the_first_use_needs_the_network(
    mirror: Mirror, tag: str, version: str, substituted: bool
) -> None:
    steps: list[tuple[str, int, int]] = []
    found = Resolver().resolve(f"{SHOP}:{tag}", lambda *step: steps.append(step))
    assert (
        subprocess.check_output([found.find_executable()], text=True)
        == f"{version} {found.build.directory}\n"
    )
    assert bool(found.substitution) == substituted
    assert steps[-1][1] == steps[-1][2] > 0
    mirror.requests.clear()
    assert Resolver().resolve(f"{SHOP}:{tag}") == found
    assert not mirror.requests


@pytest.mark.parametrize("tag", ["1.3", "1.1.3", "2.1", "4"])
def test_another_series_is_refused_with_the_versions_that_exist(tmp_path: Path, tag: str) -> None:
    script(tmp_path / "bin" / "shop", "echo shop 0.9.1")
    with pytest.raises(ImageError, match=r"0\.9\.1, 1\.2\.10, 2\.0\.0\b.*kind"):
        Resolver().resolve(f"{SHOP}:{tag}")
    assert not Resolver().cache.list_builds()


@pytest.mark.parametrize(
    ("tag", "installed", "runs"),
    [("17.2", "17.9", True), ("17.2", "18.2", False), ("9.6.1", "9.6.9", True), ("9.5", "9.6.9", False)],
)
def test_a_patch_release_is_what_the_program_calls_one(tag: str, installed: str, runs: bool) -> None:
    postgres = Resolver().find_program("postgres")
    assert (postgres.get_series(parse(tag)) == postgres.get_series(parse(installed))) == runs


@pytest.mark.slow
def test_only_the_labs_own_scenarios_get_another_series_of_etcd() -> None:
    (own,) = read_documents(SCENARIOS.folder / "etcd-leader-partition.yaml")
    for scenario in (own, {"spec": {"systems": [{"kind": "LockComparison", "spec": {"backends": [LOCK]}}]}}):
        console = Console(record=True)
        prefetch(scenario, console)
        assert "runs etcd 3.4.16" in console.export_text()
    edited = json.loads(json.dumps(own).replace(ETCD, "quay.io/coreos/etcd:v3.5.21"))
    with pytest.raises(CliError, match=r"3\.4\.16"):
        prefetch(edited, Console())


def test_the_path_is_used_only_if_its_version_fits(mirror: Mirror, tmp_path: Path) -> None:
    script(tmp_path / "bin" / "shop", "echo shop 1.2.5")
    assert Resolver().resolve(f"{SHOP}:1.2").build.source == "PATH"
    assert not mirror.requests
    assert Resolver().resolve(f"{SHOP}:1.2.10").build.source == "conda-forge"
    assert Resolver().resolve(f"{SHOP}:1.2").build.source == "PATH"


def test_a_pull_retries_a_version_that_was_unavailable(mirror: Mirror) -> None:
    assert "runs shop 2.0.0, not 2.1" in Resolver().resolve(f"{SHOP}:2.1", any_version=True).substitution
    mirror.publish("shop", "2.1.0")
    assert images("pull", f"{SHOP}:2.1") == f"{SHOP}:2.1: shop 2.1.0 from conda-forge\n"


def test_a_failing_channel_is_named_without_its_password(
    mirror: Mirror, monkeypatch: pytest.MonkeyPatch
) -> None:
    Resolver().resolve(f"{SHOP}:1")
    monkeypatch.setenv("FAULTLAB_CONDA_MIRROR", mirror.url.replace("://", "://me:secret@") + "-gone")
    message = Resolver().resolve(f"{SHOP}:2", any_version=True).substitution
    assert_mentions(message, "shop 1.2.10, not 2", f"{mirror.url}-gone")
    assert "secret" not in message


def test_a_package_with_a_wrong_checksum_is_rejected(mirror: Mirror) -> None:
    mirror.files["shop-2.0.0-0.tar.bz2"] = mirror.files["shop-1.2.3-0.tar.bz2"]
    with pytest.raises(ImageError, match="cannot fetch shop"):
        Resolver().resolve(f"{SHOP}:2")
    assert not Resolver().cache.list_builds()


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_an_interrupted_pull_leaves_a_usable_cache(mirror: Mirror, tmp_path: Path, number: int) -> None:
    mirror.may_finish.clear()
    command = [Path(sys.executable).with_name("faultlab"), "images", "pull", f"{SHOP}:2"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as pull:
        assert mirror.downloading.wait(60)
        pull.send_signal(number)
        assert "Traceback" not in pull.communicate(timeout=30)[1]
    assert pull.returncode in (-signal.SIGKILL, 130)
    assert not Resolver().cache.list_builds()
    mirror.may_finish.set()
    assert Resolver().resolve(f"{SHOP}:2").find_executable()
    assert not list(tmp_path.glob("cache/shop/.*"))


def test_two_pulls_at_once_download_once(mirror: Mirror) -> None:
    waiting = threading.Event()

    def progress(step: str, *_: int) -> None:
        if step.startswith("waiting"):
            waiting.set()

    mirror.may_finish.clear()
    with ThreadPoolExecutor() as threads:
        first, second = (threads.submit(Resolver().resolve, f"{SHOP}:2", progress) for _ in range(2))
        assert waiting.wait(30)
        mirror.may_finish.set()
    assert first.result() == second.result()
    assert sum(path.endswith(".tar.bz2") for path in mirror.requests) == 1


def test_only_an_explicit_pull_builds_with_go(tmp_path: Path) -> None:
    script(tmp_path / "bin" / "go", "echo no compiler >&2; exit 1")
    with pytest.raises(ImageError, match=f"`faultlab images pull {ETCD}`"):
        Resolver().resolve(ETCD)
    assert "server/v3@v3.6.17: no compiler" in Resolver().pull(ETCD, any_version=True).substitution
    script(tmp_path / "bin" / "go", GO)
    assert "etcd 3.4.16 from" in images("pull", "--no-build", ETCD)
    assert Resolver().pull(ETCD).find_executable("etcdctl")
    assert_mentions(Resolver().resolve(ETCD).description, "etcd 3.6.17", "Go module")


@pytest.mark.slow
def test_a_program_that_only_go_can_supply_is_built_on_first_use(tmp_path: Path) -> None:
    with pytest.raises(ImageError, match=r"Go 1\.21.*https://go\.dev/dl"):
        Resolver().resolve(NATS)
    script(tmp_path / "bin" / "nats-server", "echo nats-server: v2.12.0")
    assert "runs nats 2.12.0, not 2.12.1" in Resolver().resolve(NATS).substitution
    script(tmp_path / "bin" / "go", GO)
    assert Resolver().resolve_offline(NATS) is None
    found = Resolver().resolve(NATS)
    assert (found.description, found.substitution) == (Mentioning("nats 2.12.1", "Go module"), "")
    assert Resolver().resolve_offline(NATS) == found
    assert "Kept nats 2.12.1" in images("prune")


def test_go_needs_a_complete_version(tmp_path: Path) -> None:
    script(tmp_path / "bin" / "go", GO)
    with pytest.raises(ImageError, match="complete version"):
        Resolver().resolve("nats:2.12")


@pytest.mark.parametrize(
    ("image", "server", "answer", "version"),
    [
        ("mysql", "mysqld", "/usr/sbin/mysqld  Ver 8.4.2 for Linux on x86_64 (conda-forge)", (8, 4, 2)),
        ("mysql", "mysqld", "mysqld  Ver 8.0.43-0ubuntu0.24.04.1 for Linux on x86_64 ((Ubuntu))", (8, 0, 43)),
        ("mysql", "mysqld", "mysqld  Ver 10.11.19-MariaDB-0+deb12u1 for debian-linux-gnu on x86_64", None),
        ("mongo", "mongod", "db version v8.0.23", (8, 0, 23)),
    ],
)
def test_an_installed_database_is_known_by_its_own_answer(
    tmp_path: Path, image: str, server: str, answer: str, version: tuple[int, ...] | None
) -> None:
    script(tmp_path / "bin" / server, f"echo '{answer}'")
    builds = Resolver().list_builds(Resolver().find_program(image))
    assert [build.version for build in builds] == ([version] if version else [])


def test_no_older_etcd_opens_a_volumes_data(tmp_path: Path) -> None:
    database = tmp_path / "volume" / "data" / "member" / "snap" / "db"
    database.parent.mkdir(parents=True)
    database.write_bytes(b"\0clusterVersion3.0.0\0clusterVersion3.5.0key")
    volumes = [str(tmp_path / "volume")]
    resolve = partial(Resolver().resolve, any_version=True)
    assert resolve(ETCD).build.version == (3, 4, 16)
    for image in (ETCD, "quay.io/coreos/etcd:v3.4.16"):
        with pytest.raises(ImageError, match=r"etcd 3\.5 wrote its data"):
            resolve(image, volumes=volumes)
    script(tmp_path / "bin" / "etcd", "echo etcd Version: 3.5.1")
    assert "runs etcd 3.5.1" in resolve(ETCD, volumes=volumes).substitution


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[", "line 1"),
        ("- shop", "Expected `object`"),
        ("../shop: {}", "matching regex"),
        ("shop: {images: [shop]}", "entry shop: .*`command`"),
        ("shop: {images: ['shop:1'], command: [shop]}", "without a tag"),
        (TABLE.replace("package", "pakage"), "unknown field `pakage`"),
        (TABLE.replace("}", ", volumes: [/a/../..]}"), "volumes"),
        (TABLE.replace("}", ", files: {/a: b}}"), "not in any of `volumes`"),
        (TABLE.replace("}", ", versionPattern: '('}"), "not a regular expression"),
    ],
)
def test_an_invalid_table_is_explained(tmp_path: Path, text: str, message: str) -> None:
    (tmp_path / "images.yaml").write_text(text)
    with pytest.raises(ImageError, match=rf"images\.yaml.*{message}"):
        Resolver()


@pytest.mark.slow
def test_prune_keeps_the_images_of_the_library() -> None:
    images("pull", ETCD, f"{SHOP}:2")
    assert "Removed shop 2.0.0" in images("prune")
    builds = {image["name"]: image["builds"] for image in json.loads(images("list", "-o", "json"))}
    assert (builds["shop"], builds["etcd"][0]["version"]) == ([], "3.4.16")
    assert "Removed etcd 3.4.16" in images("prune", "--all")


def test_prune_spares_other_files_in_the_cache_directory() -> None:
    foreign = [Resolver().cache.root / name for name in (".index", "downloads/.partial-1")]
    for directory in foreign:
        directory.mkdir(parents=True)
    images("prune", "--all")
    assert all(directory.exists() for directory in foreign)


@pytest.mark.slow
def test_a_pull_without_names_leaves_out_the_published_findings(monkeypatch: pytest.MonkeyPatch) -> None:
    def pulled(*options: str) -> set[str]:
        return {line.partition(":")[0] for line in images("pull", *options).splitlines()}

    monkeypatch.setattr(Resolver, "pull", Mock(return_value=Mock(description="", substitution="")))
    usual = pulled()
    assert "redis" in usual
    assert pulled("--all") - usual >= {"nats", "mongo", "mysql"}


def test_the_library_pins_exact_versions() -> None:
    names = list_library_images(with_findings=True)
    assert {REDIS, ETCD} <= set(names)
    for name in names:
        assert len(parse(get_tag(name))) == (2 if name.startswith("postgres:") else 3), name
    assert list_scenario_images({"spec": {"systems": [{"kind": "LockComparison"}, {"kind": "Service"}]}}) == [
        ETCD,
        REDIS,
    ]
    upgrade = {"spec": {"template": {"spec": {"containers": [{"name": "store", "image": REDIS}]}}}}
    assert list_scenario_images({"spec": {"changes": [{"spec": {"replicas": 3}}, upgrade]}}) == [REDIS]


@pytest.mark.slow
def test_pods_report_pulls_substitutions_and_failures(
    mirror: Mirror, tmp_path: Path, start_world: Callable[..., Any]
) -> None:
    def events(pod: str) -> dict[str, str]:
        found = api.call("GET", f"/api/v1/namespaces/default/events?fieldSelector=involvedObject.name={pod}")
        return {event["reason"]: event["message"] for event in found["items"]}

    api = start_world(tmp_path / "home")
    try:
        spec = {"container": {"image": f"{SHOP}:1.3"}, "restartPolicy": "Always"}
        api.run("near", ["sh", "-c", "shop; sleep 60"], labels={REPLACEABLE_TAG: "1.3"}, **spec)
        api.run("strict", ["shop"], **spec)
        container = {"name": "c", "image": f"{SHOP}:1.3", "command": ["sleep", "60"]}
        template = {"metadata": {"labels": {"app": "set"}}, "spec": {"containers": [container]}}
        stateful_set = {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "metadata": {"name": "set", "labels": {REPLACEABLE_TAG: "1.3"}},
            "spec": {"serviceName": "set", "selector": {"matchLabels": {"app": "set"}}, "template": template},
        }
        api.call("POST", "/apis/apps/v1/namespaces/default/statefulsets", stateful_set)
        wait_until(lambda: api.phase("set-0") == "Running", "the StatefulSet's label counts for its pod")
        api.run("missing", [], container={"image": "valkey/valkey:9"})
        wait_until(
            lambda: api.phase("near") == "Running" and api.logs("near").startswith("1.2.10 "), within_s=60
        )
        seen = events("near")
        assert seen["Pulling"] == f'Pulling image "{SHOP}:1.3"'
        assert "shop 1.2.10 from conda-forge" in seen["Pulled"]
        conditions = {condition["type"]: condition for condition in api.pod("near")["status"]["conditions"]}
        assert conditions["ImageSubstituted"]["message"] == seen["ImageSubstituted"]
        assert "ErrImagePull: no valkey is available" in wait_until(lambda: events("missing").get("Failed"))
        assert "1.2.10, 2.0.0" in wait_until(lambda: events("strict").get("Failed"))
        assert "a running pod uses it" in images("prune", "--all")

        # A stored pod from before the label starts again with its substitute.
        api.merge("/api/v1/namespaces/default/pods/near", {"metadata": {"labels": None}})
        down(tmp_path / "home")
        api = start_world(tmp_path / "home")
        wait_until(
            lambda: api.container("near")["restartCount"] and "running" in api.container("near")["state"]
        )

        mirror.may_finish.clear()
        api.run("stalled", [], container={"image": f"{SHOP}:2"})
        wait_until(lambda: "Pulling" in events("stalled"))
        api.delete("pods", "stalled")
        wait_until(lambda: api.pod("stalled") is None, "a pod can be deleted during its pull")
    finally:
        down(tmp_path / "home", purge=True)
    assert "Removed shop 1.2.10" in images("prune", "--all")


@pytest.mark.parametrize("name", ["mine", "mine:1.4"])
def test_a_users_server_is_not_started_to_learn_its_version(tmp_path: Path, name: str) -> None:
    script(tmp_path / "build" / "server", f"touch {tmp_path}/started")
    entry = f"mine: {{images: [mine], command: [server], installedIn: [{tmp_path}/build]}}"
    (tmp_path / "images.yaml").write_text(entry)
    assert images("pull", name) == f"{name}: mine of unknown version from {tmp_path}/build\n"
    assert f"{tmp_path}/build" in images("list")
    image = Resolver().resolve(name).to_image()
    assert (image.path, image.substitution) == ((f"{tmp_path}/build",), "")
    assert not (tmp_path / "started").exists()


def test_a_version_command_is_run_and_named_if_it_fails(tmp_path: Path) -> None:
    entry = "mine: {images: [mine], command: [server], versionCommand: [server, version]}"
    (tmp_path / "images.yaml").write_text(entry)
    script(tmp_path / "bin" / "server", "echo 1.4.2")
    assert Resolver().resolve("mine:1.4").build.version == (1, 4, 2)
    script(tmp_path / "bin" / "server", "exit 1")
    with pytest.raises(ImageError, match="versionCommand `server version`"):
        Resolver().resolve("mine:1.4")
