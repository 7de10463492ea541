"""`faultlab ... | head`: a reader that goes early is neither a verdict nor a fault."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from faultlab_cli.terminal.broken_pipe import EXIT_CLOSED


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [["version"], ["check", "{history}", "-m", "register"]])
def test_a_closed_pipe_ends_with_the_code_of_its_signal(arguments: list[str], tmp_path: Path) -> None:
    history = tmp_path / "history.ndjson"
    history.write_text(
        '{"process": 3, "type": "invoke", "f": "read", "key": "k", "value": null, "time": 1}\n'
        '{"process": 3, "type": "ok", "f": "read", "key": "k", "value": 1, "time": 2}\n'
    )
    program = [sys.executable, "-c", "from faultlab_cli.main import main; main()"]
    reader, writer = os.pipe()
    os.close(reader)
    try:
        ended = subprocess.run(
            [*program, *(argument.format(history=history) for argument in arguments)],
            stdout=writer,
            stderr=subprocess.PIPE,
            text=True,
            timeout=60,
            check=False,
        )
    finally:
        os.close(writer)

    assert (ended.returncode, ended.stderr) == (EXIT_CLOSED, "")
