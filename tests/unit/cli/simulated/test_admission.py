"""A simulation refuses what an API server refuses, before it starts."""

from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest
import yaml
from rich.console import Console

from faultlab_cli.errors import CliError
from faultlab_cli.simulated.admission import Admission
from faultlab_cli.simulated.run import simulate_scenario

from tests.support import ROOT

SCENARIO = ROOT / "chaos" / "scenarios" / "raft-leader-partition.yaml"
EXAMPLE: dict[str, Any] = yaml.safe_load(SCENARIO.read_text())


def scenario(path: str = "", **changes: Any) -> dict[str, Any]:
    """The example with other values under a path such as `spec.systems.0`."""
    document = deepcopy(EXAMPLE)
    parent: Any = document
    for part in filter(None, path.split(".")):
        parent = parent[int(part) if part.isdigit() else part]
    parent.update(changes)
    return document


SYSTEM = "spec.systems.0.spec"
WINDOW = {"at": "1s", "fault": {"kind": "OutsideFault", "spec": {"duration": "5s"}}}
NODE_LOSS = {
    "at": "1s",
    "fault": {"kind": "NodeFault", "spec": {"action": "isolate", "nodes": ["a"], "duration": "5s"}},
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("document", "complaint"),
    [
        (scenario("spec", nonsense=1), 'unknown field "spec.nonsense"'),
        (scenario(SYSTEM, nonsense=1), r'RaftCluster demo is refused: .*unknown field "spec.nonsense"'),
        (scenario(apiVersion="foo/v9"), "does not know foo/v9 Scenario"),
        (scenario("metadata", name="Bad Name!"), "lowercase RFC 1123"),
        (scenario("metadata", namespace="Bad!"), "lowercase RFC 1123"),
        (scenario(SYSTEM, electionTimeout="100ms", heartbeatInterval="90ms"), "at most a third"),
        (scenario(SYSTEM, replicas=6), "replicas must be odd"),
        (scenario(SYSTEM, reads="lease", checkQuorum=False), "reads: lease needs checkQuorum"),
        (scenario(SYSTEM, leaderPriority={"other-0": 1}), "another cluster"),
        (
            scenario("spec.timeline.0.fault.spec", topology={"type": "isolate", "with": {"role": "king"}}),
            "NetworkPartition .*-fault-1 is refused: .*spec.topology.with.role",
        ),
        (scenario("spec.timeline.0.fault.spec.topology", **{"with": 2**63}), "spec.topology.with"),
        (scenario("spec", timeline=[WINDOW]), "does not support OutsideFault"),
        (scenario("spec", timeline=[NODE_LOSS]), "no nodes for a NodeFault.*kind-up`$"),
        (scenario("spec.load.system", name="other"), "scenarios that create one RaftCluster"),
    ],
)
def test_what_a_cluster_refuses_is_not_simulated(
    document: dict[str, Any], complaint: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(CliError, match=complaint):
        simulate_scenario(document, namespace=None, out=tmp_path / "out", seed=1, console=Console())

    assert not capsys.readouterr().out
    assert not (tmp_path / "out").exists()


def test_what_is_admitted_has_its_defaults() -> None:
    admitted = Admission("faultlab").admit(scenario())

    assert admitted["metadata"]["namespace"] == "faultlab"
    assert admitted["spec"]["timeout"]
