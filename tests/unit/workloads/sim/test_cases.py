"""What a campaign leaves of a failing seed: small, readable, and the same again when it is run again."""

import contextlib
import io
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import msgspec
import pytest
from rich.console import Console
from typer.testing import CliRunner, Result

from faultlab.sim.campaign import CampaignTally, run_campaign
from faultlab.sim.case import CASE_FILE, DIAGRAM_FILE, TRACE_FILE, read_case, shrink_case, write_case
from faultlab.systems.raft.simulation import run_seed, simulate
from faultlab.systems.raft.simulation.case import RaftCase, draw_case
from faultlab.systems.simulations import simulation_of
from faultlab_cli.main import app
from faultlab_cli.simulated import campaigns

from tests.support.platforms import needs_linux

pytestmark = pytest.mark.slow

RULE = "commitWithoutMajority"


def _failing_seed() -> int:
    return next(outcome.seed for outcome in run_campaign(run_seed, range(1, 100), 1, RULE) if not outcome.ok)


def test_a_failing_seed_is_shrunk_written_and_fails_alike_when_its_file_is_run(tmp_path: Path) -> None:
    case = draw_case(_failing_seed(), RULE)
    violation = case.run().violation
    assert violation is not None

    small, how = shrink_case(case, violation)
    written = write_case(tmp_path, small)
    again = read_case(tmp_path / CASE_FILE, RaftCase).run()

    assert len(small.plan) < len(case.plan)
    assert how.minimal
    assert (again.violation, again.hash) == (written.violation, written.hash)
    assert again.violation is not None
    assert again.violation.partition(":")[0] == violation.partition(":")[0]
    text = (tmp_path / TRACE_FILE).read_text()
    assert f"VIOLATION {written.violation}" in text.splitlines()[-1]
    assert "append 1, term 1" in text
    assert written.violation in (tmp_path / DIAGRAM_FILE).read_text()


def test_processes_find_the_same_as_one_alone() -> None:
    seeds = range(300, 302)

    alone = {outcome.seed: outcome.hash for outcome in run_campaign(run_seed, seeds, 1)}
    together = {outcome.seed: outcome.hash for outcome in run_campaign(run_seed, seeds, 2)}

    assert alone == together
    assert list(alone) == list(seeds)


@needs_linux
def test_processes_of_a_campaign_ignore_ctrl_c_from_the_start(tmp_path: Path) -> None:
    """A terminal sends it to all of them, also while they still import; the parent ends them."""
    # After Ctrl-C the workers finish the seeds that they were given, and those of Paxos are short.
    command = [Path(sys.executable).with_name("faultlab"), "sim", "paxos", "--seeds", "5000", "--jobs", "2"]
    with subprocess.Popen(
        [*command, "--out", tmp_path], stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True
    ) as parent:
        try:
            status = _status_of_a_worker(parent.pid)
        finally:
            os.killpg(parent.pid, signal.SIGINT)
        errors = parent.communicate(timeout=60)[1].decode()

    masks = [int(mask, 16) for mask in re.findall(r"Sig(?:Blk|Ign):\s*(\w+)", status)]
    assert any(mask & 1 << signal.SIGINT - 1 for mask in masks)
    assert "Traceback" not in errors


def _status_of_a_worker(parent: int) -> str:
    """What the kernel says of the first worker process as soon as there is one."""
    until = time.monotonic() + 60
    while time.monotonic() < until:
        for child in Path(f"/proc/{parent}/task/{parent}/children").read_text().split():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if b"spawn_main" in Path(f"/proc/{child}/cmdline").read_bytes():
                    return Path(f"/proc/{child}/status").read_text()
        time.sleep(0.005)
    raise AssertionError("no worker was started")


def test_an_exception_in_a_run_is_a_failure_with_its_seed() -> None:
    def broken(seed: int, rule: str | None) -> None:
        raise ZeroDivisionError(f"seed {seed} with {rule}")

    tally = CampaignTally()
    for outcome in run_campaign(broken, [5], 1):
        tally.add(outcome)

    assert [outcome.seed for outcome in tally.failed] == [5]
    assert "ZeroDivisionError" in str(tally.failed[0].violation)


