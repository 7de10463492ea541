"""`faultlab doctor` and `version`: this machine, and what is installed on it."""

from typing import Annotated

import typer

from faultlab import __version__
from faultlab_cli.options import output_option
from faultlab_cli.terminal.documents import Output, show


def doctor(
    as_json: Annotated[bool, typer.Option("--json", help="Same as --output json.")] = False,
    output: Annotated[
        Output, output_option("`embeddedWorld` and the checks, each with its remedy")
    ] = Output.table,
) -> None:
    """Check what this machine supports, and show how to enable anything that is missing."""
    from faultlab_cli.doctor import run_doctor
    from faultlab_cli.terminal.console import PipedConsole

    raise typer.Exit(run_doctor(PipedConsole(markup=True), as_json, output))


def version(output: Annotated[Output, output_option("an object with `version`")] = Output.table) -> None:
    """Print the version."""
    if output is not Output.table:
        show({"version": __version__}, output)
        return
    typer.echo(f"faultlab {__version__}")
