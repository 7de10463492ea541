"""Decides when an object is deleted: at once, after a grace period, or when its last finalizer is removed."""

from dataclasses import dataclass

from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.errors import Conflict, FieldError, Invalid
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.strategy import Object
from faultlab_kube.objects import get_status

FOREGROUND = "foregroundDeletion"
ORPHAN = "orphan"
_FINALIZERS = {"Foreground": FOREGROUND, "Orphan": ORPHAN, "Background": None}
DEFAULT_GRACE_S = 30
JOBS = "jobs.batch"
ORPHANS_WARNING = (
    "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove "
    "them or set propagationPolicy=Orphan to suppress this warning"
)
_CONTAINER_RESOURCES = ("namespaces", "customresourcedefinitions.apiextensions.k8s.io")
"""Resources that contain other objects. Kubernetes deletes them specially, without a grace period."""


@dataclass(frozen=True, slots=True)
class DeleteOptions:
    """The options of a delete request.

    `uid` and `version` are preconditions. Without a `propagation`, the one from an earlier delete applies, or
    else the kind's default.
    """

    grace_seconds: int | None = None
    propagation: str | None = None
    uid: str | None = None
    version: str | None = None
    dry_run: bool = False


@dataclass(frozen=True, slots=True)
class Removal:
    """The result of a delete: the object is either `gone`, or marked for deletion and still there."""

    obj: Object
    gone: bool


def check_preconditions(kind: Resource, record: Record, options: DeleteOptions) -> None:
    """Raises Conflict if the object's uid or version differs from the preconditions.

    The error names the kind, not the resource.
    """
    qualified_kind = f"{kind.kind}.{kind.group}".rstrip(".")
    if options.uid is not None and options.uid != record.uid:
        reason = (
            f"the UID in the precondition ({options.uid}) does not match the UID in record ({record.uid}). "
            "The object might have been deleted and then recreated"
        )
        raise Conflict.of(qualified_kind, record.name, reason)
    if options.version is not None and options.version != str(record.version):
        reason = (
            f"the ResourceVersion in the precondition ({options.version}) does not match the ResourceVersion "
            f"in record ({record.version}). The object might have been modified"
        )
        raise Conflict.of(qualified_kind, record.name, reason)


def mark_for_deletion(resource: str, obj: Object, options: DeleteOptions, *, has_content: bool) -> bool:
    """Marks an object as being deleted, in place. Returns True if it can be removed at once.

    `has_content` is for a namespace or CRD that still has objects. A second delete may shorten the grace
    period, but never lengthen it.
    """
    meta = obj["metadata"]
    _set_propagation(meta, options.propagation or get_default_propagation(resource, meta))
    grace = get_grace_seconds(resource, obj, options.grace_seconds)
    if "deletionTimestamp" in meta:
        grace = min(grace, int(meta.get("deletionGracePeriodSeconds") or 0))
    if grace == 0 and not meta.get("finalizers") and not has_content:
        if resource == "pods":
            if "deletionTimestamp" not in meta:
                meta["generation"] = meta.get("generation", 0) + 1
            meta.setdefault("deletionTimestamp", now_rfc3339())
            meta["deletionGracePeriodSeconds"] = 0
        return True
    if "deletionTimestamp" not in meta:
        if "generation" in meta:
            meta["generation"] += 1
    elif grace == meta.get("deletionGracePeriodSeconds", 0):
        return False
    meta["deletionTimestamp"] = now_rfc3339(grace)
    if resource not in _CONTAINER_RESOURCES:
        meta["deletionGracePeriodSeconds"] = grace
    return False


def get_default_propagation(resource: str, meta: Object) -> str:
    """Returns the propagation policy for a deletion that names none.

    An orphan or foreground finalizer on the object decides; otherwise Jobs get Orphan and all others
    Background.
    """
    for propagation in ("Orphan", "Foreground"):
        if _FINALIZERS[propagation] in (meta.get("finalizers") or ()):
            return propagation
    return "Orphan" if resource == JOBS else "Background"


def can_be_removed(meta: Object) -> bool:
    """Returns whether an object is being deleted, and has neither finalizers nor a grace period left."""
    is_unblocked = "deletionTimestamp" in meta and not meta.get("finalizers")
    return is_unblocked and not meta.get("deletionGracePeriodSeconds")


def get_grace_seconds(resource: str, obj: Object, requested: int | None) -> int:
    """Returns a deletion's grace period: `requested`, or else the pod's own.

    Only unfinished pods on a node get one, and all else gets 0. A negative period counts as 1 s.
    """
    spec = obj.get("spec") or {}
    status = get_status(obj)
    if resource != "pods" or not spec.get("nodeName") or status.get("phase") in ("Succeeded", "Failed"):
        return 0
    grace = int(
        requested if requested is not None else spec.get("terminationGracePeriodSeconds", DEFAULT_GRACE_S)
    )
    return grace if grace >= 0 else 1


def _set_propagation(meta: Object, propagation: str) -> None:
    """Sets the finalizers that the propagation policy needs. Raises Invalid for an unknown policy."""
    if propagation not in _FINALIZERS:
        options = ("Foreground", "Background", "Orphan", "nil")
        error = FieldError.not_supported("propagationPolicy", propagation, options)
        raise Invalid.of("DeleteOptions", "meta.k8s.io", "", [error])
    finalizers = [name for name in meta.get("finalizers") or [] if name not in (FOREGROUND, ORPHAN)]
    finalizer = _FINALIZERS[propagation]
    if finalizer:
        finalizers.append(finalizer)
    if finalizers:
        meta["finalizers"] = finalizers
    else:
        meta.pop("finalizers", None)
