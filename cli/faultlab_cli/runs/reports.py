"""`faultlab report`: lists the runs that the lab keeps, and fetches the files of one of them.

The operator's artifact store outlives the Scenario and its namespace, so a run that was started with `kubectl
apply` can be read here afterwards.
"""

import contextlib
import webbrowser
from collections.abc import Callable, Sequence
from datetime import datetime
from pathlib import Path
from urllib.parse import urlencode

import msgspec
from rich.console import Console

from faultlab.contract.run import Headline, RunList, RunSummary
from faultlab.contract.run_files import SECONDS_FILE
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_folder
from faultlab_cli.resources.tables import print_columns
from faultlab_cli.runs import artifacts, ci, comparison
from faultlab_cli.runs.artifacts import EXIT_CODES, HISTORY_FILE, REPORT_FILE, VERDICT_FILE
from faultlab_cli.runs.last_screen import print_last_screen
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.runs.run import SCENARIOS_PATH
from faultlab_cli.terminal.browser import can_open_browser
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_kube.objects import get_status
from faultlab_operator.common.formatting import format_bytes, format_failover
from faultlab_operator.runs.errors import ScenarioError

SHORT_UID_LENGTH = 8
"""How many characters of a uid are shown. Any unique prefix selects a run."""
EXIT_NO_VERDICT = 2


def list_runs(
    operator: OperatorPod, console: Console, namespace: str | None, output: Output = Output.table
) -> None:
    """Prints the runs that the lab keeps, oldest first. The namespace None means all namespaces."""
    runs = _fetch_runs(operator, namespace=namespace)
    if output is not Output.table:
        print_document(RunList(tuple(runs)), output)
        return
    if not runs:
        where = f" in namespace {namespace}" if namespace else ""
        console.print(f"The lab has no stored runs{where}.")
        return
    header = ["NAMESPACE", "NAME", "RUN", "PHASE", "VERDICT", "STARTED", "FAILOVER", "SIZE"]
    print_columns(console, header, [_format_row(run) for run in runs])


def fetch_report(
    operator: OperatorPod,
    console: Console,
    name: str,
    *,
    namespace: str,
    uid: str | None,
    out: Path | None,
    open_page: bool | None,
    ci_reports: ci.CiReports = ci.NO_REPORTS,
    get_report_url: Callable[[str], str | None] = lambda _: None,
    compare_with: str | None = None,
    skip_refused: bool = True,
    verbose: bool = False,
) -> int:
    """Fetches the files of a run, prints its verdict, and returns the verdict's exit code (2 without one).

    The run is the one with this `uid`, by default the last finished run of the scenario `name`. Its report is
    opened if `open_page` is True, or if it is None and there is a browser. `get_report_url` returns the URL
    of a run's report by uid, for `ci_reports`. With `compare_with` (see `_fetch_earlier_run`) both runs are
    shown side by side. `skip_refused` skips attempts that were refused before they started. Raises CliError
    if there is no such run.
    """
    runs = _fetch_runs(operator, namespace=namespace, name=name)
    run = _choose_run(runs, name, namespace, uid, operator.options)
    if skip_refused and not uid:
        run = _skip_refused(runs, run, console)
    before = None if compare_with is None else _fetch_earlier_run(operator, runs, run, compare_with)
    folder = out or _choose_default_folder(run)
    check_folder(folder)
    artifacts.fetch(operator, f"/v1/runs/{run.uid}", run.files, folder)
    verdict = artifacts.read_verdict(folder)
    if verdict is None:
        reasons = "; ".join(run.reasons) or "no reason is known"
        message = f"Run {run.uid} of {namespace}/{name} has no verdict ({run.phase}): {reasons}"
        console.print(message)
        ci_reports.write_failure(name, message)
        console.print(f"  files    {folder}", soft_wrap=True)
        return EXIT_NO_VERDICT
    if SECONDS_FILE not in run.files:
        _write_seconds(folder, console)
    page = folder / REPORT_FILE
    try:
        ci_reports.write(verdict, folder, get_report_url(run.uid))
        if before is not None:
            comparison.compare(before, folder, console, open_page=open_page)
        elif page.exists() and (can_open_browser() if open_page is None else open_page):
            _open(page, console)
    finally:
        print_last_screen(console, Outcome(verdict, folder), verbose=verbose)
    return EXIT_CODES[verdict.verdict]


def _write_seconds(folder: Path, console: Console) -> None:
    """Makes the CSV of a run that an earlier release judged, or says why it cannot."""
    # Imported late to keep start-up fast.
    from faultlab_operator.judge.loaded_run import load_run
    from faultlab_operator.report.seconds import format_seconds

    try:
        (folder / SECONDS_FILE).unlink(missing_ok=True)  # It would be another run's.
        (folder / SECONDS_FILE).write_bytes(format_seconds(load_run(folder)))
    except (ScenarioError, OSError) as error:
        console.print(f"The folder has no {SECONDS_FILE}: {error}", markup=False)


def _was_refused(run: RunSummary) -> bool:
    """Returns whether the operator rejected the scenario before starting it, as for a mistyped field."""
    return run.phase == "Done" and not run.files.keys() & {VERDICT_FILE, HISTORY_FILE}


