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

from faultlab.garbage_collector import fast_imports

with fast_imports():
    import typer

    from faultlab import __version__
    from faultlab.add_ons import ADD_ONS
    from faultlab_cli.commands import lazy
    from faultlab_cli.errors import CliError
    from faultlab_cli.terminal.broken_pipe import EXIT_CLOSED, OutputClosed

_YOUNG_OBJECTS = 20_000
"""The garbage collector's first threshold."""

COMMANDS: lazy.Sections = {
    "Run and judge": {
        "run": "faultlab_cli.commands.runs:run",
        "find": ADD_ONS["find"],
        "try": ADD_ONS["try"],
        "scenarios": "faultlab_cli.commands.library:scenarios",
        "faults": "faultlab_cli.commands.library:faults",
        "report": "faultlab_cli.commands.runs:report",
        "compare": "faultlab_cli.commands.runs:compare",
        "check": "faultlab_cli.commands.runs:check",
        "judge": "faultlab_cli.commands.runs:judge",
        "test": ADD_ONS["test"],
        "client": "faultlab_cli.commands.client:app",
        "witness": "faultlab_cli.commands.witness:witness",
        "convert": "faultlab_cli.commands.convert:app",
        "sim": "faultlab_cli.commands.sim:app",
    },
    "Learn": {
        "learn": ADD_ONS["learn"],
        "sandbox": ADD_ONS["sandbox"],
        "exercise": ADD_ONS["exercise"],
    },
    "Watch": {
        "top": "faultlab_cli.commands.watching:top",
        "events": "faultlab_cli.commands.watching:events",
    },
    "The store": {
        "connect": "faultlab_cli.commands.pods:connect",
    },
    "The embedded world": {
        "up": "faultlab_cli.commands.embedded:up",
        "status": "faultlab_cli.commands.embedded:status",
        "down": "faultlab_cli.commands.embedded:down",
        "images": "faultlab_cli.commands.images:app",
    },
    "Objects, as with kubectl": {
        "get": "faultlab_cli.commands.objects:get",
        "apply": "faultlab_cli.commands.objects:apply",
        "explain": "faultlab_cli.commands.explain:explain",
        "describe": "faultlab_cli.commands.objects:describe",
        "logs": "faultlab_cli.commands.objects:logs",
        "exec": "faultlab_cli.commands.pods:execute",
        "port-forward": "faultlab_cli.commands.pods:port_forward",
        "delete": "faultlab_cli.commands.objects:delete",
    },
    "Locks": {
        "lock": "faultlab_cli.commands.locks:lock",
    },
    "This machine": {
        "doctor": "faultlab_cli.commands.machine:doctor",
        "docs": "faultlab_cli.commands.docs:docs",
        "examples": "faultlab_cli.commands.examples:examples",
        "wal": "faultlab_cli.commands.wal:app",
        "version": "faultlab_cli.commands.machine:version",
    },
}
"""All commands, by their heading on the help page.

A new command needs one line here and a function in `commands`, whose docstring is its help.
"""

EXIT_INTERRUPTED = 130

app = typer.Typer(name="faultlab", cls=lazy.build_group_class(COMMANDS), **lazy.ROOT_TYPER_SETTINGS)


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
    from faultlab_cli.terminal.escaping import escape_controls

    name = typer.style("faultlab: ", fg=typer.colors.RED)
    typer.echo(
        name + escape_controls(str(error)), err=True, color=False if os.environ.get("NO_COLOR") else None
    )
