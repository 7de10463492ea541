"""Gives members leased orders to lie. A member checks the lease itself, before each message."""

import os
import subprocess
import sys
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import ClassVar, Final

import msgspec

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.wire import InjectionState, LieInjection, PodRef
from faultlab_chaos.errors import ContainerNotFound, KernelRefused, RequestRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck
from faultlab_chaos.injectors.lie import page as pages
from faultlab_chaos.injectors.lie.page import Page, now_ms
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, POD, Subject, injected
from faultlab_chaos.linux_calls import memfd_create

MAX_LIARS: Final = 16
_REPORT_ENDED_MS: Final = 30_000
"""How long an ended order is still reported."""


def _check_capability() -> None:
    """Orders a test process to lie, and raises KernelRefused if its shared page shows no lease."""
    with open(memfd_create(pages.NAME), "r+b", buffering=0) as page:
        os.pwrite(page.fileno(), b"trial", pages.OFFERED)
        command = [sys.executable, "-ISc", "import sys; sys.stdin.read()"]
        with (
            subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[page.fileno()]) as process,
            closing(LieInjector(Subject(process))) as injector,
            injected(injector, LieInjection(NAME, LEASE_MS, (POD,), "trial", (POD.name,))),
        ):
            if not Page(page.fileno()).remaining_ms:
                raise KernelRefused("the fault was accepted but has no effect")


@dataclass
class _Order:
    """An order to lie that was given to one container."""

    id: str
    owner: str
    pod: PodRef
    container: Container
    page: Page
    lies_before: int
    """The member's count of lies when the order was given."""
    ended_ms: int | None = None

    @property
    def is_in_force(self) -> bool:
        """Whether the order has not been ended and its lease has time left."""
        return self.ended_ms is None and self.page.remaining_ms > 0

    def end(self) -> None:
        """Revokes the order on the member's page and records the time, unless already ended."""
        if self.ended_ms is None:
            self.page.revoke()
            self.ended_ms = now_ms()

    def make_state(self, message: str = "") -> InjectionState:
        """Returns the order's state, with the number of lies told under the order as the counter `told`."""
        counters = {"told": float(self.page.lie_count - self.lies_before)}
        return InjectionState(
            self.id,
            self.owner,
            self.pod,
            self.is_in_force,
            message,
            self.page.remaining_ms,
            counters=counters,
        )


class LieInjector:
    """Orders members to forge or withhold messages, for the length of a lease. Implements `Injector`."""

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = {
        "lie": CapabilityCheck("LieFault: reach a member's memory page", _check_capability, ALLOW_PTRACE)
    }

    def __init__(self, finder: ContainerFinder) -> None:
        self._finder = finder
        self._orders: dict[Container, _Order] = {}
        """The latest order of each container."""

    def check(self, injection: LieInjection) -> None:
        """Raises RequestRefused if there are too many liars, or the order does not fit the shared page."""
        if max(len(injection.pods), len(injection.liars)) > MAX_LIARS or len(_encode_order(injection)) >= (
            pages.PAGE_BYTES - pages.ORDER
        ):
            raise RequestRefused(
                f"{injection.id}: expected at most {MAX_LIARS} liars, with the names of pods"
            )

    def apply(self, owner: str, injections: Sequence[LieInjection]) -> list[InjectionState]:
        """Gives or renews an order to lie for each requested pod, and ends the owner's other orders.

        Returns a state for each pod, with the reason if its order failed.
        """
        wanted: set[tuple[str, PodRef]] = set()
        for injection in injections:
            wanted.update((injection.id, pod) for pod in injection.pods)
        for order in self._orders.values():
            if order.owner == owner and (order.id, order.pod) not in wanted:
                order.end()
        found = self._finder.find([pod for _, pod in wanted]) if wanted else {}
        states: list[InjectionState] = []
        for injection in injections:
            for pod in injection.pods:
                try:
                    states.append(self._give_order(owner, injection, pod, found[pod]).make_state())
                except (ContainerNotFound, KernelRefused, OSError) as error:
                    states.append(InjectionState(injection.id, owner, pod, False, str(error)))
        return states

    def _give_order(
        self, owner: str, injection: LieInjection, pod: PodRef, container: Container | ContainerNotFound
    ) -> _Order:
        """Gives or renews one container's order, and returns the order.

        Raises KernelRefused if the container already lies for another injection or cannot tell this lie; also
        raises ContainerNotFound or OSError.
        """
        if isinstance(container, ContainerNotFound):
            raise container
        order = self._orders.get(container)
        if order is None or (order.owner, order.id, order.ended_ms) != (owner, injection.id, None):
            if order is not None and order.is_in_force:
                raise KernelRefused(f"it already lies for {order.id}")
            page = Page.open_for_process(container.pid)
            if page is None:
                raise KernelRefused("its program cannot lie, or is still starting")
            if injection.lie not in page.offered:
                page.close()
                raise KernelRefused(f"its program does not know the lie {injection.lie}")
            if order is not None:
                order.page.close()
            order = self._orders[container] = _Order(
                injection.id, owner, pod, container, page, page.lie_count
            )
        order.page.write_order(_encode_order(injection), injection.lease_ms)
        return order

    def active(self) -> list[InjectionState]:
        """Returns the states of the orders that are still in force."""
        return [order.make_state() for order in self._orders.values() if order.is_in_force]

    def ended(self) -> list[InjectionState]:
        """Returns the states of ended orders, with a message until the member confirms the end at its next
        tick.
        """
        return [
            order.make_state(
                "it has not confirmed the end" if order.page.is_lying and _is_running(order) else ""
            )
            for order in self._orders.values()
            if not order.is_in_force
        ]

    def tidy(self) -> None:
        """Ends the orders whose leases have expired, and forgets those that ended long enough ago."""
        for container, order in list(self._orders.items()):
            if order.ended_ms is None and not order.is_in_force:
                order.end()
            elif order.ended_ms is not None and now_ms() - order.ended_ms > _REPORT_ENDED_MS:
                self._orders.pop(container).page.close()

    def undo(self) -> None:
        """Revokes the orders of all containers on this node, including those of an earlier agent."""
        for order in self._orders.values():
            order.end()
        for container in self._finder.iter_running():  # An earlier agent may have given orders.
            if (page := Page.open_for_process(container.pid)) is not None:
                with closing(page):
                    page.revoke()

    def close(self) -> None:
        """Closes the shared pages and forgets the orders, without revoking them."""
        while self._orders:
            self._orders.popitem()[1].page.close()


def _encode_order(injection: LieInjection) -> bytes:
    """Returns the lie and the liars' names as the JSON that a member reads from its shared page."""
    return msgspec.json.encode({"lie": injection.lie, "liars": injection.liars})


def _is_running(order: _Order) -> bool:
    """Returns whether the process of the container that got the order still exists."""
    return os.path.exists(f"/proc/{order.container.pid}")
