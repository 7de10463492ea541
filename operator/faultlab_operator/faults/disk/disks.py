"""Selects the targets of a DiskFault, describes it and builds its injections."""

import re
from collections.abc import Mapping

from msgspec.structs import replace

from faultlab.text import format_count, join_names
from faultlab_chaos.contract.wire import AnyInjection, DiskInjection, PodRef
from faultlab_operator.common.formatting import label_with_containers
from faultlab_operator.faults.contract import LEASE_MS, Scope, Verb
from faultlab_operator.faults.disk.resource import DiskFault
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.roles import choose_containers
from faultlab_operator.faults.traced.counters import group_targets_by_node


def choose(fault: DiskFault, scope: Scope, _others: tuple[DiskFault, ...]) -> None:
    """Writes the targets into the status. Raises Refusal if bits would be flipped outside a pod's volumes."""
    spec = fault.spec
    choose_containers(spec, fault.status, scope)
    if spec.action.flip_bits:
        for name in fault.status.targets:
            if name in scope.pods and not _find_matching_volumes(fault, scope.pods[name]):
                volumes = ", ".join(scope.pods[name].volumes) or "it has none"
                (target_name,) = label_with_containers([name], fault.status.container_names)
                raise Refusal(
                    "NotOnVolume",
                    f"bits are only flipped on a pod's own volumes, and {spec.path} is on none of "
                    f"{target_name}: write a path on a writable emptyDir or claim ({volumes})",
                )


def _find_matching_volumes(fault: DiskFault, pod: PodLocation) -> tuple[str, ...]:
    """Returns the pod's volumes that can contain a matching file."""
    prefix = re.split(r"[*?\[]", f"{(fault.spec.path or '').rstrip('/')}/")[0]
    return tuple(
        volume for volume in pod.volumes if f"{volume}/".startswith(prefix) or prefix.startswith(f"{volume}/")
    )


def injections(fault: DiskFault, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Returns, by node, the injection that applies the disk fault to its targets there."""
    return {
        node: _make_injection(fault, refs, pods)
        for node, refs in group_targets_by_node(fault.status, pods).items()
    }


def _make_injection(
    fault: DiskFault, refs: tuple[PodRef, ...], pods: Mapping[str, PodLocation]
) -> DiskInjection:
    """Translates the fault's action into the agent's disk injection for the pods in `refs`."""
    spec = fault.spec
    status = fault.status
    action = fault.spec.action
    common = DiskInjection(
        fault.id,
        LEASE_MS,
        refs,
        spec.trigger(status),
        path=spec.path or "/",
        calls=spec.affected_calls,
        percent=spec.percent or 100,
        seed=status.seed or 0,
    )
    if action.slow:
        return replace(common, action="slow", delay_ms=round(action.slow.ms))
    if spec.error:
        return replace(common, action="error", error=spec.error)
    if action.lose_unsynced:
        volumes = {ref.name: pods[ref.name].writable_mounts for ref in refs}
        return replace(common, action="loseUnsynced", exclude=tuple(spec.exclude or ()), volumes=volumes)
    return replace(
        common,
        action="flipBits",
        bits=action.flip_bits,
        every_ms=round(spec.every.ms) if spec.every else 0,
        volumes={ref.name: _find_matching_volumes(fault, pods[ref.name]) for ref in refs},
        flipped={ref.name: int(status.sum_counters(ref.name)["flippedBits"]) for ref in refs},
    )


def choose_verb(fault: DiskFault) -> Verb:
    """Returns the words that describe the fault's action, such as `delays the fsync calls of`."""
    spec = fault.spec
    action = fault.spec.action
    calls = f"{f'{spec.percent} % of ' if spec.percent else ''}the {'/'.join(spec.affected_calls)} calls of"
    if action.slow:
        forms = ("delay", "delays", "delayed")
        subject = calls
        manner = f"by {action.slow}"
    elif action.error:
        forms = ("fail", "fails", "failed")
        subject = calls
        manner = f"with {action.error}"
    elif action.full:
        forms = ("fill", "fills", "filled")
        subject = "the disk of"
        manner = ""
    elif action.flip_bits:
        forms = ("flip", "flips", "flipped")
        subject = f"{format_count(action.flip_bits, 'bit')} on"
        manner = f"in {spec.path}{f' every {spec.every}' if spec.every else ''}"
    else:
        forms = ("turn", "turns", "turned")
        subject = "any crash of"
        manner = "into a power failure"
    if spec.path and not action.flip_bits:
        manner = f"{manner} for the files in {spec.path}"
    if spec.exclude:
        manner = f"{manner}, except for {join_names(spec.exclude)}"
    do, does, done = (f"{form} {subject}" for form in forms)
    return Verb(do, does, done, f"{manner} {spec.timing}".strip())


def get_label(fault: DiskFault) -> str:
    """Returns the label that the web UI shows on affected members."""
    action = fault.spec.action
    labels = {
        "slow disk": action.slow,
        "disk errors": action.error,
        "disk full": action.full,
        "bits flipped": action.flip_bits,
    }
    return next((text for text, chosen in labels.items() if chosen), "volatile cache")