def _skip_refused(runs: Sequence[RunSummary], latest: RunSummary, console: Console) -> RunSummary:
    """Returns `latest`, or the last run that really started if `latest` was refused."""
    started = [run for run in runs if run.ended_at is not None and not _was_refused(run)]
    if not started or not _was_refused(latest):
        return latest
    console.print(
        f"The latest attempt did not run (--run {latest.uid[:SHORT_UID_LENGTH]} shows why). "
        f"Showing run {started[-1].uid[:SHORT_UID_LENGTH]}, the last one that did.",
        style="yellow",
        soft_wrap=True,
    )
    return started[-1]


def _choose_default_folder(run: RunSummary) -> Path:
    """Returns the local folder for a run's files, derived from the run's name and start time."""
    return artifacts.choose_default_folder(run.name, datetime.fromisoformat(run.started_at))


def _fetch_earlier_run(
    operator: OperatorPod, runs: Sequence[RunSummary], run: RunSummary, reference: str
) -> Path:
    """Fetches the run to compare with, and returns its folder. Raises CliError if there is none.

    `reference` is `last` for the previous run, a prefix of a uid, or a folder.
    """
    if Path(reference).is_dir():
        return comparison.find_earlier_run(reference, run.name)
    judged = [other for other in runs if VERDICT_FILE in other.files and other.uid != run.uid]
    if reference == comparison.LAST:
        matches = [other for other in judged if other.started_at < run.started_at][-1:]
    else:
        matches = [other for other in judged if other.uid.startswith(reference)]
    if len(matches) != 1:
        known = ", ".join(other.uid for other in judged) or "none"
        raise CliError(
            f"--compare {reference} does not match exactly one other run of {run.namespace}/{run.name}; "
            f"runs with a verdict: {known}. You can also give a run's folder"
        )
    folder = _choose_default_folder(matches[0])
    artifacts.fetch(operator, f"/v1/runs/{matches[0].uid}", matches[0].files, folder)
    return folder


def find_report_url(kube: Kube, namespace: str, name: str, uid: str) -> str | None:
    """Returns the report URL of the run with this uid, while its Scenario exists."""
    with contextlib.suppress(CliError):
        scenario = kube.find(f"{SCENARIOS_PATH.format(namespace=namespace)}/{name}") or {}
        if scenario.get("metadata", {}).get("uid") == uid:
            return get_status(scenario).get("reportURL")
    return None


def _open(page: Path, console: Console) -> None:
    """Opens a page in the browser, or prints the page's path if no browser starts."""
    if not webbrowser.open(page.absolute().as_uri()):
        console.print(f"No browser could be started; open {page} in one.", soft_wrap=True)


def _fetch_runs(operator: OperatorPod, **filters: str | None) -> Sequence[RunSummary]:
    """Fetches the operator's runs that match the non-empty filters.

    Raises CliError for an answer that cannot be decoded.
    """
    query = urlencode({key: value for key, value in filters.items() if value})
    response = operator.get("/v1/runs" + (f"?{query}" if query else ""))
    try:
        return msgspec.json.decode(response.content, type=RunList).runs
    except msgspec.DecodeError as error:
        raise CliError(
            f"cannot read the operator's list of runs ({error}): is it running another version of Faultlab?"
        ) from error


def _choose_run(
    runs: Sequence[RunSummary], name: str, namespace: str, uid: str | None, options: str
) -> RunSummary:
    """Returns the finished run with this uid prefix, by default the last one. Raises CliError.

    `options` select the same cluster in the commands that an error suggests.
    """
    if not runs:
        raise CliError(
            f"the lab has no stored run of {namespace}/{name}; `faultlab report{options}` lists those it has "
            "(the oldest are removed)"
        )
    if uid:
        matches = [run for run in runs if run.uid.startswith(uid)]
        if len(matches) != 1:
            known = ", ".join(run.uid for run in runs)
            problem = "matches several runs" if matches else "matches no run"
            raise CliError(f"--run {uid} {problem} of {namespace}/{name}; there are {known}")
        chosen = matches[0]
        if chosen.ended_at is None:
            raise CliError(f"run {chosen.uid} of {namespace}/{name} is under way (phase {chosen.phase})")
        return chosen
    finished = [run for run in runs if run.ended_at is not None]
    if not finished:
        raise CliError(
            f"the run of {namespace}/{name} is under way (phase {runs[-1].phase}); "
            f"`faultlab get scenario {name} -n {namespace}{options}` shows when it is Done"
        )
    return finished[-1]


def _format_row(run: RunSummary) -> list[str]:
    """Returns a run's cells: namespace, name, UID, phase, verdict, start, failover time and size."""
    headline = run.headline or Headline()
    started = datetime.fromisoformat(run.started_at).astimezone()
    return [
        run.namespace,
        run.name,
        run.uid[:SHORT_UID_LENGTH],
        run.phase,
        run.verdict or "-",
        started.strftime("%Y-%m-%d %H:%M:%S"),
        format_failover(headline.failover_ms, headline.failover_at_most_ms) or "-",
        format_bytes(sum(run.files.values())),
    ]
