"""Looks up a system's simulation, and imports it on demand."""

from importlib import import_module

from faultlab.sim.spec import SimulationSpec
from faultlab.systems import SIMULATED


def simulation_of(system: str) -> SimulationSpec:
    """Imports and returns a system's simulation.

    Raises KeyError if the table `SIMULATED` lacks the system.
    """
    found: SimulationSpec = import_module(f"faultlab.systems.{SIMULATED[system]}.simulation").SIMULATION
    return found
