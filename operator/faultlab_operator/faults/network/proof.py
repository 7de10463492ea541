"""Proves that a network fault acts on its edges and on no neighbouring ones, or that it has ended.

Each path gets control datagrams, which bypass all network faults, and test datagrams for each effect (see
`traffic.marking`). Both are timed by the same two clocks, so the offset between the nodes' clocks cancels.
How often and how exactly the effects hit real traffic is the subject of `figures`.

Probes are marked because it would take thousands of ordinary ones to show a loss of 0.1 %, and they could not
tell overlapping faults apart.
"""

import asyncio
import itertools
import math
import statistics
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from faultlab.text import format_count, join_clauses, join_names
from faultlab_chaos.contract import effects, traffic
from faultlab_chaos.contract.traffic import Arrival
from faultlab_chaos.contract.wire import PER_POD_MS, PodRef
from faultlab_operator.common.edges import (
    SourcesByTarget,
    choose_covering_sample,
    collect_endpoints,
    count_edges,
    restrict_edges,
    to_pairs,
)
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.faults.cluster_ips import prove_with_services
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.network import external, probes
from faultlab_operator.faults.network.figures import TOLERANCE, measure
from faultlab_operator.faults.network.probes import Path, Probe
from faultlab_operator.faults.network.resource import NetworkFault
from faultlab_operator.faults.pods import PodLocation

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents

WAIT_MS: Final = 300
"""The timeout for a datagram that no effect delays. A delayed one is awaited for up to twice as long."""
_DATAGRAMS: Final = 3
_RATE_TEST_S: Final = 0.02
_MAX_RATE_TEST_BYTES: Final = 19_200
"""The maximum size of a rate test, which fits into the shortest queue."""
_MAX_PROBED_EDGES: Final = 128
"""The limit of affected edges, and of neighbouring edges, beyond which only a sample is probed.

The sample leaves out no pod.
"""
_CONTROL = "control"
_UNTOUCHED = "untouched"
_Arrivals = Mapping[tuple[Path, str], Sequence[Arrival]]
"""What arrived of each probe, by its path and the name of its test."""


async def prove(agents: Agents, fault: NetworkFault, scope: Scope, active: bool) -> Proof:
    """Proves that the fault is in effect or, unless `active`, that it is gone.

    Raises AgentError if nothing can be measured now.
    """
    if fault.spec.external_hosts:
        return await external.prove(agents, fault, scope, active)
    between_pods = _prove_between_pods(agents, fault, scope, active)
    if not active:
        return await between_pods
    delay = fault.spec.delay.effect() if fault.spec.delay and not fault.spec.ports else None
    min_delay_ms = delay.time_ms - delay.jitter_ms if delay and delay.chance == 1 else 0
    return await prove_with_services(agents, fault.status, scope, between_pods, min_delay_ms)


async def _prove_between_pods(agents: Agents, fault: NetworkFault, scope: Scope, active: bool) -> Proof:
    """Proves the effect, or the heal if not `active`, among the running pods.

    After an AgentError, retries without the pods that another fault keeps down.
    """
    pods = {name: pod for name, pod in scope.pods.items() if pod.is_running}
    if active and fault.spec.reset and not count_edges(restrict_edges(fault.status.sources, pods)):
        # A reset can crash its pods before any probe is sent. Then the real connections are the evidence.
        await measure(agents, fault, scope)
        hit = {count.effect for count in fault.status.counts if count.hit}
        if effects.ESTABLISHED_COUNTER in hit:
            hit.add("reset")
        if all(effect.name in hit for effect in fault.spec.build_wire_effects()):
            return Proof(True, f"its pods have stopped, and the agents counted: {fault.status.measured}")
    try:
        return await _prove_among(agents, fault, pods, active)
    except AgentError:
        # A pod that another fault keeps down can still count as running.
        busy = await _find_pods_under_other_faults(agents, fault, pods.values())
        down = {name for name in busy & pods.keys() if not await probes.can_enter(agents, pods[name])}
        if not down:
            raise
    return await _prove_among(agents, fault, {name: pods[name] for name in pods if name not in down}, active)


