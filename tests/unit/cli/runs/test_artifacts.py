"""A run's logs are downloaded by users who may read the token."""

from pathlib import Path

import httpx
import pytest

from faultlab.contract.web_ui import TOKEN_HEADER, derive_page_token
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.runs.artifacts import fetch
from faultlab_operator.kube.shared_key import build_key_secret, extract_key_text

from tests.unit.cli.cli_cluster import Cluster, operator, proxied, refusal


@pytest.mark.parametrize(
    ("may_read_token", "expected"),
    [(True, {"report.html": "full", "logs.json": "full"}), (False, {"report.html": "public"})],
)
def test_download_depends_on_the_token(
    tmp_path: Path, may_read_token: bool, expected: dict[str, str]
) -> None:
    def respond(request: httpx.Request) -> httpx.Response:
        has_token = request.headers.get(TOKEN_HEADER) == derive_page_token(extract_key_text(secret) or "")
        return httpx.Response(200, text="full" if has_token else "public")

    cluster, secret = Cluster(), build_key_secret({"name": "faultlab-agent"})
    cluster.has_pods(operator())
    secret_path = "/api/v1/namespaces/faultlab-system/secrets/faultlab-agent"
    cluster.answers[secret_path] = secret if may_read_token else refusal(403, "Forbidden", "no")
    for name in ("report.html", "logs.json"):
        cluster.answers[proxied(f"v1/runs/u/artifacts/{name}")] = respond
    for name in ("responses.json", "lead.json"):
        cluster.answers[proxied(f"v1/runs/u/artifacts/{name}")] = httpx.Response(404, text="no such file")
    out = tmp_path / "out"
    out.mkdir()
    (out / "lead.json").write_text("of an earlier run")
    fetch(OperatorPod(cluster.kube()), "/v1/runs/u", ["report.html"], out)
    assert {file.name: file.read_text() for file in out.iterdir()} == expected
