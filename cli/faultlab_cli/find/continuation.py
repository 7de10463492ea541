"""`--continue`: takes over an earlier search, if its results still describe the subject."""

import hashlib
import os
import shutil
from collections.abc import Callable, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final

import msgspec

from faultlab.text import join_names
from faultlab_cli.errors import CliError
from faultlab_cli.find.results import RESULTS_FILE, Results
from faultlab_cli.find.subject import Subject
from faultlab_cli.outputs import check_folder
from faultlab_cli.runs.artifacts import choose_default_folder
from faultlab_operator.common.containers import list_containers
from faultlab_operator.common.masking import mask_manifest

MAX_RESULTS_BYTES: Final = 32 * 2**20


def compute_fingerprints(
    subject: Subject, generated_load: Sequence[str] = (), setup: Sequence[str] = ()
) -> dict[str, str]:
    """Returns digests of the images, the load and the rest of the Scenario. No secret goes into them.

    A load that is yet to be generated is identified by `generated_load`, the options that shape it.
    `setup` has the commands that prepare a copy.
    """
    images: dict[str, set[str]] = {}
    for member in subject.build_data_rule().members:
        used = images.setdefault(member.name, set())
        for pod in member.pods:
            used.update(container.get("image", "") for container in list_containers(pod))
            # A tag may have been pushed again.
            statuses = (pod.get("status") or {}).get("containerStatuses") or ()
            used.update(status["imageID"] for status in statuses if status.get("imageID"))
    spec = dict(mask_manifest(subject.source.applied)["spec"])
    load = dict(spec.pop("load", None) or {})
    for field in load.keys() & {"locustfile", "client"}:
        # The list of the files that were not sent changes with any file nearby, such as the results.
        load[field] = {**(load[field] or {}), "leftBehind": None}
    if generated_load:
        load["generated"] = list(generated_load)
    namespace = subject.namespace
    if subject.is_copy:  # Each copy may get another namespace, and its system is named after that.
        namespace = ""
        load["system"] = None
        spec["systems"] = [system["spec"] for system in spec["systems"]]
    parts = {"images": images, "load": load, "scenario": [namespace, spec]}
    if setup:  # Without one, the digests are those of earlier versions.
        parts["setup"] = list(setup)
    if subject.optional:  # A fault that was survived under a looser bound has to be tried again.
        parts["choice of --optional"] = sorted(set(subject.optional))
    return {
        name: hashlib.sha256(msgspec.json.encode(part, order="deterministic")).hexdigest()[:16]
        for name, part in parts.items()
    }


def read_results(folder: Path) -> Results | None:
    """Returns the results in a search's folder; None if the folder is missing or empty. Raises CliError."""
    file = folder / RESULTS_FILE
    try:
        if not folder.exists() or not any(folder.iterdir()):
            return None
        if file.stat().st_size > MAX_RESULTS_BYTES:
            raise CliError(f"--continue: {file} is larger than {MAX_RESULTS_BYTES >> 20} MiB")
        return msgspec.json.decode(file.read_text("utf-8-sig"), type=Results)
    except OSError as error:
        raise CliError(
            f"--continue: expected the folder of a search, but {file}: {error.strerror}"
        ) from error
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise CliError(f"--continue: {file} is damaged: {error}") from error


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
    fingerprints = results.fingerprints or {}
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
    for finding in earlier.findings:
        results.add_note(f"Finding {finding.number} is from an earlier call.")
        if not os.path.exists(folder / finding.scenario):
            results.add_note(f"The reproducer of finding {finding.number} is missing.")


def _find_obstacle(earlier: Results, fingerprints: dict[str, str]) -> str | None:
    """Returns why an earlier search cannot be continued on this subject, or None if it can."""
    if earlier.fingerprints is None:
        return "it is from version 0.4.0"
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
