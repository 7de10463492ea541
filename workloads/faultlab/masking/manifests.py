"""Masks the secrets in manifests, and finds the placeholders that this leaves. Pure.

Only the fields that hold users' text are searched. Names, kinds, labels and the lab's own settings stay, so a
masked spec is judged like the original.
"""

import copy
import json
import re
import zlib
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from faultlab.contract.locustfile.files import BadFiles, Files, pack
from faultlab.contract.locustfile.settings import CONFIG_FILES, BadSettings, read_settings
from faultlab.contract.own_client import LOCK_FIELD
from faultlab.masking.command_passwords import find_in_arguments
from faultlab.masking.locustfile import (
    LOCUST_SETTINGS,
    describe_placeholders,
    find_secret_options,
    find_variable_for,
    mask_file,
    mask_source,
)
from faultlab.masking.masker import PLACEHOLDER, Masker, PlaceholderNumbering, SecretFinder, can_be_secret

_PROSE_FIELDS: Final = frozenset({"title", "description", "unpreventable", "preventedBy", "endpoint"})
_HARMLESS_FIELDS: Final = _PROSE_FIELDS | {"invocation", "alternatives", "annotations"}
"""Fields that need no real value: they describe a run, or name a request as it is recorded."""
_TEXT_FIELDS: Final = _PROSE_FIELDS | {"set", "path", "body", "patch", "indexUrl", "requirements"}
_NAMED_VALUE_FIELDS: Final = frozenset({"env", "settings", "headers", "annotations"})
"""Mappings from a name that the user chose to its value."""
_HARMLESS_HEADERS: Final = frozenset({
    "accept", "accept-encoding", "accept-language", "allow", "cache-control", "content-encoding",
    "content-language", "content-type", "grpc-retry-pushback-ms", "grpc-timeout", "retry-after", "user-agent",
    "ratelimit-limit", "ratelimit-remaining", "ratelimit-reset",
    "x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset",
})  # fmt: skip
"""Any other header may hold a secret, whatever its name."""
_HEADER_OVERRIDE: Final = re.compile(r"((?:[\w-]+\.)+headers\.([\w-]+)=)(.*)", re.S)
"""A header's value in the form of a `--set` argument."""
_HEADER_OPTION: Final = re.compile(
    r"(?:-H|--header)[ =]?(?P<name>[\w-]+):(?!\d+$) ?(?:(?:Bearer|Basic|Token) )?(?P<value>.+)"
)
"""A header among a program's arguments. Some programs take `-H host:port` instead."""
_LIKE_A_TOKEN: Final = re.compile(r"(?=.*\d)(?=.*[A-Za-z])\S{12,}")
_USER_CODE_FIELDS: Final = ("locustfile", "client", LOCK_FIELD)
"""A client or a lock has the same fields for its files and variables as a Locust file."""
_FILE_FIELDS: Final = ("data", "files")
_OMITTED_FILE: Final = re.compile(rf"{PLACEHOLDER} \d+ bytes, CRC \d+".encode())
_PUBLIC_FIELDS: Final = frozenset({"name", "kind", "image", "speaks"})
_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"


class ManifestSecrets:
    """Finds the secrets in a manifest, or in a fragment of one, and masks them.

    `declared` names the settings that the running load has declared secret; None if it has not reported yet.
    Creating an instance takes seconds if the load has many megabytes of files.
    """

    def __init__(self, document: Any, declared: Collection[str] | None = None) -> None:
        names: set[str] = set()
        for locustfile in find_user_code(document):
            names |= _find_secret_settings(locustfile, declared)
        finder = SecretFinder(names)
        has_no_secrets = _mask_node(finder, document) == document
        self.values = [value for value in finder.values if value]
        self.public = " ".join(_find_public_names(document))
        """The names and images in the document. A password among them is masked only in its own field."""
        self.masker = Masker(self.values, names, self.public)
        """Masks any text that may repeat one of the secrets."""
        self._locustfiles = [
            (locustfile, locustfile if has_no_secrets else _mask_locustfile(self.masker, locustfile))
            for locustfile in find_user_code(document)
        ]

    def mask(self, document: Any) -> Any:
        """Returns a copy of the document without secrets. It is fast if the load is that of the original."""
        return _mask_node(self.masker, document, known=self._locustfiles)


