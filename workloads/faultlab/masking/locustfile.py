"""Masks the secrets in a load's files. The load's pod and the operator find the same ones this way."""

import csv
import io
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import PurePosixPath
from typing import Final

from faultlab.contract.locustfile.settings import CONFIG_FILES, BadSettings, read_settings
from faultlab.contract.locustfile.variables import INDEX_VARIABLE
from faultlab.contract.own_client import LOCK_FIELD
from faultlab.masking.credentials import contains_credential, has_credential_name
from faultlab.masking.masker import PLACEHOLDER, Masker, Syntax
from faultlab.masking.secret_literals import find_secret_literals

SYSTEM_SECRETS: Final = "FAULTLAB_SYSTEM_SECRETS"
"""A variable in `locustfile.env`: the secrets of the scenario's systems as a JSON list. The load masks them
too, because a response may repeat one."""
ENDPOINTS: Final = "FAULTLAB_SECRET_ENDPOINTS"
"""A variable in `locustfile.env`: the endpoints that the scenario's expectations name, unmasked, as a JSON
list. The load records them under the names that the stored manifest has.
"""
LOCUST_SETTINGS: Final = frozenset(
    {"tags", "exclude-tags", "user-classes", "config-users", "equal-weights", "loglevel", "profile", "otel"}
)
"""Locust's own settings that apply to a load. None is a secret."""
HOW_TO_SUPPLY: Final = (
    "Give a value with --set FIELD=VALUE, which takes the field's whole value, or replace "
    f"{PLACEHOLDER} in the manifest. Give the load's code, files and locust.conf with "
    "--locustfile FILE. The load can also take a variable, a setting or the index's URL from a Secret with "
    "the label faultlab.dev/load=enabled: use --secret NAME, or load.locustfile.secrets"
)
_MAX_FIELDS_NAMED: Final = 200
_MAX_FILES_NAMED: Final = 20
_FILE_FIELD_PREFIXES: Final = (
    "load.locustfile.files.",
    "load.locustfile.packedFiles.",
    "load.client.files.",
    "load.client.packedFiles.",
)

_ARGUMENT: Final = re.compile(r"add_argument\((?:(?!add_argument\(|\)\r?\n).){0,2000}", re.S)
_IS_SECRET: Final = re.compile(r"""\bis_secret["']?\s*+[:=]\s*+(?!False)""")
_OPTION: Final = re.compile(r"""(?:["'](?=--)|env_var\s?=\s?["'])([\w-]+)["']""")
_DEFAULT: Final = re.compile(r"""(default\s?=\s?(["']))(.*?)(\2)""")
_ONE_WORD: Final = re.compile(r"\s*+\S{1,8192}+\s*+")
_COMMENTS: Final = re.compile(r"\ufeff?(?:#.*+\n|\r?\n){0,100}")
_HEADINGS: Final = re.compile(r"\ufeff?#? ?[\w-]++(?:[,;\t|][\w-]++){1,100}\r?")
_CHUNK: Final = re.compile(r".{1,262144}+[^\n]{0,262144}+", re.S)
"""Splits a text into chunks: one search holds Python's global lock, and the operator has leases to renew
meanwhile.
"""


def describe_placeholders(fields: Sequence[str]) -> str:
    """Says that these fields of a manifest lack their secrets, and how to supply them; empty for none."""
    if not fields:
        return ""
    # One option supplies all files, but each other field needs its own.
    files = [field for field in fields if field.startswith(_FILE_FIELD_PREFIXES)]
    others = [field for field in fields if not field.startswith(_FILE_FIELD_PREFIXES)]
    lists = (
        _format_fields(others, _MAX_FIELDS_NAMED, "fields"),
        _format_fields(files, _MAX_FILES_NAMED, "of the load's files"),
    )
    named = ", ".join(filter(None, lists))
    advice = HOW_TO_SUPPLY
    if any(field.startswith("load.client.") for field in fields):
        advice = advice.replace("code, files and locust.conf", "code and files").replace(
            "locustfile", "client"
        )
    if any(f".{LOCK_FIELD}." in field for field in fields):
        advice = "Give the lock's code and files with --client FILE, and its variables with --set"
    return f"the manifest has {PLACEHOLDER} in place of a secret, in {named}. {advice}"


def _format_fields(fields: Sequence[str], limit: int, noun: str) -> str:
    """Joins the first `limit` fields with commas, and adds "and N more `noun`" for the rest."""
    return ", ".join(fields[:limit]) + (
        f" and {len(fields) - limit:,} more {noun}" if len(fields) > limit else ""
    )


def find_variable_for(field: str) -> str | None:
    """Returns the variable by which a Secret can supply this field of a scenario; None if it cannot."""
    if not field.startswith(("load.locustfile.", "load.client.")):
        return None
    section, _, name = field.split(".", 2)[2].partition(".")
    if section == "settings":
        return f"LOCUST_{name.lstrip('-').upper().replace('-', '_')}"
    return {"env": name, "indexUrl": INDEX_VARIABLE}.get(section)


