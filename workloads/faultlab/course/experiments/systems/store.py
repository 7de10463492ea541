"""`system = "store"`: a script of requests and faults on a key-value store. See `stores/script.py`."""

from collections.abc import Mapping
from typing import Any

from faultlab.course.experiments.experiment import decode
from faultlab.course.experiments.stores.play import MakeStore, ScriptRunner
from faultlab.course.experiments.stores.script import Experiment
from faultlab.course.run import Run


def run(table: Mapping[str, Any], seed: int) -> Run:
    """Runs a lesson's `[simulated]` table. Raises ExperimentError."""
    experiment = decode(table, Experiment)
    return ScriptRunner(experiment, seed, _import_store(experiment.store)).run()


def _import_store(name: str) -> MakeStore:
    """Imports only the store that is needed, because imports take seconds in a browser."""
    if name == "raft":
        from faultlab.course.experiments.stores.raft import Raft

        return Raft
    if name == "shards":
        from faultlab.course.experiments.stores.shards import Shards

        return Shards
    from faultlab.course.experiments.stores.hosted import Leaderless, MultiLeader

    return Leaderless if name == "leaderless" else MultiLeader
