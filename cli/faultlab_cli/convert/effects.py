"""Converts the effect of each kind of Chaos Mesh experiment."""

import itertools
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Final

from faultlab_chaos.contract.address_set import AddressSet
from faultlab_cli.convert.draft import Draft, NoEquivalent, format_ms
from faultlab_cli.convert.http import convert_http_fault
from faultlab_cli.convert.targets import convert_far_side
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.claims import parse_share, parse_size_bytes
from faultlab_cli.witness.manifests import Spec, split_host_and_port
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.network.external import normalize_network
from faultlab_operator.faults.network.resource import MAX_HOSTS

Effects = list[tuple[str, Document]]
"""The kind of each resulting fault, and its own fields."""

_DIRECTIONS: Final = {"to": "out", "from": "in", "both": "both"}
_ERRORS: Final = {5: "EIO", 13: "EACCES", 28: "ENOSPC", 30: "EROFS", 122: "EDQUOT"}
"""Linux's numbers, whichever system runs the conversion."""
_NO_SIZE_REASON: Final = "without a size, Chaos Mesh's memory stressor takes nothing"
_CALLS: Final = ("read", "write", "fsync")
_CLOCKS: Final = {"CLOCK_REALTIME": "wall", "CLOCK_MONOTONIC": "monotonic"}
_SERVICE: Final = re.compile(r".*\.svc(\.cluster\.local)?\.?|kubernetes\.default")
_PACKET_CHANGING_EFFECTS: Final = ("duplicate", "corrupt")


def _convert_network(spec: Spec, draft: Draft) -> Effects:
    """Converts a NetworkChaos into NetworkFaults. A partition is total loss, which cuts the load off too."""
    draft.converted_paths |= {"direction", "target"}
    direction = _DIRECTIONS[spec.direction]
    external_effects: Effects = []
    if spec.external_targets:
        external_links = {"of": draft.side, "direction": direction}
        external_effects = [
            ("NetworkFault", fields)
            for fields in convert_external_targets(
                spec, external_links, _convert_packet_effects(spec, draft), draft
            )
        ]
        if spec.target is None:
            if not external_effects:
                raise NoEquivalent("its externalTargets are Services, and the cluster's addresses are exempt")
            return external_effects
    links: Document = {"of": draft.side, "direction": direction}
    if spec.target is None:
        draft.notes.append("only the links to other members and to the lab's load are affected")
        links["peers"] = "all"
    else:
        links["towards"] = convert_far_side(spec.target, spec.rounds_up, draft)
    return [("NetworkFault", links | _convert_packet_effects(spec, draft)), *external_effects]


def _convert_packet_effects(spec: Spec, draft: Draft) -> Document:
    """Returns the NetworkFault's fields for loss, duplication, corruption, delay and rate.

    Records converted paths and notes in `draft`. Raises NoEquivalent if `reorder: 100` cancels the delay and
    no effect is left.
    """
    claim = spec.link_claim()
    effects: Document = {}
    for name, chance in (("loss", claim.loss), ("duplicate", claim.duplicate), ("corrupt", claim.corrupt)):
        if chance:
            draft.converted_paths.add(f"{name}.{name}")
            effects[name] = {"percent": _format_decimal(chance * 100)}
    if claim.undelayed == 1:
        draft.converted_paths.add("delay")
        reason = "with reorder: 100, Chaos Mesh sends every packet at once and delays none"
        if not effects and not claim.bits_per_s:
            raise NoEquivalent(f"{reason}: write a smaller share, or a gap")
        draft.notes.append(f"{reason}, so the delay is dropped")
    elif claim.delay_ms:
        draft.converted_paths |= {"delay.latency", "delay.jitter", "delay.reorder.reorder"}
        delay = effects["delay"] = {"time": draft.convert_duration(f"{_format_decimal(claim.delay_ms)}ms")}
        if claim.jitter_ms:
            delay["jitter"] = draft.convert_duration(
                f"{_format_decimal(min(claim.jitter_ms, claim.delay_ms))}ms"
            )
        if claim.jitter_ms > claim.delay_ms:
            draft.notes.append("the jitter is limited to the latency")
        if claim.undelayed:
            delay["percent"] = _format_decimal(100 - claim.undelayed * 100)
    if claim.bits_per_s:
        draft.converted_paths.add("bandwidth.rate" if spec.action == "bandwidth" else "rate.rate")
        draft.notes.append("the rate limits each link, not a pod's total")
        effects["rate"] = f"{_format_decimal(round(claim.bits_per_s) / 1000)}kbit"
    for name, amount in spec.compute_adjusted_shares().items():
        settings = amount.field.rpartition(".")[0]
        draft.converted_paths |= {f"{settings}.correlation", f"{settings}.gap"}
        percentage = f"{getattr(claim, name) * 100:.3g} %"
        draft.notes.append(f"{amount}; the lab applies it to {percentage}, each packet drawn independently")
    return effects


