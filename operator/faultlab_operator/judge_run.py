"""The judge's process: a run's directory in, `verdict.json`, `report.html` and the files that it names out.

A child of the operator, whose loop must not wait: `python -m faultlab_operator.judge_run DIR`.
It reads nothing but the directory, so a verdict can be given again, later and elsewhere.
Exits 0 once the files are written, whatever the verdict; 2 with a message when it cannot judge.
"""

import argparse
import gc
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

if __name__ == "__main__":
    gc.disable()  # The imports below leave little garbage.

import msgspec

from faultlab.contract.run import VerdictDocument
from faultlab.contract.run_files import REPEAT_FILE, SECONDS_FILE, VERDICT_FILE
from faultlab.history.progress import show_progress
from faultlab_operator.judge.diagnosis.findings import diagnose
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.replay.playback import build_replay, read_history_for_replay
from faultlab_operator.report.page import render_report
from faultlab_operator.report.reproduce import format_repeat_file
from faultlab_operator.report.seconds import format_seconds
from faultlab_operator.runs.decoding import refuse_later_format
from faultlab_operator.runs.errors import ScenarioError
from faultlab_operator.runs.lead import write_lead
from faultlab_operator.runs.limits import check_timeout_s, is_long
from faultlab_operator.runs.record import HISTORY_FILE, REPLAY_FILE, REPORT_FILE, replace_file
from faultlab_operator.scenario.nemesis.reproduction import build_reproduction

CHECKS_SHARE = 0.8
"""The checks end after this fraction of the time; the rest is for the story, the replay and the report."""
_YOUNG_OBJECTS = 200_000


@contextmanager
def _reduce_garbage_collection() -> Iterator[None]:
    """Makes garbage collections rare.

    Operations form no cycles, but each batch would trigger dozens of them.
    """
    thresholds = gc.get_threshold()
    gc.set_threshold(_YOUNG_OBJECTS)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)


@_reduce_garbage_collection()
def judge_directory(directory: Path, timeout_s: float | None = None) -> VerdictDocument:
    """Judges the run and writes its verdict and report. Raises ScenarioError if the directory cannot be
    judged.

    `timeout_s` overrides the run's own time limit for judging.
    """
    started = time.monotonic()
    refuse_later_format(directory)
    run = load_run(
        directory, read_history_for_replay(directory) if is_long(directory / HISTORY_FILE) else None
    )
    if timeout_s is None:
        timeout_s = check_timeout_s(run.record.spec, directory)
    deadline = started + CHECKS_SHARE * timeout_s
    verdict = judge(run, run_faultlab_checker, deadline)
    changes = build_replay(directory, verdict).changes
    findings = diagnose(directory, run, verdict)
    seconds = format_seconds(run)
    replace_file(directory / SECONDS_FILE, seconds)
    replace_file(directory / REPORT_FILE, render_report(run, verdict, changes, findings, seconds).encode())
    replace_file(directory / REPEAT_FILE, format_repeat_file(run.record).encode())
    write_lead(directory, findings.lead)
    if (manifest := build_reproduction(run, verdict)) is not None:
        replace_file(directory / REPLAY_FILE, manifest.encode())
    replace_file(directory / VERDICT_FILE, msgspec.json.format(msgspec.json.encode(verdict), indent=2))
    return verdict


def main(arguments: Sequence[str] | None = None) -> int:
    """Judges the run's directory and prints the verdict.

    Returns 0 whatever the verdict is, or 2 if the run cannot be judged.
    """
    parser = argparse.ArgumentParser(prog="faultlab_operator.judge_run", description=__doc__)
    parser.add_argument("directory", type=Path, help="a run's directory, with its run.json")
    parser.add_argument("--progress", action="store_true", help="progress to stdout instead of stderr")
    parser.add_argument("--wait", action="store_true", help="begin once a line comes on standard input")
    options = parser.parse_args(arguments)
    if options.wait and not sys.stdin.readline():
        print("standard input ended before the run did", file=sys.stderr)
        return 2
    stream = sys.stdout if options.progress else sys.stderr
    try:
        with show_progress(lambda text: print(f"judging: {text}", file=stream, flush=True)):
            verdict = judge_directory(options.directory)
    except (ScenarioError, OSError) as error:
        print(error, file=sys.stderr)
        return 2
    print(verdict.verdict, flush=True)
    return 0


if __name__ == "__main__":
    gc.freeze()
    gc.enable()
    sys.exit(main())
