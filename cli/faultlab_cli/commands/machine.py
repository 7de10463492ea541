"""`faultlab doctor` and `version`: this machine, and what is installed on it."""

from typing import Annotated

import typer

from faultlab import __version__
from faultlab_cli.errors import CliError
from faultlab_cli.options import (
    DEFAULT_LAB_NAMESPACE,
    Context,
    Kubeconfig,
    LabNamespace,
    WorldOption,
    make_output_option,
)
from faultlab_cli.terminal.documents import Output, print_document


def doctor(
    as_json: Annotated[bool, typer.Option("--json", help="Same as --output json.")] = False,
    output: Annotated[
        Output,
        make_output_option(
            "`embeddedWorld` and the checks, each with its remedy; for a cluster, its `nodes`"
        ),
    ] = Output.table,
    faults: Annotated[
        bool,
        typer.Option(
            "--faults",
            help="Search a running lab's nodes for anything that faults left behind. Exits 1 if there is "
            "something, 2 if a node or a pod could not be searched.",
        ),
    ] = False,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Check what this machine or a cluster's nodes support, and show how to enable anything that is missing.

    With --context, --kubeconfig or --world, it asks the lab that runs there which faults each node can do.
    It then exits 0 if every node can do every fault, 1 if not, and 2 if a node could not be checked.
    """
    from faultlab_cli.terminal.console import PipedConsole

    if not (faults or world or context is not None or kubeconfig):
        from faultlab_cli.doctor import run_doctor

        raise typer.Exit(run_doctor(PipedConsole(markup=True), as_json, output))

    from faultlab_cli.cluster.operator_pod import OperatorPod
    from faultlab_cli.doctor.faults import fetch_audit, print_audit
    from faultlab_cli.doctor.nodes import fetch_support, print_support
    from faultlab_cli.world.contexts import connect_existing

    if as_json:
        output = Output.json
    try:
        operator = OperatorPod(connect_existing(world, kubeconfig, context, code=2), lab_namespace)
        operator.await_ready(lambda text: typer.echo(text, err=True))
        operator.check_version()
        if faults:
            raise typer.Exit(print_audit(fetch_audit(operator), PipedConsole(), output))
        raise typer.Exit(print_support(fetch_support(operator), PipedConsole(), output))
    except CliError as error:
        if output is not Output.table:
            finding = "clean" if faults else "allSupported"
            print_document({finding: False, "nodes": [], "error": str(error)}, output)
        raise


def version(output: Annotated[Output, make_output_option("an object with `version`")] = Output.table) -> None:
    """Print the version."""
    if output is not Output.table:
        print_document({"version": __version__}, output)
        return
    typer.echo(f"faultlab {__version__}")
