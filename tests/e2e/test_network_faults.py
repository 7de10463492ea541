"""NetworkFault on a real cluster of members, and `faultlab witness` as an independent check of the faults."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.e2e import clusters
from tests.e2e.kind_lab import KindLab
from tests.e2e.lab import CHAOS_NAMESPACE_LABELS, Lab
from tests.support.kernel import skip_without_shaping
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.xdist_group("network faults")]
NAMESPACE = "t-network-faults"
FIRST, SECOND = {"members": ["demo-0"]}, {"members": ["demo-1"]}
EDGE = {"of": FIRST, "towards": SECOND}
TO_SECOND = {"target": {"mode": "all", "selector": {"pods": {NAMESPACE: ["demo-1"]}}}}


@pytest.fixture(scope="module")
def demo(world_lab: Lab) -> Iterator[Lab]:
    world_lab.make_namespace(NAMESPACE, CHAOS_NAMESPACE_LABELS)
    try:
        clusters.start(world_lab, NAMESPACE, replicas=3)
        clusters.begin_load(world_lab, NAMESPACE)
        yield world_lab
    finally:
        world_lab.begin_to_delete_namespace(NAMESPACE)


@contextmanager
def fault(lab: Lab, kind: str, spec: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yields the fault's status once it is proven or refused."""
    if kind == "NetworkFault":
        skip_without_shaping()
    selector = {"system": {"kind": "RaftCluster", "name": "demo"}}
    document = {"apiVersion": clusters.API, "kind": kind, "metadata": {"name": "fault"}}
    kube = lab.kube()
    kube.apply(document | {"spec": {"selector": selector, "duration": "2m", **spec}}, NAMESPACE)

    def decided() -> dict[str, Any] | None:
        status = lab.status_of(kind, "fault", NAMESPACE)
        return status if status.get("observedAt") or status.get("state") == "Refused" else None

    try:
        yield wait_until(decided, "the fault is proven or refused")
    finally:
        print(lab.status_of(kind, "fault", NAMESPACE).get("conditions"))
        kube.delete(kube.find_resource(kind).build_path(NAMESPACE, "fault"), wait_s=10)


def witness(lab: Lab, *arguments: str) -> str:
    done = lab.faultlab("witness", *arguments, "-n", NAMESPACE, "-o", "json", *lab.cluster_options())
    assert done.stdout, done.stderr
    result = json.loads(done.stdout)
    print([(finding["subject"], finding["measured"]) for finding in result["experiments"][0]["findings"]])
    assert result["verdict"] == ("confirmed", "mismatch", "inconclusive")[done.returncode]
    return str(result["verdict"])


def chaos(folder: Path, kind: str, spec: dict[str, Any]) -> str:
    """Writes a Chaos Mesh manifest that claims an effect on one of two members."""
    spec = {"mode": "one", "selector": {"pods": {NAMESPACE: ["demo-0", "demo-2"]}}, **spec}
    document = {
        "apiVersion": "chaos-mesh.org/v1alpha1",
        "kind": kind,
        "metadata": {"name": "x"},
        "spec": spec,
    }
    (folder / "chaos.yaml").write_text(json.dumps(document))
    return str(folder / "chaos.yaml")


@pytest.mark.extended
def test_a_slow_link_is_witnessed_and_still_carries_the_protocol(demo: Lab) -> None:
    spec = {"between": [{"role": "leader"}, {"role": "follower"}], "delay": {"time": "100ms"}}
    with fault(demo, "NetworkFault", spec) as status:
        (leader,), (follower,) = status["targets"], status["towards"]
        assert witness(demo, leader, follower, "--delay", "100ms") == "confirmed"
        wait_until(
            lambda: (demo.member(follower, NAMESPACE) or {}).get("leader"), "the follower has a leader"
        )
        assert "a mean delay of" in demo.status_of("NetworkFault", "fault", NAMESPACE)["measured"]
    assert witness(demo, leader, follower, "--delay", "100ms") == "mismatch"


@pytest.mark.extended
def test_connections_of_clients_are_reset(demo: Lab) -> None:
    spec = {"mode": "all", "peers": "clients", "ports": [7000], "reset": {"percent": "20"}}
    with fault(demo, "NetworkFault", spec) as status:
        assert status["towards"] == ["demo-load"]
        wait_until(
            lambda: any(
                x["hit"] for x in demo.status_of("NetworkFault", "fault", NAMESPACE).get("counts", ())
            ),
            "a reset is counted",
        )


@pytest.mark.extended
def test_names_fail_on_a_cluster_and_the_embedded_world_refuses(demo: Lab, tmp_path: Path) -> None:
    with fault(demo, "NetworkFault", {"of": FIRST, "dns": {"names": ["kubernetes.default"]}}) as status:
        if not isinstance(demo, KindLab):
            assert status["state"] == "Refused"
            assert "/etc/hosts" in status["message"]
            return
        manifest = chaos(tmp_path, "DNSChaos", {"action": "error"})
        assert witness(demo, manifest) == "confirmed"
    assert witness(demo, manifest) == "mismatch"


EQUIVALENTS: dict[str, tuple[str, dict[str, Any], str, dict[str, Any]]] = {
    "loss": (
        "NetworkChaos",
        {"action": "loss", "loss": {"loss": "25"}, **TO_SECOND},
        "NetworkFault",
        {**EDGE, "loss": {"percent": "25"}},
    ),
    "total-loss": (
        "NetworkChaos",
        {"action": "loss", "loss": {"loss": "100"}, **TO_SECOND},
        "NetworkFault",
        {**EDGE, "loss": {"percent": "100"}},
    ),
    "bandwidth": (
        "NetworkChaos",
        {"action": "bandwidth", "bandwidth": {"rate": "125kbps"}, **TO_SECOND},
        "NetworkFault",
        {**EDGE, "rate": "1Mbit"},
    ),
    "partition": (
        "NetworkChaos",
        {"action": "partition", "direction": "both", **TO_SECOND},
        "NetworkPartition",
        {"topology": {"type": "isolate", "with": FIRST}},
    ),
    "pod": ("PodChaos", {"action": "pod-failure"}, "ProcessFault", {"target": FIRST, "action": "pause"}),
    "time": ("TimeChaos", {"timeOffset": "-10m"}, "ClockFault", {"target": FIRST, "jump": "-10m"}),
    "io": (
        "IOChaos",
        {"action": "latency", "delay": "200ms", "volumePath": "/data", "methods": ["FSYNC"]},
        "DiskFault",
        {"target": FIRST, "action": {"slow": "200ms"}},
    ),
    "stress": (
        "StressChaos",
        {"stressors": {"cpu": {"workers": 1, "load": 25}}},
        "StressFault",
        {"target": FIRST, "cpu": {"cores": "0.25"}},
    ),
}


@pytest.mark.soak
@pytest.mark.parametrize("name", EQUIVALENTS)
def test_a_claim_is_confirmed_only_while_its_effect_is_there(demo: Lab, tmp_path: Path, name: str) -> None:
    theirs, claim, ours, spec = EQUIVALENTS[name]
    manifest = chaos(tmp_path, theirs, claim)
    with fault(demo, ours, spec):
        assert witness(demo, manifest) == "confirmed"
    assert witness(demo, manifest) == "mismatch"
