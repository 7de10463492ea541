"""Turns the changes of a failover agent's state into the member's events."""

import logging
import secrets
from typing import Any

import msgspec

from faultlab.contract.facts import Facts
from faultlab.contract.facts.common import ReplicaState
from faultlab.contract.facts.stores import DataReplaced, Fencing
from faultlab.contract.member import MemberEvent, Weight
from faultlab.contract.postgres import FailoverAgentSettings, Fence, Progress
from faultlab.contract.web_ui import REPLICA_STATE
from faultlab.runtime.clock import SystemClock
from faultlab.runtime.events import EventRing
from faultlab.systems.postgres.messages import Action, Clone, Role, Server
from faultlab.systems.postgres.protocol import FailoverAgent

log = logging.getLogger("faultlab.postgres")

_CHECKPOINT_S = 0.5


class EventReporter:
    """Emits a failover agent's events. Besides those that `MemberEvent` lists, there are these:

    - `FencingRequested`, `Fenced`: the winner of an election asked to have members ended, and heard that they
      were.
    - `DataReplaced`: the member's log did not fit the leader's, so it copies the leader's data.
    """

    def __init__(self, agent: FailoverAgent, settings: FailoverAgentSettings) -> None:
        self.events: EventRing[MemberEvent] = EventRing()
        self.incarnation = secrets.token_hex(8)
        self.latest = ""
        self._agent = agent
        self._has_terms = settings.by_majority
        self._clock = SystemClock()
        self.started_at = self._clock.wall_time()
        self._role: Role = agent.role
        self._leader: str | None = None
        self._fence: Fence | None = None
        self._checkpoint = (0, 0.0)
        self.progress: dict[str, Any] = {}
        """The server's `Progress` when it was last reported."""
        self._progress_due = 0.0
        self._emit("Started", "starts as a replica", role="replica")

    @property
    def term(self) -> int | None:
        """The term; None without elections, where a later term does not outrank an earlier leader."""
        return self._agent.durable.term if self._has_terms else None

    def after_step(self, now: float, server: Server | None, action: Action | None) -> None:
        """Emits an event for each change that the agent's last step made: of role, leader, fencing or data.

        Also reports the server's position in its log, at most every `_CHECKPOINT_S`.
        """
        agent = self._agent
        if agent.role != self._role:
            self._emit_role_change()
        elif agent.leader != self._leader and agent.leader is None:
            self._emit("LeaderLost", f"no longer hears {self._leader}")
        elif agent.leader != self._leader:
            self._emit("LeaderKnown", f"follows {agent.leader}", leader=agent.leader)
        if agent.fence and agent.fence != self._fence:
            members = ", ".join(agent.fence.members)
            message = f"won, and asks to have {members} ended"
            self._emit("FencingRequested", message, facts=Fencing(agent.fence.members))
        elif self._fence and not agent.fence and agent.role == "candidate":
            members = ", ".join(self._fence.members)
            message = f"hears that the pod of {members} has ended"
            self._emit("Fenced", message, facts=Fencing(self._fence.members))
        if isinstance(action, Clone) and server is not None:
            message = f"cannot follow {action.leader} with its own log, and copies that one's data"
            self._emit("DataReplaced", message, facts=DataReplaced(action.leader))
        if server and server.lsn != self._checkpoint[0] and now >= self._checkpoint[1]:
            self._checkpoint = server.lsn, now + _CHECKPOINT_S
            self._emit("Position", f"is at byte {server.lsn} of its log", "checkpoint", index=server.lsn)
        self._role = agent.role
        self._leader = agent.leader
        self._fence = agent.fence

    def report_progress(self, now: float, progress: Progress) -> None:
        """Reports the server's progress if it has changed, at most twice a second."""
        snapshot = msgspec.to_builtins(progress)
        if snapshot != self.progress and now >= self._progress_due:
            self.progress = snapshot
            self._progress_due = now + _CHECKPOINT_S
            facts = ReplicaState(picture=snapshot)
            self._emit(REPLICA_STATE, f"has {progress.writes} writes", "checkpoint", facts=facts)

    def _emit_role_change(self) -> None:
        """Emits RoleChanged for the agent's new role, and also LeaderElected if it is the leader."""
        agent = self._agent
        if agent.role == "leader":
            self._emit("RoleChanged", "is promoted", "detail", role="leader", leader=agent.name)
            self._emit("LeaderElected", "is the leader", role="leader", leader=agent.name)
        elif agent.role == "candidate":
            message = "asks for votes" if self._has_terms else "promotes itself"
            self._emit("RoleChanged", message, role="candidate")
        else:
            self._emit("RoleChanged", f"steps down: {agent.resigned_because}", role="replica")

    def _emit(
        self, kind: str, text: str, weight: Weight = "news", facts: Facts | None = None, **fields: Any
    ) -> None:
        """Adds a member event whose message is the member's name followed by `text`.

        Unless the event is a checkpoint, also logs the message and keeps it as `latest`.
        """
        message = f"{self._agent.name} {text}"
        if weight != "checkpoint":
            self.latest = message
            log.info("%s", message)
        self.events.add(
            MemberEvent(
                id=self.events.next_id,
                member=self._agent.name,
                type=kind,
                term=self.term,
                wall_time=self._clock.wall_time(),
                monotonic_ns=self._clock.monotonic_ns(),
                incarnation=self.incarnation,
                message=message,
                weight=weight,
                facts=None if facts is None else facts.as_json(),
                **fields,
            )
        )
