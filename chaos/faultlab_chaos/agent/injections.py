"""Reconciles the injections that owners request, each type through its injector.

An injection that its owner no longer requests is undone. A requested one is applied, or its lease is renewed.

All methods block: call them from one thread, not the event loop's.
"""

import logging
import time
from collections import Counter
from typing import Any

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.limits import check_injection, check_name_length
from faultlab_chaos.contract.wire import (
    MAX_INJECTIONS_PER_OWNER,
    AnyInjection,
    Counters,
    InjectionsStatus,
    InjectionState,
    Leftover,
    Leftovers,
    SearchFailure,
    WantedInjections,
)
from faultlab_chaos.errors import RequestRefused, RequestTooLate
from faultlab_chaos.injectors import INJECTORS
from faultlab_chaos.injectors.contract import (
    CountsPackets,
    FindsLeftovers,
    Injector,
    KeepsResults,
)
from faultlab_chaos.tracing.attachments import limit_start_wait

_log = logging.getLogger(__name__)


class InjectionManager:
    """Manages the injections of one node, and passes each to the injector for its type."""

    def __init__(self, finder: ContainerFinder) -> None:
        self._finder = finder
        self._injectors = {kind: injector(finder) for kind, injector in INJECTORS.items()}
        self._accepted: dict[str, set[str]] = {}
        """The ids that were accepted in each owner's latest request."""

    def put(self, wanted: WantedInjections) -> InjectionsStatus:
        """Applies or renews the requested injections, and undoes all others of the same owner.

        Raises RequestRefused, or RequestTooLate after `valid_until_ms`, before changing anything. No
        injection spoils the others: an invalid one is in `refused`, and one that cannot be applied (its pod
        is gone, its tracer is still starting, or the kernel refuses) says so in its state.
        """
        check_name_length("owner", wanted.owner)
        late_ms = _monotonic_ms() - wanted.valid_until_ms
        if wanted.valid_until_ms and late_ms > 0:
            raise RequestTooLate(f"{late_ms} ms too late: {wanted.owner} must send its injections again")
        refused: dict[str, str] = {}
        admitted = self._admit(wanted, refused)
        states: list[InjectionState] = []
        with limit_start_wait():
            for kind, injector in self._injectors.items():
                injections = [injection for injection in admitted if type(injection) is kind]
                states += self._apply(injector, wanted.owner, injections, refused)
        self._accepted[wanted.owner] = {injection.id for injection in admitted} - refused.keys()
        if not admitted:
            del self._accepted[wanted.owner]
        return InjectionsStatus(tuple(states), _monotonic_ms(), refused=refused)

    def _admit(self, wanted: WantedInjections, refused: dict[str, str]) -> list[AnyInjection]:
        """Returns the valid injections that have room, and adds the others to `refused`."""
        counts = Counter(injection.id for injection in wanted.injections)
        for injection in wanted.injections:
            try:
                if counts[injection.id] > 1:
                    raise RequestRefused("it is listed twice: give each id once")
                check_injection(injection)
                self._injectors[type(injection)].check(injection)
            except RequestRefused as error:
                refused[injection.id] = str(error)
        valid = [injection for injection in wanted.injections if injection.id not in refused]
        if len(valid) > MAX_INJECTIONS_PER_OWNER:
            in_force = self._find_in_force(wanted.owner)
            valid.sort(key=lambda injection: injection.id not in in_force)
        for injection in valid[MAX_INJECTIONS_PER_OWNER:]:
            refused[injection.id] = f"a node has room for {MAX_INJECTIONS_PER_OWNER} faults"
        return valid[:MAX_INJECTIONS_PER_OWNER]

    def _apply(
        self, injector: Injector[Any], owner: str, injections: list[AnyInjection], refused: dict[str, str]
    ) -> list[InjectionState]:
        """Calls the injector. If it fails, adds the new injections to `refused`, and renews the others."""
        try:
            return injector.apply(owner, injections)
        except Exception as error:
            _log.exception("%s failed", type(injector).__name__)
            new = {injection.id for injection in injections} - self._find_in_force(owner)
            refused |= dict.fromkeys(new, f"{type(error).__name__}: {error}")
            return injector.apply(owner, [injection for injection in injections if injection.id not in new])

    def _find_in_force(self, owner: str) -> set[str]:
        """Returns the ids that were last accepted from the owner, or else adopted from an earlier agent."""
        adopted = () if owner in self._accepted else self.read().injections
        return self._accepted.get(owner) or {state.id for state in adopted if state.owner == owner}

    def read(self) -> InjectionsStatus:
        """Returns the active injections of all owners, the ended injections whose results an injector keeps,
        and the agent's monotonic time.
        """
        states: list[InjectionState] = []
        for injector in self._injectors.values():
            states += injector.active()
        ended: list[InjectionState] = []
        for injector in self._injectors.values():
            if isinstance(injector, KeepsResults):
                ended += injector.ended()
        return InjectionsStatus(tuple(states), _monotonic_ms(), tuple(ended))

    def leftovers(self) -> Leftovers:
        """Returns the traces of ended faults on the node, and the containers that could not be searched."""
        results: list[Leftover | SearchFailure] = []
        for injector in self._injectors.values():
            if isinstance(injector, FindsLeftovers):
                results += injector.leftovers()
        failures = {result.container_id: result for result in results if isinstance(result, SearchFailure)}
        # A container that has ended meanwhile has nothing left to search.
        running = (container.container_id for container in (self._finder.iter_running() if failures else ()))
        return Leftovers(
            tuple(result for result in results if isinstance(result, Leftover)),
            tuple(failures[container_id] for container_id in running if container_id in failures),
        )

    def counters(self, injection_id: str) -> Counters:
        """Returns an injection's packet counters, which are empty if it has none."""
        for injector in self._injectors.values():
            if isinstance(injector, CountsPackets) and (counters := injector.counters(injection_id)):
                return counters
        return Counters()

    def tidy(self) -> None:
        """Runs the injectors' cleanup. Call it first, and then periodically."""
        with limit_start_wait():
            for injector in self._injectors.values():
                injector.tidy()

    def undo(self) -> None:
        """Ends every injection, also those of an earlier agent."""
        for injector in self._injectors.values():
            injector.undo()

    def close(self) -> None:
        """Closes all injectors and waits for their cleanup. No method may be called afterwards."""
        for injector in self._injectors.values():
            injector.close()


def _monotonic_ms() -> int:
    return int(time.monotonic() * 1000)
