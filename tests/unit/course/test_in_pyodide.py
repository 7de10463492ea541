"""The site's Python gives the same runs as this one. The lab itself does not support Pyodide's version."""

import json
import runpy
import shutil
import subprocess
from typing import Any

import google_crc32c
import pytest

from faultlab_course import catalogue, exercises
from faultlab_course.lesson_calls import simulate

from tests.support import ROOT

PYTHON = ROOT / "build/site/learn/python"
BROWSER = ROOT / "tools/site/browser"
CALL_EACH = """
import { readFileSync } from "node:fs";
const folder = process.argv[1];
const { boot } = await import(`${folder}/boot.mjs`);
const call = await boot((name) => new Uint8Array(readFileSync(`${folder}/${name}`)), folder);
for (const [target, values] of JSON.parse(readFileSync(0))) console.log(call(target, values));
"""

pytestmark = pytest.mark.timeout(900)
needs_site = pytest.mark.skipif(
    not (PYTHON.is_dir() and shutil.which("node")), reason="needs Node and the site: make docs"
)


def in_pyodide(target: str, requests: list[dict[str, Any]]) -> list[Any]:
    """Calls the target in Pyodide with each request, and returns the results."""
    calls = json.dumps([(target, json.dumps(request)) for request in requests])
    node = ["node", "--input-type=module", "--eval", CALL_EACH, str(PYTHON)]
    output = subprocess.run(node, input=calls, stdout=subprocess.PIPE, text=True, check=True).stdout
    answers = [json.loads(line) for line in output.splitlines()]
    assert [answer for answer in answers if "error" in answer] == []
    return [answer["result"] for answer in answers]


def assert_same_runs(requests: list[dict[str, Any]]) -> None:
    for request, there in zip(requests, in_pyodide("lesson.simulate", requests), strict=True):
        here = simulate(**request)
        stale = f"{request} differs; has `make docs` run since the last change?"
        assert here["run"].hash, f"{request} has no hash"
        assert there["run"]["hash"] == here["run"].hash, stale
        assert there["run"]["facts"] == pytest.approx(here["run"].facts), stale
        assert [step["text"] for step in there["run"]["steps"]] == [step.text for step in here["run"].steps]


def simulated() -> list[Any]:
    return [lesson for lesson in map(catalogue.load, catalogue.list_lesson_names()) if lesson.simulated]


@pytest.mark.slow
@needs_site
def test_a_lesson_on_each_system_has_the_same_hash() -> None:
    by_system = {lesson.build_experiment()["system"]: lesson for lesson in simulated()}
    assert_same_runs([{"name": lesson.name, "settings": {}, "seed": 3} for lesson in by_system.values()])


@needs_site
@pytest.mark.soak
def test_both_runs_of_every_lesson_have_the_same_hash() -> None:
    assert_same_runs(
        [
            {"name": lesson.name, "settings": settings, "seed": lesson.seed}
            for lesson in simulated()
            for settings in (lesson.resolve(), lesson.get_comparison_settings())
        ]
    )


@needs_site
@pytest.mark.soak
def test_the_solution_of_every_exercise_passes() -> None:
    requests = [{"name": exercise.name, "code": exercise.solution} for exercise in exercises.list_exercises()]
    results = in_pyodide("exercise.check", requests)
    assert [result for result in results if result["outcome"] != "passed"] == []


@pytest.mark.parametrize("data", [bytes(range(256)) * 3, bytes(range(256)) * 5, b""], ids=len)
def test_the_substitute_computes_the_librarys_checksums(data: bytes) -> None:
    substitute = runpy.run_path(str(BROWSER / "google_crc32c.py"))
    assert substitute["value"](data) == google_crc32c.value(data)
    assert substitute["extend"](0xDEADBEEF, data) == google_crc32c.extend(0xDEADBEEF, data)
