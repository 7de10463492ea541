"""Turns a raw log into masked lines. This is slow, so it runs in a thread and only on what is kept."""

import re
from collections.abc import Callable, Iterable
from functools import cache
from typing import Final

from faultlab.contract.spreadsheets import CONTROL_CHARACTERS
from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.masker import PLACEHOLDER
from faultlab.masking.printed import mask_printed
from faultlab.masking.runs import RunMasker
from faultlab_operator.core.cache import Object
from faultlab_operator.runs.diagnostics import LogLine
from faultlab_operator.scenario.diagnostics.log_buffer import MAX_LINE_BYTES, RawLog, parse_timestamp

MAX_LINE_CHARS: Final = 4000
_COLOR: Final = re.compile(r"\x1b\[[0-9;]*m")
_KEY_LINE: Final = re.compile(r"\s*+(?=.*[A-Z])[A-Za-z0-9+/=]{16,76}\s*")


def build_mask(
    secrets: ManifestSecrets, pods: Iterable[Object], values: Iterable[str]
) -> Callable[[str], str]:
    """Returns a function that masks the secrets of the Scenario and of the pods, and Secrets' `values`."""
    masker = RunMasker(secrets, list(pods), values=values, masks_plain_words=True)

    @cache
    def mask(text: str) -> str:
        return CONTROL_CHARACTERS.sub("\ufffd", mask_printed(masker, text))

    return mask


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
