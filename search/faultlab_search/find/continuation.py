"""`--continue`: takes over an earlier search, if its results still describe the subject."""

import hashlib
import os
import shutil
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

import msgspec

from faultlab.text import join_names
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_folder
from faultlab_cli.runs.artifacts import choose_default_folder
from faultlab_search.find.results import RESULTS_FILE, Results, read_results


def describe_continuation(folder: Path, earlier: Results, fingerprints: dict[str, str]) -> str:
    """Says what a real call would do with the earlier search in the folder."""
    if obstacle := _find_obstacle(earlier, fingerprints):
        return f"{folder} would not be continued, because {obstacle}."
    decided = sum(result.is_decided for result in earlier.singles)
    return f"{folder} would be continued. It has decided {decided} of its faults."


def open_folder(
    results: Results,
    earlier: Results | None,
    named: Path | None,
    out: Path | None,
    show: Callable[[str], None],
) -> Path:
    """Returns a new search's folder, and adds to its results all that an earlier search contributes.

    `named` is the folder of `--continue`, and `earlier` has the results in it. Raises CliError.
    """
    fingerprints = results.fingerprints
    obstacle = _find_obstacle(earlier, fingerprints) if earlier else None
    continued = None if obstacle else named
    if out == named:
        out = None
    if obstacle and named and not out:
        continued = _name_successor(named, fingerprints)
        earlier = read_results(continued)
    folder = out or continued or choose_default_folder(f"find-{results.name}", datetime.now())
    if folder != continued and (folder / RESULTS_FILE).exists():
        raise CliError(
            f"{folder} has the results of another search: choose another folder with --out, or go on "
            "with --continue"
        )
    check_folder(folder)
    if obstacle:
        action = "goes on" if earlier and continued else "begins anew"
        results.add_note(f"{named} is not continued, because {obstacle}. This search {action} in {folder}.")
        show(results.notes[-1])
    if earlier and continued:
        if folder != continued:
            _copy_search(continued, folder)
        show(f"Continuing the search in {continued}.")
        _take_over(results, earlier, folder)
    return folder


def _take_over(results: Results, earlier: Results, folder: Path) -> None:
    """Adds to the results what an earlier search has shown. Its files are in the folder."""
    results.findings = earlier.findings
    results.experiments = earlier.experiments
    results.workloads = earlier.workloads
    results.links = earlier.links
    results.dropped_checks |= earlier.dropped_checks
    for finding in earlier.findings:
        results.add_note(f"Finding {finding.number} is from an earlier call.")
        if not os.path.exists(folder / finding.scenario):
            results.add_note(f"The reproducer of finding {finding.number} is missing.")


def _find_obstacle(earlier: Results, fingerprints: dict[str, str]) -> str | None:
    """Returns why an earlier search cannot be continued on this subject, or None if it can."""
    if not earlier.fingerprints:
        return "it did not record all that it tested"
    parts = fingerprints | earlier.fingerprints
    changed = [f"the {part}" for part in parts if earlier.fingerprints.get(part) != fingerprints.get(part)]
    return f"{join_names(changed)} changed" if changed else None


def _name_successor(folder: Path, fingerprints: dict[str, str]) -> Path:
    """Returns the folder for a search that cannot continue `folder`. A nightly job finds it again."""
    digest = hashlib.sha256(msgspec.json.encode(fingerprints)).hexdigest()[:8]
    return Path(f"{folder.resolve()}-{digest}")


def _copy_search(source: Path, destination: Path) -> None:
    """Copies a search's folder, so that it can be continued elsewhere. Raises CliError."""
    if destination.resolve().is_relative_to(source.resolve()) or any(destination.glob("*")):
        raise CliError(f"--out {destination}: with --continue, expected an empty folder outside {source}")
    try:
        shutil.copytree(source, destination, symlinks=True, dirs_exist_ok=True)
    except OSError as error:
        raise CliError(f"{source} could not be copied to {destination}: {error}") from error
