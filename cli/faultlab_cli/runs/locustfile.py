"""`--locustfile FILE` and `--client FILE`: put the user's code into a load, with what it needs."""

import ast
import importlib.util
import os
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from faultlab.contract.locustfile.files import LIMITS, MAX_UNPACKED_BYTES
from faultlab.contract.locustfile.left_behind import REASON_PHRASES
from faultlab.contract.locustfile.settings import describe_ignored_settings
from faultlab.contract.locustfile.variables import FURTHER_FILES_VARIABLE
from faultlab.contract.own_client import CLIENT_WORKLOADS, DEFAULT_FILE
from faultlab.text import format_count
from faultlab_cli.errors import CliError
from faultlab_cli.runs.load_files.bundle import Bundle
from faultlab_cli.runs.load_files.folders import TooManyEntries, match_files
from faultlab_cli.runs.load_files.inventory import encode_left_behind
from faultlab_cli.runs.load_files.search import FileSearch, SearchResult
from faultlab_cli.runs.load_files.settings import LocustSettings, collect_settings
from faultlab_operator.common.formatting import format_bytes
from faultlab_operator.resources.user_code import DEFAULT_KEY, MAX_INLINE_LENGTH

MAX_LISTED: Final = 20
_REPLACED_FIELDS: Final = (
    "inline",
    "configMap",
    "files",
    "packedFiles",
    "leftBehind",
    "path",
    "workingDirectory",
)


def with_locustfile(
    scenario: dict[str, Any],
    *options: Path,
    include: Sequence[str] = (),
    exclude: Sequence[str] = (),
    notify: Callable[[str], object] = lambda _: None,
) -> dict[str, Any]:
    """Returns the scenario with the Locust files that the options name, and the files that those need.

    The locustfile's other fields, such as `env`, are kept and take precedence. `notify` receives the lines
    that say what is sent. Raises CliError for a file that cannot run.
    """
    spec = scenario.get("spec") or {}
    load = spec.get("load")
    if not isinstance(load, dict):
        raise CliError(
            "--locustfile needs a scenario with a load: write spec.load: {system: {kind: ExistingSystem, "
            "name: NAME}}"
        )
    locustfile = {
        key: value
        for key, value in _as_mapping(load.get("locustfile")).items()
        if key not in _REPLACED_FIELDS
    }
    texts_by_file = {
        Path(os.path.realpath(file.parent)) / file.name: read_source(
            file, "--locustfile", "a user class such as `class Visitor(HttpUser)` with a @task"
        )
        for file in _list_locustfiles(options)
    }
    file, *further = texts_by_file
    text = texts_by_file[file]
    if further and not all(path.is_file() for path in texts_by_file):
        raise CliError("--locustfile: several Locust files must be regular files, and no pipes")
    cwd = Path.cwd()
    bundle = Bundle(file, cwd, [*include, *map(str, further)], exclude)
    settings = collect_settings(file, cwd, bundle.is_excluded)
    env = settings.env | _as_mapping(locustfile.get("env"))
    env.pop(FURTHER_FILES_VARIABLE, None)  # A report's manifest has those of its own run.
    if further:
        env[FURTHER_FILES_VARIABLE] = "\n".join(os.path.relpath(path, file.parent) for path in further)
    locustfile.pop("env", None)
    values = settings.merge_with(_as_mapping(locustfile.get("settings")))
    fields: dict[str, Any] = {"inline": text}
    if file.is_file():  # A pipe has no folder, and is empty by now.
        texts = {name: str(value) for name, value in env.items()}
        search = FileSearch(file, cwd, texts, bundle.may_send, [path.parent for path in further])
        found = search.run([*texts.values(), *map(str, values.values())], bundle.included)
        bundle.fill(found)
        if unsent := [path for path in further if path not in bundle.contents]:
            raise CliError(f"--locustfile {bundle.format_path(unsent[0])} is excluded, or may not be sent")
        settings.note_variables(found.variables)
        fields = _build_file_fields(file, text, bundle, found, env)
        if file.name != DEFAULT_KEY and not _hides_module(file, text):
            fields.setdefault("path", file.name)  # Errors and audits name the file.
    fields = {"env": env, "settings": values, **fields}
    for line in _describe_bundle(file, bundle, settings, {*env, *_list_secret_variables(locustfile)}):
        notify(line)
    locustfile |= {name: value for name, value in fields.items() if value}
    return {**scenario, "spec": {**spec, "load": {**load, "locustfile": locustfile}}}


