"""Requests to one of many groups, while the disk that all of them share is busy."""

import pytest

from tests.unit.workloads.systems.sharding.router.shard_world import World

MANY = 10


def busy_store():
    """One group with many writes under way, and what the disk was given and has not done."""
    world, given = World(nodes=1, shards=1), []
    node = world.nodes["n0"]
    [member] = [member for member in node.groups.values() if member.shard]
    node._host.disk.run = lambda job, done: given.append((job, done))
    for number in range(MANY):
        world.send("n0", "SET", f"k{number}", 1)
    world.wait(lambda: given)
    return world, member.node.core, given


@pytest.mark.parametrize("disk_goes_on", [True, False])
def test_they_are_proposed_together_when_the_disk_goes_on_or_time_passes(disk_goes_on):
    world, core, given = busy_store()
    before = core.last_index
    for number in range(3):
        world.send("n0", "SET", f"k{number}", 2)
        while world.loop.due_s == world.loop.now_s:
            world.loop.step()
    assert core.last_index == before
    if disk_goes_on:
        for job, done in given:
            job()
            done()
    world.wait(lambda: core.last_index == before + 3, for_s=0.0 if disk_goes_on else 0.05)
