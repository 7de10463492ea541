"""The last screen of a run is short, and ends with the verdict, whatever the run has to say."""

import io
import re
from collections.abc import Sequence
from math import ceil
from pathlib import Path
from typing import Any

import msgspec
import pytest
from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from faultlab.contract.run import CheckRecord, LockResult, PartRecord, VerdictDocument
from faultlab.contract.summary import Damage, Remedy, Summary
from faultlab_cli.runs.last_screen import print_last_screen
from faultlab_cli.runs.outcome import NextStep, Outcome
from faultlab_cli.terminal.console import PipedConsole
from faultlab_cli.terminal.line_budget import Paragraph, fit_paragraphs
from faultlab_operator.judge.doubt_registry import DOUBTS
from faultlab_operator.judge.doubts import LOAD_STOOD_STILL, SLOW_WARM_UP
from faultlab_operator.judge.summary.outcome import choose_tone, describe_outcome

from tests.support.sentences import Mentioning, assert_mentions, find_mention
from tests.support.stored_runs import read_without_summary
from tests.unit.cli.runs.test_run import VERDICT

FOLDER = Path("results/demo-20260101-100000")
LONG = "A sentence of some length that goes on about 1,500 ms and 東京. " * 12


def check(name: str, result: Any = "pass", message: str = "a message", **fields: Any) -> CheckRecord:
    return CheckRecord(name, result, 0, 0.0, message, **{"check": name, **fields})


def verdict_of(
    word: Any, checks: Sequence[CheckRecord], lesson: dict[str, Any] | None = None, **fields: Any
) -> VerdictDocument:
    return msgspec.structs.replace(
        msgspec.convert(VERDICT, VerdictDocument),
        verdict=word,
        checks=tuple(checks),
        lesson=Summary(
            "A title", choose_tone(word, checks), describe_outcome(word, checks), **(lesson or {})
        ),
        **fields,
    )


def screen(verdict: VerdictDocument, folder: Path = FOLDER, columns: int = 0, **options: Any) -> list[str]:
    """Returns the lines on a terminal with so many columns, or in a pipe."""
    out = io.StringIO()
    console = PipedConsole(file=out, width=columns or 80, force_terminal=bool(columns), color_system=None)
    print_last_screen(console, Outcome(verdict, folder), **options)
    return out.getvalue().splitlines()


def crowded(word: str, result: str, **check_fields: Any) -> VerdictDocument:
    """Returns a verdict with too much of everything."""
    checks = [check(f"passed{number}", message=LONG) for number in range(8)]
    checks += [check(f"{'long name ' * 9}{number}", result, LONG, **check_fields) for number in range(15)]
    remedies = tuple(Remedy(LONG, f"faultlab run demo{' --set a=b' * 15}") for _ in range(5))
    doubts = tuple(DOUBTS) if word != "Pass" else ()
    return verdict_of(
        word,
        checks,
        {"cause": LONG, "remarks": (LONG, "two\nlines"), "remedies": remedies},
        doubts=doubts,
        reasons=tuple(f"{name}: {LONG}" for name in doubts),
        notes=(f"A note. {LONG}",) * 4,
    )


@pytest.mark.slow
@pytest.mark.parametrize("columns", [0, 60, 100, 200])
@pytest.mark.parametrize("folder", [FOLDER, Path("/a long folder" * 12)], ids=["short", "long"])
@pytest.mark.parametrize(
    ("verdict", "last_line"),
    [
        (crowded("Pass", "pass"), " PASS  All 23 checks passed."),
        (crowded("Pass", "pass", anomaly="staleRead"), " PASS  The expected anomaly occurred."),
        (
            crowded("Pass", "pass", anomaly="staleRead", prevented_by=LONG),
            " PASS  The anomaly was prevented.",
        ),
        (crowded("Fail", "fail"), " FAIL  15 of 23 checks failed."),
        (crowded("Inconclusive", "unknown"), Mentioning("INCONCLUSIVE", "proves nothing")),
    ],
    ids=["held", "shown", "prevented", "broken", "unproven"],
)
def test_a_crowded_verdict_fits_and_says_what_was_left_out(
    verdict: VerdictDocument, last_line: Mentioning | str, folder: Path, columns: int
) -> None:
    lines, width = screen(verdict, folder, columns), min(columns or 100, 100)
    assert sum(ceil(cell_len(line) / width) or 1 for line in lines) <= 20
    assert all(str(folder) in line or "faultlab run" in line for line in lines if cell_len(line) > width)
    assert lines[-1] == last_line
    assert f"  Report  {folder}/report.html" in lines
    assert any(re.search(r"\d+ .*check.* the report|In the report: .*\d+ ", line) for line in lines)
    if verdict.verdict == "Inconclusive":
        assert {"  Reason  ", "  Remedy  "} <= {line[:10] for line in lines}


