"""Writes docs/reference/isolation-levels.md, a table of levels against anomalies, from real runs.

The results are kept in isolation_table.json. `--run` replaces them all by new runs in the embedded world,
which takes about six minutes. `--from DIR ...` replaces each by the last of those stored runs that fits it.
"""

import argparse
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.run import VerdictDocument
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_course.lesson import Live
from faultlab_course.real_runs.scenarios import build_lesson_manifest, is_run_of
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.reading import read_record

PAGE: Final = Path(__file__).parents[1] / "docs" / "reference" / "isolation-levels.md"
RESULTS: Final = Path(__file__).with_suffix(".json")
MARK: Final = "<!-- `make generate` writes this page from tools/isolation_table.json. -->"
LEVELS: Final = {
    "readCommitted": "read committed",
    "repeatableRead": "repeatable read",
    "serializable": "serializable",
}


class Column(NamedTuple):
    title: str
    check: str
    size: str
    """Formats the size of the damage."""


COLUMNS: Final = {
    "lost-update": Column("lost update", "noLostUpdate", "${:,} lost"),
    "read-skew": Column("read skew", "noReadSkew", "wrong audits: {:,}"),
    "write-skew": Column("write skew", "noWriteSkew", "empty shifts: {:,}"),
    "long-fork": Column("long fork", "noLongFork", "forks: {:,}"),
}
"""The table's columns, by scenario."""


class Result(msgspec.Struct, frozen=True):
    """What one run found."""

    scenario: str
    level: str
    damage: int
    """The size of the damage in the check's unit, or 0 if the check held."""
    committed: int
    """The number of committed transactions, including those that only read."""
    aborted: float
    """The share of the writing transactions that were aborted."""
    server: str
    started: str


class Unproven(Exception):
    """A run says nothing about its cell."""


def cells() -> Iterator[tuple[str, Live]]:
    """Yields each level with each scenario's run at that level."""
    for level in LEVELS:
        for scenario in COLUMNS:
            settings = [f"load.transactions.isolation={level}"]
            if (scenario, level) == ("long-fork", "serializable"):
                # A replica refuses this level.
                (alternative,) = build_lesson_manifest(Live(scenario=scenario), SCENARIOS.folder)["spec"][
                    "alternatives"
                ]
                settings += alternative["set"]
            yield level, Live(scenario=scenario, set=tuple(settings))


def result_of(verdict: VerdictDocument | None, level: str) -> Result:
    """Returns a run's result, or raises Unproven.

    A Fail counts, as the scenario expects its own level's outcome.
    """
    if verdict is None or verdict.verdict == "Inconclusive" or verdict.aborted:
        raise Unproven("; ".join(verdict.reasons) if verdict else "the run has no verdict")
    name = COLUMNS[verdict.scenario].check
    check = next((candidate for candidate in verdict.checks if candidate.check == name), None)
    if check is None or check.result == "unknown" or not check.exercised:
        raise Unproven(f"the run did not decide {name}")
    (aborted,) = (figure.value for figure in check.figures if figure.name == "transactionsAborted")
    (server,) = verdict.programs.values()
    damage = round(check.damage.size) if check.damage else 0
    return Result(
        verdict.scenario, level, damage, verdict.operations.ok, round(aborted, 4), server, verdict.started_at
    )


def results() -> dict[tuple[str, str], Result]:
    """Returns the stored results, by level and scenario."""
    kept = msgspec.json.decode(RESULTS.read_bytes(), type=list[Result])
    return {(result.level, result.scenario): result for result in kept}


def _cell(result: Result) -> str:
    size = COLUMNS[result.scenario].size.format(result.damage)
    found = f"**occurs** ({size})" if result.damage else "not seen"
    return f"{found}; {result.committed:,} committed, {100 * result.aborted:.0f} % aborted"


def page() -> str:
    """The page, with its table up to date."""
    kept = results()
    servers = " and ".join(sorted({result.server for result in kept.values()}))
    rows = [
        ["level", *(column.title for column in COLUMNS.values())],
        ["---"] * (1 + len(COLUMNS)),
    ]
    for level, title in LEVELS.items():
        row = [_cell(kept[level, name]) for name in COLUMNS]
        rows.append([title, *row])
    lines = [
        MARK,
        "# Isolation levels against anomalies",
        "",
        "The table shows which anomalies PostgreSQL allows at each level. Its repeatable read is what the",
        "literature calls snapshot isolation. You can",
        "[run the scenarios yourself](../systems/others.md#isolation-levels), or test your own database.",
        "",
        *(f"| {' | '.join(row)} |" for row in rows),
        "",
        f"Each cell is one run of the column's scenario on {servers}, with",
        "`--set load.transactions.isolation=LEVEL`. The share of aborts is of the writing transactions.",
        "A replica refuses serializable transactions, so at that level all readers use the primary.",
        "`.venv/bin/python tools/isolation_table.py --run` repeats the runs.",
    ]
    return "\n".join(lines) + "\n"


def _run(live: Live, folder: Path) -> Path:
    out = Path(tempfile.mkdtemp(dir=folder))
    command = [str(Path(sys.executable).with_name("faultlab")), "run", live.scenario, "--no-open"]
    command += ["--out", str(out), *(f"--set={setting}" for setting in live.set)]
    subprocess.run(command, check=False)  # The verdict says more than the exit code.
    return out


def _find_stored_run(live: Live, folders: Sequence[Path]) -> Path | None:
    manifest = build_lesson_manifest(live, SCENARIOS.folder)
    return next((folder for folder in reversed(folders) if is_run_of(read_record(folder), manifest)), None)


def update(folders: Sequence[Path] | None) -> bool:
    """Runs each cell, unless there are `folders`. Returns whether all runs proved something."""
    kept = results()
    proven = True
    with tempfile.TemporaryDirectory(prefix="faultlab-isolation-") as scratch:
        for level, live in cells():
            try:
                folder = _run(live, Path(scratch)) if folders is None else _find_stored_run(live, folders)
                if folder:
                    kept[level, live.scenario] = result_of(read_verdict(folder), level)
                print(f"{live.scenario} at {level}: {'recorded' if folder else 'no stored run fits'}")
            except (RecordError, Unproven) as error:
                print(f"{live.scenario} at {level}: {error}", file=sys.stderr)
                proven = False
    lines = (msgspec.json.encode(kept[cell]) for cell in sorted(kept))
    RESULTS.write_bytes(b"[\n" + b",\n".join(lines) + b"\n]\n")
    return proven


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--run", action="store_true")
    source.add_argument("--from", dest="folders", nargs="+", type=Path, metavar="DIR")
    options = parser.parse_args(arguments)
    if (options.run or options.folders) and not update(options.folders):
        return 1
    PAGE.write_text(page(), encoding="utf-8", newline="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
