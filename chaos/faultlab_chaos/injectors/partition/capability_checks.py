"""Finds out whether a node can partition pods, by doing it in a network that is thrown away.

Whether a kernel module's file exists says little: the module may be built in, forbidden, or not loadable from
here.
"""

import select
import socket
from collections.abc import Callable
from contextlib import closing
from typing import Final

from pyroute2 import IPRoute

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.namespaces import NetworkNamespace, enter_new_network
from faultlab_chaos.contract.wire import DropRule, PartitionInjection
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.contract import CapabilityCheck, Injector
from faultlab_chaos.injectors.subject import LEASE_MS, NAME, POD, TIMEOUT_S, injected, running_subject

_Factory = Callable[[ContainerFinder], Injector[PartitionInjection]]

_LOOPBACK_INDEX: Final = 1
_IFA_F_NODAD: Final = 2


def _try_setns() -> None:
    """Enters the thread's own network namespace, to test that the agent may call setns(2)."""
    with NetworkNamespace("/proc/thread-self/ns/net") as here:
        here.run(lambda: None)


def _make_drop_attempt(create: _Factory, source: str) -> Callable[[], None]:
    """Returns a check that packets from `source` are dropped during a partition, and arrive after it."""
    ipv6 = ":" in source
    rule = DropRule(POD, (source,))

    def attempt() -> None:
        """Cuts and heals a link in a throwaway network. Raises KernelRefused unless both take effect."""
        enter_new_network()
        with IPRoute() as route:
            route.link("set", index=_LOOPBACK_INDEX, state="up")
            prefix = 128 if ipv6 else 32
            route.addr("add", index=_LOOPBACK_INDEX, address=source, prefixlen=prefix, flags=_IFA_F_NODAD)
        with (
            running_subject() as subject,
            socket.socket(socket.AF_INET6 if ipv6 else socket.AF_INET, socket.SOCK_DGRAM) as probe,
            closing(create(subject)) as injector,
        ):
            probe.bind((source, 0))
            enter_new_network()  # The injector refuses to cut an address of its own network.
            with injected(injector, PartitionInjection(NAME, LEASE_MS, (rule,))):
                probe.sendto(b"cut", probe.getsockname())
            probe.sendto(b"healed", probe.getsockname())
            if not select.select([probe], [], [], TIMEOUT_S)[0]:
                raise KernelRefused("no packet arrived after the partition was healed")
            if probe.recv(16) != b"healed":
                raise KernelRefused("the kernel accepted the partition, but a packet got through")

    return attempt


def make_checks(create: _Factory) -> dict[str, CapabilityCheck]:
    """Returns the checks that the agent can enter network namespaces, and drop IPv4 and IPv6 packets with
    nftables. Each check that needs an injector gets a new one from `create`.
    """
    return {
        "setns": CapabilityCheck("enter the network namespaces of pods", _try_setns),
        "nftables": CapabilityCheck(
            "NetworkPartition: drop by source, with timeouts in the kernel",
            _make_drop_attempt(create, "192.0.2.1"),
            "on the node run `modprobe nf_tables`, and keep the agent privileged",
        ),
        "nftables-ipv6": CapabilityCheck(
            "NetworkPartition: the same for pods with IPv6 addresses",
            _make_drop_attempt(create, "2001:db8::1"),
            "enable IPv6 on the node; pods with only IPv4 addresses do not need it",
        ),
    }
