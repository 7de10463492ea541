"""The GitHub workflows, as far as they can be checked without GitHub."""

import re
import shutil
import subprocess
import sys

import pytest
import yaml

from tests.soak.parts import PARTS
from tests.support import ROOT

ACTIONLINT = "github.com/rhysd/actionlint/cmd/actionlint@v1.7.12"


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_actionlint_has_no_complaint() -> None:
    """Builds it with Go where it is not installed, which needs the module proxy."""
    if shutil.which("actionlint"):
        command = ["actionlint"]
    elif shutil.which("go"):
        command = ["go", "run", ACTIONLINT]
    else:
        pytest.skip("neither actionlint nor Go is on the PATH")
    workflows = sorted((ROOT / ".github" / "workflows").iterdir())
    assert workflows
    done = subprocess.run([*command, *workflows], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_weekly_soak_runs_every_shard_of_every_part() -> None:
    workflow = yaml.safe_load((ROOT / ".github" / "workflows" / "soak.yaml").read_text())
    jobs = workflow["jobs"]["part"]["strategy"]["matrix"]["include"]
    assert {job["part"] for job in jobs} == PARTS.keys()
    for part in PARTS:
        shards = [job["shard"] for job in jobs if job["part"] == part]
        assert shards == [f"{number + 1}/{len(shards)}" for number in range(len(shards))]


def test_every_stage_is_part_of_a_whole_run_and_has_a_job() -> None:
    stages = sorted(path.name for path in (ROOT / ".ci" / "stages").iterdir())
    workflow = yaml.safe_load((ROOT / ".github" / "workflows" / "ci.yaml").read_text())
    assert sorted(workflow["jobs"]["check"]["strategy"]["matrix"]["stage"]) == stages
    groups = re.findall(r"^run_stages (.+)", (ROOT / ".ci" / "run").read_text(), re.MULTILINE)
    assert sorted(" ".join(groups).split()) == stages


@pytest.mark.skipif(sys.platform != "linux", reason="CI's scripts need Bash 4")
@pytest.mark.parametrize(
    ("stages", "passes"), [("good good", True), ("bad good", False), ("good bad", False)]
)
def test_stages_that_run_together_fail_if_any_of_them_does(tmp_path, stages, passes) -> None:
    folder = tmp_path / ".ci" / "stages"
    folder.mkdir(parents=True)
    for name, code in (("good", 0), ("bad", 3)):
        (folder / name).write_text(f"#!/bin/sh\necho output; exit {code}\n")
        (folder / name).chmod(0o755)
    command = ["bash", "-euc", f'CI_SCRATCH=.; . "$0"; run_stages {stages}', ROOT / ".ci" / "lib.sh"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode == 0, done.stdout.count("output")) == (passes, 2)
