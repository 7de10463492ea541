"""The recording that the embedded node is held to is what kind's kubelet reports."""

import pytest

from faultlab_cli.cluster.transport import create_http_client
from faultlab_kube.kubeconfig import KubeconfigFiles

from tests.parity.kubelet import assert_as_recorded

pytestmark = [pytest.mark.kind, pytest.mark.shares_cluster, pytest.mark.timeout(600)]


def test_kind_reports_pods_as_recorded(request: pytest.FixtureRequest) -> None:
    with create_http_client(
        KubeconfigFiles().select_context(request.config.getoption("--kube-context"))
    ) as http:
        assert_as_recorded(http)
