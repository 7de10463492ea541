"""`faultlab run --world simulation`: the same YAML, judged alike, the same again for the same seed."""

import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import msgspec
import pytest
import yaml
from rich.console import Console

from faultlab.systems.raft.settings import make_core_config
from faultlab_cli.errors import CliError
from faultlab_cli.main import main
from faultlab_cli.runs.judging import judge_folder
from faultlab_cli.runs.scenario_file import load_scenario
from faultlab_cli.simulated.run import simulate_scenario
from faultlab_cli.simulated.world import SimulatedEnvironment, get_simulated_cluster
from faultlab_cli.terminal.documents import Output
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems.raft.children import build_initial_membership, build_raft_config

from tests.support.sentences import assert_mentions

pytestmark = pytest.mark.slow

SCENARIO = """
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: short}
spec:
  title: The leader of three is cut off
  systems:
    - apiVersion: faultlab.dev/v1alpha1
      kind: RaftCluster
      metadata: {name: demo}
      spec: {replicas: 3, checkQuorum: %(checkQuorum)s, testing: %(testing)s}
  load:
    system: {kind: RaftCluster, name: demo}
    users: 6
    arrival: {mode: constantRate, operationsPerSecond: 150}
    mix: {read: 45, write: 25, cas: 10, append: 10, incr: 10}
    keys: {count: 3}
    operationTimeout: 500ms
  warmUp: {duration: 1s, minimumOperationsPerSecond: 50}
  timeline:
    - at: 500ms
      fault: {kind: NetworkPartition, spec: {topology: {type: isolate, with: {role: leader}}, duration: 4s}}
  settle: 1s
  expect:
    - {check: linearizable}
    - {check: leaderChanged}
    - {check: failover, atMost: 2s}
"""


def _file(tmp_path: Path, *, check_quorum: str = "true", testing: str = "null") -> Path:
    path = tmp_path / "scenario.yaml"
    path.write_text(SCENARIO % {"checkQuorum": check_quorum, "testing": testing})
    return path


def _run(*arguments: object, hash_seed: str = "0", **more: str) -> subprocess.CompletedProcess[str]:
    command = [Path(sys.executable).with_name("faultlab"), "run", *map(str, arguments)]
    environment = {"PATH": "/usr/bin:/bin", "HOME": "/nonexistent", "PYTHONHASHSEED": hash_seed}
    environment["PYTHONPATH"] = os.environ.get("PYTHONPATH", "")
    environment |= more
    return subprocess.run(command, capture_output=True, text=True, timeout=100, check=False, env=environment)


def _simulate(scenario: Path, out: Path, seed: int | None = None) -> int:
    """Simulates the scenario in this process, which has imported everything, and returns the exit code."""
    return simulate_scenario(
        load_scenario(scenario), namespace=None, out=out, seed=seed, console=Console()
    ).exit_code


