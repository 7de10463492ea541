"""The options that several commands share, each defined once."""

from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import typer

DEFAULT_NAMESPACE = "faultlab"
"""The namespace used if neither the command nor the context names one."""
DEFAULT_LAB_NAMESPACE = "faultlab-system"


class World(StrEnum):
    """The values of `--world`."""

    embedded = "embedded"
    kubernetes = "kubernetes"


class RunWorld(StrEnum):
    """The values of `--world` for running a scenario."""

    embedded = "embedded"
    kubernetes = "kubernetes"
    simulation = "simulation"


def make_output_option(document: str) -> Any:
    """Returns the option `--output`. `document` describes, for the help, what json or yaml prints."""
    return typer.Option("--output", "-o", help=f"json or yaml prints {document}.")


Namespace = Annotated[
    str | None,
    typer.Option("--namespace", "-n", help="The namespace (default: the context's, or faultlab)."),
]
WorldOption = Annotated[
    World | None,
    typer.Option(
        "--world",
        help="The embedded world of this machine (the default), or the cluster of the current kube context.",
    ),
]
RunWorldOption = Annotated[
    RunWorld | None,
    typer.Option(
        "--world",
        help="The embedded world of this machine (the default), the cluster of the current kube context, or "
        "a simulation in virtual time (only for a RaftCluster).",
    ),
]
Context = Annotated[
    str | None,
    typer.Option("--context", help="Use this kube context; implies --world kubernetes."),
]
Kubeconfig = Annotated[
    Path | None,
    typer.Option(
        "--kubeconfig",
        help="Use this file (default: KUBECONFIG, ~/.kube/config); implies --world kubernetes.",
    ),
]
LabNamespace = Annotated[
    str,
    typer.Option("--lab-namespace", envvar="FAULTLAB_SYSTEM_NAMESPACE", help="The operator's namespace."),
]
Junit = Annotated[
    Path | None,
    typer.Option("--junit", metavar="FILE", help="Also write JUnit XML: one test case per expectation."),
]
Summary = Annotated[
    Path | None,
    typer.Option(
        "--summary",
        metavar="FILE",
        help="Also write a short Markdown summary ($GITHUB_STEP_SUMMARY is appended to).",
    ),
]
Out = Annotated[Path | None, typer.Option("--out", help="Output folder (default: results/NAME-TIME).")]
Overrides = Annotated[
    list[Path] | None,
    typer.Option(
        "--override", metavar="FILE", help="Merge this file into the Compose file. May be repeated."
    ),
]
Without = Annotated[
    list[str] | None,
    typer.Option("--without", metavar="SERVICE", help="Leave this Compose service out. May be repeated."),
]
Setup = Annotated[
    list[str] | None,
    typer.Option(
        "--setup",
        metavar="'SERVICE: COMMAND'",
        help="Run a migration or a seed in this Compose service before the load. May be repeated.",
    ),
]
AllowOutside = Annotated[
    bool,
    typer.Option(
        "--allow-outside",
        help="Let a Compose file's copy reach other systems, such as a real database or a package index.",
    ),
]
