"""The effects of network faults on packets, in virtual time."""

import itertools
import random
import statistics
import struct

import pytest

from faultlab.contract import probe_ports
from faultlab_chaos.contract import effects
from faultlab_chaos.contract.traffic import PROBE_PORTS, TEST_PREFIX, Train
from faultlab_chaos.contract.wire import Counter, PodRef
from faultlab_chaos.shaping.messages import Rule
from faultlab_chaos.shaping.pipeline import Filter, Pipeline
from faultlab_chaos.traffic import datagrams
from faultlab_operator.faults.network.effects import Loss

POD = PodRef("lab", "demo-0", "")
GAP_S = 0.001


def packet(number: int) -> bytes:
    """A UDP datagram of 1,000 bits from 10.0.0.1."""
    return struct.pack("!BxH5xB2x4B4xHH4xI", 0x45, 125, 17, 10, 0, 0, 1, 53, 9, number).ljust(125)


def fault(*applied: effects.Effect) -> Filter:
    return Filter(
        Rule("fault", POD, (("10.0.0.1",),), (), applied), {effect.name: Counter() for effect in applied}
    )


def carry(count: int, *faults: Filter, pipeline: Pipeline | None = None) -> list[tuple[int, float]]:
    """Sends a packet every millisecond; returns the numbers and delays (ms) in the order of delivery."""
    pipeline, delivered, now = pipeline or Pipeline(), [], 0.0

    def deliver(data: bytes) -> None:
        number = int.from_bytes(data[28:32])
        delivered.append((number, (now - number * GAP_S) * 1000))

    def clock() -> float:
        return now

    for number in range(count + 1):
        while (due := pipeline.next_due) is not None and (number == count or due <= number * GAP_S):
            now = due
            pipeline.release(clock, 1)
        if number < count:
            now = number * GAP_S
            pipeline.admit(packet(number), now, faults, deliver)
    return delivered


def test_jitter_spreads_delays_evenly_around_the_time() -> None:
    slow = fault(effects.Delay(50, jitter_ms=20))
    delays = [delay for _, delay in carry(2000, slow)]
    assert [min(delays), *statistics.quantiles(delays), max(delays)] == pytest.approx(
        [30, 40, 50, 60, 70], abs=1.5
    )
    assert slow.counters["delay"].seconds * 1000 == pytest.approx(sum(delays))


@pytest.mark.parametrize(
    ("bursts", "run_length"),
    [(None, 1.25), ({"length": 5}, 5), ({"length": 5, "percentInside": "50", "percentOutside": "5"}, 1.55)],
)
def test_loss_has_the_requested_share_and_burst_length(bursts: dict | None, run_length: float) -> None:
    effect = Loss.model_validate({"percent": "20", "bursts": bursts}).effect()
    numbers = [number for number, _ in carry(15_000, fault(effect))]
    runs = [after - before - 1 for before, after in itertools.pairwise(numbers) if after - before > 1]
    assert effect.long_run_chance == pytest.approx(0.2)
    assert sum(runs) == pytest.approx(3000, rel=0.1)
    assert statistics.mean(runs) == pytest.approx(run_length, rel=0.1)


def test_a_saturated_link_keeps_its_rate_and_its_queue_length() -> None:
    narrow = fault(effects.Rate(500_000, queue_ms=500))
    delivered, counter = carry(2000, narrow), narrow.counters["rate"]
    assert len(delivered) == 2000 - counter.hit == pytest.approx(1250, abs=2)
    assert delivered[-1][1] == pytest.approx(500, abs=3)
    assert counter.amount / counter.seconds == pytest.approx(500_000)


def test_reordering_loses_nothing_and_duplication_adds_its_share() -> None:
    numbers = [number for number, _ in carry(2000, fault(effects.Reorder(0.1)))]
    assert numbers != sorted(numbers) == list(range(2000))
    assert len(carry(2000, fault(effects.Duplicate(0.25)))) == pytest.approx(2500, abs=60)


