"""Nodes never pull the lab's image from its default name, and still pull every other image."""

from typing import Any

import pytest

from faultlab_operator.core import Settings
from faultlab_operator.core.images import DEFAULT_IMAGE, PullPolicies
from faultlab_operator.loads.pod import build_load_children
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.systems import SYSTEMS

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, Lab, running_lab

OWN = "registry.example.com/team/faultlab:1"
DIGEST = "@sha256:" + "a" * 64
SETTINGS = {
    "Never": Settings.from_environment({}),
    "Always": Settings.from_environment({"FAULTLAB_IMAGE": OWN, "FAULTLAB_IMAGE_PULL_POLICY": "Always"}),
}
"""The operator's settings, keyed by the pull policy that the lab's image must get."""


@pytest.mark.parametrize(
    ("lab_image", "configured", "image", "policy"),
    [
        (DEFAULT_IMAGE, "", DEFAULT_IMAGE, "Never"),
        (DEFAULT_IMAGE, "", "faultlab/faultlab", "Never"),
        (DEFAULT_IMAGE, "", "docker.io/faultlab/faultlab:1", "Never"),
        (DEFAULT_IMAGE, "", f"index.docker.io/faultlab/faultlab{DIGEST}", "Never"),
        (DEFAULT_IMAGE, "Never", "faultlab/faultlab-loads:1", "IfNotPresent"),
        (DEFAULT_IMAGE, "Never", "ghcr.io/faultlab/faultlab:1", "IfNotPresent"),
        (DEFAULT_IMAGE, "IfNotPresent", "faultlab/faultlab:other", "IfNotPresent"),
        (OWN, "", OWN, "IfNotPresent"),
        (OWN, "Never", OWN, "Never"),
        (OWN, "Never", f"{OWN}-with-packages", "IfNotPresent"),
        (OWN, "Always", DEFAULT_IMAGE, "Never"),
    ],
)
def test_a_configured_policy_holds_for_the_labs_image_alone(
    lab_image: str, configured: str, image: str, policy: str
) -> None:
    assert PullPolicies(lab_image, configured).for_image(image) == policy


def containers(lab: Lab) -> list[dict[str, Any]]:
    """Returns the containers that the operator has requested. The pods of StatefulSets are placeholders."""
    pods = [
        stateful_set["spec"]["template"] for stateful_set in lab.registry.list("statefulsets.apps", NAMESPACE)
    ]
    pods += lab.registry.list("pods", NAMESPACE)
    found = [container for pod in pods for container in pod["spec"]["containers"]]
    return [container for container in found if container["image"] != "none"]


@pytest.mark.slow
@pytest.mark.parametrize("policy", SETTINGS)
async def test_every_system_gets_the_policy_and_its_servers_are_still_pulled(
    policy: str, members: list[Any]
) -> None:
    settings = SETTINGS[policy]
    kinds = sorted(SYSTEMS.keys() - {"ExistingSystem"})
    async with running_lab(members * 4, settings=settings) as lab:
        for kind in kinds:
            lab.apply(kind, kind.lower(), {})
        names = [
            name
            for kind in kinds
            for name in SYSTEMS[kind].topology.members(lab.get(kind, kind.lower()) or {})
        ]
        await until(lambda: all(lab.get("Pod", name) for name in names), within_s=90)
        found = containers(lab)

    assert {container["imagePullPolicy"] for container in found if container["image"] == settings.image} == {
        policy
    }
    servers = [container for container in found if container["image"] != settings.image]
    assert {server["imagePullPolicy"] for server in servers} == {"IfNotPresent"}
    programs = {server["image"].rpartition("/")[2].partition(":")[0] for server in servers}
    assert programs == {"redis", "etcd", "postgres", "rabbitmq"}


@pytest.mark.parametrize("policy", SETTINGS)
def test_a_load_gets_the_policy_unless_it_has_an_image_of_its_own(policy: str) -> None:
    settings = SETTINGS[policy]

    def policy_of(**spec: Any) -> Any:
        metadata = {"name": "demo", "namespace": NAMESPACE, "uid": "1"}
        system = {"kind": "RaftCluster", "name": "demo"}
        load = LoadTest.parse({"metadata": metadata, "spec": {"system": system, **spec}})
        _, pod = build_load_children(load, (), 1, settings.image, pulls=settings.pull_policies)
        return pod["spec"]["containers"][0]["imagePullPolicy"]

    assert policy_of() == policy
    assert policy_of(locustfile={"inline": "pass", "image": "example.com/loads:1"}) == "IfNotPresent"
