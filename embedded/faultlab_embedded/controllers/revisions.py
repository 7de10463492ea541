"""ControllerRevisions: the template history of a StatefulSet or DaemonSet, which identifies outdated pods."""

from faultlab_embedded.controllers.pods import hash_template
from faultlab_embedded.controllers.runtime import build_owner_reference, list_owned
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_labels

RESOURCE = "controllerrevisions.apps"
HASH_LABEL = "controller-revision-hash"
_STATEFUL_SET_HASH_LABEL = "controller.kubernetes.io/hash"
"""The hash label of a StatefulSet's revisions. A DaemonSet's revisions use the same label as its pods."""
_DEFAULT_LIMIT = 10


def update_revision(registry: Registry, owner: Object, hash_label_is_name: bool) -> tuple[str, str]:
    """Ensures that the newest revision has the owner's current template.

    Returns (revision name, value of the pods' hash label).
    """
    template = owner["spec"]["template"]
    digest = hash_template(template)
    name = f"{owner['metadata']['name']}-{digest}"
    namespace = owner["metadata"]["namespace"]
    history = list_owned(registry, RESOURCE, owner)
    newest = max((int(revision.get("revision") or 0) for revision in history), default=0)
    existing = next((revision for revision in history if revision["metadata"]["name"] == name), None)
    if existing is None:
        registry.create(
            RESOURCE,
            {
                "apiVersion": "apps/v1",
                "kind": "ControllerRevision",
                "metadata": {
                    "name": name,
                    "namespace": namespace,
                    "labels": {
                        **get_labels(template),
                        _STATEFUL_SET_HASH_LABEL if hash_label_is_name else HASH_LABEL: digest,
                    },
                    **(
                        {"annotations": owner_annotations}
                        if (owner_annotations := owner["metadata"].get("annotations"))
                        else {}
                    ),
                    "ownerReferences": [build_owner_reference(owner)],
                },
                # As a strategic merge patch, which `kubectl rollout undo` sends back.
                "data": {"spec": {"template": {"$patch": "replace", **template}}},
                "revision": newest + 1,
            },
        )
    elif int(existing.get("revision") or 0) < newest:  # a rollback to an earlier template
        registry.patch(RESOURCE, namespace, name, {"revision": newest + 1})
    return name, name if hash_label_is_name else digest


def get_template(registry: Registry, owner: Object, name: str) -> Object:
    """Returns the pod template of a revision, or the owner's current template if the revision is gone."""
    found = registry.find(RESOURCE, owner["metadata"]["namespace"], name)
    template: Object = (
        found.decode()["data"]["spec"]["template"] if found is not None else owner["spec"]["template"]
    )
    return {key: value for key, value in template.items() if key != "$patch"}


def prune(registry: Registry, owner: Object, in_use: set[str]) -> None:
    """Deletes the oldest revisions beyond `revisionHistoryLimit`, except those named in `in_use`."""
    limit = owner["spec"].get("revisionHistoryLimit")
    unused = [
        revision
        for revision in list_owned(registry, RESOURCE, owner)
        if revision["metadata"]["name"] not in in_use
    ]
    unused.sort(key=lambda revision: int(revision.get("revision") or 0))
    excess = len(unused) - (_DEFAULT_LIMIT if limit is None else int(limit))
    for revision in unused[: max(0, excess)]:
        meta = revision["metadata"]
        registry.delete(RESOURCE, meta["namespace"], meta["name"])


def get_hash(pod: Object) -> str:
    """Returns the pod's revision label; empty if it has none."""
    return get_labels(pod).get(HASH_LABEL, "")
