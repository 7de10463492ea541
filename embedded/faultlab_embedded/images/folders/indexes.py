"""Reads the settings that choose where packages come from: pip's, and those of uv, Poetry, PDM and Pipenv."""

import configparser
import json
import os
import posixpath
import re
import tomllib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Any

from faultlab_embedded.images.folders.files import read_text

Option = tuple[str, str]
"""An option of pip and its value. A flag has the value "", and a requirement has the option ""."""

MAIN = "--index-url"
EXTRA = "--extra-index-url"
LINKS = "--find-links"
NO_INDEX = "--no-index"
TRUSTED = "--trusted-host"
_ALIASES = {"-i": MAIN, "-f": LINKS, "--pypi-url": MAIN, "--default-index": MAIN}
_VARIABLES = {
    "PIP_PYPI_URL": MAIN,
    "PIP_INDEX_URL": MAIN,
    "PIP_EXTRA_INDEX_URL": EXTRA,
    "PIP_FIND_LINKS": LINKS,
    "PIP_NO_INDEX": NO_INDEX,
    "PIP_TRUSTED_HOST": TRUSTED,
}
PIP_VARIABLES = (*_VARIABLES, "PIP_CONFIG_FILE")
_UV_VARIABLES = {
    "UV_INDEX_URL": MAIN,
    "UV_DEFAULT_INDEX": MAIN,
    "UV_EXTRA_INDEX_URL": EXTRA,
    "UV_INDEX": EXTRA,
    "UV_FIND_LINKS": LINKS,
}
_OTHER_VARIABLES = re.compile(
    r"PIPENV_PYPI_MIRROR|PDM_PYPI_(\w+_)?URL|POETRY_(PYPI_MIRROR|REPOSITORIES_\w+)_URL"
)
_PYPI_URL = "https://pypi.org/simple"
PYPI = re.compile(r"https?://pypi\.(?:python\.)?org(?:/simple)?/?(?![^\s\"'])")

_UV_KEYS = ("index.url", "index-url", "extra-index-url", "find-links", "no-index")
_UV_SETTINGS = [*_UV_KEYS, *(f"pip.{key}" for key in _UV_KEYS)]
PROJECT_FILES = {
    "pyproject.toml": [
        *(f"tool.uv.{key}" for key in _UV_SETTINGS),
        *("tool.poetry.source.url", "tool.pdm.source.url", "tool.rye.sources.url"),
    ],
    "uv.toml": _UV_SETTINGS,
    "uv.lock": ["package.source.registry"],
    "poetry.lock": ["package.source"],
    "pdm.lock": ["package.files.url"],
    "pdm.toml": ["pypi.url", "pypi.*.url"],
    "Pipfile": ["source.url"],
    "Pipfile.lock": ["_meta.sources.url"],
}
"""The keys under which each project file names an index, by file name."""


def get_canonical_option(option: str) -> str:
    """Returns the usual name of an option that chooses an index; "" for any other. pip accepts prefixes."""
    if option in _ALIASES:
        return _ALIASES[option]
    names = (MAIN, EXTRA, LINKS, NO_INDEX, TRUSTED)
    return next((name for name in names if len(option) > len("--no-") and name.startswith(option)), "")


def is_remote(address: str) -> bool:
    """Returns whether the address is an http or https URL."""
    return address.lower().startswith(("http://", "https://"))


def build_trusted_host_options(addresses: Iterable[str]) -> list[Option]:
    """Returns the options without which pip would ignore those of the addresses that use plain HTTP."""
    hosts = [re.match(r"http://(?:[^/]*@)?([^/]+)", address) for address in addresses]
    return [(TRUSTED, host[1]) for host in hosts if host]


def is_index_variable(name: str, *, of_any_tool: bool) -> bool:
    """Returns whether the variable gives pip an index; with `of_any_tool`, also uv, Poetry, PDM or Pipenv."""
    if name == "PIP_CONFIG_FILE" or _VARIABLES.get(name) in (MAIN, EXTRA, LINKS):
        return True
    return of_any_tool and (name in _UV_VARIABLES or bool(_OTHER_VARIABLES.fullmatch(name)))


