"""Commands that the server answers itself, without the state machine: PING, HELLO, AUTH, INFO and so on."""

from collections.abc import Callable
from fnmatch import fnmatchcase
from typing import Protocol

from faultlab.runtime.resp.acl import DEFAULT_USER, WRONG_PASS, AccessControl
from faultlab.runtime.resp.client_state import ClientState
from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Handler, Kind
from faultlab.runtime.resp.transaction import NESTED, Transaction

_MAX_NAME_BYTES = 256
MAX_FAILED_LOGINS = 8
"""A connection is closed after this many failed logins."""


class ServerInfo(Protocol):
    """The part of the server that local commands read."""

    handler: Handler
    access: AccessControl | None
    software: str
    version: str
    max_connections: int

    def info(self) -> dict[str, dict[str, object]]:
        """Returns the sections of INFO that do not depend on the system."""


def run_local(client: ClientState, server: ServerInfo, spec: CommandSpec, args: list[bytes]) -> Result:
    """Answers one of LOCAL_COMMANDS, whose arity was checked."""
    return _HANDLERS[spec.name](client, server, args)


def _ping(_state: ClientState, _server: ServerInfo, args: list[bytes]) -> Result:
    """Answers PING with PONG, or with its argument if it has one."""
    if len(args) > 2:
        return error_line("ERR wrong number of arguments for 'ping' command")
    return args[1] if len(args) == 2 else "+PONG"


def _echo(_state: ClientState, _server: ServerInfo, args: list[bytes]) -> Result:
    """Answers ECHO with its argument."""
    return args[1]


def _quit(client: ClientState, _server: ServerInfo, _args: list[bytes]) -> Result:
    """Answers QUIT, and marks the client's connection for closing."""
    client.quitting = True
    return "+OK"


def _reset(client: ClientState, _server: ServerInfo, _args: list[bytes]) -> Result:
    """Answers RESET, and resets the state of the client's connection."""
    client.reset()
    return "+RESET"


def _multi(client: ClientState, _server: ServerInfo, _args: list[bytes]) -> Result:
    """Answers MULTI by opening a transaction, or with an error if one is open already."""
    if client.transaction is not None:
        return NESTED
    client.transaction = Transaction()
    return "+OK"


def _abort(client: ClientState, _server: ServerInfo, _args: list[bytes]) -> Result:
    """Handles EXEC for a system without transactions: discards the transaction, and returns an error."""
    if client.transaction is None:
        return error_line("ERR EXEC without MULTI")
    client.transaction = None
    return error_line("EXECABORT Transaction discarded: this store has no transactions; nothing happened")


def _discard(client: ClientState, _server: ServerInfo, _args: list[bytes]) -> Result:
    """Answers DISCARD by dropping the open transaction and the watches, or with an error if none."""
    if client.transaction is None:
        return error_line("ERR DISCARD without MULTI")
    client.transaction = None
    client.watches = []
    return "+OK"


def _unwatch(client: ClientState, _server: ServerInfo, _args: list[bytes]) -> Result:
    """Answers UNWATCH by dropping all of the client's watches."""
    client.watches = []
    return "+OK"


def _select(_state: ClientState, _server: ServerInfo, args: list[bytes]) -> Result:
    """Answers SELECT with OK for database 0, and with an error for any other."""
    return "+OK" if args[1] == b"0" else error_line("ERR DB index is out of range: there is only database 0")


def _log_in(client: ClientState, server: ServerInfo, name: bytes, password: bytes) -> Result:
    """Logs the client in; returns None on success, otherwise an error.

    Without access control, only the default user is accepted, with any password. After `MAX_FAILED_LOGINS`
    failures, the connection is marked to be closed.
    """
    if server.access is None:
        if name == DEFAULT_USER.encode():
            return None
    elif (user := server.access.login(name, password)) is not None:
        client.user = user
        return None
    client.failed_logins += 1
    client.quitting = client.failed_logins >= MAX_FAILED_LOGINS
    return WRONG_PASS