@pytest.fixture(scope="module")
def simulated(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The files of a run with seed 5."""
    directory = tmp_path_factory.mktemp("simulated")
    for_programs = ("--output", "json", "--junit", directory / "junit.xml")
    options = ("--world", "simulation", "--seed", 5, "--out", directory / "out", *for_programs)
    done = _run(_file(directory), *options, hash_seed="1")
    assert done.returncode == 0, done.stdout + done.stderr
    (directory / "printed.json").write_text(done.stdout)
    return directory / "out"


def test_for_programs_the_verdict_alone_is_on_standard_output(simulated: Path) -> None:
    printed = (simulated.parent / "printed.json").read_bytes()
    assert msgspec.json.decode(printed) == msgspec.json.decode((simulated / "verdict.json").read_bytes())
    assert b'failures="0" errors="0"' in (simulated.parent / "junit.xml").read_bytes()


def test_a_scenario_passes_with_the_files_of_the_other_worlds(simulated: Path) -> None:
    verdict = msgspec.json.decode((simulated / "verdict.json").read_bytes())
    assert verdict["world"] == "simulation"
    assert verdict["leaderBefore"] != verdict["leaderAfter"]
    assert {check["name"]: check["result"] for check in verdict["checks"]} == {
        "linearizable": "pass",
        "leaderChanged": "pass",
        "failover": "pass",
        "electionSafety": "pass",
        "logMatching": "pass",
        "memberInvariants": "pass",
    }
    names = {path.name for path in simulated.iterdir()}
    assert names == {
        "verdict.json", "report.html", "repeat.yaml", "seconds.csv", "events.ndjson", "history.ndjson",
        "run.json",
    }  # fmt: skip


@pytest.fixture
def another_system(tmp_path: Path) -> dict[str, str]:
    """The environment of a Python without what macOS or Windows lack, children included."""
    (tmp_path / "less").mkdir()
    source = Path(__file__).with_name("another_system.py")
    (tmp_path / "less" / "sitecustomize.py").write_text(source.read_text())
    return {
        "PYTHONPATH": str(tmp_path / "less"),
        "PYTHONIOENCODING": "cp1252",
        "PYTHONUTF8": "0",
        "LC_ALL": "C",
    }


def test_the_same_seed_gives_the_same_history_on_another_system_and_another_seed_does_not(
    tmp_path: Path, simulated: Path, another_system: dict[str, str]
) -> None:
    scenario = _file(tmp_path)
    options = ("--world", "simulation", "--seed", 5, "--out", tmp_path / "same")
    done = _run(scenario, *options, hash_seed="2", **another_system)
    assert done.returncode == 0, done.stdout + done.stderr
    assert _simulate(scenario, tmp_path / "another", seed=6) == 0

    history = (simulated / "history.ndjson").read_bytes()
    assert (tmp_path / "same" / "history.ndjson").read_bytes() == history
    assert (tmp_path / "another" / "history.ndjson").read_bytes() != history


def test_a_campaign_runs_its_processes_on_another_system(
    tmp_path: Path, another_system: dict[str, str]
) -> None:
    command = [Path(sys.executable).with_name("faultlab"), "sim", "raft", "--seeds", "2", "--jobs", "2"]
    done = subprocess.run(
        [*command, "--out", tmp_path / "out"], capture_output=True, text=True, check=False, env=another_system
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "2 of 2 seeds" in done.stdout


def test_a_guard_that_is_switched_off_is_a_fail_with_proof(tmp_path: Path) -> None:
    scenario = _file(tmp_path, check_quorum="false", testing="{breakRule: staleReads}")

    assert _simulate(scenario, tmp_path / "out") == 1

    verdict = msgspec.json.decode((tmp_path / "out" / "verdict.json").read_bytes())
    linearizable = next(check for check in verdict["checks"] if check["name"] == "linearizable")
    assert linearizable["result"] == "fail"
    assert linearizable["evidence"]


def test_what_the_simulator_sees_broken_is_a_fail_as_well(tmp_path: Path) -> None:
    scenario = _file(tmp_path, testing="{breakRule: commitWithoutMajority}")

    assert _simulate(scenario, tmp_path / "out") == 1

    verdict = msgspec.json.decode((tmp_path / "out" / "verdict.json").read_bytes())
    (found,) = (check for check in verdict["checks"] if check["name"] == "memberInvariants")
    assert found["result"] == "fail"


def test_a_load_follows_its_shape_and_ends_by_itself_in_virtual_time_too(tmp_path: Path) -> None:
    path = _file(tmp_path)
    plan = "    shape: {steps: [{times: 0.5, duration: 2s}, {times: 1.5}]}\n    stop: {after: 4s}\n"
    path.write_text(
        path.read_text().replace("  warmUp:", plan + "  warmUp:").replace("    - {check: failover", "    #")
    )
    assert _simulate(path, tmp_path / "out", seed=5) == 0
    events = [msgspec.json.decode(line) for line in (tmp_path / "out" / "history.ndjson").open("rb")]
    began = next(event["time"] for event in events) + 1_000_000_000
    (ended,) = (event for event in events if event["process"] == "nemesis")
    assert ended["value"]["what"] == "ended"
    assert 4.0 <= (ended["time"] - began) / 1e9 < 4.5

    def invoked(from_s: float, until_s: float) -> int:
        times = [(event["time"] - began) / 1e9 for event in events if event["type"] == "invoke"]
        return sum(from_s <= time < until_s for time in times)

    assert invoked(2.5, 3.5) > 2 * invoked(0.5, 1.5)


def _two_systems(text: str) -> str:
    system = text[text.index("    - apiVersion") : text.index("  load:")]
    return text.replace("  load:", system.replace("name: demo", "name: other") + "  load:", 1)


@pytest.mark.parametrize(
    ("change", "options", "complaint"),
    [
        (str, ["--seed", "3"], "--seed applies only"),
        (str, ["--world", "simulation", "--context", "kind-x"], "leave --context out"),
        (_two_systems, ["--world", "simulation"], "scenarios that create one RaftCluster"),
        (lambda text: text.replace("users: 6", "users: many"), ["--world", "simulation"], "users"),
        (
            lambda text: text.replace(
                "mode: constantRate, operationsPerSecond: 150", "mode: closedLoop"
            ).replace("    keys:", "    shape: {waves: {times: 2, every: 9s}}\n    keys:"),
            ["--world", "simulation"],
            "constant rate",
        ),
        (
            lambda text: text.replace("    keys:", "    findLimit: {p99: 50ms}\n    keys:"),
            ["--world", "simulation"],
            "findLimit",
        ),
        (str, ["--world", "simulation", "--seed", "-5"], "--seed"),
        (
            lambda text: text + "    - {check: followerLag, during: fault, atMost: '9'}\n",
            ["--world", "simulation"],
            "support the check followerLag",
        ),
        (
            lambda text: text.replace(
                "  load:", "    - {apiVersion: v1, kind: ConfigMap, metadata: {name: other}}\n  load:", 1
            ),
            ["--world", "simulation"],
            "support ConfigMap",
        ),
    ],
)
def test_what_cannot_be_simulated_is_refused_in_a_line(
    tmp_path: Path,
    change: object,
    options: list[str],
    complaint: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    path = _file(tmp_path)
    assert callable(change)
    path.write_text(change(path.read_text()))
    monkeypatch.setattr(sys, "argv", ["faultlab", "run", str(path), *options])
    monkeypatch.setattr(signal, "signal", lambda *_: None)  # those are pytest's here

    with pytest.raises(SystemExit) as ended:
        main()

    assert ended.value.code == 2
    assert complaint in capsys.readouterr().err


def test_ctrl_c_is_handled_while_it_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    steps = []

    def interrupted(_: SimulatedEnvironment, duration_s: float) -> None:
        steps.append(duration_s)
        signal.raise_signal(signal.SIGINT)

    monkeypatch.setattr(SimulatedEnvironment, "advance", interrupted)
    document = load_scenario(_file(tmp_path))

    with pytest.raises(KeyboardInterrupt):
        simulate_scenario(document, namespace=None, out=tmp_path / "out", seed=1, console=Console())

    assert len(steps) == 1


def test_the_simulator_keeps_only_a_window_of_the_log(tmp_path, monkeypatch):
    monkeypatch.setattr("faultlab_cli.simulated.world.MAX_LOG_BYTES", 20 * 1024)
    monkeypatch.setattr("faultlab.systems.raft.simulation.checks.safety.WINDOW", 20)
    advance, kept, commits = SimulatedEnvironment.advance, [], []

    def measured(world, duration_s):
        advance(world, duration_s)
        safety = world.sim.safety
        logs = [view.log.terms for view in world.sim.observer.views.values()]
        kept.extend(map(len, [safety._entries, safety._durable, safety._committed, *logs]))
        commits.append(safety.commit)

    monkeypatch.setattr(SimulatedEnvironment, "advance", measured)
    assert _simulate(_file(tmp_path), tmp_path / "out") == 0
    assert max(kept) < commits[-1] / 2


def _with_network_fault(tmp_path: Path, effects: str) -> Path:
    path = _file(tmp_path)
    start = path.read_text().partition("      fault:")[0]
    start = start.replace("PerSecond: 150", "PerSecond: 300")  # The judge needs 500 operations in a fault.
    fault = f"      fault: {{kind: NetworkFault, spec: {{mode: all, duration: 2s, {effects}}}}}\n"
    path.write_text(f"{start}{fault}  settle: 1s\n  expect: [{{check: linearizable}}]\n")
    return path


def test_a_network_fault_acts_on_whole_messages(tmp_path: Path) -> None:
    effects = 'delay: {time: 5ms}, duplicate: {percent: "100"}, reorder: {percent: "20"}'
    assert _simulate(_with_network_fault(tmp_path, effects), tmp_path / "out") == 0
    (fault,) = msgspec.json.decode((tmp_path / "out" / "run.json").read_bytes())["faults"]
    duplicated, delayed, _ = map(int, re.findall(r"(\d+) messages", fault["measured"].replace(",", "")))
    assert delayed >= 2 * duplicated > 200
    assert_mentions(fault["measured"], "mean delay", "5.0 ms")
    assert (tmp_path / "out" / "report.html").read_text().count(">≈</td>") == 6


def test_the_load_follows_redirects(tmp_path: Path) -> None:
    path = _with_network_fault(tmp_path, "delay: {time: 1ms}")
    path.write_text(path.read_text().replace("replicas: 3,", "replicas: 3, onFollower: redirect,"))
    assert _simulate(path, tmp_path / "out") == 0
    redirects = (tmp_path / "out" / "history.ndjson").read_bytes().count(b"MOVED")
    assert 0 < redirects <= 12  # A client is redirected once, and then knows the leader.


def test_resets_cannot_be_simulated(tmp_path: Path) -> None:
    with pytest.raises(CliError, match="does not support reset"):
        _simulate(_with_network_fault(tmp_path, "reset: {}"), tmp_path / "out")


@pytest.mark.parametrize(("kept", "said"), [(slice(-2), "has only"), (slice(0), "is missing or empty")])
def test_a_copy_with_a_truncated_history_does_not_pass(simulated, tmp_path, kept, said) -> None:
    copy = shutil.copytree(simulated, tmp_path / "copy")
    assert judge_directory(copy).verdict == "Pass"
    history = copy / "history.ndjson"
    history.write_bytes(b"".join(history.read_bytes().splitlines(keepends=True)[kept]))
    verdict = judge_directory(copy)
    assert verdict.verdict == "Inconclusive"
    assert f"history.ndjson {said}" in verdict.reasons[0]


def test_an_unreadable_history_is_reported_to_leave_the_earlier_verdict(simulated, tmp_path) -> None:
    copy = shutil.copytree(simulated, tmp_path / "copy")
    (copy / "history.ndjson").write_text('{"process"\n')
    with pytest.raises(CliError, match=r"verdict\.json.*earlier"):
        judge_folder(copy, None, Output.json)


@pytest.mark.parametrize("share", [0.9, 0.4])
def test_a_copy_with_truncated_events_neither_passes_nor_fails(simulated, tmp_path, share) -> None:
    copy = shutil.copytree(simulated, tmp_path / "copy")
    lines = (copy / "events.ndjson").read_bytes().splitlines(keepends=True)
    kept = int(len(lines) * share)
    (copy / "events.ndjson").write_bytes(b"".join(lines[:kept]))
    verdict = judge_directory(copy)
    assert verdict.verdict == "Inconclusive"
    assert f"events.ndjson has only {kept}" in verdict.reasons[0]


def test_a_refused_fault_is_one_reason(tmp_path: Path) -> None:
    path = _file(tmp_path)
    path.write_text(path.read_text().replace("role: leader", "members: [dmeo-1]"))
    document = load_scenario(path)
    timeline = document["spec"]["timeline"]
    timeline.append({**timeline[0], "at": "9s"})
    outcome = simulate_scenario(document, namespace=None, out=tmp_path / "out", seed=1, console=Console())
    verdict = outcome.verdict
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("interrupted", "notInjected"))
    (reason,) = [reason for reason in verdict.reasons if "short-fault-1" in reason]
    assert reason.endswith("did you mean demo-1?")


def test_a_second_fault_hits_the_former_leader_that_the_first_cut_off(tmp_path: Path) -> None:
    file = _file(tmp_path)
    side = "{type: isolate, with: {hitBy: timeline.0}}"
    again = f"    - {{at: 6s, fault: {{kind: NetworkPartition, spec: {{topology: {side}, duration: 1s}}}}}}\n"
    file.write_text(file.read_text().replace("  settle:", f"{again}  settle:"))
    _simulate(file, tmp_path / "out", seed=1)
    first, second = judge_directory(next((tmp_path / "out").rglob("run.json")).parent).faults
    assert len(first.cut_off) == 1
    assert second.cut_off == first.cut_off


def test_every_setting_of_the_spec_reaches_the_core_in_pods_and_in_the_simulation(tmp_path: Path) -> None:
    spec = {
        "reads": "follower",
        "onFollower": "redirect",
        "preVote": False,
        "checkQuorum": False,
        "maxClockDriftPercent": 20,
        "leaderPriority": {"demo-1": 5},
        "snapshot": {"logSize": "1Mi"},
        "maxUncommitted": "16Mi",
        "electionTimeout": "730ms",
    }
    document = yaml.safe_load(_file(tmp_path).read_text())
    document["spec"]["systems"][0]["spec"] = spec
    scenario = Scenario.parse(document | {"metadata": {"name": "short", "namespace": "lab"}})
    cluster = get_simulated_cluster(scenario)
    in_pod = make_core_config(build_raft_config(cluster, build_initial_membership(cluster, 3)), "demo-0")
    with closing(Recorder(tmp_path)) as recorder:
        simulation = SimulatedEnvironment(scenario, recorder, tmp_path, 1).sim
        simulation.start("demo-0")
    simulated = simulation.list_processes()[0].node.core._state.config

    assert simulated.get_settings() == in_pod.get_settings() == cluster.spec.build_settings().get_settings()
    assert (simulated.pre_vote, simulated.max_uncommitted_bytes) == (False, 16 * 2**20)
    assert simulated.election_ticks == in_pod.election_ticks == 73