async def _prove_among(
    agents: Agents, fault: NetworkFault, pods: Mapping[str, PodLocation], active: bool
) -> Proof:
    """Probes a sample of edges among `pods`, and returns whether only the fault's edges are affected.

    If not `active`, the proof holds when no edge is affected.
    """
    if fault.spec.dns is not None:
        return await _prove_dns(agents, fault, pods, fault.spec.dns.failure if active else "ok")
    fault_edges = restrict_edges(fault.status.sources, pods)
    control_edges = (
        _find_neighbouring_edges(fault_edges, collect_endpoints(fault.status.sources), pods)
        if active
        else fault_edges
    )
    hit = _sample_paths(fault_edges, pods) if active else []
    spared = _sample_paths(control_edges, pods)
    arrivals = await _send_probes(agents, fault, hit, spared)

    silent = {path for path in (*hit, *spared) if not arrivals[path, _CONTROL]}
    problems = [f"nothing arrives from {path}" for path in await _find_unexplained(agents, fault, silent)]
    hit = [path for path in hit if path not in silent]
    spared = [path for path in spared if path not in silent]
    problems += [
        f"unexpected effect from {path}" for path in (*hit, *spared) if not arrivals[path, _UNTOUCHED]
    ]
    if active:
        problems += await _find_missing_effects(agents, fault, hit, arrivals)
    if problems:
        return Proof(False, join_clauses(problems, 4))

    skipped = _describe_unprobed(fault_edges, control_edges, silent, active)
    if not active:
        return Proof(True, f"probes pass {_format_edge_count(spared)} unaffected again{skipped}")
    return Proof(
        True,
        (
            f"probes show {_describe_effects(fault, hit, arrivals)}, "
            f"and none on {_format_edge_count(spared)} nearby{skipped}"
        ),
    )


async def _send_probes(
    agents: Agents, fault: NetworkFault, hit: Sequence[Path], spared: Sequence[Path]
) -> _Arrivals:
    """Sends the planned probes on the affected and spared paths, and returns arrivals by path and test."""
    affected = set(hit)
    applied = fault.spec.build_wire_effects()
    plan: dict[tuple[Path, str], Probe] = {}
    for path in sorted((*hit, *spared), key=str):
        for test, probe in _plan_probes(fault, path, applied if path in affected else ()):
            plan[path, test] = probe
    wait_ms = WAIT_MS + min(WAIT_MS, math.ceil(max(map(_compute_min_delay_ms, applied))))
    return dict(zip(plan, await probes.send(agents, list(plan.values()), wait_ms), strict=True))


async def _find_missing_effects(
    agents: Agents, fault: NetworkFault, hit: list[Path], arrivals: _Arrivals
) -> list[str]:
    """Returns a problem for each effect that one of the fault's own paths does not show, or a single problem
    if there is no path. Tests a reset with new connections, and other effects by `arrivals`.
    """
    if not hit:
        return ["none of its edges can be probed: they are cut, or their pods are not running"]
    problems: list[str] = []
    for effect in fault.spec.build_wire_effects():
        if isinstance(effect, effects.Reset):
            problems += await _find_missing_resets(agents, fault, hit)
            continue
        for path in hit:
            if not _shows_effect(effect, arrivals[path, effect.name], arrivals[path, _CONTROL]):
                problems.append(f"{effect.name} has no effect from {path}")
    return problems


def _describe_effects(fault: NetworkFault, hit: Sequence[Path], arrivals: _Arrivals) -> str:
    """Returns a phrase such as `delay on 3 edges (20.1 ms late)`."""
    delays = [
        _compute_extra_delay_ms(arrivals[path, "delay"], arrivals[path, _CONTROL])
        for path in hit
        if arrivals.get((path, "delay"))
    ]
    timed = f" ({statistics.median(delays):.1f} ms late)" if delays else ""
    return (
        f"{join_names([effect.name for effect in fault.spec.build_wire_effects()])} on "
        f"{_format_edge_count(hit)}{timed}"
    )


def _describe_unprobed(
    fault_edges: SourcesByTarget, control_edges: SourcesByTarget, silent: set[Path], active: bool
) -> str:
    """Returns the clauses about edges that the proof leaves out, each after a semicolon."""
    skipped = f"; {_format_edge_count(list(silent))} cut by another fault" if silent else ""
    if max(count_edges(fault_edges), count_edges(control_edges)) > _MAX_PROBED_EDGES:
        nearby = f" and {count_edges(control_edges):,} nearby" if active else ""
        skipped += (
            f"; of its {count_edges(fault_edges):,} edges{nearby}, the rest were not probed: "
            "the sample has an edge of each kind to and from every pod that has one"
        )
    return skipped


