"""Implements `faultlab sim`: runs many seeds with progress, and shrinks one that violates an invariant."""

import contextlib
import shlex
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn
from rich.table import Table
from rich.text import Text

from faultlab.sim.campaign import CampaignTally, run_campaign
from faultlab.sim.case import CASE_FILE, DIAGRAM_FILE, TRACE_FILE, Case, read_case, shrink_case, write_case
from faultlab.sim.hosted.run import HostedCase
from faultlab.sim.outcome import SimulationOutcome
from faultlab.sim.spec import SimulationSpec
from faultlab.text import format_count
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import parse_value

MAX_FAILURES = 3
"""How many failing seeds are shrunk and written. Further ones are only listed."""

PROGRESS_INTERVAL_S = 30.0
"""The interval between progress lines where no bar can be drawn, as in a file or a CI's log."""


class Campaign(msgspec.Struct, frozen=True, kw_only=True):
    """The options of a simulation campaign."""

    simulation: SimulationSpec
    seeds: range
    jobs: int
    rule: str | None
    folder: Path
    """The output folder for failing seeds."""
    shrunk: bool
    """Whether a failing run is shrunk before it is written."""
    go_on: bool
    """Whether to continue with further seeds after one has failed."""
    all_marks: bool
    """Whether a situation that was never reached is a failure."""
    json_file: Path | None
    output: Output = Output.table


def run(console: Console, campaign: Campaign) -> int:
    """Runs the seeds, up to the first failure unless `go_on` is set, and reports statistics and failures.

    Returns the exit code: 1 if a seed failed or, with `all_marks`, a mark was never reached.
    """
    tally = CampaignTally()
    started_at = reported_at = time.monotonic()
    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    bar = Progress(*columns, console=console, transient=True, disable=not console.is_terminal)
    outcomes = run_campaign(campaign.simulation.run_seed, campaign.seeds, campaign.jobs, campaign.rule)
    with contextlib.closing(outcomes), bar:
        task = bar.add_task("seeds", total=len(campaign.seeds))
        for outcome in outcomes:
            tally.add(outcome)
            bar.advance(task)
            if not console.is_terminal and time.monotonic() - reported_at >= PROGRESS_INTERVAL_S:
                reported_at = time.monotonic()
                console.print(f"{tally.runs} of {len(campaign.seeds)} seeds run, {len(tally.failed)} failed")
            if not outcome.ok and not campaign.go_on:
                break
    elapsed_s = time.monotonic() - started_at
    missed = [mark for mark in campaign.simulation.marks if mark not in tally.marks]
    _print_summary(console, campaign, tally, elapsed_s)
    _explain_failures(console, campaign, tally)
    statistics = _build_statistics(campaign, tally, elapsed_s, missed)
    if campaign.json_file is not None:
        _write_statistics(campaign.json_file, statistics)
    if campaign.output is not Output.table:
        print_document(statistics, campaign.output)
    return 1 if tally.failed or (campaign.all_marks and missed) else 0


def replay(
    console: Console,
    system: str,
    case: Case,
    folder: Path,
    shrink: bool,
    output: Output = Output.table,
) -> int:
    """Runs one case again, prints the result and writes the case's files.

    With `shrink`, a failing case is shrunk first. Returns the exit code: 1 if the case violates an invariant.
    """
    outcome = case.run()
    if output is not Output.table:
        result = {"violation": outcome.violation, "hash": outcome.hash, "folder": str(folder)}
        print_document({"seed": case.seed, **result}, output)
    if outcome.ok:
        _write_case_files(console, folder, case)
        console.print(f"Seed {case.seed}: every invariant held. Hash {outcome.hash}.")
        return 0
    _explain_failure(console, system, case, outcome, folder, shrink)
    return 1


def replay_file(
    console: Console,
    simulation: SimulationSpec,
    path: Path,
    folder: Path,
    shrink: bool,
    output: Output = Output.table,
) -> int:
    """Replays the run in a case.json, like `replay`. Raises CliError if the file contains no valid case."""
    case = load_case(path, simulation)
    try:
        return replay(console, simulation.system, case, folder, shrink, output)
    except (ArithmeticError, AssertionError, LookupError, TypeError, ValueError) as error:
        cause = f"{type(error).__name__}: {error}"
        raise CliError(f"{path} has invalid values ({cause}): was it changed by hand?") from error


def configure(simulation: SimulationSpec, rule: str | None, settings: Sequence[str]) -> SimulationSpec:
    """Validates `--break-rule`, and returns the simulation with `--set` applied.

    Raises CliError for an invalid rule or setting; only hosted protocols take settings.
    """
    if not issubclass(simulation.case, HostedCase):
        check_rule(simulation, rule)
        if settings:
            raise CliError(f"{simulation.system} draws all its settings from the seed: leave --set out")
        return simulation
    check_rule(simulation, rule and rule.partition("@")[0])
    values = {}
    try:
        for setting in settings:
            name, equals, text = setting.partition("=")
            if not equals:
                raise CliError(f"--set {setting!r} is not NAME=VALUE")
            values[name] = parse_value(text, f"--set {name}")
        configured = simulation.case.simulation(values) if values else simulation
        configured.case_of(0, rule)
    except (InputError, ValueError) as error:
        raise CliError(str(error)) from error
    return configured


def check_rule(simulation: SimulationSpec, name: str | None) -> None:
    """Raises CliError if the simulation has no breakable rule of this name."""
    if name is not None and name not in simulation.rules:
        raise CliError(f"there is no rule {name!r} to break; choose from {', '.join(simulation.rules)}")


