"""`faultlab run`, `report`, `compare`, `judge` and `check`: from a scenario to its verdict."""

import io
import json
import sys
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from faultlab.add_ons import load_add_on
from faultlab_cli.commands import completion
from faultlab_cli.errors import CliError
from faultlab_cli.options import (
    DEFAULT_LAB_NAMESPACE,
    AllowOutside,
    Context,
    Junit,
    Kubeconfig,
    LabNamespace,
    Namespace,
    Out,
    Overrides,
    RunWorldOption,
    Setup,
    Summary,
    Without,
    WorldOption,
    make_output_option,
)
from faultlab_cli.terminal.documents import Output, print_document

OutputOfRun = Annotated[
    Output, make_output_option("the verdict, as in verdict.json; everything else goes to standard error")
]
Only = Annotated[
    str | None, typer.Option("--only", metavar="NAME", help="Run only the Scenario with this name.")
]
Settings = Annotated[
    list[str] | None,
    typer.Option(
        "--set",
        metavar="FIELD=VALUE",
        help="Change the scenario: a field of its system (preVote=false), or a field of the "
        "scenario's spec by its path (load.users=50). May be repeated.",
    ),
]
Locustfile = Annotated[
    list[Path] | None,
    typer.Option(
        "--locustfile",
        metavar="FILE",
        help="Locust file that sends the requests, instead of the scenario's own. The "
        "modules that it imports, the data that it names and its locust.conf are sent with it. "
        "May be repeated, and as in Locust, be a folder or a list such as a.py,b.py.",
    ),
]
Client = Annotated[
    list[Path] | None,
    typer.Option(
        "--client",
        metavar="FILE",
        help="Python file whose Client class sends the requests (for speaks: client), or whose Lock "
        "class joins the scenario's LockComparison. The modules that it imports and the data that it names "
        "are sent with it. May be repeated for locks.",
    ),
]
Include = Annotated[
    list[str] | None,
    typer.Option(
        "--include",
        metavar="PATH",
        help="With --locustfile or --client: also send this file, folder or pattern. May be repeated.",
    ),
]
Exclude = Annotated[
    list[str] | None,
    typer.Option(
        "--exclude",
        metavar="PATTERN",
        help="With --locustfile or --client: do not send files or folders with such a name or path. "
        "May be repeated.",
    ),
]
Secrets = Annotated[
    list[str] | None,
    typer.Option(
        "--secret",
        metavar="SECRET",
        help="Give the Locust file or client the keys of this Secret as variables; SECRET/KEY or "
        "VARIABLE=SECRET/KEY gives one. It needs the label faultlab.dev/load=enabled. May be repeated.",
    ),
]
Headers = Annotated[
    list[str] | None,
    typer.Option(
        "--header",
        metavar="'NAME: VALUE'",
        help="A header for a load from OpenAPI, such as a credential. May be repeated.",
    ),
]
OpenPage = Annotated[
    bool | None,
    typer.Option(
        "--open/--no-open",
        help="Open the lab's page (default: if there is a browser and this run started the world).",
    ),
]
Verbose = Annotated[
    bool,
    typer.Option("--verbose", "-v", help="Also print the whole story, all tables, and the evidence."),
]


