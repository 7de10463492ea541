"""Lets a group's leader swap the id of a lost disk for that of its replacement (Ongaro's thesis,
chapter 4)."""

from collections.abc import Mapping
from contextlib import suppress

from faultlab.systems.raft.core.configuration import Configuration, NodeId, make_node_id, name_of
from faultlab.systems.raft.core.quorum import majority
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.errors import Busy
from faultlab.systems.raft.storage.directories import parse_join_index

from ..groups.member import GroupMember
from ..placement.shard_map import Replacement


def repair_membership(leader: GroupMember, replaced: Mapping[str, Replacement]) -> None:
    """Proposes the group's next step of swapping lost disks' ids for their replacements, unless another
    change is in progress. `replaced` contains the replacements of the group's nodes.
    """
    core = leader.node.core
    versions = {
        name: replacement.version
        for name, replacement in replaced.items()
        if leader.group <= replacement.last_group
    }
    if not versions or core.configuration.joint or core.configuration_index > core.commit:
        return
    target = _plan_configuration(core, leader.node.member_id, versions)
    if target is not None:
        with suppress(Busy):  # during a leadership transfer; the next leader continues
            core.propose_configuration(target)
            leader.node.wake()


def _plan_configuration(core: Raft, leader: NodeId, versions: Mapping[str, int]) -> Configuration | None:
    """Returns the configuration that removes lost ids, adds their replacements or promotes them; else None.

    `versions` gives the N of each replaced node's new id, `name#N`.
    """
    current = core.configuration
    # Remove only older ids, because this leader's map may lag behind its group's log.
    lost = {
        member for member in current.members if parse_join_index(member) < versions.get(name_of(member), 0)
    }
    if lost:
        voters = tuple(voter for voter in current.voters if voter not in lost)
        if len({leader, *core.active_followers}.intersection(voters)) < majority(len(voters)):
            return None
        return Configuration(
            voters, (), tuple(learner for learner in current.learners if learner not in lost)
        )
    missing = sorted(versions.keys() - set(map(name_of, current.members)))
    if missing:
        added = (make_node_id(name, versions[name]) for name in missing)
        return Configuration(current.voters, (), (*current.learners, *added))
    caught_up = core.learners_caught_up
    if caught_up:
        behind = tuple(learner for learner in current.learners if learner not in caught_up)
        return Configuration((*current.voters, *sorted(caught_up)), (), behind)
    return None
