"""Finds out whether a store needs a login, and which Secret has one in the form that the lab reads."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from faultlab_search.discovery.settings import format_settings, get_variables

Object = Mapping[str, Any]

CNPG_CLUSTER: Final = "cnpg.io/cluster"
_PASSWORD: Final = {
    "redis": re.compile(r"(REDIS|VALKEY)_PASSWORD(_FILE)?"),
    "etcd": re.compile(r"ETCD_ROOT_PASSWORD(_FILE)?"),
    "postgres": re.compile(
        r"POSTGRES(QL)?(_POSTGRES)?_PASSWORD(_FILE)?|PGPASSWORD_SUPERUSER|PATRONI_SUPERUSER_PASSWORD"
    ),
}
_TLS: Final = re.compile(
    r"tls-port[ =]+[1-9]|(REDIS|VALKEY)_TLS_ENABLED=(yes|true)|listen.client.urls[ =]https:", re.IGNORECASE
)


class Login(NamedTuple):
    """The login that a store needs, as far as its settings show it."""

    required: bool = False
    """Whether a login is needed. It is also False if the settings do not show it."""
    user: str = ""
    secret: str | None = None
    """A Secret with the keys `username` and `password`."""
    database: str | None = None
    """A database in which the user may create a table, if it is not the default one."""
    needs_tls: bool = False


def detect_login(speaks: str | None, container: Object, files: str) -> Login:
    """Returns the login that a store asks for; an empty Login for a protocol without a known password.

    `files` is the text of the pod's mounted ConfigMaps.
    """
    if speaks not in _PASSWORD:
        return Login()
    passwords = [
        variable
        for variable in container.get("env") or ()
        if _PASSWORD[speaks].fullmatch(variable["name"])
        and (variable.get("value") or variable.get("valueFrom"))
    ]
    secret = _find_login_secret(passwords, container)
    if speaks == "postgres":
        return _find_postgres_login(container, secret, has_password=bool(passwords))
    settings = format_settings(container)
    required = bool(passwords or re.search(r"(--|^ *)requirepass\b", f"{settings}\n{files}", re.MULTILINE))
    user = "root" if speaks == "etcd" else "default"
    return Login(required, user, secret, needs_tls=_TLS.search(settings) is not None)


def _find_postgres_login(container: Object, secret: str | None, *, has_password: bool) -> Login:
    """Infers the user, the database and the need for a login from the container's variables."""
    env = get_variables(container)
    user = env.get("POSTGRES_USER") or env.get("POSTGRESQL_USERNAME") or "postgres"
    database = env.get("POSTGRES_DB") or env.get("POSTGRES_DATABASE") or env.get("POSTGRESQL_DATABASE")
    trusts_everyone = env.get("POSTGRES_HOST_AUTH_METHOD") == "trust"
    # The official image does not start without a password, so a Secret among its variables has one.
    from_secret = any("secretRef" in source for source in container.get("envFrom") or ())
    managed = any(name.startswith("PATRONI_") for name in env)
    required = user != "postgres" or (not trusts_everyone and (has_password or from_secret or managed))
    return Login(required, user, secret, database)


def detect_cloudnativepg_login(name: str, cluster: Object) -> Login:
    """Returns the login of the owner of the application's database.

    `cluster` is empty if it was not readable.
    """
    methods = ((cluster.get("spec") or {}).get("bootstrap") or {}).values()
    bootstrap: Object = next((method for method in methods if isinstance(method, Mapping)), {})
    secret = (bootstrap.get("secret") or {}).get("name") or f"{name}-app"
    return Login(True, bootstrap.get("owner") or "app", secret, bootstrap.get("database") or "app")


def _find_login_secret(passwords: Sequence[Object], container: Object) -> str | None:
    """Returns the first Secret of these variables that evidently has the keys `username` and `password`.

    The result is the Secret's name, or None if there is no such Secret.
    """
    for password in passwords:
        name, key = _get_secret_reference(password)
        # Zalando's operator sets PGPASSWORD_SUPERUSER, and writes both keys.
        has_user = password["name"] == "PGPASSWORD_SUPERUSER" or any(
            _get_secret_reference(variable) == (name, "username") for variable in container["env"]
        )
        if name and key == "password" and has_user:
            return name
    return None


def _get_secret_reference(variable: Object) -> tuple[str, str]:
    """Returns the name of the Secret and the key from which a variable comes, or two empty strings."""
    reference = (variable.get("valueFrom") or {}).get("secretKeyRef") or {}
    return reference.get("name", ""), reference.get("key", "")
