"""Turns a lesson's `[simulated]` table into a `Run`, with the real simulator and the real protocols.

Two questions are kept apart: how a system is handled, and what happens to it.

- An *adapter* (`adapters/`) is one system. It builds the simulation, submits a command, describes a message
  and shows a member, with panels from `mechanisms/`. The sandbox uses the same adapters.
- The `Engine` plays a lesson on an adapter. It follows the frames between members, takes the snapshot for a
  step, and returns the `Run`. It has one subclass for each format of the table:

| | timed | scripted |
|---|---|---|
| format | `experiment.py` | `scripts/script.py` |
| engine | `Stage` | `ScriptStage` |
| clients and faults | act at fixed times, and may overlap | act one after the other |
| a client's messages | cross the network, and meet its faults | always reach the member |
| steps | are added by the system's own `Stage` | follow from the script's actions |

The table's `system` names a module of `systems/`. Its function `run(table, seed)` plays the `Stage` that
narrates that system, or for `store` a `ScriptStage`. All of this runs in a browser too.
"""

import importlib
import pkgutil
from collections.abc import Mapping
from typing import Any

import msgspec

from faultlab_course.run import Run, Value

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
