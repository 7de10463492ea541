"""Finds the settings through which a copy could reach real systems. Pure.

An address is recognized by its form. A setting's name only decides what the form leaves open: whether a
single word is a host, and whether `1.2.3.4` is a version.
"""

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_address
from pathlib import PurePath
from typing import Final

from faultlab.masking import can_be_secret, is_secret_name
from faultlab_cli.compose.names import HOST_SETTING, map_hosts
from faultlab_cli.compose.project import Project

_DOMAIN: Final = r"((?:[\w-]{1,63}\.){1,9}[a-zA-Z]{2,63})(?![\w(\[@-]|\.\w)"
_LOGIN: Final = re.compile(r"://[^\s/:@]{0,256}(:(?!\d+[/,])[^\s@]{0,256})?@")
_DOMAIN_HOST: Final = re.compile(
    rf"""(?:://|(?:{HOST_SETTING}\w{{0,30}}|\s-h)["']?[ =:]{{1,9}}["']?){_DOMAIN}"""
    rf"|(?<![\w./-]){_DOMAIN}(?:[: ]\d{{2,5}}|,1433)\b"
    r"""|[=,;( "']((?:[\w-]{1,63}\.){1,9}"""
    r"(?:com|net|org|io|cloud|internal|invalid|example|corp|lan|intranet|svc|cluster\.local))(?![\w.@-])"
)
_LONG_DOMAIN: Final = re.compile(r"[=,; ]((?:[a-z][a-z\d-]{0,62}\.){2,9}(?:[a-z]{2}|local))(?![\w.@/(-])")
"""A host under a country's domain or `.local`. In a file, that is more often a setting's dotted name."""
_SHORT_HOST: Final = re.compile(
    r"(?:://|@tcp\()([a-z][\w-]{0,62})(?![\w.@-])"
    r"|(?<![\w./:$%{-])([a-z][\w-]{0,62})"
    # Other small numbers are more often an image's tag or a limit.
    r":(?:25|80|389|443|465|587|636|993|[1-9]\d{3}|[1-6]\d{4})(?![\w.@-]|:\d)",
    re.I,
)
"""A host without a domain, in a URL or before a port. The cluster's search domains may resolve it."""
_HOST_LIST: Final = re.compile(
    r"(?:(?:\b|_|PG)(?<!set[-_])(?<!collation[-_])"  # MySQL has --character-set-server.
    r"(?:(?:host(?:name)?|server|addr(?:ess)?|broker|ip|contact.?point)s?|seeds|Data Source)="
    r"| (?:-h|--host) )([a-z][\w,-]{0,500})(?![^\s;:/\\\"']|://)",
    re.I,
)
"""The words after a setting that takes hosts, as a variable, an option or a part of a connection string."""
_HOST_ENTRY: Final = re.compile(
    r"""(?:\b|_)host(?:name)?["']? ?[=:] ?["']?([a-z][\w-]{0,62})["']?,?\s*$""", re.I | re.M
)
"""The same for a line of a configuration file."""
_IP_ADDRESS: Final = re.compile(
    r"(?<![\w.+-])(?<!\w/)(?<![=<>~]=)\d{1,3}(?:\.\d{1,3}){3}(?![\w+]|\.\w|-[a-z]|/\d\d?\b)"
    r"|(?<=//|.@)\d{1,3}(?:\.\d{1,3}){3}\b"  # In a URL, /0 is a path.
    r"|(?<![\w:])[23f][\da-f]{3}:[\da-f:]{2,35}(?![\w:]|/\d)",
    re.I,
)
"""What may be an IP address, unless it is part of a version, a path or a network such as 10.0.0.0/8."""
_NO_OUTSIDE_HOST: Final = re.compile(
    r"(.*\.)?localhost|.*\.(conf|js|ts|rb|sh|db|gz|jar|urls|ya?ml)|[\w.]+\.py|www\.w3\.org"
    r"|(.*\.)?(settings|config|env)\.local|true|false|yes|no|on|off|none|null|auto|all|any|default|unix"
    r"|std(in|out|err)|gunicorn|uvicorn|daphne|hypercorn|uwsgi|puma|nginx|apache|",
    re.I,
)
"""Loopback, and what only looks like a host: files, modules, XML namespaces, switches and web servers."""
_PYTHON_MODULE: Final = re.compile(r"\bpython[\d.]*( -\w)* -m [\w.]+")
"""A module that Python runs. Its name and a number, as in `http.server 8000`, resemble a host and a port."""
_NO_ADDRESS_SETTING: Final = re.compile(r"(VERSION|RELEASE|SUBNET|TAG|IMAGE|USER|PASSWORD|_AUTH)$", re.I)
_COMMENT: Final = re.compile(r'''^[ \t]*(#|;|//|--|\*).*|\A\s*"""(?s:.*?)"""''', re.M)
"""A line with only a comment, or a module's docstring. Django writes links to its manual into both."""
_CODE_SUFFIXES: Final = (".py", ".js", ".ts", ".rb", ".php", ".sh", ".sql")
_LIVE_KEY: Final = re.compile(r"[rs]k[-_]|AKIA|SG\.|gh[op]_|xox[bp]-")
"""The prefixes of well-known providers' keys."""
_CALLER_SETTING: Final = re.compile(
    "CORS|ORIGINS|ALLOWED|TRUSTED|NO_PROXY|ALLOW_IPS|(ALLOW|WHITE).?LIST|INTERNAL_IPS", re.I
)
_ASSIGNMENT: Final = re.compile(r"""(?<![\w.-])([\w.-]{1,100})["']? *[=:] *["']?([\w+/=-]{8,})(?![\w.(\[])""")
_CONFIGURATION: Final = re.compile(
    r"(?!package|composer|tsconfig|pyproject|openapi|swagger|(docker-)?compose|.*lock\b)"
    r"(.*\.(cfg|cnf|conf|config|ini|json|properties|template|toml|ya?ml)|.*(config|settings).*|Caddyfile)"
)
_OWN_CREDENTIAL: Final = re.compile(r"JWT_(SECRET|KEY)|(ADMIN|SUPERUSER)_PASSWORD|ENCRYPTION", re.I)
_OWN_WORDS: Final = frozenset({
    "access", "admin", "api", "app", "auth", "base", "basic", "cookie", "csrf", "database", "db", "default",
    "django", "encryption", "first", "flask", "initdb", "jwt", "key", "master", "nextauth", "pass", "passwd",
    "password", "pg", "pgpassword", "pw", "pwd", "rails", "refresh", "root", "salt", "secret", "secrets",
    "security", "session", "signing", "system", "token", "user",
})  # fmt: skip
"""The words in the names of an application's own credentials. Any other word may name an outside service."""


