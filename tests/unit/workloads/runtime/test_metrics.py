"""Histograms of members: what is measured, and how it is shown."""

import asyncio
import time
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families
from redis.asyncio import Redis

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.runtime.disk import DiskThread
from faultlab.runtime.durations import DurationHistogram
from faultlab.runtime.metrics import render
from faultlab.systems.raft.member import RaftMember

from tests.support.polling import until
from tests.unit.workloads.load.stores import free_ports


def read_samples(text: bytes) -> dict[str, float]:
    families = text_string_to_metric_families(text.decode())
    values: dict[str, float] = {}
    for family in families:
        for sample in family.samples:
            labels = "".join(f" {value}" for value in sample.labels.values())
            values[sample.name.removeprefix("faultlab_") + labels] = sample.value
    return values


def test_buckets_hold_all_that_took_no_longer_and_parts_are_added_up() -> None:
    one, other = DurationHistogram(), DurationHistogram()
    for seconds in (0.0001, 0.0002, 99.0):
        one.observe(seconds)
    other.observe(0.0002)

    found = read_samples(render({}, {}, {}, {"job_seconds": ("Jobs.", "", {"": [one, other]})}))

    assert found["job_seconds_bucket 0.0001"] == 1
    assert found["job_seconds_bucket 0.00025"] == 3
    assert found["job_seconds_bucket 10.0"] == 3
    assert found["job_seconds_bucket +Inf"] == found["job_seconds_count"] == 4
    assert found["job_seconds_sum"] == 99.0005


async def test_the_disk_measures_its_jobs() -> None:
    disk, done = DiskThread(), asyncio.Event()
    disk.run(lambda: time.sleep(0.011), done.set)
    await until(done.is_set)
    assert sum(disk.durations.counts) == 1
    assert disk.durations.sum_s >= 0.011
    assert disk.close(5)


async def test_of_a_client_that_writes_and_reads_by_turns_both_are_timed(tmp_path: Path) -> None:
    ports = free_ports(3)
    address = PeerAddress("a", "127.0.0.1", *ports)
    member = RaftMember(
        RaftConfig("c", (address,), str(tmp_path), "new", election_timeout_ms=100), "a", "127.0.0.1"
    )
    await member.start()
    try:
        await until(member.not_ready, holds=lambda reason: reason is None)
        async with Redis(port=ports[0], socket_timeout=10, single_connection_client=True) as client:
            for number in range(17):
                await client.set("key", number)
                await client.get("key")
            found = read_samples(await member.metrics())
    finally:
        await member.stop()
    assert found["client_request_seconds_count write"] == 1
    assert found["client_request_seconds_count read"] == 1
    assert found["client_request_seconds_sum write"] > 0
