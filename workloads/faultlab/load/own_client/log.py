"""Keeps the load's log, with all that the client prints, for the run's files."""

import logging
from pathlib import Path
from typing import Any, Final

from faultlab.contract.own_client import LOG_FILE, MAX_LOG_BYTES
from faultlab.history.merge import read_lines
from faultlab.masking.load import SECRETS

_LOG_FULL_NOTICE: Final = b"The log is full, and later lines are dropped.\n"


class _BoundedFileHandler(logging.Handler):
    """A log handler with a size limit. All processes of a load append to its file, a record at a time."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
        self._file = path.open("ab", buffering=0)

    def emit(self, record: logging.LogRecord) -> None:
        """Appends the record with secrets masked. Ends the file with a notice at `MAX_LOG_BYTES`."""
        room = MAX_LOG_BYTES - self._file.seek(0, 2)
        if room > 0:
            line = SECRETS.mask(self.format(record)).encode(errors="replace") + b"\n"
            self._file.write(line if len(line) < room else line[:room] + b"\n" + _LOG_FULL_NOTICE)


def log_path(data_dir: str, worker: int) -> Path:
    """Returns the log of a process of a worker pod, or for 0 that of all processes of the master's pod."""
    return Path(data_dir) / (f"worker-{worker}.log" if worker else LOG_FILE)


def keep_log(path: Path, web_ui: Any) -> None:
    """Writes this process's log to the file from now on. The process with Locust's page also serves it."""
    logging.getLogger().addHandler(_BoundedFileHandler(path))
    if web_ui is not None:
        headers = {"Content-Type": "text/plain; charset=utf-8"}
        web_ui.app.add_url_rule("/faultlab/log", "log", lambda: (_join_logs(path), headers))


def _join_logs(own: Path) -> bytes:
    """Returns the log, followed by those collected from worker pods. These share its room evenly."""
    parts = [own.read_bytes()]
    others = sorted(own.parent.glob("worker-*.log"), key=lambda path: (len(path.name), path.name))
    for path in others:
        lines = read_lines(path, 0, max(MAX_LOG_BYTES - len(parts[0]), 0) // len(others))
        notice = _LOG_FULL_NOTICE if len(lines) < path.stat().st_size else b""
        parts += [f"--- {path.stem} ---\n".encode(), lines, notice]
    return b"".join(parts)
