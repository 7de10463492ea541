"""`faultlab run --alternatives`: a scenario and each of its alternatives, and one comparison of them all."""

import re
import textwrap
from collections.abc import Callable, Sequence
from pathlib import Path

from rich.console import Console
from rich.text import Text

from faultlab_cli.alternatives.variants import RunRequest, Variant, build_alternatives
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Manifest
from faultlab_cli.files.outputs import check_folder
from faultlab_cli.running.runner import ScenarioRunner
from faultlab_cli.runs import ci
from faultlab_cli.runs.comparison import PAGE_FILE, compare_summaries
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.runs.series import describe_worst, pick_worst_exit_code
from faultlab_cli.terminal.documents import Output
from faultlab_cli.validation.destination import Destination
from faultlab_cli.validation.running import check_alternatives

_MAX_FOLDER_NAME_LENGTH = 40


def build_variants(
    manifest: Manifest, requested: Variant, request: RunRequest, destination: Destination
) -> list[Variant]:
    """Returns a valid scenario as it was requested, followed by its alternatives.

    Raises CliError if the scenario has no alternatives, or one of them is invalid.
    """
    scenario = manifest.document
    if not scenario["spec"].get("alternatives"):
        advice = "Write them in spec.alternatives, or leave --alternatives out."
        advice = scenario["spec"].get("unpreventable") or advice
        raise CliError(f"{scenario['metadata']['name']} has no alternatives. {advice}")
    alternatives = build_alternatives(scenario, request)
    check_alternatives(manifest, alternatives, destination)
    variants = [requested, *alternatives]
    for variant in variants:
        # The next run needs the names of this one's systems.
        variant.document["spec"]["cleanup"] = "always"
    return variants


def run_variants(
    variants: Sequence[Variant],
    run: ScenarioRunner,
    conclude: Callable[[Outcome], int],
    out: Path,
    console: Console,
) -> dict[int, int | CliError]:
    """Runs each variant into its own folder below `out`.

    Returns, by the variant's index, its exit code or the error that prevented a verdict. `conclude` prints a
    run's last screen and returns its exit code. Raises CliError if the first variant gets no verdict, because
    there is then nothing to compare with.
    """
    check_folder(out)
    results: dict[int, int | CliError] = {}
    for index, variant in enumerate(variants):
        console.print(Text(f"\nRun {index + 1} of {len(variants)}: {variant.title}", style="bold"))
        try:
            results[index] = conclude(
                run(variant.document, build_variant_path(index, variant, out), ci.NO_REPORTS)
            )
        except CliError as error:
            if index == 0:
                raise
            console.print(Text(f"No verdict: {error}", style="yellow"), soft_wrap=True)
            results[index] = error
    return results


def build_variant_path(index: int, variant: Variant, out: Path) -> Path:
    """Returns the folder for a variant's results, such as `OUT/2-wait-for-a-quorum`."""
    words = re.findall(r"[a-z0-9]+", variant.title.lower())
    name = textwrap.shorten(" ".join([str(index + 1), *words]), _MAX_FOLDER_NAME_LENGTH, placeholder="")
    return out / name.replace(" ", "-")


def compare_variants(
    variants: Sequence[Variant],
    results: dict[int, int | CliError],
    out: Path,
    console: Console,
    *,
    open_page: bool | None,
    output: Output,
    simulated: bool,
) -> int:
    """Prints the table, writes the report, prints the worst verdict, and returns the worst exit code.

    `results` maps a variant's index to its exit code, or to the error that left it without a verdict.
    """
    judged = []
    failures = []
    codes = []
    for index, result in results.items():
        variant = variants[index]
        if isinstance(result, CliError):
            failures.append((variant.title, str(result)))
            codes.append(result.code)
        else:
            judged.append((variant.title, build_variant_path(index, variant, out)))
            codes.append(result)
    compare_summaries(
        judged, out / PAGE_FILE, console, without_verdict=failures, open_page=open_page, output=output
    )
    console.print(Text(f"\n{describe_worst(codes, 'run', simulated=simulated)}", "bold"))
    return pick_worst_exit_code(codes)
