"""The table of backends, and the URLs that name them: `redlock://a:6379,b:6379,c:6379?restarts=delayed`.

Each backend is imported on use: that saves start-up time, and only its own library has to be installed.
"""

import re
from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

from faultlab.locks.contract import Locker, LockError


class Backend(NamedTuple):
    """A lock implementation and its URL defaults."""

    make: Callable[..., Locker]
    """The factory. It takes addresses, a timeout in seconds, a user, a password, and each requested option as
    True.
    """
    port: int
    """The default port."""
    shortest_lease_s: float
    example: str
    timeout_share: float = 0.1
    """The reply timeout as a share of the lease, capped at one second."""
    options: Mapping[str, str] = {}
    """Maps the URL's query options to the parameters of `make`."""
    has_databases: bool = False
    """Whether `make` takes `databases`: for each address, the number that follows it as in `HOST/2`."""


def _create_redlock(
    addresses: list[tuple[str, int]],
    timeout_s: float,
    count: bool = False,
    delayed_restart: bool = False,
    **login: Any,
) -> Locker:
    """Returns a Redlock on the servers. Raises LockError for an even number of servers."""
    from faultlab.locks.redlock import Redlock
    from faultlab.locks.redlock_variants import UPTIME_COMMAND
    from faultlab.locks.servers import Servers

    if len(addresses) % 2 == 0:
        raise LockError(
            f"Redlock needs an odd number of servers, not {len(addresses)}: one fewer would "
            "tolerate as many failures, and one more would tolerate another"
        )
    servers = Servers(addresses, timeout_s, greeting=UPTIME_COMMAND if delayed_restart else (), **login)
    return Redlock(servers, count=count, delayed_restart=delayed_restart)


def _create_redis_lock(
    addresses: list[tuple[str, int]], timeout_s: float, library: bool = False, **options: Any
) -> Locker:
    """Returns a lock on one Redis server: redis-py's lock if `library`, otherwise a Redlock of one."""
    if len(addresses) > 1:
        raise LockError("redis:// is a lock on one server: write redlock:// for several")
    if not library:
        return _create_redlock(addresses, timeout_s, **options)
    from faultlab.locks.libraries import RedisPyLock

    if options.keys() & REDIS_OPTIONS.values():
        raise LockError("client=redis-py takes no other option")
    return RedisPyLock(addresses[0], timeout_s, options["user"], options["password"], options["databases"][0])


def _create_etcd_lock(
    addresses: list[tuple[str, int]], timeout_s: float, library: bool = False, **login: Any
) -> Locker:
    """Returns the lab's etcd lock, or with `library` the etcd3 package's lock at the first address."""
    if library:
        from faultlab.locks.libraries import Etcd3Lock

        return Etcd3Lock(addresses[0], timeout_s, **login)
    from faultlab.locks.etcd import EtcdLock

    return EtcdLock(addresses, timeout_s, **login)


def _create_raft_lock(addresses: list[tuple[str, int]], timeout_s: float, **login: Any) -> Locker:
    """Returns a lock on the lab's Raft store, importing its module only now."""
    from faultlab.locks.raft import RaftLock

    return RaftLock(addresses, timeout_s, **login)


REDIS_OPTIONS: Final = {
    "tokens=counted": "count",
    "restarts=delayed": "delayed_restart",
    "restarts=atOnce": "restart_at_once",
}

SCHEMES: Final = {
    "redis": Backend(
        _create_redis_lock,
        6379,
        0.02,
        "redis://127.0.0.1",
        options={**REDIS_OPTIONS, "client=redis-py": "library"},
        has_databases=True,
    ),
    "redlock": Backend(
        _create_redlock,
        6379,
        0.05,
        "redlock://a:6379,b:6379,c:6379",
        options=REDIS_OPTIONS,
        has_databases=True,
    ),
    "etcd": Backend(
        _create_etcd_lock,
        2379,
        2.0,
        "etcd://127.0.0.1:2379",
        timeout_share=0.5,
        options={"client=etcd3": "library"},
    ),
    "raft": Backend(_create_raft_lock, 7000, 0.05, "raft://127.0.0.1:7000", timeout_share=0.3),
}
"""The backends by URL scheme. Their libraries are imported on use."""


