"""`faultlab up`, `down` and `status`: the embedded world of this machine."""

import sys
from typing import TYPE_CHECKING, Annotated, Any

import typer

from faultlab_cli.options import make_output_option
from faultlab_cli.terminal.documents import Output, print_document

if TYPE_CHECKING:
    from faultlab_embedded.world import WorldInfo

OutputOfWorld = Annotated[
    Output,
    make_output_option("`running` and, if it is true, page, locust, api, kubeconfig, pid and startedAt"),
]


def up(output: OutputOfWorld = Output.table) -> None:
    """Start the embedded world (an API server and a node on this machine) and leave it running."""
    from faultlab_cli.world.lab import start

    info = start(persist=True)
    from faultlab_cli.cluster.page import get_embedded_page_url

    page = get_embedded_page_url(info, lambda message: typer.echo(message, err=True))
    if output is not Output.table:
        print_document(_build_status_document(info), output)
        return
    typer.echo("The embedded world is up.")
    _print_pages(info, page)
    typer.echo(f"  kubectl  export KUBECONFIG={info.kubeconfig}")
    typer.echo("  next     faultlab run raft-leader-partition")


def down(
    purge: Annotated[
        bool, typer.Option("--purge", help="Also delete its state: objects, volumes, logs.")
    ] = False,
) -> None:
    """Stop the embedded world and everything in it."""
    from faultlab_cli.world.lab import stop

    typer.echo("The embedded world is down." if stop(purge=purge) else "The embedded world was not running.")


def status(output: OutputOfWorld = Output.table) -> None:
    """Show whether the embedded world is running, and its addresses. Exits with 1 if it is not running."""
    from faultlab_cli.world.contexts import warn_of_full_disk
    from faultlab_cli.world.lab import find_running

    info = find_running()
    if info is not None:
        warn_of_full_disk()
    if output is not Output.table:
        print_document(_build_status_document(info), output)
        raise typer.Exit(0 if info else 1)
    if info is None:
        typer.echo("The embedded world is not running; `faultlab up` starts it.")
        raise typer.Exit(1)
    from faultlab_cli.cluster.page import get_embedded_page_url

    typer.echo(f"The embedded world has been up since {info.started_at} (process {info.pid}).")
    _print_pages(info, get_embedded_page_url(info))
    typer.echo(f"  API      {info.api_url}")
    typer.echo(f"  kubectl  export KUBECONFIG={info.kubeconfig}")


def _print_pages(info: WorldInfo, page: str) -> None:
    """Prints the URLs of the lab's page and Locust's dashboard, and how to get a token that is left out."""
    from faultlab_cli.cluster.page import format_page_url
    from faultlab_cli.world.lab_manifests import build_locust_url

    printed = format_page_url(page, is_terminal=sys.stdout.isatty())
    hint = "" if printed == page else " (`faultlab status -o json` has the link with its token)"
    typer.echo(f"  page     {printed}{hint}")
    typer.echo(f"  Locust   {build_locust_url(info.pages_url)}/")


def _build_status_document(info: WorldInfo | None) -> dict[str, Any]:
    """Returns whether the embedded world runs and, if so, its addresses, PID and start time."""
    if info is None:
        return {"running": False}
    from faultlab_cli.cluster.page import get_embedded_page_url
    from faultlab_cli.world.lab_manifests import build_locust_url

    return {
        "running": True,
        "page": get_embedded_page_url(info),
        "locust": f"{build_locust_url(info.pages_url)}/",
        "api": info.api_url,
        "kubeconfig": info.kubeconfig,
        "pid": info.pid,
        "startedAt": info.started_at,
    }
