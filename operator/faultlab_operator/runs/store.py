"""The artifact store: one directory per run under the operator's data directory, `runs/NAMESPACE/NAME/UID/`.

The store keeps all its state on disk, so runs outlive the operator, their Scenarios and their namespaces.
Every method blocks on the disk, so call them outside the operator's event loop where latency matters.
`retention` decides which runs are kept.
"""

import contextlib
import logging
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import msgspec

from faultlab.contract.run import RunSummary
from faultlab_operator.common.times import format_time
from faultlab_operator.errors import StorageError
from faultlab_operator.runs.decoding import decode_stored, refuse_later_format
from faultlab_operator.runs.errors import LaterFormatError
from faultlab_operator.runs.record import ARTIFACTS, replace_file

log = logging.getLogger(__name__)

SUMMARY_FILE: Final = "summary.json"


@dataclass(frozen=True, slots=True)
class StoredRun:
    """A snapshot of one run's directory."""

    path: Path
    summary: RunSummary
    size: int
    """The total size of the directory's files, in bytes."""


class RunStore:
    """Stores runs by namespace, name and uid.

    These must be valid Kubernetes names, because they become paths.
    """

    def __init__(self, data_dir: Path) -> None:
        self._root = data_dir / "runs"

    def get_run_path(self, namespace: str, name: str, uid: str) -> Path:
        """Returns the path of a run's directory, whether or not it exists."""
        return self._root / namespace / name / uid

    def open(self, summary: RunSummary) -> Path:
        """Returns the run's directory. If the run is new, creates the directory and writes the summary.

        Raises StorageError if that fails, or if a later release began the run.
        """
        path = self.get_run_path(summary.namespace, summary.name, summary.uid)
        try:
            refuse_later_format(path)
            if not (path / SUMMARY_FILE).exists():
                _make_directory(path)
                _write_summary(path, summary)
        except OSError as error:
            raise StorageError.from_os_error(error, "the run's directory could not be made") from error
        except LaterFormatError as error:
            raise StorageError(str(error)) from error
        return path

    def find(self, namespace: str, name: str, uid: str | None) -> StoredRun | None:
        """Returns the run with this uid, or the newest run of this name if `uid` is None (the Scenario is
        deleted).
        """
        if uid is not None:
            return _read_run(self.get_run_path(namespace, name, uid))
        return max(self._scan(f"{namespace}/{name}/*"), key=start_order_key, default=None)

    def find_by_uid(self, uid: str) -> StoredRun | None:
        """Returns the run with this uid, in any namespace and under any name, or None."""
        return next(self._scan(f"*/*/{uid}"), None)

    def list_runs(self, namespace: str | None = None, name: str | None = None) -> list[StoredRun]:
        """Returns all runs, oldest first, optionally only those of one namespace or name."""
        return sorted(self._scan(f"{namespace or '*'}/{name or '*'}/*"), key=start_order_key)

    def list_own_runs(self) -> list[StoredRun]:
        """Returns the runs that this release may change and remove: all but those of a later release."""
        runs = []
        for run in self.list_runs():
            with contextlib.suppress(LaterFormatError):
                refuse_later_format(run.path)
                runs.append(run)
        return runs

    def write_final_summary(self, run: StoredRun, summary: RunSummary) -> None:
        """Replaces the run's summary with one that says how the run ended. Raises OSError."""
        _write_summary(run.path, summary)

    def remove(self, run: StoredRun) -> None:
        """Deletes the run's directory, and the parents that this leaves empty.

        Failures are logged, and the next scan finds the rest again.
        """
        shutil.rmtree(
            run.path, onerror=lambda _call, path, exc_info: log.warning("removing %s: %s", path, exc_info[1])
        )
        for parent in (run.path.parent, run.path.parent.parent):
            try:
                parent.rmdir()
            except OSError:
                return  # other runs live there

    def _scan(self, pattern: str) -> Iterator[StoredRun]:
        """Yields the readable runs whose directories match a glob of the form `NAMESPACE/NAME/UID`."""
        for path in self._root.glob(pattern):
            run = _read_run(path)
            if run is not None:
                yield run


def start_order_key(run: StoredRun) -> tuple[str, str]:
    """Returns the key that sorts runs by start time, and by uid if two began at once."""
    return run.summary.started_at, run.summary.uid


def _read_run(path: Path) -> StoredRun | None:
    """Returns a run's summary and the sizes of its files, or None if its directory cannot be read."""
    sizes: dict[str, int] = {}
    try:
        for file in path.iterdir():
            # The temporary file of an atomic write can be renamed after it was listed.
            with contextlib.suppress(FileNotFoundError):
                if file.is_file():
                    sizes[file.name] = file.stat().st_size
        modified_s = path.stat().st_mtime
    except OSError:
        return None
    files = {name: sizes[name] for name in ARTIFACTS if name in sizes}
    summary = msgspec.structs.replace(_read_summary(path, modified_s), files=files)
    return StoredRun(path, summary, sum(sizes.values()))


def _read_summary(path: Path, modified_s: float) -> RunSummary:
    """Reads the summary, or derives one from the directory's path and modification time."""
    try:
        return decode_stored((path / SUMMARY_FILE).read_bytes(), RunSummary)
    except OSError, msgspec.DecodeError:
        started_at = format_time(datetime.fromtimestamp(modified_s, UTC))
        namespace, name, uid = path.parts[-3:]
        return RunSummary(namespace, name, uid, started_at)


def _write_summary(path: Path, summary: RunSummary) -> None:
    """Replaces the summary file in the run's directory, leaving out the list of files."""
    replace_file(path / SUMMARY_FILE, msgspec.json.encode(msgspec.structs.replace(summary, files={})))


def _make_directory(path: Path) -> None:
    """Creates a directory with its parents, and tries again if a parent is removed meanwhile."""
    try:
        path.mkdir(parents=True, exist_ok=True)
    except FileNotFoundError:
        # The last other run of its name was just removed, and the parent with it.
        path.mkdir(parents=True, exist_ok=True)
