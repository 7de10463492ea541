"""Measures one container against a PodChaos, TimeChaos, IOChaos, StressChaos or DNSChaos."""

import errno
import math
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from faultlab.text import join_names
from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.observation import Aspect, Observation, Observe
from faultlab_cli.cluster.kube import Document
from faultlab_cli.witness.claims import parse_seconds, parse_share, parse_size_bytes
from faultlab_cli.witness.cluster import WitnessCluster, locate
from faultlab_cli.witness.findings import Z_SCORE, Result, combine_verdicts, confirm_if, judge_share
from faultlab_cli.witness.kills import ExperimentStart, judge_container_kill
from faultlab_cli.witness.manifests import Experiment, Spec, Stressor
from faultlab_kube.quantities import parse_quantity
from faultlab_operator.common.containers import get_container_spec, get_container_status
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.network.figures import TOLERANCE, TOLERANCE_MS
from faultlab_operator.faults.pods import PodLocation

_WINDOW_MS: Final = 3000
"""How long a container's state, disk calls and CPU time are watched."""
_CLOCKS: Final = {"CLOCK_REALTIME": "wall", "CLOCK_MONOTONIC": "monotonic"}
_FILE_CALLS: Final = ("read", "write", "fsync")
_DISK_MS: Final = 10.0
"""The time that a call may take on a healthy disk."""
_IDLE_SHARE: Final = 0.03
"""A share of a core, or of the time, that counts as none."""
_MIB: Final = 2**20
_STRESSOR_BYTES: Final = 16 * _MIB
"""The memory that a stressing program may need for itself."""


@dataclass(frozen=True)
class Target:
    """The container to measure. `lookups` are the names to resolve for a DNSChaos."""

    cluster: WitnessCluster
    pod: Document
    container: str
    start: ExperimentStart
    lookups: Sequence[str] = ()

    async def observe(self, aspect: Aspect, path: str = "/") -> Observation:
        """Asks the node's agent to observe one aspect of the container for `_WINDOW_MS`."""
        location = locate(self.pod, self.container)
        request = Observe(location.ref, aspect, _WINDOW_MS, path)
        return await self.cluster.post(location.node, "/v1/observe", request, Observation, _WINDOW_MS)

    async def measure(self, aspect: Aspect, path: str = "/") -> dict[str, float]:
        """Observes the container, and returns the measured figures.

        Raises AgentError if it is not running.
        """
        observation = await self.observe(aspect, path)
        if not observation.running:
            raise AgentError("its container is not running")
        return observation.figures

    def get_limit(self, resource: str) -> float:
        """Returns the container's limit for `cpu` or `memory`, or infinity if it has none.

        Raises AgentError for an unknown unit.
        """
        limit = (
            get_container_spec(self.pod, self.container).get("resources", {}).get("limits", {}).get(resource)
        )
        try:
            return math.inf if limit is None else float(parse_quantity(str(limit)))
        except ValueError as error:
            raise AgentError(f"its {resource} limit of {limit} has an unknown unit") from error


def _combine(results: Sequence[Result], figures: dict[str, float] | None = None) -> Result:
    """Merges results into one, with their combined verdict and their texts joined by semicolons."""
    verdict = combine_verdicts(result.verdict for result in results)
    return Result(verdict, "; ".join(result.measured for result in results), figures)


async def _measure_pod_chaos(experiment: Experiment, target: Target) -> Result:
    """Judges whether the container was killed or, for other actions, whether its program is down."""
    status = get_container_status(target.pod, target.container)
    if not status:
        return Result("inconclusive", f"the pod has no started container {target.container}")
    if experiment.kills:
        return judge_container_kill(status, target.start)
    if "running" not in status.get("state", {}):
        return Result("confirmed", "its container is not running")
    if status.get("image", "").rpartition("/")[2].startswith("pause:"):
        return Result("confirmed", f"its container runs {status['image']} in place of its program")
    observation = await target.observe("activity")
    if not observation.running:
        return Result("confirmed", "its process is gone")
    stopped = observation.figures["stoppedShare"]
    text = f"its process was stopped {stopped * 100:.0f} % of the time"
    return Result(confirm_if(stopped > 1 - _IDLE_SHARE), text, observation.figures)


async def _measure_time_chaos(experiment: Experiment, target: Target) -> Result:
    """Measures each claimed clock's offset in the container, and compares it with `timeOffset`."""
    claimed = parse_seconds(experiment.spec.time_offset, signed=True)
    tolerance = max(abs(claimed) * 0.01, TOLERANCE_MS / 1000)
    figures = await target.measure("clocks")
    results = []
    for clock in experiment.spec.clock_ids or ("CLOCK_REALTIME",):
        if clock in _CLOCKS:
            offset = figures[_CLOCKS[clock]]
            results.append(
                Result(confirm_if(abs(offset - claimed) <= tolerance), f"{clock} {offset:+z.3f} s")
            )
        else:
            results.append(Result("inconclusive", f"{clock} cannot be read"))
    return _combine(results, figures)