def _auth(client: ClientState, server: ServerInfo, args: list[bytes]) -> Result:
    """Answers AUTH by logging in as the named user, or as the default user if none is named."""
    if len(args) > 3:
        return error_line("ERR syntax error")
    if len(args) == 2 and server.access is None:
        return error_line(
            "ERR AUTH <password> called without any password configured for the default user."
            " Are you sure your configuration is correct?"
        )
    name = args[1] if len(args) == 3 else DEFAULT_USER.encode()
    problem = _log_in(client, server, name, args[-1])
    return "+OK" if problem is None else problem


def _acl(client: ClientState, _server: ServerInfo, args: list[bytes]) -> Result:
    """Answers ACL WHOAMI with the client's user name, and any other subcommand with an error."""
    if args[1].upper() == b"WHOAMI" and len(args) == 2:
        return (client.user.name if client.user is not None else DEFAULT_USER).encode()
    return error_line("ERR ACL knows WHOAMI; users and their rules are in the member's file")


def _hello(client: ClientState, server: ServerInfo, args: list[bytes]) -> Result:
    """Answers HELLO with the server's details, after applying the protocol version, login and name."""
    resp3 = client.resp3
    name = client.name
    login: tuple[bytes, bytes] | None = None
    if len(args) > 1:
        if args[1] not in (b"2", b"3"):
            return error_line("NOPROTO unsupported protocol version; this member speaks 2 and 3")
        resp3 = args[1] == b"3"
        index = 2
        while index < len(args):
            option = args[index].upper()
            if option == b"AUTH" and index + 2 < len(args):
                login = args[index + 1], args[index + 2]
                index += 3
            elif option == b"SETNAME" and index + 1 < len(args):
                name = args[index + 1]
                index += 2
            else:
                option_text = option[:32].decode("utf-8", "replace")
                return error_line(
                    f"ERR Syntax error in HELLO option '{option_text}';"
                    " AUTH USER PASSWORD and SETNAME NAME are known"
                )
    if (problem := _check_name(name)) is not None:
        return problem
    if login is not None:
        login_error = _log_in(client, server, *login)
        if login_error is not None:
            return login_error
    elif server.access is not None and client.user is None:
        return _HELLO_NO_AUTH
    client.resp3 = resp3
    client.name = name
    return {
        "server": server.software.encode(),
        "version": server.version.encode(),
        "proto": 3 if resp3 else 2,
        "id": client.id,
        "mode": b"standalone",
        "role": b"master",
        "modules": [],
    }


_HELLO_NO_AUTH = error_line(
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto>"
    " AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version"
    " at the same time"
)


def _check_name(name: bytes) -> str | None:
    """Returns an error line if a client's name is too long or has unprintable characters, or else None."""
    if len(name) > _MAX_NAME_BYTES or any(byte < 33 or byte > 126 for byte in name):
        return error_line(
            f"ERR names are at most {_MAX_NAME_BYTES} printable ASCII characters without spaces"
        )
    return None


def _client(client: ClientState, _server: ServerInfo, args: list[bytes]) -> Result:
    """Runs a subcommand of CLIENT, or returns an error that lists the known subcommands."""
    subcommand = args[1].upper()
    run = _CLIENT_SUBCOMMANDS.get((subcommand, len(args)))
    if run is not None:
        return run(client, args)
    known = sorted({name.decode() for name, _ in _CLIENT_SUBCOMMANDS})
    subcommand_text = subcommand[:32].decode("utf-8", "replace")
    return error_line(
        f"ERR unknown subcommand or wrong number of arguments for 'CLIENT {subcommand_text}';"
        f" known here: {', '.join(known)}"
    )


def _client_setname(client: ClientState, args: list[bytes]) -> Result:
    """Answers CLIENT SETNAME by naming the connection, or with an error if the name is invalid."""
    if (problem := _check_name(args[2])) is not None:
        return problem
    client.name = args[2]
    return "+OK"


