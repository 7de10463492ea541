"""Turns a lesson's `[simulated]` table into a `Run`, with the real simulator and the real protocols.

The table's `system` names a module of `systems/`, whose function `run(table, seed)` does the work. Most of
them read the table as an `Experiment` and subclass `Stage`. All of this runs in a browser too.
"""

import importlib
import pkgutil
from collections.abc import Mapping
from typing import Any

import msgspec

from faultlab.course.run import Run, Value

from . import systems
from .experiment import ExperimentError

__all__ = ["ExperimentError", "run_experiment"]


def run_experiment(table: Mapping[str, Any], seed: int, settings: Mapping[str, Value] | None = None) -> Run:
    """Runs an experiment; the same table and seed give the same run. Raises ExperimentError.

    `settings` are the values of the lesson's settings, which the caller has already applied to `table`.
    """
    known = sorted(module.name for module in pkgutil.iter_modules(systems.__path__))
    name = table.get("system")
    if name not in known:
        raise ExperimentError(f"there is no system {name!r} to simulate; choose from {', '.join(known)}")
    run: Run = importlib.import_module(f"{systems.__name__}.{name}").run(table, seed)
    return msgspec.structs.replace(run, settings=dict(settings or {}), seed=seed)
