"""The world's kube-proxy: keeps every pod's NAT rules in step with the Services and their Endpoints.

A world in which all Services are headless has no rules, and no connection tracking.
"""

import asyncio
import logging
import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial

from faultlab_embedded.network.bridge import Bridge, Sandbox, run_in_own_thread
from faultlab_embedded.network.services import (
    Backend,
    Forward,
    Key,
    assign_addresses,
    build_forwards,
    get_key,
    is_draining,
)
from faultlab_embedded.node.runtime import syscalls as sc
from faultlab_kube.objects import Object

_RETRY_S = 1.0
log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Client:
    """A network namespace from which Services are dialled."""

    sandbox: Sandbox | None
    """None for the node's own, which pods with hostNetwork use."""
    forwards: tuple[Forward, ...] = ()


class ServiceProxy:
    """Installs the NAT rules for Services in every pod's network namespace.

    `publish` receives the Services' addresses once they work. `warn` receives (Service, reason, message) if
    an address cannot work.
    """

    def __init__(
        self,
        bridge: Bridge,
        publish: Callable[[Mapping[Key, str]], None],
        warn: Callable[[Object, str, str], None],
    ) -> None:
        self._node_address = bridge.node_address
        self._subnet = bridge.subnet
        self._publish = publish
        self._warn = warn
        self._objects: dict[str, dict[Key, Object]] = {"services": {}, "endpoints": {}}
        self._draining: dict[str, Object] = {}
        """The pods that are being deleted but are still Ready, by uid."""
        self._clients = {bridge.node_address: _Client(None)}
        """The clients by address. The node is first, since a thread cannot return from a pod's namespace."""
        self._removed: set[str] = set()
        """The addresses of the pods that have ended. Endpoints may still list them for a moment."""
        self._changed = asyncio.Event()
        self._syncing = asyncio.Lock()
        self._nat_error: str | None = None
        """Why the kernel cannot do NAT; empty if it can, None until a Service needs it."""
        self._warned: set[Key] = set()

    def on_service_event(self, resource: str, event: str, obj: Object) -> None:
        """Stores or forgets a watched Service or Endpoints object, and wakes `run` to update the rules."""
        if event == "DELETED":
            self._objects[resource].pop(get_key(obj), None)
        else:
            self._objects[resource][get_key(obj)] = obj
        self._changed.set()

    def on_pod_event(self, event: str, pod: Object) -> None:
        """Tracks which pods are draining from a watch event, and wakes `run` to update the rules if one is
        affected.
        """
        uid = pod["metadata"]["uid"]
        if event != "DELETED" and is_draining(pod):
            self._draining[uid] = pod
            self._changed.set()
        elif self._draining.pop(uid, None):
            self._changed.set()

    async def add(self, sandbox: Sandbox) -> None:
        """Registers a new pod, and returns once it can reach all Services."""
        self._clients[sandbox.address] = _Client(sandbox)
        self._removed.discard(sandbox.address)
        await self._sync()

    async def remove(self, sandbox: Sandbox) -> None:
        """Unregisters a pod, and returns once no Service leads to it.

        Call this while the pod still has its network. A connection that is sent to a vanished address is not
        refused, but hangs for minutes.
        """
        self._clients.pop(sandbox.address, None)
        self._removed.add(sandbox.address)
        await self._sync()

    async def run(self) -> None:
        """Updates the NAT rules after each change of the Services, Endpoints or draining pods, until
        cancelled.
        """
        while True:
            await self._changed.wait()
            self._changed.clear()
            await self._sync()

    async def _sync(self) -> None:
        """Assigns the Services' addresses, updates the pods' NAT rules and publishes the addresses.

        If the kernel cannot do NAT, only warns about the Services.
        """
        async with self._syncing:
            addresses = assign_addresses(self._objects["services"], self._subnet)
            if addresses and self._nat_error is None:
                self._nat_error = await self._try_kernel(next(iter(addresses.values())))
            if self._nat_error:
                self._warn_about_nat(set(addresses))
                return
            await self._update(addresses)
            self._publish(addresses)

    def _compute_forwards(self, addresses: Mapping[Key, str], client: str) -> tuple[Forward, ...]:
        """Returns the forwarding rules of all Services that have an address, for one client's address."""
        services = self._objects["services"]
        endpoints = self._objects["endpoints"]
        draining = self._draining.values()
        forwards: list[Forward] = []
        for key in sorted(addresses.keys() & services.keys()):
            for forward in build_forwards(
                services[key], addresses[key], endpoints.get(key), client, draining
            ):
                backends = [backend for backend in forward.backends if backend.address not in self._removed]
                forwards.append(forward._replace(backends=tuple(backends)))
        return tuple(forwards)

    async def _update(self, addresses: Mapping[Key, str]) -> None:
        """Installs the rules of all clients that lack the current ones.

        A failure is logged and retried later.
        """
        services = self._objects["services"].values()
        has_session_affinity = any(
            service["spec"].get("sessionAffinity") == "ClientIP" for service in services
        )
        shared = self._compute_forwards(addresses, self._node_address)
        stale = [
            (address, client, forwards)
            for address, client in self._clients.items()
            if (forwards := self._compute_forwards(addresses, address) if has_session_affinity else shared)
            != client.forwards
        ]
        errors = await self._install([(client.sandbox, forwards) for _, client, forwards in stale])
        for (address, client, forwards), error in zip(stale, errors, strict=True):
            if error is None:
                client.forwards = forwards
            else:
                log.warning("the rules for Services were not installed at %s: %s", address, error)
        if any(errors):
            asyncio.get_running_loop().call_later(_RETRY_S, self._changed.set)

    async def _install(
        self, targets: Sequence[tuple[Sandbox | None, tuple[Forward, ...]]]
    ) -> list[OSError | None]:
        """Installs each target's NAT rules in its pod's network namespace, or in the node's if the sandbox is
        None. Returns, for each target, its error or None.
        """
        if not targets:
            return []
        # Duplicate the descriptors, since a pod may end meanwhile.
        namespaces = [
            (os.dup(sandbox.namespaces["net"]) if sandbox else None, rules) for sandbox, rules in targets
        ]
        return await run_in_own_thread(partial(_install_inside, namespaces, self._node_address))

    async def _try_kernel(self, address: str) -> str:
        """Tests the kernel with rules that use every expression needed. Returns the error text, or ""."""
        backends = (Backend(self._node_address, 1), Backend(self._node_address, 2))
        trial = (Forward(address, "TCP", 1, backends),)
        (error,) = await self._install([(None, trial)])
        if error is not None:
            return str(error.strerror)
        self._clients[self._node_address].forwards = trial
        return ""

    def _warn_about_nat(self, keys: set[Key]) -> None:
        """Records a NoClusterIP warning once on each of the Services, with the command that fixes NAT."""
        services = self._objects["services"]
        message = (
            f"this kernel cannot translate Services' addresses ({self._nat_error}), so the name resolves to "
            "the pods, on their own ports: run `sudo modprobe -a nft_chain_nat nft_nat nft_numgen` and "
            "restart the world"
        )
        for key in (keys & services.keys()) - self._warned:
            self._warn(services[key], "NoClusterIP", message)
        self._warned = keys


def _install_inside(
    targets: Sequence[tuple[int | None, tuple[Forward, ...]]], node_address: str
) -> list[OSError | None]:
    """Enters each network namespace, installs its rules and closes its descriptor. Returns the errors.

    A descriptor of None is the node's own namespace, which has to come first.
    """
    from faultlab_embedded.network import nat  # Most worlds never need its encoders.

    errors: list[OSError | None] = []
    with ExitStack() as opened:
        for namespace, forwards in targets:
            try:
                if namespace is not None:
                    opened.callback(os.close, namespace)
                    sc.setns(namespace, sc.CLONE_NEWNET)
                nat.commit(nat.encode_transaction(forwards, node_address), opened)
            except OSError as error:
                errors.append(error)
            else:
                errors.append(None)
    return errors
