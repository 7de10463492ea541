"""How likely a QuorumStore with N=3 and R=W=1 is to return a fresh value, next to the PBS paper's figures."""

import argparse
import json
from pathlib import Path

from common.bounded_staleness import DEPLOYMENTS, measure_fresh_percent

AFTER_MS = (0, 10, 100)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trials", type=int, default=10_000, help="for each figure (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the figures to this file")
    options = parser.parse_args()
    if options.trials < 1:
        parser.error("--trials must be at least 1")
    figures = {}
    print(f"{'% fresh':8}{'paper':>8}" + "".join(f"{f'{ms} ms':>8}" for ms in AFTER_MS))
    for name, deployment in DEPLOYMENTS.items():
        fresh = {
            ms: measure_fresh_percent(deployment, options.trials, after_ms=ms, seed=options.seed)
            for ms in AFTER_MS
        }
        figures[name] = {"publishedPercent": deployment.published_percent, "freshPercentAfterMs": fresh}
        print(
            f"{name:8}"
            + "".join(f"{percent:8.1f}" for percent in (deployment.published_percent, *fresh.values()))
        )
    if options.json:
        options.json.write_text(json.dumps(figures, indent=2) + "\n")


if __name__ == "__main__":
    main()
