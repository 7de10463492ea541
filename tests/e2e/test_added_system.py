"""Adds a new system to a copy of the sources and runs it."""

import shutil
import subprocess
import sysconfig
import venv
from pathlib import Path

import pytest

from tests.e2e.embedded_lab import EmbeddedLab
from tests.e2e.lab import FAULTLAB, ROOT

pytestmark = [pytest.mark.e2e, pytest.mark.embedded, pytest.mark.extended, pytest.mark.timeout(400)]

EXAMPLE = ROOT / "tests" / "example_system"
SOURCES = ("workloads", "operator", "chaos", "embedded", "cli", "course", "search")
FOLDERS = {
    "member": "workloads/faultlab/systems/mirror",
    "resource": "operator/faultlab_operator/systems/mirror",
}
LINES = (
    ("workloads/faultlab/systems/__init__.py", "HOSTED: Final = {", '"mirror": "a primary with backups",'),
    ("operator/faultlab_operator/systems/__init__.py", "faultlab_operator.systems import (", "mirror, "),
    ("operator/faultlab_operator/systems/__init__.py", "for system in (", "mirror.SYSTEM, "),
    ("operator/faultlab_operator/handlers.py", "# Systems\n", '@kopf.on.event(API_VERSION, "mirrors")\n'),
)
"""Each edit as (file, anchor, text to insert after it)."""


def _checkout_with_the_example(root: Path) -> str:
    """Returns the interpreter of an environment with the changed sources and this one's dependencies."""
    for folder in (*SOURCES, "charts"):
        shutil.copytree(ROOT / folder, root / folder)
    for source, target in FOLDERS.items():
        shutil.copytree(EXAMPLE / source, root / target)
    for file, anchor, text in LINES:
        before, after = (root / file).read_text().split(anchor)
        (root / file).write_text(before + anchor + text + after)
    venv.create(root / ".venv", symlinks=True)
    python = root / ".venv" / "bin" / "python"
    (packages,) = root.glob(".venv/lib/*/site-packages")
    paths = [*(str(root / folder) for folder in SOURCES), sysconfig.get_path("purelib")]
    (packages / "faultlab.pth").write_text("\n".join(paths))
    for script in Path(sysconfig.get_path("scripts")).glob("faultlab*"):
        copy = Path(shutil.copy(script, python.parent))
        copy.write_text(f"#!{python}\n{script.read_text()}")
    subprocess.run([python, "-m", "faultlab_operator.api.generate"], cwd=root, check=True)
    return str(python)


def test_an_added_system_runs_in_the_simulator_and_in_the_world(
    own_lab: EmbeddedLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    python = _checkout_with_the_example(tmp_path / "checkout")
    monkeypatch.setattr("tests.e2e.lab.FAULTLAB", [python, *FAULTLAB[1:]])

    sim = ("sim", "mirror", "--seeds=3", "--jobs=1", "--set=acks=2", f"--out={tmp_path / 'sim'}")
    assert own_lab.faultlab(*sim).returncode == 0
    assert "atomicity: backup-1" in own_lab.faultlab(*sim, "--break-rule=tearWrites@backup-1").stdout

    assert own_lab.faultlab("up").returncode == 0
    for faulty, expected in (("backup-0", "Pass"), ("primary-0", "Fail")):
        _, verdict = own_lab.run(EXAMPLE / "scenario.yaml", tmp_path / faulty, f"--set=faulty={faulty}")
        assert verdict.get("verdict") == expected, (tmp_path / f"{faulty}.log").read_text()
