"""Admin commands of the directory's leader: change the store's settings, and order moves."""

import asyncio
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from faultlab.contract.sharding import MoveOrder, MoveReply, SettingsReply, StoreSettings
from faultlab.systems.raft.admin_commands import decode_body
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.controller import Controller
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.leases import LEASES_VERSION
from faultlab.systems.sharding.mitigator.policy import list_forbidden_rules
from faultlab.systems.sharding.placement.shard_map import ShardMap
from faultlab.systems.sharding.versions import check_versions

if TYPE_CHECKING:  # Not imported at run time, because aiohttp is slow to load.
    from faultlab.runtime.admin import Action

LOCATIONS_VERSION = 3
"""The first node version that keeps the nodes' locations when it encodes a map (versions.py)."""
_POLL_S = 0.01
_TIMEOUT_S = 2.0


class AdminCommands:
    """A node's admin commands. Any node but the directory's leader replies 409 and names the leader."""

    def __init__(
        self,
        controller: Controller,
        maps: MapCache,
        leads: Callable[[], bool],
        leader: Callable[[], str | None],
        version_of: Callable[[str], int | None],
    ) -> None:
        """`leads()` returns whether this node leads the directory, and `leader()` returns who does.

        `version_of(node)` returns the version that a node has announced (versions.py).
        """
        self._controller = controller
        self._maps = maps
        self._leads = leads
        self._leader = leader
        self._version_of = version_of
        self.actions: Mapping[str, Action] = {"/settings": self.handle_settings, "/moves": self.handle_moves}

    async def handle_settings(self, body: bytes) -> tuple[int, msgspec.Struct]:
        """Handles `POST /settings`: 200 once the store matches the settings, and 202 until then.

        Raises ValueError for an invalid request.
        """
        desired = decode_body(body, StoreSettings)
        if not self._leads() or self._maps.current is None:
            return 409, SettingsReply(False, leader=self._leader())
        if desired.mitigator.cache_mode not in (msgspec.UNSET, self._maps.current.mitigation.cache_mode):
            # An older node could not decode a map with this field.
            obstacle = check_versions(self._maps.current.nodes, self._version_of, LEASES_VERSION)
            if obstacle is not None:
                return 202, SettingsReply(False, f"all nodes to know `cacheMode`, but {obstacle}")
        postponed = self._check_location_support(self._maps.current, desired)
        if postponed is not None:
            # The other settings do not wait, since one of them may remove the node that is in the way.
            nodes = tuple(replace(node, location=msgspec.UNSET) for node in desired.nodes)
            desired = replace(desired, nodes=nodes)
        await self._update_map(lambda old: changes.apply_settings(old, desired))
        current = self._maps.current
        waiting_for = changes.describe_waiting_for(current, desired)
        if waiting_for is None and (forbidden := list_forbidden_rules(current)):
            waiting_for = f"a forbidden rule to end: {forbidden[0].description}"
        if waiting_for is None and postponed is not None:
            waiting_for = f"all nodes to know of zones and machines, but {postponed}"
        return (202 if waiting_for else 200), SettingsReply(waiting_for is None, waiting_for)

    async def handle_moves(self, body: bytes) -> tuple[int, msgspec.Struct]:
        """Handles `POST /moves`: 200 with the id of the started or cancelled move, or 409 if it is refused.

        Raises ValueError for an invalid request.
        """
        order = decode_body(body, MoveOrder)
        if not self._leads() or self._maps.current is None:
            return 409, MoveReply(leader=self._leader())
        try:
            changed = await self._update_map(lambda old: changes.apply_order(old, order))
        except changes.ChangeRefused as error:
            return 409, MoveReply(error=str(error))
        if not changed:
            return 409, MoveReply(error="the map could not be changed in time; try again")
        current = self._maps.current
        return 200, MoveReply(order.move or current.last_move or None)

    def _check_location_support(self, current: ShardMap, desired: StoreSettings) -> str | None:
        """Returns why the settings cannot add the first locations to the map yet, or None."""
        is_located = any(node.location is not msgspec.UNSET for node in current.nodes.values())
        if is_located or all(node.location is msgspec.UNSET for node in desired.nodes):
            return None
        return check_versions(current.nodes, self._version_of, LOCATIONS_VERSION)

    async def _update_map(self, change_map: Callable[[ShardMap], ShardMap]) -> bool:
        """Applies `change_map` to the current map, retrying on conflicts; returns whether that succeeded.

        `change_map` returns its argument if nothing has to change.
        """
        for _ in range(int(_TIMEOUT_S / _POLL_S)):
            old = self._maps.current
            assert old is not None
            new = change_map(old)
            if new is old:
                return True
            changed = asyncio.get_running_loop().create_future()
            if self._controller.change(new, changed.set_result):
                if await changed:
                    return True
            else:
                await asyncio.sleep(_POLL_S)
        return False
