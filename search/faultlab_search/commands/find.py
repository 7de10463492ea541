"""`faultlab find`: searches for faults that a system does not survive."""

from pathlib import Path
from typing import Annotated

import typer

from faultlab_cli.commands.runs import (
    Client,
    Exclude,
    Headers,
    Include,
    Locustfile,
    Only,
    OpenPage,
    Secrets,
    Settings,
)
from faultlab_cli.errors import CliError
from faultlab_cli.options import (
    DEFAULT_LAB_NAMESPACE,
    AllowOutside,
    Context,
    Kubeconfig,
    LabNamespace,
    Namespace,
    Overrides,
    RunWorld,
    Setup,
    Without,
    WorldOption,
    make_output_option,
)
from faultlab_cli.terminal.documents import Output
from faultlab_search.commands.discovery import AllowDataLoss, Disposable, Login, OptionalWorkloads, Service


def find(
    subject: Annotated[
        str,
        typer.Argument(
            metavar="NAMESPACE|FILE",
            help="A Compose file, the namespace in which your system runs, or a Scenario that has a load.",
        ),
    ],
    budget: Annotated[
        str | None,
        typer.Option(
            "--budget",
            metavar="TIME",
            help="Search for this long, and spend spare time on longer faults and on pairs. Without it, the "
            "search ends once it has tried every permitted single fault.",
        ),
    ] = None,
    continued: Annotated[
        Path | None,
        typer.Option(
            "--continue",
            metavar="FOLDER",
            help="Resume the search in this folder. Pass the same options as before.",
        ),
    ] = None,
    seed: Annotated[
        int | None,
        typer.Option(
            "--seed", min=0, max=2**53 - 1, help="Seed for the fault pairs and the runs (default: random)."
        ),
    ] = None,
    require_complete: Annotated[
        bool,
        typer.Option(
            "--require-complete/--no-require-complete",
            help="Exit with 2 if a permitted single fault was not decided, or if a check was dropped.",
        ),
    ] = True,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Print the plan, and run nothing.")] = False,
    allow_data_loss: AllowDataLoss = False,
    protect: Annotated[
        list[str] | None,
        typer.Option(
            "--protect",
            metavar="WORKLOAD",
            help="Never restart this workload, even with --allow-data-loss or in a copy, and move no clock. "
            "May be repeated.",
        ),
    ] = None,
    disposable: Disposable = None,
    optional: OptionalWorkloads = None,
    overrides: Overrides = None,
    without: Without = None,
    setup: Setup = None,
    allow_outside: AllowOutside = False,
    keep: Annotated[bool, typer.Option("--keep", help="Leave a Compose file's copy running.")] = False,
    openapi: Annotated[
        str | None,
        typer.Option(
            "--openapi",
            metavar="FILE-OR-PATH",
            help="Generate the load from this OpenAPI document: a local file, or a path of the service.",
        ),
    ] = None,
    allow_writes: Annotated[
        bool,
        typer.Option(
            "--allow-writes",
            help="Let the generated load sign up, and create, update and audit objects. In a Compose copy it "
            "also submits forms, and in the embedded world it sends that copy's other POSTs.",
        ),
    ] = False,
    paths: Annotated[
        list[str] | None,
        typer.Option(
            "--path",
            metavar="PATH",
            help="A further page for the generated load, such as /admin/login/. May be repeated.",
        ),
    ] = None,
    actions: Annotated[
        list[str] | None,
        typer.Option(
            "--send",
            metavar="'POST PATH'",
            help="Let the generated load send this POST, although it is no create. Without an OpenAPI "
            "document, a body may follow the path. May be repeated.",
        ),
    ] = None,
    headers: Headers = None,
    locustfiles: Locustfile = None,
    clients: Client = None,
    include: Include = None,
    exclude: Exclude = None,
    secrets: Secrets = None,
    settings: Settings = None,
    only: Only = None,
    service: Service = None,
    login: Login = None,
    namespace: Namespace = None,
    out: Annotated[
        Path | None, typer.Option("--out", help="Output folder (default: results/find-NAME-TIME).")
    ] = None,
    open_page: OpenPage = None,
    junit: Annotated[
        Path | None,
        typer.Option("--junit", metavar="FILE", help="Also write JUnit XML: one test case per experiment."),
    ] = None,
    output: Annotated[
        Output, make_output_option("the results, as in find.json; everything else goes to standard error")
    ] = Output.table,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Search for faults that a system does not survive, and write a Scenario that repeats each failure.

    It watches one run without faults, and screens each fault in a short run. A failure is compared with a
    run without the fault, confirmed by a full run, and shrunk to the faults that it needs. It exits with 1 if
    it found something. Otherwise it exits with 130 after Ctrl-C, with 2 if it is incomplete or could not
    decide, and else with 0.
    `faultlab docs find` lists the cases.
    """
    from faultlab_cli.alternatives.variants import build_request
    from faultlab_cli.files.manifest_files import is_compose_file
    from faultlab_cli.running.runner import RunTarget
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_search.find.command import FindCommand

    console = PipedConsole(stderr=output is not Output.table)
    target = RunTarget(
        RunWorld(world) if world else None, namespace, None, context, kubeconfig, lab_namespace
    )
    request = build_request(
        Path(subject),
        target.arguments,
        console,
        only=only,
        settings=settings,
        locustfiles=locustfiles,
        clients=clients,
        include=include,
        exclude=exclude,
        secrets=secrets,
    )
    command = FindCommand(
        argument=subject,
        request=request,
        target=target,
        console=console,
        budget=budget,
        seed=seed,
        service=service,
        logins=login or (),
        allows_data_loss=allow_data_loss,
        protected=protect or (),
        disposable=disposable or (),
        optional=optional or (),
        requires_complete=require_complete,
        dry_run=dry_run,
        out=out,
        continued=continued,
        junit=junit,
        output=output,
        open_page=open_page,
        openapi=openapi,
        allows_writes=allow_writes,
        paths=paths or (),
        actions=actions or (),
        headers=headers or (),
    )
    if is_compose_file(Path(subject)):
        from faultlab_search.compose.project import ComposeOptions
        from faultlab_search.compose.search import search_copy

        options = ComposeOptions(Path(subject), overrides or (), without or (), allow_outside, setup or ())
        raise typer.Exit(search_copy(command, options, keep=keep))
    if overrides or without or setup or allow_outside or keep:
        raise CliError(
            "--override, --without, --setup, --allow-outside and --keep apply only to a Compose file"
        )
    raise typer.Exit(command.execute())