def read_shell_variables() -> dict[str, str]:
    """Returns the values of PIP_VARIABLES in this process, with "" for those that are not set."""
    variables = {name: os.environ.get(name, "") for name in PIP_VARIABLES}
    if variables["PIP_CONFIG_FILE"]:
        variables["PIP_CONFIG_FILE"] = os.path.abspath(variables["PIP_CONFIG_FILE"])
    return variables


def get_user_configuration_path(variables: Mapping[str, str], home: str) -> str:
    """Returns the path of the file that `pip config set` writes."""
    return f"{variables.get('XDG_CONFIG_HOME') or posixpath.join(home, '.config')}/pip/pip.conf"


def list_configuration_paths(
    variables: Mapping[str, str], home: str, prefixes: Sequence[str] = ()
) -> list[str]:
    """Returns the files that pip reads; a later one overrides an earlier one."""
    config_file = variables.get("PIP_CONFIG_FILE")
    if config_file == "/dev/null":
        return []
    shared = (variables.get("XDG_CONFIG_DIRS") or "/etc/xdg").split(":")
    paths = [*(f"{directory}/pip/pip.conf" for directory in shared), "/etc/pip.conf"]
    if not config_file:
        paths += [posixpath.join(home, ".pip/pip.conf"), get_user_configuration_path(variables, home)]
    paths += [f"{prefix}/pip.conf" for prefix in prefixes]
    return [*paths, config_file] if config_file else paths


def parse_configuration(text: str) -> configparser.RawConfigParser:
    """Parses a pip.conf. Raises ValueError, whose message quotes no line, since it may contain a password."""
    parser = configparser.RawConfigParser(strict=False)
    try:
        parser.read_string(text)
    except (configparser.Error, AttributeError) as error:
        raise ValueError("it is not a valid pip.conf") from error
    return parser


def read_pip_options(configurations: Iterable[str], variables: Mapping[str, str]) -> list[Option]:
    """Returns the index options that the texts of pip.conf files and the variables add up to.

    Raises ValueError.
    """
    parsers = [parse_configuration(text) for text in configurations]
    settings: dict[str, str] = {}
    for section in ("global", "download", "wheel", "install"):
        for parser in parsers:
            if parser.has_section(section):
                for key, value in parser.items(section):
                    option = get_canonical_option("--" + key.replace("_", "-").removeprefix("--"))
                    if option and value:
                        settings[option] = value
    settings |= {option: variables[name] for name, option in _VARIABLES.items() if variables.get(name)}
    options: list[Option] = []
    for option, value in settings.items():
        if option != NO_INDEX:
            options += [(option, address) for address in value.split()]
        elif value.lower() in ("1", "y", "yes", "t", "true", "on"):
            options.append((option, ""))
    return options


def read_machine_options(variables: Mapping[str, str]) -> list[Option]:
    """Returns the index options that the user's own settings give pip, if it is run with the variables."""
    variables = {**os.environ, **variables}
    paths = map(Path, list_configuration_paths(variables, os.path.expanduser("~")))
    try:
        return read_pip_options([read_text(path) for path in paths if os.path.isfile(path)], variables)
    except OSError, ValueError:
        return read_pip_options([], variables)  # pip reports a broken file.


def find_unnamed_extra(options: Sequence[Option], named: Sequence[str]) -> str | None:
    """Returns an address that pip would ask besides its main index, unless it is among `named`.

    pip passes over an index that is down or refuses the login, and takes a package of the same name from any
    other. The result has no login and no query.
    """
    if (NO_INDEX, "") in options:
        return None
    main = [_PYPI_URL, *(value for option, value in options if option == MAIN)][-1]
    allowed = {normalize_address(address) for address in (main, *named)}
    for option, value in options:
        if option in (EXTRA, LINKS) and is_remote(value) and normalize_address(value) not in allowed:
            return re.sub(r"(?<=://).*@|\?.*", "", value)
    return None