def _client_setinfo(client: ClientState, args: list[bytes]) -> Result:
    """Answers CLIENT SETINFO by storing the name or version of the client's library."""
    if (problem := _check_name(args[3])) is not None:
        return problem
    attribute = args[2].upper()
    if attribute == b"LIB-NAME":
        client.library = args[3]
    elif attribute == b"LIB-VER":
        client.library_version = args[3]
    else:
        return error_line("ERR CLIENT SETINFO knows LIB-NAME and LIB-VER")
    return "+OK"


def _client_meta(client: ClientState, args: list[bytes]) -> Result:
    """Answers CLIENT META ON or OFF, which sets whether replies name their member and term.

    The load records the term in its history. A failover is thus timed by one clock, without members' events.
    """
    switch = args[2].upper()
    if switch not in (b"ON", b"OFF"):
        return error_line("ERR CLIENT META is ON or OFF")
    client.meta = switch == b"ON"
    return "+OK"


def _client_hint(_state: ClientState, args: list[bytes]) -> Result:
    """Accepts NO-EVICT and NO-TOUCH without effect, because nothing is ever evicted here."""
    if args[2].upper() not in (b"ON", b"OFF"):
        return error_line("ERR syntax error: ON or OFF is expected")
    return "+OK"


_CLIENT_SUBCOMMANDS: dict[tuple[bytes, int], Callable[[ClientState, list[bytes]], Result]] = {
    (b"ID", 2): lambda client, _args: client.id,
    (b"GETNAME", 2): lambda client, _args: client.name or None,
    (b"INFO", 2): lambda client, _args: client.describe().encode(),
    (b"SETNAME", 3): _client_setname,
    (b"META", 3): _client_meta,
    (b"NO-EVICT", 3): _client_hint,
    (b"NO-TOUCH", 3): _client_hint,
    (b"SETINFO", 4): _client_setinfo,
}
"""The handlers of CLIENT, by subcommand and number of arguments."""


def _command(_state: ClientState, server: ServerInfo, args: list[bytes]) -> Result:
    """Answers COMMAND and its subcommands COUNT, LIST, INFO and DOCS for all known commands."""
    commands = {**LOCAL_COMMANDS, **server.handler.commands}
    if len(args) == 1:
        return [_describe_command(spec) for spec in commands.values()]
    subcommand = args[1].upper()
    names = [arg.decode("latin-1").upper() for arg in args[2:]]
    if subcommand == b"COUNT" and not names:
        return len(commands)
    if subcommand == b"LIST" and not names:
        return [name.lower().encode() for name in commands]
    if subcommand == b"INFO":
        return [_describe_command(commands[name]) if name in commands else None for name in names or commands]
    if subcommand == b"DOCS":
        return {
            name.lower(): {
                "summary": commands[name].summary.encode(),
                "since": b"0.1.0",
                "group": b"faultlab",
            }
            for name in names or commands
            if name in commands
        }
    return error_line("ERR COMMAND knows COUNT, LIST, INFO [NAME ...] and DOCS [NAME ...]")


def _describe_command(spec: CommandSpec) -> Result:
    """Describes one command in the format of Redis 7's COMMAND."""
    flags: list[Result] = [f"+{flag}" for flag in spec.flags]
    categories: list[Result] = [f"+@{flag}" for flag in spec.flags]
    return [
        spec.name.lower().encode(),
        spec.arity,
        flags,
        spec.first_key,
        spec.last_key,
        spec.step,
        categories,
        [],  # tips
        [],  # key specifications
        [],  # subcommands
    ]


