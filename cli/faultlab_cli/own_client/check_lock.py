"""`faultlab client check` for a lock: on new servers in a world, or on this machine against running ones."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from faultlab.contract.addresses import format_host_port
from faultlab.contract.member import PeerAddress
from faultlab_operator.resources.base import API_VERSION


def build_empty_scenario() -> dict[str, Any]:
    """Returns a Scenario with a LockComparison to which `--client` adds the only lock."""
    spec = {"backends": [], "lease": "2s", "clients": 2}
    comparison = {"apiVersion": API_VERSION, "kind": "LockComparison", "metadata": {"name": "lock-check"}}
    return {
        "apiVersion": API_VERSION,
        "kind": "Scenario",
        "metadata": {"name": "lock"},
        "spec": {"systems": [comparison | {"spec": spec}]},
    }


def try_locally(
    file: Path, servers: Sequence[PeerAddress], limit_s: float, notify: Callable[[str], object]
) -> bool:
    """Imports the lock into this process, and tries it. Tells `notify` whether it works, and returns that."""
    from faultlab.masking.load import SECRETS
    from faultlab.systems.locks.clients.own_lock import Mistake, OwnLock
    from faultlab.systems.locks.clients.own_lock_setup import add_import_folders, try_lock, try_renewal

    SECRETS.learn_options((), {})  # The shell's variables may have a login.
    path = file.absolute()
    add_import_folders([str(path.parent), "."])
    addresses = [format_host_port(server.host, server.client_port) for server in servers]
    try:
        lock = OwnLock(path, path.parent, addresses)
        notify(f"{file} has the methods of a lock: {', '.join(sorted(lock.code.methods))}")
        if excludes := try_lock(lock, limit_s):
            try_renewal(lock)
    except Mistake as mistake:
        notify(f"The lock does not work: {mistake}")
        return False
    location = lock.code.locate_method("acquire")
    notify(
        "The lock works." if excludes else f"The lock does not work: two clients got it at once ({location})"
    )
    return excludes