def run(
    scenario: Annotated[
        Path,
        typer.Argument(
            help="A file with one Scenario or several, or a name that `faultlab scenarios` lists.",
            autocompletion=completion.complete_scenarios,
        ),
    ],
    only: Only = None,
    namespace: Namespace = None,
    out: Out = None,
    world: RunWorldOption = None,
    seed: Annotated[
        int | None,
        typer.Option("--seed", min=0, help="The simulation's seed (default: spec.seed, or 1)."),
    ] = None,
    settings: Settings = None,
    alternatives: Annotated[
        bool,
        typer.Option(
            "--alternatives", help="Also run each of the scenario's alternatives, and compare them all."
        ),
    ] = False,
    keep: Annotated[
        bool,
        typer.Option("--keep", help="Leave the systems and the embedded world running, for inspection."),
    ] = False,
    locustfiles: Locustfile = None,
    clients: Client = None,
    include: Include = None,
    exclude: Exclude = None,
    secrets: Secrets = None,
    headers: Headers = None,
    compose: Annotated[
        Path | None,
        typer.Option(
            "--compose", metavar="FILE", help="Run the scenario on a fresh copy of this Compose file."
        ),
    ] = None,
    overrides: Overrides = None,
    without: Without = None,
    setup: Setup = None,
    allow_outside: AllowOutside = False,
    compare_with: Annotated[
        str | None,
        typer.Option(
            "--compare",
            metavar="last|FOLDER",
            help="Compare with an earlier run: this scenario's last one, or the one in FOLDER.",
        ),
    ] = None,
    open_page: OpenPage = None,
    junit: Junit = None,
    summary: Summary = None,
    output: OutputOfRun = Output.table,
    verbose: Verbose = False,
    # For programs that start this command, such as `make demo`, and may print nothing after the verdict.
    next_steps: Annotated[
        list[str] | None,
        typer.Option("--next-step", hidden=True, help="Add this advice to the last screen."),
    ] = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Run a scenario, show it live, and exit with its verdict: 0 Pass, 1 Fail, 2 Inconclusive."""
    from faultlab_cli.alternatives.variants import build_request
    from faultlab_cli.running.command import RunCommand
    from faultlab_cli.running.runner import RunTarget
    from faultlab_cli.runs.ci import CiReports
    from faultlab_cli.runs.outcome import NextStep
    from faultlab_cli.terminal.console import PipedConsole

    console = PipedConsole(stderr=output is not Output.table)
    target = RunTarget(world, namespace, seed, context, kubeconfig, lab_namespace)
    compose_options = None
    if compose:
        compose_options = load_add_on("run --compose")(
            compose, overrides or (), without or (), allow_outside, setup or ()
        )
    elif overrides or without or setup or allow_outside:
        raise CliError("--override, --without, --setup and --allow-outside need --compose FILE")
    request = build_request(
        scenario,
        (*target.arguments, *(compose_options.arguments if compose_options else ())),
        console,
        only=only,
        settings=settings,
        locustfiles=locustfiles,
        clients=clients,
        include=include,
        exclude=exclude,
        secrets=secrets,
    )
    command = RunCommand(
        compose=compose_options,
        headers=headers or (),
        request=request,
        target=target,
        ci_reports=CiReports(junit, summary, output),
        console=console,
        out=out,
        alternatives=alternatives,
        compare_with=compare_with,
        keep=keep,
        open_page=open_page,
        verbose=verbose,
        next_steps=[NextStep(text) for text in next_steps or ()],
    )
    raise typer.Exit(command.execute())


def compare(
    before: Annotated[Path, typer.Argument(help="The folder of a run, such as results/NAME-TIME.")],
    after: Annotated[Path, typer.Argument(help="The folder of another run; the page is written there.")],
    open_page: Annotated[
        bool | None,
        typer.Option("--open/--no-open", help="Open the page (default: if there is a browser)."),
    ] = None,
    output: Annotated[
        Output,
        make_output_option("the differences (`about`, `settings`, `numbers`) and the path of the `page`"),
    ] = Output.table,
) -> None:
    """Compare the settings and results of two runs, and draw both on one time axis."""
    from faultlab_cli.runs.comparison import compare as show
    from faultlab_cli.terminal.console import PipedConsole

    show(before, after, PipedConsole(), open_page=open_page, output=output)


def report(
    name: Annotated[
        str | None,
        typer.Argument(
            help="The scenario's name. Omit it to list all runs.",
            autocompletion=completion.complete_scenarios,
        ),
    ] = None,
    namespace: Namespace = None,
    uid: Annotated[
        str | None,
        typer.Option("--run", help="The run's uid or a prefix of it (default: the last run)."),
    ] = None,
    compare_with: Annotated[
        str | None,
        typer.Option(
            "--compare",
            metavar="last|RUN|FOLDER",
            help="Compare with another run: the previous one, the one with this uid, or the one in FOLDER.",
        ),
    ] = None,
    out: Out = None,
    open_page: Annotated[
        bool | None,
        typer.Option("--open/--no-open", help="Open the report (default: if there is a browser)."),
    ] = None,
    junit: Junit = None,
    summary: Summary = None,
    output: Annotated[
        Output,
        make_output_option("the verdict or, without a name, `runs` as in the operator's GET /v1/runs"),
    ] = Output.table,
    exit_code: Annotated[
        bool, typer.Option("--exit-code", help="Exit with the code of the latest attempt, as `run` does.")
    ] = False,
    verbose: Verbose = False,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Fetch and open the report of a finished run, even after its Scenario was deleted."""
    from rich.text import Text

    from faultlab_cli.cluster.operator_pod import OperatorPod
    from faultlab_cli.runs import reports
    from faultlab_cli.runs.ci import CiReports
    from faultlab_cli.terminal.console import PipedConsole
    from faultlab_cli.world.contexts import connect_existing

    ci_reports = CiReports(junit, summary, output)
    if name is None and (junit or summary or compare_with):
        raise CliError("--junit, --summary and --compare apply to one run: name its scenario")
    ci_reports.check()
    console = PipedConsole(stderr=output is not Output.table)
    kube = connect_existing(world, kubeconfig, context)
    operator = OperatorPod(kube, lab_namespace)
    operator.await_ready(lambda text: console.print(Text(text, style="yellow")))
    if name is None:
        reports.list_runs(operator, console, namespace, output)
        return
    run_namespace = namespace or kube.namespace
    code = reports.fetch_report(
        operator,
        console,
        name,
        namespace=run_namespace,
        uid=uid,
        out=out,
        open_page=open_page,
        ci_reports=ci_reports,
        get_report_url=lambda run: reports.find_report_url(kube, run_namespace, name, run),
        compare_with=compare_with,
        # A CI gate must not pass on the verdict of an older run.
        skip_refused=not exit_code,
        verbose=verbose,
    )
    if exit_code:
        raise typer.Exit(code)


def judge(
    folder: Annotated[Path, typer.Argument(help="A run's folder, with run.json and history.ndjson.")],
    time_limit: Annotated[
        float | None,
        typer.Option(
            "--time-limit",
            min=0,
            help="Give up after this many seconds (default: 60, plus 2 per MiB of history).",
        ),
    ] = None,
    output: OutputOfRun = Output.table,
    verbose: Verbose = False,
) -> None:
    """Judge a run from its files: exit code 0 Pass, 1 Fail, 2 Inconclusive.

    Writes verdict.json and report.html into the folder, replacing earlier ones. Needs no cluster: use it when
    the lab's judge ran out of time or memory.
    """
    from faultlab_cli.runs.judging import judge_folder

    raise typer.Exit(judge_folder(folder, time_limit, output, verbose=verbose))


def check(
    history: Annotated[Path, typer.Argument(help="A history file; - reads standard input.")],
    model: Annotated[
        str | None,
        typer.Option(
            "--model",
            "-m",
            help="Data type to check against: mixed, register, cas-register, append, kv, mutex, ... "
            "For transactions, list-append or rw-register is detected.",
        ),
    ] = None,
    consistency: Annotated[
        str | None,
        typer.Option(
            "--consistency",
            metavar="MODEL",
            help="Consistency model: linearizable (default), sequential, causalConvergence, causalMemory, "
            "causal, session, readYourWrites, monotonicReads, monotonicWrites, writesFollowReads, eventual, "
            "readAtomic, readCommitted. Elle's isolation levels: strictSerializable (default for "
            "transactions), serializable, snapshotIsolation, adyaReadCommitted (weaker than readCommitted), "
            "readUncommitted, their strong and strong session forms, or all. With this option --model may be "
            "omitted.",
        ),
    ] = None,
    settle: Annotated[
        float,
        typer.Option(
            "--settle",
            min=0,
            help="For eventual: seconds from the last write or fault until reads must agree.",
        ),
    ] = 1.0,
    time_limit: Annotated[
        float | None,
        typer.Option(
            "--time-limit",
            help="Give up after this many seconds (default: 60, plus 1 per 2,000 operations).",
        ),
    ] = None,
    as_json: Annotated[bool, typer.Option("--json", help="Same as --output json.")] = False,
    output: Annotated[
        Output, make_output_option("the result, a message, and the operations that conflict")
    ] = (Output.table),
) -> None:
    """Judge a history: exit code 0 valid, 1 invalid, 2 unknown.

    A history has one line when a client starts an operation and one when it learns the outcome:

    \b
    {"process":1,"type":"invoke","f":"write","key":"x","value":5,"time":1000}
    {"process":1,"type":"ok","f":"write","key":"x","value":5,"time":2000}

    type is invoke, then ok (it happened), fail (it certainly did not) or info (nobody knows); time is in
    nanoseconds. Jepsen's and Maelstrom's history.edn and Jepsen's logs work too. Files may be compressed
    with gzip or zstd. docs/histories.md describes the format, the data types and the transaction formats of
    Elle, Plume and AWDIT; docs/reference/consistency-models.md the consistency models.
    """
    from faultlab.checker import cli

    run_check = partial(cli.run, history, model, time_limit, consistency=consistency, settle_s=settle)
    if as_json or output is not Output.yaml:
        as_json = as_json or output is Output.json
        raise typer.Exit(run_check(as_json, sys.stdout))
    text = io.StringIO()
    code = run_check(True, text)
    print_document(json.loads(text.getvalue()), output)
    raise typer.Exit(code)