def read_uv_options(variables: Mapping[str, str]) -> list[Option]:
    """Converts uv's environment variables for package indexes to options of pip, and marks the hosts that use
    plain HTTP as trusted.
    """
    options: list[Option] = []
    for name, option in _UV_VARIABLES.items():
        values = variables.get(name, "").replace(",", " ").split()
        options += [(option, re.sub(r"^[\w-]+=", "", value)) for value in values]  # An index may have a name.
    return [*options, *build_trusted_host_options(value for _, value in options)]


def may_uv_differ(options: Iterable[Option], strategy: str | None) -> bool:
    """Returns whether uv may choose a different index than pip.

    uv takes a package from the first index that has it.
    """
    has_extra = any(option == EXTRA and not PYPI.match(value) for option, value in options)
    return has_extra and strategy != "unsafe-best-match"


def find_in_other_variables(variables: Mapping[str, str]) -> dict[str, str]:
    """Returns the indexes that variables of Poetry, PDM and Pipenv name, each with its variable."""
    return {value: name for name, value in variables.items() if value and _OTHER_VARIABLES.fullmatch(name)}


@lru_cache(maxsize=16)  # A lock file is large, and several commands may use it.
def find_in_project_file(name: str, text: str) -> Sequence[str]:
    """Returns the indexes that one of PROJECT_FILES names. Raises ValueError."""
    parse: Callable[[str], Any] = json.loads if name == "Pipfile.lock" else tomllib.loads
    document = parse(text)
    values: list[Any] = []
    for key in PROJECT_FILES[name]:
        values += iter_values_at(document, key.split("."))
    if name == "poetry.lock":  # The other types are Git, paths and URLs, which an export keeps.
        values = [source.get("url") for source in values if "legacy" in iter_values_at(source, ["type"])]
    if name == "pdm.lock":  # It has the URLs of files, which tell only the host of their index.
        hosts = {"/".join(str(url).split("/")[:3]) for url in values if is_remote(str(url))}
        values = sorted(hosts - {"https://files.pythonhosted.org"})
    return [str(value) for value in values if value]


def find_only_private_index(lock_name: str, text: str) -> str | None:
    """Returns the index of all packages in a uv.lock or poetry.lock, unless it is PyPI. Raises ValueError."""
    addresses = find_in_project_file(lock_name, text)
    # Poetry names no source for a package from PyPI.
    is_complete = lock_name == "uv.lock" or len(addresses) == text.count("[[package]]")
    if is_complete and len(set(addresses)) == 1 and is_remote(addresses[0]) and not PYPI.match(addresses[0]):
        return addresses[0]
    return None


def has_uv_sources(pyproject: str) -> bool:
    """Returns whether a pyproject.toml has `[tool.uv.sources]`. Raises ValueError.

    That table makes uv take a dependency from Git, a path or a specific index.
    """
    return any(iter_values_at(tomllib.loads(pyproject), ["tool", "uv", "sources"]))


def normalize_address(address: str) -> str:
    """Returns an index address without its login and trailing slash, so that spellings compare equal."""
    return re.sub(r"(?<=://)[^/]*@", "", address).rstrip("/")


def is_among(normalized: str, addresses: Iterable[str]) -> bool:
    """Returns whether a normalized address is among `addresses`.

    A bare host matches any index on that host.
    """
    is_host = is_remote(normalized) and normalized.count("/") == 2
    return any(
        address == normalized or (is_host and address.startswith(f"{normalized}/"))
        for address in map(normalize_address, addresses)
    )


def iter_values_at(value: Any, keys: Sequence[str]) -> Iterator[Any]:
    """Yields the values at a path of keys, in which `*` is any key. Lists are searched on the way."""
    if isinstance(value, list):
        for element in value:
            yield from iter_values_at(element, keys)
    elif not keys:
        yield value
    elif isinstance(value, dict):
        for key, child in value.items():
            if keys[0] in ("*", key):
                yield from iter_values_at(child, keys[1:])