def _list_locustfiles(options: Sequence[Path]) -> Iterator[Path]:
    """Yields the files that Locust would run for these values of its `-f`. Raises CliError."""
    for option in options:
        names = [str(option)] if os.path.exists(option) else str(option).split(",")
        for name in map(str.strip, names):
            if not os.path.isdir(name):
                yield Path(name)
                continue
            try:
                files = sorted(match_files(Path(name).absolute(), ("**", "[!_.]*.py")))
            except TooManyEntries:
                raise CliError(f"--locustfile {name} has too many files: a load may have {LIMITS}") from None
            if not files:
                raise CliError(f"--locustfile {name}: the folder has no Python file")
            yield from files


def with_client(
    scenario: dict[str, Any],
    file: Path,
    *,
    include: Sequence[str] = (),
    exclude: Sequence[str] = (),
    notify: Callable[[str], object] = lambda _: None,
) -> dict[str, Any]:
    """Returns the scenario with this file as its load's client, together with the files that it needs.

    Works like `with_locustfile` but without Locust's settings, and tells `notify` what is sent. Raises
    CliError if the load has no workload or the file is invalid.
    """
    spec = scenario.get("spec") or {}
    load = spec.get("load")
    if not isinstance(load, dict) or not load.get("workload"):
        raise CliError(
            "--client needs a scenario whose load has a workload: write spec.load.workload with one of "
            f"{', '.join(CLIENT_WORKLOADS)}. `faultlab client new WORKLOAD` writes an example"
        )
    if os.path.isdir(file):
        file /= DEFAULT_FILE
    text = read_source(file, "--client", "`class Client` with the workload's methods")
    client = pack_class(file, text, load.get("client"), "load.client", include, exclude, notify)
    return {**scenario, "spec": {**spec, "load": {**load, "client": client}}}


def pack_class(
    file: Path,
    text: str,
    section: Any,
    field: str,
    include: Sequence[str],
    exclude: Sequence[str],
    notify: Callable[[str], object],
) -> dict[str, Any]:
    """Returns the manifest's section of a client or a lock, with this file and those that it needs.

    `field` is the section's path for `--set`. Its other fields, such as `env`, are kept. Raises CliError.
    """
    client = {key: value for key, value in _as_mapping(section).items() if key not in _REPLACED_FIELDS}
    cwd = Path.cwd()
    file = Path(os.path.realpath(file.parent)) / file.name
    bundle = Bundle(file, cwd, include, exclude)
    settings = LocustSettings()
    env = _as_mapping(client.get("env"))
    fields: dict[str, Any] = {"inline": text}
    if file.is_file():
        texts = {name: str(value) for name, value in env.items()}
        found = FileSearch(file, cwd, texts, bundle.may_send).run(list(texts.values()), bundle.included)
        bundle.fill(found)
        settings.note_variables(found.variables)
        fields = _build_file_fields(file, text, bundle, found, env, DEFAULT_FILE)
        del fields["leftBehind"]
        if file.name != DEFAULT_FILE:
            fields.setdefault("path", file.name)  # Errors name the file.
    for line in _describe_bundle(file, bundle, settings, {*env, *_list_secret_variables(client)}, field):
        notify(line)
    return client | {name: value for name, value in fields.items() if value}


def _as_mapping(value: Any) -> dict[str, Any]:
    """Returns the value if it is a dict, or else an empty dict. The API server refuses other values later."""
    return value if isinstance(value, dict) else {}


def read_source(file: Path, option: str, expected_content: str) -> str:
    """Returns the text of a Python file. Raises CliError if it is unreadable, too large, invalid or empty."""
    try:
        with file.open("rb") as stream:
            data = stream.read(MAX_UNPACKED_BYTES + 1)
    except OSError as error:
        raise CliError(f"{option} {file}: {error.strerror}") from error
    if len(data) > MAX_UNPACKED_BYTES:
        raise CliError(f"{file} is too large: a load may have {LIMITS}")
    try:
        text = importlib.util.decode_source(data)
        tree = ast.parse(text)
    except SyntaxError as error:
        line = f", line {error.lineno}" if error.lineno else ""
        raise CliError(f"{file}{line}: SyntaxError: {error.msg}") from error
    except (ValueError, RecursionError, MemoryError) as error:
        raise CliError(f"{file} is not a Python file: {error}") from error
    if not tree.body:
        raise CliError(f"{file} is empty: write {expected_content}")
    return text


