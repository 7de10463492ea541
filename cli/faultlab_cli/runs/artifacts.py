"""Downloads a run's files and reads its verdict."""

from collections.abc import Iterable
from datetime import datetime
from pathlib import Path

from faultlab.contract.run import VerdictDocument
from faultlab.contract.run_files import LEAD_FILE, LOGS_FILE, REPEAT_FILE, RESPONSES_FILE
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError
from faultlab_operator.runs.errors import RecordError

EXIT_CODES = {"Pass": 0, "Fail": 1, "Inconclusive": 2}
VERDICT_FILE = "verdict.json"
HISTORY_FILE = "history.ndjson"
REPORT_FILE = "report.html"


def choose_default_folder(name: str, when: datetime) -> Path:
    """Returns `results/NAME-TIME`, in local time."""
    return Path("results") / f"{name}-{when.astimezone().strftime('%Y%m%d-%H%M%S')}"


def fetch(operator: OperatorPod, base: str, names: Iterable[str], folder: Path) -> None:
    """Downloads the files under the operator's path `base` into the folder, which it creates if needed."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        # Remove these files of an earlier run in the same folder, or they would be taken for this run's.
        for name in (LOGS_FILE, RESPONSES_FILE, LEAD_FILE, REPEAT_FILE):
            (folder / name).unlink(missing_ok=True)
        for name in names:
            operator.fetch(f"{base}/artifacts/{name}", folder / name)
    except OSError as error:
        raise CliError(f"{folder}: {error.strerror or error}; choose another folder with --out") from error


def read_verdict(folder: Path) -> VerdictDocument | None:
    """Reads the verdict.json in a run's folder.

    Returns None if there is none; raises CliError if it is damaged or from a later release.
    """
    from faultlab_operator.judge import verdict_file  # Imported late to keep start-up fast.

    try:
        return verdict_file.read_verdict(folder)
    except RecordError as error:
        raise CliError(str(error)) from error
