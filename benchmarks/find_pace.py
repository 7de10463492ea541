"""The time for a survived fault: with full periods, as `find` screens it, and several under one load.

    python benchmarks/find_pace.py [--json results/benchmarks/find_pace.json]

It applies the same faults to the mended shop's link to its cache in all three ways. A time includes the start
of `faultlab run`.
"""

import argparse
import json
import os
import tempfile
import time
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import yaml

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_cli.alternatives.variants import RunRequest
from faultlab_cli.world.contexts import connect_existing
from faultlab_search.find.location import discover_subject
from faultlab_search.find.observations import Observation, Traffic
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.services import SHORT_SETTLE_S
from faultlab_search.find.subject import Subject
from faultlab_search.find.timelines import append_timeline, get_length_s
from faultlab_search.find.trials import PROMPT_RECOVERY_S, Trial, TrialBuilder

from common.arguments import file_argument
from find import SHOP, Bench

SHAPES = ("reset", "partition", "loseResponse")


def build_trials(subject: Subject) -> dict[str, list[Trial]]:
    """Returns the trials of each way of applying the faults."""
    builder = TrialBuilder(subject)
    control = Observation("Pass", Path(), 0, traffic=[Traffic("web", "cache", 6379, 1)])
    builder.control = control
    full = []
    short = []
    for experiment in list_experiments(subject, control, allows_data_loss=False):
        if experiment.shape.name in SHAPES:
            full.append(replace(builder.build(experiment, 1), recovery_s=PROMPT_RECOVERY_S))
            short.append(builder.shorten(full[-1], experiment, control))
    timeline = short[0].timeline
    for trial in short[1:]:
        timeline = append_timeline(timeline, trial.timeline, get_length_s(timeline) + SHORT_SETTLE_S)
    return {"full": full, "short": short, "batch": [replace(short[0], timeline=timeline)]}


def measure(bench: Bench) -> dict[str, dict[str, object]]:
    """Returns the seconds per fault and the verdicts of each way."""
    with closing(connect_existing(None, None, None)) as kube:
        subject = discover_subject(kube, "shop", RunRequest(Path("shop")), None, (), has_one_user=True)
    results: dict[str, dict[str, object]] = {}
    for way, trials in build_trials(subject).items():
        started = time.monotonic()
        verdicts = []
        for number, trial in enumerate(trials):
            file = bench.folder / f"{way}-{number}.yaml"
            file.write_text(yaml.safe_dump(trial.write_into(subject.source.written, "pace", None)))
            verdicts.append(bench.run_reproducer(file, ["--locustfile", str(SHOP / "locustfile.py")]))
        seconds = (time.monotonic() - started) / len(SHAPES)
        results[way] = {"secondsPerFault": round(seconds, 1), "verdicts": verdicts}
    return results


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--json", type=file_argument, help="write the results to this file")
    parser.set_defaults(context=None)
    options = parser.parse_args()
    end_descendants_with_me()
    with tempfile.TemporaryDirectory() as scratch:
        os.environ["FAULTLAB_HOME"] = str(Path(scratch, "home"))
        bench = Bench(options, Path(scratch))
        with bench.deploy_shop("mended.yaml"):
            results = json.dumps(measure(bench), indent=1)
    print(results)
    if options.json:
        options.json.write_text(results)


if __name__ == "__main__":
    main()
