"""The shared services that every reconciler receives."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import aiohttp

from faultlab_operator.core.cache import Cache
from faultlab_operator.core.clock import Clock
from faultlab_operator.core.keys import Key
from faultlab_operator.core.settings import Settings

if TYPE_CHECKING:
    from faultlab_operator.kube.client import KubeClient
    from faultlab_operator.members.hub import MembersHub
    from faultlab_operator.members.loads import LoadsHub


@dataclass(frozen=True, slots=True)
class Services:
    """The shared components of one operator process. `Operator` creates and closes them."""

    settings: Settings
    clock: Clock
    cache: Cache
    """The lab's custom resources, all Namespaces, and the StatefulSets and Pods that concern the lab."""
    kube: KubeClient
    members: MembersHub
    loads: LoadsHub
    http: aiohttp.ClientSession
    """The session for requests to members, loads and agents. No credentials of the API server go with it."""
    wake: Callable[[Key, float], None]
    """`wake(key, after_s)`: schedules a reconcile."""
    key: Callable[[], str] = str
    """Returns the key that operator and agents share; empty until it is known."""
    token: Callable[[], str] = str
    """Returns the token that opens the lab's pages; empty until it is known."""
    traffic_rankings: dict[Key, Callable[[], list[str]]] = field(default_factory=dict)
    """Functions that list a system's busy members, busiest first, for the systems whose traffic is measured.
    """

    async def post_event(self, key: Key, event: tuple[str, str, str], *, uid: str) -> None:
        """Posts an Event (kind, reason, message) about the object with this uid, unless it is gone."""
        obj = self.cache.get(*key)
        if obj is not None and obj["metadata"].get("uid") == uid:
            await self.kube.create_event(obj, *event)
