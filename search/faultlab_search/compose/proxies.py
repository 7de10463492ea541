"""Finds what a proxy expects of Docker's network: addresses that last, and its DNS server. Pure.

nginx and HAProxy look a name up once. That works in Docker, where a restarted container usually keeps its
address. A new pod never does, so such a name needs a Service with a cluster IP, which must list its ports.
"""

import re
from collections.abc import Iterable, Mapping
from string import Template
from typing import Final

from faultlab_cli.files.manifest_files import Document

DOCKER_DNS: Final = "127.0.0.11"
PROXY: Final = re.compile("nginx|openresty|haproxy", re.I)
IMAGE_CONFIGURATION: Final = "x-faultlab-configuration"
"""The key under which a service has the proxy's configuration that was read from its image."""
IMAGE_PORTS: Final = "x-faultlab-ports"
"""The key under which a service has the TCP ports that its image exposes."""


def is_proxy(service: Document) -> bool:
    """Returns whether the service's image, command or mounts show that it runs nginx or HAProxy."""
    mounts = [*service.get("volumes", ()), *service.get("configs", ())]
    targets = [mount.get("target") for mount in mounts]
    evidence = [targets, *map(service.get, ("image", "entrypoint", "command"))]
    return IMAGE_CONFIGURATION in service or bool(PROXY.search(str(evidence)))


def join_settings(service: Document, files: Iterable[str]) -> str:
    """Returns the service's variables and command, and a proxy's files with the variables filled in."""
    variables = {name: value or "" for name, value in service.get("environment", {}).items()}
    texts = [*variables.values(), *(service.get("entrypoint") or ()), *(service.get("command") or ())]
    if is_proxy(service):
        for text in (*files, service.get(IMAGE_CONFIGURATION, "")):
            without_comments = re.sub(r"(?m)(^|\s)#.*", "", text)
            texts.append(Template(without_comments).safe_substitute(variables))
    return "\n".join(texts)


def find_called_ports(settings: str, hosts: Mapping[str, str]) -> dict[str, set[int]]:
    """Returns the ports that the settings name, by service. `hosts` has the service behind each name."""
    ports: dict[str, set[int]] = {}
    upstreams = re.findall(r"\bupstream\s+([\w.-]+)", settings)  # nginx's own names for groups of servers.
    for before, host, port in re.findall(
        r"(https?://|\bserver\s+|(?<![\w.-]))([\w.-]+)(?::(\d{1,5})\b)?", settings
    ):
        is_group = host in upstreams and before.startswith("http")
        if host in hosts and (port or (before and not is_group)):
            number = int(port or (443 if before == "https://" else 80))
            if 0 < number < 2**16:
                ports.setdefault(hosts[host], set()).add(number)
    return ports
