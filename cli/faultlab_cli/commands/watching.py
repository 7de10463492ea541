"""`faultlab top` and `events`: the lab while it runs."""

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from faultlab_cli.errors import CliError
from faultlab_cli.options import (
    DEFAULT_LAB_NAMESPACE,
    Context,
    Kubeconfig,
    LabNamespace,
    WorldOption,
    make_output_option,
)
from faultlab_cli.terminal import documents
from faultlab_cli.terminal.documents import Output

OnlyNamespace = Annotated[
    str | None, typer.Option("--namespace", "-n", help="Show only this namespace (default: all).")
]


class EventsOutput(StrEnum):
    """The values of `faultlab events --output`."""

    table = "table"
    json = "json"
    yaml = "yaml"
    shiviz = "shiviz"


def top(
    once: Annotated[bool, typer.Option("--once", help="Print the current state once and exit.")] = False,
    namespace: OnlyNamespace = None,
    output: Annotated[
        Output, make_output_option("the lab's current state, as in the operator's GET /v1/lab")
    ] = Output.table,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Watch the lab: members with role, term and leader, load, faults, and their recent history.

    q or Ctrl-C ends it. If standard output is not a terminal, it prints one snapshot, as with --once.
    """
    from faultlab_cli.cluster.operator_lease import describe_absence, watch_absence
    from faultlab_cli.cluster.operator_pod import OperatorPod
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_cli.world.contexts import connect_existing

    console = PipedConsole()
    kube = connect_existing(world, kubeconfig, context)
    # Its pod stays Ready for most of a minute after its node is lost.
    if warning := describe_absence(kube, lab_namespace):
        typer.echo(warning, err=True)
    operator = OperatorPod(kube, lab_namespace)
    operator.await_ready(lambda text: typer.echo(text, err=True))
    if output is not Output.table:
        from faultlab_cli.watching.state import filter_by_namespace

        lab = operator.get("/v1/lab").json()
        documents.print_document(lab if namespace is None else filter_by_namespace(lab, namespace), output)
        return
    from faultlab_cli.watching import screen

    if once or not console.is_terminal:
        screen.print_once(operator, console, namespace)
    else:
        warnings = [""]
        watch_absence(kube, lab_namespace, warnings.append)
        screen.watch(operator, console, namespace, lambda: warnings[-1])


def events(
    follow: Annotated[
        bool, typer.Option("--follow", "-f", help="Keep printing new events, until Ctrl-C.")
    ] = False,
    since: Annotated[
        str, typer.Option("--since", help="How far back to start: 30s, 10m, at most 1h.")
    ] = "10m",
    namespace: OnlyNamespace = None,
    output: Annotated[
        EventsOutput,
        make_output_option(
            "each event as a `mark` of the operator's stream; json prints one per line. shiviz prints a file "
            "for ShiViz, with the events of systems that have logicalClocks: true"
        ),
    ] = EventsOutput.table,
    run: Annotated[
        Path | None,
        typer.Option(
            "--run",
            metavar="FOLDER",
            help="Print all events of a finished run, from the folder with its files.",
        ),
    ] = None,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Print the events of members, faults and scenarios in order of time."""
    if follow and run is not None:
        raise CliError("--run prints a finished run: leave --follow out")
    if follow and output is EventsOutput.shiviz:
        raise CliError("ShiViz opens a finished file: leave --follow out")
    from faultlab_cli.cluster.operator_pod import OperatorPod
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_cli.watching import events as event_log
    from faultlab_cli.watching.shiviz import format_shiviz_log
    from faultlab_cli.world.contexts import connect_existing

    def connect_to_operator() -> OperatorPod:
        pod = OperatorPod(connect_existing(world, kubeconfig, context), lab_namespace)
        pod.await_ready(lambda text: typer.echo(text, err=True))
        return pod

    since_s = event_log.parse_since(since)
    marks = None if run is None else event_log.read_run_marks(run, namespace)
    if output is EventsOutput.shiviz:
        marks = (
            event_log.fetch_marks_with_clocks(connect_to_operator(), since_s, namespace)
            if marks is None
            else marks
        )
        typer.echo(format_shiviz_log(marks), nl=False)
        return
    print_line = event_log.create_line_printer(PipedConsole(), namespaces=namespace is None and run is None)
    show = print_line if output is EventsOutput.table else event_log.create_document_printer(Output(output))
    if marks is not None:
        for mark in marks:
            show(mark)
    elif follow:
        event_log.follow_events(
            connect_to_operator(), since_s, namespace, show, event_log.print_connection_status
        )
    else:
        event_log.print_past(connect_to_operator(), since_s, namespace, show)