def _hides_module(file: Path, text: str) -> bool:
    """Returns whether the file has the name of a standard module, or of one that it imports."""
    modules = set(sys.stdlib_module_names)
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            modules.update(alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            modules.add(node.module.partition(".")[0])
    return file.stem in modules


def _build_file_fields(
    file: Path,
    text: str,
    bundle: Bundle,
    found: SearchResult,
    env: dict[str, Any],
    default_name: str = DEFAULT_KEY,
) -> dict[str, Any]:
    """Returns the load's fields with the files, laid out as on this machine below their deepest common
    folder.
    """
    is_inline = len(text.encode()) <= MAX_INLINE_LENGTH
    if is_inline and len(bundle.contents) == 1:
        return {
            "inline": text,
            "leftBehind": encode_left_behind(bundle, found, file, Path.cwd(), file.parent),
        }
    working_directory = file.parent if found.runs_in_own_folder else Path.cwd()
    folders = [working_directory, *found.traversed_folders, *(path.parent for path in bundle.contents)]
    root = Path(os.path.commonpath([*folders, *found.import_folders]))
    files = bundle.to_files(root, file if is_inline else None)
    fields: dict[str, Any] = {"inline": is_inline and text, "files": files.text, "packedFiles": files.packed}
    fields["leftBehind"] = encode_left_behind(bundle, found, file, Path.cwd(), root)
    if file != root / default_name:
        fields["path"] = str(file.relative_to(root))
    if working_directory != root:
        fields["workingDirectory"] = str(working_directory.relative_to(root))
    if import_folders := [
        folder for folder in found.import_folders if folder not in (file.parent, working_directory)
    ]:
        entries = str(env.get("PYTHONPATH", "")).split(":")
        entries += [os.path.relpath(folder, working_directory) for folder in import_folders]
        fields["env"] = env | {"PYTHONPATH": ":".join(dict.fromkeys(filter(None, entries)))}
    return fields


def _list_secret_variables(locustfile: dict[str, Any]) -> list[str]:
    """Returns the variables that `secrets` names.

    The keys of a whole Secret are known only in the cluster.
    """
    sources = locustfile.get("secrets")
    entries = map(_as_mapping, sources if isinstance(sources, list) else ())
    return [str(entry.get("variable") or entry["key"]) for entry in entries if "key" in entry]


def _describe_bundle(
    file: Path, bundle: Bundle, settings: LocustSettings, supplied: set[str], field: str = "load.locustfile"
) -> Iterator[str]:
    """Yields the lines that say what is sent and what is not.

    `supplied` are the variables that the load gets.
    """
    sent = [bundle.format_path(path) for path in (file, *sorted(bundle.contents.keys() - {file}))]
    size = f" ({format_bytes(sum(map(len, bundle.contents.values())))})" if bundle.contents else ""
    yield f"Sending {format_count(len(sent), 'file')}{size}: {_format_list(sent)}"
    if settings.values or settings.env:
        sources = [*map(bundle.format_path, settings.sources), *(["the shell"] if settings.env else [])]
        yield f"Sending settings from {', '.join(sources)}: {_format_list([*settings.values, *settings.env])}"
    if bundle.not_sent:
        reasons = [
            f"{bundle.format_path(path)} ({REASON_PHRASES[reason]})"
            for path, reason in sorted(bundle.not_sent.items())
        ]
        yield f"Not sent: {_format_list(reasons)}. If the load needs one, name it with --include FILE"
    if variables := [name for name in settings.other_variables if name not in supplied]:
        yield (
            f"Not sent: {_format_list(variables)}. If the load needs one: --set {field}.env.NAME=VALUE"
            + (", or --secret for a token" if field.startswith("load.") else "")
        )
    if settings.set_aside:
        yield f"Note: {describe_ignored_settings(settings.set_aside)}"


def _format_list(names: Sequence[str]) -> str:
    """Joins the first `MAX_LISTED` names with commas, and counts the rest."""
    more = f" and {len(names) - MAX_LISTED:,} more" if len(names) > MAX_LISTED else ""
    return ", ".join(names[:MAX_LISTED]) + more
