"""Sets and lifts the lab's cordons. A cordon cannot end by itself, so the Node says whose it is.

Invariant: only a cordon that the lab set is lifted. The mark is written in the same request as the cordon,
and every request names the version of the Node on which it was decided.
"""

import asyncio
import logging
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from pydantic import ValidationError

from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.errors import KubeError, LeadershipLost
from faultlab_operator.faults.node.resource import NodeFault

if TYPE_CHECKING:
    from faultlab_operator.kube.client import KubeClient
    from faultlab_operator.services import Services

log = logging.getLogger(__name__)

MARK: Final = "faultlab.dev/cordoned-by"
"""The annotation with the id of the fault that cordoned the Node."""
SWEEP_EVERY_S: Final = 1.0
RETRY_S: Final = 10.0


def get_mark(node: Object) -> str:
    """Returns the id of the fault that cordoned the node, or an empty string."""
    return str((node["metadata"].get("annotations") or {}).get(MARK, ""))


def is_cordoned(node: Object) -> bool:
    """Returns whether anybody has cordoned the node."""
    return bool((node.get("spec") or {}).get("unschedulable"))


def has_own_cordon(node: Object) -> bool:
    """Returns whether the node is cordoned by the lab alone.

    The mark outlives an uncordon by hand. If somebody then cordons the node again, the API server lists
    another manager of the field than of the mark.
    """
    entries = [entry.get("fieldsV1", {}) for entry in node["metadata"].get("managedFields", ())]
    cordoners = [fields for fields in entries if "f:unschedulable" in fields.get("f:spec", {})]
    return bool(is_cordoned(node) and get_mark(node)) and all(
        f"f:{MARK}" in fields.get("f:metadata", {}).get("f:annotations", {}) for fields in cordoners
    )


async def cordon(kube: KubeClient, node: Object, fault_id: str) -> None:
    """Cordons and marks the node, unless somebody else has cordoned it. Raises KubeError."""
    if not is_cordoned(node) or has_own_cordon(node):
        await _patch(kube, node, fault_id, {"unschedulable": True})


async def lift(kube: KubeClient, node: Object) -> None:
    """Removes the mark from the node, and the cordon if that is the lab's. Raises KubeError."""
    await _patch(kube, node, None, {"unschedulable": None} if has_own_cordon(node) else {})


async def _patch(kube: KubeClient, node: Object, mark: str | None, spec: Object) -> None:
    """Sets the mark and the spec's fields at once. Raises Conflict if the node has changed since."""
    metadata = {"resourceVersion": node["metadata"]["resourceVersion"], "annotations": {MARK: mark}}
    await kube.patch("Node", "", node["metadata"]["name"], {"metadata": metadata, "spec": spec})


async def sweep(services: Services) -> None:
    """Keeps lifting the cordons of faults that were deleted or have ended, also under an earlier operator."""
    while True:
        wait_s = SWEEP_EVERY_S
        for node in filter(get_mark, services.cache.list("Node")):
            try:
                if not _is_live(get_mark(node), services.cache):
                    await lift(services.kube, node)
            except (KubeError, LeadershipLost) as error:
                log.warning("the lab's cordon of node %s was not lifted: %s", node["metadata"]["name"], error)
                wait_s = RETRY_S
        await asyncio.sleep(wait_s)


def _is_live(fault_id: str, cache: Cache) -> bool:
    """Returns whether the fault exists, and is still going to lift its cordon itself."""
    for obj in cache.list("NodeFault"):
        with suppress(ValidationError):
            fault = NodeFault.parse(obj)
            if fault.id == fault_id:
                return not fault.status.healed_at and not fault.status.is_false("Injected")
    return False
