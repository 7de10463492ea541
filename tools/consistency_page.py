"""Draws the hierarchy of consistency models from the folders of finished runs.

    python tools/consistency_page.py results/RUN...

Each history is checked against each model. An arrow gets the name of the first run that separates its two
models, so give the clearest runs first. `make generate` then copies the page to
docs/reference/consistency-models.md.
"""

import argparse
import re
import time
from collections.abc import Mapping
from pathlib import Path

from faultlab.checker import check
from faultlab_operator.judge.checks.consistency import run_consistency_check
from faultlab_operator.judge.loaded_run import RecordedRun, load_run

PAGE = Path(__file__).parent / "reference" / "prose" / "consistency-models.md"
GUARANTEES = ("readYourWrites", "monotonicReads", "monotonicWrites", "writesFollowReads")
IMPLIES = {
    "linearizable": ("sequential",),
    "sequential": ("causalConvergence", "causalMemory"),
    "causalConvergence": ("causal", "session"),
    "causalMemory": ("causal", "session"),
    "session": GUARANTEES,
}
MODELS = (*IMPLIES, "causal", *GUARANTEES, "eventual")
SIGNS = {"valid": "✔", "pass": "✔", "invalid": "✘", "fail": "✘"}


def check_run(run: RecordedRun, model: str) -> str:
    """Checks one run against one model."""
    if model == "linearizable":
        return check(run.history, "mixed").result
    return run_consistency_check(run, time.monotonic() + 120, model).result


def draw_diagram(signs: Mapping[str, Mapping[str, str | None]]) -> str:
    """Returns the Mermaid source, given each run's sign for each model."""
    lines = []
    for model in MODELS:
        stronger = [other for other, weaker in IMPLIES.items() if model in weaker]
        # A run is marked only at a model whose sign does not follow from a neighbour's.
        marks: list[str] = []
        for sign, implying in (("✔", stronger), ("✘", IMPLIES.get(model, ()))):
            for name, own in signs.items():
                if own[model] == sign and all(own[other] != sign for other in implying):
                    marks.append(f"{sign} {name}")
        lines.append(f'{model}["{"<br/>".join([f"<b>{model}</b>", *marks])}"]')
    for model, weaker in IMPLIES.items():
        for implied in weaker:
            run = next((run for run, own in signs.items() if (own[model], own[implied]) == ("✘", "✔")), None)
            lines.append(f"{model} -->{f'|{run}|' if run else ''} {implied}")
    return "\n  ".join(["flowchart TD", *lines, "causalConvergence -.->|if every write arrives| eventual"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="+", type=Path)
    signs: dict[str, dict[str, str | None]] = {}
    for run in map(load_run, parser.parse_args().runs):
        signs[run.record.scenario] = {model: SIGNS.get(check_run(run, model)) for model in MODELS}
    source = draw_diagram(signs)
    PAGE.write_text(re.sub(r"(?s)(?<=```mermaid\n).*?(?=```)", f"{source}\n", PAGE.read_text()))


if __name__ == "__main__":
    main()
