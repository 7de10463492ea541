"""The arguments of `faultlab sim`. The work is done in campaigns.py, which is imported on demand."""

# Imports inside functions are deferred to keep start-up fast.

import os
import sys
from datetime import datetime
from pathlib import Path
from typing import Annotated

import typer

from faultlab.systems import HOSTED
from faultlab_cli.commands.lazy import TYPER_SETTINGS
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_file, check_folder, check_replaceable
from faultlab_cli.options import make_output_option
from faultlab_cli.terminal.documents import Output

_CAMPAIGN_OPTIONS = {
    "seeds": "--seeds",
    "first_seed": "--first-seed",
    "jobs": "--jobs",
    "go_on": "--keep-going",
    "all_marks": "--all-marks",
    "json_file": "--json",
}
"""The options that only apply when many seeds are run, by the names of their parameters."""

MAX_JOBS = 61 if sys.platform == "win32" else 256
"""The maximum number of processes that Python can wait for on Windows."""

app = typer.Typer(
    help="Simulate a system in virtual time, under random faults.",
    no_args_is_help=True,
    **TYPER_SETTINGS,
)


@app.callback()
def _systems() -> None:
    """Simulate a system in virtual time, under random faults."""


def simulate(
    context: typer.Context,
    seeds: Annotated[int, typer.Option("--seeds", "-n", min=1, help="How many seeds to run.")] = 200,
    first_seed: Annotated[int, typer.Option("--first-seed", min=0, help="The first seed.")] = 1,
    jobs: Annotated[
        int, typer.Option("--jobs", "-j", min=0, max=256, help="Worker processes; 0 means one per core.")
    ] = 0,
    rule: Annotated[
        str | None,
        typer.Option(
            "--break-rule",
            help="Disable one safety rule to see which invariant breaks. Except for raft and shards, "
            "you can write RULE@MEMBER,... to disable it in some members only.",
        ),
    ] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            metavar="NAME=VALUE",
            help="Use this setting for every seed (not for raft or shards). May be repeated.",
        ),
    ] = None,
    replay: Annotated[
        int | None, typer.Option("--replay", min=0, help="Run only this seed and write its trace.")
    ] = None,
    case: Annotated[
        Path | None, typer.Option("--case", help="Replay the case.json of an earlier run.")
    ] = None,
    shrunk: Annotated[
        bool, typer.Option("--shrink/--no-shrink", help="Minimize a failing run before saving it.")
    ] = True,
    go_on: Annotated[
        bool, typer.Option("--keep-going", help="Run all seeds, even after one has failed.")
    ] = False,
    all_marks: Annotated[
        bool, typer.Option("--all-marks", help="Also fail if a coverage point is never hit.")
    ] = False,
    out: Annotated[
        Path | None, typer.Option("--out", help="Output folder (default: results/sim-TIME).")
    ] = None,
    json_file: Annotated[
        Path | None, typer.Option("--json", help="Write the statistics to this file.")
    ] = None,
    output: Annotated[
        Output,
        make_output_option("the statistics or, for a single run, its seed, violation, hash and folder"),
    ] = Output.table,
) -> None:
    """Runs the system that the command is named after."""
    if replay is not None and case is not None:
        raise CliError("--replay runs a seed, --case a file: give one of them")
    if replay is not None:
        _refuse_options(context, _CAMPAIGN_OPTIONS, "--replay runs one seed")
    if case is not None:
        _refuse_options(
            context,
            _CAMPAIGN_OPTIONS | {"rule": "--break-rule", "settings": "--set"},
            "--case takes its settings from the file",
        )
    from faultlab.systems.simulations import simulation_of
    from faultlab_cli.simulated import campaigns
    from faultlab_cli.terminal.console import PipedConsole

    console = PipedConsole(stderr=output is not Output.table)
    simulation = campaigns.configure(simulation_of(context.info_name or ""), rule, settings or ())
    folder = out or Path("results") / f"sim-{datetime.now():%Y%m%d-%H%M%S}"
    check_folder(folder)
    if case is not None:
        raise typer.Exit(campaigns.replay_file(console, simulation, case, folder, shrunk, output))
    if replay is not None:
        seed_case = simulation.case_of(replay, rule)
        raise typer.Exit(campaigns.replay(console, simulation.system, seed_case, folder, shrunk, output))
    if json_file is not None:
        check_file(json_file)
        check_replaceable(json_file)
    campaign = campaigns.Campaign(
        simulation=simulation,
        seeds=range(first_seed, first_seed + seeds),
        jobs=min(jobs or os.cpu_count() or 1, MAX_JOBS),
        rule=rule,
        folder=folder,
        shrunk=shrunk,
        go_on=go_on,
        all_marks=all_marks,
        json_file=json_file,
        output=output,
    )
    raise typer.Exit(campaigns.run(console, campaign))


for _system, _what in {
    "raft": "Raft clusters",
    "shards": "sharded stores",
    **{name: f"{name.title()} groups" for name in HOSTED},
}.items():
    app.command(
        _system,
        help=f"Simulate {_what} under random faults. Exits with 0 if every invariant held, otherwise 1.",
    )(simulate)


def _refuse_options(context: typer.Context, options: dict[str, str], reason: str) -> None:
    """Raises CliError if one of the options was given, because it would have no effect."""
    given = []
    for name, option in options.items():
        source = context.get_parameter_source(name)
        if source is not None and source.name != "DEFAULT":
            given.append(option)
    if given:
        raise CliError(f"{reason}: leave {' and '.join(given)} out")
