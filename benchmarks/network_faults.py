"""How exact network faults are on a busy link, how soon they are proven, and what they cost the node.

    python benchmarks/network_faults.py --json results/benchmarks/network-faults.json

It moves into namespaces of its own, with a real agent and five pods. All figures on packets are taken by the
receiver, from the kernel's timestamps, and not from the fault's own counters.
"""

import argparse
import asyncio
import json
import os
import random
import socket
import statistics
import struct
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import aiohttp

from faultlab_chaos.contract.traffic import Arrival
from faultlab_chaos.tracing.processes import CpuMeter, read_status
from faultlab_chaos.traffic import datagrams
from faultlab_operator.faults.network import FAULT

from common.arguments import file_argument

sys.path.append(str(Path(__file__).parents[1]))
from faultlab.percentiles import percentile

from tests.support.polling import until
from tests.unit.chaos.network_lab import NetworkLab, interfaces
from tests.unit.chaos.pod_lab import Node, Pod

PACKETS_PER_S: Final = 10_000
PACKETS: Final = 15_000
PAYLOAD_BYTES: Final = 472
IP_PACKET_BITS: Final = (PAYLOAD_BYTES + 28) * 8
ROUNDS: Final = 3
EFFECTS: Final[dict[str, dict[str, Any]]] = {
    **{f"delay {ms} ms": {"delay": {"time": f"{ms}ms"}} for ms in (10, 50, 200)},
    "loss 10 %": {"loss": {"percent": "10"}},
    "rate 10 Mbit/s": {"rate": "10Mbit"},
}


def stream(source: Pod, target: Pod) -> tuple[list[Arrival], float]:
    """Returns the arrivals, and the packets per second that were really sent."""
    inbox = target.inside(datagrams.Inbox)
    received = []

    def read() -> None:
        with suppress(BlockingIOError):
            while len(received) < PACKETS:
                received.append(inbox.socket.recvmsg(8, 64))

    with inbox.socket, source.inside(lambda: socket.socket(type=socket.SOCK_DGRAM)) as sender:
        sender.connect((target.address, inbox.socket.getsockname()[1]))
        began = time.monotonic()
        for sequence in range(PACKETS):
            sender.send(time.time_ns().to_bytes(8).ljust(PAYLOAD_BYTES))
            if sequence % 10 == 0:
                read()
                if (ahead_s := began + sequence / PACKETS_PER_S - time.monotonic()) > 0:
                    time.sleep(ahead_s)
        ended = time.monotonic()
        while time.monotonic() < ended + 0.4:
            time.sleep(0.002)
            read()
    stamped = ((int.from_bytes(sent), *struct.unpack("ll", stamps[0][2])) for sent, stamps, *_ in received)
    return [Arrival(0, sent_ns, s * 10**9 + ns) for sent_ns, s, ns in stamped], PACKETS / (ended - began)


async def accuracy(lab: NetworkLab, spec: dict[str, Any]) -> dict[str, float]:
    await lab.inject(*([lab.fault(**spec)] if spec else []))
    meter = CpuMeter(lab.shaper)
    rounds = []
    for _ in range(ROUNDS):
        meter.read_s()
        arrivals, sent_per_s = stream(*lab.node.pods[:2])
        transits_ms = sorted(arrival.transit_ms for arrival in arrivals)
        span_us = (arrivals[-1].received_ns - arrivals[0].received_ns) / 1000
        figures = {
            "sentPerSecond": sent_per_s,
            "medianMs": percentile(transits_ms, 50),
            "p99Ms": percentile(transits_ms, 99),
            "lossPercent": 100 - 100 * len(arrivals) / PACKETS,
            "mbitPerSecond": len(arrivals) * IP_PACKET_BITS / span_us,
            "shaperCpuPercent": 100 * meter.read_s() * sent_per_s / PACKETS,
        }
        rounds.append(figures)
    return {name: statistics.median(round_[name] for round_ in rounds) for name in rounds[0]}


async def heal(lab: NetworkLab) -> None:
    await lab.inject()
    await until(lambda: not any(map(interfaces, lab.node.pods)), "nothing is left")


