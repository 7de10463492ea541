"""Turns a raw log into masked lines. This is slow, so it runs in a thread and only on what is kept."""

import base64
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache
from typing import Final

from faultlab.command_passwords import find_in_arguments
from faultlab.masking import PLACEHOLDER, Masker, SecretFinder, split_secret
from faultlab_operator.common.containers import list_containers
from faultlab_operator.common.masking import ManifestSecrets
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.runs.diagnostics import LogLine
from faultlab_operator.scenario.diagnostics.log_buffer import MAX_LINE_BYTES, RawLog, parse_timestamp

MAX_LINE_CHARS: Final = 4000
_COLOR: Final = re.compile(r"\x1b\[[0-9;]*m")
_CONTROL: Final = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
_NAME: Final = r"(?P<name>[\w.-]{1,128}+)"
_STRING: Final = r"""b?(?P<quote>\\{0,7}["'])(?P<value>.{0,4096}?)(?<!\\)(?P=quote)"""
_PRINTED_FIELDS: Final = (
    # Login(user=ann, password=abc)
    (re.compile(rf"(?:\(|, ){_NAME}="), re.compile(r"""(?P<value>[^\s"',)]++)""")),
    # {'password': ['abc']}, and JSON inside a string
    (re.compile(rf"""["']{_NAME}\\*+["']: ?\[?"""), re.compile(_STRING)),
    # ('Authorization', 'Basic abc')
    (re.compile(rf"""\(b?["']{_NAME}["'], ?"""), re.compile(_STRING)),
    # Cookie: a=b; c=d and X-Api-Key: abc12345, but not a word of a sentence
    (
        re.compile(rf"(?<![\w.-]){_NAME}: "),
        re.compile(r"""(?P<value>[\w.-]++=[^\n"']++|(?=[^\s"',]{0,256}\d)[\w.+/=-]{8,}+)"""),
    ),
)
"""Patterns of a name and of its value in printed data. The masker skips them, since code looks the same."""
_PRINTED_LIST: Final = re.compile(r"\['([^\[\]]*)'\]")
_KEY_LINE: Final = re.compile(r"\s*+(?=.*[A-Z])[A-Za-z0-9+/=]{16,76}\s*")


async def fetch_load_secrets(kube: KubeClient, load_pod: Object) -> list[str]:
    """Returns the values that the load takes from Secrets, since a server may log them. Raises KubeError."""
    keys: dict[str, list[str]] = {}
    for container in list_containers(load_pod):
        for variable in container.get("env") or ():
            if reference := (variable.get("valueFrom") or {}).get("secretKeyRef"):
                keys.setdefault(reference["name"], []).append(reference["key"])
    values: list[str] = []
    for name, secret_keys in keys.items():
        with suppress(NotFound):
            data = (await kube.get("Secret", load_pod["metadata"]["namespace"], name)).get("data") or {}
            values += [base64.b64decode(data.get(key) or "").decode(errors="replace") for key in secret_keys]
    return values


def build_mask(
    secrets: ManifestSecrets, pods: Iterable[Object], load_secrets: Iterable[str]
) -> Callable[[str], str]:
    """Returns a function that masks the secrets of the Scenario, of the pods' specs and of the load."""
    finder = SecretFinder()
    for value in load_secrets:
        for part in split_secret(value):
            finder.hide(part)
    in_pods = ManifestSecrets([pod.get("spec") for pod in pods])
    # A password that is also a public name, such as `postgres`, is masked only in its own field.
    private = [value for value in in_pods.values if in_pods.masker.mask(value) != value]
    masker = secrets.extend_masker([*finder.values, *private])

    @cache
    def mask(text: str) -> str:
        masked = _mask_printed_fields(masker.mask(text), masker)
        return _CONTROL.sub("\ufffd", _PRINTED_LIST.sub(_mask_command, masked))

    return mask


def _mask_printed_fields(text: str, masker: Masker) -> str:
    """Returns the text with the values of printed fields hidden, where their names suggest a secret."""
    if not masker.may_name_a_secret(text):
        return text
    for name_pattern, value_pattern in _PRINTED_FIELDS:
        # Backwards, so that a replacement does not move the remaining matches.
        for field in reversed(list(name_pattern.finditer(text))):
            match = value_pattern.match(text, field.end()) if masker.is_secret(field["name"]) else None
            if match and masker.is_secret_value(field["name"], match["value"]):
                start, end = match.span("value")
                text = text[:start] + masker.hide(match["value"]) + text[end:]
    return text


def _mask_command(printed_list: re.Match[str]) -> str:
    """Masks the passwords in a command as Python's `subprocess` prints it."""
    words = printed_list[1].split("', '")
    for index, offset in find_in_arguments(words).items():
        words[index] = words[index][:offset] + PLACEHOLDER
    return "['" + "', '".join(words) + "']"


def mask_lines(log: RawLog, mask: Callable[[str], str]) -> tuple[LogLine, ...]:
    """Returns the log's lines decoded, masked and then truncated, without color codes or private keys.

    Lines without a timestamp are dropped.
    """
    lines: list[LogLine] = []
    may_be_key = False
    for block in log.blocks:
        # The first line of a private key may be among those that were cut.
        may_be_key |= block.cut_before
        for index, raw in enumerate(block.data.split(b"\n")[:-1]):
            if (time_ns := parse_timestamp(raw)) is None:
                continue
            # A colour code between a name and its value would hide the secret from the masker.
            text = _COLOR.sub("", raw.partition(b" ")[2].decode(errors="replace")).rstrip("\r")
            if may_be_key and _KEY_LINE.fullmatch(text):
                text = PLACEHOLDER
            else:
                may_be_key = "PRIVATE KEY-----" in text and "-----END" not in text
                text = mask(text)
            truncated = len(text) > MAX_LINE_CHARS or len(raw) >= MAX_LINE_BYTES
            lines.append(LogLine(time_ns, text[:MAX_LINE_CHARS], truncated, block.cut_before and index == 0))
    return tuple(lines)
