"""Finding the error in a node's log, and what is said of a node that ended."""

import signal

import pytest

from faultlab_course.maelstrom.exits import diagnose_script, explain_exit
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.router.journal import Log
from faultlab_course.maelstrom.tracebacks import find_logged_errors

from tests.support.sentences import Mentioning, assert_mentions

PYTHON = """Traceback (most recent call last):
  File "node.py", line 9, in handle
    body["ecko"]
KeyError: 'ecko'
"""
GO = """panic: assignment to entry in nil map

goroutine 7 [running]:
main.main.func1({0x0, 0x1})
\t/src/main.go:12 +0x9a
created by main.main in goroutine 1
\t/src/main.go:9 +0x1c
"""
TRACEBACKS = {
    "python": (PYTHON, "KeyError: 'ecko'"),
    "python thread": ("Exception in thread Thread-2 (handle):\n" + PYTHON, "KeyError: 'ecko'"),
    "python, another thread in between": (
        PYTHON.replace("KeyError", "got: echo\nKeyError"),
        "KeyError: 'ecko'",
    ),
    "python chain": (
        f"{PYTHON}\nDuring handling of the above exception, another exception occurred:\n\n"
        + PYTHON.replace("KeyError: 'ecko'", "queue.Empty"),
        "queue.Empty",
    ),
    "python group": (
        "    | Traceback (most recent call last):\n"
        '    |   File "node.py", line 3, in gossip\n'
        "    | ValueError: no peers\n",
        "ValueError: no peers",
    ),
    "python syntax": (
        '  File "node.py", line 1\n    def f(:\n          ^\nSyntaxError: invalid syntax\n',
        "SyntaxError: invalid syntax",
    ),
    "node": (
        "/src/node.js:2\nm.bdy.type;\n     ^\n\nTypeError: Cannot read properties of undefined\n"
        "    at Interface.<anonymous> (/src/node.js:2:6)\n    at Interface.emit (node:events:524:28)\n",
        "TypeError: Cannot read properties of undefined",
    ),
    "node, a message of several lines": (
        "node:internal/modules/cjs/loader:1210\n  throw err;\n  ^\n\nError: Cannot find module 'x'\n"
        "Require stack:\n- /src/node.js\n    at Module._load (loader:1038:27) {\n  code: 'NOT_FOUND'\n}\n",
        "Error: Cannot find module 'x'",
    ),
    "node, no Error": ('/src/node.js:1\nthrow "boom"\n^\nboom\n', "boom"),
    "node, caught": ("failed: RangeError: big\n    at f (/src/node.js:1:1)\n", "failed: RangeError: big"),
    "go": (GO, "panic: assignment to entry in nil map"),
    "go runtime": (
        "fatal error: concurrent map writes\n" + GO.partition("\n")[2] * 30,
        "fatal error: concurrent map writes",
    ),
    "rust": (
        "thread 'main' (139) panicked at src/main.rs:4:9:\nno such key\nnote: run with `RUST_BACKTRACE=1`\n",
        "panicked at src/main.rs:4:9: no such key",
    ),
    "rust before 1.73": (
        "thread '<unnamed>' panicked at 'no such key', src/main.rs:4:9\nstack backtrace:\n   0: main\n"
        "             at ./src/main.rs:4:9\n",
        "panicked at 'no such key', src/main.rs:4:9",
    ),
    "rust's main": ("Error: bad input\n\nCaused by:\n    missing field `echo`\n", "Error: bad input"),
    "java": (
        'Exception in thread "main" java.lang.IllegalStateException: no id\n\tat Node.main(Node.java:5)\n',
        "java.lang.IllegalStateException: no id",
    ),
    "java, wrapped": (
        "java.util.concurrent.CompletionException: failed\n\tat Node.main(Node.java:5)\n"
        "Caused by: java.lang.NullPointerException\n\tat Node.read(Node.java:9)\n\t... 1 more\n",
        "java.lang.NullPointerException",
    ),
    "ruby": (
        "node.rb:3:in `handle': undefined method `x' for nil (NoMethodError)\n\tfrom node.rb:9:in `<main>'\n",
        "undefined method `x' for nil (NoMethodError)",
    ),
}


