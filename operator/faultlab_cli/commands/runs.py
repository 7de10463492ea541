"""`faultlab run`, `report`, `compare` and `check`: from a scenario to its verdict."""

import io
import json
import sys
from datetime import datetime
from pathlib import Path
from typing import Annotated

import typer

from faultlab_cli import completing
from faultlab_cli.documents import Output, show
from faultlab_cli.options import (
    DEFAULT_LAB_NAMESPACE,
    Context,
    Junit,
    Kubeconfig,
    LabNamespace,
    Namespace,
    Out,
    RunWorldOption,
    Summary,
    WorldOption,
    output_option,
)

OutputOfRun = Annotated[
    Output, output_option("the verdict's document, as in verdict.json; all else goes to standard error")
]


def run(
    scenario: Annotated[
        Path,
        typer.Argument(
            help="A file with one Scenario, or a name that `faultlab scenarios` lists.",
            autocompletion=completing.scenarios,
        ),
    ],
    namespace: Namespace = None,
    out: Out = None,
    world: RunWorldOption = None,
    seed: Annotated[
        int | None,
        typer.Option("--seed", min=0, help="Of a simulation (default: the scenario's own, else 1)."),
    ] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            metavar="FIELD=VALUE",
            help="Change the scenario: a field of the system under load (preVote=false), or one of the "
            "scenario's spec by its path (load.users=50). May be repeated.",
        ),
    ] = None,
    compare_with: Annotated[
        str | None,
        typer.Option(
            "--compare",
            metavar="last|FOLDER",
            help="Show this run beside an earlier one: the last of the scenario, or the one in the folder.",
        ),
    ] = None,
    open_page: Annotated[
        bool | None,
        typer.Option(
            "--open/--no-open",
            help="Open the lab's page (default: where there is a browser, and the world is this run's own).",
        ),
    ] = None,
    junit: Junit = None,
    summary: Summary = None,
    output: OutputOfRun = Output.table,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Run a scenario, show it live, and exit with its verdict: 0 Pass, 1 Fail, 2 Inconclusive."""
    from faultlab_cli import where
    from faultlab_cli.ci import Papers
    from faultlab_cli.console import PipedConsole
    from faultlab_cli.library import SCENARIOS
    from faultlab_cli.run import load_scenario, namespace_for, run_scenario
    from faultlab_cli.varying import vary

    console = PipedConsole(stderr=output is not Output.table)
    document = vary(load_scenario(SCENARIOS.file(scenario)), settings or ())
    before = None
    if compare_with is not None:
        from faultlab_cli.artifacts import default_folder
        from faultlab_cli.comparing import earlier_run

        name = document["metadata"]["name"]
        before = earlier_run(compare_with, name, out)
        out = out or default_folder(name, datetime.now())
    papers = Papers(junit, summary, output)
    with papers.of(document["metadata"]["name"]):
        if where.is_simulation(world, seed, kubeconfig, context):
            from faultlab_cli.simulated.run import simulate_scenario

            code = simulate_scenario(
                document, namespace=namespace, out=out, seed=seed, console=console, papers=papers
            )
        else:
            from faultlab_cli.operator_pod import OperatorPod

            with where.held(where.cluster(world), kubeconfig, context, console) as kube:
                code = run_scenario(
                    kube,
                    document,
                    namespace=namespace_for(document, namespace, kube.namespace),
                    out=out,
                    console=console,
                    operator=OperatorPod(kube, lab_namespace),
                    papers=papers,
                    open_page=open_page,
                )
    if before is not None and out is not None:
        from faultlab_cli.comparing import compare as show

        show(before, out, console)
    raise typer.Exit(code)


def compare(
    before: Annotated[Path, typer.Argument(help="The folder of a run, such as results/NAME-TIME.")],
    after: Annotated[Path, typer.Argument(help="That of another, which gets the page.")],
    open_page: Annotated[
        bool | None,
        typer.Option("--open/--no-open", help="Open the page (default: where there is a browser)."),
    ] = None,
    output: Annotated[
        Output,
        output_option("about, settings and numbers that differ, each with name, before, after; and page"),
    ] = Output.table,
) -> None:
    """Show two runs side by side: which settings differ, and what came of it, on one time axis."""
    from faultlab_cli.comparing import compare as show
    from faultlab_cli.console import PipedConsole

    show(before, after, PipedConsole(), open_page=open_page, output=output)


def report(
    name: Annotated[
        str | None,
        typer.Argument(
            help="A scenario that ran. Without one: the list of all runs.",
            autocompletion=completing.scenarios,
        ),
    ] = None,
    namespace: Namespace = None,
    uid: Annotated[
        str | None,
        typer.Option("--run", help="Its uid, or the beginning (default: the last)."),
    ] = None,
    compare_with: Annotated[
        str | None,
        typer.Option(
            "--compare",
            metavar="last|RUN|FOLDER",
            help="Show it beside another run: the one before it, one by its uid, or the one in the folder.",
        ),
    ] = None,
    out: Out = None,
    open_page: Annotated[
        bool | None,
        typer.Option("--open/--no-open", help="Open the report (default: where there is a browser)."),
    ] = None,
    junit: Junit = None,
    summary: Summary = None,
    output: Annotated[
        Output,
        output_option("without a name `runs`, as GET /v1/runs of the operator; else the verdict's document"),
    ] = Output.table,
    exit_code: Annotated[
        bool, typer.Option("--exit-code", help="Exit with the verdict's code, as `run` does, not with 0.")
    ] = False,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Fetch and open the report of a run that is over, also after its Scenario was deleted."""
    from rich.text import Text

    from faultlab_cli import reports
    from faultlab_cli.ci import Papers
    from faultlab_cli.console import PipedConsole
    from faultlab_cli.errors import CliError
    from faultlab_cli.operator_pod import OperatorPod
    from faultlab_cli.where import existing

    papers = Papers(junit, summary, output)
    if name is None and (junit or summary or compare_with):
        raise CliError("--junit, --summary and --compare are of one run: name its scenario")
    papers.check()
    console = PipedConsole(stderr=output is not Output.table)
    kube = existing(world, kubeconfig, context)
    operator = OperatorPod(kube, lab_namespace)
    operator.await_ready(lambda text: console.print(Text(text, style="yellow")))
    if name is None:
        reports.list_runs(operator, console, namespace, output)
        return
    place = namespace or kube.namespace
    code = reports.fetch(
        operator,
        console,
        name,
        namespace=place,
        uid=uid,
        out=out,
        open_page=open_page,
        papers=papers,
        page_of=lambda run: reports.address(kube, place, name, run),
        compare_with=compare_with,
        # A CI gate must not pass on the verdict of an older run.
        skip_refused=not exit_code,
    )
    if exit_code:
        raise typer.Exit(code)


