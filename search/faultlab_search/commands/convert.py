"""`faultlab convert compose`."""

# Imports inside functions are deferred to keep start-up fast.

from pathlib import Path
from typing import Annotated

import typer

from faultlab_cli.options import DEFAULT_LAB_NAMESPACE, AllowOutside, Overrides, Without


def convert_compose(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="A Compose file.")] = Path("compose.yaml"),
    overrides: Overrides = None,
    without: Without = None,
    allow_outside: AllowOutside = False,
) -> None:
    """Print a Compose file's Kubernetes manifests, and every difference on standard error. Needs no cluster.

    The Secrets that they refer to are not printed.
    """
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_search.compose.isolation import build_egress_policy
    from faultlab_search.compose.project import ComposeOptions, read_project
    from faultlab_search.compose.translation import Translation

    console = PipedConsole(stderr=True, highlight=False, soft_wrap=True)
    project = read_project(ComposeOptions(file, overrides or (), without or ()), console)
    translation = Translation(project, on_cluster=True)
    policies = [] if allow_outside else [build_egress_policy(DEFAULT_LAB_NAMESPACE)]
    typer.echo(translation.format_manifests(policies), nl=False)
    for note in translation.list_notes():
        console.print(note)
    if policies:
        console.print(
            "Added: a NetworkPolicy. Unlike `faultlab find`, kubectl does not test that it is enforced."
        )
    if secrets := translation.volumes.secrets:
        console.print(f"Not printed: the Secrets {', '.join(secrets)}. `faultlab find` creates them.")
