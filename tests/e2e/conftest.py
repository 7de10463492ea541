"""The worlds as fixtures: the same tests run embedded and, with `--world kind`, on the kind cluster."""

import os
import secrets
import signal
import socket
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path

import pytest

from faultlab_cli.doctor.check import Machine

from tests.e2e.embedded_lab import EmbeddedLab
from tests.e2e.kind_lab import KindLab
from tests.e2e.lab import CHAOS_NAMESPACE_LABELS, NEEDS_A_CORE, Lab
from tests.e2e.network_policies import enforced_policies as enforced_policies
from tests.support.cpu_share import can_share_cpu, double_cpu_share
from tests.support.timeouts import pytest_itemcollected as pytest_itemcollected

RUN_FIRST = ("test_scenarios.py", "test_model.py", "test_nemesis.py", "test_added_system.py", "test_shop.py")
RUN_LAST = ("test_deletions.py", "test_kubectl.py", "test_refusals.py")
"""The modules whose tests take longest come first and these last, so that all workers end together."""


def pytest_xdist_auto_num_workers() -> int:
    """Each worker has a world. Two cores carry a third one only if no world can starve the others."""
    return 3 if Machine().count_cores() > 2 or can_share_cpu() else 2


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    def rank(item: pytest.Item) -> int:
        if item.path.parent != Path(__file__).parent:
            return 0
        if item.path.name in RUN_FIRST:
            return RUN_FIRST.index(item.path.name) - len(RUN_FIRST)
        return 1 if item.path.name in RUN_LAST else 0

    items.sort(key=rank)


@pytest.fixture(autouse=True)
def _cpu_share(request: pytest.FixtureRequest) -> Iterator[None]:
    needs_a_core = NEEDS_A_CORE.mark in request.node.iter_markers()
    with double_cpu_share() if needs_a_core else nullcontext():
        yield


@pytest.fixture(scope="session")
def world_lab(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """A world that all tests of a session share. Each test must leave it as it found it.

    In the embedded world, its pods have addresses of both families if the kernel supports both, so every
    partition is made and verified twice. Worlds of single tests (`own_lab`) have the default, IPv4.
    """
    if request.config.getoption("--world") == "kind":
        kind = KindLab(request.config.getoption("--kube-context"))
        yield kind
        kind.await_namespaces_gone()
        return
    families = "IPv4,IPv6" if socket.has_dualstack_ipv6() else "IPv4"
    lab = EmbeddedLab(tmp_path_factory.mktemp("world"), FAULTLAB_IP_FAMILIES=families)
    started = lab.faultlab("up")
    assert started.returncode == 0, started.stderr
    try:
        yield lab
    finally:
        lab.faultlab("down", "--purge")


@pytest.fixture
def kind_lab(world_lab: Lab) -> KindLab:
    """The cluster, for tests of what only a cluster has."""
    assert isinstance(world_lab, KindLab)
    return world_lab


@pytest.fixture
def own_lab(tmp_path: Path) -> Iterator[EmbeddedLab]:
    """An embedded lab with a home of its own and no world yet.

    Whatever the test leaves running is stopped.
    """
    lab = EmbeddedLab(tmp_path / "home")
    try:
        yield lab
    finally:
        lab.faultlab("down", "--purge")
        for pid in lab.processes():
            os.kill(pid, signal.SIGKILL)


@pytest.fixture
def namespace(world_lab: Lab, request: pytest.FixtureRequest) -> Iterator[str]:
    """A namespace of the test's own in the shared world, open to faults and closed to unsafe pods.

    Its deletion is requested after the test and awaited only at the session's end, since pods on a cluster
    are slow to terminate.
    """
    slug = "".join(c if c.isalnum() else "-" for c in request.node.name.lower())
    name = f"t-{slug[:40].strip('-')}-{secrets.token_hex(2)}"
    world_lab.make_namespace(name, CHAOS_NAMESPACE_LABELS)
    try:
        yield name
    finally:
        world_lab.begin_to_delete_namespace(name)
