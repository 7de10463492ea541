"""`faultlab sim raft`: what it says of its runs, and what it refuses before it starts."""

from pathlib import Path

import msgspec
import pytest
from typer.testing import CliRunner, Result

from faultlab.sim.case import CASE_FILE
from faultlab.systems.raft.simulation import MARKS, SimulationOutcome
from faultlab.systems.raft.simulation.case import draw_case
from faultlab.systems.raft.simulation.rule_table import load_counterexamples
from faultlab_cli.commands.sim import app
from faultlab_cli.errors import CliError
from faultlab_cli.simulated import campaigns


def call(*arguments: object) -> Result:
    return CliRunner().invoke(app, ["raft", *map(str, arguments)], env={"COLUMNS": "200"})


def outcome(
    seed: int, violation: str | None = None, marks: dict[str, int] | None = None
) -> SimulationOutcome:
    return SimulationOutcome(
        seed=seed,
        ok=violation is None,
        violation=violation,
        hash="",
        marks=marks or {},
        virtual_s=1.0,
        steps=1,
        operations=1,
    )


@pytest.mark.parametrize(
    ("arguments", "ignored"),
    [
        (["--case", "x.json", "--break-rule", "forgetVote"], "--break-rule"),
        (["--case", "x.json", "--first-seed", 1], "--first-seed"),
        (["--replay", 3, "--json", "x", "--all-marks", "--seeds", 200], "--seeds and --all-marks and --json"),
        (["--replay", 3, "--keep-going", "-j", 1], "--jobs and --keep-going"),
    ],
)
def test_options_that_would_do_nothing_are_refused(arguments: list[object], ignored: str) -> None:
    result = call(*arguments)

    assert isinstance(result.exception, CliError)
    assert f"leave {ignored} out" in str(result.exception)


@pytest.mark.parametrize("option", ["--out", "--json"])
@pytest.mark.parametrize("place", ["/proc/nothing/x", "{tmp}/file/x"])
def test_where_nothing_can_be_written_no_seed_is_run(
    option: str, place: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(campaigns, "run", lambda *_: pytest.fail("the work has begun"))
    (tmp_path / "file").touch()
    path = place.format(tmp=tmp_path)

    result = call("--seeds", 1, option, path, *(() if option == "--out" else ("--out", tmp_path / "out")))

    assert isinstance(result.exception, CliError)
    assert path in str(result.exception)
    assert not (tmp_path / "out").exists(), "asking leaves nothing behind"


def test_missing_situations_end_red_where_all_are_asked_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    reached = dict.fromkeys(list(MARKS)[2:], 1)
    monkeypatch.setattr(campaigns, "run_campaign", lambda *_: (outcome(n, marks=reached) for n in (1, 2)))

    strict, easy = call("--out", tmp_path / "out", "--all-marks"), call("--out", tmp_path / "out")

    assert (strict.exit_code, easy.exit_code) == (1, 0)
    assert strict.output.splitlines()[-1] == "2 situations were never reached."
    assert easy.output.splitlines()[-1] == "Every invariant held."


@pytest.mark.slow
def test_for_programs_the_numbers_alone_are_on_standard_output(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(campaigns, "run_campaign", lambda *_: (outcome(n) for n in (1, 2)))
    result = call("--seeds", 2, "--out", tmp_path / "out", "--json", tmp_path / "numbers", "-o", "json")
    numbers = msgspec.json.decode(result.stdout)
    assert numbers["seeds"] == 2
    assert numbers == msgspec.json.decode((tmp_path / "numbers").read_bytes())

    one = call(
        "--replay",
        load_counterexamples()["electStale"].seed,
        "--no-shrink",
        "--out",
        tmp_path / "one",
        "-o",
        "json",
    )
    assert msgspec.json.decode(one.stdout)["violation"] is None


def test_the_hint_to_a_run_without_a_trace_names_the_broken_rule(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(campaigns, "run_campaign", lambda *_: (outcome(n, "broken simulation") for n in (7,)))

    result = call("--out", tmp_path, "--break-rule", "forgetVote")

    assert "faultlab sim raft --replay 7 --break-rule forgetVote" in result.output


def test_a_shrunk_run_is_reported_by_its_own_violation_and_its_whole_path(tmp_path: Path) -> None:
    folder = tmp_path / "with [b] in it"
    rule = "forgetVote"  # It shows early in a run, so shrinking is quick.
    before_shrinking = load_counterexamples()[rule]

    result = call("--replay", before_shrinking.seed, "--break-rule", rule, "--out", folder)

    assert result.exit_code == 1
    written = msgspec.json.decode((folder / CASE_FILE).read_bytes())
    assert written["violation"] != before_shrinking.violation
    assert written["violation"] in result.output
    for name in ("trace.txt", "diagram.html", CASE_FILE):
        assert str(folder / name) in result.output


def test_a_case_with_impossible_values_is_refused_in_a_sentence(tmp_path: Path) -> None:
    case = draw_case(3)
    path = tmp_path / CASE_FILE
    changed = msgspec.structs.replace(case, options=msgspec.structs.replace(case.options, members=0))
    path.write_bytes(msgspec.json.encode(changed))

    result = call("--case", path, "--out", tmp_path / "out")

    assert isinstance(result.exception, CliError)
    assert f"{path} has invalid values" in str(result.exception)
