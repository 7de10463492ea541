"""The plugin keeps to itself: it imports little, hides the user's cluster, and leaves no process."""

import os
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from faultlab_pytest.clients import redirect_clients
from faultlab_pytest.errors import FaultlabError
from faultlab_pytest.process import Process

from tests.support.polling import wait_until

WORLD = "https://127.0.0.1:1"


def python(code: str) -> str:
    return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout


def is_gone(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def test_pytest_loads_the_plugin(pytestconfig: pytest.Config) -> None:
    assert pytestconfig.pluginmanager.get_plugin("faultlab").__name__ == "faultlab_pytest.plugin"


@pytest.mark.slow
def test_loading_it_imports_nothing_else_and_using_it_blocks_no_module() -> None:
    found = python(
        "import sys, pytest; before = set(sys.modules); import faultlab_pytest.plugin;"
        "print(*sorted(set(sys.modules) - before)); import faultlab_pytest.lab, faultlab_pytest.world;"
        "print([name for name, module in sys.modules.items() if module is None])"
    )
    assert found.splitlines() == ["faultlab_pytest faultlab_pytest.plugin", "[]"]


def test_clients_go_to_the_world_and_afterwards_back(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Uses stand-ins for a library that was imported before, and for one that the test imports."""
    theirs = {"KUBECONFIG": "/theirs", "KUBERNETES_SERVICE_HOST": "cluster.invalid", "no_proxy": "a.invalid"}
    for name, value in {**theirs, "https_proxy": "http://proxy.invalid"}.items():
        monkeypatch.setenv(name, value)
    for name in [name for name in sys.modules if name.startswith("kubernetes")]:
        monkeypatch.delitem(sys.modules, name)
    early = type("Module", (), {"KUBE_CONFIG_DEFAULT_LOCATION": "/theirs"})
    monkeypatch.setitem(sys.modules, "kubernetes.config.kube_config", early)
    ours = str(tmp_path / "kubeconfig")
    with redirect_clients(Path(ours), WORLD):
        assert (early.KUBE_CONFIG_DEFAULT_LOCATION, os.environ["KUBECONFIG"]) == (ours, ours)
        assert "KUBERNETES_SERVICE_HOST" not in os.environ
        assert os.environ["no_proxy"] == "a.invalid,127.0.0.1"
        late = type("Module", (), {"KUBE_CONFIG_DEFAULT_LOCATION": ours})
        monkeypatch.setitem(sys.modules, "kubernetes_asyncio.config.kube_config", late)
    assert early.KUBE_CONFIG_DEFAULT_LOCATION == late.KUBE_CONFIG_DEFAULT_LOCATION == "/theirs"
    assert {name: os.environ[name] for name in theirs} == theirs


def test_an_earlier_login_is_set_aside(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    class Configuration:
        _default = SimpleNamespace(host="https://cluster.invalid")

    for name in [name for name in sys.modules if name.startswith("kubernetes")]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(
        sys.modules, "kubernetes.client.configuration", SimpleNamespace(Configuration=Configuration)
    )
    with redirect_clients(tmp_path / "kubeconfig", WORLD):
        assert Configuration._default is None
    assert Configuration._default.host == "https://cluster.invalid"


@pytest.mark.slow
def test_an_earlier_client_of_another_cluster_fails_the_test(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    class ApiClient:
        def __init__(self, host: str) -> None:
            self.configuration = SimpleNamespace(host=host)

    for name in [name for name in sys.modules if name.startswith("kubernetes")]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "kubernetes.client.api_client", SimpleNamespace(ApiClient=ApiClient))
    with redirect_clients(tmp_path / "first", WORLD):
        clients = [ApiClient(WORLD)]
    clients.append(ApiClient("https://cluster.invalid"))
    second = (tmp_path / "second", "https://127.0.0.1:2")
    with pytest.raises(FaultlabError, match=r"for https://cluster\.invalid was"), redirect_clients(*second):
        pass
    clients.pop()
    with redirect_clients(*second):
        assert os.environ["KUBECONFIG"] == str(tmp_path / "second")


def test_a_program_cleans_up_and_its_children_end_when_its_owner_is_killed(tmp_path: Path) -> None:
    log = tmp_path / "log"
    script = "trap 'echo cleaned; exit' TERM; (trap '' TERM; sleep 60) & echo $!; wait"
    code = (
        "import pathlib, sys; from faultlab_pytest.process import Process;"
        f"kept = Process(['sh', '-c', {script!r}], pathlib.Path({str(log)!r}), grace_s=30); sys.stdin.read()"
    )
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE) as owner:
        wait_until(lambda: log.exists() and log.read_text().endswith("\n"))
        child = int(log.read_text())
        owner.kill()
    wait_until(lambda: is_gone(child) and "cleaned" in log.read_text())


def test_a_program_that_ignores_sigterm_is_killed(tmp_path: Path) -> None:
    process = Process(["sh", "-c", "trap '' TERM; echo ready; sleep 60"], tmp_path / "log", grace_s=0.05)
    wait_until(lambda: process.output)
    assert process.stop() == 128 + signal.SIGKILL
    assert not process.crashed


def test_a_crash_is_noticed_and_a_missing_program_is_named(tmp_path: Path) -> None:
    process = Process(["sh", "-c", "echo broken >&2; exit 3"], tmp_path / "log", grace_s=1)
    assert (process.wait(30), process.crashed, process.output) == (3, True, "broken\n")
    assert process.stop() == 3
    with pytest.raises(FaultlabError, match="cannot start 'no-such-operator'"):
        Process(["no-such-operator"], tmp_path / "log", grace_s=1)