def check(
    history: Annotated[Path, typer.Argument(help="A history's file; - reads standard input.")],
    model: Annotated[
        str, typer.Option("--model", "-m", help="mixed, register, cas-register, append, kv, mutex, ...")
    ],
    time_limit: Annotated[float, typer.Option("--time-limit", help="Seconds; beyond them: unknown.")] = 60.0,
    as_json: Annotated[bool, typer.Option("--json", help="As --output json.")] = False,
    output: Annotated[Output, output_option("result, message, and the window of what has no order")] = (
        Output.table
    ),
) -> None:
    """Judge a history: exit code 0 valid, 1 invalid, 2 unknown.

    A history has a line when a client asks for something and one when it learns what became of it:

    \b
    {"process":1,"type":"invoke","f":"write","key":"x","value":5,"time":1000}
    {"process":1,"type":"ok","f":"write","key":"x","value":5,"time":2000}

    type is invoke, then ok (it happened), fail (it certainly did not) or info (nobody knows); time is in
    nanoseconds. Jepsen's and Maelstrom's history.edn and Jepsen's logs are read as well, and all of it packed
    with gzip or zstd. docs/histories.md has the whole format and what each model knows.
    """
    from faultlab.checker.cli import run as run_check

    if as_json or output is not Output.yaml:
        as_json = as_json or output is Output.json
        raise typer.Exit(run_check(history, model, time_limit, as_json, sys.stdout))
    text = io.StringIO()
    code = run_check(history, model, time_limit, True, text)
    show(json.loads(text.getvalue()), output)
    raise typer.Exit(code)
