"""Decides what a load speaks, where it connects, and whether its code suits its system. Pure.

A load speaks its system's protocol, with one exception. A Locust file brings its own clients, so a store that
takes one is a TCP service to that load, and the run is judged by its requests (`runs.record.sends_requests`).
"""

from faultlab.contract.load import SERVICE_PROTOCOLS
from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import SPEAKS
from faultlab.text import join_names
from faultlab_operator.loads.resource import LoadTestSpec
from faultlab_operator.resources.base import Resource
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND


def uses_store_as_service(load: LoadTestSpec | None) -> bool:
    """Returns whether the load runs a Locust file against one of the lab's stores that takes one."""
    if load is None or load.locustfile is None:
        return False
    return SYSTEMS[load.system.kind].clients.takes_locustfile


def choose_protocol(load: LoadTestSpec, speaks: str) -> str:
    """Returns `LoadConfig.speaks` for this load on a system that speaks this protocol."""
    return "tcp" if uses_store_as_service(load) else speaks


def list_endpoints(load: LoadTestSpec, system: Resource) -> tuple[PeerAddress, ...]:
    """Returns `LoadConfig.members`. For a Locust file, a store's Service comes before its members."""
    endpoints = SYSTEMS[system.kind_name].clients.endpoints(system)
    if not uses_store_as_service(load):
        return endpoints
    name = system.metadata.name
    return (PeerAddress(name, f"{name}.{system.metadata.namespace}.svc"), *endpoints)


def describe_protocol_mismatch(load: LoadTestSpec, speaks: str) -> str:
    """Returns why the load's client or Locust file does not suit a system that speaks this, or else ""."""
    if load.client is not None and speaks != SPEAKS:
        return f"a client is for a system with speaks: {SPEAKS} and a port: write these"
    if speaks == SPEAKS and load.client is None:
        return (
            f"a system that speaks {SPEAKS} needs yours: write load.workload, and use `faultlab run --client "
            "FILE`. `faultlab client new WORKLOAD` writes an example"
        )
    if load.locustfile is None or choose_protocol(load, speaks) in SERVICE_PROTOCOLS:
        return ""
    if load.system.kind == EXTERNAL_SYSTEM_KIND:
        return (
            f"a system that speaks {speaks} is loaded by the lab's own clients: leave locustfile out, or "
            f"write speaks: tcp and a service in the {load.system.kind}, which is then judged as a service"
        )
    kinds = [kind for kind, system in SYSTEMS.items() if system.clients.takes_locustfile]
    return (
        f"{load.system.kind} takes no Locust file: leave locustfile out, and choose the lab's own "
        f"operations with mix and keys. Of the lab's systems, {join_names(kinds)} take one"
    )