def _info(_state: ClientState, server: ServerInfo, args: list[bytes]) -> Result:
    """Answers INFO with the requested sections, or all of them, as `key:value` lines."""
    requested_sections = {arg.decode("latin-1").lower() for arg in args[1:]} - {
        "all",
        "default",
        "everything",
    }
    sections = {**server.info(), **server.handler.info()}
    lines: list[str] = []
    for title, fields in sections.items():
        if not requested_sections or title.lower() in requested_sections:
            lines += [f"# {title}", *(f"{key}:{value}" for key, value in fields.items()), ""]
    return "\r\n".join(lines).encode()


_SETTINGS = {
    "appendonly": b"yes",
    "databases": b"1",
    "maxmemory-policy": b"noeviction",
    "save": b"",
    "timeout": b"0",
}
"""The Redis settings that clients query to learn a store's durability and size."""


def _config(_state: ClientState, server: ServerInfo, args: list[bytes]) -> Result:
    """Answers CONFIG GET with the settings that match the glob patterns. Nothing can be set."""
    if args[1].upper() != b"GET" or len(args) < 3:
        return error_line(
            "ERR CONFIG knows GET NAME ...; what a member runs with is in its configuration file"
        )
    max_bytes = server.handler.info().get("Memory", {}).get("maxmemory", 0)
    settings = {
        **_SETTINGS,
        "maxclients": b"%d" % server.max_connections,
        "maxmemory": str(max_bytes).encode(),
    }
    patterns = [arg.decode("utf-8", "replace").lower() for arg in args[2:]]

    def is_requested(name: str) -> bool:
        return any(fnmatchcase(name, pattern) for pattern in patterns)

    return {name: value for name, value in sorted(settings.items()) if is_requested(name)}


def _build_local_spec(name: str, arity: int, summary: str, *flags: str) -> CommandSpec:
    """Returns the spec of a command that the server answers itself, with the flag `fast`."""
    return CommandSpec(name, arity, Kind.LOCAL, summary, ("fast", *flags))


LOCAL_COMMANDS: dict[str, CommandSpec] = {
    spec.name: spec
    for spec in (
        _build_local_spec("PING", -1, "Answers PONG, or its argument."),
        _build_local_spec("ECHO", 2, "Answers its argument."),
        _build_local_spec(
            "HELLO", -1, "Chooses RESP2 or RESP3, logs in with AUTH, and describes the server.", "no_multi"
        ),
        _build_local_spec("AUTH", -2, "Logs in: [USER] PASSWORD.", "no_multi"),
        _build_local_spec("ACL", -2, "WHOAMI: who has logged in."),
        _build_local_spec(
            "CLIENT", -2, "This connection: its id, name, library, and META ON|OFF (who answered)."
        ),
        _build_local_spec("COMMAND", -1, "The commands that this member knows."),
        _build_local_spec("CONFIG", -2, "GET NAME ...: settings that clients of Redis ask for."),
        _build_local_spec("INFO", -1, "Text about the server, its role and its keys."),
        _build_local_spec("SELECT", 2, "There is only database 0."),
        _build_local_spec("MULTI", 1, "What follows is queued, until EXEC does it all at once."),
        _build_local_spec("EXEC", 1, "Discards the transaction: this store has none."),
        _build_local_spec("DISCARD", 1, "Forgets what was queued since MULTI."),
        _build_local_spec("UNWATCH", 1, "Forgets what WATCH was asked for."),
        _build_local_spec("QUIT", -1, "Closes the connection."),
        _build_local_spec("RESET", 1, "Forgets the connection's settings."),
    )
}

_HANDLERS: dict[str, Callable[[ClientState, ServerInfo, list[bytes]], Result]] = {
    "PING": _ping,
    "ECHO": _echo,
    "HELLO": _hello,
    "AUTH": _auth,
    "ACL": _acl,
    "CLIENT": _client,
    "COMMAND": _command,
    "CONFIG": _config,
    "INFO": _info,
    "SELECT": _select,
    "MULTI": _multi,
    "EXEC": _abort,
    "DISCARD": _discard,
    "UNWATCH": _unwatch,
    "QUIT": _quit,
    "RESET": _reset,
}