def _convert_pod(spec: Spec, draft: Draft) -> Effects:
    """Converts a PodChaos: `pod-kill` into a PodFault, and other actions into ProcessFaults."""
    if spec.action == "pod-kill":
        draft.converted_paths |= {
            "gracePeriod",
            "containerNames",
            "containerName",
        }  # Chaos Mesh ignores the names too.
        grace = format_ms(spec.grace_period * 1000)
        return [("PodFault", {"target": draft.side, "action": "delete", "gracePeriod": grace})]
    fields: Document = {"target": draft.side, "action": "kill"}
    if spec.action == "container-kill":
        fields["restartAfter"] = "0s"
    return _repeat_per_container([("ProcessFault", fields)], spec, draft)


def _convert_time(spec: Spec, draft: Draft) -> Effects:
    """Converts a TimeChaos into a ClockFault for each container, which jumps by the offset."""
    draft.converted_paths |= {"timeOffset", "clockIds"}
    clocks = _keep_supported("clocks", spec.clock_ids or ("CLOCK_REALTIME",), tuple(_CLOCKS), draft)
    jump = draft.convert_duration(spec.time_offset, signed=True)
    fields = {"target": draft.side, "jump": jump, "clocks": [_CLOCKS[clock] for clock in clocks]}
    return _repeat_per_container([("ClockFault", fields)], spec, draft)


def _convert_io(spec: Spec, draft: Draft) -> Effects:
    """Converts an IOChaos into DiskFaults that slow or fail calls.

    Raises NoEquivalent for other actions and for an unsupported errno.
    """
    draft.converted_paths |= {"volumePath", "path", "methods", "percent", "delay", "errno"}
    if spec.action == "attrOverride":
        raise NoEquivalent("no fault overrides file attributes")
    if spec.action == "mistake":
        raise NoEquivalent("no fault alters single reads and writes; DiskFault's flipBits damages the files")
    if spec.action == "latency":
        if not isinstance(spec.delay, str):
            raise CliError("the action latency needs a delay, such as delay: 100ms")
        action = {"slow": draft.convert_duration(spec.delay)}
    elif spec.errno in _ERRORS:
        action = {"error": _ERRORS[spec.errno]}
    else:
        raise NoEquivalent(f"DiskFault has no errno {spec.errno}, only {', '.join(map(str, _ERRORS))}")
    if not spec.methods:
        draft.notes.append("only read, write and fsync are affected, not every file operation")
    calls = _keep_supported(
        "methods", tuple(method.lower() for method in spec.methods) or _CALLS, _CALLS, draft
    )
    path = (spec.path or spec.volume_path).replace("**/*", "*")
    if "*" in path and "**/*" not in spec.path:
        draft.notes.append("* in a path also matches the files of subdirectories")
    fields = {"target": draft.side, "action": action, "calls": calls, "path": path, "percent": spec.percent}
    return _repeat_per_container([("DiskFault", fields)], spec, draft)


def _convert_stress(spec: Spec, draft: Draft) -> Effects:
    """Converts the CPU and memory stressors of a StressChaos into separate StressFaults."""
    draft.converted_paths |= {
        f"stressors.{path}" for path in ("cpu.workers", "cpu.load", "memory.workers", "memory.size")
    }
    stresses: list[Document] = []
    if cpu := spec.stressors.cpu:
        stresses.append({"cpu": {"cores": _format_decimal(cpu.workers * cpu.load / 100)}})
    if memory := spec.stressors.memory:
        if memory.size:
            stresses.append({"memory": _convert_memory(memory.size, draft)})
        elif stresses:
            draft.notes.append(f"{_NO_SIZE_REASON}, so it is dropped")
        else:
            raise NoEquivalent(f"{_NO_SIZE_REASON}: write for example size: 256MB")
    if not stresses:
        raise NoEquivalent("the lab does not run stress-ng: use stressors.cpu or stressors.memory")
    return _repeat_per_container(
        [("StressFault", {"target": draft.side, **stress}) for stress in stresses], spec, draft
    )


def _convert_memory(size: str, draft: Draft) -> Document:
    """Converts a stressor's size or percentage into the `memory` field of a StressFault."""
    draft.notes.append("memory is taken only within the container's limit, so it needs one")
    if not size.endswith("%"):
        return {"size": f"{round(parse_size_bytes(size) / 2**20)}Mi"}
    draft.notes.append(
        f"{size} is a share of the node's memory in Chaos Mesh and of the container's limit here, which is "
        "usually far less: write memory.size to take the same amount"
    )
    return {"percent": round(parse_share(size) * 100)}


def _repeat_per_container(effects: Effects, spec: Spec, draft: Draft) -> Effects:
    """Returns a copy of the effects for each of `containerNames`, because a fault acts in one container.

    Without names, the effects are unchanged. Adds a note if Chaos Mesh would hit other containers.
    """
    draft.converted_paths |= {"containerNames", "containerName"}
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


