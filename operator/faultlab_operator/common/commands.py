"""Reads from a container's command and arguments which programs it starts, also inside `sh -c`. Pure.

This is no shell: it finds the first word of each simple command, and does not look into script files.
"""

import re
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

_SEPARATOR: Final = re.compile(r"[;|\n]|(?<![<>])&")
_BEFORE_A_PROGRAM: Final = re.compile(
    r"if|then|elif|else|fi|while|until|do|done|!|exec|env|tini|dumb-init|(ba|da|a)?sh|docker-entrypoint\.sh|-.*"
)
_SERVER_PROGRAMS: Final = re.compile(
    r"(redis|redis-stack|valkey|rabbitmq|nats)-server|memcached|postgres|etcd|mysqld|mariadbd|mongod|cassandra"
)
_TAKES_A_USER: Final = ("gosu", "su-exec")


class Command(NamedTuple):
    program: str
    """Without its directory."""
    arguments: tuple[str, ...]
    """The program's name, without its directory."""


def _runs_its_image(container: Mapping[str, Any]) -> bool:
    """Returns whether the container starts its image's own program, at most with options or a config file."""
    first = str(next(iter(container.get("args") or ()), "-"))
    return not container.get("command") and (first.startswith("-") or first.endswith(".conf"))


def parse_commands(container: Mapping[str, Any]) -> list[Command]:
    """Returns the commands in the container's command and args; empty if it runs its image's program."""
    if _runs_its_image(container):
        return []
    text = " ".join(map(str, [*(container.get("command") or ()), *(container.get("args") or ())]))
    parts = _SEPARATOR.split(text.replace("\\\n", " "))
    return [command for part in parts if (command := _parse_command(part))]


def starts_a_server(container: Mapping[str, Any]) -> bool:
    """Returns whether a container with a store's image starts the server, and not a client or a Sentinel.

    Returns False for a script file, even though the script may start a server.
    """
    return _runs_its_image(container) or any(
        _SERVER_PROGRAMS.fullmatch(command.program) and not is_sentinel(command)
        for command in parse_commands(container)
    )


def is_sentinel(command: Command) -> bool:
    """Returns whether the command starts a Redis or Valkey Sentinel, by its program or `--sentinel`."""
    return command.program in ("redis-sentinel", "valkey-sentinel") or "--sentinel" in command.arguments


def _parse_command(text: str) -> Command | None:
    """Parses a simple command, skipping keywords, variables and wrappers. Returns None if nothing is left."""
    words = (word.strip("\"'(){}") for word in text.split())
    for word in words:
        program = word.rpartition("/")[2]
        if word.startswith("#"):
            break
        if program in _TAKES_A_USER:
            next(words, None)
        elif program and "=" not in word and not _BEFORE_A_PROGRAM.fullmatch(program):
            return Command(program, tuple(words))
    return None
