"""Computes the numbers in a run's sentences a second time, from its history and events alone.

Nothing here imports the lab, so that a mistake in its code is not repeated. Numbers are compared as they are
printed, without tolerance. Every module of this package may register rules: see `rules.rule`.
"""

import pkgutil
import re
from importlib import import_module
from pathlib import Path

from .audits import without_quotations
from .blame import blame_problems
from .files import Json, Run
from .locks import table_problems
from .rules import figure_problems, problems

for _module in pkgutil.iter_modules(__path__):
    import_module(f"{__name__}.{_module.name}")


def discrepancies(directory: Path, verdict: Json) -> list[str]:
    """Returns what is wrong or not recounted in the verdict's summary, blame, damage, figures, story and
    parts.
    """
    parts = [f"{part['name']}: {part['happened']}" for part in verdict["parts"]]
    verdict_summary = verdict.get("lesson") or {}
    run = Run(directory, verdict_summary.get("blamed", ()))
    cause = re.split(r"(?<=\.) (?=[A-Z])", verdict_summary.get("cause", ""))
    top = [verdict_summary.get("happened", ""), *cause, *verdict_summary.get("remarks", ())]
    headline = [sentence for sentence in verdict["headline"] if sentence != verdict_summary.get("cause")]
    damage = [check["damage"]["clause"] for check in verdict["checks"] if check.get("damage")]
    damage += [check.get("held", "") for check in verdict["checks"]]
    wrong: list[str] = []
    for sentence in dict.fromkeys([*top, *damage, *headline, *verdict["story"], *parts]):
        wrong += problems(run, without_quotations(run, sentence))

    stated_figures: dict[str, Json] = {}
    for section in (*verdict["checks"], verdict_summary):
        stated_figures |= {figure["name"]: figure for figure in section.get("figures", ())}
    for figure in stated_figures.values():
        wrong += figure_problems(run, figure)
    return [*wrong, *blame_problems(run, verdict), *table_problems(run, verdict)]
