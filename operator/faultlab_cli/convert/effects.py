"""Converts the effect of each kind of Chaos Mesh experiment."""

from collections.abc import Callable, Mapping
from typing import Final

from faultlab_cli.convert.draft import Draft, NoEquivalent, format_ms
from faultlab_cli.convert.external import external_faults
from faultlab_cli.convert.http import http_fault
from faultlab_cli.convert.targets import far_side
from faultlab_cli.errors import CliError
from faultlab_cli.manifest_files import Document
from faultlab_cli.witness.claims import share, size_bytes
from faultlab_cli.witness.manifests import Spec

Effects = list[tuple[str, Document]]
"""The kind of each resulting fault, and its own fields."""

_DIRECTIONS: Final = {"to": "out", "from": "in", "both": "both"}
_ERRORS: Final = {5: "EIO", 13: "EACCES", 28: "ENOSPC", 30: "EROFS", 122: "EDQUOT"}
"""Linux's numbers, whichever system runs the conversion."""
_NO_SIZE: Final = "without a size, Chaos Mesh's memory stressor takes nothing"
_CALLS: Final = ("read", "write", "fsync")
_CLOCKS: Final = {"CLOCK_REALTIME": "wall", "CLOCK_MONOTONIC": "monotonic"}


def _network(spec: Spec, draft: Draft) -> Effects:
    draft.used |= {"direction", "target"}
    direction = _DIRECTIONS[spec.direction]
    external_effects: Effects = []
    if spec.external_targets:
        external_links = {"of": draft.side, "direction": direction}
        external_effects = [
            ("NetworkFault", fields)
            for fields in external_faults(spec, external_links, _on_packets(spec, draft), draft)
        ]
        if spec.target is None:
            if not external_effects:
                raise NoEquivalent("its externalTargets are Services, and the cluster's addresses are exempt")
            return external_effects
    # A system has one NetworkPartition at a time, and the steps of a Workflow can overlap.
    if spec.target is None and spec.action == "partition" and not draft.in_scenario:
        draft.notes.append("only the links to other members are cut")
        topology = {"type": "isolate", "with": draft.side or {"role": "any"}, "direction": direction}
        return [("NetworkPartition", {"topology": topology})]
    links: Document = {"of": draft.side, "direction": direction}
    if spec.target is None:
        draft.notes.append("only the links to other members and to the lab's load are affected")
        links["peers"] = "all"
    else:
        links["towards"] = far_side(spec.target, spec.rounds_up, draft)
    return [("NetworkFault", links | _on_packets(spec, draft)), *external_effects]


def _on_packets(spec: Spec, draft: Draft) -> Document:
    """Returns the NetworkFault's fields for loss, duplication, corruption, delay and rate."""
    claim = spec.link_claim()
    effects: Document = {}
    for name, chance in (("loss", claim.loss), ("duplicate", claim.duplicate), ("corrupt", claim.corrupt)):
        if chance:
            draft.used.add(f"{name}.{name}")
            effects[name] = {"percent": _decimal(chance * 100)}
    if claim.undelayed == 1:
        draft.used.add("delay")
        reason = "with reorder: 100, Chaos Mesh sends every packet at once and delays none"
        if not effects and not claim.bits_per_s:
            raise NoEquivalent(f"{reason}: write a smaller share, or a gap")
        draft.notes.append(f"{reason}, so the delay is dropped")
    elif claim.delay_ms:
        draft.used |= {"delay.latency", "delay.jitter", "delay.reorder.reorder"}
        delay = effects["delay"] = {"time": draft.duration(f"{_decimal(claim.delay_ms)}ms")}
        if claim.jitter_ms:
            delay["jitter"] = draft.duration(f"{_decimal(min(claim.jitter_ms, claim.delay_ms))}ms")
        if claim.jitter_ms > claim.delay_ms:
            draft.notes.append("the jitter is limited to the latency")
        if claim.undelayed:
            delay["percent"] = _decimal(100 - claim.undelayed * 100)
    if claim.bits_per_s:
        draft.used.add("bandwidth.rate" if spec.action == "bandwidth" else "rate.rate")
        draft.notes.append("the rate limits each link, not a pod's total")
        effects["rate"] = f"{_decimal(round(claim.bits_per_s) / 1000)}kbit"
    for name, amount in spec.amounts().items():
        settings = amount.field.rpartition(".")[0]
        draft.used |= {f"{settings}.correlation", f"{settings}.gap"}
        percentage = f"{getattr(claim, name) * 100:.3g} %"
        draft.notes.append(f"{amount}; the lab applies it to {percentage}, each packet drawn independently")
    return effects


def _pod(spec: Spec, draft: Draft) -> Effects:
    if spec.action == "pod-kill":
        draft.used |= {"gracePeriod", "containerNames", "containerName"}  # Chaos Mesh ignores the names too.
        grace = format_ms(spec.grace_period * 1000)
        return [("PodFault", {"target": draft.side, "action": "delete", "gracePeriod": grace})]
    fields: Document = {"target": draft.side, "action": "kill"}
    if spec.action == "container-kill":
        fields["restartAfter"] = "0s"
    return _in_containers([("ProcessFault", fields)], spec, draft)


def _time(spec: Spec, draft: Draft) -> Effects:
    draft.used |= {"timeOffset", "clockIds"}
    clocks = _supported("clocks", spec.clock_ids or ("CLOCK_REALTIME",), tuple(_CLOCKS), draft)
    jump = draft.duration(spec.time_offset, signed=True)
    fields = {"target": draft.side, "jump": jump, "clocks": [_CLOCKS[clock] for clock in clocks]}
    return _in_containers([("ClockFault", fields)], spec, draft)


