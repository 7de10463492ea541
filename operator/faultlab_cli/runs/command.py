"""The three ways of `faultlab run`: one scenario, a scenario with its alternatives, or several in a file."""

# Imports inside functions are deferred to keep start-up fast.

from collections.abc import Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path

from rich.console import Console

from faultlab_cli.alternatives.variants import Request, Variant, as_requested
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_cli.runs.artifacts import default_folder
from faultlab_cli.runs.ci import Papers, SeriesPapers
from faultlab_cli.runs.outcome import NextStep, Outcome
from faultlab_cli.runs.runner import Place, Run, world_for
from faultlab_cli.runs.series import run_series


@dataclass(frozen=True, kw_only=True)
class RunCommand:
    """One call of `faultlab run`, with its options."""

    request: Request
    place: Place
    papers: Papers
    console: Console
    out: Path | None
    alternatives: bool
    compare_with: str | None
    keep: bool
    open_page: bool | None
    verbose: bool = False
    next_steps: Sequence[NextStep] = ()
    """Advice to add to the last screen of each run."""

    def execute(self) -> int:
        """Returns the exit code. Raises CliError."""
        request = self.request
        with self.papers.of(request.only or request.given.stem):
            if request.locustfile is None and request.client is None and (request.include or request.exclude):
                raise CliError(
                    "--include and --exclude choose the files of a Locust file: add --locustfile FILE, or "
                    "--client FILE for those of a client"
                )
            scenarios = request.load()
        if len(scenarios) > 1:
            return self._run_several(scenarios)
        if self.alternatives:
            return self._run_with_alternatives(scenarios[0])
        return self._run_single(scenarios[0])

    def _run_single(self, scenario: Document) -> int:
        name, out = scenario["metadata"]["name"], self.out
        with self.papers.of(name):
            variant = as_requested(scenario, self.request)
        self._announce(variant)
        if self.keep:
            if self.place.is_simulation:
                raise CliError("a simulation leaves nothing running: leave --keep or --world simulation out")
            variant.document["spec"] = {**(variant.document.get("spec") or {}), "cleanup": "never"}
        if self.compare_with is None:
            return self._conclude(self._run_in_a_world(name, variant, out))

        from faultlab_cli.runs.comparison import compare, earlier_run

        before = earlier_run(self.compare_with, name, out)
        outcome = self._run_in_a_world(name, variant, out)
        try:
            compare(before, outcome.folder, self.console)
        finally:  # The verdict holds even if the earlier run cannot be read.
            self._conclude(outcome)
        return outcome.exit_code

    def _run_in_a_world(self, name: str, variant: Variant, out: Path | None) -> Outcome:
        with self.papers.of(name), self._world_for([variant]) as run:
            return run(variant.document, out, self.papers)

    def _run_with_alternatives(self, scenario: Document) -> int:
        from faultlab_cli.alternatives.series import all_variants, compare_all, run_each

        for_one_run = {
            "--junit": self.papers.junit,
            "--summary": self.papers.summary,
            "--compare": self.compare_with,
            "--keep": self.keep,
        }
        for option, value in for_one_run.items():
            if value:
                raise CliError(f"{option} applies to one run: leave it or --alternatives out")
        variants = all_variants(scenario, self.request)
        out = self.out or default_folder(scenario["metadata"]["name"], datetime.now())
        with self._world_for(variants) as run:
            results = run_each(variants, run, self._conclude, out, self.console)
        return compare_all(
            variants,
            results,
            out,
            self.console,
            open_page=self.open_page,
            output=self.papers.printed,
            simulated=self.place.is_simulation,
        )

    def _run_several(self, scenarios: Sequence[Document]) -> int:
        by_name = {scenario["metadata"]["name"]: scenario for scenario in scenarios}
        for_one_scenario = {
            "--compare": self.compare_with,
            "--keep": self.keep,
            "--alternatives": self.alternatives,
        }
        for option, value in for_one_scenario.items():
            if value:
                raise CliError(
                    f"{option} applies to one scenario: add --only with one of {', '.join(by_name)}"
                )
        papers = SeriesPapers(
            self.papers.junit, self.papers.summary, self.papers.printed, scenarios=tuple(by_name)
        )

        def run_named(name: str, folder: Path | None) -> int:
            variant = as_requested(by_name[name], replace(self.request, only=name))
            self._announce(variant)
            with self._world_for([variant]) as run:
                outcome = run(variant.document, folder, papers)
            return self._conclude(outcome)

        return run_series(papers, run_named, self.out, self.console, simulated=self.place.is_simulation)

    def _conclude(self, outcome: Outcome) -> int:
        """Prints a run's last screen, and returns its exit code."""
        from faultlab_cli.runs.last_screen import print_last_screen

        print_last_screen(self.console, outcome, next_steps=self.next_steps, verbose=self.verbose)
        return outcome.exit_code

    def _announce(self, variant: Variant) -> None:
        if variant.alternative is not None:
            self.console.print(f"Alternative: {variant.alternative}", markup=False, highlight=False)

    def _world_for(self, variants: Sequence[Variant]) -> AbstractContextManager[Run]:
        scenarios = [variant.document for variant in variants]
        return world_for(scenarios, self.place, self.console, open_page=self.open_page, keep=self.keep)
