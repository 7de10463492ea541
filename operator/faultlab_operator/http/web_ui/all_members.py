"""Lists all members of a system, including those that report no status, such as a lock's servers."""

from collections.abc import Mapping
from typing import Any

from faultlab.contract.run import MemberView
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS


def get_member_views(services: Services, key: Key, manifest: Mapping[str, Any]) -> Mapping[str, MemberView]:
    """Returns a system's members by name, in display order.

    A member that reports no status counts as reachable if its pod is ready.
    """
    reported = services.members.get_views(key)
    names = SYSTEMS[key.kind].topology.members(manifest)
    if reported.keys() >= set(names):
        return reported
    views = {}
    for name in [*names, *reported]:
        pod = services.cache.get("Pod", key.namespace, name)
        views[name] = reported.get(name) or MemberView(name, is_pod_ready(pod))
    return views
