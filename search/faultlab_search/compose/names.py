"""Maps the host names of Compose services to names that Kubernetes accepts. Pure."""

import hashlib
import re
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document

MAX_NAME_LENGTH: Final = 40
"""Leaves room for the suffixes of pods and Services."""
HOST_SETTING: Final = r"(?i:host|hostname|addr|address|server|endpoint|broker|url|uri|dsn|relay)[sS]?"
"""The end of the name of a setting whose value is a host."""
_OTHER_SETTING: Final = re.compile(
    r"(user(name)?|pass(word)?|(db|database|app)(_?name)?|schema|vhost)$", re.I
)
"""The end of the name of a setting whose value is no host, even if a service has that name."""


def to_label(name: str) -> str:
    """Returns the name as a DNS label that starts with a letter."""
    label = re.sub("[^a-z0-9-]+", "-", name.lower()).strip("-")
    if not label[:1].isalpha():
        label = f"x{label}"
    return label if len(label) <= MAX_NAME_LENGTH else to_unique_label(name)


def to_unique_label(name: str) -> str:
    """Returns a DNS label that differs for different names, also if only their punctuation differs."""
    return f"{to_label(name[:30])}-{hashlib.sha256(name.encode()).hexdigest()[:6]}"


def map_hosts(services: Mapping[str, Document]) -> dict[str, str]:
    """Returns the service behind each host name. Raises CliError if two services would get one name."""
    hosts: dict[str, str] = {}
    labels: dict[str, str] = {}
    for name, service in services.items():
        if (other := labels.setdefault(to_label(name), name)) != name:
            raise CliError(f"{other} and {name} would have the same name on Kubernetes: rename one")
        aliases = [service.get("container_name"), service.get("hostname")]
        for network in service.get("networks", {}).values():
            aliases += (network or {}).get("aliases", ())
        hosts |= dict.fromkeys(filter(None, aliases), name)
        for link in service.get("links", ()):
            target, _, alias = link.partition(":")
            if alias and target in services:
                hosts[alias] = target
    return hosts | {name: name for name in services}


def rename_hosts(text: str, hosts: Iterable[str], setting: str = "") -> str:
    """Replaces names such as `my_db` by their labels, where they are used as hosts.

    `setting` is the variable or option whose value the text is. A database or a user often has its service's
    name, and must keep it.
    """
    is_host_list = re.search(
        rf"({HOST_SETTING}(_\w+)?|_SERVICE|^-h)$", setting
    ) and not _OTHER_SETTING.search(setting)
    for host in hosts:
        label = to_label(host)
        if label == host.lower() or host not in text:
            continue
        if is_host_list:
            text = re.sub(rf"(?<![^,; ]){re.escape(host)}(?![^,; ])", label, text)
        name = rf"(?<![\w.-]){re.escape(host)}(?![\w.-])(?!(:[^\s/@]*)?@)"
        text = re.sub(
            rf"""(://(?:[^\s/]*@)?|\s-h ?|--host |\b(?:[hH]ost|Server)"? ?[=:] ?["']?){name}""",
            rf"\g<1>{label}",
            text,
        )
        text = re.sub(rf"{name}(?=[: ]\d{{2,5}}\b)", label, text)
    return text


def keeps_old_name(value: str, hosts: Collection[str], variable: str) -> bool:
    """Returns whether `rename_hosts` leaves a service's name in a variable that may be meant as a host."""
    words = re.split("[,; ]", rename_hosts(value, hosts, variable))
    is_kept = any(word in hosts and to_label(word) != word.lower() for word in words)
    return is_kept and not _OTHER_SETTING.search(variable)
