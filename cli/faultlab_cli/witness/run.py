"""Implements `faultlab witness`: parses its arguments, measures, and prints the reports."""

import asyncio
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from itertools import chain
from pathlib import Path
from typing import Final, NamedTuple, Self

import msgspec
import typer
from rich.table import Table
from rich.text import Text

from faultlab_cli.errors import CliError
from faultlab_cli.terminal.console import PipedConsole
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_cli.terminal.escaping import escape_controls
from faultlab_cli.witness.claims import LinkClaim, parse_seconds
from faultlab_cli.witness.cluster import WitnessCluster
from faultlab_cli.witness.experiments import Witness
from faultlab_cli.witness.findings import Report, combine_verdicts
from faultlab_cli.witness.links import witness_link
from faultlab_cli.witness.manifests import ACTIONS, API_VERSION, Experiment, normalize, parse
from faultlab_cli.witness.sources import SUFFIXES, SkippedFile, read_sources
from faultlab_cli.witness.workflows import Workflow
from faultlab_operator.faults.pods import PodLocation, locate_network

_EXIT_CODES: Final = {"confirmed": 0, "mismatch": 1, "inconclusive": 2}
_COLOURS: Final = {"confirmed": "green", "mismatch": "red", "inconclusive": "yellow"}
_FINDING_LABELS: Final = {"confirmed": "as claimed", "mismatch": "differs", "inconclusive": "unknown"}
_ADVICE: Final = {
    "Schedule": "; name an experiment that it has created, as KIND/NAME",
    "Workflow": " as a whole; name the step that is running with --step",
}
_USAGE: Final = "give two pods, files with Chaos Mesh manifests, or an applied one such as networkchaos/NAME"


class WitnessRequest(NamedTuple):
    """What to measure: a link between two `pods`, an `applied` experiment, or those of some `manifests`."""

    claim: LinkClaim
    port: int | None
    lookups: Sequence[str]
    pods: Sequence[str] = ()
    applied: tuple[str, str] | None = None
    manifests: Sequence[Experiment] = ()
    since: datetime | None = None

    @classmethod
    def from_arguments(
        cls,
        arguments: Sequence[str],
        claim: LinkClaim,
        port: int | None,
        lookups: Sequence[str],
        step: str | None = None,
        since: str | None = None,
    ) -> Self:
        """Builds a request from two pods' names, from manifest files, or from KIND/NAME.

        Files are read at once, and `-` is standard input. Raises CliError for invalid arguments, or for
        options that do not go with them.
        """
        began = None if since is None else _parse_since(since)
        several_files = len(arguments) > 1 and all(
            Path(argument).suffix in SUFFIXES for argument in arguments
        )
        if len(arguments) == 2 and not several_files:
            if step or since:
                raise CliError("--step and --since belong to a manifest, not to two pods")
            return cls(claim, port, lookups, pods=arguments)
        if not all(arguments) or (len(arguments) > 2 and not several_files):
            raise CliError(_USAGE)
        if any(claim):
            raise CliError("options such as --delay need two pods; a manifest states its own claim")
        if arguments[0] == "-" or Path(arguments[0]).exists():
            return cls(claim, port, lookups, manifests=_read_experiments(arguments, step), since=began)
        applied = _parse_kind_and_name(arguments[0])
        if step:
            raise CliError("--step needs a file with a Workflow")
        return cls(claim, port, lookups, applied=applied, since=began)


def _parse_kind_and_name(argument: str) -> tuple[str, str]:
    """Splits an argument that names no file into a Chaos Mesh kind, in its proper case, and a name.

    Raises CliError unless the argument is KIND/NAME with a kind that can be measured.
    """
    kind_text, _, name = argument.partition("/")
    kind = next((known_kind for known_kind in ACTIONS if known_kind.lower() == kind_text.lower()), None)
    if kind is None or not name:
        raise CliError(f"there is no file {argument}: {_USAGE}")
    return kind, name


def _parse_since(text: str) -> datetime:
    """Parses a timestamp, or a duration before now.

    Rounds down to seconds, like Kubernetes' timestamps. Raises CliError for any other text.
    """
    try:
        since = datetime.now(UTC) - timedelta(seconds=parse_seconds(text))
    except CliError, OverflowError:
        try:
            since = datetime.fromisoformat(text).astimezone(UTC)
        except (ValueError, OverflowError) as error:
            raise CliError(f"--since {text!r}: write for example 30s or 2030-01-31T12:00:00Z") from error
    return since.replace(microsecond=0)


