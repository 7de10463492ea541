"""Plans the next step towards the desired membership (thesis, chapter 4).

The planning is level-triggered: `plan_next_step` compares the goal with the current configuration. So a
leader can continue a change that another leader began. Each step waits until the previous one is committed:

1. Remove the members that lost their data, so that a configuration never has two ids of one name.
2. Add the missing names as learners, under ids that were never used (`name#N`, where N is the index of the
   entry that adds them). Learners receive the log but do not vote (4.2.1).
3. Once the learners have caught up, one joint change (4.3) promotes them and removes the unwanted voters. An
   unwanted leader transfers its leadership first (4.2.2), so that clients do not wait for an election. The
   change begins only when a majority of the new voters is reachable, because from then on nothing can be
   decided without them, not even a rollback.
4. Change the addresses of voters, one at a time, and only while the others are a majority without that voter.
   A wrong address then cuts off only one member, and can be corrected.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Set

import msgspec

from faultlab.contract.addresses import format_host_port
from faultlab.contract.member import MembershipRequest, PeerAddress, PeerProgress
from faultlab.systems.raft.core.configuration import Address, Configuration, NodeId, make_node_id, name_of
from faultlab.systems.raft.core.quorum import majority

MAX_MEMBERS = 9
_HOST = re.compile(r"[A-Za-z0-9_.:%-]{1,253}")
_MAX_PORT = 65535


class Propose(msgspec.Struct, frozen=True):
    """The step of proposing a configuration. If its voters differ, the core goes through joint consensus."""

    configuration: Configuration


class HandOver(msgspec.Struct, frozen=True):
    """The step of transferring the leadership to one of `candidates`, which then continues the change."""

    candidates: tuple[NodeId, ...]


class Wait(msgspec.Struct, frozen=True):
    """No step is possible yet. `reason` completes the phrase "waiting for ..."."""

    reason: str


class Blocked(Wait, frozen=True):
    """The change cannot start yet. The leader does not remember it: it is invisible in the configuration, so
    the caller would not know to cancel it."""


class Reached(msgspec.Struct, frozen=True):
    """The configuration matches the goal."""


type Step = Propose | HandOver | Wait | Reached


class Goal(msgspec.Struct, frozen=True):
    """The desired voters by name, and the ids to remove even though their name is desired."""

    members: Mapping[str, PeerAddress]
    replace: frozenset[NodeId]

    @classmethod
    def from_request(cls, request: MembershipRequest) -> Goal:
        """Builds a goal; raises ValueError for an invalid set of members or an address that cannot be
        dialled.

        A configuration takes effect as soon as it is in the log, so with bad addresses the members would
        never find each other again.
        """
        names = [peer.name for peer in request.members]
        if not 1 <= len(names) <= MAX_MEMBERS:
            raise ValueError(f"members: {len(names)} of them; a cluster has 1 to {MAX_MEMBERS}")
        if len(set(names)) != len(names):
            raise ValueError(f"members: a name occurs twice in {', '.join(names)}; name each once")
        if any("#" in name or "/" in name or not name for name in names):
            raise ValueError(
                f"members: {', '.join(names)}: give names, which have neither '#' nor '/', not ids"
            )
        check_addresses(request.members)
        return cls({peer.name: peer for peer in request.members}, frozenset(request.replace))


def plan_next_step(
    goal: Goal,
    current: Configuration,
    leader: NodeId,
    *,
    pending: bool,
    caught_up: Collection[NodeId],
    reachable: Collection[NodeId],
    next_index: int,
) -> Step:
    """Returns the leader's next step from the `current` configuration towards the goal.

    `pending` says that `current` is not committed yet. `caught_up` are the learners that may be promoted,
    `reachable` the members that keep up with the leader, and `next_index` is the index of its next entry.
    """
    if current.joint:
        return Wait("the joint configuration to be left")
    if pending:
        return Wait("the configuration to be committed")
    available = {leader, *reachable}
    ids = {*current.voters, *current.learners}
    unwanted = {node for node in ids if name_of(node) not in goal.members}
    to_remove = (ids & goal.replace) | (unwanted & set(current.learners))
    if to_remove:
        return _plan_removal(current, leader, to_remove, available)
    missing = goal.members.keys() - map(name_of, ids)
    if missing:
        added = {make_node_id(name, next_index): to_address(goal.members[name]) for name in sorted(missing)}
        return Propose(_build_configuration(current, current.voters, (*current.learners, *added), added))
    moved = _find_changed_addresses(goal, current)
    if step := _prepare_learners(current, moved, caught_up):
        return step
    voters = (*(node for node in current.voters if node not in unwanted), *current.learners)
    if set(voters) != set(current.voters):
        return _plan_voter_change(current, leader, voters, (), available)
    return _plan_address_change(current, moved, available) if moved else Reached()


def _prepare_learners(
    current: Configuration, moved: Mapping[NodeId, Address], caught_up: Collection[NodeId]
) -> Step | None:
    """Returns the step that corrects the learners' addresses, or else a Wait for them to catch up; None once
    they may vote.
    """
    addresses = {node: address for node, address in moved.items() if node in current.learners}
    if addresses:
        return Propose(_build_configuration(current, current.voters, current.learners, addresses))
    behind = [node for node in current.learners if node not in caught_up]
    if behind:
        return Wait(f"{', '.join(behind)} to catch up")
    return None


def _plan_removal(
    current: Configuration, leader: NodeId, to_remove: Set[NodeId], available: Set[NodeId]
) -> Step:
    """Returns the next step towards removing the ids in `to_remove`; a Wait if no voter would be left."""
    voters = tuple(node for node in current.voters if node not in to_remove)
    learners = tuple(node for node in current.learners if node not in to_remove)
    if not voters:
        return Wait(f"a voter besides {', '.join(sorted(to_remove))}: no voter would be left")
    if voters == current.voters:
        return Propose(_build_configuration(current, voters, learners, {}))
    return _plan_voter_change(current, leader, voters, learners, available)


def _plan_voter_change(
    current: Configuration,
    leader: NodeId,
    voters: tuple[NodeId, ...],
    learners: tuple[NodeId, ...],
    available: Set[NodeId],
) -> Step:
    """Returns the next step towards having exactly `voters` as voters.

    The step is Blocked if no majority of them is available, a HandOver if the leader must leave and has a
    successor, and otherwise a Propose.
    """
    if not _has_majority(voters, available):
        missing = _format_names(node for node in voters if node not in available)
        needed = _format_names(voters) if len(voters) == 1 else f"a majority of {_format_names(voters)}"
        return Blocked(f"{needed} to be reachable and to keep up (missing: {missing})")
    if leader not in voters:
        successors = tuple(node for node in voters if node in current.voters and node in available)
        if successors:
            return HandOver(successors)
        voters = (leader, *voters)  # Only learners could take over, so they are promoted first.
    return Propose(_build_configuration(current, voters, learners, {}))


def _has_majority(voters: Collection[NodeId], available: Set[NodeId]) -> bool:
    """Returns whether the available members are a majority of the voters."""
    return len(available & set(voters)) >= majority(len(voters))


def _format_names(ids: Iterable[NodeId]) -> str:
    """Returns the names of the members with these ids, sorted and separated by commas."""
    return ", ".join(sorted(map(name_of, ids)))


def _find_changed_addresses(goal: Goal, current: Configuration) -> dict[NodeId, Address]:
    """Returns the goal's address for each member whose current address differs."""
    peers = {node: goal.members.get(name_of(node)) for node in current.members}
    addresses = {node: to_address(peer) for node, peer in peers.items() if peer is not None}
    return {node: address for node, address in addresses.items() if current.addresses.get(node) != address}


