"""Explains why a shard cannot be served, for error replies and for a node's status."""

from faultlab.runtime.resp.encoder import error_line
from faultlab.systems.raft.core.quorum import majority

from .directory.maps import MapCache
from .placement.shard_map import DIRECTORY, GroupId


def explain_unavailable(maps: MapCache, group: GroupId | None) -> str:
    """Returns why this node finds no leader of `group`, or if `group` is None why it has no map."""
    if group is None:
        return f"this node has no shard map yet: {_explain_no_quorum(maps, DIRECTORY) or 'it is starting'}"
    return _explain_no_quorum(maps, group) or f"{describe_group(maps, group)} has no leader at the moment"


def make_unavailable_error(maps: MapCache, group: GroupId | None) -> str:
    """Returns `explain_unavailable` as a NOTLEADER error reply."""
    return error_line(f"NOTLEADER {explain_unavailable(maps, group)}; nothing happened, try again")


def _explain_no_quorum(maps: MapCache, group: GroupId) -> str | None:
    """Returns a sentence if too many of the group's nodes are unreachable for a majority, or else None."""
    members = maps.members_of(group)
    unreachable = maps.list_unreachable(group)
    needed = majority(len(members))
    if not unreachable or len(members) - len(unreachable) >= needed:
        return None
    return (
        f"{describe_group(maps, group)} needs {needed} of its nodes ({', '.join(members)}),"
        f" but {', '.join(unreachable)} cannot be reached"
    )


def describe_group(maps: MapCache, group: GroupId) -> str:
    """Returns "the directory", "shard N", or "group N" for a group that the map assigns no shard."""
    if group == DIRECTORY:
        return "the directory"
    shard = maps.shard_of_group(group)
    return f"shard {shard}" if shard else f"group {group}"