def test_overlapping_delays_add_up() -> None:
    assert carry(1, fault(effects.Delay(30)), fault(effects.Delay(20))) == [(0, pytest.approx(50))]


def test_a_healed_fault_hands_its_packets_to_the_remaining_one() -> None:
    first, second, pipeline, delivered = fault(effects.Delay(9000)), fault(effects.Delay(20)), Pipeline(), []
    pipeline.admit(packet(0), 0, (first, second), delivered.append)
    first.heal()
    pipeline.release_healed(1.0)
    assert (delivered, pipeline.next_due) == ([], 1.02)


def test_packets_beyond_the_memory_bound_are_counted() -> None:
    slow = fault(effects.Delay(1000))
    assert 0 < len(carry(100, slow, pipeline=Pipeline(10_000))) == 100 - slow.counters["delay"].overflow < 100


def test_malformed_packets_pass_without_an_error() -> None:
    chance, pipeline, delivered = random.Random(1), Pipeline(), []
    faults = (fault(effects.Dns(1)), fault(effects.Corrupt(1), effects.Reset(1)))
    for _ in range(3000):
        data = bytearray(packet(0)[:22] + chance.randbytes(100))
        data[9] = chance.choice((6, 17))
        data[chance.randrange(10)] = chance.randrange(256)
        pipeline.admit(bytes(data[: chance.randint(1, 122)]), 0, faults, delivered.append)
    assert len(delivered) >= 3000


def test_a_probe_is_recognized_whichever_bit_is_flipped() -> None:
    sent = datagrams.encode(Train(3, POD, "", 1), 4, 5)
    for bit in range(len(sent) * 8):
        number, arrival = datagrams.decode((int.from_bytes(sent) ^ 1 << bit).to_bytes(len(sent)), 6)
        assert (number, arrival.sequence, arrival.sent_ns, arrival.intact) == (3, 4, 5, False)


def segment(source_port: int, target_port: int) -> bytes:
    return struct.pack("!BxH5xB2x4B4xHH8xB7x", 0x45, 40, 6, 10, 0, 0, 1, source_port, target_port, 0x50)


@pytest.mark.parametrize(
    ("data", "counted"),
    [
        (segment(40_000, 80), 1),
        (segment(PROBE_PORTS[0], 80), 0),
        (segment(80, PROBE_PORTS[-1]), 0),
        (segment(probe_ports.PROBE_PORTS[0], 80), 0),
        (segment(80, probe_ports.PROBE_PORTS[-1]), 0),
        (struct.pack("!BxH5xB2x4B40x", 0x45, 56 + len(TEST_PREFIX), 1, 10, 0, 0, 1) + TEST_PREFIX, 0),
    ],
    ids=[
        "a client's",
        "a probe's handshake",
        "its reply",
        "a load's probe",
        "its answer",
        "ICMP about a late probe",
    ],
)
def test_probes_are_delayed_like_traffic_but_not_counted(data: bytes, counted: int) -> None:
    slow, pipeline = fault(effects.Delay(50)), Pipeline()
    delivered: list[bytes] = []
    pipeline.admit(data, 0, [slow], delivered.append)
    assert (pipeline.next_due, slow.counters["delay"].seen) == (0.05, counted)
    slow.heal()
    pipeline.release_healed(0)
    assert delivered == [data]


def test_a_delayed_packet_skips_a_fault_that_has_healed_meanwhile() -> None:
    lossy = fault(effects.Loss(1))
    pipeline = Pipeline()
    delivered: list[bytes] = []
    pipeline.admit(packet(0), 0, (fault(effects.Delay(20)), lossy), delivered.append)
    lossy.heal()
    pipeline.release(lambda: 1.0, 1)
    assert delivered == [packet(0)]


def test_a_delay_with_a_chance_spares_the_other_packets() -> None:
    delays = [round(delay) for _, delay in carry(1000, fault(effects.Delay(50, chance=0.25)))]
    assert (delays.count(0), delays.count(50)) == pytest.approx((750, 250), abs=50)
