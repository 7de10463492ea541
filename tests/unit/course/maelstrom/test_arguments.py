"""The options of `faultlab test`, what it refuses before any node starts, and the chapter that uses it."""

import re
import shlex
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_course import catalogue
from faultlab_course.cli.maelstrom import campaign
from faultlab_course.cli.maelstrom.arguments import Job, build_job
from faultlab_course.maelstrom.challenges import CHALLENGES
from faultlab_course.maelstrom.options import Bounds, Options, numbered_nodes

from tests.support import ROOT
from tests.support.sentences import assert_mentions

DOCS = ROOT / "docs"


@pytest.fixture
def read(monkeypatch, tmp_path):
    """Gives the job that a command line asks for, or its refusal. The folder has the program ./node."""
    jobs = []
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(campaign.Campaign, "__init__", lambda _self, job, *_: jobs.append(job))
    monkeypatch.setattr(campaign.Campaign, "run", lambda *_, **__: 0)
    for name, mode in [("node", 0o755), ("node.py", 0o644), ("main.go", 0o644)]:
        Path(name).touch(mode)

    def read(line: str) -> Job | str:
        result = CliRunner().invoke(app, ["test", *shlex.split(line)])
        if isinstance(result.exception, CliError):
            assert (result.exception.code, jobs) == (2, [])
            return str(result.exception)
        assert result.exit_code == 0, result.output
        return jobs.pop()

    return read


def test_the_defaults_are_maelstroms(read):
    (options,) = read("--bin ./node").runs
    assert (options.workload, options.nodes) == ("lin-kv", ("n1", "n2", "n3", "n4", "n5"))
    assert (options.time_limit, options.rate, options.clients, options.latency) == (60, 5, 5, 0)
    assert (options.nemesis, options.nemesis_interval, options.topology) == ((), 10, "grid")
    assert (options.key_count, options.max_txn_length, options.max_writes_per_key) == (10, 4, 16)
    assert (options.availability, options.consistency_models) == (None, ("strict-serializable",))


def test_each_option_reaches_the_run_and_the_command_to_repeat_it(read):
    job = read(
        "-w kafka --bin ./node --nodes a,b --time-limit 1.5 --rate 7 --concurrency 3n --latency 20 "
        "--latency-dist uniform --nemesis loss,kill --nemesis pause --nemesis-interval 2 --topology tree3 "
        "--availability .9 --consistency-models read-committed,serializable --key-count 2 --max-txn-length 3 "
        "--max-writes-per-key 5 -- --flag 'two words'"
    )
    faults, models = ("loss", "kill", "pause"), ("read-committed", "serializable")
    assert job.runs == [
        Options("kafka", ("a", "b"), 1.5, 7, "3n", 20, "uniform", faults, 2, "tree3", 0.9, models, 2, 3, 5)
    ]
    assert job.command == [str(Path("node").absolute()), "--flag", "two words"]
    assert " --seed 42 " in job.format_command_line(42)
    assert read(job.format_command_line(42).removeprefix("faultlab test")) == job


@pytest.mark.parametrize("line", ["--nodes a,b,d --node-count 2", "--node-count 2 --nodes a"])
def test_node_count_overrides_nodes_as_in_maelstrom(read, line):
    assert read(f"--bin ./node {line}").runs[0].nodes == ("n0", "n1")


def test_an_interpreter_is_found_on_the_path_and_its_script_from_any_folder(read, monkeypatch):
    python = Path(sys.executable)
    monkeypatch.setenv("PATH", str(python.parent))
    command = read(f"--bin {python.name} node.py other").command
    assert command == [str(python), str(Path("node.py").absolute()), "other"]


_BROADCAST = "-w broadcast --time-limit 20 --rate 10 --node-count"
_WIDE = "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100"
_KAFKA = "-w kafka --concurrency 2n --time-limit 20 --rate 1000 --node-count"
_TXN = "-w txn-rw-register --time-limit 20 --rate 1000 --concurrency 2n --consistency-models"
_CUT = "--nemesis partition"
PUBLISHED = {
    "1": ["-w echo --node-count 1 --time-limit 10"],
    "2": [f"-w unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total {_CUT}"],
    "3a": [f"{_BROADCAST} 1"],
    "3b": [f"{_BROADCAST} 5"],
    "3c": [f"{_BROADCAST} 5 {_CUT}"],
    "3d": [_WIDE, f"{_WIDE} {_CUT}"],
    "3e": [_WIDE, f"{_WIDE} {_CUT}"],
    "4": [f"-w g-counter --node-count 3 --rate 100 --time-limit 20 {_CUT}"],
    "5a": [f"{_KAFKA} 1"],
    "5b": [f"{_KAFKA} 2"],
    "5c": [f"{_KAFKA} 2"],
    "6a": [f"{_TXN} read-uncommitted --node-count 1 --availability total"],
    **{
        name: [f"{_TXN} {level} --node-count 2", f"{_TXN} {level} --node-count 2 --availability total {_CUT}"]
        for name, level in [("6b", "read-uncommitted"), ("6c", "read-committed")]
    },
}


