"""Ranks a system's members by their traffic, for `mode: busiest`."""

import asyncio
from collections.abc import Iterator
from typing import Final

from faultlab_operator.core.cache import Object
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.traffic_sampler import TrafficSampler, make_sampled_pod
from faultlab_operator.metering.analysis import TrafficAnalysis
from faultlab_operator.metering.traces import Pod
from faultlab_operator.services import Services

MEASURE_S: Final = 2.0
"""How long a fault that is not part of a run measures before it chooses."""


async def rank_by_traffic(services: Services, agents: Agents, scope: Scope) -> list[str]:
    """Returns the members that carry traffic, the busiest first. Raises Refusal if none can be measured."""
    get_run_ranking = services.traffic_rankings.get(scope.system)
    ranked = get_run_ranking() if get_run_ranking else []
    if not set(ranked) & set(scope.members):
        ranked = await _measure(services, agents, scope)
    return [name for name in ranked if name in scope.members]


async def _measure(services: Services, agents: Agents, scope: Scope) -> list[str]:
    """Samples the members' traffic for `MEASURE_S`, and returns their names, the busiest first.

    Raises Refusal if no pod's traffic can be measured.
    """

    def iter_pods() -> Iterator[tuple[Object, Pod]]:
        for name in scope.members:
            if (pod := services.cache.get("Pod", scope.system.namespace, name)) is not None:
                yield make_sampled_pod(pod, scope.workloads.get(name, scope.system.name))

    sampler = TrafficSampler(agents, iter_pods)
    await sampler.sample()
    await asyncio.sleep(MEASURE_S)
    await sampler.sample()
    if not sampler.traces.by_uid:
        why = next(iter(sampler.traces.problems.values()), "no agent has answered")
        raise Refusal(
            "NodeCannot",
            f"mode: busiest needs the pods' traffic, which cannot be measured ({why}): write mode: one",
        )
    return TrafficAnalysis(sampler.traces).rank_by_traffic()
