"""Services' addresses and forwarding rules, and a kernel that has no NAT."""

import asyncio
import errno
import os
from contextlib import ExitStack
from typing import Any

import pytest

from faultlab_embedded.network import nat
from faultlab_embedded.network.bridge import Bridge, Sandbox
from faultlab_embedded.network.proxy import ServiceProxy
from faultlab_embedded.network.services import (
    Backend,
    assign_addresses,
    build_forwards,
    is_draining,
    pick_free_address,
)
from faultlab_embedded.node.runtime import syscalls

SUBNET = "198.18.0.0/15"
ENDPOINTS = {
    "subsets": [
        {
            "addresses": [{"ip": "198.18.1.1"}, {"ip": "198.18.1.2"}, {"ip": "nonsense"}],
            "notReadyAddresses": [{"ip": "198.18.1.3"}],
            "ports": [{"name": "http", "port": 8080}, {"name": "admin", "port": 9000}],
        }
    ]
}


def service(address: str, **spec: Any) -> dict[str, Any]:
    ports = [{"name": "http", "port": 80, "protocol": "TCP"}]
    return {
        "metadata": {"namespace": "ns", "name": "web"},
        "spec": {"clusterIP": address, "ports": ports, **spec},
    }


def test_an_address_is_given_out_once() -> None:
    first = pick_free_address("fd10:88::/64", ("ns", "web"), ())
    assert first is not None
    assert first.startswith("fd10:88::8")
    assert pick_free_address("fd10:88::/64", ("ns", "web"), {first}) not in (first, None)


def test_a_stored_address_outside_the_subnet_is_replaced_by_one_inside() -> None:
    stored = {"own": "198.18.128.7", "twin": "198.18.128.7", "far": "10.96.0.5", "headless": "None"}
    found = assign_addresses({("ns", name): service(address) for name, address in stored.items()}, SUBNET)
    assert {name for _, name in found} == {"own", "twin", "far"}
    assert len(set(found.values())) == 3
    assert "198.18.128.7" in found.values()
    assert found["ns", "far"].startswith("198.18.")


def test_a_port_leads_to_the_ready_pods_or_with_affinity_to_one_of_them() -> None:
    (forward,) = build_forwards(service(""), "198.18.128.7", ENDPOINTS, "198.18.1.9")
    assert forward.backends == (Backend("198.18.1.1", 8080), Backend("198.18.1.2", 8080))
    sticky = service("", sessionAffinity="ClientIP")
    chosen = {
        next(build_forwards(sticky, "198.18.128.7", ENDPOINTS, f"198.18.2.{n}")).backends for n in range(20)
    }
    assert chosen == {(backend,) for backend in forward.backends}


def test_a_port_without_ready_pods_falls_back_on_those_that_drain() -> None:
    def pod(address: str, app: str, ready: str = "True") -> dict[str, Any]:
        meta = {"namespace": "ns", "labels": {"app": app}, "deletionTimestamp": "2026-01-01T00:00:00Z"}
        status = {"podIP": address, "conditions": [{"type": "Ready", "status": ready}]}
        return {"metadata": meta, "spec": {"containers": []}, "status": status}

    pods = [pod("198.18.1.5", "web"), pod("198.18.1.6", "web", "False"), pod("198.18.1.7", "other")]
    web, draining = service("", selector={"app": "web"}), list(filter(is_draining, pods))
    (alone,) = build_forwards(web, "198.18.128.7", {}, "198.18.1.9", draining)
    assert alone.backends == (Backend("198.18.1.5", 80),)
    (beside_ready,) = build_forwards(web, "198.18.128.7", ENDPOINTS, "198.18.1.9", draining)
    assert beside_ready.backends == (Backend("198.18.1.1", 8080), Backend("198.18.1.2", 8080))


async def test_without_nat_names_stay_with_the_pods_and_the_service_says_so(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.ENOENT, "No such file or directory")

    monkeypatch.setattr(nat, "commit", refuse)
    published: list[object] = []
    warned: asyncio.Queue[str] = asyncio.Queue()
    proxy = ServiceProxy(Bridge(["IPv4"], SUBNET), published.append, lambda *said: warned.put_nowait(said[2]))
    proxy.on_service_event("services", "ADDED", service("198.18.128.7"))
    running = asyncio.create_task(proxy.run())
    assert "modprobe" in await asyncio.wait_for(warned.get(), 20)
    running.cancel()
    assert not published


async def test_no_service_leads_to_a_removed_pod_even_while_its_endpoints_list_it(monkeypatch):
    installed = []
    monkeypatch.setattr(nat, "encode_transaction", lambda forwards, _: forwards)
    monkeypatch.setattr(nat, "commit", lambda forwards, _: installed.append(forwards[0].backends))
    monkeypatch.setattr(syscalls, "setns", lambda *_: None)
    proxy = ServiceProxy(Bridge(["IPv4"], SUBNET), lambda _: None, lambda *_: None)
    proxy.on_service_event("services", "ADDED", service("198.18.128.7"))
    proxy.on_service_event("endpoints", "ADDED", {**service(""), **ENDPOINTS})
    address = ENDPOINTS["subsets"][0]["addresses"][0]["ip"]
    pod = Sandbox((address,), "", {"net": os.open(os.devnull, os.O_RDONLY)})
    is_reached = []
    for change in (proxy.add, proxy.remove, proxy.add):
        await change(pod)
        is_reached.append(address in [backend.address for backend in installed[-1]])
    pod.close()
    assert is_reached == [True, False, True]


async def test_all_pods_get_new_rules_before_any_slow_close_and_a_failure_spares_the_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    steps: list[str] = []
    failing: list[int] = []

    def commit(_: bytes, opened: ExitStack) -> None:
        opened.callback(steps.append, "close")
        steps.append("commit")
        if len(steps) in failing:
            raise OSError(errno.ENOBUFS, "No buffer space available")

    monkeypatch.setattr(nat, "commit", commit)
    monkeypatch.setattr(syscalls, "setns", lambda *_: None)
    proxy = ServiceProxy(Bridge(["IPv4"], SUBNET), lambda _: None, lambda *_: None)
    proxy.on_service_event("services", "ADDED", service("198.18.128.7"))
    pods = [Sandbox((f"198.18.1.{n}",), "", {"net": os.open(os.devnull, os.O_RDONLY)}) for n in range(5)]
    for pod in pods[:3]:
        await proxy.add(pod)
    steps.clear()
    failing.append(2)
    proxy.on_service_event("endpoints", "ADDED", {**service(""), **ENDPOINTS})
    await proxy.add(pods[3])
    assert steps == ["commit"] * 5 + ["close"] * 5
    steps.clear()
    failing.clear()
    await proxy.add(pods[4])
    assert steps.count("commit") == 2  # The new pod, and the one that had failed.
    for pod in pods:
        pod.close()