def _plan_address_change(
    current: Configuration, moved: Mapping[NodeId, Address], available: Set[NodeId]
) -> Step:
    """Returns the step that changes the address of the first voter that the others can do without."""
    for member_id in sorted(moved):
        if _has_majority(current.voters, available - {member_id}) or current.voters == (member_id,):
            return Propose(_build_configuration(current, current.voters, (), {member_id: moved[member_id]}))
    return Wait(f"a majority to be reachable without {' or '.join(sorted(moved))}, to change its address")


def _build_configuration(
    current: Configuration,
    voters: tuple[NodeId, ...],
    learners: tuple[NodeId, ...],
    addresses: Mapping[NodeId, Address],
) -> Configuration:
    """Builds a configuration of these members, with `addresses` overriding the current ones."""
    all_addresses = {**current.addresses, **addresses}
    return Configuration(
        voters,
        (),
        learners,
        {node: all_addresses[node] for node in (*voters, *learners) if node in all_addresses},
    )


def to_address(peer: PeerAddress) -> Address:
    """Converts a peer's address to the form stored in a configuration."""
    return Address(peer.host, peer.client_port, peer.peer_port, peer.admin_port)


def check_addresses(members: Iterable[PeerAddress]) -> None:
    """Raises ValueError for an address that cannot be dialled, or for a duplicate."""
    endpoints: Counter[tuple[str, int]] = Counter()
    for peer in members:
        if _HOST.fullmatch(peer.host) is None:
            raise ValueError(
                f"members: {peer.name} has the host {peer.host!r}; give a name or address to dial"
            )
        ports = {"clientPort": peer.client_port, "peerPort": peer.peer_port, "adminPort": peer.admin_port}
        for field, port in ports.items():
            if not 1 <= port <= _MAX_PORT:
                raise ValueError(f"members: {peer.name} has {field} {port}; a port is 1 to {_MAX_PORT}")
            endpoints[peer.host, port] += 1
    duplicates = [format_host_port(host, port) for (host, port), count in endpoints.items() if count > 1]
    if duplicates:
        raise ValueError(f"members: {', '.join(duplicates)} is given twice; each address must be unique")


def choose_successor(
    candidates: Iterable[NodeId], progress: Mapping[NodeId, PeerProgress], priorities: Mapping[str, int]
) -> NodeId | None:
    """Returns the best next leader among the candidates that are voters, or None if there is none.

    Prefers followers that are replicating, then the highest priority, then the smallest lag.
    """
    voters = [node for node in candidates if node in progress and not progress[node].learner]

    def rank(node: NodeId) -> tuple[bool, int, int]:
        peer = progress[node]
        return peer.state == "replicate", priorities.get(name_of(node), 0), peer.match_index

    return max(voters, key=rank, default=None)
