"""Locust's settings: how its configuration files are read, and which settings the lab keeps for itself.

Locust's own parser is unusable: importing it patches the process, and a command line on macOS has no Locust.

The lab's settings are removed instead of overridden, because no argument undoes `master = true`.
"""

import json
import re
import tomllib
from collections.abc import Iterable
from typing import Final

CONFIG_FILES: Final = ("locust.conf", "pyproject.toml")
"""What Locust reads in its working directory. The later one wins."""
MAX_CONFIG_BYTES: Final = 1024**2
HOST_VARIABLE: Final = "LOCUST_HOST"

_WITH_A_VARIABLE: Final = (
    "locustfile", "host", "users", "spawn-rate", "run-time", "stop-timeout", "exit-code-on-error",
    "headless", "headful", "autostart", "autoquit", "legacy-ui", "build-path", "tls-cert", "tls-key",
    "web-host", "web-host-display-name", "web-port", "web-auth", "web-login", "web-base-path",
    "web-allowed-hosts",
    "processes", "master-bind-host", "master-bind-port", "expect-workers", "expect-workers-max-wait",
    "csv", "csv-full-history", "html", "print-stats", "only-summary", "reset-stats",
    "logfile", "skip-log-setup",
)  # fmt: skip
LAB_VARIABLES: Final = {
    **{f"LOCUST_{name.upper().replace('-', '_')}": name for name in _WITH_A_VARIABLE},
    "LOCUST_MODE_MASTER": "master",
    "LOCUST_MODE_WORKER": "worker",
    "LOCUST_MASTER_NODE_HOST": "master-host",
    "LOCUST_MASTER_NODE_PORT": "master-port",
    "LOCUST_USERCLASS_PICKER": "class-picker",
}
"""The environment variables of LAB_SETTINGS."""
LAB_SETTINGS: Final = frozenset({
    *LAB_VARIABLES.values(), "config", "help", "version", "list", "show-task-ratio", "show-task-ratio-json",
    "json", "json-file", "enable-rebalancing", "slave", "expect-slaves",
})  # fmt: skip
"""The settings that the lab controls: where the load goes, how long it runs, in which processes, and where it
reports.
"""

_INSTEAD: Final = {
    "host": "the load goes to the system's Service",
    "users": "the manifest's users apply",
    "spawn-rate": "all users start at once",
    "processes": "the manifest's workers apply",
}
_LINE: Final = re.compile(
    r"(?P<name>[^:=;#\s]+)\s*"
    r"""(?:(?P<sign>[:=]|\s(?!\s*[;#]))\s*(?P<quote>['"]?)(?P<value>.+?)?(?P=quote))?"""
    r"\s*(?:\s[;#].*)?"
)
"""ConfigArgParse's syntax: `name = value`, `name: value`, `--name value`, or a flag's name alone."""


class BadSettings(ValueError):
    """A configuration file of Locust cannot be read. The message names the file."""


def read_settings(file_name: str, content: bytes) -> dict[str, str]:
    """Returns the settings of a locust.conf, or of a TOML file's [tool.locust]. Raises BadSettings.

    A list is returned as text in brackets, as in locust.conf.
    """
    if len(content) > MAX_CONFIG_BYTES:
        raise BadSettings(f"{file_name} is larger than {MAX_CONFIG_BYTES // 1024**2} MiB")
    # Stored loads have files from Windows, with comments in the code page that Locust reads there.
    text = content.decode(json.detect_encoding(content), errors="replace")
    settings = _parse_toml(file_name, text) if file_name.endswith(".toml") else _parse_conf(file_name, text)
    for name, value in settings.items():
        if "\ufffd" in name + value or "\0" in name + value:
            raise BadSettings(f"{file_name}: the setting {name!r} is not UTF-8: save the file as UTF-8")
    return {name.removeprefix("--"): value for name, value in settings.items()}


def _parse_conf(file_name: str, text: str) -> dict[str, str]:
    """Returns the settings in `NAME = VALUE` lines; a bare name is "true". Raises BadSettings."""
    settings: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if not line or line.startswith(("#", ";", "[", "---")):
            continue
        match = _LINE.fullmatch(line)
        if match is None:
            raise BadSettings(f"{file_name}, line {number}: write NAME = VALUE")
        settings[match["name"]] = match["value"] or ("" if match["sign"] else "true")
    return settings


def _parse_toml(file_name: str, text: str) -> dict[str, str]:
    """Returns the settings in `[tool.locust]` as strings, with lists as JSON. Raises BadSettings."""
    if "locust" not in text:
        return {}  # Whatever else may be wrong with a project's file is not the load's concern.
    try:
        tools = tomllib.loads(text).get("tool")
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise BadSettings(f"{file_name} is not valid TOML: {error}") from error
    section = tools.get("locust", {}) if isinstance(tools, dict) else {}
    if not isinstance(section, dict):
        raise BadSettings(f"{file_name}: tool.locust must be a table: write [tool.locust]")
    return {
        name: json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, list) else str(value)
        for name, value in section.items()
    }


def describe_ignored_settings(names: Iterable[str]) -> str:
    """Says that these settings and variables have no effect, and what applies instead."""
    phrases: list[str] = []
    for name in names:
        instead = _INSTEAD.get(LAB_VARIABLES.get(name, name))
        phrases.append(f"{name} ({instead})" if instead else name)
    return f"the lab controls these Locust settings and ignores yours: {', '.join(phrases)}"