def _find_neighbouring_edges(
    fault_edges: SourcesByTarget, affected: frozenset[str], pods: Mapping[str, PodLocation]
) -> SourcesByTarget:
    """Returns the edges that the fault does not cover, but that have an affected pod at one end."""
    running = frozenset(pods)
    return {
        name: (running if name in affected else running & affected).difference(
            fault_edges.get(name, ()), [name]
        )
        for name in running
    }


def _sample_paths(edges: SourcesByTarget, pods: Mapping[str, PodLocation]) -> list[Path]:
    """Returns the paths of all edges or, of too many, enough to reach every pod, filled up with an even
    sample.
    """
    sample = choose_covering_sample(edges) if count_edges(edges) > _MAX_PROBED_EDGES else []
    if (room := _MAX_PROBED_EDGES - len(sample)) > 0:
        all_pairs = to_pairs(edges)
        sample = sorted({*sample, *all_pairs[:: math.ceil(len(all_pairs) / room) or 1]})
    paths: list[Path] = []
    for source, target in sample:
        paths += probes.list_paths(pods[source], pods[target])
    return paths


def _format_edge_count(paths: Sequence[Path]) -> str:
    """Returns the number of distinct edges among the paths as text, such as `3 edges`."""
    return format_count(len({(path.source, path.target) for path in paths}), "edge")


def _plan_probes(
    fault: NetworkFault, path: Path, applied: Sequence[effects.Effect]
) -> Iterator[tuple[str, Probe]]:
    """Yields each test's name and probe for one path: a control, one for each effect, and one to pass
    untouched.
    """
    ports = fault.spec.ports
    port = ports[0] if ports else None
    yield _CONTROL, Probe(path, traffic.BYPASS_PREFIX, _DATAGRAMS, _DATAGRAMS)
    for effect in applied:
        if not isinstance(effect, effects.Reset):
            count, size = _choose_test_size(effect)
            expected = count * {"loss": 0, "duplicate": 2}.get(effect.name, 1)
            marking = traffic.make_marking(fault.id, effect.name)
            yield effect.name, Probe(path, marking, count, expected, size, source_port=port)
    # Goes last: once it has passed the shaper, a datagram that is missing and not held was dropped.
    if applied and not ports:
        yield _UNTOUCHED, Probe(path, traffic.make_marking(fault.id, _UNTOUCHED), 1, 1)
    else:  # On an affected path it uses a port that the fault does not cover.
        covered = traffic.make_marking(fault.id, traffic.COVERAGE_TEST)
        yield _UNTOUCHED, Probe(path, covered, 1, 1, source_port=None if applied else port)


def _choose_test_size(effect: effects.Effect) -> tuple[int, int]:
    """Returns the number and the size of the datagrams that test an effect."""
    total = 0.0
    if isinstance(effect, effects.Rate):
        total = min(effect.bits_per_s / 8 * _RATE_TEST_S, _MAX_RATE_TEST_BYTES)
    count = max(_DATAGRAMS, math.ceil(total / traffic.MAX_DATAGRAM_BYTES))
    return count, max(traffic.MIN_DATAGRAM_BYTES, int(total / count))


def _compute_min_delay_ms(effect: effects.Effect) -> float:
    """Returns the minimum time that the effect adds to its test."""
    match effect:
        case effects.Delay():
            return effect.time_ms
        case effects.Reorder():
            return effect.by_ms
        case effects.Rate():
            return math.prod(_choose_test_size(effect)) * 8000 / effect.bits_per_s
        case _:
            return 0


