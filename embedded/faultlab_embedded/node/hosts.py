"""Keeps /etc/hosts of every running pod in step with the Services and Endpoints."""

import asyncio
import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from faultlab_embedded.network import names
from faultlab_embedded.network.services import get_key
from faultlab_kube.objects import Object

_DEBOUNCE_S = 0.005


@dataclass(frozen=True, slots=True)
class _PodHostsFile:
    path: Path
    namespace: str
    hostname: str
    address: str
    own_names: tuple[str, ...]
    aliases: tuple[names.HostsLine, ...]


class HostsFileWriter:
    """Keeps the pods' /etc/hosts files up to date.

    Files are rewritten in place: they are bind-mounted, so pods would not see a file that was renamed over
    them.
    """

    def __init__(self, node_address: str) -> None:
        self._node_address = node_address
        self._endpoints: dict[tuple[str, str], Object] = {}
        self._cluster_ips: Mapping[tuple[str, str], str] = {}
        self._entries: dict[str, _PodHostsFile] = {}
        self._scheduled = False

    def add(self, pod: Object, path: Path, address: str) -> None:
        """Writes a pod's hosts file now, and keeps it up to date from then on."""
        meta = pod["metadata"]
        spec = pod["spec"]
        hostname = spec.get("hostname") or meta["name"]
        own_names: tuple[str, ...] = ()
        if subdomain := spec.get("subdomain"):
            own_names = (f"{hostname}.{subdomain}.{meta['namespace']}.svc.{names.CLUSTER_DOMAIN}",)
        aliases = tuple(
            (alias["ip"], tuple(alias.get("hostnames") or ())) for alias in spec.get("hostAliases") or ()
        )
        entry = _PodHostsFile(path, meta["namespace"], hostname, address, own_names, aliases)
        self._entries[meta["uid"]] = entry
        _write_in_place(path, self._render(entry))

    def remove(self, uid: str) -> None:
        """Stops updating the file of a pod that is gone."""
        self._entries.pop(uid, None)

    def on_endpoints_event(self, event: str, endpoints: Object) -> None:
        """Stores or forgets a watched Endpoints object.

        The hosts files are updated within a few milliseconds.
        """
        key = (endpoints["metadata"]["namespace"], endpoints["metadata"]["name"])
        if event == "DELETED":
            self._endpoints.pop(key, None)
        else:
            self._endpoints[key] = endpoints
        self._schedule()

    def set_cluster_ips(self, addresses: Mapping[tuple[str, str], str]) -> None:
        """Sets the addresses of all Services that have one, by (namespace, name).

        A change schedules an update of the hosts files.
        """
        if addresses != self._cluster_ips:
            self._cluster_ips = addresses
            self._schedule()

    def get_cluster_ip(self, service: Object) -> str:
        """Returns the address that a Service's name resolves to, or soon will; "" if it is headless."""
        stored = service["spec"].get("clusterIP")
        return "" if stored in (None, "", "None") else str(self._cluster_ips.get(get_key(service), stored))

    def _schedule(self) -> None:
        """Schedules a rewrite of all hosts files after a short delay, unless one is already pending."""
        if not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_later(_DEBOUNCE_S, self._rewrite)

    def _rewrite(self) -> None:
        """Brings every pod's hosts file up to date, skipping files that no longer exist."""
        self._scheduled = False
        for entry in self._entries.values():
            if entry.path.exists():
                _write_in_place(entry.path, self._render(entry))

    def _render(self, entry: _PodHostsFile) -> str:
        """Returns the text of a pod's /etc/hosts, with its aliases, the Services and its own names."""
        lines = names.build_service_lines(self._endpoints.values(), entry.namespace, self._cluster_ips)
        api = (self._node_address, names.list_dns_names("kubernetes", "default", entry.namespace))
        # On a cluster the hosts file comes before DNS, so an alias hides a Service of the same name.
        hidden: set[str] = set()
        for _, hostnames in entry.aliases:
            hidden.update(hostnames)
        services: list[names.HostsLine] = []
        for ip, service_names in (api, *lines):
            services.append((ip, tuple(name for name in service_names if name not in hidden)))
        return names.render_hosts_file(
            [*entry.aliases, *services],
            hostname=entry.hostname,
            address=entry.address,
            own_names=entry.own_names,
        )


def _write_in_place(path: Path, text: str) -> None:
    """Overwrites the file if its text differs, keeping the inode so that bind mounts see the change."""
    raw = text.encode()
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
    try:
        if os.pread(fd, len(raw) + 1, 0) == raw:
            return
        os.pwrite(fd, raw, 0)
        os.ftruncate(fd, len(raw))
    finally:
        os.close(fd)
