"""Owners and what they own."""

from typing import Any


async def test_statefulset_takes_its_pods_and_revisions_along(cluster: Any, make_set: Any) -> None:
    make_set()
    await cluster.until(lambda: cluster.status("statefulsets.apps", "web").get("readyReplicas") == 3)
    cluster.registry.delete("statefulsets.apps", "default", "web")
    await cluster.until(lambda: not cluster.names())
    await cluster.until(lambda: not cluster.registry.list("controllerrevisions.apps"))
