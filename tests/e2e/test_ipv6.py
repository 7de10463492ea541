"""The lab where there is no IPv4: members, load, agent, operator and API server have IPv6 addresses alone."""

import ipaddress
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.embedded_lab import EmbeddedLab
from tests.e2e.lab import NEEDS_A_CORE

pytestmark = [pytest.mark.e2e, pytest.mark.embedded]
QUICK = Path(__file__).parent / "scenarios" / "quick.yaml"


@pytest.fixture
def ipv6_lab(tmp_path: Path) -> Iterator[EmbeddedLab]:
    if not socket.has_dualstack_ipv6():
        pytest.skip("this kernel has no IPv6")
    lab = EmbeddedLab(tmp_path / "home", FAULTLAB_IP_FAMILIES="IPv6")
    started = lab.faultlab("up")
    try:
        assert started.returncode == 0, started.stderr
        yield lab
    finally:
        lab.faultlab("down", "--purge")


@NEEDS_A_CORE
@pytest.mark.extended
def test_a_leader_is_cut_off_under_load_and_the_run_passes_with_ipv6_alone(
    ipv6_lab: EmbeddedLab, tmp_path: Path
) -> None:
    code, verdict = ipv6_lab.run(QUICK, tmp_path / "out")
    assert (code, verdict.get("verdict")) == (0, "Pass"), (tmp_path / "out.log").read_text()
    (fault,) = verdict["faults"]
    assert all(fault[proof] for proof in ("injectedAt", "observedAt", "healedAt", "healVerifiedAt"))
    pods = [pod for space in ("faultlab", "faultlab-system") for pod in ipv6_lab.objects("pod", space)]
    addresses = [pod_ip["ip"] for pod in pods for pod_ip in pod["status"]["podIPs"]]
    assert len(addresses) == len(pods) >= 2
    assert {ipaddress.ip_address(address).version for address in addresses} == {6}
