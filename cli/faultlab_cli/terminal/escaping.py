"""Keeps users' text from acting on the terminal or CI page that shows it."""

import re
from typing import Final

CONTROL: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
"""Control characters except tab and newline, characters that reorder text, and lone surrogates."""


def escape_controls(text: str) -> str:
    r"""Returns the text with each control character spelled out, such as `\x1b`."""
    return CONTROL.sub(lambda match: match[0].encode("unicode_escape").decode(), text)


def escape_to_one_line(text: str) -> str:
    """Returns the text with control characters, tabs and newlines spelled out, as for a table cell."""
    return escape_controls(text).replace("\n", r"\n").replace("\t", r"\t")


def escape_json(encoded: str) -> str:
    """Returns equivalent JSON without the control characters that encoders leave in strings."""
    return CONTROL.sub(lambda match: f"\\u{ord(match[0]):04x}", encoded)
