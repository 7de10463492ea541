"""`faultlab exercise`."""

import io
from collections.abc import Callable
from pathlib import Path

import pytest
from typer.testing import CliRunner, Result

from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_course.cli.learn import exercising, progress, submission
from faultlab_course.exercises import list_exercises
from faultlab_course.exercises.checking import check

LAMPORT = list_exercises()[0]
FILE = Path("lamport-clock.py")
HEAD = "def lamport_on_receive(own, received):\n"


@pytest.fixture(autouse=True)
def _own_folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def in_this_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(submission, "check_in_subprocess", check)


def exercise(*arguments: str) -> Result:
    return CliRunner().invoke(app, ["exercise", *arguments])


def words(text: str) -> str:
    return " ".join(text.split())


@pytest.mark.usefixtures("in_this_process")
def test_the_file_is_created_once_and_never_overwritten() -> None:
    first = exercise("lamport-clock")
    assert (first.exit_code, FILE.read_text()) == (1, LAMPORT.stub)
    assert "not written yet" in words(first.output)

    FILE.write_text(mine := HEAD + "    return own + 1\n")
    second = exercise("lamport-clock")
    assert (second.exit_code, FILE.read_text()) == (1, mine)
    assert "Broken: clock condition" in second.output
    assert "[4/4]" in second.output
    assert progress.read_done("exercises") == set()


def test_a_right_answer_passes_in_another_process_and_counts_as_done() -> None:
    Path("random.py").write_text("raise SystemExit('not the standard one')")
    Path("mine.py").write_text("import os\nos.write(1, b'noise')\n" + LAMPORT.solution, encoding="utf-8-sig")
    result = exercise("lamport-clock", "--file", "mine.py")
    assert result.exit_code == 0, result.output
    assert progress.read_done("exercises") == {"lamport-clock"}


@pytest.mark.parametrize("encoding", ["utf-16", "latin-1"])
def test_a_file_that_python_cannot_read_is_refused_and_left_as_it_is(encoding: str) -> None:
    content = f"{LAMPORT.solution}# größer\n".encode(encoding)
    Path("mine.py").write_bytes(content)
    result = exercise("lamport-clock", "--file", "mine.py")
    assert (result.exit_code, Path("mine.py").read_bytes()) == (1, content)
    assert "UTF-8" in result.output


def test_what_the_check_cannot_stop_by_itself_is_ended_from_outside() -> None:
    assert "exit code 3" in submission.check_in_subprocess("lamport-clock", "import os\nos._exit(3)").message
    asleep = submission.check_in_subprocess("lamport-clock", "import time\ntime.sleep(3600)", timeout_s=0.1)
    assert (asleep.outcome, "stopped after 0.1 s" in asleep.message) == ("error", True)


@pytest.mark.usefixtures("in_this_process")
def test_it_runs_again_on_saving_and_gives_one_hint_at_a_time(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    class Keyboard(io.StringIO):
        def isatty(self) -> bool:
            return True

    def save(code: str) -> Callable[[], object]:
        return lambda: FILE.write_text(code)

    def nothing() -> None:
        pass

    # What happens during each wait; None is a typed line. A file counts once it is seen twice.
    waits = [
        None,
        None,
        FILE.unlink,
        save(HEAD + " return own"),
        nothing,
        nothing,
        save(LAMPORT.solution),
        nothing,
        None,
        None,
    ]

    def is_typed(_seconds: float) -> bool:
        if happening := waits.pop(0):
            happening()
        return happening is None

    monkeypatch.setattr(exercising, "_is_typed_within", is_typed)
    monkeypatch.setattr("sys.stdin", Keyboard("h\ns\nn\ns\nq\n"))
    exercising.ExerciseSession(LAMPORT, FILE).run(once=False)

    output = words(capsys.readouterr().out)
    in_order = [
        "not written yet",
        "Hint 1 of 3",
        "does not pass yet",
        "Broken: clock",
        "Passed.",
        "return max(",
    ]
    positions = [output.index(text) for text in in_order]
    assert positions == sorted(positions)
    assert (output.count("Running"), "Hint 2" in output, waits) == (3, False, [])


def test_list_hints_and_solution_create_no_file() -> None:
    assert all(listed.name in exercise().output for listed in list_exercises())
    hints = words(exercise("lamport-clock", "--hint", "2").output)
    assert [hint in hints for hint in LAMPORT.hints] == [True, True, False]
    assert LAMPORT.solution in exercise("lamport-clock", "--solution").output
    assert not FILE.exists()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["lamport"], "did you mean lamport-clock?"),
        (["--solution"], "name it"),
        (["lamport-clock", "--file", "."], "is not a file"),
        (["lamport-clock", "--file", "no/such.py"], "cannot create"),
    ],
)
def test_bad_arguments_are_refused_plainly(arguments: list[str], message: str) -> None:
    error = exercise(*arguments).exception
    assert isinstance(error, CliError)
    assert message in str(error)
