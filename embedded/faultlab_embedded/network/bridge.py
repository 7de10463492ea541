"""The bridge of the world and the pods' sandboxes on it, over netlink.

The world's own network namespace has no interface but loopback and this bridge, and pods have no default
route: nothing that runs in a pod can reach the machine's network.

A thread that has entered a new namespace must not be used again, so each sandbox is made in a thread of its
own; pyroute2's sockets are bound to the thread and the namespace in which they were opened.
"""

import asyncio
import contextlib
import ipaddress
import os
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from ipaddress import ip_network
from pathlib import Path
from typing import Final, NamedTuple

from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from faultlab_embedded.node.runtime import syscalls as sc

BRIDGE = "faultlab0"
_FIRST_POD = 256  # 198.18.1.0 and up, fd10:88::100 and up
_POOL_SIZE = 4096
_IFA_F_NODAD: Final = 0x02
"""IFA_F_NODAD: an IPv6 address is usable at once, without a second of duplicate address detection."""


class IpFamily(NamedTuple):
    """The pods' network in one address family."""

    subnet: str
    flags: int = 0

    @property
    def prefix_length(self) -> int:
        return ip_network(self.subnet).prefixlen

    @property
    def node_address(self) -> str:
        """The node's address, which is the first host address of the subnet."""
        return str(ip_network(self.subnet)[1])


_IPV6: Final = IpFamily("fd10:88::/64", _IFA_F_NODAD)


class NetworkError(Exception):
    """A sandbox cannot be made; the message says what the kernel refused."""


@dataclass(slots=True)
class Sandbox:
    """A pod's namespaces, held open by descriptors.

    `close` releases them; the kernel removes the interfaces.
    """

    addresses: tuple[str, ...]
    """One address in each IP family of the world, the primary family first."""
    veth: str
    namespaces: dict[str, int] = field(default_factory=dict)
    """`net`, `uts`, `ipc` -> descriptor."""

    @property
    def address(self) -> str:
        """The pod's primary address."""
        return self.addresses[0]

    def close(self) -> None:
        """Closes the descriptors that keep the pod's Linux namespaces alive. Idempotent."""
        for fd in self.namespaces.values():
            os.close(fd)
        self.namespaces.clear()


class Bridge:
    """The pod network in the current network namespace. Call `start` once, in that namespace."""

    def __init__(self, ip_families: Sequence[str], ipv4_subnet: str) -> None:
        """Prepares the address pools. `ip_families` are named as in Kubernetes: `IPv4`, `IPv6`."""
        families_by_name = {"IPv4": IpFamily(ipv4_subnet), "IPv6": _IPV6}
        self._families = [families_by_name[name] for name in ip_families]
        self._pools = [AddressPool(family.subnet, _FIRST_POD, _POOL_SIZE) for family in self._families]
        self._index = 0
        self._count = 0

    @property
    def node_address(self) -> str:
        """The node's address in the primary IP family."""
        return self._families[0].node_address

    @property
    def subnet(self) -> str:
        """The pod subnet in the primary IP family."""
        return self._families[0].subnet

    def start(self) -> None:
        """Brings loopback up and makes the bridge with the node's address."""
        with IPRoute() as netlink:
            netlink.link("set", index=1, state="up")
            # With an address of its own the bridge keeps it when pods come and go.
            netlink.link("add", ifname=BRIDGE, kind="bridge", address="02:66:6c:00:00:01")
            self._index = netlink.link_lookup(ifname=BRIDGE)[0]
            for family in self._families:
                _add_address(netlink, self._index, family.node_address, family)
            netlink.link("set", index=self._index, state="up")

    async def create(self, hostname: str) -> Sandbox:
        """Creates a pod's namespaces with a host name and an address in each IP family, and connects them to
        the bridge. Raises NetworkError.
        """
        try:
            addresses = tuple([pool.take() for pool in self._pools])
        except PoolExhausted as error:
            raise NetworkError(str(error)) from error
        self._count += 1
        sandbox = Sandbox(addresses, f"veth{self._count}")
        try:
            await run_in_own_thread(lambda: self._build(sandbox, hostname))
        except (OSError, NetlinkError) as error:
            await self.remove(sandbox)
            raise NetworkError(f"{type(error).__name__}: {error}") from error
        return sandbox

    async def remove(self, sandbox: Sandbox) -> None:
        """Disconnects the sandbox and frees its addresses, even if its namespace is still held open."""
        sandbox.close()
        await run_in_own_thread(lambda: _delete_link(sandbox.veth))
        for pool, address in zip(self._pools, sandbox.addresses, strict=True):
            pool.release(address)

    def _build(self, sandbox: Sandbox, hostname: str) -> None:
        """Creates a pod's namespaces and connects it to the bridge. Moves the calling thread into them."""
        with contextlib.ExitStack() as stack:
            outside = stack.enter_context(IPRoute())
            sc.unshare(sc.CLONE_NEWNET | sc.CLONE_NEWUTS | sc.CLONE_NEWIPC)
            for kind in ("net", "uts", "ipc"):
                sandbox.namespaces[kind] = os.open(f"/proc/thread-self/ns/{kind}", os.O_RDONLY | os.O_CLOEXEC)
            sc.sethostname(hostname)
            if _IPV6 not in self._families:
                with contextlib.suppress(OSError):  # a kernel without IPv6 has nothing to switch off
                    Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")
            inside = stack.enter_context(IPRoute())
            inside.link("set", index=1, state="up")
            peer = {"ifname": "eth0", "net_ns_fd": sandbox.namespaces["net"]}
            outside.link("add", ifname=sandbox.veth, kind="veth", master=self._index, state="up", peer=peer)
            eth0 = inside.link_lookup(ifname="eth0")[0]
            for family, address in zip(self._families, sandbox.addresses, strict=True):
                _add_address(inside, eth0, address, family)
            inside.link("set", index=eth0, state="up")


