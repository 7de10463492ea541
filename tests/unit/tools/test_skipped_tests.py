"""What `make test` does with the tests that a machine cannot run."""

import os
import subprocess
import sys

import pytest

from tests.support import ROOT, platforms

TOOL = ROOT / "tools" / "skipped_tests.py"
SOME_SKIPPED = """
import pytest
@pytest.mark.parametrize("case", [1, 2])
def test_skipped(case): pytest.skip("needs a zeppelin")
@pytest.mark.xfail(reason="is no skip")
def test_expected_to_fail(): assert False
def test_passing(): pass
"""


@pytest.mark.slow
def test_the_summary_counts_skipped_tests_and_files_by_their_reason(tmp_path):
    (tmp_path / "some").mkdir()
    (tmp_path / "some" / "test_a.py").write_text(SOME_SKIPPED)
    (tmp_path / "some" / "test_b.py").write_text(
        "import pytest; pytest.importorskip('no', reason='needs no')"
    )
    environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "--junitxml", "report.xml"]
    subprocess.run(command, cwd=tmp_path, env=environment, check=True, capture_output=True)
    summary = subprocess.check_output([sys.executable, TOOL, tmp_path / "report.xml"], text=True)
    rows = [line.split() for line in summary.splitlines()[1:]]
    assert rows == [["1", "needs", "no"], ["in", "some"], ["2", "needs", "a", "zeppelin"], ["in", "some"]]


@platforms.needs_linux
@pytest.mark.parametrize(("setting", "outcome"), [("", pytest.skip), ("1", pytest.fail)])
def test_a_lack_of_namespaces_is_a_skip_except_in_ci(monkeypatch, setting, outcome):
    monkeypatch.setattr(platforms, "_explain_refusal", lambda: "needs namespaces")
    monkeypatch.setenv(platforms.FORBID_SKIPS, setting)
    with pytest.raises((pytest.skip.Exception, pytest.fail.Exception)) as raised:
        platforms.require_namespaces()
    assert raised.type is outcome.Exception
