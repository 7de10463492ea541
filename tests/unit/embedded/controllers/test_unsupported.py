"""Every field of every built-in kind is implemented, has no effect here, or gets the Event `Unsupported`."""

from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from faultlab_cli.world import lab_manifests
from faultlab_embedded.kinds.catalog import build_builtin_catalog
from faultlab_embedded.schema.builtin import Schema, get_schema
from faultlab_embedded.support.classes import FieldSupport
from faultlab_embedded.support.events import RESOURCES_WITH_UNSUPPORTED_FIELDS
from faultlab_embedded.support.findings import find_unsupported_fields, get_type_name
from faultlab_embedded.support.kinds import TYPES
from faultlab_operator.scenario.manifests import build_system_manifest
from faultlab_operator.scenario.resource import Scenario

from tests.support import ROOT

GENERIC = {"ObjectMeta", "LabelSelector", "JSONSchemaProps"}
"""The API server handles these alike in every kind, which tests/parity compares."""
ENVELOPE = {"apiVersion", "kind", "metadata", "status"}
DATA_KINDS = {"ControllerRevision", "Event", "Lease"}
"""On Kubernetes too, these are only data that clients write and read."""
RIGHTS_KINDS = {"ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"}
"""These grant rights, and every token has all of them."""
RESOURCES = [
    resource for resource in build_builtin_catalog() if resource.kind not in DATA_KINDS | RIGHTS_KINDS
]


def named(fields: FieldSupport) -> list[str]:
    return " ".join((fields.implemented, *fields.no_effect, *fields.unsupported)).split()


def types_within(schema: Schema) -> Iterator[Schema]:
    """A type, and those that its implemented fields lead to."""
    schema = schema.get("items", schema)
    if "properties" in schema and get_type_name(schema) not in GENERIC:
        yield schema
        for name in TYPES.get(get_type_name(schema), FieldSupport()).implemented.split():
            yield from types_within(schema["properties"].get(name, {}))


def types_of(resource: Any) -> dict[str, Schema]:
    schema = get_schema(resource.group, resource.storage_version, resource.kind)
    assert schema is not None
    return {get_type_name(nested): nested for nested in types_within(schema)}


@pytest.mark.parametrize("resource", RESOURCES, ids=lambda resource: resource.kind)
def test_every_field_is_in_exactly_one_class(resource: Any) -> None:
    kinds = {resource.kind for resource in RESOURCES}
    for name, schema in types_of(resource).items():
        in_schema = set(schema["properties"]) - (ENVELOPE if name in kinds else set())
        assert sorted(named(TYPES.get(name, FieldSupport()))) == sorted(in_schema), name


def test_every_entry_is_reached_and_every_kind_with_an_unsupported_field_is_watched() -> None:
    assert {name for resource in RESOURCES for name in types_of(resource)} == set(TYPES)
    limited = [
        resource for resource in RESOURCES if any(TYPES[name].unsupported for name in types_of(resource))
    ]
    assert sorted(f"{resource.plural}.{resource.group}".rstrip(".") for resource in limited) == sorted(
        RESOURCES_WITH_UNSUPPORTED_FIELDS
    )


def stored(registry: Any, resource: str, text: str) -> Any:
    return registry.create(
        resource, {"metadata": {"name": "x", "namespace": "default"}, **yaml.safe_load(text)}
    )


def pod(spec: str = "", container: str = "") -> str:
    return f"spec: {{containers: [{{name: c, image: i, {container}}}], {spec}}}"


def workload(spec: str = "", pod_spec: str = "") -> str:
    template = f"{{metadata: {{labels: {{a: b}}}}, {pod(pod_spec)}}}"
    return f"spec: {{selector: {{matchLabels: {{a: b}}}}, template: {template}, {spec}}}"


def job(spec: str = "") -> str:
    return f"spec: {{template: {{{pod('restartPolicy: Never')}}}, {spec}}}"


def claim(spec: str = "") -> str:
    return f"spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}, {spec}}}"


DROP = "securityContext: {capabilities: {drop: [ALL]}}"
SPREAD = "topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: %s}]"
FIRST = "spec.containers[0]"


