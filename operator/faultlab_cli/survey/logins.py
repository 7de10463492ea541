"""Whether a store asks for a login, and which Secret has one in the form that the lab reads. Pure."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from faultlab_cli.survey.settings import command_line, variables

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
    required: bool = False
    """False also where the settings do not show it."""
    user: str = ""
    secret: str | None = None
    """A Secret with the keys `username` and `password`."""
    database: str | None = None
    """One in which that user may create a table, if it is not the default."""
    needs_tls: bool = False


def login_of(speaks: str | None, container: Object, files: str) -> Login:
    """Returns the login that a store asks for. `files` is the text of the pod's mounted ConfigMaps."""
    if speaks not in _PASSWORD:
        return Login()
    passwords = [
        each
        for each in container.get("env") or ()
        if _PASSWORD[speaks].fullmatch(each["name"]) and (each.get("value") or each.get("valueFrom"))
    ]
    secret = _login_secret(passwords, container)
    if speaks == "postgres":
        return _postgres_login(container, secret, has_password=bool(passwords))
    assignments = [f"{name}={value}" for name, value in variables(container).items()]
    settings = "\n".join([command_line(container), *assignments])
    required = bool(passwords or re.search(r"(--|^ *)requirepass\b", f"{settings}\n{files}", re.MULTILINE))
    user = "root" if speaks == "etcd" else "default"
    return Login(required, user, secret, needs_tls=_TLS.search(settings) is not None)


def _postgres_login(container: Object, secret: str | None, *, has_password: bool) -> Login:
    env = variables(container)
    user = env.get("POSTGRES_USER") or env.get("POSTGRESQL_USERNAME") or "postgres"
    database = env.get("POSTGRES_DB") or env.get("POSTGRES_DATABASE") or env.get("POSTGRESQL_DATABASE")
    trusts = env.get("POSTGRES_HOST_AUTH_METHOD") == "trust"
    # The official image does not start without a password, so a Secret among its variables has one.
    from_secret = any("secretRef" in each for each in container.get("envFrom") or ())
    managed = any(name.startswith("PATRONI_") for name in env)
    required = user != "postgres" or (not trusts and (has_password or from_secret or managed))
    return Login(required, user, secret, database)


def cloudnativepg_login(name: str, cluster: Object) -> Login:
    """The owner of the application's database. `cluster` is empty if the Cluster could not be read."""
    methods = ((cluster.get("spec") or {}).get("bootstrap") or {}).values()
    bootstrap: Object = next((each for each in methods if isinstance(each, Mapping)), {})
    secret = (bootstrap.get("secret") or {}).get("name") or f"{name}-app"
    return Login(True, bootstrap.get("owner") or "app", secret, bootstrap.get("database") or "app")


def _login_secret(passwords: Sequence[Object], container: Object) -> str | None:
    """Returns the first Secret of these variables that evidently has the keys `username` and `password`."""
    for password in passwords:
        name, key = _secret_key(password)
        # Zalando's operator sets PGPASSWORD_SUPERUSER, and writes both keys.
        has_user = password["name"] == "PGPASSWORD_SUPERUSER" or any(
            _secret_key(each) == (name, "username") for each in container["env"]
        )
        if name and key == "password" and has_user:
            return name
    return None


def _secret_key(variable: Object) -> tuple[str, str]:
    reference = (variable.get("valueFrom") or {}).get("secretKeyRef") or {}
    return reference.get("name", ""), reference.get("key", "")
