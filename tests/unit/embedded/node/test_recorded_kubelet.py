"""The embedded node reports pods as a real kubelet did, field by field."""

from pathlib import Path
from typing import Any

import pytest

from faultlab_cli.cluster.transport import create_http_client
from faultlab_kube.kubeconfig import KubeconfigFiles

from tests.parity.kubelet import assert_as_recorded

pytestmark = pytest.mark.e2e


def test_pods_are_reported_as_a_kubelet_reported_them(api: Any) -> None:
    with create_http_client(KubeconfigFiles(Path(api.info.kubeconfig)).select_context(None)) as http:
        assert_as_recorded(http)
