"""Writes the site's `learn/`: the player, the stored results of calls, and Python for its worker."""

import hashlib
import json
import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from faultlab_course import calls, catalogue
from faultlab_course.play import build_suggestions
from faultlab_course.sandbox import contents as sandbox

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PLAYER = ROOT / "course" / "faultlab_course" / "http" / "built_player"
WHEELS = ROOT / "build" / "wheels"
"""Where `make docs` fetches wheels.lock to."""
PYODIDE = ("pyodide.mjs", "pyodide.asm.mjs", "pyodide.asm.wasm", "pyodide-lock.json", "python_stdlib.zip")
PACKAGES = (
    ROOT / "workloads" / "faultlab",
    ROOT / "chaos" / "faultlab_chaos",
    ROOT / "course" / "faultlab_course",
)
NOT_PACKED = (
    "faultlab/load/",
    "faultlab/systems/postgres/",
    "faultlab_course/recordings/",
    "faultlab_course/cli/",
    "faultlab_course/real_runs/",
)
"""The largest folders that no simulation imports."""
PACKED_SUFFIXES = {".py", ".toml", ".txt", ".sql"}


def write(out: Path) -> None:
    """Raises CourseError for a broken lesson."""
    shutil.copytree(PLAYER, out, dirs_exist_ok=True)
    shutil.copytree(HERE / "learn", out, dirs_exist_ok=True)
    write_stored_calls(out)
    for name in PYODIDE:
        shutil.copyfile(HERE / "node_modules" / "pyodide" / name, out / "python" / name)
    (wheel,) = WHEELS.glob("msgspec-*.whl")
    shutil.copyfile(wheel, out / "python" / "msgspec.zip")
    with zipfile.ZipFile(out / "python" / "lab.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for name, path in sorted(iter_packed_files()):
            archive.write(path, name)


def write_stored_calls(out: Path) -> None:
    """Writes the result of each stored call into `stored/`, and their index, which site-engine.ts reads."""
    (out / "stored").mkdir()
    index = {}
    for name, values in iter_stored_calls():
        arguments = json.dumps(values)
        # Named by the call, so that an index in a browser's cache never leads to another call's result.
        file = f"{hashlib.sha256((name + arguments).encode()).hexdigest()[:12]}.json"
        (out / "stored" / file).write_bytes(msgspec.json.encode(calls.make_call(name, arguments)))
        index[file] = (name, values, file)
    (out / "stored.json").write_bytes(msgspec.json.encode(list(index.values())))


def iter_stored_calls() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields the calls that must not wait for Pyodide: menus, first frames, and each lesson's first run."""
    for name in ("lesson.contents", "exercise.contents", "sandbox.contents"):
        yield name, {}
    for system in sandbox.build_contents():
        for link in (system.link, *(challenge.link for challenge in system.challenges)):
            yield "sandbox.show", {"link": link}
    for lesson in map(catalogue.load, catalogue.list_lesson_names()):
        yield "lesson.variants", {"name": lesson.name}
        if lesson.simulated is not None:
            yield "lesson.simulate", {"name": lesson.name, "settings": lesson.resolve(), "seed": lesson.seed}
        for suggestion in build_suggestions(lesson.ending):
            if suggestion.kind == "sandbox":
                yield "sandbox.show", {"link": suggestion.target}


def iter_packed_files() -> Iterator[tuple[str, Path]]:
    """The files of the worker's Python, each with its name there."""
    for path in (HERE / "browser").glob("*.py"):
        yield path.name, path
    for package in PACKAGES:
        for path in package.rglob("*"):
            name = path.relative_to(package.parent).as_posix()
            if path.suffix in PACKED_SUFFIXES and not name.startswith(NOT_PACKED):
                yield name, path
