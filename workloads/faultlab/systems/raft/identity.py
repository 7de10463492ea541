"""Decides under which id a member runs, and refuses to run under an id whose data is lost.

An id has voted and acknowledged entries. If it came back without them, it could vote twice in a term, or
complete a majority that lacks a committed entry (paper, 5.2 and 5.4; thesis, 11.7.3 on lost disks). So an id
never restarts with less data than it had. The member is replaced instead, and joins as an empty learner under
a new id.

Peers also refuse a known id under another data directory's uuid. Until the operator writes `initialState:
existing`, that is the only protection, and it fails if the member reaches no peer that has met it.
"""

from pathlib import Path
from typing import Literal

import msgspec

from faultlab.contract.member import RaftConfig
from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.configuration import Configuration, NodeId
from faultlab.systems.raft.node.membership import to_address

from .errors import RaftError
from .storage.directories import is_initialised, list_ids, parse_join_index


class IdentityRefused(RaftError):
    """This member must not run under its id: the id's votes and entries are missing."""


class Identity(msgspec.Struct, frozen=True):
    """The id under which a process runs, and how it starts."""

    id: NodeId
    start: Literal["bootstrap", "join", "restart"]
    """bootstrap: as a founding member of a new cluster. join: as a learner of a running cluster, waiting for
    its leader. restart: from its stored data.
    """


def choose_identity(files: FileSystem, config: RaftConfig, name: str) -> Identity:
    """Returns the id of the member `name`, and how it starts; raises IdentityRefused if its data is lost.

    The id is the newest of those in the configuration file and the data directory, because the file may
    predate a replacement. Without either, the id is the name.
    """
    data_dir = Path(config.data_dir)
    configured = next((peer.id for peer in config.members if peer.name == name), None)
    stored_ids = list_ids(files, data_dir, name)
    member_id = max((*stored_ids, configured or name), key=parse_join_index)
    if is_initialised(files, data_dir, member_id):
        return Identity(member_id, "restart")
    if member_id != name:
        return Identity(member_id, "join")
    # The deliberate bug reviveEmpty skips this guard, to show what is lost without it.
    if (config.initial_state == "new" and configured is None) or config.break_rule == "reviveEmpty":
        return Identity(member_id, "bootstrap")
    raise IdentityRefused(
        f"{data_dir / member_id} holds no log. If the cluster {config.cluster!r} has run before, the votes "
        f"and acknowledged entries of {member_id!r} are lost, so it must not come back under this id. "
        "Restore its directory, or replace the member: POST /membership with replace to the leader, or start "
        "it with --replace. Only for the first start of a new cluster, add --bootstrap"
    )


def make_initial_configuration(config: RaftConfig, identity: Identity) -> Configuration | None:
    """Returns the initial configuration of a new cluster, in which all members vote. Returns None for a
    member that joins or restarts."""
    if identity.start != "bootstrap":
        return None
    addresses = {peer.name: to_address(peer) for peer in config.members}
    return Configuration(tuple(addresses), (), (), addresses)
