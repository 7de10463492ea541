"""Kubernetes' own API server, deciding by roles, with the chart installed by Helm."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_api import RealApi, find_programs
from tests.unit.charts.chart_cluster import Cluster
from tests.unit.charts.chart_lab import program


def pytest_itemcollected(item: pytest.Item) -> None:
    if "cluster" in getattr(item, "fixturenames", ()):
        item.add_marker(pytest.mark.extended)


def _start(folder: Path) -> RealApi:
    programs = find_programs()
    if programs is None:
        assert "KINDBED_CACHE" not in os.environ, "the test bed is to have kube-apiserver and etcd"
        pytest.skip("no kube-apiserver and etcd: set KUBE_APISERVER and ETCD, or put them on the PATH")
    program("helm")
    return RealApi(folder, programs, rbac=True)


@pytest.fixture(scope="package")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """One server for all tests. They leave the chart installed, with whatever values they needed."""
    folder = tmp_path_factory.mktemp("chart")
    api = _start(folder)
    try:
        api.await_server()
        kubeconfig = folder / "kubeconfig"
        kubeconfig.write_text(api.kubeconfig())
        cluster = Cluster(api, kubeconfig)
        api.until(lambda: cluster.api.request("GET", "/api/v1/namespaces/kube-system")[0] == 200)
        # The roles that every cluster has; until they are there, nobody finds out what there is.
        role = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system:discovery"
        api.until(lambda: cluster.api.request("GET", role)[0] == 200)
        yield cluster
    finally:
        api.stop()


@pytest.fixture
def installed(cluster: Cluster) -> Cluster:
    """Returns the cluster with the chart installed, with its default values."""
    cluster.ensure_installed()
    return cluster
