"""`faultlab wal`: inspects and verifies a member's log and snapshots on disk."""

# Imports inside functions are deferred to keep start-up fast.

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from faultlab_cli.commands.lazy import TYPER_SETTINGS
from faultlab_cli.errors import CliError
from faultlab_cli.options import make_output_option
from faultlab_cli.terminal.documents import Output, print_document

if TYPE_CHECKING:
    from faultlab.systems.raft.storage.inspection import WalReport

EXIT_CODES = {"ok": 0, "torn": 1, "damaged": 65}
"""The exit codes of `verify`.

65 is the code with which the member itself ends (EXIT_DATA), and 2 is reserved for wrong arguments.
"""
EXIT_NO_LOG = 66
"""EX_NOINPUT of sysexits.h: there is no log to judge."""
EXIT_TRY_AGAIN = 75
"""EX_TEMPFAIL of sysexits.h: the log cannot be judged, because the member changed it during every read."""

app = typer.Typer(
    help="Inspect a Raft member's log on disk. Read-only, so it is safe while the member is running.",
    no_args_is_help=True,
    **TYPER_SETTINGS,
)

Directory = Annotated[
    Path, typer.Argument(help="A member's data directory, or the directory of one id in it.")
]
AsJson = Annotated[bool, typer.Option("--json", help="Same as --output json.")]
OutputOfWal = Annotated[Output, make_output_option("a list with one object for each id")]


@app.command()
def inspect(
    directory: Directory,
    groups: Annotated[
        int, typer.Option("--groups", "-g", min=0, help="How many of the last groups to show.")
    ] = 10,
    as_json: AsJson = False,
    output: OutputOfWal = Output.table,
) -> None:
    """Show segments, groups, snapshots, configuration, terms and ranges of entries."""
    reports = _read_reports(directory, groups)
    if as_json or output is not Output.table:
        print_document(_to_plain_data(reports), Output.json if as_json else output)
        return
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_cli.terminal.wal_output import print_report

    console = PipedConsole()
    for report in reports:
        print_report(console, report)


@app.command()
def verify(directory: Directory, as_json: AsJson = False, output: OutputOfWal = Output.table) -> None:
    """Check whether a member can start from this log. Exit codes: 0 ok, 1 torn tail (cut off at start),
    65 damaged (the member refuses to start), 66 no log found, 75 it changed during every read."""
    reports = _read_reports(directory, 0)
    if as_json or output is not Output.table:
        print_document(_to_plain_data(reports), Output.json if as_json else output)
    else:
        from faultlab_cli.terminal.console import PipedConsole
        from faultlab_cli.terminal.wal_output import format_verdict

        console = PipedConsole()
        for report in reports:
            console.print(format_verdict(report), soft_wrap=True)
    raise typer.Exit(max(EXIT_CODES[report.state] for report in reports))


def _read_reports(directory: Path, groups: int) -> list[WalReport]:
    """Inspects the log of each member found in `directory`.

    Raises CliError with its own exit code if a log is missing, unreadable or keeps changing.
    """
    from faultlab.runtime.files import RealFiles
    from faultlab.systems.raft.storage.inspection import (
        LogKeepsChanging,
        NoLogFound,
        find_member_directories,
        inspect_directory,
    )

    files = RealFiles()
    try:
        return [
            inspect_directory(files, member_directory, groups)
            for member_directory in find_member_directories(files, directory)
        ]
    except NoLogFound as error:
        raise CliError(str(error), EXIT_NO_LOG) from error
    except LogKeepsChanging as error:
        raise CliError(str(error), EXIT_TRY_AGAIN) from error
    except OSError as error:
        raise CliError(
            f"cannot read {error.filename or directory}: {error.strerror}; run this as the same user"
            " as the member",
            EXIT_NO_LOG,
        ) from error


def _to_plain_data(value: Any) -> Any:
    """Converts structs and named tuples, also nested ones, to dicts with camelCase keys.

    Those that members exchange would otherwise encode as bare arrays.
    """
    import msgspec

    if isinstance(value, msgspec.Struct):
        fields = msgspec.structs.fields(value)
        return {_to_camel_case(field.name): _to_plain_data(getattr(value, field.name)) for field in fields}
    if isinstance(value, tuple) and hasattr(value, "_asdict"):
        return {_to_camel_case(name): field_value for name, field_value in value._asdict().items()}
    if isinstance(value, (list, tuple)):
        return [_to_plain_data(element) for element in value]
    if isinstance(value, dict):
        return {key: _to_plain_data(element) for key, element in value.items()}
    return value


def _to_camel_case(name: str) -> str:
    first, *rest = name.split("_")
    return first + "".join(map(str.capitalize, rest))
