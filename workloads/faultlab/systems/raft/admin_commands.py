"""Handles the commands of the admin port: leadership transfer and membership change."""

import asyncio
import hashlib
import hmac
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

import msgspec

from faultlab.contract.member import (
    MembershipReply,
    MembershipRequest,
    RaftConfig,
    TransferReply,
    TransferRequest,
)
from faultlab.systems.raft.core.configuration import name_of
from faultlab.systems.raft.errors import RaftError
from faultlab.systems.raft.node.membership import Goal, HandOver, Reached, Wait
from faultlab.systems.raft.node.raft_node import RaftNode
from faultlab.systems.raft.status import build_configuration_status

if TYPE_CHECKING:  # Not imported at run time, because aiohttp is slow to load (member.py).
    from faultlab.runtime.admin import Action

_POLL_S = 0.002
_COMMIT_WAIT_S = 1.0


def compute_admin_token(cluster: str, key: bytes) -> str:
    """Returns the value that admin commands must carry in KEY_HEADER if the cluster has a peer key."""
    return hmac.new(key, f"admin {cluster}".encode(), hashlib.sha256).hexdigest()


class AdminCommands:
    """A member's admin commands. A non-leader replies 409 and names the leader."""

    def __init__(self, config: RaftConfig, node: RaftNode) -> None:
        self._node = node
        self._core = node.core
        self._timeout_s = 1.5 * config.election_timeout_ms / 1000
        self.actions: Mapping[str, Action] = {
            "/transfer": self.transfer,
            "/membership": self.handle_membership,
        }

    async def transfer(self, body: bytes) -> tuple[int, msgspec.Struct]:
        """Handles `POST /transfer`: 200 once the target or another member leads, and 409 otherwise.

        Raises ValueError for an invalid request.
        """
        request = decode_body(body or b"{}", TransferRequest)
        if self._core.role != "leader":
            return 409, self._make_leader_reply()
        candidates = None
        if request.to is not None:
            voter = self._node.changes.find_voter(request.to)
            if voter is None:
                voters = ", ".join(map(name_of, self._core.configuration.voters))
                raise ValueError(f"to: {request.to!r} is not a voter; one of {voters} can lead")
            if voter == self._core.leader:
                return 200, self._make_leader_reply()
            candidates = [voter]
        try:
            started = self._node.changes.transfer_leadership(candidates) is not None
        except RaftError:
            started = True  # an earlier transfer to another member is in progress: wait for it
        if started and await self._wait_for_successor():
            return 200, self._make_leader_reply()
        return 409, self._make_leader_reply()

    async def handle_membership(self, body: bytes) -> tuple[int, msgspec.Struct]:
        """Handles `POST /membership`; raises ValueError for an invalid request.

        The status is 200 once the goal is reached, 202 while the change is in progress, and 409 from a
        non-leader or an outgoing leader.
        """
        goal = Goal.from_request(decode_body(body, MembershipRequest))
        if self._core.role != "leader":
            return 409, self._make_leader_reply()
        step = self._node.changes.set_goal(goal)
        if isinstance(step, HandOver):
            await self._wait_for_successor()
            return 409, self._make_leader_reply()
        await _wait_until(self._is_change_settled, min(self._timeout_s, _COMMIT_WAIT_S))
        if self._core.role != "leader":
            return 409, self._make_leader_reply()
        reached = isinstance(step, Reached)
        waiting_for = step.reason if isinstance(step, Wait) else None
        return (200 if reached else 202), MembershipReply(
            reached, build_configuration_status(self._core), waiting_for, self._is_change_settled()
        )

    async def hand_over(self) -> None:
        """Transfers the leadership, if this member has it, before it exits.

        Waits 1.5 election timeouts at most, and ignores a transfer that fails.
        """
        if self._core.role != "leader":
            return
        try:
            if self._node.changes.transfer_leadership() is not None:
                await self._wait_for_successor()
        except RaftError:
            return

    def _is_change_settled(self) -> bool:
        """Returns whether the current configuration is committed, or this member no longer leads."""
        core = self._core
        return core.role != "leader" or core.configuration_index <= core.commit

    def _make_leader_reply(self) -> TransferReply:
        """Returns a reply that names the current leader, or no member if the leader is unknown."""
        leader = self._core.leader
        return TransferReply(None if leader is None else name_of(leader))

    async def _wait_for_successor(self) -> bool:
        """Waits until another member leads or the transfer has failed; returns whether another leads."""
        core = self._core

        def is_over() -> bool:
            return not core.is_transferring if core.role == "leader" else core.leader is not None

        await _wait_until(is_over, self._timeout_s)
        return core.role != "leader" and core.leader is not None


async def _wait_until(condition: Callable[[], bool], timeout_s: float) -> None:
    """Polls until `condition` is true, or returns silently after about `timeout_s`."""
    for _ in range(int(timeout_s / _POLL_S)):
        if condition():
            return
        await asyncio.sleep(_POLL_S)


def decode_body[T](body: bytes, kind: type[T]) -> T:
    """Decodes the JSON body of an admin command. Raises ValueError."""
    try:
        return msgspec.json.decode(body, type=kind)
    except msgspec.MsgspecError as error:
        raise ValueError(f"the body is not a valid {kind.__name__}: {error}") from error
