"""A verdict names the programs that it judged, and the images that ran another version."""

import io
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.run import MemberView, VerdictDocument
from faultlab_cli.runs.summary import print_verdict
from faultlab_cli.terminal.console import PipedConsole
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.systems.existing import redis

from tests.unit.operator.scenario.surroundings import LEADS, NAMESPACE, JudgeHere, Lab, run


@pytest.mark.slow
async def test_verdict_terminal_and_report_name_every_version_and_substitution(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def members_report(version: str) -> None:
        view = MemberView(
            name="demo-1", reachable=True, status=msgspec.structs.replace(LEADS, version=version)
        )
        monkeypatch.setattr(lab.hub, "get_views", lambda _: {"demo-1": view})

    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    lab, warning = Lab(tmp_path), "store:2 runs store 1.9, not 2"
    system = {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 3}}
    key, reconciler = await lab.scenario(systems=[system]), ScenarioReconciler(lab.services, lab.store)
    members_report("1.0")
    await run(lab, key, reconciler, until="Fault")
    members_report("1.1")
    status = {"conditions": [{"type": "ImageSubstituted", "status": "True", "message": warning}]}
    lab.kube.put({"kind": "Pod", "metadata": {"name": "demo-1", "namespace": NAMESPACE}, "status": status})
    await run(lab, key, reconciler)
    await reconciler.close()

    directory = lab.store.get_run_path(NAMESPACE, "run", "one")
    verdict = msgspec.json.decode((directory / "verdict.json").read_bytes(), type=VerdictDocument)
    assert (verdict.programs, verdict.substitutions) == ({"demo": "raft 1.0, raft 1.1"}, (warning,))
    terminal = io.StringIO()
    print_verdict(PipedConsole(file=terminal), verdict, directory)
    for text in (terminal.getvalue(), (directory / "report.html").read_text()):
        assert "raft 1.0, raft 1.1" in text
        assert warning in text


def test_valkey_is_not_reported_as_the_redis_that_it_is_compatible_with() -> None:
    status = redis.parse_status("a", "PONG", "redis_version:7.2.4\nvalkey_version:9.1.0\nrole:master")
    assert (status.program, status.version) == ("valkey", "9.1.0")