def load_case(path: Path, simulation: SimulationSpec) -> Case:
    """Reads a case from a file. Raises CliError if the file contains none."""
    try:
        return read_case(path, simulation.case)
    except OSError as error:
        raise CliError(f"{path}: {error.strerror}") from error
    except ValueError as error:
        raise CliError(str(error)) from error


def _explain_failures(console: Console, campaign: Campaign, tally: CampaignTally) -> None:
    """Explains the lowest `MAX_FAILURES` failed seeds, and lists up to 20 more by number."""
    simulation = campaign.simulation
    failed = sorted(tally.failed, key=lambda outcome: outcome.seed)
    for outcome in failed[:MAX_FAILURES]:
        folder = campaign.folder / f"seed-{outcome.seed}"
        case = simulation.case_of(outcome.seed, campaign.rule)
        _explain_failure(console, simulation.system, case, outcome, folder, campaign.shrunk)
    if len(failed) > MAX_FAILURES:
        rest = ", ".join(str(outcome.seed) for outcome in failed[MAX_FAILURES:][:20])
        console.print(f"{len(failed) - MAX_FAILURES} more seeds failed: {rest}")


def _explain_failure(
    console: Console, system: str, case: Case, outcome: SimulationOutcome, folder: Path, shrink: bool
) -> None:
    """Prints the violation, shrinks the run if asked, writes its files and prints how to replay it.

    Shrinks and writes nothing if the run cannot be traced.
    """
    console.print(
        Text.assemble((f"Seed {case.seed} failed: ", "red"), outcome.violation or ""), soft_wrap=True
    )
    if not outcome.hash:
        rule = f" --break-rule {case.rule}" if case.rule else ""
        console.print(
            f"  It cannot be traced. To reproduce it: faultlab sim {system} --replay {case.seed}{rule}"
        )
        return
    if shrink:
        before = len(case.plan)
        with console.status(f"shrinking seed {case.seed}"):
            case, shrinking = shrink_case(case, outcome.violation or "")
        remark = "" if shrinking.minimal else ", when the budget ran out"
        console.print(
            f"  shrunk from {before} faults to {len(case.plan)} and to {case.options.clients.operations}"
            f" operations in {shrinking.attempts} runs{remark}"
        )
    _write_case_files(console, folder, case, outcome.violation)
    replay_command = f"faultlab sim {system} --case {shlex.quote(str(folder / CASE_FILE))}"
    console.print(f"  again    {replay_command}", soft_wrap=True)


def _write_case_files(console: Console, folder: Path, case: Case, reported: str | None = None) -> None:
    """Writes a run's files and prints their paths.

    `reported` is the violation that was already printed. A shrunk run may break the same invariant
    differently, and its violation is then printed too.
    """
    try:
        outcome = write_case(folder, case)
    except OSError as error:
        raise CliError(f"the run cannot be written to {folder}: {error.strerror}; give --out DIR") from error
    if outcome.violation != reported:
        violation = outcome.violation or "every invariant held"
        remark = "" if reported is None else " (in the shrunk run)"
        console.print(f"  breaks   {violation}{remark}", soft_wrap=True)
    console.print(f"  trace    {folder / TRACE_FILE}", soft_wrap=True)
    console.print(f"  diagram  {folder / DIAGRAM_FILE}", soft_wrap=True)


def _print_summary(console: Console, campaign: Campaign, tally: CampaignTally, elapsed_s: float) -> None:
    """Prints the campaign's speed and the situations reached.

    If no seed failed, also lists the situations that were missed.
    """
    rate = tally.runs / max(elapsed_s, 1e-9) * 60
    console.print(
        f"{tally.runs} of {len(campaign.seeds)} seeds in {elapsed_s:.1f} s on {campaign.jobs} processes:"
        f" {rate:.0f} per minute, {rate / campaign.jobs:.0f} per process;"
        f" {tally.virtual_s / 60:.0f} minutes of virtual time, {tally.operations} operations",
        soft_wrap=True,
    )
    table = Table("situation", "seeds", box=None, padding=(0, 2, 0, 0), header_style="bold")
    missed = []
    marks = campaign.simulation.marks
    for mark, meaning in marks.items():
        count = tally.marks.get(mark, 0)
        if count:
            table.add_row(mark, str(count))
        else:
            missed.append(f"{mark}: {meaning}")
    if console.is_terminal:
        console.print(table)
    console.print(f"{len(marks) - len(missed)} of {len(marks)} situations reached")
    if tally.failed:
        return
    for line in missed:
        console.print(Text.assemble(("  never reached  ", "yellow"), line), soft_wrap=True)
    if campaign.all_marks and missed:
        subject = format_count(len(missed), "situation was", "situations were")
        console.print(f"{subject} never reached.", style="red")
    else:
        console.print("Every invariant held.", style="green")


def _build_statistics(
    campaign: Campaign, tally: CampaignTally, elapsed_s: float, missed: Sequence[str]
) -> dict[str, Any]:
    """Returns the campaign's speed, failed seeds and situations as a document for JSON."""
    return {
        "firstSeed": campaign.seeds[0],
        "seeds": tally.runs,
        "jobs": campaign.jobs,
        "seconds": round(elapsed_s, 3),
        "seedsPerMinuteAndJob": round(tally.runs / max(elapsed_s, 1e-9) * 60 / campaign.jobs, 1),
        "failed": {str(outcome.seed): outcome.violation for outcome in tally.failed},
        "marks": tally.marks,
        "neverReached": missed,
    }


def _write_statistics(path: Path, statistics: dict[str, Any]) -> None:
    """Writes the results of simulating many seeds to a JSON file, creating its folder.

    Raises CliError if the write fails.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(msgspec.json.format(msgspec.json.encode(statistics), indent=2) + b"\n")
    except OSError as error:
        raise CliError(f"{path} cannot be written: {error.strerror}") from error