def _read_experiments(files: Sequence[str], step: str | None) -> list[Experiment]:
    """Returns the files' experiments or, with `step`, that step of each Workflow.

    Prints what it leaves out, which the verdict does not cover. Raises CliError if there is no experiment.
    """
    experiments = []
    for source in chain.from_iterable(map(read_sources, files)):
        if isinstance(source, SkippedFile):
            typer.echo(escape_controls(str(source)), err=True)
            continue
        document = normalize(source.document)
        kind = document.get("kind")
        name = document.get("metadata", {}).get("name")
        if step:
            if (document.get("apiVersion"), kind) == (API_VERSION, "Workflow"):
                experiments.append(Workflow(document).parse_experiment(step))
        elif kind in ACTIONS:
            experiments.append(parse(document))
        elif document.get("apiVersion") == API_VERSION:
            advice = _ADVICE.get(str(kind), "")
            typer.echo(escape_controls(f"{kind} {name} cannot be measured{advice}"), err=True)
    if not experiments:
        expected = "Workflow, which --step needs" if step else f"manifest of the kinds {', '.join(ACTIONS)}"
        raise CliError(f"{', '.join(files)}: no {expected}")
    return experiments


def measure_request(cluster: WitnessCluster, request: WitnessRequest, namespace: str) -> list[Report]:
    """Measures the requested link or experiments, and returns a report for each. Raises CliError."""
    if request.pods:
        source, target = (_find_running_pod(cluster, namespace, name) for name in request.pods)
        if source == target:
            raise CliError("a link needs two different pods")
        finding = asyncio.run(witness_link(cluster, source, target, request.claim, request.port))
        return [Report(finding.subject, finding.verdict, str(request.claim), findings=[finding])]
    reports = []
    for experiment in _resolve_experiments(cluster, request, namespace):
        typer.echo(escape_controls(f"Measuring {experiment.kind} {experiment.name} ..."), err=True)
        measurement = Witness(cluster, experiment, namespace, request.port, request.lookups, request.since)
        reports.append(asyncio.run(measurement.report()))
    return reports


def print_reports(reports: Sequence[Report], output: Output) -> int:
    """Prints the reports, and returns the exit code: 0 for confirmed, 1 for mismatch, 2 for inconclusive."""
    verdict = combine_verdicts(report.verdict for report in reports)
    if output is not Output.table:
        print_document({"verdict": verdict, "experiments": msgspec.to_builtins(reports)}, output)
        return _EXIT_CODES[verdict]
    console = PipedConsole()
    for report in reports:
        style = f"bold {_COLOURS[report.verdict]}"
        console.print(Text.assemble((report.verdict, style), f"  {report.name}"))
        table = Table(box=None, show_header=False, padding=(0, 0, 0, 2))
        table.add_row("claim", "", Text(report.claim))
        for finding in report.findings:
            table.add_row(Text(finding.subject), _FINDING_LABELS[finding.verdict], Text(finding.measured))
        console.print(table)
        if report.summary:
            console.print(Text(f"  {report.summary}"))
    return _EXIT_CODES[verdict]


def _resolve_experiments(
    cluster: WitnessCluster, request: WitnessRequest, namespace: str
) -> list[Experiment]:
    """Returns the experiments to measure.

    An applied object is preferred to its file, because it has the time of creation and the chosen pods.
    """
    if request.applied:
        kind, name = request.applied
        applied = cluster.find_experiment(kind, namespace, name)
        if applied is None:
            raise CliError(f"there is no {kind} {name} in namespace {namespace}")
        return [parse(applied)]
    experiments = []
    for manifest in request.manifests:
        name = manifest.metadata.name
        applied = (
            cluster.find_experiment(manifest.kind, manifest.metadata.namespace or namespace, name)
            if name
            else None
        )
        experiments.append(manifest if applied is None else parse(applied))
    return experiments


def _find_running_pod(cluster: WitnessCluster, default_namespace: str, argument: str) -> PodLocation:
    """Locates the pod given as NAME, NAMESPACE/NAME or pod/NAME. Raises CliError if it is not running."""
    namespace, _, name = argument.rpartition("/")
    namespace = default_namespace if namespace in ("", "pod", "pods") else namespace
    pod = cluster.find_pod(namespace, name) if name else None
    location = None if pod is None else locate_network(pod)
    if location is None:
        raise CliError(f"no pod {name} is running in namespace {namespace}")
    return location
