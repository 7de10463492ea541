"""Renders a search's `report.html`, whose links are relative to the search's folder."""

from itertools import chain
from typing import Final
from urllib.parse import quote

from faultlab_cli.runs.artifacts import REPORT_FILE
from faultlab_operator.report.page import render_page
from faultlab_operator.report.reproduce import describe_masked_options
from faultlab_operator.scenario.alternatives.commands import format_run_command
from faultlab_search.find import summary
from faultlab_search.find.call_graph import Part, draw_call_graph
from faultlab_search.find.results import Results
from faultlab_search.find.runner import RUNS_FOLDER

MAX_GRID_COLUMNS: Final = 8
_TONES: Final = {"survived": "held", "failed": "broken", "inconclusive": "unproven", "notTried": "untried"}
_VERDICTS: Final = {0: ("Pass", "held"), 1: ("Fail", "broken"), 2: ("Inconclusive", "unproven")}
"""The word and its tone, by exit code."""


def render_report(results: Results) -> str:
    """Returns the report of a search, finished or not, as one page that fetches nothing."""
    grids = list(summary.list_grids(results.experiments, MAX_GRID_COLUMNS))
    links = {(link.caller, link.callee): _summarize(results, link.name) for link in results.links}
    names = [*results.workloads, *chain.from_iterable(links)]
    targets = list(chain.from_iterable(grid.targets for grid in grids))
    if not {*names, *(link.name for link in results.links)}.issuperset(targets):
        # A store's faults aim at roles, and a comparison's at locks.
        names = targets
        links = {}
    parts = [_summarize(results, name) for name in dict.fromkeys(names)]
    verdict, tone = _VERDICTS[results.exit_code]
    return render_page(
        "search.html",
        __package__,
        results=results,
        verdict=verdict,
        tone=tone,
        totals=summary.describe_totals(results),
        parts=parts,
        drawing=draw_call_graph(parts, links) if links else "",
        findings=[(finding, summary.describe_finding(finding)) for finding in results.findings],
        format_command=lambda file: format_run_command(file, results.run_options, results.directory),
        masked_options=describe_masked_options(results.run_options),
        grids=grids,
        combined=[result for result in results.experiments if result.is_combined and result.run],
        notes=[*summary.describe_gaps(results), *results.notes],
        format_mark=summary.format_mark,
        legend=summary.LEGEND,
        tones=_TONES,
        link_to_run=lambda run: quote(f"{RUNS_FOLDER}/{run}/{REPORT_FILE}"),
    )


def _summarize(results: Results, target: str) -> Part:
    """Returns how a target fared. It is green only if it survived each permitted fault that suits it."""
    tested = [result for result in results.singles if result.target == target and result.suitable]
    outcomes = [result.outcome for result in tested]
    survived = outcomes.count("survived")
    if "failed" in outcomes:
        outcome = "failed"
    elif "inconclusive" in outcomes or any(result.suspicion for result in tested):
        outcome = "inconclusive"
    else:
        outcome = "survived" if set(outcomes) == {"survived"} else "notTried"
    untried = outcomes.count("notTried")
    caption = f"survived {survived} of {len(tested) - untried}{f', {untried} left' if untried else ''}"
    findings = sorted({result.finding for result in tested if result.finding})
    return Part(target, _TONES[outcome], caption if untried < len(tested) else "not tried", findings)
