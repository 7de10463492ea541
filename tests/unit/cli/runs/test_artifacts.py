"""A run's files are downloaded with the lab's token."""

from pathlib import Path

import httpx

from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.runs.artifacts import fetch
from faultlab_operator.kube.shared_key import build_key_secret, extract_key_text

from tests.unit.cli.cli_cluster import Cluster, operator, proxied


def test_the_listed_files_are_fetched_with_the_token_and_replace_an_earlier_runs(tmp_path: Path) -> None:
    cluster = Cluster()
    cluster.has_pods(operator())
    secret = build_key_secret({"name": "faultlab-token"})
    cluster.answers["/api/v1/namespaces/faultlab-system/secrets/faultlab-token"] = secret
    names = ["report.html", "logs.json"]
    for name in names:
        cluster.answers[proxied(f"v1/runs/u/artifacts/{name}")] = lambda request: httpx.Response(
            200, text=request.headers[TOKEN_HEADER]
        )
    (tmp_path / "lead.json").write_text("of an earlier run")
    fetch(OperatorPod(cluster.kube()), "/v1/runs/u", names, tmp_path)
    fetched = {file.name: file.read_text() for file in tmp_path.iterdir()}
    assert fetched == dict.fromkeys(names, extract_key_text(secret))
