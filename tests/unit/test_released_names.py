"""A rename must not change a name that stored data, other processes or users' programs depend on.

`released_names.json` is the output of `tests.support.released_names` for the latest release. A `serialized`
subject only says where to find a class, so update the subject when you move or rename the class. Delete a
subject only with a class whose instances were never stored or sent. Remove a name only together with
its upgrade step in CHANGELOG.md.
"""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import ROOT
from tests.support.platforms import needs_linux

RELEASED = json.loads(Path(__file__).with_name("released_names.json").read_text())


@needs_linux
@pytest.mark.slow
def test_every_released_name_still_exists():
    command = [sys.executable, "-m", "tests.support.released_names"]
    current = json.loads(subprocess.check_output(command, cwd=ROOT))
    missing = {}
    for subject, names in RELEASED.items():
        if subject not in current:
            missing[subject] = "the whole subject"
        elif lost := sorted(set(names) - set(current[subject])):
            missing[subject] = lost
    assert not missing
