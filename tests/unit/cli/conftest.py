"""The fixtures of the command line's tests."""

import pytest

from faultlab_cli.cluster import operator_pod

from tests.unit.cli.cli_cluster import Cluster


@pytest.fixture
def cluster() -> Cluster:
    return Cluster()


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(operator_pod, "RETRY_INTERVAL_S", 0.001)