def locker(
    url: str, lease_s: float, timeout_s: float | None = None, *, delay_restarts: bool = True
) -> Locker:
    """Creates a client of the lock backend that a URL names, for leases of `lease_s` seconds.

    The URL is `SCHEME://[USER:PASSWORD@]HOST[:PORT][,HOST[:PORT]...][/DATABASE][?OPTION&...]`. `timeout_s` is
    how long to wait for one reply; by default it is a fraction of the lease. `delay_restarts` makes
    `restarts=delayed` the default of the lab's locks on Redis: a server gives no lock for one lease after its
    start, because it may have forgotten a holder.

    Raises LockError for an invalid URL or lease, with a message that says what to write instead.
    """
    scheme, _, rest = url.partition("://")
    backend = SCHEMES.get(scheme)
    masked_url = re.sub(r"(^|(?<=://))(?!.*://).*@", "***@", url)  # errors end up in logs
    if backend is None or not rest:
        examples = ", ".join(known.example for known in SCHEMES.values())
        raise LockError(f"{masked_url!r} names no backend: write one like {examples}")
    if lease_s < backend.shortest_lease_s:
        raise LockError(
            f"{scheme}:// needs a lease of at least {backend.shortest_lease_s:g} s, not {lease_s:g} s"
        )
    rest, _, query = rest.partition("?")
    login, at, hosts = rest.rpartition("@")
    user, _, password = login.partition(":")
    servers = [host.strip().partition("/") for host in hosts.rstrip("/").split(",")]
    addresses = [_parse_address(host, backend.port, masked_url) for host, _, _ in servers]
    # The database at the end of the URL applies to every server that names none.
    databases = [_parse_database(path or servers[-1][2], backend, scheme) for _, _, path in servers]
    options = _parse_options(query, backend, scheme)
    is_chosen = options.pop("restart_at_once", False) or "library" in options
    if delay_restarts and "restarts=delayed" in backend.options and not is_chosen:
        options["delayed_restart"] = True
    return backend.make(
        addresses,
        timeout_s if timeout_s is not None else min(lease_s * backend.timeout_share, 1.0),
        user=unquote(user) or None if at else None,
        password=unquote(password) if at else None,
        **({"databases": databases} if backend.has_databases else {}),
        **options,
    )


def _parse_database(path: str, backend: Backend, scheme: str) -> int:
    """Returns the database number in a URL's path, 0 by default. Raises LockError if it is not allowed."""
    if path in ("", "0"):
        return 0
    if not backend.has_databases:
        raise LockError(f"{scheme}:// has no databases: remove {'/' + path!r}")
    if not re.fullmatch(r"[0-9]{1,9}", path):
        raise LockError(f"{path!r} is not a database number: write HOST:PORT/0")
    return int(path)


def _parse_options(query: str, backend: Backend, scheme: str) -> dict[str, bool]:
    """Converts a URL's query into keyword arguments for the backend.

    Raises LockError for an unknown option.
    """
    requested = [option for option in query.split("&") if option]
    for option in requested:
        if option not in backend.options:
            known = " and ".join(backend.options) or "no options"
            raise LockError(f"{scheme}:// does not know {option!r}: it takes {known}")
    return {backend.options[option]: True for option in requested}


def _parse_address(text: str, default_port: int, url: str) -> tuple[str, int]:
    """Parses `HOST`, `HOST:PORT` or `[::1]:PORT` into host and port.

    Raises LockError, which quotes `url`, for anything else.
    """
    host, colon, port_text = text.rpartition(":")
    if not colon or text.endswith("]"):
        host = text
        port_text = str(default_port)
    host = host.removeprefix("[").removesuffix("]")
    if not host or not re.fullmatch(r"[0-9]{1,5}", port_text) or not 0 < int(port_text) < 65536:
        raise LockError(f"{text!r} in {url!r} is not an address: write HOST or HOST:PORT")
    return host, int(port_text)
