"""Runs parts of the soak, leaving out what the ledger already has, and prints the table of outcomes.

The exit code is 1 if a test of these parts has failed, now or in the runs that are resumed.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import msgspec
import pytest

from tests.soak import table
from tests.soak.commits import current_commit
from tests.soak.ledger import Ledger
from tests.soak.parts import PARTS, Part
from tests.soak.plugin import Round
from tests.support import ROOT

RAN_TO_ITS_END = (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED)


def run_part(part: Part, first: Round, more_arguments: list[str]) -> None:
    """Runs every test once before it runs any of them again, so that a soak that is cut short has breadth."""
    ledger = Ledger(Path(first.ledger))
    _run_round(part, first, more_arguments)  # Also if nothing is due: it finds the tests that are new.
    plan = ledger.plan(first.part)
    for number in range(2, first.runs + 1):
        this, entries = msgspec.structs.replace(first, number=number), ledger.entries(first.part)
        if plan and any(this.is_due(test, entries) for test in plan.tests):
            _run_round(part, this, more_arguments)


def _run_round(part: Part, this: Round, more_arguments: list[str]) -> None:
    print(f"== {this.part}, round {this.number} of {this.runs}", flush=True)
    files = tempfile.mkdtemp(prefix="faultlab-soak-")
    command = [sys.executable, "-m", "pytest", "-p", "tests.soak.plugin", "--timeout=900"]
    command += [f"--soak-round={msgspec.json.encode(this).decode()}", f"--basetemp={files}"]
    command += ["-o", "tmp_path_retention_policy=failed", *part.selection, *more_arguments]
    code = subprocess.run(command, cwd=ROOT, env={**os.environ, **part.environment}, check=False).returncode
    if code == pytest.ExitCode.TESTS_FAILED:
        print(f"The files of the failed tests are in {files}", flush=True)
    else:
        shutil.rmtree(files, ignore_errors=True)
    if code not in RAN_TO_ITS_END:
        raise SystemExit(f"pytest ended with code {code}. The same command resumes the soak.")


def shard_argument(text: str) -> tuple[int, int]:
    found = re.fullmatch(r"([0-9]{1,3})/([0-9]{1,3})", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise argparse.ArgumentTypeError(f"{text!r} is not a shard: write 2/3 for the second of three")
    return int(found[1]), int(found[2])


def parse(argv: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.soak", description=__doc__)
    parser.add_argument(
        "parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)}; default: all but kind"
    )
    parser.add_argument("--ledger", type=Path, default=ROOT / "results" / "soak", metavar="FOLDER")
    parser.add_argument("--shard", type=shard_argument, default=(1, 1), metavar="I/N")
    parser.add_argument("--runs", type=int, help="of each test, in place of the part's own number")
    parser.add_argument("--kube-context", default="kind-faultlab", help="for the part kind")
    parser.add_argument("--table", action="store_true", help="run nothing")
    arguments = parser.parse_args(argv)
    if unknown := [name for name in arguments.parts if name not in PARTS]:
        parser.error(f"there is no part {unknown[0]!r}: choose from {', '.join(PARTS)}")
    if arguments.runs is not None and not 1 <= arguments.runs <= 1000:
        parser.error("--runs must be between 1 and 1000")
    return arguments


def report(ledger: Ledger, chosen: list[str]) -> bool:
    """Writes the whole table, and prints the totals and the failures. Whether the chosen parts have none."""
    parts = {name: table.rows_of(ledger, name) for name in PARTS}
    file = ledger.folder / "table.md"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(table.document(parts))
    failed = [row for name in chosen for row in parts[name] or () if row.failed]
    if failed:
        print("", *table.details(failed), sep="\n")
        if (outputs := ledger.folder / "failures").exists():
            print(f"\nTheir output is in {outputs}")
    print("", *table.totals(parts), f"\nEach test has a row in {file}", sep="\n")
    return not failed


def main(argv: list[str]) -> int:
    arguments = parse(argv)
    ledger = Ledger(arguments.ledger.resolve())
    if arguments.table:
        if not any(ledger.plan(name) or ledger.entries(name) for name in PARTS):
            raise ValueError(f"there is no ledger in {ledger.folder}: `make soak` starts one")
        return 0 if report(ledger, arguments.parts or list(PARTS)) else 1
    chosen = arguments.parts or [name for name, part in PARTS.items() if not part.needs_cluster]
    commit = current_commit()
    try:
        for name in chosen:
            part = PARTS[name]
            runs = arguments.runs or part.runs
            first = Round(str(ledger.folder), name, 1, runs, commit, *arguments.shard, min_runs=part.runs)
            run_part(part, first, [f"--kube-context={arguments.kube_context}"] if part.needs_cluster else [])
    finally:
        passed = report(ledger, chosen)
    return 0 if passed else 1


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit("Stopped. The same command resumes the soak.")
    except (OSError, ValueError) as error:
        sys.exit(str(error))
