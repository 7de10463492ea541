"""Reconciles the injections that owners request, each type through its injector.

An injection that its owner no longer requests is undone. A requested one is applied, or its lease is renewed.

All methods block: call them from one thread, not the event loop's.
"""

import time

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.limits import check_injection_request
from faultlab_chaos.contract.wire import (
    Counters,
    InjectionsStatus,
    InjectionState,
    Leftover,
    Leftovers,
    SearchFailure,
    WantedInjections,
)
from faultlab_chaos.errors import RequestTooLate
from faultlab_chaos.injectors import INJECTORS
from faultlab_chaos.injectors.contract import (
    CountsPackets,
    FindsLeftovers,
    KeepsResults,
    read_active_injections,
)
from faultlab_chaos.tracing.attachments import limit_start_wait


class InjectionManager:
    """Manages the injections of one node, and passes each to the injector for its type."""

    def __init__(self, finder: ContainerFinder) -> None:
        self._finder = finder
        self._injectors = {kind: injector(finder) for kind, injector in INJECTORS.items()}

    def put(self, wanted: WantedInjections) -> InjectionsStatus:
        """Applies or renews the requested injections, and undoes all others of the same owner.

        Raises RequestRefused, or RequestTooLate after `valid_until_ms`, before changing anything. An
        injection that cannot be applied (its pod is gone, its tracer is still starting, or the kernel
        refuses) is reported in its state, and the others are still applied.
        """
        check_injection_request(wanted)
        for injection in wanted.injections:
            self._injectors[type(injection)].check(injection)
        late_ms = _monotonic_ms() - wanted.valid_until_ms
        if wanted.valid_until_ms and late_ms > 0:
            raise RequestTooLate(f"{late_ms} ms too late: {wanted.owner} must send its injections again")
        states: list[InjectionState] = []
        with limit_start_wait():
            for kind, injector in self._injectors.items():
                injections = [injection for injection in wanted.injections if type(injection) is kind]
                states += injector.apply(wanted.owner, injections)
        return InjectionsStatus(tuple(states), _monotonic_ms())

    def read(self) -> InjectionsStatus:
        """Returns the active injections of all owners, the ended injections whose results an injector keeps,
        and the agent's monotonic time.
        """
        states: list[InjectionState] = []
        for injector in self._injectors.values():
            states += read_active_injections(injector)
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
