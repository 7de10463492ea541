"""The entry point of `faultlab`: the table of commands, and the mapping of errors to exit codes."""

# Imports inside functions are deferred to keep start-up fast.

import atexit
import gc
import io
import os
import signal
import sys
from itertools import chain
from typing import Annotated

import typer

from faultlab import __version__
from faultlab_cli.commands import lazy as lazy_commands
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.broken_pipe import EXIT_CLOSED, OutputClosed
from faultlab_cli.terminal.escaping import escape_controls

_YOUNG_OBJECTS = 20_000
"""The garbage collector's first threshold."""

COMMANDS: lazy_commands.Sections = {
    "Run and judge": {
        "run": "commands.runs:run",
        "find": "commands.find:find",
        "try": "commands.discovery:try_namespace",
        "scenarios": "commands.library:scenarios",
        "faults": "commands.library:faults",
        "report": "commands.runs:report",
        "compare": "commands.runs:compare",
        "check": "commands.runs:check",
        "judge": "commands.runs:judge",
        "test": "commands.nodes:nodes_under_test",
        "client": "commands.client:app",
        "witness": "commands.witness:witness",
        "convert": "commands.convert:app",
        "sim": "sim:app",
    },
    "Learn": {
        "learn": "commands.learn:learn",
        "sandbox": "commands.sandbox:sandbox",
        "exercise": "commands.exercise:exercise",
    },
    "Watch": {
        "top": "commands.watching:top",
        "events": "commands.watching:events",
    },
    "The store": {
        "connect": "commands.pods:connect",
    },
    "The embedded world": {
        "up": "commands.embedded:up",
        "status": "commands.embedded:status",
        "down": "commands.embedded:down",
        "images": "commands.images:app",
    },
    "Objects, as with kubectl": {
        "get": "commands.objects:get",
        "apply": "commands.objects:apply",
        "explain": "commands.explain:explain",
        "describe": "commands.objects:describe",
        "logs": "commands.objects:logs",
        "exec": "commands.pods:execute",
        "port-forward": "commands.pods:port_forward",
        "delete": "commands.objects:delete",
    },
    "Locks": {
        "lock": "commands.locks:lock",
    },
    "This machine": {
        "doctor": "commands.machine:doctor",
        "docs": "commands.docs:docs",
        "examples": "commands.examples:examples",
        "wal": "wal:app",
        "version": "commands.machine:version",
    },
}
"""All commands, by their heading on the help page.

A new command needs one line here and a function in `commands`, whose docstring is its help.
"""

EXIT_INTERRUPTED = 130

app = typer.Typer(
    name="faultlab", cls=lazy_commands.build_group_class(COMMANDS), **lazy_commands.ROOT_TYPER_SETTINGS
)


@app.callback(invoke_without_command=True)
def _faultlab(
    ctx: typer.Context,
    version: Annotated[bool, typer.Option("--version", help="Print the version and exit.")] = False,
) -> None:
    """A chaos lab for distributed systems on Kubernetes: apply a manifest, watch, read the verdict."""
    if version:
        typer.echo(f"faultlab {__version__}")
        raise typer.Exit
    if ctx.invoked_subcommand is None:
        from faultlab_cli.commands.welcome import print_welcome

        print_welcome(chain.from_iterable(COMMANDS.values()))
        # Fail, so that a script whose arguments were empty by mistake does not continue as after a Pass.
        raise typer.Exit(2)


def _terminate(signum: int, _frame: object) -> None:
    """Turns SIGTERM into Ctrl-C, so that a run is healed and cleaned up in the same way."""
    del signum
    raise KeyboardInterrupt


def main() -> None:
    """Runs the command line.

    Every expected error becomes one line on standard error and an exit code. An unexpected error prints a
    traceback and exits with 2.
    """
    # Block optional imports of httpx, which take half of a small command's time: its own command line, with
    # rich and pygments, and HTTP/2, which nothing here uses.
    for module in ("httpx._main", "h2"):
        sys.modules.setdefault(module, None)  # type: ignore[arg-type]
    # Imports leave little garbage, and at the exit Python would search all remaining objects for more.
    gc.set_threshold(_YOUNG_OBJECTS)
    atexit.register(gc.freeze)
    signal.signal(signal.SIGTERM, _terminate)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="replace")  # Windows' old encodings have no arrows and check marks.
    try:
        app(standalone_mode=True)
    except SystemExit as ending:
        if ending.code == 2:  # Typer has refused an argument.
            _advise_on_examples()
        raise
    except CliError as error:
        _print_error(error)
        _advise_on_examples()
        sys.exit(error.code)
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
    except OutputClosed:
        sys.exit(EXIT_CLOSED)
    except Exception as error:
        if isinstance(error, OSError) and error.filename:  # a path that is too long, or not ours to read
            _print_error(CliError(f"{error.filename}: {error.strerror}"))
            _advise_on_examples()
            sys.exit(2)
        from rich.console import Console

        # Python's own exit code 1 would read as the verdict Fail.
        Console(stderr=True).print_exception()
        sys.exit(2)


def _advise_on_examples() -> None:
    """Says how to get an example, if the failed command names one that is not in the current folder."""
    from faultlab_cli.bundled.examples import find_uncopied

    if path := find_uncopied(sys.argv[1:]):
        typer.echo(f"{path} is one of the lab's examples. `faultlab examples` copies them here.", err=True)


def _print_error(error: CliError) -> None:
    """Prints the error to stderr after a red "faultlab: ", with control characters escaped."""
    name = typer.style("faultlab: ", fg=typer.colors.RED)
    typer.echo(
        name + escape_controls(str(error)), err=True, color=False if os.environ.get("NO_COLOR") else None
    )
