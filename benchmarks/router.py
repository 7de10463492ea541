"""The router of `faultlab test`: messages per second of its CPU, and how soon challenge 3d has its verdict.

python benchmarks/router.py
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from datetime import datetime
from pathlib import Path

from faultlab.garbage_collector import pause_garbage_collector
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab_course.maelstrom.options import Options, numbered_nodes
from faultlab_course.maelstrom.processes import ProcessHost
from faultlab_course.maelstrom.router.journal import MAX_MESSAGES
from faultlab_course.maelstrom.router.network import Network

from common.arguments import file_argument

MESSAGES = 500_000
BROADCAST = Path(__file__).parents[1] / "tests" / "nodes" / "broadcast.py"
CASES = [(5, 1, 0), (25, 40, 0), (25, 400, 100)]
"""Nodes, messages in flight for each, and the latency in milliseconds."""
RELAY = r"""
import os, sys
first = sys.stdin.buffer.raw.read(1 << 16)
me, count = first.split(b'"dest":"n')[1].split(b'"')[0], int(sys.argv[1])
line = b'{"src":"n%s","dest":"n%d","body":{"type":"broadcast","message":1234,"msg_id":56789}}\n'
line %= (me, (int(me) + 1) % count)
sys.stdout.buffer.write(line * (int(sys.argv[2]) + first.count(b"\n") - 1))
while not sys.stdout.flush() and (data := os.read(0, 1 << 16)):
    sys.stdout.buffer.write(line * data.count(b"\n"))
"""
"""A node that sends the next one a message for each that it gets, with as little work as possible."""


@pause_garbage_collector()  # As in `Run.execute`.
def routed_per_cpu_second(nodes: int, in_flight: int, latency_ms: int) -> float:
    options = Options("broadcast", numbered_nodes(nodes), latency=latency_ms)
    with ProcessHost([sys.executable, "-c", RELAY, str(nodes), str(in_flight)], options.nodes) as host:
        network = Network(host, options, RandomStreams(0).network)
        for node in options.nodes:
            host.start(node)
            network.request("c0", node, b"{}")
        began = time.process_time()
        while network.sent < MESSAGES:
            host.advance(host.loop.now + 50 * MS)
        spent = time.process_time() - began
    assert len(network.journal.messages) == network.sent < MAX_MESSAGES
    return network.sent / spent


def seconds_to_the_verdict() -> float:
    """Returns the time from the last final read of 3d's run until the command has exited."""
    with tempfile.TemporaryDirectory() as folder:
        options = "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100"
        command = [Path(sys.executable).with_name("faultlab"), "test", *options.split(), "--out", folder]
        # Flooding the grid sends the most messages that 3d allows.
        subprocess.run([*command, "--bin", BROADCAST, "flood"], check=True, stdout=subprocess.DEVNULL)
        ended = time.time()
        verdict = json.loads(Path(folder, "verdict.json").read_text())
        last = json.loads(Path(folder, "history.ndjson").read_text().splitlines()[-1])
    return ended - datetime.fromisoformat(verdict["startedAt"]).timestamp() - last["time"] / 1e9


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", type=file_argument, metavar="FILE")
    path = parser.parse_args().json
    routing = [
        {"nodes": nodes, "inFlight": in_flight, "latencyMs": latency_ms}
        | {"perCpuSecond": round(routed_per_cpu_second(nodes, in_flight, latency_ms))}
        for nodes, in_flight, latency_ms in CASES
    ]
    report = {
        "benchmark": "router",
        "routing": routing,
        "secondsToVerdict": round(seconds_to_the_verdict(), 2),
    }
    text = json.dumps(report | {"load": round(os.getloadavg()[0], 1)}, indent=2)
    print(text)
    if path:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text + "\n")


if __name__ == "__main__":
    main()