@pytest.mark.parametrize("columns", [60, 80, 100])
def test_a_remark_or_a_check_is_shown_whole_or_counted_as_left_out(columns: int) -> None:
    texts = [f"Text{number} {'goes on and ' * 18}ends." for number in range(8)]
    checks = [check("staleRead", message=texts[0], anomaly="staleRead"), check("eventual", message=texts[1])]
    verdict = verdict_of("Pass", checks, {"cause": texts[2], "remarks": tuple(texts[3:])})
    printed = " ".join(" ".join(screen(verdict, columns=columns)).split())
    shown = [text for text in texts if text in printed]
    assert texts[0] in shown
    assert printed.count("Text") == len(shown)
    left_out = re.findall(r"(\d+) (?:remark|passed check)", printed)
    assert sum(map(int, left_out)) == len(texts) - len(shown) > 0


@pytest.mark.parametrize("columns", range(80, 85))
def test_a_reason_longer_than_the_screen_is_cut_between_words(columns: int) -> None:
    lines = screen(verdict_of("Fail", [check("audit", "fail", "word " * 500)]), columns=columns)
    [cut] = [line for line in lines if "…" in line]
    assert cut.endswith(" word …")
    assert len(cut) <= columns


def test_a_fail_counts_the_doubts_that_it_leaves_out_as_remarks() -> None:
    verdict = verdict_of("Fail", [check("recovered", "fail")], reasons=tuple(map(str, range(30))))
    [left_out] = [line for line in screen(verdict) if "Not shown" in line]
    assert_mentions(left_out, "remarks", absent=["reason"])


def test_checks_are_aligned_and_wrapped_with_the_failed_ones_first() -> None:
    message = f"{'word ' * 15}took 1,500 ms"
    checks = [check("failover"), check("linearizable", "fail", message), check("converged", "unknown")]
    lines = screen(verdict_of("Fail", checks, reasons=(f"linearizable: {message}",)))
    assert lines[3:7] == [
        f"  ✘ linearizable  {'word ' * 15}took",
        "                  1,500 ms",
        "  ? converged     a message",
        "  ✔ failover      a message",
    ]
    assert "\n".join(lines).count("1,500") == 1
    assert lines[-1].startswith(" FAIL  1 of 3 checks failed: ")


def test_long_names_of_checks_keep_their_distinguishing_ends() -> None:
    checks = [check(f"errorRate during fault of GET /a/rather/long/path/{end}") for end in ("cart", "books")]
    cart, books = screen(verdict_of("Pass", checks))[3:5]
    assert cart.endswith("/cart  a message")
    assert books.endswith("/books  a message")
    assert len(cart) == len(books) < 65


def test_a_remark_that_a_check_states_too_is_left_out() -> None:
    lesson = {"remarks": ("Said twice.", "Said once."), "remarks_in_checks": ("Said twice.",)}
    lines = screen(verdict_of("Pass", [check("failover")], lesson))
    assert [line for line in lines if "Said" in line] == ["  Said once."]


def test_an_inconclusive_run_ends_with_its_reason_and_its_remedy() -> None:
    reason = SLOW_WARM_UP.make_reason(rate=118, minimum=200).text
    lines = screen(verdict_of("Inconclusive", [check("failover")], reasons=(reason,), doubts=("slowWarmUp",)))
    ending = " ".join(" ".join(lines[:-1]).split()).partition("report.html ")[2]
    assert ending.startswith(f"Reason {reason}")
    assert ending.endswith(SLOW_WARM_UP.remedy)


def test_a_remedy_that_its_reason_states_is_not_repeated() -> None:
    reason = LOAD_STOOD_STILL.make_reason(length="2 s", time="5 s").text
    lines = screen(verdict_of("Inconclusive", [], reasons=(reason,), doubts=("loadStoodStill",)))
    assert " ".join(" ".join(lines).split()).count(LOAD_STOOD_STILL.remedy) == 1


def test_an_undecided_check_has_a_remedy() -> None:
    lines = screen(verdict_of("Inconclusive", [check("failover", "unknown")]))
    assert re.fullmatch("  Remedy  .*`faultlab explain failover`.*", lines[-2])
    assert_mentions(lines[-1], "failover", "not", "decided")


@pytest.mark.parametrize("verbose", [False, True])
def test_a_simulated_anomaly_says_both_on_the_last_line_below_the_callers_advice(verbose: bool) -> None:
    anomaly_check = check("anomaly acknowledgedWritesLost", check="acknowledgedWritesKept", anomaly="lost")
    verdict = verdict_of("Pass", [anomaly_check], world="simulation", story=("The whole story.",))
    lines = screen(verdict, next_steps=[NextStep("For real processes:", "make kind-up")], verbose=verbose)
    assert_mentions(lines[-1], "PASS", "(simulated)", "expected anomaly", "writes were lost")
    find_mention(lines, "Next", "make kind-up")
    assert any("The whole story." in line for line in lines) == verbose


