"""Writes the site's `learn/`: the player, what it shows before any run, and Python for its worker."""

import itertools
import shutil
import subprocess
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from faultlab.course import catalogue, exercises, play, recordings
from faultlab.course.lesson import Lesson
from faultlab.course.sandbox import contents as sandbox

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
WHEELS = ROOT / "build" / "wheels"
"""Where `make docs` fetches wheels.lock to."""
PYODIDE = ("pyodide.mjs", "pyodide.asm.mjs", "pyodide.asm.wasm", "pyodide-lock.json", "python_stdlib.zip")
PACKAGES = (ROOT / "workloads" / "faultlab", ROOT / "chaos" / "faultlab_chaos")
NOT_PACKED = ("faultlab/load/", "faultlab/systems/postgres/", "faultlab/course/recordings/")
"""The largest folders that no simulation imports."""
PACKED_SUFFIXES = {".py", ".toml", ".txt", ".sql"}


def write(out: Path) -> None:
    """Raises CourseError for a broken lesson, and CalledProcessError if the player does not build."""
    subprocess.run(["npm", "run", "--silent", "site", "--", "--outDir", out], cwd=ROOT / "web", check=True)
    shutil.copytree(HERE / "learn", out, dirs_exist_ok=True)
    (out / "contents.json").write_bytes(msgspec.json.encode(play.build_contents()))
    (out / "exercises.json").write_bytes(msgspec.json.encode(exercises.list_exercises()))
    (out / "sandbox.json").write_bytes(msgspec.json.encode(sandbox.build_contents()))
    (out / "lessons").mkdir()
    for name in catalogue.list_lesson_names():
        (out / "lessons" / f"{name}.json").write_bytes(
            msgspec.json.encode(build_variants(catalogue.load(name)))
        )
    for name in PYODIDE:
        shutil.copyfile(HERE / "node_modules" / "pyodide" / name, out / "python" / name)
    (wheel,) = WHEELS.glob("msgspec-*.whl")
    shutil.copyfile(wheel, out / "python" / "msgspec.zip")
    with zipfile.ZipFile(out / "python" / "lab.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for name, path in sorted(iter_packed_files()):
            archive.write(path, name)


def build_variants(lesson: Lesson) -> list[dict[str, Any]]:
    """The lesson with each choice of its settings. One on real servers is complete, so it needs no Python."""
    names = [setting.name for setting in lesson.settings]
    offered = [[choice.value for choice in setting.values] for setting in lesson.settings]
    found = []
    for values in itertools.product(*offered):
        settings = dict(zip(names, values, strict=True))
        played, comparisons = None, []
        if lesson.simulated is None:
            run = recordings.load(lesson, settings)
            played = {"run": run, "outcome": play.build_outcome(lesson, run)}
            for other in (settings | {names[0]: value} for value in offered[0] if value != values[0]):
                compared = play.build_side_by_side(lesson, run, recordings.load(lesson, other))
                comparisons.append({"settings": other, "sideBySide": compared})
        found.append(
            {"opening": play.build_opening(lesson, settings), "played": played, "comparisons": comparisons}
        )
    return found


def iter_packed_files() -> Iterator[tuple[str, Path]]:
    """The files of the worker's Python, each with its name there."""
    for path in (HERE / "browser").glob("*.py"):
        yield path.name, path
    for package in PACKAGES:
        for path in package.rglob("*"):
            name = path.relative_to(package.parent).as_posix()
            if path.suffix in PACKED_SUFFIXES and not name.startswith(NOT_PACKED):
                yield name, path
