"""Benchmarks of a ShardedStore.

    python benchmarks/sharding.py --json results/benchmarks/sharding.json
    python benchmarks/sharding.py --only balance

`plan`: 1,000,000 keys over 1,000 shards are planned, and planned anew when a node joins. `balance`: how alike
the loads of shards are, by way of partitioning and by distribution of keys, beside uhashring and Redis
Cluster's slots. `ways`: what moves when a node joins or leaves, by the textbook's ways from key to node.

These run nodes on loopback. `groups`: the writes of 16 groups beside those of one, and of etcd (raft.py says
what that needs). `idle`: what 64 groups take at rest. `moves`: 50 moves under load, judged by the checker.
`hot-key`: half of the traffic on one key, without a cache, with leases and with a time to live.
"""

import argparse
import os
import platform
import sys
from typing import Any

import msgspec
from rich.console import Console
from sharding_parts import PARTS
from sharding_parts.findings import show
from side_by_side.processes import BenchmarkError, signals_as_interrupts

from faultlab.runtime.child_cleanup import end_descendants_with_me

from common.arguments import file_argument


def main() -> None:
    """Runs the parts one after the other."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", choices=PARTS, action="append", help="this part; may be given again")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--check", action="store_true", help="exit 1 if a target is missed")
    parser.add_argument("--json", type=file_argument, metavar="FILE")
    arguments = parser.parse_args()
    end_descendants_with_me()

    console = Console(width=150)
    report: dict[str, Any] = {
        "benchmark": "sharding",
        "seed": arguments.seed,
        "cpus": os.cpu_count(),
        "python": platform.python_version(),
    }
    missed = []
    for name in arguments.only or PARTS:
        try:
            with signals_as_interrupts():
                found = PARTS[name](arguments.seed)
        except BenchmarkError as error:
            sys.exit(f"sharding.py: {error}")
        except KeyboardInterrupt:
            sys.exit(130)
        show(console, found)
        report[name] = found
        missed += [verdict.what for verdict in found.verdicts if verdict.met is False]
    report["met"] = not missed
    if arguments.json:
        arguments.json.parent.mkdir(parents=True, exist_ok=True)
        arguments.json.write_bytes(msgspec.json.format(msgspec.json.encode(report), indent=1) + b"\n")
    sys.exit(1 if missed and arguments.check else 0)


if __name__ == "__main__":
    main()
