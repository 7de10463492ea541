"""`faultlab test` on real processes. A run's first request is always sent, and no test needs a second."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path

import psutil
import pytest
from typer.testing import CliRunner

from faultlab.history import read_events
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_course.maelstrom import processes, run
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.processes import ProcessHost
from faultlab_course.maelstrom.workloads.base import Workload

from tests.support import ROOT
from tests.support.polling import wait_until
from tests.support.sentences import assert_mentions

pytestmark = pytest.mark.slow

TIMEOUT_S = 60
ECHO = ("-w", "echo", "--node-count", "1", "--time-limit", "0.1")
SCRIPT = """
import json, os, subprocess, sys, time

def reply(**fields):
    body = dict(type=request["type"] + "_ok", in_reply_to=request["msg_id"], **fields)
    print(json.dumps(dict(src=message["dest"], dest=message["src"], body=body)), flush=True)

def log(text):
    print(text, file=sys.stderr, flush=True)

for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    if request["type"] == "init":
        {on_init}
    else:
        {otherwise}
{afterwards}
"""
needs_go = pytest.mark.skipif(not shutil.which("go"), reason="there is no `go` on the PATH")


@pytest.fixture(autouse=True)
def patient(monkeypatch, tmp_path):
    """Runs in an empty folder, with timeouts that a busy machine does not reach."""
    begin = Workload.__init__

    def patiently(self, *arguments):
        begin(self, *arguments)
        self.timeout_ns = TIMEOUT_S * SECOND

    monkeypatch.setattr(Workload, "__init__", patiently)
    monkeypatch.setattr(run, "INIT_NS", TIMEOUT_S * SECOND)
    monkeypatch.chdir(tmp_path)


def program(otherwise="reply(echo=request['echo'])", on_init="reply()", afterwards=""):
    Path("script.py").write_text(SCRIPT.format(on_init=on_init, otherwise=otherwise, afterwards=afterwards))
    return "--bin", sys.executable, "--", "-IS", "script.py"


def faultlab_test(*arguments):
    result = CliRunner().invoke(app, ["test", *map(str, arguments)], env={"COLUMNS": "400"})
    if result.exception and not isinstance(result.exception, SystemExit):
        raise result.exception
    return result


def checks(folder="out"):
    return {check["name"]: check for check in json.loads(Path(folder, "verdict.json").read_text())["checks"]}


def advance_until(host, condition):
    """Runs the host's simulated time while the test waits for a real process."""

    def advance():
        host.advance(host.loop.now + SECOND // 50)
        return condition()

    wait_until(lambda: condition() or advance())


def test_a_pass_exits_with_0_and_leaves_its_files_in_a_new_folder():
    result = faultlab_test(*ECHO, *program(on_init="log('hello'); log(os.listdir()); reply()"))
    assert result.exit_code == 0, result.output
    (folder,) = Path("results").glob("echo-*")
    files = {str(path.relative_to(folder)) for path in folder.rglob("*.*")}
    assert files == {
        *("report.html", "diagram.html", "verdict.json", "history.ndjson", "messages.ndjson", "logs/n0.log")
    }
    assert json.loads((folder / "verdict.json").read_text())["verdict"] == "Pass"
    assert (folder / "logs/n0.log").read_text() == "hello\n[]\n"
    asked, answered, *_ = read_events(folder / "history.ndjson")
    assert (asked.type, answered.type, answered.value) == ("invoke", "ok", asked.value)
    messages = [json.loads(line) for line in (folder / "messages.ndjson").read_text().splitlines()]
    assert [message["body"]["type"] for message in messages[:4]] == ["init", "init_ok", "echo", "echo_ok"]
    assert {message["fate"] for message in messages} == {"arrived"}
    assert "hello" not in result.output
    assert "init_ok" not in result.output


def test_an_inconclusive_run_exits_with_2():
    result = faultlab_test(*ECHO, "--rate", 0, *program())
    assert result.exit_code == 2
    assert_mentions(result.stdout.lower(), "no echo", "0 attempts")


def test_test_count_tries_the_next_seeds_and_json_is_alone_on_stdout():
    result = faultlab_test(*ECHO, "--test-count", 2, "--seed", 7, "--out", "out", "-o", "json", *program())
    document = json.loads(result.stdout)
    assert (result.exit_code, document["verdict"]) == (0, "Pass")
    assert [run["seed"] for run in document["runs"]] == [7, 8]
    assert document["runs"] == [json.loads(Path(f"out/run-{n}/verdict.json").read_text()) for n in (1, 2)]


def test_an_earlier_run_is_not_overwritten():
    faultlab_test(*ECHO, "--out", "out", *program())
    before = Path("out/verdict.json").read_text()
    with pytest.raises(CliError, match="out holds an earlier run"):
        faultlab_test(*ECHO, "--out", "out", *program())
    assert Path("out/verdict.json").read_text() == before


def test_a_fail_exits_with_1_ends_the_series_and_says_how_to_repeat_it():
    result = faultlab_test(*ECHO, "--test-count", 3, "--seed", 7, "--out", "out", *program("reply(echo=0)"))
    assert result.exit_code == 1
    assert [path.name for path in Path("out").iterdir()] == ["run-1"]
    assert checks("out/run-1")["echoed"]["result"] == "fail"
    assert "faultlab test --workload echo --node-count 1 --time-limit 0.1 --seed 7 --bin" in result.stdout


@pytest.mark.parametrize(("option", "shrinks"), [("--shrink", True), ("--no-shrink", False)])
def test_a_fail_under_faults_is_tried_again_without_them(option, shrinks):
    result = faultlab_test(*ECHO, "--nemesis", "pause", option, "--out", "out", *program("reply(echo=0)"))
    assert result.exit_code == 1
    assert ("It fails without any fault" in result.stdout) == shrinks
    assert Path("out/fewer-faults-1/report.html").exists() == shrinks


@pytest.mark.parametrize(
    ("option", "shown"),
    [
        ("--log-stderr", "n0: hello"),
        ("--log-net-send", "sent c1 -> n0 {"),
        ("--log-net-recv", "recv c1 -> n0 {"),
    ],
)
def test_each_log_option_shows_its_own_lines_on_stderr(option, shown):
    result = faultlab_test(*ECHO, option, *program(on_init="log('hello'); reply()"))
    assert [
        text for text in ("n0: hello", "sent c1 -> n0 {", "recv c1 -> n0 {") if text in result.stderr
    ] == [shown]
    assert shown not in result.stdout


@pytest.mark.parametrize(
    ("text", "says"),
    [
        (b"print('no first line')\n", ["begin", "#!"]),
        (b"#!/bin/sh\r\ncat\r\n", ["LF"]),
        (b"#!/usr/bin/env python3\r\npass\r\n", ["LF"]),
        (b"\xef\xbb\xbf#!/bin/sh\ncat\n", ["byte order mark"]),
        (b"\xef\xbb\xbf#!/bin/sh\r\n", ["without BOM", "LF"]),
        ("#!/bin/sh\n".encode("utf-16"), ["it is saved as UTF-16"]),
        (b"#!/no/such/python\n", ["`#!/no/such/python`", "not installed"]),
    ],
)
def test_a_program_that_cannot_start_is_refused_with_the_reason(text, says):
    Path("node").touch(0o755)
    Path("node").write_bytes(text)
    with pytest.raises(CliError, match="cannot be started") as raised:
        faultlab_test(*ECHO, "--bin", "./node")
    assert_mentions(str(raised.value), *says)
    assert raised.value.code == 2


def test_windows_line_ends_do_no_harm_to_a_script_that_is_given_to_its_interpreter():
    node = program()
    script = Path("script.py")
    script.write_bytes(b"#!/usr/bin/env python3\r\n" + script.read_bytes().replace(b"\n", b"\r\n"))
    assert faultlab_test(*ECHO, *node).exit_code == 0


@pytest.mark.parametrize(
    ("does", "says"),
    [
        ("print('Starting up', flush=True)", ["n0", "`Starting up`", "not JSON"]),
        ("print('x' * 2000, end='', flush=True)", ["without a newline"]),
        ("os.write(1, bytes([239, 187, 191])); reply(echo=1)", ["byte order mark"]),
        ("os.close(1)", ["n0 closed", "stdout"]),
    ],
)
def test_a_program_that_breaks_the_protocol_fails(does, says, monkeypatch):
    monkeypatch.setattr(processes, "MAX_LINE_BYTES", 1000)
    assert faultlab_test(*ECHO, "--out", "out", *program(does)).exit_code == 1
    assert_mentions(checks()["protocol"]["message"], *says)


@pytest.mark.parametrize(
    ("does", "how", "says"),
    [
        ("log('before'); request['x']", "exited with code 1", "after it logged `KeyError: 'x'`"),
        ("log('before'); sys.exit()", "exited with code 0", "keep reading"),
        ("log('before'); os.kill(os.getpid(), 9)", "was ended by SIGKILL", "not from this test"),
    ],
)
def test_a_program_that_exits_fails_and_its_log_is_shown(does, how, says, monkeypatch):
    # The router gives a node that has closed stdout one second to exit.
    wait = subprocess.Popen.wait
    monkeypatch.setattr(
        subprocess.Popen, "wait", lambda self, timeout=None: wait(self, timeout and TIMEOUT_S)
    )
    result = faultlab_test(*ECHO, "--out", "out", *program(does))
    assert result.exit_code == 1
    assert checks()["protocol"]["message"].startswith(f"n0 {how} ")
    assert says in result.stdout
    assert " s  before" in result.stdout


def test_a_log_line_with_a_tab_stays_on_one_line():
    result = faultlab_test(*ECHO, *program(r"log('\tmain.go:12 +0x9a'); reply(echo=0)"))
    assert re.search(r" s +main\.go:12 \+0x9a", result.stdout)


def test_log_lines_are_passed_on_whole_however_they_were_written():
    """The node writes a piece, and waits until the router has read it."""
    pieces = ["got", " caf\\303", "\\251\\nnext\\nunfin", "ished"]
    script = "; ".join(f"printf '{piece}' >&2; read go" for piece in pieces)
    got = []
    with ProcessHost(["sh", "-c", script], ["n0"]) as host:
        host.on_log = lambda _node, line: got.append(line.decode())
        host.start("n0")
        for count in range(1, len(pieces) + 1):
            if count > 1:
                host.write("n0", b"\n")
            advance_until(host, lambda count=count: len(list(host.logs["n0"].chunks())) == count)
        assert got == ["got café", "next"]
    assert got == ["got café", "next", "unfinished"]


def test_latest_and_the_list_follow_the_tests():
    assert_mentions(faultlab_test("--list").stdout, "no tests", "results/")
    faultlab_test(*ECHO, "--seed", 1, "--test-count", 2, *program())
    assert json.loads(Path("results/latest/verdict.json").read_text())["seed"] == 2
    faultlab_test(*ECHO, "--seed", 3, "--nemesis", "pause", *program("reply(echo='<mine>')"))
    assert Path("results/latest/fewer-faults-1").is_dir()
    assert not Path("results/latest").readlink().is_absolute()
    for name, text in [("broken", "{"), ("scenario", '{"verdict": "Pass", "world": "embedded"}')]:
        Path("results", name).mkdir()
        Path("results", name, "verdict.json").write_text(text)
    tests = json.loads(faultlab_test("--list", "-o", "json").stdout)["tests"]
    assert [(test["seed"], test["verdict"]) for test in tests] == [(1, "Pass"), (2, "Pass"), (3, "Fail")]
    _, *rows = faultlab_test("--list").stdout.splitlines()
    assert rows[-1].split()[2:8] == ["echo", "Fail", "1", "pause", "3", tests[-1]["folder"]]
    page = Page("results/tests.html")
    assert [str(Path("results", link).parent) for link in page.links] == [t["folder"] for t in tests[::-1]]
    assert "<mine>" in page.text
    assert "mine" not in page.names


def test_the_list_names_each_program_without_its_secrets():
    for name in ("first.sh", "<second>.sh", "old.sh"):
        Path(name).write_text("exit 1")
        faultlab_test(*ECHO, "--bin", "sh", "--", name, "--password", "hunter2hunter2")
    old = json.loads(Path("results/latest/verdict.json").read_text())
    old["settings"].pop("program")
    Path("results/latest/verdict.json").write_text(json.dumps(old))
    listed, page = faultlab_test("--list").stdout, Page("results/tests.html")
    for text in (listed, page.text):
        assert "sh first.sh --password" in text
        assert "<second>.sh" in text
        assert "hunter2" not in text
    tests = json.loads(faultlab_test("--list", "-o", "json").stdout)["tests"]
    assert [test["program"][:11] for test in tests] == ["sh first.sh", "sh '<second", ""]


def test_a_folder_named_latest_is_left_alone_and_out_writes_nothing_elsewhere():
    faultlab_test(*ECHO, "--out", "out", *program())
    assert not Path("results").exists()
    assert "Pass" in faultlab_test("--list", "--out", "out").stdout
    Path("results").mkdir()
    Path("results/latest").write_text("mine")
    assert faultlab_test(*ECHO, *program()).exit_code == 0
    assert Path("results/latest").read_text() == "mine"


def test_a_reply_without_its_newline_is_named_as_that(monkeypatch):
    start = ProcessHost.start

    def until_it_has_printed(host, node):
        start(host, node)
        advance_until(host, lambda: host.unfinished_line(node))

    monkeypatch.setattr(ProcessHost, "start", until_it_has_printed)
    monkeypatch.setattr(run, "INIT_NS", SECOND // 10)
    result = faultlab_test(*ECHO, "--out", "out", "--bin", "sh", "--", "-c", "printf {}; exec sleep 600")
    assert_mentions(result.stdout, "n0 printed `{}`", "newline")


def test_lines_longer_than_a_pipe_arrive_whole_and_unread_input_is_bounded(monkeypatch):
    monkeypatch.setattr(processes, "MAX_UNREAD_BYTES", 4 << 20)
    lines, got = [bytes([letter]) * 300_000 for letter in b"ab"], []
    with ProcessHost(["cat"], ["n0"]) as host:
        host.on_line = lambda _node, line: got.append(line)
        host.start("n0")
        host.write("n0", b"\n".join([*lines, b""]))
        advance_until(host, lambda: len(got) == 2)
        assert got == lines
        host.pause("n0")
        host.write("n0", b"x" * (8 << 20))
        with pytest.raises(NodeError, match=r"4 MiB.*behind.*n0"):
            host.advance(host.loop.now)


class Page(HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.names, self.text, self.links = set(), "", []
        self.feed(Path(path).read_text())

    def handle_starttag(self, tag, attrs):
        self.names |= {tag, *dict(attrs)}
        if tag == "a":
            self.links.append(dict(attrs)["href"])

    def handle_data(self, data):
        self.text += data


def test_a_nodes_text_stays_text_in_the_pages_and_the_terminal():
    text = "</script></pre><mine a=' mine=\" mine=>[/bold]\x1b]0;title\x07"
    node = program(f"log('L' + {text!r}); reply(echo={text!r})")
    result = faultlab_test(*ECHO, "--log-stderr", "--log-net-send", "--out", "out", *node, "<mine>[/bold]")
    assert result.exit_code == 1
    assert "\x1b]" not in result.output
    assert "mine=>[/bold]" in result.stdout
    assert "L</script></pre><mine" in result.stdout
    assert "L</script></pre><mine" in Page("out/report.html").text
    for page in map(Page, ["out/report.html", "out/diagram.html"]):
        assert "mine" not in page.names
        assert "mine a=" in page.text


def is_running(process):
    with contextlib.suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def test_a_pause_stops_a_nodes_children_too_and_a_kill_ends_them():
    got = []
    with ProcessHost(["sh", "-c", "sleep 600 & echo $$ $!; wait"], ["n0"]) as host:
        host.on_line = lambda _node, line: got.extend(psutil.Process(int(pid)) for pid in line.split())
        host.start("n0")
        advance_until(host, lambda: got)
        host.pause("n0")
        wait_until(lambda: all(child.status() == psutil.STATUS_STOPPED for child in got))
        host.resume("n0")
        wait_until(lambda: all(child.status() != psutil.STATUS_STOPPED for child in got))
        host.kill("n0")
        wait_until(lambda: not any(map(is_running, got)))


FAMILY = """
        sleep = ["sleep", "600"]
        children = [
            subprocess.Popen(sleep, env=dict(PATH=os.environ["PATH"])),
            subprocess.Popen(sleep, start_new_session=True),
        ]
        with open(sys.argv[1] + "/part", "w") as file:
            json.dump([os.getcwd(), os.getpid(), *(each.pid for each in children)], file)
        os.rename(file.name, sys.argv[1] + "/family")
        while not os.path.exists(sys.argv[1] + "/go-on"):
            time.sleep(0.02)
        reply()
"""
PATIENT_COMMAND = (
    "from faultlab_course.maelstrom import run; run.INIT_NS *= 60; from faultlab_cli.main import main; main()"
)


@pytest.mark.parametrize(("ending", "code"), [(None, 2), (signal.SIGTERM, 130), (signal.SIGKILL, -9)])
def test_nodes_and_their_children_end_with_the_command(ending, code, tmp_path):
    """One child has no environment, and one has left the process group. A signal finds the node paused."""
    node = program(on_init=FAMILY.strip(), afterwards="time.sleep(600)")
    family = []
    command = subprocess.Popen(
        [sys.executable, "-c", PATIENT_COMMAND, "test", *ECHO, "--rate=0", *node, tmp_path]
    )
    try:
        wait_until(Path("family").exists)
        folder, *pids = json.loads(Path("family").read_text())
        family = [psutil.Process(pid) for pid in pids]
        if ending:
            family[0].suspend()
            wait_until(lambda: family[0].status() == psutil.STATUS_STOPPED)
            command.send_signal(ending)
        else:
            Path("go-on").touch()
        assert command.wait(TIMEOUT_S) == code
        wait_until(lambda: not any(map(is_running, family)) and not Path(folder).exists())
    finally:
        command.kill()
        for process in filter(is_running, family):
            process.kill()


def test_the_python_starter_passes_echo_and_overwrites_nothing():
    assert "faultlab test --challenge 1 --bin ./node.py" in faultlab_test("--init", "python").stdout
    assert faultlab_test(*ECHO, "--bin", "./node.py").exit_code == 0
    Path("main.go").write_text("mine")
    with pytest.raises(CliError, match=r"main\.go exists"):
        faultlab_test("--init", "go")
    assert (Path("main.go").read_text(), Path("go.mod").exists()) == ("mine", False)


def go_build():
    """Go first compiles its standard library. Without optimisations and debug data that is much faster."""
    command = ["go", "build", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-w", "-o", "node", "."]
    subprocess.run(command, env={**os.environ, "GOGC": "400"}, check=True)


@needs_go
@pytest.mark.timeout(600)
def test_the_go_starter_builds_without_a_download_and_passes_echo(monkeypatch):
    monkeypatch.setenv("GOPROXY", "off")
    assert "go build -o node ." in faultlab_test("--init", "go").stdout
    go_build()
    assert faultlab_test(*ECHO, "--bin", "./node").exit_code == 0


@needs_go
@pytest.mark.timeout(600)
def test_a_node_on_maelstroms_go_library_passes_a_partitioned_broadcast(monkeypatch, tmp_path):
    shutil.copytree(ROOT / "tests" / "nodes" / "go", tmp_path, dirs_exist_ok=True)
    go_build()
    options = ["-w", "broadcast", "--node-count", 3, "--rate", 50, "--nemesis", "partition", "--no-shrink"]
    # A busy machine may need longer until the cut has dropped a message, and the nodes have made up for it.
    for seconds in (1, 5, 30):
        monkeypatch.setattr(run, "QUIET_NS", seconds * SECOND)
        shutil.rmtree("out", ignore_errors=True)
        result = faultlab_test(*options, "--time-limit", seconds, "--out", "out", "--bin", "./node")
        assert checks()["protocol"]["result"] == "pass"
        if result.exit_code == 0:
            break
    assert result.exit_code == 0, result.output
    assert checks()["faultsHit"]["message"].startswith("partition dropped ")
