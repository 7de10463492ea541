"""`faultlab images`: the programs and folders that image names resolve to in the embedded world."""

# Imports inside functions are deferred to keep start-up fast.

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from faultlab_cli.commands.lazy import TYPER_SETTINGS
from faultlab_cli.options import make_output_option
from faultlab_cli.terminal.documents import Output, print_document

if TYPE_CHECKING:
    from faultlab_embedded.images.build import Build
    from faultlab_embedded.images.folders.builder import BuiltImage
    from faultlab_embedded.images.resolver import Resolver

app = typer.Typer(
    help="Manage the programs and Python folders that the embedded world runs for images.",
    no_args_is_help=True,
    **TYPER_SETTINGS,
)

OutputOfList = Annotated[Output, make_output_option("a list of programs with `name`, `images` and `builds`")]


@app.command()
def add(
    name: Annotated[
        str,
        typer.Argument(
            metavar="IMAGE", help="The image's name, such as myshop:1.0. The tag * matches every tag."
        ),
    ],
    path: Annotated[
        Path,
        typer.Argument(
            metavar="FOLDER",
            exists=True,
            file_okay=False,
            help="Python code with its requirements.txt and, if it has one, its Dockerfile.",
        ),
    ],
    file: Annotated[
        Path | None,
        typer.Option(
            "--file", "-f", exists=True, dir_okay=False, help="The Dockerfile (default: the one in FOLDER)."
        ),
    ] = None,
    target: Annotated[str, typer.Option(metavar="STAGE", help="The build stage (default: the last).")] = "",
    build_args: Annotated[
        list[str] | None, typer.Option("--build-arg", metavar="NAME=VALUE", help="A value for an ARG.")
    ] = None,
    index_url: Annotated[
        str, typer.Option(metavar="URL", help="The package index, in place of the Dockerfile's or pip's own.")
    ] = "",
    extra_index_urls: Annotated[
        list[str] | None,
        typer.Option("--extra-index-url", metavar="URL", help="Another package index, as for pip."),
    ] = None,
) -> None:
    """Register a folder of Python code under an image's name, and install its requirements."""
    import shlex

    from faultlab_cli.errors import CliError
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_cli.world import images

    if name.partition(":")[0] == "faultlab/faultlab":
        raise CliError(f"{name} is the lab's own image: choose another name")
    if not all("=" in build_arg for build_arg in build_args or ()):
        raise CliError("write --build-arg NAME=VALUE")
    with images.open_resolver() as resolver:
        from faultlab_embedded.images.folders import indexes
        from faultlab_embedded.images.folders.registry import Folder, validate_name

        name = validate_name(name)
        extra = tuple(extra_index_urls or ())
        if not all(map(indexes.is_remote, (index_url, *extra) if index_url else extra)):
            raise CliError("write a package index as a URL, such as https://pypi.example.com/simple")
        values = dict(build_arg.partition("=")[::2] for build_arg in build_args or ())
        dockerfile = str(file.resolve()) if file else ""
        folder = Folder(
            str(path.resolve()), dockerfile, target, values, index_url, extra, indexes.read_shell_variables()
        )
        built = images.build_folder(resolver, name, folder, PipedConsole(stderr=True, highlight=False))
        resolver.folders.add(name, folder)
        stage = built.stage
        typer.echo(f"{name} stands for {built.to_image().description}")
    masker = images.build_masker(folder.build_args | stage.variables)
    words = (*stage.entrypoint, *stage.command)
    # Word by word first, since quoting for the shell disguises the quotes inside `sh -c SCRIPT`.
    command = masker.mask(shlex.join(map(masker.mask, words))) or "the container's command"
    typer.echo(f"It runs {command} in {stage.working_dir}" + ("" if stage.installs else ", with no packages"))
    typer.echo("Each new pod gets the folder as it is then; running pods keep what they have.")


@app.command()
def remove(name: Annotated[str, typer.Argument(metavar="IMAGE", help="A name given to `add`.")]) -> None:
    """Undo `add`. The folder and running pods are not touched; `prune` frees the packages."""
    from faultlab_cli.world.images import open_resolver

    with open_resolver() as resolver:
        typer.echo(f"{name} no longer stands for {resolver.folders.remove(name).path}")


@app.command("list")
def list_images(output: OutputOfList = Output.table) -> None:
    """List the known images, and the versions that are installed or cached."""
    from faultlab_cli.world.images import open_resolver
    from faultlab_embedded.images.cache import measure_size_bytes
    from faultlab_embedded.images.versions import format_version

    programs: list[dict[str, Any]] = []
    with open_resolver() as resolver:
        for program in resolver.programs:
            builds = [
                {
                    "version": format_version(build.version) or "-",
                    "source": build.source,
                    "sizeBytes": measure_size_bytes(build.directory) if build.cached else None,
                    "directory": str(build.directory),
                }
                for build in resolver.list_builds(program)
            ]
            programs.append({"name": program.name, "images": list(program.images), "builds": builds})
        for name, folder in resolver.folders.read().items():
            built = _find_built_folder(resolver, name)
            build = {
                "version": f"python {format_version(built.python.build.version)}" if built else "-",
                "source": "folder",
                "sizeBytes": measure_size_bytes(built.packages) if built else None,
                "directory": folder.path,
            }
            programs.append({"name": name, "images": [name], "builds": [build]})
    if output is Output.table:
        _print_table(programs)
    else:
        print_document(programs, output)


