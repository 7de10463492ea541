"""The directory's leader reports the hash ring, so that the page needs no past events to draw it."""

from itertools import chain

import pytest

from faultlab.contract.sharding import Partitioning
from faultlab.systems.sharding.status import build_status

from tests.unit.workloads.systems.sharding.router.shard_world import World


@pytest.mark.slow
def test_only_the_leader_reports_the_ring_and_its_ranges_leave_no_gap():
    world = World(shards=4, partitioning=Partitioning("consistentHash"))

    def list_reports():
        return [
            shows for name, node in world.nodes.items() if (shows := build_status(node, "t", name, "").shows)
        ]

    def count_ranges():
        return sum(len(ranges) for report in list_reports() for ranges in report["picture"]["ring"].values())

    world.wait(lambda: count_ranges() == len(world.nodes["n0"].maps.current.regions), 10)
    (report,) = list_reports()
    starts, ends = zip(*sorted(chain(*report["picture"]["ring"].values())), strict=True)
    assert (*starts, None) == ("", *ends)