def test_a_fault_without_effect_points_to_its_path_unless_it_was_interrupted() -> None:
    def get_first_remedy(*doubts: str) -> str:
        verdict = verdict_of("Inconclusive", [], reasons=("no effect",), doubts=doubts)
        return next(line for line in screen(verdict) if line.startswith("  Remedy"))

    assert "`path`" in get_first_remedy("noEffect")
    assert get_first_remedy("interrupted", "noEffect") == get_first_remedy("interrupted")


def test_a_refused_fault_has_one_remedy() -> None:
    verdict = verdict_of("Inconclusive", [], reasons=("refused",), doubts=("interrupted", "notInjected"))
    assert sum(line.startswith("  Remedy") for line in screen(verdict)) == 1


@pytest.mark.parametrize("timed_out", [True, msgspec.UNSET], ids=["current", "of an earlier release"])
def test_a_run_that_never_started_has_one_reason_one_remedy_and_no_checks(timed_out: Any) -> None:
    more_time = " (`--set timeout=10m` allows more time)"
    retry = DOUBTS["notStarted"].make_reason(more_time=more_time, scenario="a", namespace="b").text
    verdict = verdict_of(
        "Inconclusive",
        [check("failover", "unknown")],
        reasons=("not healthy", retry),
        doubts=("interrupted", "notStarted"),
        scenario="a",
        namespace="b",
        timed_out_before_faults=timed_out,
    )
    verdict = read_without_summary(verdict)
    text = " ".join(" ".join(screen(verdict)).split())
    assert (text.count("Reason"), text.count("Remedy"), text.count("failover")) == (1, 1, 0)
    assert more_time in text.partition("Remedy")[2]


def test_the_last_line_has_the_message_of_a_failed_assertion() -> None:
    failed = check("assert at bank.py", "fail", check="audit", damage=Damage(1, "count", "money is gone"))
    assert screen(verdict_of("Fail", [failed]))[-1].endswith("failed: money is gone.")


LOCKS = tuple(
    PartRecord(name, "", "", "", result)
    for name, result in {
        "redis": LockResult(False, 54, 0, 1, 0, 2004.0),
        "redlock": LockResult(False, 12_345, 3, 2, 0, 12_500.0),
        "etcd": LockResult(True, 40, 0, 0, 1, 2600.0),
        "raft": LockResult(True, 1, 0, 0, 0, 3.0),
        "redis-py": LockResult(None, 0, 0, 0, 0, 9000.0),
    }.items()
)


@pytest.mark.parametrize("columns", [80, 100])
@pytest.mark.parametrize(("word", "result"), [("Pass", "pass"), ("Fail", "fail")])
def test_every_lock_has_a_whole_row_on_a_crowded_screen(word: str, result: str, columns: int) -> None:
    lines = screen(msgspec.structs.replace(crowded(word, result), parts=LOCKS), columns=columns)
    assert sum(ceil(cell_len(line) / columns) or 1 for line in lines) <= 20
    first = next(number for number, line in enumerate(lines) if line.startswith("  lock "))
    assert lines[first : first + 6] == [
        "  lock      fencing token  late writes   two holders  acquired      longest wait",
        "  redis     no             ✘ 1 accepted  never        54 times      2.0 s",
        "  redlock   no             ✘ 2 accepted  ✘ 3 times    12,345 times  12.5 s",
        "  etcd      yes            ✔ 1 refused   never        40 times      2.6 s",
        "  raft      yes            none          never        once          3.0 ms",
        "  redis-py  -              none          never        never         9.0 s",
    ]
    assert word == "Pass" or lines[first + 6].startswith("  ✘ long name")


def test_a_narrow_screen_drops_whole_columns_of_the_locks() -> None:
    lines = screen(verdict_of("Pass", [], parts=LOCKS), columns=60)
    assert "  redlock   no             ✘ 2 accepted  ✘ 3 times" in lines


def test_the_rows_of_locks_replace_only_the_passed_checks_that_they_show() -> None:
    checks = [check("mutualExclusion"), check("staleWritesRefused", "unknown"), check("contentsAgree")]
    text = "\n".join(screen(verdict_of("Inconclusive", checks, parts=LOCKS)))
    assert_mentions(text, "? staleWritesRefused", "✔ contentsAgree", absent=["mutualExclusion"])


@pytest.mark.parametrize("parts", [LOCKS[-1:], (PartRecord("redis", "", "", "of an earlier release"),)])
def test_without_figures_of_locks_the_checks_are_shown(parts: tuple[PartRecord, ...]) -> None:
    text = "\n".join(screen(verdict_of("Pass", [check("mutualExclusion")], parts=parts)))
    assert_mentions(text, "mutualExclusion", absent=["fencing token"])


@pytest.mark.parametrize(("height", "shown"), [(1, 0), (3, 2)])
def test_a_detail_is_shown_only_with_its_lead(height: int, shown: int) -> None:
    lead = Paragraph(Text(), "word " * 20, 0)
    detail = Paragraph(Text(), "at app.py:3", 0, parent=lead)
    assert len(fit_paragraphs([lead, detail], Console(), 80, height)) == shown
