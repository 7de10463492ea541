"""Writes docs/inconclusive.md, with the message, meaning and fix of each doubt (`make generate`).

The hand-written parts are in reference/prose/inconclusive.md. There, a line `<!-- doubts from NAME -->`
stands for the entries from that doubt up to the next such line's. So a new doubt appears beside those that
it is declared with. A section `### NAME` after the line `<!-- notes -->` adds to that doubt's meaning,
and may replace its fix. The comment `<!-- plain messages: NAME ... -->` lists the doubts whose message needs
no explanation. Their entries leave out the condition, which would only repeat the message.
"""

import re
import string
from pathlib import Path
from typing import Final

from reference.markdown import GENERATED, blocks, prose, text

from faultlab_operator.judge.doubt_registry import DOUBTS
from faultlab_operator.runs.doubt import Doubt

PAGE: Final = Path(__file__).parents[1] / "docs" / "inconclusive.md"
_GROUP: Final = re.compile(r"<!-- doubts from (\w+) -->")
_PLAIN_MESSAGES: Final = re.compile(r"<!-- plain messages:(.*?)-->", re.S)
_NOTES: Final = "<!-- notes -->"
_MILD_DOUBTS: Final = "<!-- doubts that leave a run valid -->"
_FIX: Final = "**Fix:**"
_FACT: Final = "…"
"""Stands for a name or a figure of the run."""


def build_page() -> str:
    """Returns the page. Raises ValueError if the hand-written parts name a doubt that does not exist."""
    body, _, notes_text = prose("inconclusive").partition(_NOTES)
    notes = dict(re.findall(r"^### (\w+)\n(.*?)(?=^### |\Z)", notes_text, re.M | re.S))
    names = list(DOUBTS)
    first_names = _GROUP.findall(body)
    plain_names = " ".join(_PLAIN_MESSAGES.findall(body)).split()
    body = _PLAIN_MESSAGES.sub("", body)
    if unknown := {*notes, *first_names, *plain_names} - {*names}:
        raise ValueError(f"inconclusive.md names doubts that do not exist: {', '.join(sorted(unknown))}")
    starts = [names.index(name) for name in first_names]
    entries = {}
    for start, end in zip(starts, [*starts[1:], len(names)], strict=True):
        group = [
            _format_entry(DOUBTS[name], notes.get(name, "").strip(), is_plain=name in plain_names)
            for name in names[start:end]
        ]
        entries[names[start]] = blocks(*group)
    body = _GROUP.sub(lambda mark: entries[mark[1]], body)
    links = [f"[{doubt.name}](#{doubt.name.lower()})" for doubt in DOUBTS.values() if not doubt.invalidates]
    return f"{GENERATED}\n{body.replace(_MILD_DOUBTS, ', '.join(links)).strip()}\n"


def _format_entry(doubt: Doubt, note: str, *, is_plain: bool) -> str:
    message = _format_message(doubt)
    condition = "" if is_plain else text(doubt.condition)
    return blocks(
        f"### {doubt.name}",
        f"> {text(message)}" if message != _FACT else "",
        f"{condition} {note}".strip(),
        "" if _FIX in note else f"{_FIX} {text(doubt.remedy[0].upper() + doubt.remedy[1:])}.",
    )


def _format_message(doubt: Doubt) -> str:
    """Returns the verdict's words for the doubt, with an ellipsis for each fact and for the remedy."""
    parts = string.Formatter().parse(doubt.template)
    message = "".join(literal + (_FACT if field else "") for literal, field, _, _ in parts)
    return re.sub(f"{_FACT}(?:[.;]? ?{_FACT})+", _FACT, message)


if __name__ == "__main__":
    PAGE.write_text(build_page(), encoding="utf-8", newline="\n")
