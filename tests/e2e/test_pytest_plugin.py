"""The pytest plugin as its users meet it: a project of their own, run by a pytest of its own."""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import psutil
import pytest
import yaml

from tests.e2e.lab import Lab, plain_environment
from tests.support import ROOT
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.embedded]

PYTEST = [sys.executable, "-m", "pytest", "--basetemp=temporary", "--junitxml=junit.xml"]
SHORT = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "Scenario",
    "metadata": {"name": "short"},
    "spec": {
        "systems": [
            {
                "apiVersion": "faultlab.dev/v1alpha1",
                "kind": "RaftCluster",
                "metadata": {"name": "demo"},
                "spec": {"replicas": 3},
            }
        ],
        "load": {
            "system": {"kind": "RaftCluster", "name": "demo"},
            "users": 9,
            "arrival": {"mode": "constantRate", "operationsPerSecond": 200},
            "mix": {"read": 50, "write": 50},
            "keys": {"count": 2},
            "operationTimeout": "200ms",
        },
        "warmUp": {"duration": "1s", "minimumOperationsPerSecond": 10},
        "timeline": [
            {
                "at": "1s",
                "fault": {
                    "kind": "NetworkPartition",
                    "spec": {
                        "topology": {"type": "minority", "with": {"role": "leader"}, "size": 1},
                        "duration": "6s",
                    },
                },
            }
        ],
        "settle": "2s",
        "expect": [{"check": "linearizable"}],
    },
}
MORE_TESTS = """
import kubernetes  # Reads KUBECONFIG now, long before there is a world.
from kopf.testing import KopfRunner
from test_greeter import GREETING


def test_in_this_process(kubernetes_world):
    kubernetes_world.apply("crd.yaml", GREETING)
    with KopfRunner(["run", "--standalone", "-A", "greeter.py"]):
        pod = kubernetes_world.wait("greeting/first", lambda it: it["status"]["pod"])["status"]["pod"]
    kubernetes_world.wait(f"pod/{pod}", timeout_s=3)  # Fails: there is no busybox in this module.


def test_broken(faultlab):
    broken = {"checkQuorum": False, "testing.breakRule": "staleReads"}
    assert faultlab.run("short.yaml", set=broken, world="simulation").passed
"""


def save_examples(page: str, folder: Path) -> None:
    """Writes the page's code blocks that begin with a file's name."""
    text = (ROOT / "docs" / page).read_text()
    for name, content in re.findall(r"```\w+\n# (\S+)\n(.*?)```", text, re.DOTALL):
        (folder / name).write_text(content)


def outcomes(project: Path) -> dict[str, str]:
    """Each test's failure message; empty if it passed."""
    cases = ElementTree.parse(project / "junit.xml").iter("testcase")
    return {case.attrib["name"]: "".join(problem.text or "?" for problem in case) for case in cases}


def processes_of(project: Path) -> list[psutil.Process]:
    """Returns the project's processes. Pods have another environment, but cannot outlive their world."""
    every = psutil.process_iter(["environ"])
    return [process for process in every if (process.info["environ"] or {}).get("PROJECT") == str(project)]


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / "pytest.ini").touch()
    (tmp_path / "short.yaml").write_text(yaml.safe_dump(SHORT))
    return tmp_path


def start(project: Path, *options: str, **variables: str) -> subprocess.Popen[bytes]:
    environment = plain_environment() | {"PROJECT": str(project)} | variables
    with (project / "output").open("wb") as output:
        return subprocess.Popen([*PYTEST, *options], cwd=project, env=environment, stdout=output)


