"""Distinguishes a kernel module that is merely not loaded from one that the kernel was built without.

Only the first can be repaired with `modprobe` or with a package.
"""

import gzip
import platform
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

SHAPING_MODULES: Final = ("veth", "nf_tables", "nft_fwd_netdev")
HTTP_MODULES: Final = ("nf_tables", "nft_tproxy", "nft_reject_inet", "tcp_diag")
_IRREGULAR_OPTIONS: Final = {"tcp_diag": "CONFIG_INET_TCP_DIAG"}
_NOT_IN_WSL: Final = frozenset({"nft_fwd_netdev"})


def find_unbuilt(modules: Iterable[str], root: Path = Path("/"), release: str = "") -> str | None:
    """Returns the first module that the kernel is known to be built without, or else None.

    `root` and `release` are those of the running kernel, unless a test gives others.
    """
    release = release or platform.release()
    config = _read_config(root, release)
    for module in modules:
        if config is None:
            if module in _NOT_IN_WSL and "microsoft" in release.lower():
                return module
        elif config.isdisjoint((f"{_get_config_option(module)}=y", f"{_get_config_option(module)}=m")):
            return module
    return None


def describe_unbuilt(module: str) -> str:
    """Returns the message that the kernel was built without the module."""
    return f"the kernel is built without {module}, so that module cannot be loaded or installed"


def advise_on_unbuilt(module: str) -> str:
    """Returns advice to use a kernel that is built with the module's configuration option."""
    return (
        f"use a kernel that is built with {_get_config_option(module)}, such as Ubuntu's, on a VM or a node"
    )


def _get_config_option(module: str) -> str:
    """Returns the kernel build option that enables the module, such as `CONFIG_VETH`."""
    return _IRREGULAR_OPTIONS.get(module, f"CONFIG_{module.upper()}")


def _read_config(root: Path, release: str) -> set[str] | None:
    """Returns the lines of the kernel's build configuration, or None if there is no readable copy."""
    with suppress(OSError, EOFError), gzip.open(root / "proc/config.gz", "rt", errors="replace") as file:
        return set(file.read().splitlines())
    # In an agent's container, the node's files are only below the root of PID 1.
    for files in (root, root / "proc/1/root"):
        for name in (f"boot/config-{release}", f"lib/modules/{release}/config"):
            with suppress(OSError):
                return set((files / name).read_text(errors="replace").splitlines())
    return None
