"""Masks what a program prints: a line of its log, the body of a response, or an error's message.

Programs print data in their language's notation, and escape it again for HTML, JSON or a URL. `Masker.mask`
does not search these notations, because source code looks the same.
"""

import html
import re
from collections.abc import Iterator
from itertools import accumulate
from typing import Final
from urllib.parse import unquote

from faultlab.masking.command_passwords import find_in_arguments
from faultlab.masking.masker import Masker, Span, can_be_secret, replace_spans

_NAME: Final = r"(?P<name>[\w.-]{1,128}+)"
_STRING: Final = r"""b?(?P<quote>\\{0,7}["'])(?P<value>.{0,4096}?)(?<!\\)(?P=quote)"""
_PAIRS: Final = (
    # Login(user=ann, password=abc)
    (rf"(?:\(|, ){_NAME}=", r"""(?P<value>[^\s"',)]++)"""),
    # {'password': ['abc']}, JSON inside a string, and Go's {"Cookie":[]string{"abc"}}
    (rf"""["']{_NAME}\\*+["']: ?(?:\[\]string\{{|\[)?""", _STRING),
    # ('Authorization', 'Basic abc')
    (rf"""\(b?["']{_NAME}["'], ?""", _STRING),
    # Cookie: a=b; c=d and X-Api-Key: abc12345, but not a word of a sentence
    (rf"(?<![\w.-]){_NAME}: ", r"""(?P<value>[\w.-]++=[^\n"']++|(?=[^\s"',]{0,256}\d)[\w.+/=-]{8,}+)"""),
    # Ruby and PHP: {"password"=>"abc"} and {:password => "abc"}; Rust: password: Some("abc")
    (rf"""(?<![\w.-]){_NAME}(?:\\*+["']?\]? ?=>\s*+(?:string\(\d+\) |\[)?|: Some\()""", _STRING),
    # PHP: [password] => abc
    (rf"\[{_NAME}\] => (?!Array\b)", r"(?P<value>\S(?:(?!\s+\[[\w.-]+\] =>|\\n).){0,4096})"),
    # C#: Login { User = ann, Password = abc }
    (rf"[{{,] {_NAME} = ", r"""(?P<value>[^\s"',]++)"""),
)
_GO_PAIRS: Final = (
    # map[Authorization:[Bearer abc]]
    (rf"(?<=[{{\[ ]){_NAME}:\[", r"(?P<value>[^\]\n]{1,4096}+)"),
    # {User:ann Password:abc}, but not the address in {Err:dial auth:80: refused}
    (
        rf"(?<=[{{\[ ]){_NAME}:(?!\d+[:/]|<nil>|map\[|//)",
        r"""(?P<value>[^\s"'\[\]{}&](?:[^\s"]*[^\s"\]},])?)""",
    ),
)
_GO_DATA: Final = re.compile(r"map\[|\{[\w.-]++:")
_PRINTED_LIST: Final = re.compile(r"\['([^\[\]]*)'\]")
_ESCAPE: Final = re.compile(r"(&(?:quot|apos|amp|lt|gt|#\d\d|#x[23]\w);|\\/|(?:\\u00|%)[2-7][\dA-Fa-f])")


def mask_printed(masker: Masker, text: str) -> str:
    """Returns the text without the secrets that `masker` finds, and without those in printed data."""
    spans = list(_find_secrets(masker, text))
    if len(parts := _ESCAPE.split(text)) > 1:
        # Escapes are at the odd indexes, and each stands for one character.
        decoded = "".join(_decode(part) if index % 2 else part for index, part in enumerate(parts))
        if found := list(_find_secrets(masker, decoded)):
            widths: list[int] = []
            for index, part in enumerate(parts):
                widths += [len(part)] if index % 2 else [1] * len(part)
            offsets = [0, *accumulate(widths)]
            spans += [(offsets[start], offsets[end]) for start, end in found]
    return replace_spans(text, spans, None)


def _decode(escape: str) -> str:
    """Returns the one character that an escape of HTML, JSON or a URL stands for."""
    if escape.startswith("&"):
        return html.unescape(escape)[:1] or " "
    return "/" if escape == "\\/" else unquote(f"%{escape[-2:]}")


def _find_secrets(masker: Masker, text: str) -> Iterator[Span]:
    """Yields the spans of the masker's secrets, of printed fields with a secret's name, and of the passwords
    in a command as Python's `subprocess` prints it.
    """
    yield from masker.find_secrets(text)
    for command in _PRINTED_LIST.finditer(text):
        words = command[1].split("', '")
        starts = list(accumulate((len(word) + len("', '") for word in words), initial=command.start(1)))
        for index, offset in find_in_arguments(words).items():
            yield starts[index] + offset, starts[index] + len(words[index])
    if not masker.may_name_a_secret(text):
        return
    for names, values in (*_PAIRS, *_GO_PAIRS) if _GO_DATA.search(text) else _PAIRS:
        searched_until = 0
        for field in re.finditer(names, text):
            if field.end() < searched_until or not masker.is_secret(field["name"]):
                continue
            if match := re.compile(values).match(text, field.end()):
                searched_until = match.end()
                if masker.is_secret_value(field["name"], match["value"]) and can_be_secret(match["value"]):
                    yield match.span("value")