def test_the_challenges_are_the_published_commands(read):
    assert PUBLISHED.keys() == CHALLENGES.keys()
    for name, lines in PUBLISHED.items():
        runs = [replace(options, bounds=None) for options in CHALLENGES[name].runs]
        assert runs == [read(f"--bin ./node {line}").runs[0] for line in lines], name
    bounds = {
        name: run.bounds for name, challenge in CHALLENGES.items() for run in challenge.runs if run.bounds
    }
    assert bounds == {"3d": Bounds(30, 400, 600), "3e": Bounds(20, 1000, 2000)}


def test_further_faults_get_a_run_of_their_own_and_a_topology_goes_into_all(read):
    runs = read("--challenge 3D --bin ./node --nemesis loss,partition --topology tree4").runs
    assert [(run.nemesis, run.topology) for run in runs] == [
        ((), "tree4"),
        (("partition",), "tree4"),
        (("loss", "partition"), "tree4"),
    ]
    assert runs[0].nodes == numbered_nodes(25)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("\u2013-nemesis partition", ["to the node", "type --nemesis"]),
        ("\u2014rate 5", ["type --rate"]),
        ("\u2013w echo", ["type -w"]),
        ("-w brodcast", ["did you mean broadcast?"]),
        ("-w zzz", ["there are echo, unique-ids"]),
        ("--challenge 3", ["challenge '3'", "1, 2, 3a"]),
        ("--challenge 3c --rate 1", ["challenge 3c sets --rate itself"]),
        ("--challenge 3c --nemesis flood", ["--nemesis takes partition"]),
        ("--nodes a,a", ["different names"]),
        ("--nodes a,../b", ["is not a name"]),
        ("--nodes 'a\"b'", ["is not a name"]),
        ("--nodes a,c1", ["client or a service"]),
        ("--nodes lin-kv", ["client or a service"]),
        ("--topology ring", ["--topology takes grid"]),
        ("--latency-dist normal", ["--latency-dist takes constant"]),
        ("--concurrency 0", ["--concurrency is a number"]),
        ("--concurrency 2x", ["--concurrency is a number"]),
        ("--concurrency 201n", ["1 to 1,000 clients"]),
        ("--availability 1.5", ["total or a fraction"]),
        ("--availability all", ["total or a fraction"]),
        ("--consistency-models best", ["--consistency-models: "]),
        ("--time-limit 3601", ["--time-limit takes 0.1 to 3,600"]),
        ("--time-limit nan", ["--time-limit takes"]),
        ("--rate inf", ["--rate takes"]),
        ("--latency -1", ["--latency takes"]),
        ("--nemesis-interval 0", ["--nemesis-interval takes"]),
        ("--key-count 0", ["--key-count takes"]),
        ("--max-txn-length 0", ["--max-txn-length takes"]),
        ("--max-writes-per-key 0", ["--max-writes-per-key takes"]),
        ("--bin ''", ["executable", "--bin"]),
        ("--bin ./missing", ["there is no such file"]),
        ("--bin .", ["is a folder"]),
        ("--bin main.go", ["is source code: build it"]),
        ("--bin node.py", ["run `chmod +x node.py`"]),
    ],
)
def test_a_wrong_option_is_refused_with_what_to_do(read, line, says):
    assert_mentions(read(line if line.startswith("--bin") else f"--bin ./node {line}"), *says)


def test_the_commands_in_the_manual_are_accepted(read):
    Path("node.py").chmod(0o755)
    text = (DOCS / "your-own-node.md").read_text()
    lines = re.findall(r"^    faultlab test (.*--bin.*)$", text, re.MULTILINE)
    assert len(lines) >= 5
    assert [job for job in map(read, lines) if not isinstance(job, Job)] == []


def test_every_lesson_that_the_chapter_names_exists():
    lists = re.findall(r"Lessons?:((?:\s*`[^`]+`,?)+)", (DOCS / "your-own-node.md").read_text())
    named = set(re.findall("`([^`]+)`", "".join(lists)))
    assert len(named) >= 10
    assert named - set(catalogue.list_lesson_names()) == set()


def test_the_command_that_runs_it_again_has_no_secret():
    tested = build_job(sys.executable, ["--api-token", "marker-token", "--fanout", "3"], None, {})
    assert tested.format_command_line(7).endswith("-- --api-token __MASKED__ --fanout 3")