async def timing(lab: NetworkLab) -> dict[str, float]:
    """Times a delay of 50 ms on all eight edges of one pod."""
    rounds = []
    for _ in range(20):
        await heal(lab)
        fault = lab.fault(of={"members": ["demo-0"]}, delay={"time": "50ms"})
        began = time.monotonic()
        await lab.inject(fault)
        injected = time.monotonic()
        await lab.proven(fault)
        proven = time.monotonic()
        await lab.inject()
        rounds.append((injected - began, proven - began, time.monotonic() - proven))
    medians = (1000 * statistics.median(column) for column in zip(*rounds, strict=True))
    return dict(zip(("injectedMs", "provenMs", "healedMs"), medians, strict=True))


def random_faults(lab: NetworkLab, count: int, chance: random.Random) -> list[Any]:
    names = [pod.ref.name for pod in lab.node.pods]
    effects = list(EFFECTS.values())
    return [lab.fault(of={"members": [chance.choice(names)]}, **chance.choice(effects)) for _ in range(count)]


async def idle_cost(lab: NetworkLab) -> dict[str, float]:
    """Renews 50 faults and reads their counters as often as the operator does."""
    assert lab.node.agent is not None
    faults = random_faults(lab, 50, random.Random(1))
    meter = CpuMeter(lab.node.agent.pid)
    seconds = 12
    await lab.inject(*faults)
    meter.read_s()
    for second in range(seconds):
        next_second = asyncio.create_task(asyncio.sleep(1))
        await lab.inject(*faults)
        if not second % FAULT.measure_every_s:
            for fault in faults:
                await lab.measure(fault)
        await next_second
    return {"agentAndShaperCpuPercent": 100 * meter.read_s() / seconds}


async def leaks(lab: NetworkLab) -> dict[str, float]:
    """Returns the shaper's growth over the second half of 1,000 injections, made twenty at a time."""
    chance = random.Random(2)
    sizes = []
    for _ in range(50):
        await lab.inject(*random_faults(lab, 20, chance))
        await heal(lab)
        await until(lambda: read_status(lab.shaper)["Threads"] == "2", "its removals are done")
        descriptors = len(os.listdir(f"/proc/{lab.shaper}/fd"))
        sizes.append((descriptors, int(read_status(lab.shaper)["VmRSS"].split()[0])))
    return {
        "addedDescriptors": sizes[-1][0] - sizes[24][0],
        "addedKb": sizes[-1][1] - sizes[24][1],
        "kb": sizes[-1][1],
    }


async def measure(node: Node) -> dict[str, dict[str, float]]:
    results = {}

    def record(name: str, figures: dict[str, float]) -> None:
        results[name] = {key: round(value, 2) for key, value in figures.items()}
        print(
            f"{name:<18}", "  ".join(f"{key} {value:g}" for key, value in results[name].items()), flush=True
        )

    async with aiohttp.ClientSession() as node.http:
        await node.start_agent()
        await node.call("GET", "/v1/capabilities")
        lab = NetworkLab(node)
        for name, spec in {**EFFECTS, "no fault": {}}.items():
            record(name, await accuracy(lab, spec))
        record("one fault", await timing(lab))
        record("50 faults", await idle_cost(lab))
        record("1,000 injections", await leaks(lab))
    return results


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--json", type=file_argument, metavar="FILE", help="also write the figures there")
    options = parser.parse_args()
    if not os.environ.pop("FAULTLAB_BENCHMARK_INSIDE", ""):
        flags = "-Urnmpf" if os.geteuid() else "-nmpf"  # As the embedded world does.
        command = ["unshare", flags, "--mount-proc", "--kill-child", sys.executable, *sys.argv]
        os.execvpe("unshare", command, os.environ | {"FAULTLAB_BENCHMARK_INSIDE": "1"})
    with tempfile.TemporaryDirectory() as folder:
        node = Node(Path(folder))
        try:
            node.add_pods(5)
            results = asyncio.run(measure(node))
        finally:
            node.end()
    if options.json:
        options.json.write_text(json.dumps(results, indent=2) + "\n")


if __name__ == "__main__":
    main()
