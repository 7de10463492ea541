"""Opens the registry of a new or restarted world."""

from functools import partial
from pathlib import Path

from faultlab_embedded.kinds.catalog import build_builtin_catalog
from faultlab_embedded.kinds.core import ServiceStrategy
from faultlab_embedded.network.services import get_key, pick_free_address
from faultlab_embedded.network.subnet import SUBNETS
from faultlab_embedded.store.database import Database
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

SYSTEM_NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")


def open_registry(path: Path | None, subnet: str = SUBNETS[0]) -> Registry:
    """Opens the registry in the file at `path`, creating it if missing, or in memory if `path` is None.

    The system namespaces are created too. Services get their addresses from the pods' `subnet`. Raises
    InternalError for an unusable file.
    """
    registry = Registry(build_builtin_catalog(), Database(path))
    services = registry.catalog.get("services").strategy()
    assert isinstance(services, ServiceStrategy)
    services.allocate = partial(_allocate, registry, subnet)
    for name in SYSTEM_NAMESPACES:
        if registry.find("namespaces", None, name) is None:
            registry.create("namespaces", {"metadata": {"name": name}})
    return registry


def _allocate(registry: Registry, subnet: str, service: Object) -> str | None:
    """Returns a cluster IP for the Service that no stored Service has, or None if all are taken."""
    taken = {other["spec"].get("clusterIP") for other in registry.list("services")}
    return pick_free_address(subnet, get_key(service), taken)
