"""`faultlab client new`: writes a client and a Scenario, or a lock, that run as they are."""

import os
from importlib.resources import files
from pathlib import Path
from string import Template
from typing import Final

from faultlab.contract.own_client import CLIENT_WORKLOADS, DEFAULT_FILE
from faultlab_cli.errors import CliError

SCENARIO_FILE: Final = "scenario.yaml"
LOCK: Final = "lock"
LOCK_FILE: Final = "my_lock.py"


def _read_template(name: str) -> str:
    """Returns the text of a starter file from the package's `starters` folder."""
    # The suffix keeps linters from taking the package's copies for source.
    return files(__package__).joinpath("starters", f"{name}.txt").read_text(encoding="utf-8")


def render_starter_files(workload: str) -> dict[str, str]:
    """Returns the texts of the starter client and its Scenario, by file name. A lock needs no Scenario."""
    if workload == LOCK:
        return {LOCK_FILE: _read_template(LOCK_FILE)}
    definition = CLIENT_WORKLOADS[workload]
    values = {
        "workload": workload,
        "mix": "{" + ", ".join(f"{method}: {weight}" for method, weight in definition.weights.items()) + "}",
        "keys": "" if workload in ("set", "queue") else "    keys: {count: 5}\n",
        "expect": "\n".join(f"    - {{check: {check}}}" for check in definition.checks),
    }
    head = Template(_read_template("head.py")).substitute(values)
    return {
        DEFAULT_FILE: head + _read_template(f"{workload}.py") + _read_template("tail.py"),
        SCENARIO_FILE: Template(_read_template(SCENARIO_FILE)).substitute(values),
    }


def write_starter(workload: str, folder: Path) -> list[Path]:
    """Writes the starter files into the folder, and returns their paths. Raises CliError if one exists."""
    texts = {folder / name: text for name, text in render_starter_files(workload).items()}
    if existing := [path for path in texts if os.path.lexists(path)]:
        raise CliError(f"{existing[0]} exists already, and nothing was written: name another folder")
    folder.mkdir(parents=True, exist_ok=True)
    for path, text in texts.items():
        path.write_text(text, encoding="utf-8")
    return list(texts)
