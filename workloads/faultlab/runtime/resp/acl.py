"""Access control on the client port: users, and the keys that they may access.

The file is JSON:

    {"users": [{"name": "app", "passwordSha256": "<64 hex digits>",
                "rules": [{"prefix": "app/", "access": "all"}]}]}

A user may touch a key if a rule whose prefix it begins with gives the access: `read`, `write` or `all`. A
write whose reply reveals the value that it found (INCR, CAS, SET with GET) takes both. Commands without keys
need a login only. Without a file everybody may do everything.

Passwords are kept as plain SHA-256, as Redis keeps them: give users long random ones.
"""

import hashlib
import hmac
import logging
import time
from collections.abc import Callable
from pathlib import Path
from typing import Literal

import msgspec

from ..errors import ConfigError
from .encoder import error_line
from .handler import MAX_USER_BYTES, CommandSpec, Kind

log = logging.getLogger("faultlab.resp")

DEFAULT_USER = "default"
"""The user that `AUTH PASSWORD` logs in as."""
MAX_FILE_BYTES = 1024 * 1024
_RELOAD_INTERVAL_S = 1.0

NO_AUTH = error_line("NOAUTH Authentication required.")
WRONG_PASS = error_line("WRONGPASS invalid username-password pair or user is disabled.")
NO_PERM = error_line("NOPERM No permissions to access a key")

_BEFORE_LOGIN = frozenset(("AUTH", "HELLO", "QUIT", "RESET"))

Unwrap = Callable[[CommandSpec, list[bytes]], "tuple[CommandSpec, list[bytes]] | str"]


class Rule(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The access granted to keys that begin with `prefix`."""

    prefix: str
    access: Literal["read", "write", "all"]


class User(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """A user account."""

    name: str
    password_sha256: str
    rules: tuple[Rule, ...] = ()


class _File(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    users: tuple[User, ...]


class Permissions:
    """One user's permissions."""

    __slots__ = ("_writable", "name", "readable")

    def __init__(self, user: User) -> None:
        self.name = user.name
        self.readable = tuple(rule.prefix.encode() for rule in user.rules if rule.access in ("read", "all"))
        self._writable = tuple(rule.prefix.encode() for rule in user.rules if rule.access in ("write", "all"))

    def allows(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """Returns whether the user has the access that a command needs to each of its keys.

        A command without keys is always allowed, and a write that reveals a value also needs read access. The
        command's arity must have been checked.
        """
        if not spec.first_key:
            return True
        keys = spec.extract_keys(args)
        reads = spec.kind is Kind.READ or not spec.changes
        required = self.readable if reads else self._writable
        if not all(key.startswith(required) for key in keys):
            return False
        if spec.kind is Kind.WRITE and spec.reveals_value(args):
            return all(key.startswith(self.readable) for key in keys)
        return True


class AccessControl:
    """The users of one file, which is read again at a login after it has changed."""

    def __init__(self, path: Path, time_s: Callable[[], float] = time.monotonic) -> None:
        """Reads the users from `path`. Raises ConfigError."""
        self._path = path
        self._time_s = time_s
        self._checked_at_s = time_s()
        self._file_fingerprint = _fingerprint(path)
        self._users = _read_users(path)
        self.failed_logins = 0
        self.denied = 0
        """The number of commands refused for lack of a login or of a rule."""

    def login(self, name: bytes, password: bytes) -> Permissions | None:
        """Returns the user's permissions; counts a failure and returns None for wrong credentials.

        First reloads the file of users if that is due.
        """
        self._reload_if_due()
        user = self._users.get(name.decode("utf-8", "replace"))
        digest = hashlib.sha256(password).hexdigest()
        password_matches = hmac.compare_digest(
            digest, user.password_sha256 if user is not None else "0" * len(digest)
        )
        if user is None or not password_matches:
            self.failed_logins += 1
            return None
        return Permissions(user)

    def check_command(
        self, user: Permissions | None, spec: CommandSpec, args: list[bytes], unwrap: Unwrap
    ) -> str | None:
        """Returns an error line if `user` may not run the command, and counts the denial; or else None.

        A `user` of None has not logged in, and may run only the commands allowed before login. `unwrap` is
        `Handler.unwrap`.
        """
        if user is None:
            if spec.name in _BEFORE_LOGIN:
                return None
            self.denied += 1
            return NO_AUTH
        unwrapped = (spec, args) if spec.kind is Kind.LOCAL else unwrap(spec, args)
        if isinstance(unwrapped, str) or user.allows(*unwrapped):
            return None
        self.denied += 1
        return NO_PERM

    def _reload_if_due(self) -> None:
        """Reads the users again if the interval has passed and the file has changed.

        If the new file is invalid, logs an error and keeps the old users.
        """
        now_s = self._time_s()
        if now_s < self._checked_at_s + _RELOAD_INTERVAL_S:
            return
        self._checked_at_s = now_s
        fingerprint = _fingerprint(self._path)
        if fingerprint == self._file_fingerprint:
            return
        self._file_fingerprint = fingerprint
        try:
            self._users = _read_users(self._path)
        except ConfigError as error:
            log.error("the users stay as they were: %s", error)


def _fingerprint(path: Path) -> tuple[int, int, int] | None:
    """Returns a file's inode, modification time and size, or None if they cannot be read."""
    try:
        stat = path.stat()
    except OSError:
        return None
    return stat.st_ino, stat.st_mtime_ns, stat.st_size


def _read_users(path: Path) -> dict[str, User]:
    """Returns the users in a JSON file by name. Raises ConfigError if it is unreadable or invalid."""
    try:
        with path.open("rb") as file:
            data = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise ConfigError(f"cannot read the clients' users {path}: {error.strerror}") from error
    if len(data) > MAX_FILE_BYTES:
        raise ConfigError(f"the clients' users {path} are longer than {MAX_FILE_BYTES} bytes")
    try:
        users = msgspec.json.decode(data, type=_File).users
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise ConfigError(f"the clients' users {path} are invalid: {error}") from error
    by_name = {user.name: user for user in users}
    if len(by_name) != len(users):
        raise ConfigError(f"the clients' users {path}: a name occurs twice; name each user once")
    for user in users:
        if not 0 < len(user.name.encode()) <= MAX_USER_BYTES:
            raise ConfigError(
                f"the clients' users {path}: the name {user.name[:32]!r} has {len(user.name.encode())} bytes;"
                f" a name has 1 to {MAX_USER_BYTES}"
            )
        if len(user.password_sha256) != 64 or not set(user.password_sha256) <= set("0123456789abcdef"):
            raise ConfigError(
                f"the clients' users {path}: passwordSha256 of {user.name!r} is not 64 lower-case hex digits"
                " (printf %s PASSWORD | sha256sum)"
            )
    return by_name