def _io(spec: Spec, draft: Draft) -> Effects:
    draft.used |= {"volumePath", "path", "methods", "percent", "delay", "errno"}
    if spec.action == "attrOverride":
        raise NoEquivalent("no fault overrides file attributes")
    if spec.action == "mistake":
        raise NoEquivalent("no fault alters single reads and writes; DiskFault's flipBits damages the files")
    if spec.action == "latency":
        if not isinstance(spec.delay, str):
            raise CliError("the action latency needs a delay, such as delay: 100ms")
        action = {"slow": draft.duration(spec.delay)}
    elif spec.errno in _ERRORS:
        action = {"error": _ERRORS[spec.errno]}
    else:
        raise NoEquivalent(f"DiskFault has no errno {spec.errno}, only {', '.join(map(str, _ERRORS))}")
    if not spec.methods:
        draft.notes.append("only read, write and fsync are affected, not every file operation")
    calls = _supported("methods", tuple(method.lower() for method in spec.methods) or _CALLS, _CALLS, draft)
    path = (spec.path or spec.volume_path).replace("**/*", "*")
    if "*" in path and "**/*" not in spec.path:
        draft.notes.append("* in a path also matches the files of subdirectories")
    fields = {"target": draft.side, "action": action, "calls": calls, "path": path, "percent": spec.percent}
    return _in_containers([("DiskFault", fields)], spec, draft)


def _stress(spec: Spec, draft: Draft) -> Effects:
    draft.used |= {
        f"stressors.{path}" for path in ("cpu.workers", "cpu.load", "memory.workers", "memory.size")
    }
    stresses: list[Document] = []
    if cpu := spec.stressors.cpu:
        stresses.append({"cpu": {"cores": _decimal(cpu.workers * cpu.load / 100)}})
    if memory := spec.stressors.memory:
        if memory.size:
            stresses.append({"memory": _memory(memory.size, draft)})
        elif stresses:
            draft.notes.append(f"{_NO_SIZE}, so it is dropped")
        else:
            raise NoEquivalent(f"{_NO_SIZE}: write for example size: 256MB")
    if not stresses:
        raise NoEquivalent("the lab does not run stress-ng: use stressors.cpu or stressors.memory")
    return _in_containers(
        [("StressFault", {"target": draft.side, **stress}) for stress in stresses], spec, draft
    )


def _memory(size: str, draft: Draft) -> Document:
    draft.notes.append("memory is taken only within the container's limit, so it needs one")
    if not size.endswith("%"):
        return {"size": f"{round(size_bytes(size) / 2**20)}Mi"}
    draft.notes.append(
        f"{size} is a share of the node's memory in Chaos Mesh and of the container's limit here, which is "
        "usually far less: write memory.size to take the same amount"
    )
    return {"percent": round(share(size) * 100)}


def _in_containers(effects: Effects, spec: Spec, draft: Draft) -> Effects:
    """Returns a copy of the effects for each of `containerNames`, because a fault acts in one container."""
    draft.used |= {"containerNames", "containerName"}
    names = dict.fromkeys(spec.containers)
    if spec.hits_all_containers:
        lab_behaviour = "only those in containerNames are hit" if names else "only the one that serves is hit"
        draft.notes.append(f"{spec.action} ends all containers of a pod in Chaos Mesh; here {lab_behaviour}")
    elif not names:
        draft.notes.append(
            "in a pod with several containers, Chaos Mesh hits the first and the lab the one that serves: "
            "write container to choose"
        )
    per_container: Effects = []
    for name in names:
        per_container += [(kind, fields | {"container": name}) for kind, fields in effects]
    return per_container or effects


def _dns(spec: Spec, draft: Draft) -> Effects:
    draft.used.add("patterns")
    if spec.action == "random":
        raise NoEquivalent("no fault answers with random addresses; the action error converts")
    if spec.containers:
        draft.used |= {"containerNames", "containerName"}
        draft.notes.append("lookups fail in all containers of the pod, not only in those of containerNames")
    dns = {"names": list(spec.patterns or ("*",)), "failure": "servfail"}
    return [("NetworkFault", {"of": draft.side, "dns": dns})]


def _http(spec: Spec, draft: Draft) -> Effects:
    assert spec.http is not None, "an HTTPChaos has been parsed with it"
    return [("HttpFault", http_fault(spec.http, draft))]


def _supported(what: str, requested: tuple[str, ...], known: tuple[str, ...], draft: Draft) -> list[str]:
    """Returns the requested values that are supported, and adds a note about the others.

    `noun` names the values in messages. Raises NoEquivalent if none is supported.
    """
    kept = [value for value in known if value in requested]
    if not kept:
        raise NoEquivalent(f"the supported {what} are {', '.join(known)}, not {', '.join(requested)}")
    if dropped := [value for value in requested if value not in known]:
        draft.notes.append(f"these {what} have no equivalent and are dropped: {', '.join(dropped)}")
    return kept


def _decimal(number: float) -> str:
    return f"{number:.5f}".rstrip("0").rstrip(".")


EFFECTS: Final[Mapping[str, Callable[[Spec, Draft], Effects]]] = {
    "NetworkChaos": _network,
    "PodChaos": _pod,
    "TimeChaos": _time,
    "IOChaos": _io,
    "StressChaos": _stress,
    "DNSChaos": _dns,
    "HTTPChaos": _http,
}
