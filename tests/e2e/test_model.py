"""The operator keeps every system running through a seeded sequence of changes and failures.

`python -m tests.e2e.model SYSTEM:SEED` repeats a sequence.
"""

import secrets
from collections.abc import Iterator

import pytest

from tests.e2e.model.steps import draw_sequence
from tests.e2e.model.systems import TABLE
from tests.e2e.model.trial import Trial
from tests.e2e.model.world import World

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.embedded,
    pytest.mark.timeout(900),
    pytest.mark.xdist_group("model"),
]

FIXED_SEEDS = [
    # The operator crashes while three members become five, and again while they become three.
    pytest.param("raft", 37634, marks=pytest.mark.extended),
    # A child is deleted, a container killed, the world restarted, and a pod deleted.
    pytest.param("locks", 184, marks=pytest.mark.extended),
    # The load is killed, the store is created again with a mistyped image, corrected and edited, and its
    # StatefulSet is deleted.
    pytest.param("sharding", 12847, marks=pytest.mark.extended),
    # The broker loses its volume, and then the orders' database.
    pytest.param("shop", 7, marks=pytest.mark.soak),
    # The Secret with the superuser's password is deleted.
    pytest.param("postgres", 10, marks=pytest.mark.soak),
]
FRESH_SEEDS = [(name, number) for name, system in TABLE.items() for number in range(system.soak_seeds)]


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    """A world of its own, since the sequences restart it."""
    world = World(tmp_path_factory.mktemp("model"))
    yield world
    world.down("--purge")


@pytest.mark.parametrize(("name", "seed"), FIXED_SEEDS)
def test_a_system_recovers_from_a_fixed_sequence(world: World, name: str, seed: int) -> None:
    Trial(world, TABLE[name], draw_sequence(TABLE[name], seed)).run()


@pytest.mark.soak
@pytest.mark.parametrize(("name", "number"), FRESH_SEEDS)
def test_a_system_recovers_from_a_fresh_sequence(
    world: World, name: str, number: int, capsys: pytest.CaptureFixture[str]
) -> None:
    seed = secrets.randbelow(10**9)
    command = f"python -m tests.e2e.model {name}:{seed}"
    print(command)
    if number == 0:
        with capsys.disabled():
            print(f"\n{command}")
    Trial(world, TABLE[name], draw_sequence(TABLE[name], seed)).run()
