"""`faultlab get` and `top` say when the operator is away."""

import io
import json
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime
from unittest.mock import Mock

import httpx
import pytest
from rich.console import Console

from faultlab_cli.cluster import operator_lease
from faultlab_cli.cluster.operator_lease import describe_absence, watch_absence
from faultlab_cli.commands.objects import get
from faultlab_cli.commands.watching import top
from faultlab_cli.errors import CliError
from faultlab_cli.watching import screen
from faultlab_cli.world import contexts

from tests.support.sentences import assert_mentions
from tests.unit.cli.cli_cluster import Answer, Cluster, refusal

LEASE = "/apis/coordination.k8s.io/v1/namespaces/faultlab-system/leases/faultlab-operator"
NOW = datetime(2020, 1, 1, 12, tzinfo=UTC)
"""The API server's time, which is far from this machine's."""


def build_lease(age_s: int, *, holder: str = "op-1", operator_behind_s: int = 0) -> httpx.Response:
    written = NOW - timedelta(seconds=age_s)
    renewed = written - timedelta(seconds=operator_behind_s)
    lease = {
        "metadata": {"managedFields": [{"time": written.isoformat()}]},
        "spec": {"holderIdentity": holder, "renewTime": renewed.isoformat()},
    }
    return httpx.Response(200, json=lease, headers={"Date": format_datetime(NOW, usegmt=True)})


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    """A cluster with pods and RaftClusters, whose operator has been away for two minutes."""
    cluster = Cluster()
    group = {"name": "faultlab.dev", "preferredVersion": {"version": "v1"}}
    cluster.answers = {LEASE: build_lease(120), "/apis": {"groups": [group]}}
    for api, plural in (("/api/v1", "pods"), ("/apis/faultlab.dev/v1", "raftclusters")):
        cluster.answers[api] = {"resources": [{"name": plural, "kind": plural, "namespaced": True}]}
        cluster.answers[f"{api}/namespaces/faultlab/{plural}"] = {"items": []}
    monkeypatch.setattr(contexts, "connect_existing", lambda *_: cluster.kube())
    return cluster


@pytest.mark.parametrize(
    ("answer", "warns"),
    [
        (build_lease(14), False),
        (build_lease(16), True),
        (build_lease(1, holder=""), True),
        (build_lease(1, operator_behind_s=600), False),
        (build_lease(120, operator_behind_s=-600), True),
        (refusal(403, "Forbidden", "leases is forbidden"), False),
        (refusal(404, "NotFound", "not found"), False),
        (httpx.ReadTimeout("slow"), False),
        (httpx.Response(200, text="<html>"), False),
    ],
)
def test_only_an_old_or_released_lease_is_a_warning(cluster: Cluster, answer: Answer, warns: bool) -> None:
    cluster.answers[LEASE] = answer
    assert bool(describe_absence(cluster.kube(), "faultlab-system")) == warns


@pytest.mark.usefixtures("cluster")
def test_get_warns_since_when_and_keeps_its_output_clean(capsys: pytest.CaptureFixture[str]) -> None:
    get("raftclusters", output="json")
    printed = capsys.readouterr()
    assert json.loads(printed.out) == {"items": []}
    assert f"{(NOW - timedelta(minutes=2)).astimezone():%H:%M:%S}" in printed.err
    assert_mentions(printed.err, "operator", "away", "old")


def test_get_does_not_ask_for_kinds_that_the_operator_does_not_update(cluster: Cluster) -> None:
    get("pods", output="json")
    assert LEASE not in [request.url.path for request in cluster.asked]


def test_top_warns_before_it_looks_for_the_operator(
    cluster: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster.has_pods()
    with pytest.raises(CliError):
        top(once=True)
    assert_mentions(capsys.readouterr().err, "operator", "away", "old")


def test_the_live_screen_shows_the_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    keys = iter([[], ["q"]])
    monkeypatch.setattr(screen, "follow", lambda *_: iter(()))
    monkeypatch.setattr(screen, "FRAME_S", 0)
    monkeypatch.setattr(screen, "capture_keyboard", lambda: nullcontext(lambda: next(keys)))
    console = Console(file=io.StringIO(), force_terminal=True, record=True, _environ={"TERM": "xterm"})
    screen.watch(Mock(), console, None, lambda: "it is away")
    assert "it is away" in console.export_text()


def test_a_watch_reports_each_change_once(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster.answers[LEASE] = [build_lease(1), build_lease(20), build_lease(20), build_lease(1)]
    monkeypatch.setattr(operator_lease, "time", Mock(**{"sleep.side_effect": [None, None, None, SystemExit]}))
    monkeypatch.setattr(operator_lease, "threading", Mock(Thread=lambda target, **_: Mock(start=target)))
    warnings: list[str] = []
    with pytest.raises(SystemExit):
        watch_absence(cluster.kube(), "faultlab-system", warnings.append)
    assert list(map(bool, warnings)) == [True, False]