def is_configuration(path: PurePath) -> bool:
    """Returns whether a file in a mounted folder has settings. Code and lock files are full of other URLs."""
    return bool(_CONFIGURATION.fullmatch(path.name)) or path.parent.name in ("config", "settings")


def list_outside_references(project: Project, files: Mapping[str, str]) -> Iterator[str]:
    """Yields a phrase, without the value, for each variable or file that may lead outside the copy."""
    hosts = map_hosts(project.services)
    own_words = set(_OWN_WORDS).union(_split_words(project.model["name"]))
    for name, service in project.services.items():
        own_words.update(_split_words(f"{name} {service.get('image', '').rpartition('/')[2]}"))
        for variable, value in service.get("environment", {}).items():
            if value in hosts and re.search(f"{HOST_SETTING}$", variable):
                own_words.update(_split_words(variable))  # SMTP_HOST=mailpit explains SMTP_PASSWORD.
    if "mariadb" in own_words:
        own_words.add("mysql")
    for name, service in project.services.items():
        for variable, value in service.get("environment", {}).items():
            if not value or _CALLER_SETTING.search(variable):
                continue
            setting = f"{variable}={value}"
            if _NO_ADDRESS_SETTING.search(variable) and "://" not in value:
                is_outside = _names_outside_host(setting, hosts, _DOMAIN_HOST)
            else:
                is_outside = _has_outside_address(setting, hosts, _LONG_DOMAIN, _HOST_LIST)
            if is_outside:
                yield f"{variable} of {name} names an outside host"
            elif _is_outside_credential(variable, value, own_words):
                yield f"{variable} of {name} may be a credential for an outside service"
        commands = service | {"healthcheck": service.get("healthcheck", {}).get("test")}
        for key in ("entrypoint", "command", "healthcheck"):
            command = _PYTHON_MODULE.sub("", " ".join(["", *(commands.get(key) or ())]))
            if _has_outside_address(command, hosts, _HOST_LIST):
                yield f"the {key} of {name} names an outside host"
        for secret in service.get("secrets", ()):
            if not own_words.issuperset(_split_words(secret["source"])):
                yield f"the secret {secret['source']} of {name} may be a credential for an outside service"
    for name, text in files.items():
        if name.endswith(".log"):
            continue  # A mounted log is full of its clients' addresses.
        settings = _COMMENT.sub("", text)
        upstreams = re.findall(r"\bupstream\s+([\w.-]+)", settings)  # nginx's own names for its backends.
        # In code, `host=db_host` names a variable.
        patterns = () if name.endswith(_CODE_SUFFIXES) else (_HOST_ENTRY,)
        if _has_outside_address(settings, [*hosts, *upstreams], *patterns):
            yield f"the file {name} names an outside host"
        elif any(
            _is_outside_credential(key, value, own_words) for key, value in _ASSIGNMENT.findall(settings)
        ):
            yield f"the file {name} may have a credential for an outside service"


def _has_outside_address(text: str, own_hosts: Collection[str], *patterns: re.Pattern[str]) -> bool:
    """Returns whether the text has an outside IP address or host. `patterns` find further forms of hosts."""
    for candidate in _IP_ADDRESS.findall(text):
        with suppress(ValueError):
            address = ip_address(candidate)
            # The reserved addresses include netmasks.
            if not (
                address.is_loopback or address.is_unspecified or address.is_multicast or address.is_reserved
            ):
                return True
    return _names_outside_host(text, own_hosts, _DOMAIN_HOST, _SHORT_HOST, *patterns)


def _names_outside_host(text: str, own_hosts: Collection[str], *patterns: re.Pattern[str]) -> bool:
    """Returns whether the group of a pattern captures a host, or a list with one, that is not the copy's."""
    text = _LOGIN.sub("://", text)
    known = {host.lower() for host in own_hosts}
    for pattern in patterns:
        for match in pattern.finditer(text):
            for host in "".join(match.groups("")).lower().split(","):
                if not (host in known or host.isdecimal() or _NO_OUTSIDE_HOST.fullmatch(host)):
                    return True
    return False


def _is_outside_credential(name: str, value: str, own_words: set[str]) -> bool:
    if is_secret_name(name) and _LIVE_KEY.match(value):
        return True
    if _OWN_CREDENTIAL.search(name):
        return False
    return is_secret_name(name) and can_be_secret(value) and not own_words.issuperset(_split_words(name))


def _split_words(name: str) -> list[str]:
    return re.findall("[a-z]+", name.lower())
