"""Plans the next step towards the desired membership (thesis, chapter 4).

Level-triggered: `next_step` compares what is wanted with the configuration as it is, so a leader that is
asked in the middle of a change continues it, even if another leader began it. The steps, each of which waits
until the one before is committed:

1. Remove the members that lost their data, so that a configuration never has two ids of one name.
2. Add the missing names as learners, under ids that were never used (`name#N`, N being the index of the
   entry that adds them). Learners get the log and decide nothing (4.2.1).
3. Once they have caught up, one joint change (4.3) gives them votes and removes the unwanted voters. An
   unwanted leader hands over first (4.2.2), so that clients wait for no election. The change begins only when
   a majority of the new voters is reachable: from then on nothing is decided without them, not even the way
   back.
4. Change the addresses of voters, one at a time, and only while the others are a majority without it. So an
   address at which nobody answers cuts off one member, and can be corrected.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Set
from typing import TypeAlias

import msgspec

from faultlab.contract.addresses import host_port
from faultlab.contract.member import MembershipRequest, PeerAddress, PeerProgress
from faultlab.systems.raft.core.configuration import Address, Configuration, NodeId, id_at, name_of
from faultlab.systems.raft.core.quorum import majority

MAX_MEMBERS = 9
_HOST = re.compile(r"[A-Za-z0-9_.:%-]{1,253}")
_MAX_PORT = 65535


class Propose(msgspec.Struct, frozen=True):
    """Propose this configuration; where its voters are others, the core goes through a joint one."""

    configuration: Configuration


class HandOver(msgspec.Struct, frozen=True):
    """Transfer the leadership to one of these; the next leader continues."""

    candidates: tuple[NodeId, ...]


class Wait(msgspec.Struct, frozen=True):
    """Nothing to be done until something else has happened."""

    reason: str


class Blocked(Wait, frozen=True):
    """The change cannot start yet. The leader does not remember it: it is invisible in the configuration, so
    the caller would not know to cancel it."""


class Reached(msgspec.Struct, frozen=True):
    """The configuration is as wanted."""


Step: TypeAlias = Propose | HandOver | Wait | Reached


class Goal(msgspec.Struct, frozen=True):
    """The voters wanted, by name, and ids that must go even though their name is wanted."""

    members: Mapping[str, PeerAddress]
    replace: frozenset[NodeId]

    @classmethod
    def of(cls, request: MembershipRequest) -> "Goal":
        """Raises ValueError for a set of members that no cluster can have, or addresses that nobody can dial:
        a configuration counts as soon as it is in the log, so members would never find each other again."""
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


def next_step(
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

    `pending` says that `current` is not committed yet. `reachable` are those who follow the leader closely,
    and `next_index` is the index of its next entry.
    """
    if current.joint:
        return Wait("the joint configuration to be left")
    if pending:
        return Wait("the configuration to be committed")
    there = {leader, *reachable}
    ids = {*current.voters, *current.learners}
    unwanted = {i for i in ids if name_of(i) not in goal.members}
    gone = (ids & goal.replace) | (unwanted & set(current.learners))
    if gone:
        return _remove(current, leader, gone, there)
    missing = goal.members.keys() - map(name_of, ids)
    if missing:
        added = {id_at(name, next_index): address_of(goal.members[name]) for name in sorted(missing)}
        return Propose(_with(current, current.voters, (*current.learners, *added), added))
    moved = _moved(goal, current)
    if step := _prepare_learners(current, moved, caught_up):
        return step
    voters = (*(i for i in current.voters if i not in unwanted), *current.learners)
    if set(voters) != set(current.voters):
        return _give_votes(current, leader, voters, (), there)
    return _move(current, moved, there) if moved else Reached()


def _prepare_learners(
    current: Configuration, moved: Mapping[NodeId, Address], caught_up: Collection[NodeId]
) -> Step | None:
    """Corrects the learners' addresses, and then waits for them to catch up. None once they may vote."""
    addresses = {i: address for i, address in moved.items() if i in current.learners}
    if addresses:
        return Propose(_with(current, current.voters, current.learners, addresses))
    behind = [i for i in current.learners if i not in caught_up]
    if behind:
        return Wait(f"{', '.join(behind)} to catch up")
    return None


