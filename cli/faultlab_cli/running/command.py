"""The three modes of `faultlab run`: one scenario, a scenario with its alternatives, or several in a file."""

# Imports inside functions are deferred to keep start-up fast.

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Protocol

from rich.console import Console

from faultlab.add_ons import load_add_on
from faultlab_cli.alternatives.variants import RunRequest, Variant
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document, Manifest
from faultlab_cli.running.runner import RunTarget, ScenarioRunner, open_world
from faultlab_cli.runs.artifacts import choose_default_folder
from faultlab_cli.runs.ci import CiReports, SeriesCiReports
from faultlab_cli.runs.outcome import NextStep, Outcome
from faultlab_cli.runs.series import run_series
from faultlab_cli.validation.destination import Destination, choose_destination
from faultlab_cli.validation.running import check_scenarios
from faultlab_cli.world import contexts


class ComposeProject(Protocol):
    """What the search gives for `--compose`."""

    def start(self, command: RunCommand, scenarios: Sequence[Document], stack: ExitStack) -> None:
        """Starts a copy, which `stack` removes, and points the scenarios at it."""


@dataclass(frozen=True, kw_only=True)
class RunCommand:
    """One call of `faultlab run`, with its options."""

    request: RunRequest
    target: RunTarget
    ci_reports: CiReports
    console: Console
    out: Path | None
    alternatives: bool
    compare_with: str | None
    keep: bool
    open_page: bool | None
    verbose: bool = False
    next_steps: Sequence[NextStep] = ()
    """Advice to add to the last screen of each run."""
    compose: ComposeProject | None = None
    """The Compose project on whose copy the scenarios run."""
    headers: Sequence[str] = ()
    """The headers of a load that `find` has generated, each as `NAME: VALUE`."""

    def execute(self) -> int:
        """Validates and runs one scenario, its alternatives too if asked, or all scenarios of a file.

        Returns the exit code. Raises CliError for invalid options or scenarios.
        """
        request = self.request
        with self.ci_reports.report_errors(request.only or request.file_or_name.stem):
            if not request.locustfiles and not request.clients and (request.include or request.exclude):
                raise CliError(
                    "--include and --exclude choose the files of a Locust file: add --locustfile FILE, or "
                    "--client FILE for those of a client"
                )
            if self.headers and (not request.locustfiles or self.target.is_simulation):
                raise CliError("--header needs the --locustfile that `find` has generated, and no simulation")
            destination = self._choose_destination()
            checked = check_scenarios(request, destination)
        if len(checked) > 1:
            return self._run_several([variant for _, variant in checked])
        manifest, variant = checked[0]
        if self.alternatives:
            return self._run_with_alternatives(manifest, variant, destination)
        return self._run_single(variant)

    def _choose_destination(self) -> Destination:
        """Returns the destination against which the manifests are validated, according to the options."""
        target = self.target
        if target.is_simulation:
            if self.compose:
                raise CliError("a simulation runs no containers: leave --compose or --world simulation out")
            return Destination()
        return choose_destination(
            contexts.to_cluster_world(target.world), target.kubeconfig, target.context, target.namespace
        )

    def _run_single(self, variant: Variant) -> int:
        """Runs one scenario, compares it with an earlier run if asked, and returns the exit code."""
        name = variant.document["metadata"]["name"]
        out = self.out
        self._announce(variant)
        if self.keep:
            if self.target.is_simulation:
                raise CliError("a simulation leaves nothing running: leave --keep or --world simulation out")
            variant.document["spec"] = {**(variant.document.get("spec") or {}), "cleanup": "never"}
        if self.compare_with is None:
            return self._conclude(self._run_in_world(name, variant, out))

        from faultlab_cli.runs.comparison import compare, find_earlier_run

        before = find_earlier_run(self.compare_with, name, out)
        outcome = self._run_in_world(name, variant, out)
        try:
            compare(before, outcome.folder, self.console)
        finally:  # Print the verdict even if the earlier run cannot be read.
            self._conclude(outcome)
        return outcome.exit_code

    def _run_in_world(self, name: str, variant: Variant, out: Path | None) -> Outcome:
        """Opens the world and runs the variant. An error is also written to the CI reports."""
        with self.ci_reports.report_errors(name), self._open_world([variant]) as run:
            return run(variant.document, out, self.ci_reports)

    def _run_with_alternatives(self, manifest: Manifest, requested: Variant, destination: Destination) -> int:
        """Runs a scenario and its alternatives in one world, compares them, and returns the exit code.

        Raises CliError for options that apply to a single run.
        """
        from faultlab_cli.running.alternatives import build_variants, compare_variants, run_variants

        single_run_options = {
            "--junit": self.ci_reports.junit,
            "--summary": self.ci_reports.summary,
            "--compare": self.compare_with,
            "--keep": self.keep,
        }
        for option, value in single_run_options.items():
            if value:
                raise CliError(f"{option} applies to one run: leave it or --alternatives out")
        variants = build_variants(manifest, requested, self.request, destination)
        out = self.out or choose_default_folder(requested.document["metadata"]["name"], datetime.now())
        with self._open_world(variants) as run:
            results = run_variants(variants, run, self._conclude, out, self.console)
        return compare_variants(
            variants,
            results,
            out,
            self.console,
            open_page=self.open_page,
            output=self.ci_reports.output,
            simulated=self.target.is_simulation,
        )

    def _run_several(self, variants: Sequence[Variant]) -> int:
        """Runs a file's scenarios in turn with combined CI reports, and returns the exit code.

        Raises CliError for options that apply to a single scenario.
        """
        by_name = {variant.document["metadata"]["name"]: variant for variant in variants}
        single_scenario_options = {
            "--compare": self.compare_with,
            "--keep": self.keep,
            "--alternatives": self.alternatives,
        }
        for option, value in single_scenario_options.items():
            if value:
                raise CliError(
                    f"{option} applies to one scenario: add --only with one of {', '.join(by_name)}"
                )
        series_reports = SeriesCiReports(
            self.ci_reports.junit, self.ci_reports.summary, self.ci_reports.output, scenarios=tuple(by_name)
        )

        def run_named(name: str, folder: Path | None) -> int:
            variant = by_name[name]
            self._announce(variant)
            with self._open_world([variant]) as run:
                outcome = run(variant.document, folder, series_reports)
            return self._conclude(outcome)

        return run_series(
            series_reports, run_named, self.out, self.console, simulated=self.target.is_simulation
        )

    def _conclude(self, outcome: Outcome) -> int:
        """Prints a run's last screen, and returns its exit code."""
        from faultlab_cli.runs.last_screen import print_last_screen

        print_last_screen(self.console, outcome, next_steps=self.next_steps, verbose=self.verbose)
        return outcome.exit_code

    def _announce(self, variant: Variant) -> None:
        """Prints the title of the variant's alternative, and nothing for the scenario as written."""
        if variant.alternative is not None:
            self.console.print(f"Alternative: {variant.alternative}", markup=False, highlight=False)

    @contextmanager
    def _open_world(self, variants: Sequence[Variant]) -> Iterator[ScenarioRunner]:
        """Opens the chosen world, starts the copy of `--compose`, and yields a function to run scenarios."""
        scenarios = [variant.document for variant in variants]
        with ExitStack() as stack:
            if self.compose:
                self.compose.start(self, scenarios, stack)
            run = stack.enter_context(
                open_world(scenarios, self.target, self.console, open_page=self.open_page, keep=self.keep)
            )
            if self.headers:
                for scenario in scenarios:
                    load_add_on("run --header")(self, scenario, stack)
            yield run
