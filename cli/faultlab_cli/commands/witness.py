"""`faultlab witness`: measures whether a fault that somebody else injected has the effect that it claims."""

from typing import Annotated, Any

import typer

from faultlab_cli.options import (
    DEFAULT_LAB_NAMESPACE,
    Context,
    Kubeconfig,
    LabNamespace,
    Namespace,
    WorldOption,
    make_output_option,
)
from faultlab_cli.terminal.documents import Output


def _make_expectation_option(name: str, help_text: str, metavar: str | None = None) -> Any:
    """Returns a Typer option that the help lists among the expectations for the link."""
    panel = "Expected from the first pod to the second (default: an undisturbed link)"
    return typer.Option(name, help=help_text, metavar=metavar, rich_help_panel=panel)


def witness(
    what: Annotated[
        list[str],
        typer.Argument(
            metavar="POD POD | FILE... | KIND/NAME",
            help="Two pods (NAME or NAMESPACE/NAME), files with Chaos Mesh manifests, or an applied one "
            "such as networkchaos/slow.",
        ),
    ],
    delay: Annotated[
        str | None, _make_expectation_option("--delay", "Expected one-way delay, such as 50ms.", "TIME")
    ] = None,
    loss: Annotated[
        str | None, _make_expectation_option("--loss", "Expected share of lost packets.", "PERCENT")
    ] = None,
    duplicate: Annotated[
        str | None,
        _make_expectation_option("--duplicate", "Expected share of duplicated packets.", "PERCENT"),
    ] = None,
    corrupt: Annotated[
        str | None, _make_expectation_option("--corrupt", "Expected share of corrupted packets.", "PERCENT")
    ] = None,
    rate: Annotated[
        str | None,
        _make_expectation_option(
            "--rate", "Expected bandwidth, such as 1Mbit. Saturates the link for 2 s.", "RATE"
        ),
    ] = None,
    partition: Annotated[
        bool, _make_expectation_option("--partition", "Expect that no packet arrives.")
    ] = False,
    port: Annotated[
        int | None, typer.Option(min=1, max=65_535, help="Send from this port, for a fault on one port.")
    ] = None,
    lookup: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="For DNSChaos: a name to look up (default: from its patterns)."),
    ] = None,
    step: Annotated[
        str | None, typer.Option(metavar="NAME", help="For a Workflow: the template to measure.")
    ] = None,
    since: Annotated[
        str | None,
        typer.Option(
            metavar="TIME",
            help="For kills: when the experiment began, as 30s (ago) or a timestamp (default: when it was "
            "applied, or else a minute ago, and then the verdict is never a mismatch).",
        ),
    ] = None,
    output: Annotated[
        Output, make_output_option("`verdict`, and `experiments` with their findings")
    ] = Output.table,
    namespace: Namespace = None,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Measure whether a fault takes effect: between two pods, or as a Chaos Mesh manifest claims.

    Exits 0 for confirmed, 1 for mismatch and 2 for inconclusive.
    """
    from faultlab_cli.witness import run
    from faultlab_cli.witness.claims import LinkClaim
    from faultlab_cli.witness.cluster import WitnessCluster
    from faultlab_cli.world.contexts import connect_existing

    claim = LinkClaim.from_options(delay, loss, duplicate, corrupt, rate, partition=partition)
    request = run.WitnessRequest.from_arguments(what, claim, port, lookup or [], step, since)
    kube = connect_existing(world, kubeconfig, context, code=2)
    with WitnessCluster(kube, lab_namespace) as cluster:
        reports = run.measure_request(cluster, request, namespace or kube.namespace)
    raise typer.Exit(run.print_reports(reports, output))
