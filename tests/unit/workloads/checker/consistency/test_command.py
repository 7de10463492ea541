"""`faultlab check --consistency`: the drawing, the JSON and the formats of other checkers."""

import json
from pathlib import Path

import pytest
import typer
from typer.testing import CliRunner, Result

from faultlab.checker.consistency import CONSISTENCY_MODELS
from faultlab.history import encode_event
from faultlab_cli.commands.runs import check

from tests.support import ROOT
from tests.unit.workloads.checker.consistency.notation import parse

FRACTURED_READS = {
    "plume": "w(1,5,0,10)\nr(2,0,1,11)\nw(2,5,0,10)\nw(2,9,0,-1)\nr(1,5,1,11)\n",
    "awdit": "w x 0\nw y 0\n-----\nw x 1\nw y 1\n=====\nr y 0\nr x 1",
    "elle": """{:type :invoke, :f :txn, :value [[:append :x 1] [:append 2 1]], :process 0, :index 0}
{:type :ok, :f :txn, :value [[:append :x 1] [:append 2 1]], :process 0, :index 1}
{:type :invoke, :f :txn, :value [[:r 2 nil] [:r :x nil]], :process 1, :index 2}
{:type :ok, :f :txn, :value [[:r 2 []] [:r :x [1]]], :process 1, :index 3}""",
    "elle, completions only": """[{:process 0, :type :ok, :value [[:w :x 1] [:w :y 1]]}
{:process 1, :type :ok, :value [[:r :y nil] [:r :x 1]]}]""",
}


def run(folder: Path, text: str, *options: str) -> Result:
    (folder / "history").write_text(text)
    app = typer.Typer()
    app.command()(check)
    return CliRunner().invoke(app, [str(folder / "history"), *options], catch_exceptions=False)


def lines(history: str) -> str:
    return "\n".join(encode_event(event).decode() for event in parse(history))


@pytest.mark.parametrize("form", FRACTURED_READS)
def test_transactions_are_read_in_the_formats_of_other_checkers(tmp_path: Path, form: str) -> None:
    assert run(tmp_path, FRACTURED_READS[form], "--consistency", "readCommitted").exit_code == 0
    found = json.loads(run(tmp_path, FRACTURED_READS[form], "--consistency", "readAtomic", "--json").stdout)
    assert found["anomaly"] == "fractured read"
    assert [step["kind"] for step in found["cycle"]] == ["wr", "rw"]


def test_the_cycle_is_drawn_as_the_manual_shows_it(tmp_path: Path) -> None:
    result = run(tmp_path, lines("wx1 wy2 | ry2 rx0"), "--consistency", "causal")
    assert result.exit_code == 1
    drawing = result.stdout.split("\n\n", 1)[1]
    assert "┌─▶ #1" in drawing
    assert drawing in (ROOT / "docs/reference/consistency-models.md").read_text()


def test_a_stale_read_is_sequential_and_its_cycle_needs_real_time(tmp_path: Path) -> None:
    history = lines("wx1 | wx2 | rx1")
    assert run(tmp_path, history, "--consistency", "sequential", "--model", "register").exit_code == 0
    assert "#3 finished before #5 began" in run(tmp_path, history, "--consistency", "linearizable").stdout


def test_the_help_lists_every_model(tmp_path: Path) -> None:
    text = run(tmp_path, "", "--help").stdout
    assert [model for model in CONSISTENCY_MODELS if model not in text] == []


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        ('{"process":1,"type":"invoke","f":"write","value":1}', "", "--model"),
        ("w x 1", "--consistency casual", "sequential, causalConvergence"),
        ("w x 1", "--consistency causal --model mutex", "registers and lists"),
        ("w x 1\nw x", "--consistency causal", "line 2"),
        ("", "--consistency causal", "no operation"),
        ('{"process":1,"type":"invoke","f":"txn","value":[1]}', "--consistency causal", "a list of"),
    ],
)
def test_bad_input_gets_a_message(tmp_path: Path, text: str, options: str, message: str) -> None:
    result = run(tmp_path, text, *options.split())
    assert result.exit_code == 2
    assert message in result.output