def log_of(*texts):
    """The texts come ten seconds apart."""
    log = Log(1 << 20)
    for number, text in enumerate(texts):
        log.add(10 * number * SECOND, text.encode())
    return log


def end(code, *texts, lacks_its_folder=False):
    now_ns = 10 * max(0, len(texts) - 1) * SECOND
    return explain_exit("n0", code, log_of(*texts), now_ns, lacks_its_folder=lacks_its_folder)


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize(("traceback", "error"), TRACEBACKS.values(), ids=TRACEBACKS)
def test_the_error_and_its_whole_traceback_are_found_among_other_lines(traceback, error, newline):
    text = f"Received a message\n{traceback}Sent a message\n".replace("\n", newline)
    (found,) = find_logged_errors("n0", log_of(text), 0, SECOND)
    assert found.text == error
    assert [line.text.decode().rstrip() for line in found.lines] == list(filter(None, traceback.split("\n")))
    assert_mentions(str(end(1, text)), "n0", "code 1", "0.0 s", f"logged `{error}`")


def test_ordinary_lines_are_no_errors():
    text = (
        'Received {"type": "error"}\nno panic: all is well\n  File "node.py", line 3, in f\n    g()\nDone\n'
    )
    assert list(find_logged_errors("n0", log_of(text), 0, SECOND)) == []


def test_a_line_that_was_written_in_pieces_is_whole_at_both_ends_of_an_excerpt():
    log = log_of("zero\non", "e\ntw", "o\nthree\n")
    assert [line.text for line in log.lines(5 * SECOND, 15 * SECOND)] == [b"one", b"two"]
    assert log.lines(SECOND, 2 * SECOND) == []


ITS_LOG = ("log", "logged")


@pytest.mark.parametrize(
    ("code", "texts", "message", "advice"),
    [
        (-signal.SIGSEGV, [], Mentioning("stack overflow", "0.0 s", "logged nothing"), ""),
        (-signal.SIGSEGV, ["got echo\n"], Mentioning("stack overflow", "0.0 s", absent=ITS_LOG), ""),
        (-signal.SIGTERM, ["got echo\n"], Mentioning("SIGTERM", "0.0 s", absent=ITS_LOG), ""),
        (
            -signal.SIGABRT,
            ["Assertion `x' failed.\n"],
            Mentioning("ends with", "`Assertion `x' failed.`"),
            "",
        ),
        (3, [], Mentioning("code 3", "0.0 s", "logged nothing"), ""),
        (1, [PYTHON, "no handler for read\n"], Mentioning("ends with", "`no handler for read`"), ""),
        (1, [PYTHON + "Error: stopping\n"], Mentioning("logged `KeyError: 'ecko'`", absent="stopping"), ""),
        (0, [PYTHON], Mentioning("logged `KeyError: 'ecko'`"), ""),
        (None, [PYTHON], Mentioning("logged `KeyError: 'ecko'`"), ""),
        (0, ["bye\n"], Mentioning("code 0", "0.0 s", absent=ITS_LOG), "keep reading"),
        (
            127,
            ["/usr/bin/env: 'python3\\r': No such file or directory\n"],
            Mentioning("code 127", absent=ITS_LOG),
            "Windows",
        ),
        (
            127,
            ["node.sh: line 2: $'\\r': command not found\n"],
            Mentioning("code 127", absent=ITS_LOG),
            "Windows",
        ),
        (127, ["node.sh: 2: \r: not found\n"], Mentioning("code 127", absent=ITS_LOG), "Windows"),
    ],
)
def test_an_exit_gets_only_the_advice_that_fits(code, texts, message, advice):
    error = end(code, *texts)
    assert str(error) == message
    assert advice in error.advice
    assert bool(error.advice) == bool(advice)


def test_a_command_that_needs_its_folder_is_told_to_build_first():
    assert "build the program first" in end(1, "go.mod not found\n", lacks_its_folder=True).advice


def test_env_with_its_option_to_split_copes_with_windows_line_ends(tmp_path):
    (tmp_path / "node").write_bytes(b"#!/usr/bin/env -S python3 -u\r\n")
    assert diagnose_script(str(tmp_path / "node")) is None
