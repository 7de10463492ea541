"""Masks the parts of Scenarios' specs that the lab's pages show.

A title or an endpoint may repeat a secret from anywhere in the manifest. Searching a large manifest takes
seconds, so each is searched once, in a thread.
"""

import asyncio
from collections.abc import Callable, Collection
from dataclasses import dataclass, field

from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.masker import Masker
from faultlab_operator.runs.scenario_spec import ExpectEntry, read_expect_entry
from faultlab_operator.scenario.resource import Scenario


@dataclass(frozen=True, slots=True)
class MaskedScenario:
    """A Scenario's title and expectations without secrets, and a masker for other text about its run."""

    title: str = ""
    expectations: tuple[ExpectEntry, ...] = ()
    masker: Masker = field(default_factory=Masker)


class MaskedScenarios:
    """A cache of masked Scenarios by uid. A Scenario's spec is immutable."""

    def __init__(self) -> None:
        self._tasks: dict[str, asyncio.Task[MaskedScenario]] = {}
        self._listeners: list[Callable[[], None]] = []

    def listen(self, listener: Callable[[], None]) -> None:
        """Calls the listener whenever a Scenario has been masked."""
        self._listeners.append(listener)

    def start(self, scenario: Scenario) -> asyncio.Task[MaskedScenario]:
        """Returns the task that masks the Scenario in a thread, and starts it at the first call.

        Callers share the task, and must not cancel it.
        """
        uid = scenario.metadata.uid
        if uid not in self._tasks:
            self._tasks[uid] = asyncio.create_task(asyncio.to_thread(_mask_scenario, scenario))
            self._tasks[uid].add_done_callback(self._notify)
        return self._tasks[uid]

    def get(self, uid: str) -> MaskedScenario | None:
        """Returns the masked Scenario, or None if it is not ready."""
        task = self._tasks.get(uid)
        return task.result() if task is not None and task.done() else None

    def keep_only(self, uids: Collection[str]) -> None:
        """Evicts the Scenarios that have none of these uids."""
        for uid in self._tasks.keys() - uids:
            del self._tasks[uid]

    def _notify(self, _task: object) -> None:
        """Calls each listener when the masking of a Scenario has finished."""
        for listener in self._listeners:
            listener()


def _mask_scenario(scenario: Scenario) -> MaskedScenario:
    """Returns the scenario's title and expectations without secrets, and a masker for other texts."""
    spec = scenario.spec
    secrets = ManifestSecrets(spec.wire())
    masked = secrets.mask(
        {"title": spec.title, "expect": [expectation.wire() for expectation in spec.expectations]}
    )
    return MaskedScenario(masked["title"], tuple(map(read_expect_entry, masked["expect"])), secrets.masker)
