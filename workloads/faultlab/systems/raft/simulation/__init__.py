"""Deterministic simulation of a Raft cluster under faults. Each run is determined by one seed.

It hosts the real `RaftNode` with virtual time, links and files. Simulating only the core would miss the bugs
in group commit, forwarding, snapshots and sessions, and whole processes are neither deterministic nor quick.
"""

from faultlab.sim.action import Action
from faultlab.sim.outcome import SimulationOutcome
from faultlab.sim.spec import SimulationSpec
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.raft.rules import RULES
from faultlab.systems.raft.simulation.checks.marks import MARKS

from .case import RaftCase, draw_case
from .options import Options
from .run import draw_options_and_plan, run_seed, simulate

SIMULATION = SimulationSpec("raft", run_seed, draw_case, RaftCase, MARKS, RULES)

__all__ = [
    "MARKS",
    "SIMULATION",
    "Action",
    "Options",
    "SimulationOutcome",
    "Trace",
    "TraceEvent",
    "draw_options_and_plan",
    "run_seed",
    "simulate",
]