@pytest.mark.extended
def test_the_documented_operator_is_tested_away_from_the_users_cluster_and_failures_explain_themselves(
    project: Path,
) -> None:
    shutil.copytree(ROOT / "examples" / "greeter", project, dirs_exist_ok=True)
    (project / "test_more.py").write_text(MORE_TESTS)
    with socket.create_server(("127.0.0.1", 0)) as theirs:
        port = str(theirs.getsockname()[1])
        kubeconfig = {
            "clusters": [{"name": "theirs", "cluster": {"server": f"http://127.0.0.1:{port}"}}],
            "contexts": [{"name": "theirs", "context": {"cluster": "theirs"}}],
            "current-context": "theirs",
        }
        (project / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
        in_a_pod = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": port}
        with start(project, "-n", "2", KUBECONFIG=str(project / "kubeconfig"), **in_a_pod) as run:
            assert run.wait() == pytest.ExitCode.TESTS_FAILED
        theirs.setblocking(False)
        with pytest.raises(BlockingIOError):
            theirs.accept()
    assert yaml.safe_load((project / "kubeconfig").read_text()) == kubeconfig
    found = outcomes(project)
    assert found["test_a_greeting_gets_a_pod_that_goes_with_it"] == ""
    assert re.search(
        r"waited 3 s for pod/first-\w+ to be ready.*busybox", found["test_in_this_process"], re.S
    )
    proof = r"Fail: short.*Proof of linearizable:\n.* client \d+ .*Report: (\S+)"
    shown = re.search(proof, found["test_broken"], re.S)
    assert shown, found["test_broken"]
    assert Path(shown[1]).is_file()
    wait_until(lambda: not processes_of(project), "nothing is left", 10)


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_the_documented_scenarios_pass_and_a_run_sees_what_the_test_applied(project: Path) -> None:
    save_examples("ci.md", project)
    (project / "test_more.py").write_text(
        "import pathlib, yaml\n"
        "def test_deployed(faultlab):\n"
        "    scenario = yaml.safe_load(pathlib.Path('short.yaml').read_text())\n"
        "    faultlab.cluster.apply(*scenario['spec'].pop('systems'))\n"
        "    faultlab.cluster.wait('raft/demo', timeout_s=90)\n"
        "    assert faultlab.run(scenario).passed\n"
    )
    with start(project) as run:
        assert run.wait() == 0, (project / "output").read_text()
    assert len(outcomes(project)) == 3
    wait_until(lambda: not processes_of(project), "nothing is left", 10)


@pytest.mark.soak
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGKILL], ids=["ctrl-c", "killed"])
def test_worlds_and_programs_end_with_pytest(project: Path, how: signal.Signals) -> None:
    (project / "test_it.py").write_text(
        "def test_it(faultlab, kubernetes_world):\n"
        "    kubernetes_world.start('sleep 600')\n"
        "    faultlab.run('short.yaml', set={'settle': '2m'})\n"
    )
    with start(project, "-s") as run:
        wait_until(lambda: "WarmUp" in (project / "output").read_text(), "the run is under way", 90)
        os.kill(run.pid, how)
    wait_until(lambda: not processes_of(project), "nothing is left", 30)
    assert not list(project.glob("temporary/*/world/kubeconfig"))


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_on_a_cluster_workers_take_turns_and_a_killed_pytest_leaves_no_scenario(
    project: Path, world_lab: Lab, namespace: str
) -> None:
    (project / "test_it.py").write_text(
        "def test_one(faultlab): assert faultlab.run('short.yaml').passed\n"
        "def test_two(faultlab): assert faultlab.run('short.yaml').passed\n"
    )
    kubeconfig = Path(world_lab.environment["FAULTLAB_HOME"], "kubeconfig")
    options = f"--faultlab-kubeconfig={kubeconfig}", f"--faultlab-namespace={namespace}"
    with start(project, "-n", "2", *options) as run:
        assert run.wait() == 0, (project / "output").read_text()
    with start(project, "-s", *options) as run:
        wait_until(lambda: "WarmUp" in (project / "output").read_text(), "the run is under way", 120)
        assert world_lab.object("scenario", "short", namespace)
        run.kill()
    wait_until(lambda: not world_lab.object("scenario", "short", namespace), "the scenario is deleted", 30)
