"""Writes a fault's status, its conditions and its Kubernetes Events together."""

import asyncio
from typing import Any, Final

from faultlab_operator.common.formatting import abridge
from faultlab_operator.core.cache import Object
from faultlab_operator.faults.resource import RECOVERED, FaultResource, State
from faultlab_operator.faults.rounds import awaits_round
from faultlab_operator.faults.state import is_transient
from faultlab_operator.kube.conditions import set_condition
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.services import Services

_MAX_CONCURRENT_EVENTS: Final = 4
"""A fault posts an Event on each of its pods. Its status must not wait behind hundreds of them."""


class FaultStatusWriter:
    """Collects changes to one fault's status; `save` writes what differs and posts one Event."""

    def __init__(
        self,
        services: Services,
        fault: FaultResource,
        posting: set[asyncio.Task[None]],
    ) -> None:
        self.fault = fault
        self._posting = posting
        self._services = services
        self._event_slots = asyncio.Semaphore(_MAX_CONCURRENT_EVENTS)

    @property
    def namespace(self) -> str:
        return self.fault.metadata.namespace

    @property
    def name(self) -> str:
        return self.fault.metadata.name

    def since(self, condition: str) -> str | None:
        """Returns when the condition last changed, or None if it is not set."""
        conditions = self.fault.status.conditions
        return next(
            (existing.last_transition_time for existing in conditions if existing.type == condition), None
        )

    def get_reason(self, condition: str) -> str | None:
        """Returns the condition's reason, or None if it is not set."""
        conditions = self.fault.status.conditions
        return next((existing.reason for existing in conditions if existing.type == condition), None)

    def condition(self, kind: str, value: bool | None, reason: str, message: str) -> None:
        """Sets a condition in memory, until `save` writes it.

        `value` is True, False for good, or None while it is undecided.
        """
        status = self.fault.status
        status.conditions = set_condition(
            status.conditions,
            kind,
            value,
            reason,
            abridge([message]),
            generation=self.fault.metadata.generation,
            now=self._services.clock.now(),
        )

    async def refuse(self, reason: str, message: str) -> None:
        """Sets `Selected` to False with the message and advice on what to do next, and saves the status with
        a warning Event. Does nothing if the same refusal is already recorded.
        """
        message += self.what_next(reason)
        if self.fault.status.is_false("Selected") and self.fault.status.message == message[:1024]:
            return
        self.condition("Selected", False, reason, message)
        self.fault.status.message = message[:1024]
        await self.save("Refused", message, warning=True)

    async def interrupt(self, reason: str, message: str) -> None:
        """Marks the fault as interrupted, saves the status, and posts a warning."""
        self.condition("Interrupted", True, reason, message)
        await self.save("Interrupted", message, warning=True)

    def what_next(self, reason: str) -> str:
        """Returns the advice that ends a refusal's message.

        The spec is immutable, so applying it again has no effect.
        """
        if self.fault.scenario or reason == "Cancelled":
            return ""
        if is_transient(self.fault.kind_name, reason):
            return "; it is tried again until it begins, expires or is deleted"
        delete = f"kubectl -n {self.namespace} delete {self.fault.kind_name.lower()} {self.name}"
        return f"; to try again, delete this one first (`{delete}`) and apply it again"

    async def save(self, event: str = "", message: str = "", *, warning: bool = False) -> None:
        """Updates the status's state and reason from its conditions, and writes it if it changed.

        If `event` is given, posts an Event with that reason in the background.
        """
        status = self.fault.status
        status.observed_generation = self.fault.metadata.generation
        status.state, status.reason = self._summarize()
        document: dict[str, Any] = status.wire()
        await self._services.kube.patch_status(
            self.fault.kind_name, self.namespace, self.name, document, uid=self.fault.metadata.uid
        )
        if event:
            metadata = self.fault.metadata.model_dump(by_alias=True)
            about = {"apiVersion": API_VERSION, "kind": self.fault.kind_name, "metadata": metadata}
            self.post(about, event, message, warning=warning)

    def post(self, about: Object, reason: str, message: str, *, warning: bool) -> None:
        """Posts an Event in the background."""
        kind = "Warning" if warning else "Normal"

        async def create() -> None:
            async with self._event_slots:
                await self._services.kube.create_event(about, kind, reason, message)

        task = asyncio.create_task(create())
        self._posting.add(task)
        task.add_done_callback(self._posting.discard)

    def _summarize(self) -> tuple[State, str | None]:
        """Returns STATE and REASON for `kubectl get`, whose columns cannot choose among conditions."""
        status = self.fault.status
        if awaits_round(self.fault) and self.get_reason("Selected") != "BadSchedule":
            return "Paused" if self.fault.spec.paused else "Scheduled", self._find_problem_reason()
        if self.get_reason("Selected") == "Paused":
            return "Paused", None
        if not status.is_true("Selected"):
            return "Refused" if status.is_false("Selected") else "Waiting", self.get_reason("Selected")
        if self.fault.spec.dry_run:
            return "DryRun", None
        if status.is_false("Injected"):
            return "Failed", self.get_reason("Injected")
        if status.healed_at:
            return "Failed" if status.is_false("Healed") else "Healed", self._find_problem_reason()
        if self.fault.spec.paused and status.lifted and status.is_true("Lifted"):
            return "Paused", self._find_problem_reason()
        return "Active" if status.injected_at else "Injecting", self._find_problem_reason()

    def _find_problem_reason(self) -> str | None:
        """Returns the reason of the first condition that shows a problem, or None if none does."""
        status = self.fault.status
        if status.is_false("Healed") and status.is_true(RECOVERED):
            return "RecoveredLate"
        must_hold = ("Injected", "Healed", RECOVERED, "HealVerified", "EffectObserved", "Renewed")
        problems = [
            *filter(status.is_false, must_hold),
            *filter(status.is_true, ("Interrupted", "Restarted")),
        ]
        return self.get_reason(problems[0]) if problems else None