def _remove(current: Configuration, leader: NodeId, gone: Set[NodeId], there: Set[NodeId]) -> Step:
    """Takes ids out; the others decide alone from then on."""
    voters = tuple(i for i in current.voters if i not in gone)
    learners = tuple(i for i in current.learners if i not in gone)
    if not voters:
        return Wait(f"a voter besides {', '.join(sorted(gone))}: no voter would be left")
    if voters == current.voters:
        return Propose(_with(current, voters, learners, {}))
    return _give_votes(current, leader, voters, learners, there)


def _give_votes(
    current: Configuration,
    leader: NodeId,
    voters: tuple[NodeId, ...],
    learners: tuple[NodeId, ...],
    there: Set[NodeId],
) -> Step:
    """Changes the voters to exactly `voters`."""
    if not _can_decide(voters, there):
        missing = _names(i for i in voters if i not in there)
        who = _names(voters) if len(voters) == 1 else f"a majority of {_names(voters)}"
        return Blocked(f"{who} to be reachable and to keep up (missing: {missing})")
    if leader not in voters:
        heirs = tuple(i for i in voters if i in current.voters and i in there)
        if heirs:
            return HandOver(heirs)
        voters = (leader, *voters)  # only new ones could take over: they get their votes before it goes
    return Propose(_with(current, voters, learners, {}))


def _can_decide(voters: Collection[NodeId], there: Set[NodeId]) -> bool:
    """Whether the reachable members are a majority of the voters."""
    return len(there & set(voters)) >= majority(len(voters))


def _names(ids: Iterable[NodeId]) -> str:
    return ", ".join(sorted(map(name_of, ids)))


def _moved(goal: Goal, current: Configuration) -> dict[NodeId, Address]:
    """The addresses that have to change."""
    wanted = {i: goal.members.get(name_of(i)) for i in current.members}
    addresses = {i: address_of(peer) for i, peer in wanted.items() if peer is not None}
    return {i: address for i, address in addresses.items() if current.addresses.get(i) != address}


def _move(current: Configuration, moved: Mapping[NodeId, Address], there: Set[NodeId]) -> Step:
    """Changes the address of the first voter that the others can do without."""
    for member_id in sorted(moved):
        if _can_decide(current.voters, there - {member_id}) or current.voters == (member_id,):
            return Propose(_with(current, current.voters, (), {member_id: moved[member_id]}))
    return Wait(f"a majority to be reachable without {' or '.join(sorted(moved))}, to change its address")


def _with(
    current: Configuration,
    voters: tuple[NodeId, ...],
    learners: tuple[NodeId, ...],
    addresses: Mapping[NodeId, Address],
) -> Configuration:
    """Builds a configuration of these members, with `addresses` overriding the current ones."""
    found = {**current.addresses, **addresses}
    return Configuration(voters, (), learners, {i: found[i] for i in (*voters, *learners) if i in found})


def address_of(peer: PeerAddress) -> Address:
    """Converts a peer's address to the form stored in a configuration."""
    return Address(peer.host, peer.client_port, peer.peer_port, peer.admin_port)


def check_addresses(members: Iterable[PeerAddress]) -> None:
    """Raises ValueError for an address that cannot be dialled, or for a duplicate."""
    places: Counter[tuple[str, int]] = Counter()
    for peer in members:
        if _HOST.fullmatch(peer.host) is None:
            raise ValueError(
                f"members: {peer.name} has the host {peer.host!r}; give a name or address to dial"
            )
        ports = {"clientPort": peer.client_port, "peerPort": peer.peer_port, "adminPort": peer.admin_port}
        for which, port in ports.items():
            if not 1 <= port <= _MAX_PORT:
                raise ValueError(f"members: {peer.name} has {which} {port}; a port is 1 to {_MAX_PORT}")
            places[peer.host, port] += 1
    twice = [host_port(host, port) for (host, port), count in places.items() if count > 1]
    if twice:
        raise ValueError(f"members: {', '.join(twice)} is given twice; each address must be unique")


def choose_successor(
    candidates: Iterable[NodeId], progress: Mapping[NodeId, PeerProgress], priorities: Mapping[str, int]
) -> NodeId | None:
    """Chooses the next leader among up-to-date followers: highest priority first, then smallest lag. Returns
    None if there is none."""
    known = [(i, progress[i]) for i in candidates if i in progress and not progress[i].learner]
    if not known:
        return None
    return max(
        known,
        key=lambda item: (
            item[1].state == "replicate",
            priorities.get(name_of(item[0]), 0),
            item[1].match_index,
        ),
    )[0]
