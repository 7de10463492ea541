"""A NetworkFault in the simulator: the agent's own effects, applied to whole messages in place of packets."""

import random
from collections.abc import Iterable, Mapping
from typing import Any

from faultlab.sim.hardware.network import Network
from faultlab_chaos.contract import effects
from faultlab_chaos.contract.wire import Counter
from faultlab_chaos.traffic.stages import STAGES, Stage
from faultlab_operator.faults.network.figures import compute_figures, make_effect_count
from faultlab_operator.faults.network.resource import NetworkFault


class _Link:
    """Applies a fault's effects to the messages on one edge. Implements `LinkFault`."""

    def __init__(self, stages: Iterable[Stage[Any]]) -> None:
        self._stages = list(stages)

    def __call__(self, arrival_ns: int, size: int, repeatable: bool) -> list[int]:
        """Returns the times at which a message arrives: none if it is lost, several if it is duplicated."""
        message = bytes(size)
        times = [arrival_ns / 1e9]
        for stage in self._stages:
            if isinstance(stage.effect, effects.Duplicate) and not repeatable:
                continue
            passed: list[tuple[float, float]] = []  # When each copy entered the stage, and when it leaves.
            for at in times:
                passed += [(at, due) for due, _ in stage.admit(message, at)]
            for at, due in passed:
                if due > at:
                    stage.on_release(message, at, due, due)
            times = [due for _, due in passed]
        return [max(arrival_ns, round(time_s * 1e9)) for time_s in times]


class DegradedLinks:
    """Applies a fault whose edges have been chosen, until `heal`."""

    def __init__(self, network: Network, fault: NetworkFault) -> None:
        self._fault = fault
        rng = random.Random(fault.status.seed)
        # A corrupted message fails its checksum, and so is lost.
        applied = {
            effect.name: effects.Loss(effect.chance) if isinstance(effect, effects.Corrupt) else effect
            for effect in fault.spec.build_wire_effects()
        }
        self._counters = {name: Counter() for name in applied}
        self._links = {
            network.get_channel(edge.source, edge.target): self._create_link(applied, rng)
            for edge in fault.status.edges
        }
        for channel, link in self._links.items():
            channel.faults.append(link)

    def _create_link(self, applied: Mapping[str, Any], rng: random.Random) -> _Link:
        """Returns a link with a new stage for each effect. All links share the fault's counters."""
        return _Link(
            STAGES[type(effect)](effect, self._counters[name], rng) for name, effect in applied.items()
        )

    def heal(self) -> str:
        """Removes the effects, and returns a description of what they were measured to do."""
        for channel, link in self._links.items():
            channel.faults.remove(link)
        self._fault.status.counts = [
            make_effect_count("", "", name, counter) for name, counter in self._counters.items()
        ]
        return "; ".join(figure.text for figure in compute_figures(self._fault)).replace("packet", "message")