async def _measure_io_chaos(experiment: Experiment, target: Target) -> Result:
    """Measures the container's reads, writes and fsyncs, and compares them with the claimed latency or
    errors.
    """
    spec = experiment.spec
    methods = [name for name in _FILE_CALLS if not spec.methods or name in map(str.lower, spec.methods)]
    if spec.action not in ("latency", "fault") or not methods:
        return Result("inconclusive", "only the latency and errors of read, write and fsync are measured")
    path = spec.path.replace("**/", "") or spec.volume_path
    figures = await target.measure("fileCalls", path)
    results = [_judge_file_calls(spec, name, figures) for name in methods if figures.get(f"{name}.calls")]
    if not results:
        return Result("inconclusive", f"no {' or '.join(methods)} on {path} within {_WINDOW_MS / 1000:g} s")
    return _combine(results, figures)


def _judge_file_calls(spec: Spec, method: str, figures: dict[str, float]) -> Result:
    """Compares one file method's share of errors, or its mean duration, with the IOChaos's claim."""
    calls = int(figures[f"{method}.calls"])
    chance = spec.percent / 100
    if spec.action == "fault":
        error = errno.errorcode.get(spec.errno, str(spec.errno))
        failed = int(figures.get(f"{method}.{error}", 0))
        verdict = confirm_if(failed == calls) if chance == 1 else judge_share(failed, calls, chance)
        return Result(verdict, f"{failed:,} of {calls:,} {method} calls failed with {error}")
    delay_ms = parse_seconds(_get_io_delay(spec)) * 1000
    mean_ms = figures[f"{method}.seconds"] * 1000 / calls
    margin = delay_ms * (chance * TOLERANCE + Z_SCORE * math.sqrt(chance * (1 - chance) / calls))
    min_ms, max_ms = delay_ms * chance - margin, delay_ms * chance + margin + _DISK_MS
    text = f"{calls:,} {method} calls took {mean_ms:.1f} ms on average"
    if min_ms <= mean_ms <= max_ms and min_ms < _DISK_MS / 2:
        return Result("inconclusive", f"{text}, which the disk alone could explain")
    return Result(confirm_if(min_ms <= mean_ms <= max_ms), text)


def _get_io_delay(spec: Spec) -> str:
    """Returns an IOChaos's `delay`, or an empty string if the field is not text."""
    return spec.delay if isinstance(spec.delay, str) else ""


async def _measure_stress_chaos(experiment: Experiment, target: Target) -> Result:
    """Measures the CPU and memory that stressors take in the container, and compares both with the claim."""
    cpu = experiment.spec.stressors.cpu
    memory = experiment.spec.stressors.memory
    if cpu is None and memory is None:
        return Result("inconclusive", "stressngStressors are not interpreted")
    figures = await target.measure("activity")
    results = [_judge_cpu(cpu, figures, target.get_limit("cpu"))] if cpu else []
    return _combine(results + ([_judge_memory(memory, figures, target)] if memory else []), figures)


def _judge_cpu(stressor: Stressor, figures: dict[str, float], limit: float) -> Result:
    """Compares the claimed CPU load with the cores that added processes use or, without that figure, with the
    time for which the program was stopped.
    """
    claimed = stressor.workers * stressor.load / 100
    stopped = figures["stoppedShare"]
    if "foreignCores" not in figures:
        lost = claimed / (claimed + 1)
        text = f"stopped {stopped * 100:.0f} % of the time; such a load on its core takes {lost * 100:.0f} %"
        return Result(confirm_if(stopped > _IDLE_SHARE and abs(stopped - lost) <= TOLERANCE), text)
    cores = figures["foreignCores"]
    expected = min(claimed, limit)
    text = f"added processes use {cores:.2f} cores"
    if _IDLE_SHARE < cores < expected * (1 - TOLERANCE):
        return Result("inconclusive", f"{text}; the node or the limit may leave them no more")
    if cores > expected * (1 + TOLERANCE) and stressor.options:
        return Result("inconclusive", f"{text}; its stress-ng options may account for that")
    return Result(confirm_if(abs(cores - expected) <= expected * TOLERANCE), text)


