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
    """What is wrong or not recounted in lesson, blame, damage, figures, story and parts."""
    parts = [f"{part['name']}: {part['happened']}" for part in verdict["parts"]]
    lesson = verdict.get("lesson") or {}
    run = Run(directory, lesson.get("blamed", ()))
    cause = re.split(r"(?<=\.) (?=[A-Z])", lesson.get("cause", ""))
    top = [lesson.get("happened", ""), *cause, *lesson.get("remarks", ())]
    headline = [sentence for sentence in verdict["headline"] if sentence != lesson.get("cause")]
    damage = [check["damage"]["clause"] for check in verdict["checks"] if check.get("damage")]
    damage += [check.get("held", "") for check in verdict["checks"]]
    sentences = dict.fromkeys([*top, *damage, *headline, *verdict["story"], *parts])
    wrong = [
        problem for sentence in sentences for problem in problems(run, without_quotations(run, sentence))
    ]
    figures = {each["name"]: each for check in verdict["checks"] for each in check.get("figures", ())}
    figures |= {each["name"]: each for each in lesson.get("figures", ())}
    wrong += [problem for each in figures.values() for problem in figure_problems(run, each)]
    return [*wrong, *blame_problems(run, verdict), *table_problems(run, verdict)]
