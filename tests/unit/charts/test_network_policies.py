"""The chart's NetworkPolicies admit what the lab does, by the rules of Kubernetes."""

from typing import NamedTuple

import pytest

from faultlab_kube.label_selectors import matches_selector
from faultlab_operator.children.common import build_child_labels

from tests.unit.charts.chart_lab import NAMESPACE, Object, one, render

pytestmark = pytest.mark.slow


class Pod(NamedTuple):
    namespace: str
    labels: dict[str, str]


def matches_peer(peer: Object, own_namespace: str, pod: Pod) -> bool:
    labels = {"kubernetes.io/metadata.name": pod.namespace}
    if pod.namespace in ("faultlab", "shop"):
        labels["faultlab.dev/chaos"] = "enabled"
    scope = peer.get("namespaceSelector", {"matchLabels": {"kubernetes.io/metadata.name": own_namespace}})
    return matches_selector(scope, labels) and matches_selector(peer.get("podSelector", {}), pod.labels)


def admits(objects: list[Object], direction: str, pod: Pod, other: Pod, port: int) -> bool:
    """Returns whether the pod's policies admit a TCP connection in the direction `Ingress` or `Egress`."""
    policies = [
        policy["spec"]
        for policy in objects
        if policy["kind"] == "NetworkPolicy"
        and direction in policy["spec"]["policyTypes"]
        and matches_peer(policy["spec"], policy["metadata"]["namespace"], pod)
    ]
    for policy in policies:
        for rule in policy[direction.lower()]:
            peers = rule.get("from") or rule.get("to")
            has_peer = not peers or any(matches_peer(peer, pod.namespace, other) for peer in peers)
            has_port = "ports" not in rule or any(
                entry["protocol"] == "TCP" and entry["port"] <= port <= entry.get("endPort", entry["port"])
                for entry in rule["ports"]
            )
            if has_peer and has_port:
                return True
    return not policies


def can_connect(source: str, target: str, port: int, **values: object) -> bool:
    objects = render({"networkPolicies": {"enabled": True, **values}})
    operator = one(objects, "Deployment", "faultlab-operator")["spec"]["template"]["metadata"]["labels"]
    pods = {
        "operator": Pod(NAMESPACE, operator),
        "member": Pod("faultlab", build_child_labels("raft", "member", "a", "RaftCluster", "a")),
        "load": Pod("faultlab", build_child_labels("load", "load", "a", "RaftCluster", "a")),
        "user's": Pod("faultlab", {"app": "db"}),
        "shop": Pod("shop", {"app": "db"}),
        "outside": Pod("elsewhere", {}),
    }
    may_leave = admits(objects, "Egress", pods[source], pods[target], port)
    return may_leave and admits(objects, "Ingress", pods[target], pods[source], port)


@pytest.mark.parametrize(
    ("source", "target", "port", "is_admitted"),
    [
        ("load", "outside", 443, True),
        ("load", "user's", 5432, True),
        ("load", "user's", 8000, True),
        ("load", "member", 7000, True),
        ("load", "member", 40_000, True),
        ("member", "member", 40_000, True),
        ("user's", "load", 40_000, True),
        ("operator", "member", 7002, True),
        ("operator", "load", 8089, True),
        ("operator", "shop", 5432, True),
        ("operator", "outside", 5432, False),
        ("load", "outside", 5432, False),
        ("member", "outside", 443, False),
        ("user's", "load", 8089, False),
        ("user's", "member", 7002, False),
        ("shop", "member", 40_000, False),
    ],
)
def test_the_labs_connections_are_admitted_and_no_others(source, target, port, is_admitted) -> None:
    assert can_connect(source, target, port) == is_admitted


def test_loads_can_be_confined_to_their_namespace() -> None:
    assert not can_connect("load", "outside", 443, loadEgress=[])