def _add_address(netlink: IPRoute, link: int, address: str, family: IpFamily) -> None:
    """Assigns the IP address to the network interface, with the family's prefix length and flags."""
    netlink.addr("add", index=link, address=address, prefixlen=family.prefix_length, flags=family.flags)


def _delete_link(name: str) -> None:
    """Deletes the network interface of the given name, if it still exists."""
    with IPRoute() as netlink:
        for index in netlink.link_lookup(ifname=name):
            with contextlib.suppress(NetlinkError):  # gone with its namespace meanwhile
                netlink.link("del", index=index)


async def run_in_own_thread[T](work: Callable[[], T]) -> T:
    """Runs `work` in a thread that is used for nothing else, and returns its result or raises its error."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[T] = loop.create_future()

    def run() -> None:
        try:
            result = work()
        except BaseException as error:
            loop.call_soon_threadsafe(_resolve_future, done, None, error)
        else:
            loop.call_soon_threadsafe(_resolve_future, done, result, None)

    threading.Thread(target=run, name="own-namespace", daemon=True).start()
    return await done


def _resolve_future[T](future: asyncio.Future[T], result: T | None, error: BaseException | None) -> None:
    """Completes the future with the error if given, or else the result, unless it is cancelled."""
    if future.cancelled():
        return
    if error is not None:
        future.set_exception(error)
    else:
        future.set_result(result)  # type: ignore[arg-type]


class PoolExhausted(Exception):
    """Every address of the pods' subnet is taken."""


class AddressPool:
    """Hands out host addresses of `subnet` from `first` on, each at most once at a time.

    A released address goes to the back: it comes again only after all others, so that a peer that remembers a
    dead pod's address does not meet a stranger there.
    """

    def __init__(self, subnet: str, first: int, size: int) -> None:
        network = ipaddress.ip_network(subnet)
        if first < 1 or first + size > network.num_addresses - 1:
            raise ValueError(f"{size} addresses from number {first} on do not fit into {subnet}")
        self._base = int(network.network_address) + first
        self._size = size
        self._next = 0
        self._taken: set[int] = set()

    def take(self) -> str:
        """Allocates the next free address in round-robin order. Raises PoolExhausted."""
        if len(self._taken) == self._size:
            raise PoolExhausted(f"all {self._size} pod addresses are in use; delete pods and try again")
        while self._next in self._taken:
            self._next = (self._next + 1) % self._size
        number = self._next
        self._next = (self._next + 1) % self._size
        self._taken.add(number)
        return str(ipaddress.ip_address(self._base + number))

    def release(self, address: str) -> None:
        """Returns an address to the pool. An address that was not allocated is ignored."""
        self._taken.discard(int(ipaddress.ip_address(address)) - self._base)