def mask_manifest(document: Any, declared: Collection[str] | None = None) -> Any:
    """Returns a copy of the manifest, or of a fragment of one, without its secrets."""
    return ManifestSecrets(document, declared).mask(document)


def omit_data_files(spec: Any) -> Any:
    """Returns a copy of a masked spec with only the size and checksum of each of its load's data files.

    No pattern can tell which of a table's values are passwords. Code and Locust's settings stay.
    """
    spec = copy.deepcopy(spec)
    for locustfile in find_user_code(spec):
        for path, content in _unpack_files(locustfile).items():
            if not (path.endswith((".py", *CONFIG_FILES)) or _OMITTED_FILE.fullmatch(content)):
                summary = f"{PLACEHOLDER} {len(content)} bytes, CRC {zlib.crc32(content)}"
                if path in (locustfile.get("files") or ()):
                    locustfile["files"][path] = summary
                else:
                    locustfile["packedFiles"][path] = pack(summary.encode())
    return spec


def omit_user_code(spec: Any) -> Any:
    """Returns a copy of a spec in which each section with the user's code has only its name."""
    spec = copy.deepcopy(spec)
    for section in find_user_code(spec):
        for field in section.keys() - {"name"}:
            del section[field]
    return spec


def describe_placeholder_problem(spec: Any, *, from_secrets: Collection[str] | None = None) -> str:
    """Returns why masked values keep a scenario with this spec from running, or "" if they do not.

    A stored manifest has placeholders in place of its secrets. It can run again if the load's Secrets supply
    those fields, which is possible only for the load's variables, settings and package index.

    `from_secrets` names the variables that those Secrets supply, or is None if the caller has not read them.
    """
    fields = list(dict.fromkeys(_find_placeholders(spec, "")))
    if from_secrets is not None:
        return describe_placeholders(
            [field for field in fields if find_variable_for(field) not in from_secrets]
        )
    has_secrets = any(locustfile.get("secrets") for locustfile in find_user_code(spec))
    if has_secrets and all(map(find_variable_for, fields)):
        # The Secrets may supply every field. The operator reads them in its dry run, and checks again.
        return ""
    return describe_placeholders(fields)


def _find_placeholders(node: Any, path: str) -> Iterator[str]:
    """Yields the paths of the fields that contain a placeholder, as `--set` names them."""
    parent, _, last = path.rpartition(".")
    if isinstance(node, str) and PLACEHOLDER in node:
        yield path
    elif isinstance(node, list):
        for index, child in enumerate(node):
            yield from _find_placeholders(child, f"{path}.{index}")
    elif isinstance(node, Mapping) and parent.endswith(".env") and "name" in node:
        yield from _find_placeholders(node.get("value"), f"env.{node['name']}")
    elif isinstance(node, Mapping) and last == "packedFiles":
        contents = _unpack_files({last: node})
        yield from (f"{path}.{name}" for name in contents if PLACEHOLDER.encode() in contents[name])
    elif isinstance(node, Mapping):
        for field, value in node.items():
            if last in (*_NAMED_VALUE_FIELDS, *_FILE_FIELDS) or field not in _HARMLESS_FIELDS:
                yield from _find_placeholders(value, f"{path}.{field}" if path else str(field))


def _mask_node(
    masker: Masker, node: Any, is_text: bool = False, known: Collection[tuple[Any, Any]] = ()
) -> Any:
    """Returns a copy of a JSON value with its secrets masked.

    `is_text` says that the value is inside a field of free text. `known` pairs locustfiles with their masked
    forms, so that they need not be masked again.
    """
    if isinstance(node, str):
        if is_text and (override := _HEADER_OVERRIDE.fullmatch(node)):
            return override[1] + _mask_header(masker, override[2], override[3])
        return masker.mask(node) if is_text or "://" in node else node
    if isinstance(node, list | tuple):
        return [_mask_node(masker, child, is_text, known) for child in node]
    if not isinstance(node, Mapping):
        return node
    result = {}
    for field, value in node.items():
        if field in _USER_CODE_FIELDS and isinstance(value, Mapping):
            masked_before = next((after for before, after in known if before == value), None)
            result[field] = _mask_locustfile(masker, value) if masked_before is None else masked_before
        elif field == "value" and isinstance(value, str) and isinstance(node.get("name"), str):
            result[field] = masker.mask_value(node["name"], value)  # A container's variable, or a header.
        elif field == "expect" and isinstance(value, list):
            result[field] = _mask_expectations(masker, value)
        elif field == "endpointTimeouts" and isinstance(value, list):
            # The load numbers these endpoints after those of the expectations.
            earlier = node["expect"] if isinstance(node.get("expect"), list) else []
            result[field] = _mask_expectations(masker, [*earlier, *value])[len(earlier) :]
        elif field in ("command", "args") and isinstance(value, list):
            result[field] = _mask_arguments(masker, value, _get_entrypoint(node) if field == "args" else [])
        elif field == "headers" and isinstance(value, Mapping):
            result[field] = {name: _mask_header(masker, str(name), text) for name, text in value.items()}
        elif field in _NAMED_VALUE_FIELDS and isinstance(value, Mapping):
            result[field] = {name: _mask_named_value(masker, str(name), text) for name, text in value.items()}
        elif field in _FILE_FIELDS and isinstance(value, Mapping):
            result[field] = {name: _mask_data_entry(masker, str(name), text) for name, text in value.items()}
        else:
            result[field] = _mask_node(masker, value, is_text or field in _TEXT_FIELDS, known)
    return result


