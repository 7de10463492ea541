"""`faultlab run --client` with a lock, and what becomes of its code on the way to the pods."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.locks import LockersConfig
from faultlab.masking.manifests import describe_placeholder_problem, mask_manifest
from faultlab_cli.alternatives.variants import RunRequest, apply_request
from faultlab_cli.errors import CliError
from faultlab_cli.own_client.check import remove_faults
from faultlab_cli.own_client.new import write_starter
from faultlab_cli.simulated.admission import Admission
from faultlab_operator.replay.view_model import get_drawing
from faultlab_operator.systems.locks.children import build_client_children, build_server_children
from faultlab_operator.systems.locks.resource import LockComparison

from tests.support import ROOT
from tests.support.sentences import assert_mentions

EXAMPLES = ROOT / "examples/own-locks"


@pytest.fixture(autouse=True)
def _project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_starter("lock", tmp_path)


def add_locks(*files: Path | str, scenario: str = "lock-holder-pauses", **options: Any) -> dict[str, Any]:
    request = RunRequest(Path(scenario), clients=tuple(map(Path, files)), **options)
    return apply_request(request.load()[0], request).document


def get_comparison(scenario: dict[str, Any]) -> dict[str, Any]:
    comparison: dict[str, Any] = scenario["spec"]["systems"][0]
    return comparison | {"metadata": {"name": "locks", "namespace": "lab", "uid": "1"}}


@pytest.mark.slow
def test_locks_join_the_default_backends_with_their_servers_modules_and_packages() -> None:
    scenario = add_locks("my_lock.py", EXAMPLES / "late_expiry.py", EXAMPLES / "pottery_redlock.py")
    assert Admission("faultlab").admit(remove_faults(scenario))["spec"]["timeline"] == []
    comparison = LockComparison.parse(Admission("faultlab").admit(get_comparison(scenario)))
    names = [backend.name for backend in comparison.spec.backends]
    assert names == ["redis", "redlock", "etcd", "raft", "my-lock", "late-expiry", "pottery"]
    children = {
        pod["metadata"]["name"]: (files, pod) for files, pod in build_client_children(comparison, "lab")
    }
    files, _ = children["locks-late-expiry-holder"]
    assert any(path.endswith("one_redis.py") for path in json.loads(files["data"]["files.json"])["text"])
    files, pod = children["locks-pottery-clients"]
    config = msgspec.json.decode(files["data"]["config.json"], type=LockersConfig)
    assert config.url.count("locks-pottery-") == 5
    assert config.code is not None
    assert config.code.requirements == ("pottery",)
    assert "pottery" in pod["spec"]["containers"][0]["env"][0]["value"]


def test_a_backend_of_the_same_name_keeps_its_settings() -> None:
    backends = "backends=[{type: raft, members: 1, lockClass: {name: my-lock, inline: old, image: mine}}]"
    comparison = LockComparison.parse(get_comparison(add_locks("my_lock.py", settings=(backends,))))
    (files, pod), _ = build_client_children(comparison, "lab")
    assert Path("my_lock.py").read_text() in files["data"].values()
    assert pod["spec"]["containers"][0]["image"] == "mine"
    assert "raft://locks-my-lock-0.locks-my-lock.lab.svc" in files["data"]["config.json"]
    (cluster,) = [
        child for child in build_server_children(comparison, "lab") if child["kind"] == "RaftCluster"
    ]
    assert cluster["metadata"]["name"] == "locks-my-lock"


def test_a_locks_secrets_are_masked_and_the_open_page_gets_none_of_its_code() -> None:
    Path("my_lock.py").write_text('PASSWORD = "marker-Zq81xw"\nclass Lock:\n    servers = "redis"\n')
    scenario = add_locks("my_lock.py")
    masked = mask_manifest(scenario)
    assert "marker-Zq81xw" not in json.dumps(masked)
    assert_mentions(describe_placeholder_problem(masked["spec"]), "lockClass.inline", "--client")
    drawing = get_drawing(get_comparison(scenario))
    assert drawing is not None
    assert drawing.settings["backends"][-1]["lockClass"] == {"name": "my-lock"}


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("class Client: ...", ("no class Lock",)),
        ("class Lock: ...", ("line 1", "servers")),
        ("class Lock:\n    servers = ['redis']", ("line 2", "servers")),
        ("class Lock:\n    servers: str = 'etcd'\n    requirements = NEEDS", ("line 3", "requirements")),
        ("class Lock:\n    servers = 'etcd'\n    name = 'guard'", ("line 3", "name")),
        ("class Lock:\n    def acquire(:", ("line 2", "SyntaxError")),
    ],
)
def test_a_file_that_declares_no_lock_is_refused_with_its_line(text: str, words: tuple[str, ...]) -> None:
    Path("my_lock.py").write_text(text)
    with pytest.raises(CliError) as raised:
        add_locks("my_lock.py")
    assert_mentions(str(raised.value), "my_lock.py", *words)


def test_locks_need_a_comparison_with_room_and_names_of_their_own() -> None:
    with pytest.raises(CliError, match="LockComparison"):
        add_locks("my_lock.py", scenario="raft-clock-jump")
    with pytest.raises(CliError, match="both named my-lock"):
        add_locks("my_lock.py", "my_lock.py")
    with pytest.raises(CliError, match="at most 8"):
        add_locks(*EXAMPLES.glob("*.py"))
