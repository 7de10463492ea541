"""Runs the inside_*.py files once, in network, mount and PID namespaces of their own, and reports each test.

A fault never leaves that network, and everything in it (agents, pods, rules) ends with its first process.
Ordinary users get a user namespace as well; where the kernel forbids that, the tests are skipped and say so.
"""

import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

import pytest

from tests.support import ROOT
from tests.support.platforms import UNSHARE, require_namespaces

pytestmark = pytest.mark.slow

HERE = Path(__file__).parent
INSIDE = sorted(HERE.glob("inside_*.py"))
MOSTLY_WAITING = HERE / "inside_namespaces.py"
SIDE_BY_SIDE = [[MOSTLY_WAITING], [file for file in INSIDE if file != MOSTLY_WAITING]]
"""The tests that wait for leases do so while the others work."""
NAMES = re.findall(r"^async def (test_\w+)", "".join(map(Path.read_text, INSIDE)), re.MULTILINE)
DEADLINE_S = 400


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory: pytest.TempPathFactory) -> dict[str, list[ElementTree.Element]]:
    """The JUnit elements of the cases of each test inside, by the test's name."""
    require_namespaces()
    folders = [tmp_path_factory.mktemp("inside") for _ in SIDE_BY_SIDE]
    with ThreadPoolExecutor(len(folders)) as threads:
        reports = list(threads.map(_run_inside, SIDE_BY_SIDE, folders))
    cases: dict[str, list[ElementTree.Element]] = {}
    for report in reports:
        for case in ElementTree.parse(report).iter("testcase"):
            cases.setdefault(case.attrib["name"].partition("[")[0], []).append(case)
    return cases


def _run_inside(files: list[Path], folder: Path) -> Path:
    """Runs the tests of these files in new namespaces, and returns their JUnit report."""
    report = folder / "report.xml"
    command = [*UNSHARE, sys.executable, "-m", "pytest", "-q", "--override-ini=addopts="]
    command += ["-p", "no:cacheprovider", "-p", "asyncio", "-p", "timeout"]
    # Inside an ordinary user is called root, whose default folder belongs to the real one.
    command += [f"--confcutdir={HERE}", f"--basetemp={folder / 'temporary'}", "--import-mode=importlib"]
    command += [f"--junitxml={report}", *map(str, files)]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    run = subprocess.run(
        command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False, timeout=DEADLINE_S
    )
    assert report.exists(), run.stdout + run.stderr
    return report


@pytest.mark.timeout(DEADLINE_S + 10)
@pytest.mark.parametrize("name", NAMES)
def test_inside(outcomes: dict[str, list[ElementTree.Element]], name: str) -> None:
    assert name in outcomes, "it was not run"
    results = [result for case in outcomes[name] for result in case]
    failures = [result for result in results if result.tag in ("failure", "error")]
    assert not failures, "\n".join(failure.text or failure.get("message", "") for failure in failures)
    for result in results:
        if result.tag == "skipped":
            pytest.skip(result.get("message", ""))
