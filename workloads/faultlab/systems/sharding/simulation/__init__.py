"""Deterministic simulation of a sharded store that moves ranges under faults."""

from faultlab.sim.spec import SimulationSpec
from faultlab.systems.sharding.store.rules import RULES

from .case import ShardsCase, draw_case, run_seed
from .marks import MARKS

SIMULATION = SimulationSpec("shards", run_seed, draw_case, ShardsCase, MARKS, RULES)