def test_a_run_with_fewer_faults_does_not_draw_differently_from_the_rest() -> None:
    case = draw_case(7)

    whole, without_any = simulate(7, case.options, plan=case.plan), simulate(7, case.options, plan=())

    assert whole.hash != without_any.hash
    assert simulate(7).hash == whole.hash


def _cli(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [Path(sys.executable).with_name("faultlab"), "sim", "raft", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)


def _cli_in_process(*arguments: str) -> Result:
    return CliRunner().invoke(app, ["sim", "raft", *arguments], env={"COLUMNS": "200"})


def test_the_command_exits_1_with_files_for_a_broken_invariant_and_replays_it(tmp_path: Path) -> None:
    found = _cli("--seeds", "60", "--jobs", "1", "--break-rule", RULE, "--out", str(tmp_path))
    assert found.returncode == 1, found.stdout + found.stderr
    case = next(tmp_path.glob(f"seed-*/{CASE_FILE}"))

    again = _cli_in_process("--case", str(case), "--no-shrink", "--out", str(tmp_path / "again"))

    assert again.exit_code == 1
    hashes = {
        msgspec.json.decode(path.read_bytes())["hash"] for path in (case, tmp_path / "again" / CASE_FILE)
    }
    assert len(hashes) == 1


def test_the_command_exits_0_and_reports_its_speed_where_all_invariants_hold(tmp_path: Path) -> None:
    numbers = tmp_path / "numbers.json"
    done = _cli_in_process(
        "--seeds", "3", "--jobs", "1", "--json", str(numbers), "--out", str(tmp_path / "files")
    )

    assert done.exit_code == 0, done.output
    assert re.search(r"3 of 3 seeds in .* per minute", done.stdout)
    assert msgspec.json.decode(numbers.read_bytes())["seeds"] == 3
    assert not (tmp_path / "files").exists()


def test_a_replay_does_what_the_campaign_saw(tmp_path: Path) -> None:
    seed = 310
    outcome = next(iter(run_campaign(run_seed, [seed], 1)))

    done = _cli("--replay", str(seed), "--out", str(tmp_path))

    assert f"Hash {outcome.hash}." in done.stdout
    assert msgspec.json.decode((tmp_path / CASE_FILE).read_bytes())["hash"] == outcome.hash


@pytest.mark.parametrize("terminal", [False, True])
def test_a_log_that_is_no_terminal_shows_life(
    terminal: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(campaigns, "PROGRESS_INTERVAL_S", 0.0)
    console = Console(file=io.StringIO(), force_terminal=terminal, width=200)
    campaign = campaigns.Campaign(
        simulation=simulation_of("raft"),
        seeds=range(1, 4),
        jobs=1,
        rule=None,
        folder=tmp_path,
        shrunk=False,
        go_on=True,
        all_marks=False,
        json_file=None,
    )

    campaigns.run(console, campaign)

    output = console.file.getvalue()
    assert ("2 of 3 seeds run, 0 failed\n" in output) is not terminal


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (["--break-rule", "gravity"], "there is no rule 'gravity'"),
        (["--replay", "1", "--case", "x.json"], "give one of them"),
        (["--case", "/nowhere/case.json"], "No such file"),
        (["--seeds", "0"], "--seeds"),
    ],
)
def test_nonsense_is_refused_in_a_line(arguments: list[str], complaint: str) -> None:
    done = _cli(*arguments)

    assert done.returncode == 2
    assert complaint in done.stderr


def test_a_case_with_its_options_in_snake_case_keeps_every_option(tmp_path: Path) -> None:
    case = draw_case(3)
    options = msgspec.structs.replace(case.options, pre_vote=False, on_follower="redirect")
    saved = {name: value for name, value in msgspec.structs.asdict(options).items() if name != "on_follower"}
    path = tmp_path / CASE_FILE
    path.write_bytes(msgspec.json.encode({"seed": 3, "options": saved | {"forward": False}, "plan": []}))

    assert read_case(path, RaftCase).options == options


def test_a_file_that_is_no_case_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "case.json"
    path.write_text('{"seed": "x"}')

    done = _cli("--case", str(path))

    assert done.returncode == 2
    assert "is not a simulator case" in done.stderr