def _mask_expectations(masker: Masker, expectations: list[Any]) -> list[Any]:
    """Masks the expectations, and numbers the secrets in their endpoints as the load does in the history."""
    result: list[Any] = _mask_node(masker, expectations)
    numbering = PlaceholderNumbering()
    for before, after in zip(expectations, result, strict=True):
        if isinstance(before, Mapping) and isinstance(before.get("endpoint"), str):
            after["endpoint"] = masker.mask(before["endpoint"], placeholders=numbering.get_placeholder)
    return result


def _get_entrypoint(container: Mapping[str, Any]) -> list[Any]:
    """Returns the words before a container's `args`. Without a command, guesses them from the image."""
    if isinstance(command := container.get("command"), list):
        return command
    return [re.split("[:@]", str(container.get("image")).rpartition("/")[2])[0]]


def _mask_arguments(masker: Masker, arguments: list[Any], entrypoint: list[Any]) -> list[Any]:
    """Masks the passwords, secret options and secret headers in a command line that follows `entrypoint`."""
    words = [str(word) for word in (*entrypoint, *arguments)]
    password_offsets = find_in_arguments(words)
    result = []
    for index, argument in enumerate(arguments, start=len(entrypoint)):
        previous_word = words[index - 1] if index else ""
        header = _HEADER_OPTION.fullmatch(
            f"{previous_word} {argument}" if previous_word in ("-H", "--header") else words[index]
        )
        name, equals, value = str(argument).partition("=")
        if not isinstance(argument, str):
            result.append(argument)
        elif (offset := password_offsets.get(index)) is not None:
            result.append(argument[:offset] + masker.hide(argument[offset:]))
        elif header and masker.is_secret(header["name"]):
            result.append(argument.removesuffix(header["value"]) + masker.hide(header["value"]))
        elif _is_option(previous_word) and masker.is_secret(previous_word) and not argument.startswith("--"):
            result.append(masker.hide(argument))
        elif equals and _is_option(name) and masker.is_secret(name):
            result.append(f"{name}={masker.hide(value)}")
        else:
            result.append(masker.mask_embedded(argument, "script"))
    return result


def _is_option(word: str) -> bool:
    """Returns whether the word is a command-line option without an attached value, such as `--token`."""
    return word.startswith("-") and "=" not in word and len(word.split()) == 1


def _mask_header(masker: Masker, name: str, value: Any) -> Any:
    """Masks an HTTP header's value, unless the header is known to be harmless.

    An ordinary word, such as a tenant's name, is masked only in the header: elsewhere it may name an
    endpoint.
    """
    if not isinstance(value, str):
        return value
    if name.lower() in _HARMLESS_HEADERS or value == "*":
        return masker.mask(value)
    if masker.is_secret(name) or _LIKE_A_TOKEN.fullmatch(value):
        return masker.hide(value)
    masker.mask(value)  # A finder notes the secrets inside it, such as a URL's password.
    return PLACEHOLDER if can_be_secret(value) else value


def _mask_named_value(masker: Masker, name: str, value: Any) -> Any:
    """Masks the secrets in the value of a variable, a setting or an annotation; only strings change.
    kubectl's last-applied annotation is masked as the manifest that it contains.
    """
    if not isinstance(value, str):
        return value
    if name == _LAST_APPLIED:
        with suppress(ValueError, RecursionError):
            return json.dumps(_mask_node(masker, json.loads(value)))
    return masker.mask_value(name, value)


