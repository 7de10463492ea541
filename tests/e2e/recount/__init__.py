"""Computes the numbers in a run's sentences a second time, from its history and events alone.

Nothing here imports the lab, so that a mistake in its code is not repeated. Numbers are compared as they are
printed, without tolerance. Every module of this package may register rules: see `rules.rule`.
"""

import pkgutil
from importlib import import_module
from pathlib import Path

from .files import Json, Run
from .locks import table_problems
from .rules import problems

for _module in pkgutil.iter_modules(__path__):
    import_module(f"{__name__}.{_module.name}")


def discrepancies(directory: Path, verdict: Json) -> list[str]:
    """What is wrong or not recounted in headline, story and parts (each as `NAME: HAPPENED`)."""
    run = Run(directory)
    parts = [f"{part['name']}: {part['happened']}" for part in verdict["parts"]]
    sentences = dict.fromkeys([*verdict["headline"], *verdict["story"], *parts])
    wrong = [problem for sentence in sentences for problem in problems(run, sentence)]
    return [*wrong, *table_problems(run, verdict)]