def _shows_effect(effect: effects.Effect, test: Sequence[Arrival], control: Sequence[Arrival]) -> bool:
    """Returns whether the test datagrams show the effect, compared with the control datagrams.

    Times have only a lower bound here: a busy node makes single probes late, but never early.
    """
    min_ms = _compute_min_delay_ms(effect) * (1 - TOLERANCE)
    if not test:
        return isinstance(effect, effects.Loss) or _compute_min_delay_ms(effect) > WAIT_MS
    match effect:
        case effects.Corrupt():
            return not any(arrival.intact for arrival in test)
        case effects.Duplicate():
            return len(test) > len({arrival.sequence for arrival in test})
        case effects.Rate():
            return (
                _compute_extra_delay_ms([Arrival(0, test[0].sent_ns, test[-1].received_ns)], control)
                >= min_ms
            )
        case effects.Delay() | effects.Reorder():
            return _compute_extra_delay_ms(test, control) >= min_ms
        case _:
            return False


def _compute_extra_delay_ms(test: Sequence[Arrival], control: Sequence[Arrival]) -> float:
    """Returns how much longer the fastest test datagram took than the fastest control datagram."""
    return min(arrival.transit_ms for arrival in test) - min(arrival.transit_ms for arrival in control)


async def _find_unexplained(agents: Agents, fault: NetworkFault, silent: set[Path]) -> list[Path]:
    """Returns the silent paths whose target is under no other fault, such as a partition."""
    busy = await _find_pods_under_other_faults(agents, fault, (path.target for path in silent))
    return sorted((path for path in silent if path.target.ref.name not in busy), key=str)


async def _find_pods_under_other_faults(
    agents: Agents, fault: NetworkFault, pods: Iterable[PodLocation]
) -> set[str]:
    """Returns the names of the pods on the same nodes and in this namespace that another fault affects."""
    nodes = {pod.node for pod in pods}
    others: list[PodRef] = []
    for response in await asyncio.gather(*map(agents.fetch_active_injections, nodes)):
        others += [state.pod for state in response.injections if state.id != fault.id]
    return {other.name for other in others if other.namespace == fault.target_namespace}


async def _find_missing_resets(agents: Agents, fault: NetworkFault, paths: list[Path]) -> list[str]:
    """Opens a test connection over each path, and returns a problem for each that is not reset.

    Handshakes are ordinary traffic. One that another effect drops or delays proves nothing either way.
    """
    round_trip_ms = 2 * math.ceil(sum(map(_compute_min_delay_ms, fault.spec.build_wire_effects())))
    wait_ms = min(2 * WAIT_MS + 2 * round_trip_ms, traffic.MAX_WAIT_MS)
    outcomes = await probes.connect(agents, paths, traffic.make_marking(fault.id, "reset"), wait_ms)
    survived = [f"a connection from {path} was not reset" for path, outcome in outcomes if outcome == "ok"]
    if survived or any(outcome == "reset" for _, outcome in outcomes):
        return survived
    return ["no connection could be opened to test the reset"]


async def _prove_dns(
    agents: Agents, fault: NetworkFault, pods: Mapping[str, PodLocation], expected: traffic.ProbeOutcome
) -> Proof:
    """Proves a DNS fault or its heal: each pod looks up a name that exists, once as a test and once as a
    control. The proof holds if the test ends in `expected` in the targets, and all other lookups succeed.
    """

    wait_ms = WAIT_MS + len(pods) * PER_POD_MS

    async def find_problem(name: str, pod: PodLocation) -> str:
        queries = (traffic.Query(pod.ref, tests=fault.id), traffic.Query(pod.ref, tests=_CONTROL))
        request = traffic.Resolve(queries, WAIT_MS)
        response = await agents.post(pod.node, "/v1/traffic/resolve", request, traffic.Outcomes, wait_ms)
        (test, control) = response.outcomes
        wanted = expected if name in fault.status.targets else "ok"
        if control != "ok":
            return f"lookups in {name} end in {control} even without this fault"
        return "" if test == wanted else f"a lookup in {name} ended in {test}, not in {wanted}"

    targets = [name for name in fault.status.targets if name in pods]
    if not targets:
        return Proof(expected == "ok", "none of its pods is running")
    problems = [
        problem for problem in await asyncio.gather(*itertools.starmap(find_problem, pods.items())) if problem
    ]
    if problems:
        return Proof(False, "; ".join(problems[:4]))
    if expected == "ok":
        return Proof(True, "test lookups succeed again")
    return Proof(
        True,
        (
            f"test lookups end in {expected} in {join_names(abbreviate_names(targets))}, "
            "and succeed in the other pods"
        ),
    )
