"""A load's mix and keys change while it runs, and its history stays checkable."""

import random
from collections import Counter

import pytest

from faultlab.contract.load import Keys, LoadConfig, Mix
from faultlab.contract.member import PeerAddress
from faultlab.history.events import Event
from faultlab.load.distributions import DISTRIBUTIONS
from faultlab.load.main import find_config_problem
from faultlab.load.mixture import WorkloadMix
from faultlab.load.worker_settings import Traffic
from faultlab.load.workloads.contract import Invocation

COUNTERS = Mix(read=10, write=0, incr=90)
HOT = Keys(distribution="hotspot", hot_writes=0.9, first_hot_key=7)


def draw(mixture: WorkloadMix, count: int = 300) -> list[Invocation]:
    return [mixture.draw() for _ in range(count)]


def test_the_hot_key_moves_and_keys_keep_the_names_that_they_had_at_the_start() -> None:
    mixture = WorkloadMix(Mix(), Keys(), seed=1, worker=0, prefix="p-")
    mixture.change(Traffic(COUNTERS, HOT, Keys(), "p-"))
    drawn = draw(mixture)
    assert {operation.f for operation in drawn} == {"read", "incr"}
    assert Counter(operation.key for operation in drawn).most_common(1)[0][0] == "p-c7"


def test_a_worker_with_a_newer_configuration_takes_the_names_of_its_master() -> None:
    mixture = WorkloadMix(COUNTERS, HOT, seed=1, worker=3, prefix="newer-")
    mixture.change(Traffic(COUNTERS, HOT, Keys(), "p-"))
    assert Counter(operation.key for operation in draw(mixture)).most_common(1)[0][0] == "p-c7"


def test_a_phase_without_writes_reads_the_keys_that_were_written_before() -> None:
    mixture = WorkloadMix(COUNTERS, Keys(), seed=1, worker=0)
    mixture.change(Traffic(Mix(read=1, write=0), Keys(), Keys(), ""))
    assert {(operation.f, operation.type) for operation in draw(mixture)} == {("read", "counter")}


def test_a_new_mix_does_not_restart_a_sequence_of_keys() -> None:
    keys = Keys(count=1000, distribution="sequential")
    mixture = WorkloadMix(Mix(read=0), keys, seed=1, worker=0)
    draw(mixture, 5)
    mixture.change(Traffic(Mix(read=0, write=1), keys, keys, ""))
    assert mixture.draw().key == "k000005"


@pytest.mark.parametrize("seed", range(10))
def test_values_stay_unique_types_stay_apart_and_the_final_read_covers_every_phase(seed: int) -> None:
    generator = random.Random(seed)

    def choose_phase() -> tuple[Mix, Keys]:
        weights = {f: generator.choice((0, 5)) for f in ("write", "append", "incr", "txn")}
        return Mix(read=1, **weights), Keys(generator.randint(1, 40), generator.choice(list(DISTRIBUTIONS)))

    mix, first_keys = choose_phase()
    mixture = WorkloadMix(mix, first_keys, seed=seed, worker=0, prefix="p-")
    drawn = draw(mixture)
    for _ in range(5):
        mixture.change(Traffic(*choose_phase(), first_keys, "p-"))
        drawn += draw(mixture)
    values = [operation.value for operation in drawn if operation.f in ("write", "append")]
    assert len({value.rstrip(",") for value in values}) == len(values)
    assert len({(operation.key, operation.type) for operation in drawn}) == len({op.key for op in drawn})
    assert mixture.has_unbounded_keys
    history = [Event(0, "invoke", operation.f, operation.key, operation.value, 0) for operation in drawn]
    final = {(read.key, read.type) for read in mixture.list_final_reads_for(history)}
    assert final == {(operation.key, operation.type) for operation in drawn if not operation.reads_only}


def test_a_load_does_not_start_if_its_store_lacks_an_operation_of_a_later_phase() -> None:
    members = (PeerAddress("a", "a"),)
    assert find_config_problem(LoadConfig("l", members, speaks="etcd", planned_mixes=(Mix(),))) is None
    problem = find_config_problem(LoadConfig("l", members, speaks="etcd", planned_mixes=(Mix(), COUNTERS)))
    assert "etcd has no incr" in str(problem)