@pytest.mark.parametrize(
    ("resource", "text", "path"),
    [
        ("pods", pod(), None),
        ("pods", pod("shareProcessNamespace: false, hostUsers: true"), None),
        ("pods", pod("shareProcessNamespace: true"), "spec.shareProcessNamespace"),
        ("pods", pod("hostUsers: false"), "spec.hostUsers"),
        ("pods", pod("volumes: [{name: v, nfs: {server: s, path: /}}]"), "spec.volumes[0].nfs"),
        ("pods", pod("", "livenessProbe: {grpc: {port: 1}}"), f"{FIRST}.livenessProbe.grpc"),
        ("pods", pod("initContainers: [{name: s, image: i, restartPolicy: Always}]"), None),
        ("pods", pod("", "restartPolicy: Always"), f"{FIRST}.restartPolicy"),
        ("pods", pod("hostNetwork: true", "ports: [{containerPort: 1}]"), None),
        ("pods", pod("", "ports: [{containerPort: 1, hostPort: 1}]"), f"{FIRST}.ports[0].hostPort"),
        ("pods", pod("securityContext: {runAsUser: 1, runAsNonRoot: true}", DROP), None),
        ("pods", pod("", DROP), f"{FIRST}.securityContext.capabilities.drop"),
        ("pods", pod("securityContext: {runAsNonRoot: true}", "securityContext: {runAsUser: 1}"), None),
        ("pods", pod("securityContext: {runAsNonRoot: true}"), "spec.securityContext.runAsNonRoot"),
        ("pods", pod("", "resources: {limits: {cpu: '1'}}"), None),
        ("pods", pod("", "resources: {requests: {example.org/gpu: '1'}}"), f"{FIRST}.resources.requests"),
        ("pods", pod(SPREAD % "ScheduleAnyway"), None),
        ("pods", pod(SPREAD % "DoNotSchedule"), "spec.topologySpreadConstraints"),
        ("deployments.apps", workload(), None),
        ("deployments.apps", workload("", "dnsPolicy: Default"), "spec.template.spec.dnsPolicy"),
        ("daemonsets.apps", workload(), None),
        (
            "statefulsets.apps",
            workload(f"volumeClaimTemplates: [{{metadata: {{name: d}}, {claim()}}}]"),
            None,
        ),
        ("jobs.batch", job(), None),
        ("jobs.batch", job("completionMode: Indexed, completions: 1"), "spec.completionMode"),
        ("services", "spec: {ports: [{port: 1}]}", None),
        ("services", "spec: {clusterIP: None}", None),
        ("services", "spec: {ports: [{port: 1}], type: LoadBalancer}", "spec.type"),
        ("services", "spec: {type: ExternalName, externalName: example.org}", "spec.externalName"),
        ("persistentvolumeclaims", claim(), None),
        ("persistentvolumeclaims", claim("volumeMode: Block"), "spec.volumeMode"),
        ("networkpolicies.networking.k8s.io", "spec: {podSelector: {}}", "spec"),
    ],
)
def test_only_what_is_asked_for_in_vain_is_found(registry: Any, resource: str, text: str, path: Any) -> None:
    assert [field.path for field in find_unsupported_fields(stored(registry, resource, text))] == (
        [path] if path else []
    )


def own_objects() -> Iterator[Any]:
    """What `faultlab up` starts, what the operator renders, and what the library's scenarios bring along."""
    yield from (*lab_manifests.build_initial_objects(), *lab_manifests.build_static_pods("http://localhost"))
    yield from (yaml.load(text, yaml.CSafeLoader) for text in lab_manifests.read_crds())
    for golden in (ROOT / "tests/unit/operator/children/golden").glob("*.yaml"):
        yield from yaml.load_all(golden.read_text(), yaml.CSafeLoader)
    for file in (ROOT / "chaos/scenarios").glob("*.yaml"):
        if "containers:" in file.read_text():
            spec = yaml.load(file.read_text(), yaml.CSafeLoader)["spec"]
            meta = {"name": file.stem, "namespace": "lab", "uid": "u"}
            scenario = Scenario.parse({"metadata": meta, "spec": spec})
            yield from (build_system_manifest(scenario, system) for system in scenario.spec.systems)


def test_the_labs_own_objects_ask_for_nothing_in_vain() -> None:
    objects = list(own_objects())
    assert {"Pod", "StatefulSet", "Deployment", "Service"} <= {manifest["kind"] for manifest in objects}
    assert [
        (manifest["metadata"]["name"], found)
        for manifest in objects
        if (found := find_unsupported_fields(manifest))
    ] == []


async def test_a_workload_and_its_pods_get_the_event_once(cluster: Any) -> None:
    stored(cluster.registry, "services", "spec: {selector: {a: b}, ports: [{port: 1}]}")
    stored(cluster.registry, "deployments.apps", workload("", "shareProcessNamespace: true"))
    await cluster.until(lambda: cluster.status("deployments.apps", "x").get("readyReplicas"))
    await cluster.settle()
    events = [event for event in cluster.registry.list("events") if event["reason"] == "Unsupported"]
    seen = sorted((event["involvedObject"]["kind"], event["type"], event["count"]) for event in events)
    assert seen == [("Deployment", "Warning", 1), ("Pod", "Warning", 1)]
    assert all("spec.shareProcessNamespace: containers do not see" in event["message"] for event in events)
