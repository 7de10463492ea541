"""Finds the settings through which a copy could reach real systems. Pure."""

import re
from collections.abc import Collection, Iterator, Mapping
from pathlib import PurePath
from typing import Final

from faultlab.masking import can_be_secret, is_secret_name
from faultlab_cli.compose.names import HOST_SETTING, map_hosts
from faultlab_cli.compose.project import Project

_HOST: Final = (
    r"((?:[\w-]{1,63}\.){1,9}[a-zA-Z]{2,63}|\d{1,3}(?:\.\d{1,3}){3}|\[[\da-f]*:[\da-f:]+\])(?![\w(\[@-]|\.\w)"
)
_LOGIN: Final = re.compile(r"://[^\s/:@]{0,256}(:(?!\d+[/,])[^\s@]{0,256})?@")
_ADDRESS: Final = re.compile(
    rf"""(?:://|(?:{HOST_SETTING}\w{{0,30}}|\s-h)["']?[ =:]{{1,9}}["']?){_HOST}"""
    rf"|(?<![\w./-]){_HOST}[: ]\d{{2,5}}\b"
    r"""|[=,( "']((?:[\w-]{1,63}\.){1,9}(?:com|net|org|io|cloud|internal|invalid))(?![\w.@-])"""
)
_LOCAL_HOST: Final = re.compile(
    r"127\..*|0\.0\.0\.0|\[::1?\]|.*\.(localhost|conf|js|jar|ya?ml)|localhost|\w+\.py|wait[\w-]*\.sh|www\.w3\.org"
)
"""Loopback, and what only looks like a host: the names of files and of XML namespaces."""
_SHORT_HOST: Final = re.compile(r"(?:://(?:\S{0,512}@)?|(?:_|PG)HOST=)([a-z][\w-]*)(?=[:/]|$)(?!\S*@)")
"""A host without a domain in a variable. The cluster's search domains may resolve it."""
_LIVE_KEY: Final = re.compile(r"[rs]k[-_]|AKIA|SG\.|gh[op]_|xox[bp]-")
"""The prefixes of well-known providers' keys."""
_CALLER_SETTING: Final = re.compile("CORS|ORIGINS|ALLOWED|TRUSTED|NO_PROXY", re.I)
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
            short_hosts = set(_SHORT_HOST.findall(f"{variable}={value}")) - {"localhost", "true", "false"}
            if short_hosts - hosts.keys() or _names_outside_host(f"{variable}={value}", hosts):
                yield f"{variable} of {name} names an outside host"
            elif _is_outside_credential(variable, value, own_words):
                yield f"{variable} of {name} may be a credential for an outside service"
        for key in ("entrypoint", "command"):
            if _names_outside_host(" ".join(service.get(key) or ()), hosts):
                yield f"the {key} of {name} names an outside host"
        for secret in service.get("secrets", ()):
            if not own_words.issuperset(_split_words(secret["source"])):
                yield f"the secret {secret['source']} of {name} may be a credential for an outside service"
    for name, text in files.items():
        settings = re.sub(r"(?m)^[ \t]*(#|;|//|--|\*).*", "", text)
        if _names_outside_host(settings, hosts):
            yield f"the file {name} names an outside host"
        elif any(
            _is_outside_credential(key, value, own_words) for key, value in _ASSIGNMENT.findall(settings)
        ):
            yield f"the file {name} may have a credential for an outside service"


def _names_outside_host(text: str, own_hosts: Collection[str]) -> bool:
    text = _LOGIN.sub("://", text)
    hosts = ("".join(groups) for groups in _ADDRESS.findall(text))
    return any(host not in own_hosts and not _LOCAL_HOST.fullmatch(host) for host in hosts)


def _is_outside_credential(name: str, value: str, own_words: set[str]) -> bool:
    if is_secret_name(name) and _LIVE_KEY.match(value):
        return True
    if _OWN_CREDENTIAL.search(name):
        return False
    return is_secret_name(name) and can_be_secret(value) and not own_words.issuperset(_split_words(name))


def _split_words(name: str) -> list[str]:
    return re.findall("[a-z]+", name.lower())
