"""Puts a search's results into sentences and grids, for the terminal and the report. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from faultlab.text import format_count, join_names
from faultlab_search.find.plan import describe_skipped
from faultlab_search.find.results import Doubt, ExperimentResult, Finding, Results
from faultlab_search.find.runner import RUNS_FOLDER

MARKS: Final = {"survived": "✔", "failed": "✘", "inconclusive": "?", "notTried": "·"}
LEGEND: Final = (
    "✔ survived   ✔? with an open check   ✘ failed, with the finding's number   ? Inconclusive   · not tried"
)
DOUBTS: Final[Mapping[Doubt, str]] = {
    "unfinished": "the search is unfinished: it still runs, or was killed",
    "stopped": "the search stopped early",
    "suspicion": "a suspected failure was left undecided",
    "nothingTested": "no fault was validly tested",
    "incomplete": "the search is incomplete",
    "droppedCheck": "a check was dropped",
}
MAX_REASON_LENGTH: Final = 300


def format_clock(seconds: float) -> str:
    """Formats a length of time as minutes and seconds, such as `9:05`. A negative one is `0:00`."""
    minutes, rest = divmod(max(0, round(seconds)), 60)
    return f"{minutes}:{rest:02}"


def format_progress(elapsed_s: float, budget_s: float | None) -> str:
    """Formats what is left of the budget, or without one the time so far."""
    return format_clock(elapsed_s) if budget_s is None else f"{format_clock(budget_s - elapsed_s)} left"


class Grid(NamedTuple):
    """The experiments on some targets."""

    targets: list[str]
    rows: dict[str, list[ExperimentResult | None]]
    """A result for each target, by shape. It is None if the shape does not apply to the target."""


def list_grids(experiments: Sequence[ExperimentResult], max_columns: int) -> Iterator[Grid]:
    """Yields the grids of the links, and then those of the other targets, which have other shapes."""
    by_place = {(result.shape, result.target): result for result in experiments if not result.is_combined}
    targets = list(dict.fromkeys(target for _, target in by_place))
    links = [target for target in targets if ("reset", target) in by_place]
    for group in (links, [target for target in targets if target not in links]):
        for start in range(0, len(group), max_columns):
            grid = Grid(group[start : start + max_columns], {})
            for shape in dict.fromkeys(shape for shape, target in by_place if target in grid.targets):
                grid.rows[shape] = [by_place.get((shape, target)) for target in grid.targets]
            yield grid


def describe_finding(finding: Finding) -> list[tuple[str, str]]:
    """Returns a label and a text for each line that explains a finding."""
    lines = [
        ("Observed", finding.message),
        *(("Also", message) for message in finding.other_messages),
        ("Rule", finding.rule),
        ("Lead", finding.lead),
        ("Exception", finding.exception),
        ("Remedy", finding.remedy),
        ("Runs", describe_confirmation(finding)),
    ]
    return [(label, text) for label, text in lines if text]


def describe_confirmation(finding: Finding) -> str:
    """Returns how often a reproducer failed, and whether it is as small as it can be."""
    size = f"It has {format_count(finding.faults, 'fault')}" if finding.faults else "It needs no fault"
    if finding.faults > 1:
        size += ", and needs each" if finding.minimal else ", and may need fewer"
    warning = ", so one Pass will not prove a repair" if finding.failed < finding.runs else ""
    return f"Failed {finding.failed} of {finding.runs}{warning}. {size}."


def describe_totals(results: Results) -> str:
    """Returns the last line of a search."""
    runs = format_count(results.runs, "run")
    elapsed = format_clock(results.elapsed_s)
    totals = f"{_describe_outcome(results)} ({runs} in {elapsed}, seed {results.seed})."
    totals = " ".join([totals, *describe_caveats(results)])
    if results.is_complete:
        return totals
    covered = sum(result.is_decided for result in results.singles)
    return f"Covered {covered} of {format_count(len(results.singles), 'permitted fault')}. {totals}"


def describe_caveats(results: Results) -> Iterator[str]:
    """Yields a sentence for each part of a system about which the search says little or nothing."""
    if results.idle_workloads:
        yield f"No work and no fault reached {join_names(results.idle_workloads, limit=5)}."
    if results.dropped_checks:
        yield f"It did not check {join_names(list(results.dropped_checks), limit=5)}."
    suspects = sum(bool(result.suspicion) for result in results.experiments)
    if suspects and results.findings:  # Without a finding, the outcome says so.
        yield f"It left {format_count(suspects, 'further suspect')} undecided."
    if partial := sum(bool(result.open_checks) for result in results.experiments):
        yield f"A check stayed open under {format_count(partial, 'fault')}."


def format_mark(result: ExperimentResult) -> str:
    """Returns the text for an experiment in a grid."""
    mark = MARKS[result.outcome] + ("?" if result.open_checks else "")
    return f"{mark} {result.finding}" if result.finding else mark


def _describe_outcome(results: Results) -> str:
    """Returns what the search found, or else how much it tested and why that may prove too little."""
    if results.findings:
        return f"Found {format_count(len(results.findings), 'failure')}"
    survived = sum(experiment.outcome == "survived" for experiment in results.experiments)
    if not survived and results.doubt != "suspicion":
        return "No fault was validly tested"
    untested = len(results.experiments) - survived
    outcome = "Found nothing" if results.doubt is None else f"Undecided, because {DOUBTS[results.doubt]}"
    return f"{outcome}: {survived} survived, {untested} not tested"


def describe_gaps(results: Results) -> Iterator[str]:
    """Yields a line for the pairs, and one for each reason why experiments were not validly tested."""
    pairs = [
        result
        for result in results.experiments
        if result.is_pair and result.outcome in ("survived", "failed")
    ]
    if pairs:
        survived = sum(pair.outcome == "survived" for pair in pairs)
        yield f"It survived {survived} of {format_count(len(pairs), 'pair')} of faults."
    for experiment in results.experiments:
        if experiment.outcome == "inconclusive" and experiment.reason:
            reason = experiment.reason
            shortened = reason if len(reason) <= MAX_REASON_LENGTH else f"{reason[:MAX_REASON_LENGTH]}…"
            yield f"? {experiment.title}: {shortened} ({RUNS_FOLDER}/{experiment.run})"
        if experiment.open_checks:
            yield (
                f"✔? {experiment.title}: the other checks held, but the run could not decide "
                f"{join_names(experiment.open_checks)} ({RUNS_FOLDER}/{experiment.run})"
            )
        if experiment.suspicion:
            yield f'! "{experiment.title}" may be a failure: {experiment.suspicion}.'
    untried = [
        experiment
        for experiment in results.experiments
        if experiment.outcome == "notTried" and not experiment.is_pair
    ]
    skipped = [experiment for experiment in untried if experiment.reason]
    yield from describe_skipped("· Not tried", skipped)
    if len(untried) > len(skipped) and not results.stopped:
        count = format_count(len(untried) - len(skipped), "experiment")
        yield f"· No time was left for {count}: raise --budget, or go on with --continue."
    for check, reason in results.dropped_checks.items():
        yield f"! Dropped the check of {check}, because {reason}."
    if results.doubt in ("incomplete", "droppedCheck") and not results.findings:
        yield "To accept these gaps, add --no-require-complete."
    if results.exception and all(finding.exception != results.exception for finding in results.findings):
        yield f"The Locust file raised an exception: {results.exception}"
