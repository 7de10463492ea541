"""Keeps users' text from acting on the terminal or CI page that shows it."""

import re
from typing import Final

CONTROL: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
"""Control characters except tab and newline, characters that reorder text, and lone surrogates."""


def escape_controls(text: str) -> str:
    r"""The text with each control character spelled out, such as `\x1b`."""
    return CONTROL.sub(lambda found: found[0].encode("unicode_escape").decode(), text)


def single_line(text: str) -> str:
    """Like `escape_controls`, and also spells out tabs and newlines: for a table cell."""
    return escape_controls(text).replace("\n", r"\n").replace("\t", r"\t")


def escape_json(encoded: str) -> str:
    """Equivalent JSON without the control characters that encoders leave in strings."""
    return CONTROL.sub(lambda found: f"\\u{ord(found[0]):04x}", encoded)
