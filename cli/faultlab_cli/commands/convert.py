"""`faultlab convert`: turns other tools' manifests into the lab's."""

from typing import TYPE_CHECKING, Annotated, Any

import typer

from faultlab.add_ons import load_add_on
from faultlab_cli.commands.lazy import TYPER_SETTINGS
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.documents import to_yaml
from faultlab_cli.terminal.escaping import escape_controls

if TYPE_CHECKING:
    from faultlab_cli.convert.chaos_mesh import Conversion, Converter
    from faultlab_cli.witness.sources import FoundManifest

app = typer.Typer(no_args_is_help=True, **TYPER_SETTINGS)


@app.callback()
def _convert() -> None:
    """Convert Chaos Mesh manifests and Compose files into the lab's manifests."""


app.command("compose")(load_add_on("convert compose"))


@app.command("chaos-mesh")
def chaos_mesh(
    files: Annotated[
        list[str],
        typer.Argument(
            metavar="FILE...",
            help="YAML or JSON files, folders with their subfolders, or - for standard input.",
        ),
    ],
    system: Annotated[
        str | None,
        typer.Option(
            metavar="KIND/NAME",
            help="The system that owns the pods (default: inferred from their labels).",
        ),
    ] = None,
) -> None:
    """Print the equivalent faults and Scenarios as YAML, and every difference on standard error. Needs no
    cluster.

    Exits 0 if everything was converted, 1 if a manifest or step has no equivalent, and 2 for invalid input.
    """
    from faultlab_cli.convert.chaos_mesh import Converter
    from faultlab_cli.witness.sources import SkippedFile, read_sources

    sources: list[FoundManifest | SkippedFile] = []
    for file in files:
        sources.extend(read_sources(file))
    converter = Converter(_parse_system_reference(system))
    complete = True
    results: list[dict[str, Any]] = []
    identities: set[tuple[str, str | None, str]] = set()
    for source in sources:
        if isinstance(source, SkippedFile):
            complete = complete and not source.has_experiments
            typer.echo(escape_controls(str(source)), err=True)
            continue
        title = _format_title(source)
        conversion = _convert_manifest(converter, source, title)
        for identity in map(_get_identity, conversion.manifests):
            if identity in identities:
                conversion.notes.append(
                    f"applying it would replace an earlier {identity[0]} of this name: rename one"
                )
            identities.add(identity)
        results += conversion.manifests
        complete = complete and conversion.complete
        for note in conversion.notes:
            typer.echo(escape_controls(f"{title}: {note}"), err=True)
    if all(isinstance(source, SkippedFile) for source in sources):
        raise CliError(f"found no manifest in {', '.join(files)}")
    typer.echo("---\n".join(map(to_yaml, results)), nl=False)
    if results and system is None:
        typer.echo(
            "Faults act only on a system's members: declare your pods with an ExistingSystem.", err=True
        )
    raise typer.Exit(0 if complete else 1)


def _convert_manifest(converter: Converter, found: FoundManifest, title: str) -> Conversion:
    """Converts one manifest. Raises CliError if it is invalid.

    If the manifest has no equivalent, returns an empty conversion with the reason.
    """
    from faultlab_cli.convert.chaos_mesh import Conversion
    from faultlab_cli.convert.draft import NoEquivalent

    try:
        return converter.convert(found.document)
    except NoEquivalent as reason:
        return Conversion([], [f"not converted: {reason}"], complete=False)
    except CliError as error:
        raise CliError(f"{found.source}: {title}: {error}") from error


def _format_title(found: FoundManifest) -> str:
    """Returns what messages call a manifest, such as `PodChaos kill-web`."""
    metadata = found.document.get("metadata") or {}
    name = metadata.get("name") or metadata.get("generateName") or f"in {found.source}"
    return f"{found.document.get('kind') or 'manifest'} {name}"


def _get_identity(fault: dict[str, Any]) -> tuple[str, str | None, str]:
    """Returns the kind, namespace and name of a manifest."""
    return fault["kind"], fault["metadata"].get("namespace"), fault["metadata"]["name"]


def _parse_system_reference(text: str | None) -> dict[str, str] | None:
    """Parses the KIND/NAME of `--system`, ignoring the kind's case.

    Returns None if the option is absent, and raises CliError if it is invalid.
    """
    from faultlab_operator.systems import SYSTEMS

    if text is None:
        return None
    kind_text, _, name = text.partition("/")
    kind = next((known_kind for known_kind in SYSTEMS if known_kind.lower() == kind_text.lower()), None)
    if kind is None or not name:
        raise CliError(f"--system {text!r}: write KIND/NAME, with one of {', '.join(SYSTEMS)}")
    return {"kind": kind, "name": name}