def _judge_memory(stressor: Stressor, figures: dict[str, float], target: Target) -> Result:
    """Compares the memory that added processes hold with the claimed size, in total or per worker."""
    if "foreignBytes" not in figures:
        return Result("inconclusive", "its container has no memory cgroup")
    used_bytes = figures["foreignBytes"]
    text = f"added processes hold {used_bytes / _MIB:,.0f} MiB"
    if not stressor.size:
        return Result("inconclusive", f"{text}; without a size, Chaos Mesh's stressor takes nothing")
    if stressor.size.endswith("%"):
        capacity = target.cluster.read_node_memory_bytes(target.pod["spec"]["nodeName"])
        if capacity is None:
            return Result(
                "inconclusive", f"{text}; the size is a share of the node's memory, which is unknown"
            )
        claimed = parse_share(stressor.size) * capacity
        text += f", and {stressor.size} of the node's memory is {claimed / _MIB:,.0f} MiB"
    else:
        claimed = parse_size_bytes(stressor.size)
    limit = target.get_limit("memory")
    if claimed >= limit:
        return Result(
            "inconclusive", f"{text}; they may have been killed at the limit of {limit / _MIB:,.0f} MiB"
        )
    # The size is accepted as a total or per worker.
    totals = (claimed, claimed * stressor.workers)
    near = (
        total * (1 - TOLERANCE) <= used_bytes <= total * (1 + TOLERANCE) + _STRESSOR_BYTES for total in totals
    )
    return Result(confirm_if(any(near)), text, figures)


async def _measure_dns_chaos(experiment: Experiment, target: Target) -> Result:
    """Resolves names in the pod, and judges whether they fail or get invented addresses, as claimed.

    A name may fail for everybody, so a pod under no fault resolves it too. The result is inconclusive if only
    wildcard patterns are known.
    """
    patterns = experiment.spec.patterns
    exact = [pattern for pattern in patterns if not {"*", "?"} & set(pattern)]
    if patterns and "*" not in patterns and not (exact or target.lookups):
        return Result("inconclusive", "all patterns have wildcards: give a matching name with --lookup")

    async def resolve(pod: PodLocation, name: str) -> traffic.Outcomes:
        request = traffic.Resolve((traffic.Query(pod.ref, name),) * 3, _WINDOW_MS)
        return await target.cluster.post(
            pod.node, "/v1/traffic/resolve", request, traffic.Outcomes, _WINDOW_MS
        )

    results = []
    for name in target.lookups or exact[:4] or [""]:
        observed = await resolve(locate(target.pod, target.container), name)
        control = await resolve(target.cluster.find_operator_pod(), name)
        text = (
            f"{name or 'kubernetes.default'}: {_format_answers(observed)} (control: "
            f"{_format_answers(control)})"
        )
        if "ok" not in (*observed.outcomes, *control.outcomes):
            results.append(Result("inconclusive", text))
        elif experiment.spec.action == "error":
            results.append(Result(confirm_if("ok" not in observed.outcomes), text))
        else:
            invented = set(observed.addresses) - {"", *control.addresses}
            results.append(Result(confirm_if(len(invented) == len(observed.addresses)), text))
    return _combine(results)


def _format_answers(observed: traffic.Outcomes) -> str:
    """Returns the distinct results of DNS lookups: each address, or the outcome if there was none."""
    return ", ".join(
        sorted(
            {
                address or outcome
                for outcome, address in zip(observed.outcomes, observed.addresses, strict=True)
            }
        )
    )


def _describe_io_claim(spec: Spec) -> str:
    """Returns a phrase with an IOChaos's effect, its percentage of calls, and its path."""
    effect = {"latency": f"delay {_get_io_delay(spec)}", "fault": f"errno {spec.errno}"}.get(
        spec.action, spec.action
    )
    return f"{effect} for {spec.percent} % of the calls on {spec.path or spec.volume_path}"


def _describe_stress_claim(spec: Spec) -> str:
    """Returns a phrase with a StressChaos's CPU load and memory, or "stress" if it states neither."""
    cpu = spec.stressors.cpu
    memory = spec.stressors.memory
    parts = (
        f"a load of {cpu.workers * cpu.load} % of a core" if cpu else "",
        _describe_memory_claim(memory.size) if memory else "",
    )
    return join_names(filter(None, parts)) or "stress"


def _describe_memory_claim(size: str) -> str:
    """Returns a phrase for a memory stressor's size, where a percentage refers to the node's memory."""
    return f"{size} of the node's memory" if size.endswith("%") else f"{size or 'no stated amount'} of memory"


class ChaosKind(NamedTuple):
    """How to describe and how to measure the claim of one kind of experiment."""

    describe_claim: Callable[[Spec], str]
    measure: Callable[[Experiment, Target], Awaitable[Result]]
    """Raises AgentError if the container cannot be measured, and CliError for an invalid claim."""


KINDS: Final = {
    "PodChaos": ChaosKind(lambda spec: spec.action, _measure_pod_chaos),
    "TimeChaos": ChaosKind(lambda spec: f"a clock offset of {spec.time_offset}", _measure_time_chaos),
    "IOChaos": ChaosKind(_describe_io_claim, _measure_io_chaos),
    "StressChaos": ChaosKind(_describe_stress_claim, _measure_stress_chaos),
    "DNSChaos": ChaosKind(
        lambda spec: f"{spec.action} for {', '.join(spec.patterns) or 'all names'}", _measure_dns_chaos
    ),
}
