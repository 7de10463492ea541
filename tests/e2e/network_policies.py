"""Enforces egress policies on a kind cluster whose network plugin does not, by nftables rules in its nodes.

The rules cover what a Compose copy's policy uses, and only the first packet of a TCP connection.
"""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from faultlab_kube.label_selectors import matches_selector
from faultlab_operator.faults.pods import get_addresses

from tests.e2e.kind_lab import KindLab, on_node
from tests.e2e.lab import Lab

TABLE = "inet test-policies"
Document = dict[str, Any]


def has_enforcing_plugin(lab: KindLab) -> bool:
    return lab.object("daemonsets", "kindnet", "kube-system") is not None


def select_addresses(pods: list[Document], namespace: str, peer: Document) -> Iterator[tuple[str, str]]:
    """Yields the nftables family and the address of each pod that a policy in the namespace selects."""
    scope = peer.get("namespaceSelector", {"matchLabels": {"kubernetes.io/metadata.name": namespace}})
    for pod in pods:
        metadata = pod["metadata"]
        is_in_scope = matches_selector(scope, {"kubernetes.io/metadata.name": metadata["namespace"]})
        is_selected = is_in_scope and matches_selector(peer["podSelector"], metadata.get("labels", {}))
        if is_selected and pod["status"]["phase"] in ("Pending", "Running"):
            yield from (("ip6" if ":" in address else "ip", address) for address in get_addresses(pod))


def build_rules(policies: list[Document], pods: list[Document]) -> Iterator[str]:
    for policy in policies:
        namespace = policy["metadata"]["namespace"]
        admitted = []
        for rule in policy["spec"].get("egress", ()):
            admitted += [f"tcp dport {entry['port']}" for entry in rule.get("ports", ())]
            for peer in rule.get("to", ()):
                admitted += [
                    f"{ip} daddr {address}" for ip, address in select_addresses(pods, namespace, peer)
                ]
        for ip, address in select_addresses(pods, namespace, policy["spec"]):
            for match in admitted:
                if match.split()[0] in ("tcp", ip):
                    yield f"{ip} saddr {address} {match} accept"
            yield f"{ip} saddr {address} tcp flags & (syn | ack) == syn drop"


def follow_policies(lab: KindLab, stop: threading.Event) -> None:
    nodes = lab.nodes()
    installed = None
    try:
        while not stop.wait(0.3):
            policies = lab.kube().list_objects("/apis/networking.k8s.io/v1/networkpolicies")
            policies = [policy for policy in policies if policy["metadata"]["name"] == "compose-egress"]
            rules = list(build_rules(policies, lab.kube().list_objects("/api/v1/pods")))
            if rules != installed:
                commands = [
                    f"add table {TABLE}",
                    f"add chain {TABLE} egress {{ type filter hook forward priority 0; }}",
                    f"flush table {TABLE}",
                    *(f"add rule {TABLE} egress {rule}" for rule in rules),
                ]
                for node in nodes:
                    on_node(node, "nft", "; ".join(commands))
                installed = rules
    finally:
        for node in nodes:
            on_node(node, "nft", f"delete table {TABLE}", check=False)


@pytest.fixture
def enforced_policies(world_lab: Lab) -> Iterator[None]:
    """On kind, the policies of Compose copies are enforced during the test."""
    if not isinstance(world_lab, KindLab) or has_enforcing_plugin(world_lab):
        yield
        return
    stop = threading.Event()
    with ThreadPoolExecutor(1) as threads:
        following = threads.submit(follow_policies, world_lab, stop)
        yield
        stop.set()
        following.result()
