"""The page of doubts."""

from faultlab_operator.judge.doubt_registry import DOUBTS
from faultlab_operator.runs.doubt import Doubt
from reference.markdown import anchor, blocks, code, prose, table, text

_SECTIONS = (
    (
        True,
        "The run does not count",
        "It is a Fail if it proves a safety violation, or if a removed pod got no Ready successor. "
        "Otherwise it is Inconclusive, with one exception under `aborted`.",
    ),
    (False, "The run cannot pass", "It is a Fail if an expectation was not met, and otherwise Inconclusive."),
)


def page() -> str:
    sections = []
    for invalidates, title, meaning in _SECTIONS:
        rows = [_row(doubt) for doubt in DOUBTS.values() if doubt.invalidates == invalidates]
        sections += [f"## {title}", meaning, table(("doubt", "condition", "remedy"), rows)]
    return blocks(prose("doubts"), *sections)


def _row(doubt: Doubt) -> tuple[str, str, str]:
    remedy = f"{doubt.remedy[0].upper()}{doubt.remedy[1:]}."
    return anchor(doubt.name) + code(doubt.name), text(doubt.condition), text(remedy)
