"""Lists the objects of the namespace, and compares them with those of another time."""

import json
import re
from collections.abc import Iterator
from typing import Any

from faultlab.contract.load import PROGRESS, TOKEN_DIGEST
from faultlab_operator.systems.raft.membership.refusals import REFUSED_AS

from tests.e2e.lab import NAMESPACE, Lab

Object = dict[str, Any]
Objects = dict[str, Object]
"""Objects by `KIND/NAME`."""

KINDS = (
    *("Pod", "StatefulSet", "Deployment", "ReplicaSet", "Job", "PersistentVolumeClaim"),
    *("ConfigMap", "Secret", "Service", "PodDisruptionBudget", "LoadTest", "RaftCluster"),
)
_OF_THE_NAMESPACE = "ConfigMap/kube-root-ca.crt"
_UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_ASSIGNED_BY_KUBERNETES = ("clusterIP", "clusterIPs", "volumeName")
_OWN_VARIABLES = (PROGRESS, TOKEN_DIGEST)
"""Variables of a load's pod: the counts of its earlier pods, and what follows from the LoadTest's uid."""
_OWN_FIELDS = re.compile(
    r"ConfigMap/\S+ config.json (seed|keyPrefix|members \d+ id)"
    r"|Pod/\S+-locust-0 labels controller-revision-hash"
)
"""The paths of values that follow from a resource's uid, or from when a member joined its cluster."""
_FORMER_ID = re.compile(rf"Pod/\S+ annotations {REFUSED_AS}")
"""A replaced member keeps its pod if the kubelet restarts it first. The pod's last exit is then still the
refusal, and only this annotation tells the operator that the refusal concerns an earlier id."""


def list_objects(lab: Lab, system_kind: str) -> Objects:
    """Returns the resources that were applied, and all that the operator and Kubernetes made for them."""
    objects = {}
    for kind in {*KINDS, system_kind}:
        for obj in lab.objects(kind.lower(), NAMESPACE):
            objects[f"{kind}/{obj['metadata']['name']}"] = obj | {"kind": kind}
    objects.pop(_OF_THE_NAMESPACE, None)
    return objects


def find_orphans(objects: Objects, applied: list[str]) -> list[str]:
    """Returns the objects that are being deleted, or that no applied resource owns, even indirectly."""
    owned = {objects[name]["metadata"]["uid"] for name in applied}
    orphans = {name: obj["metadata"] for name, obj in objects.items() if name not in applied}
    while adopted := [name for name, metadata in orphans.items() if _is_kept_by(metadata, owned)]:
        owned |= {orphans.pop(name)["uid"] for name in adopted}
    return sorted(orphans)


def _is_kept_by(metadata: Object, owners: set[str]) -> bool:
    references = metadata.get("ownerReferences", ())
    return "deletionTimestamp" not in metadata and any(owner["uid"] in owners for owner in references)


def describe_children(objects: Objects) -> dict[str, Any]:
    """Returns every value that two applies of one manifest must agree on, by its path."""
    values: dict[str, Any] = {}
    for name, obj in objects.items():
        metadata = obj["metadata"]
        content = {
            "labels": metadata.get("labels"),
            "annotations": metadata.get("annotations"),
            "owners": sorted(
                f"{owner['kind']}/{owner['name']}" for owner in metadata.get("ownerReferences", ())
            ),
            "spec": {
                field: value
                for field, value in obj.get("spec", {}).items()
                if field not in _ASSIGNED_BY_KUBERNETES
            },
        }
        for file, text in obj.get("data", {}).items():
            if obj["kind"] == "Secret":
                content[file] = "a random key"
            else:
                content[file] = json.loads(text) if file.endswith(".json") else text
        values[name] = "exists"
        values.update(_flatten(name, json.loads(_UID.sub("UID", json.dumps(content)))))
    return {
        path: value
        for path, value in values.items()
        if not (_OWN_FIELDS.fullmatch(path) or _FORMER_ID.fullmatch(path))
    }


def _flatten(path: str, value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, list):
        value = dict(enumerate(value))
    if isinstance(value, dict) and value.get("name") in _OWN_VARIABLES:
        yield path, value["name"]
    elif isinstance(value, dict):
        for field, inner in value.items():
            yield from _flatten(f"{path} {field}", inner)
    else:
        yield path, value


def list_versions(objects: Objects) -> dict[str, Any]:
    """Returns for each object what changes when it is written or restarted, but not with its status."""
    versions = {}
    for name, obj in objects.items():
        metadata = obj["metadata"]
        versions[f"{name} uid"] = metadata["uid"]
        versions[f"{name} version"] = (
            metadata.get("generation") if "status" in obj else metadata["resourceVersion"]
        )
        for container in obj.get("status", {}).get("containerStatuses", ()):
            versions[f"{name} restarts of {container['name']}"] = container["restartCount"]
    return versions


def list_differences(expected: dict[str, Any], found: dict[str, Any]) -> list[str]:
    return [
        f"{path} is {found.get(path)!r}, not {expected.get(path)!r}"
        for path in sorted({*expected, *found})
        if expected.get(path) != found.get(path)
    ]
