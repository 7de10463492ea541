"""The whole text of one verdict for each system, in `golden/`. `make golden` writes these files anew.

Wording is not public, so this is the one place that pins it. Other tests assert typed results, or the facts
in a sentence with `tests.support.sentences`.
"""

import os
import time
from pathlib import Path

import pytest

from faultlab.contract.run import VerdictDocument
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.systems import SYSTEMS

from tests.unit.operator.judge.sample import S, Sample, sample
from tests.unit.operator.judge.service_run import BEGINS, HEALED, UNAVAILABLE, between, service_run
from tests.unit.operator.judge.split_brain import split_brain
from tests.unit.operator.judge.test_load_keeps_asking import ERRORS, with_report
from tests.unit.operator.judge.test_rewording import unpack

GOLDEN = Path(__file__).parent / "golden"


def build_service_outage() -> Sample:
    outage = between(BEGINS, HEALED + 2 * S, UNAVAILABLE, "GET /cart")
    return with_report(service_run(outage, f"{ERRORS}, {{check: recovered, atMost: 5s}}"))


BUILDERS = {"RaftCluster": sample, "ExistingSystem": split_brain, "service": build_service_outage}
"""Every other system is judged on its stored run in `runs/`."""


def render_text(verdict: VerdictDocument) -> str:
    """Returns the verdict's sentences by section, one on each line."""
    summary = verdict.lesson
    assert summary is not None
    sections = {
        "Headline": verdict.headline,
        "Summary": [
            summary.happened,
            summary.cause,
            *summary.remarks,
            summary.why,
            *(f"{remedy.title}: {remedy.command}" for remedy in summary.remedies),
            summary.no_remedy,
        ],
        "Figures": [f"{figure.label}: {figure.value:g} ({figure.unit})" for figure in summary.figures],
        "Reasons": verdict.reasons,
        "Story": verdict.story,
        "Checks": [f"{check.name} ({check.result}): {check.message}" for check in verdict.checks],
        "Not stated": [f"{measure}: {reason}" for measure, reason in verdict.not_stated.items()],
    }
    lines = [f"{verdict.verdict} ({summary.tone}): {summary.title}"]
    for heading, sentences in sections.items():
        if any(sentences):
            lines += ["", heading]
            lines += [f"  {sentence}".rstrip() for sentence in sentences if sentence]
    return "\n".join(lines) + "\n"


@pytest.mark.slow
@pytest.mark.parametrize("name", [*SYSTEMS, "service"])
def test_a_verdict_reads_as_its_golden_file(name: str, tmp_path: Path) -> None:
    if name in BUILDERS:
        BUILDERS[name]().write(tmp_path)
    else:
        unpack(name, tmp_path)
    text = render_text(judge(load_run(tmp_path), run_faultlab_checker, time.monotonic() + 600))
    file = GOLDEN / f"{name}.txt"
    if os.environ.get("FAULTLAB_UPDATE_GOLDEN"):
        file.write_text(text, encoding="utf-8")
    assert text == file.read_text(encoding="utf-8"), "if the new wording is intended, run `make golden`"
