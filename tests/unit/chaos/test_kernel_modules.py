"""Whether a kernel is built without a module, and what a node then advises."""

import gzip
from pathlib import Path

import pytest

from faultlab_chaos.agent import capabilities
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.network.injector import NetworkInjector
from faultlab_chaos.kernel_modules import HTTP_MODULES, SHAPING_MODULES, find_unbuilt

WSL_RELEASE = "6.6.87.2-microsoft-standard-WSL2"
WSL_CONFIG = """\
CONFIG_VETH=y
CONFIG_INET_TCP_DIAG=y
# CONFIG_INET_DIAG_DESTROY is not set
CONFIG_NF_TABLES=y
CONFIG_NFT_REJECT_INET=m
# CONFIG_NFT_SOCKET is not set
CONFIG_NFT_TPROXY=m
# CONFIG_NFT_FWD_NETDEV is not set
"""


def write_config(path: Path, config: str) -> None:
    path.parent.mkdir(parents=True)
    path.write_bytes(gzip.compress(config.encode()) if path.suffix == ".gz" else config.encode())


@pytest.mark.parametrize(
    "place", ["proc/config.gz", "boot/config-6.6", "lib/modules/6.6/config", "proc/1/root/boot/config-6.6"]
)
def test_the_build_configuration_names_what_is_missing(tmp_path: Path, place: str) -> None:
    write_config(tmp_path / place, WSL_CONFIG)
    assert find_unbuilt(SHAPING_MODULES, tmp_path, "6.6") == "nft_fwd_netdev"
    assert find_unbuilt(HTTP_MODULES, tmp_path, "6.6") is None


def test_without_a_configuration_only_the_kernel_of_wsl_is_known(tmp_path: Path) -> None:
    assert find_unbuilt(SHAPING_MODULES, tmp_path, WSL_RELEASE) == "nft_fwd_netdev"
    assert find_unbuilt(HTTP_MODULES, tmp_path, WSL_RELEASE) is None
    assert find_unbuilt(SHAPING_MODULES, tmp_path, "6.8.0-45-generic") is None


def test_a_users_own_build_for_wsl_is_judged_by_its_configuration(tmp_path: Path) -> None:
    write_config(tmp_path / "proc/config.gz", WSL_CONFIG + "CONFIG_NFT_FWD_NETDEV=m\n")
    assert find_unbuilt(SHAPING_MODULES, tmp_path, WSL_RELEASE) is None


@pytest.mark.parametrize("name", ["shaping", "external", "egress"])
@pytest.mark.parametrize("is_built", [True, False])
def test_a_node_advises_modprobe_only_for_a_module_that_may_exist(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, name: str, is_built: bool
) -> None:
    def refuse() -> None:
        raise KernelRefused("nftables refused")

    write_config(tmp_path / "proc/config.gz", WSL_CONFIG + "CONFIG_NFT_FWD_NETDEV=m\n" * is_built)
    monkeypatch.setattr(capabilities, "find_unbuilt", lambda modules: find_unbuilt(modules, tmp_path))
    monkeypatch.setattr(capabilities, "enter_new_network", lambda: None)
    check = NetworkInjector.capability_checks[name]
    found = capabilities._run_check(name, check._replace(attempt=refuse))
    assert not found.available
    if is_built:
        assert (found.message, found.remedy) == ("nftables refused", check.remedy)
    else:
        assert "built without nft_fwd_netdev" in found.message
        assert "CONFIG_NFT_FWD_NETDEV" in found.remedy
        assert "modprobe" not in found.remedy