def find_secret_options(sources: Iterable[str]) -> set[str] | None:
    """Returns the options and variables that this Python code declares with `is_secret=True`.

    Returns None if the code computes such a name, which only running it would reveal.
    """
    names: set[str] = set()
    for source in sources:
        if "is_secret" not in source:
            continue
        declared = [_OPTION.findall(call) for call in _ARGUMENT.findall(source) if _IS_SECRET.search(call)]
        if not all(declared) or len(declared) < len(_IS_SECRET.findall(source)):
            return None
        names.update(*declared)
    return names


def mask_source(masker: Masker, source: str) -> str:
    """Returns Python code without its secrets, which include the defaults of secret options."""

    def mask_default(call: re.Match[str]) -> str:
        if not any(map(masker.is_secret, _OPTION.findall(call[0]))):
            return call[0]
        return _DEFAULT.sub(lambda match: match[1] + masker.hide(match[3]) + match[4], call[0], count=1)

    in_file = masker.for_a_file()
    return _mask_literals(in_file, _mask_in_chunks(in_file, _ARGUMENT.sub(mask_default, source), "python"))


def _mask_literals(masker: Masker, source: str) -> str:
    """Returns Python source with a placeholder for each string that is assigned to a secret's name."""
    body = source.removeprefix("\ufeff")
    spans = find_secret_literals(masker, body)
    if not spans:
        return source
    code = body.encode()
    parts = [source.removesuffix(body)]
    copied_until = 0
    for start, end in spans:
        literal = code[start:end].decode()
        # What is left beside a placeholder is no secret, as in "Bearer __MASKED__".
        if PLACEHOLDER not in literal and masker.accept(literal):
            parts += [code[copied_until:start].decode(), PLACEHOLDER]
            copied_until = end
    return "".join(parts) + code[copied_until:].decode()


def mask_file(masker: Masker, path: str, content: bytes) -> bytes:
    """Returns the file without its secrets. Of a file that is a credential, only the placeholder is left."""
    name = PurePosixPath(path).name.lower()
    is_utf16 = content.startswith((b"\xff\xfe", b"\xfe\xff")) and len(content) % 2 == 0
    # Both ways of decoding keep what they cannot read, so a binary file stays as it is.
    coding = ("utf-16", "surrogatepass") if is_utf16 else ("utf-8", "surrogateescape")
    text = content.decode(*coding)
    if name.endswith(".py"):
        masked = mask_source(masker, text)
    else:
        masked = _mask_data(masker, name, text, content)
        is_credential = has_credential_name(name) or contains_credential(name, content)
        if _ONE_WORD.fullmatch(text) and (is_credential or masker.is_secret(name.partition(".")[0])):
            return masker.for_a_file().hide(text).encode(errors="replace")
        if is_credential:
            return PLACEHOLDER.encode()
    return content if masked == text else masked.encode(*coding)


def _mask_data(masker: Masker, name: str, text: str, content: bytes) -> str:
    """Returns the text of a data or configuration file with its secrets masked, in a table by column too."""
    if name in CONFIG_FILES:
        with suppress(BadSettings):
            for setting, value in read_settings(name, content).items():
                masker.mask_value(setting, value)  # Notes the values as Locust reads them.
    masker = masker.for_a_file()
    is_table = name.endswith((".csv", ".tsv", ".psv"))
    start = _start_of_table(masker, text)
    if is_table or (name.endswith((".txt", ".dat")) and _HEADINGS.fullmatch(text[start:].partition("\n")[0])):
        with suppress(csv.Error):
            text = text[:start] + _mask_columns(masker, text[start:])
    return _mask_in_chunks(masker, text, "text" if is_table else "config")


def _start_of_table(masker: Masker, text: str) -> int:
    """Returns the offset at which a table begins, after its leading comments.

    A comment with a secret's heading, as in `#user,password`, belongs to the table.
    """
    start = 0
    comments = _COMMENTS.match(text)
    if comments:
        for line in comments[0].split("\n")[:-1]:
            if _HEADINGS.fullmatch(line) and any(map(masker.is_secret, re.split(r"[,;\t|]", line))):
                break
            start += len(line) + 1
    return start


def _mask_columns(masker: Masker, table: str) -> str:
    """Returns a CSV table with each column masked whose heading is a secret's name and has no digit.

    The delimiter is guessed from the first line.
    """
    first_line = table.partition("\n")[0]
    delimiter = max(",;\t|", key=first_line.count)
    rows = csv.reader(io.StringIO(table, newline=""), delimiter=delimiter)
    headings = next(rows, [])
    # In a table without headings, the first row may have a value such as `secret1`.
    secret = [masker.is_secret(heading) and not re.search(r"\d", heading) for heading in headings]
    if not any(secret):
        return table
    masked = io.StringIO()
    writer = csv.writer(masked, delimiter=delimiter, lineterminator="\n")
    writer.writerows([headings, *(list(_mask_row(masker, row, secret)) for row in rows)])
    return masked.getvalue()


def _mask_row(masker: Masker, row: list[str], secret: list[bool]) -> Iterator[str]:
    """Yields a row's cells, with a placeholder in the columns that `secret` marks."""
    for column, cell in enumerate(row):
        yield masker.hide(cell) if column < len(secret) and secret[column] else cell


def _mask_in_chunks(masker: Masker, text: str, syntax: Syntax) -> str:
    """Masks the secrets in a long text, one chunk at a time."""
    return "".join(masker.mask(chunk[0], syntax) for chunk in _CHUNK.finditer(text))
