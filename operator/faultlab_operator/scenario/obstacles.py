"""Finds what keeps a run's systems from becoming ready, in their pods and their conditions. Pure."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import chain
from typing import Final

from faultlab_kube.objects import get_status
from faultlab_operator.children.scheduling import INVALID_POD
from faultlab_operator.common.controllers import Pod
from faultlab_operator.common.pod_problems import (
    find_awaited_images,
    find_first_problem,
    find_permanent_problems,
)
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import Cache, Key
from faultlab_operator.scenario.environment import ObservedSystem
from faultlab_operator.scenario.manifests import list_member_pods
from faultlab_operator.scenario.observation import PlainObject
from faultlab_operator.systems import SYSTEMS

MIN_WAIT: Final = timedelta(seconds=3)
"""A repair that was applied just before the run needs a moment to show."""


def add_obstacles(
    systems: Mapping[Key, ObservedSystem],
    cache: Cache,
    plain: Mapping[Key, PlainObject],
    waiting_since: datetime,
    now: datetime,
) -> dict[Key, ObservedSystem]:
    """Returns the systems with a complaint for each that is held up by more than a normal start.

    After MIN_WAIT, a system whose problem is permanent is marked as `hopeless`.
    """
    pods = {key: _list_pods(key, cache, plain) for key, state in systems.items() if state.exists}
    by_name = {pod["metadata"]["name"]: pod for pod in chain.from_iterable(pods.values())}
    lost = {
        problem.pod: problem
        for problem in find_permanent_problems(list(by_name.values()), waiting_since, now)
    }
    may_give_up = now - waiting_since >= MIN_WAIT
    # Until the scenario's own workloads are up, a system may only be missing their pods.
    deployed = all(systems[key].ready for key in plain)
    result = dict(systems)
    for key, state in systems.items():
        if state.ready or not state.exists:
            continue
        names = [pod["metadata"]["name"] for pod in pods[key]]
        problem = next((lost[name] for name in names if name in lost), None) or find_first_problem(pods[key])
        if problem is not None:
            is_mentioned = problem.message in state.message
            result[key] = replace(
                state,
                message=state.message
                if is_mentioned
                else f"{state.message}; {problem.message}".removeprefix("; "),
                complaint=problem.message,
                cause=problem.cause,
                hopeless=may_give_up and problem.pod in lost,
            )
        elif deployed and key not in plain:
            refused = _add_refusal(key, state, cache, now)
            result[key] = replace(refused, hopeless=may_give_up and refused.hopeless)
        if problem is None:
            result[key] = replace(result[key], failing_probe=_describe_failing_probe(pods[key]))
        result[key] = replace(result[key], awaited_images=find_awaited_images(pods[key]))
    return result


def _describe_failing_probe(pods: list[Pod]) -> str:
    """Names the first container that has started and is not ready; empty if there is none."""
    for pod in pods:
        if pod["metadata"].get("deletionTimestamp"):
            continue
        for container in get_status(pod).get("containerStatuses") or ():
            is_running = "running" in (container.get("state") or {})
            if is_running and container.get("started") and not container.get("ready"):
                return (
                    f"the container {container['name']} of {pod['metadata']['name']} runs, but its "
                    "readiness probe fails"
                )
    return ""


def _list_pods(key: Key, cache: Cache, plain: Mapping[Key, PlainObject]) -> list[Pod]:
    """Returns the existing pods of a plain object or a system's members; none if its spec is invalid."""
    if key in plain:
        return [pod for pod in plain[key].pods if pod["metadata"]["name"].startswith(f"{key.name}-")]
    try:
        return list_member_pods(cache, key, cache.get(*key) or {})
    except ValueError:
        return []  # The system's own condition says what is wrong with its spec.


def _add_refusal(key: Key, state: ObservedSystem, cache: Cache, now: datetime) -> ObservedSystem:
    """Returns the state with a complaint if the system's own reconciler has not accepted it.

    The state is `hopeless` once the refusal has lasted longer than its reason allows.
    """
    conditions = get_status(cache.get(*key) or {}).get("conditions") or ()
    patience_s = {**SYSTEMS[key.kind].topology.patience_s, INVALID_POD: 0}
    for condition in conditions:
        is_refused = (condition["type"], condition["status"]) == ("Accepted", "False")
        if (is_refused and condition["reason"] in patience_s) or condition.get("reason") == INVALID_POD:
            lasted_s = (now - parse_time(condition["lastTransitionTime"])).total_seconds()
            return replace(
                state,
                complaint=f"{key.name}: {condition['message']}",
                cause=f"{key}, {condition['reason']}",
                hopeless=lasted_s >= patience_s[condition["reason"]],
            )
    return state