def _mask_data_entry(masker: Masker, name: str, text: Any) -> Any:
    """Masks an entry of a ConfigMap or of a load's files, which is a whole file or a single value."""
    if not isinstance(text, str):
        return text
    if "." not in name and masker.is_secret(name):
        return masker.hide(text)
    return mask_file(masker, name, text.encode(errors="replace")).decode(errors="replace")


def _mask_locustfile(masker: Masker, locustfile: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a copy of the section with secrets masked in its settings, inline code and files.

    A packed file that cannot be unpacked is replaced with the placeholder.
    """
    # Variables and settings come first, since a masker knows only so many values.
    plain = sorted(locustfile.keys() - {"inline", "packedFiles"}, key=lambda field: field == "files")
    result = {**locustfile, **_mask_node(masker, {field: locustfile[field] for field in plain})}
    if isinstance(locustfile.get("inline"), str):
        result["inline"] = mask_source(masker, locustfile["inline"])
    if packed := _keep_string_entries(locustfile.get("packedFiles")):
        contents = _unpack_files({"packedFiles": packed})
        result["packedFiles"] = {}
        for path, text in packed.items():
            # What cannot be unpacked cannot be searched.
            content = mask_file(masker, path, contents[path]) if path in contents else PLACEHOLDER.encode()
            result["packedFiles"][path] = text if content == contents.get(path) else pack(content)
    return result


def _find_secret_settings(locustfile: Mapping[str, Any], declared: Collection[str] | None) -> set[str]:
    """Returns the names of the settings that the Locust file declares with `is_secret=True`.

    If those cannot be determined, returns all settings that are not Locust's own.
    """
    files = _unpack_files(locustfile)
    sources = [content.decode(errors="replace") for path, content in files.items() if path.endswith(".py")]
    in_the_code = find_secret_options([str(locustfile.get("inline") or ""), *sources])
    if declared is not None or (in_the_code is not None and not locustfile.get("configMap")):
        return {*(in_the_code or ()), *(declared or ())}
    names = {*_keep_string_entries(locustfile.get("settings"))}
    names |= {name for name in _keep_string_entries(locustfile.get("env")) if name.startswith("LOCUST_")}
    for path, content in files.items():
        if path.endswith(CONFIG_FILES):
            with suppress(BadSettings):
                names.update(read_settings(path, content))
    locust_settings_matcher = Masker(names=LOCUST_SETTINGS)
    return {name for name in names if not locust_settings_matcher.is_secret(name)} | (in_the_code or set())


def _unpack_files(locustfile: Mapping[str, Any]) -> dict[str, bytes]:
    """Returns the contents of a locustfile's files by path, up to the first file that is broken."""
    contents: dict[str, bytes] = {}
    with suppress(BadFiles, UnicodeError):
        contents.update(
            Files(
                _keep_string_entries(locustfile.get("files")),
                _keep_string_entries(locustfile.get("packedFiles")),
            ).iter_unpacked()
        )
    return contents


def _keep_string_entries(mapping: Any) -> dict[str, str]:
    """Returns the entries whose name and value are strings.

    The command line also masks unvalidated manifests.
    """
    items = mapping.items() if isinstance(mapping, Mapping) else ()
    return {name: value for name, value in items if isinstance(name, str) and isinstance(value, str)}


def _walk_fields(node: Any) -> Iterator[tuple[str, Any]]:
    """Yields (name, value) for the fields at all depths."""
    if isinstance(node, Mapping):
        yield from node.items()
        node = list(node.values())
    if isinstance(node, list | tuple):
        for child in node:
            yield from _walk_fields(child)


def find_user_code(document: Any) -> list[Any]:
    """Returns the sections with the user's code, at any depth of the document."""
    return [
        value
        for field, value in _walk_fields(document)
        if field in _USER_CODE_FIELDS and isinstance(value, Mapping)
    ]


def _find_public_names(document: Any) -> Iterator[str]:
    """Yields the values of the fields that are never secret, such as `name` and `image`, at any depth."""
    return (
        value for field, value in _walk_fields(document) if field in _PUBLIC_FIELDS and isinstance(value, str)
    )
