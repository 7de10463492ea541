"""A member may end on a disk error only if the simulator injected one into that process."""

import errno

import pytest

from faultlab.sim.streams import RandomStreams
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import Options


def test_an_earlier_fault_does_not_excuse_an_error_of_the_next_process() -> None:
    simulation = RaftSimulation(RandomStreams(1), Options(members=3))
    machine = simulation.machines["m0"]
    simulation.start("m0")
    machine.files.write_fails = 1
    with pytest.raises(OSError, match="Input/output") as injected:
        machine.files.check_write("log")

    simulation.on_process_error(machine.process, injected.value)
    assert simulation.observer.violation is None

    simulation.start("m0")
    simulation.on_process_error(machine.process, OSError(errno.EBADF, "Bad file descriptor"))
    assert "Bad file descriptor" in simulation.observer.violation