@app.command()
def pull(
    names: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[IMAGE]...",
            help="Images such as postgres:18 (default: those of the lab's scenarios, except the published "
            "findings).",
        ),
    ] = None,
    no_build: Annotated[
        bool, typer.Option("--no-build", help="Build nothing: take only what can be fetched.")
    ] = False,
    everything: Annotated[
        bool,
        typer.Option("--all", "-a", help="Without IMAGE, also fetch the images of the published findings."),
    ] = False,
) -> None:
    """Fetch images from conda-forge or Maven Central. Build missing versions of etcd and NATS with Go."""
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_cli.world import images

    console = PipedConsole(stderr=True, highlight=False)
    with images.open_resolver() as resolver:
        lab_images = [name for name in names or () if name.partition(":")[0] == "faultlab/faultlab"]
        for name in names or ():
            if name not in lab_images and not resolver.folders.find(name):
                resolver.find_program(name)  # Rejects a misspelled name before any download.
        library = images.list_library_images(with_findings=everything)
        for name in names or library:
            if name in lab_images:
                typer.echo(f"{name}: this Python environment; there is nothing to fetch")
                continue
            if folder := resolver.folders.find(name):
                built = images.build_folder(resolver, name, folder, console)
                typer.echo(f"{name}: {built.to_image().description}")
                continue
            with images.show_progress_bar(name, console) as progress:
                found = resolver.pull(name, progress, build=not no_build, any_version=name in library)
            typer.echo(f"{name}: {found.description}")
            images.warn_of_substitution(found.substitution, console)


@app.command()
def prune(
    everything: Annotated[
        bool,
        typer.Option(
            "--all", "-a", help="Also remove the versions that the lab's scenarios and your folders use."
        ),
    ] = False,
) -> None:
    """Remove cached images that are not used by a running pod, a built-in scenario or an added folder."""
    from faultlab_cli.world.images import MIB, list_library_images, open_resolver
    from faultlab_embedded.images.cache import measure_size_bytes
    from faultlab_embedded.images.versions import format_version

    freed = 0
    with open_resolver() as resolver:
        scenario_images = [] if everything else list_library_images(with_findings=True)
        scenario_builds: list[Build] = []
        for name in scenario_images:
            if image := resolver.resolve_offline(name, any_version=True):
                scenario_builds.extend(image.builds)
        folder_images = (
            [] if everything else [_find_built_folder(resolver, name) for name in resolver.folders.read()]
        )
        folder_entries: list[Path] = []
        for built in folder_images:
            if built:
                folder_entries.extend(built.entries)
        for entry in resolver.cache.list_folder_entries():
            size = measure_size_bytes(entry)
            if entry not in folder_entries and resolver.cache.remove(entry):
                freed += size
        for build in resolver.cache.list_builds():
            name = f"{build.program} {format_version(build.version)}"
            size = measure_size_bytes(build.directory)
            if build in scenario_builds:
                typer.echo(f"Kept {name}: the lab's scenarios use it (--all removes it)")
            elif build.directory in folder_entries:
                typer.echo(f"Kept {name}: an added folder uses it (--all removes it)")
            elif resolver.cache.remove(build.directory):
                typer.echo(f"Removed {name}")
                freed += size
            else:
                typer.echo(f"Kept {name}: a running pod uses it")
        resolver.cache.remove_leftovers()
    typer.echo(f"Freed {freed / MIB:.0f} MiB")


def _find_built_folder(resolver: Resolver, name: str) -> BuiltImage | None:
    """Returns an added folder's image; None if it is not installed, or the folder is gone or broken."""
    from faultlab_embedded.images.errors import ImageError
    from faultlab_embedded.images.folders.builder import find_built

    folder = resolver.folders.find(name)
    try:
        return find_built(resolver.settings, name, folder) if folder else None
    except ImageError:
        return None


def _print_table(programs: list[dict[str, Any]]) -> None:
    """Prints a row for each build of each program, and "not pulled" for a program without builds."""
    from faultlab_cli.world.images import MIB

    rows = [("IMAGE", "VERSION", "SOURCE", "SIZE", "DIRECTORY")]
    for program in programs:
        image = program["images"][0]
        for build in program["builds"]:
            size = "-" if build["sizeBytes"] is None else f"{build['sizeBytes'] / MIB:.0f} MiB"
            rows.append((image, build["version"], build["source"], size, build["directory"]))
        if not program["builds"]:
            rows.append((image, "-", "not pulled", "-", "-"))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        typer.echo("   ".join(map(str.ljust, row, widths, strict=False)).rstrip())