def _convert_dns(spec: Spec, draft: Draft) -> Effects:
    """Converts a DNSChaos into a NetworkFault that answers lookups with SERVFAIL."""
    draft.converted_paths.add("patterns")
    if spec.action == "random":
        raise NoEquivalent("no fault answers with random addresses; the action error converts")
    if spec.containers:
        draft.converted_paths |= {"containerNames", "containerName"}
        draft.notes.append("lookups fail in all containers of the pod, not only in those of containerNames")
    dns = {"names": list(spec.patterns or ("*",)), "failure": "servfail"}
    return [("NetworkFault", {"of": draft.side, "dns": dns})]


def _convert_http(spec: Spec, draft: Draft) -> Effects:
    """Converts an HTTPChaos into a single HttpFault."""
    assert spec.http is not None, "an HTTPChaos has been parsed with it"
    return [("HttpFault", convert_http_fault(spec.http, draft))]


def _keep_supported(
    noun: str, requested: tuple[str, ...], supported: tuple[str, ...], draft: Draft
) -> list[str]:
    """Returns the requested values that are supported, and adds a note about the others.

    `noun` names the values in messages. Raises NoEquivalent if none is supported.
    """
    kept = [value for value in supported if value in requested]
    if not kept:
        raise NoEquivalent(f"the supported {noun} are {', '.join(supported)}, not {', '.join(requested)}")
    if dropped := [value for value in requested if value not in supported]:
        draft.notes.append(f"these {noun} have no equivalent and are dropped: {', '.join(dropped)}")
    return kept


def _format_decimal(number: float) -> str:
    """Formats a number with at most five decimals and no trailing zeros."""
    return f"{number:.5f}".rstrip("0").rstrip(".")


EFFECTS: Final[Mapping[str, Callable[[Spec, Draft], Effects]]] = {
    "NetworkChaos": _convert_network,
    "PodChaos": _convert_pod,
    "TimeChaos": _convert_time,
    "IOChaos": _convert_io,
    "StressChaos": _convert_stress,
    "DNSChaos": _convert_dns,
    "HTTPChaos": _convert_http,
}


def convert_external_targets(spec: Spec, links: Document, effects: Document, draft: Draft) -> list[Document]:
    """Returns the fields of each NetworkFault for the external targets; an empty list if no host converts.

    `links` has the faults' `of` and `direction`.
    """
    draft.converted_paths.add("externalTargets")
    if links["direction"] != "in" and (
        dropped := [name for name in _PACKET_CHANGING_EFFECTS if name in effects]
    ):
        effects = {name: effect for name, effect in effects.items() if name not in dropped}
        reason = f"the lab does not {' or '.join(dropped)} packets to a host outside the cluster"
        if not effects:
            raise NoEquivalent(f"{reason}: direction: from does it to the host's answers")
        draft.notes.append(f"{reason}, so that is dropped there")
    groups = _group_hosts_by_ports(spec, draft)
    if groups:
        draft.notes.append(
            "for externalTargets the cluster's own addresses are exempt, and names are resolved in the pods"
        )
    if any(
        _parse_addresses(hosts_a) & _parse_addresses(hosts_b)
        for hosts_a, hosts_b in itertools.combinations(groups.values(), 2)
    ):
        draft.notes.append("some externalTargets overlap and have different ports: their effects add up")
    faults = []
    for ports, hosts in groups.items():
        for start in range(0, len(hosts), MAX_HOSTS):
            host_fields = {"externalHosts": hosts[start : start + MAX_HOSTS], "ports": list(ports) or None}
            faults.append(links | host_fields | effects)
    return faults


def _group_hosts_by_ports(spec: Spec, draft: Draft) -> dict[tuple[int, ...], list[str]]:
    """Groups the external hosts by their ports, because a fault's ports apply to all its hosts.

    An empty tuple of ports means all ports.
    """
    ports_by_host: dict[str, set[int]] = {}
    for host, port in map(split_host_and_port, spec.external_targets):
        try:
            normalize_network(host)
        except Refusal as error:
            raise NoEquivalent(f"externalTargets: {error}") from error
        if _SERVICE.fullmatch(host):
            draft.notes.append(f"{host} is dropped: it is a Service, and the cluster's addresses are exempt")
        else:
            ports_by_host.setdefault(host, set()).add(port)
    groups: dict[tuple[int, ...], list[str]] = {}
    for host, ports in ports_by_host.items():
        groups.setdefault(() if 0 in ports else tuple(sorted(ports)), []).append(host)
    return groups


def _parse_addresses(hosts: list[str]) -> AddressSet:
    """Returns the addresses and networks among the hosts. Host names are skipped."""
    addresses = AddressSet()
    for host in hosts:
        with suppress(ValueError):  # A name.
            addresses |= AddressSet.of([host])
    return addresses
