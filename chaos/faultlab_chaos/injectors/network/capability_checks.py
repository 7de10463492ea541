"""Finds out whether a node can shape packets, by doing it between two networks that are thrown away."""

import socket
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Final

from pyroute2 import IPRoute

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.namespaces import enter_new_network
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_chaos.contract.effects import Corrupt
from faultlab_chaos.contract.wire import NetworkInjection, ShapedPod
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.contract import CapabilityCheck, Injector
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, POD, TIMEOUT_S, injected, running_subject
from faultlab_chaos.kernel_modules import SHAPING_MODULES
from faultlab_chaos.netlink import NETFILTER, Netlink
from faultlab_chaos.shaping import ruleset
from faultlab_chaos.shaping.ruleset import Device
from faultlab_chaos.traffic import dns

_SENDER = "192.0.2.1"
_RECEIVER = "192.0.2.2"
_LOAD_MODULES_ADVICE: Final = (
    f"use Linux 5.12 or later, and on the node run `modprobe -a {' '.join(SHAPING_MODULES)}`"
)
_SO_NO_CHECK: Final = 11
_RETRY_S: Final = 0.1


def make_checks(
    create: Callable[[ContainerFinder, float], Injector[NetworkInjection]],
) -> dict[str, CapabilityCheck]:
    """Returns the checks of the capabilities `shaping`, `external`, `egress` and `dns`.

    The first corrupts a packet between two throwaway networks, with an injector from `create`.
    """

    def shape() -> None:
        with running_subject() as subject, closing(create(subject, TIMEOUT_S)) as injector:
            enter_new_network()
            with IPRoute() as route:
                peer = {"ifname": "trial", "net_ns_pid": subject.process.pid}
                route.link("add", ifname="trial", kind="veth", peer=peer)
            with (
                subject.open(subject.container) as pod,
                pod.run(lambda: _open_socket_at(_RECEIVER)) as receiver,
                _open_socket_at(_SENDER) as sender,
            ):
                enter_new_network()  # The injector refuses an address of its own network.
                fault = NetworkInjection(NAME, LEASE_MS, (ShapedPod(POD, ((_SENDER,),)),), (Corrupt(1),))
                with injected(injector, fault):
                    if _transmit(b"intact", sender, receiver) == b"intact":
                        raise KernelRefused("the kernel accepted the fault, but a packet went around it")

    return {
        "shaping": CapabilityCheck(
            "NetworkFault: delay, drop and change the packets that pods receive",
            shape,
            _LOAD_MODULES_ADVICE,
            SHAPING_MODULES,
        ),
        "external": CapabilityCheck(
            "NetworkFault: act on what pods receive from hosts outside the cluster",
            partial(_try_ruleset, outgoing=False),
            _LOAD_MODULES_ADVICE,
            SHAPING_MODULES,
        ),
        "egress": CapabilityCheck(
            "NetworkFault: act on what pods send to hosts outside the cluster",
            partial(_try_ruleset, outgoing=True),
            "use Linux 5.17 or later with CONFIG_NETFILTER_EGRESS, or write direction: in",
            SHAPING_MODULES,
        ),
        "dns": CapabilityCheck(
            "NetworkFault: fail the answers of the cluster's name server", _require_name_server
        ),
    }


def _open_socket_at(address: str) -> socket.socket:
    """Gives the test interface this address, brings it up, and returns a UDP socket on it that sends no
    checksums.
    """
    with IPRoute() as route:
        index = socket.if_nametoindex("trial")
        route.addr("add", index=index, address=address, prefixlen=24)
        route.link("set", index=index, state="up")
    udp_socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp_socket.setsockopt(socket.SOL_SOCKET, _SO_NO_CHECK, 1)
    udp_socket.settimeout(_RETRY_S)
    udp_socket.bind((address, 0))
    return udp_socket


def _transmit(message: bytes, sender: socket.socket, receiver: socket.socket) -> bytes:
    """Sends the message until a datagram arrives, and returns that datagram.

    Raises KernelRefused if none arrives within `TIMEOUT_S`.
    """
    for _ in range(int(TIMEOUT_S / _RETRY_S)):
        sender.sendto(message, receiver.getsockname())
        try:
            return receiver.recv(64)
        except TimeoutError:
            continue  # A new link can take a moment to come up.
    raise KernelRefused("no packet came back from the shaper")


def _try_ruleset(*, outgoing: bool) -> None:
    """Creates a veth pair in the current network, and installs the shaper's nftables rules on it.

    Raises KernelRefused if the kernel rejects the rules. The shaper has its own check.
    """
    with IPRoute() as route:
        route.link("add", ifname="detour", kind="veth", peer={"ifname": "trial"})
    detour, device = (Device(name, socket.if_nametoindex(name), bytes(6)) for name in ("detour", "trial"))
    with closing(Netlink(NETFILTER)) as nftables:
        try:
            nftables.request(ruleset.create(detour, [device], outgoing=outgoing))
            nftables.request(ruleset.fill(detour.name, {}, AddressSet.of([_RECEIVER]), LEASE_MS))
        except OSError as error:
            advice = "5.17 with CONFIG_NETFILTER_EGRESS, or else write direction: in" if outgoing else "5.12"
            raise KernelRefused(f"nftables refused ({error.strerror}): it needs Linux {advice}") from error


def _require_name_server() -> None:
    """Raises KernelRefused if the agent's resolv.conf names no server, as DNS faults need one."""
    if not dns.read_resolver("self").servers:
        raise KernelRefused(
            "pods here have no name server (the embedded world keeps names in /etc/hosts), so no lookup can "
            "be made to fail: run DNS faults on a Kubernetes cluster"
        )
