"""A lesson's file, its conditions and placeholders, and the documents that it makes of runs."""

from pathlib import Path

import pytest

from faultlab_course import catalogue, conditions, play, texts
from faultlab_course.errors import CourseError, MissingFact
from faultlab_course.facts import Unit
from faultlab_course.lesson import Live
from faultlab_course.run import Value

from tests.support.sentences import Fact, Mentioning, assert_mentions, find_mention
from tests.unit.course.course_example import example, run_with, written

VALUES: dict[str, Value] = {"gap": 900, "fault": 5000, "none": 0, "mode": "fast", "ok": True, "first.gap": 1}


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("gap < fault / 2", True),
        ("100 <= gap < 900", False),
        ("ok and not none and ok == true", True),
        ("none or ok == false", False),
        ("mode in ('fast', 'slow') and mode not in ('slow',)", True),
        ("abs(gap - fault) == max(4100, -1) + min(0, 2) * 3", True),
        ("gap / none > 1", False),
        ("has(absent) and absent > 1", False),
        ("has(first.gap) and\n first.gap != gap", True),
    ],
)
def test_a_condition_holds_as_it_reads(condition: str, expected: bool) -> None:
    assert conditions.is_true(condition, VALUES) is expected


@pytest.mark.parametrize(
    "condition",
    [
        "gap = 1",
        "open('x')",
        "mode.upper()",
        "a.b.c",
        "gap ** 2",
        "[gap]",
        "None",
        "has(1)",
        "max(gap, key=gap)",
        "gap > 1 and " * 30 + "ok",
        "mode < 1",
        "mode * 3 == 'a'",
    ],
)
def test_anything_else_is_refused(condition: str) -> None:
    with pytest.raises(CourseError):
        conditions.is_true(condition, VALUES)


def test_a_missing_fact_is_neither_true_nor_false() -> None:
    with pytest.raises(MissingFact, match="absent"):
        conditions.is_true("not absent", VALUES)


@pytest.mark.parametrize(
    ("value", "unit", "shown"),
    [
        (912, "ms", "0.9 s"),
        (0.04, "s", "40 ms"),
        (5, "s", "5 s"),
        (0.31, "ms", "0.31 ms"),
        (12345, "count", "12,345"),
        (0.04, "percent", "0.04 %"),
        (99.7, "percent", "99.7 %"),
        (2.54, "times", "2.5 times"),
        (1, "bytes", "1 byte"),
        (2500, "bytes", "2.5 kB"),
        (False, "flag", "no"),
    ],
)
def test_a_fact_is_shown_with_its_unit(value: Value, unit: Unit, shown: str) -> None:
    assert texts.format_value(value, unit) == shown


def test_a_value_is_never_read_as_a_placeholder() -> None:
    filled = texts.fill("{{{mode}}} {ok:held/broke}", VALUES, {"mode": "{gap}"})
    assert filled == "{{gap}} held"


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("order = 1", "order = ", ["line 4"]),
        ("order = 1", "order = 1\ncolour = 1", ["unknown field `colour`"]),
        ('look = "Look at b."', "", ["`look` - at `$.observation`"]),
        ('"Third."', '"Third.", "Fourth."', ["$.interview.say"]),
        ('"consensus"', '"consensos"', ["chapter: 'consensos'", "'consensus'?"]),
        ('["Raft"]', '["Zab"]', ["covers: 'Zab'"]),
        ("lost_writes == 1", "lost_write == 1", ["prediction.answers[1]: 'lost_write'", "fact"]),
        ("lost_writes == 1", "lost_writes = 1", ["prediction.answers[1]: `lost_writes = 1`", "condition"]),
        ("How many are", "{lost_writes}", ["prediction.question: 'lost_writes'", "setting"]),
        ("Because.", "{lost_writes:.1f}", ["explanation.why[0]: the placeholder"]),
        ("Because.", "a { b", ["explanation.why[0]:"]),
        ("{first.wait}", "{wait}", ["comparison.texts[0]: 'wait'"]),
        ("value = 2", "value = 1", ["settings[0].values:", "twice"]),
        ('[["a", "b"]]', '[["a", "c"]]', ["picture.cut: 'c'"]),
        ('live = { scenario = "one"', "# ", ["live: give either"]),
        pytest.param("order = 1", "order = 1\n#" + "x" * 32_000, ["at most 32,000 bytes"], id="too large"),
    ],
)
def test_a_mistake_is_named_with_file_and_field(
    tmp_path: Path, old: str, new: str, message: list[Fact]
) -> None:
    with pytest.raises(CourseError, match=r"^example\.toml: ") as refused:
        catalogue.read(written(tmp_path, old, new))
    assert_mentions(str(refused.value), *message)


def test_a_file_may_have_a_byte_order_mark_but_no_other_encoding(tmp_path: Path) -> None:
    path = written(tmp_path)
    lesson, text = catalogue.read(path), path.read_text()
    path.write_text(text, encoding="utf-8-sig", newline="\r\n")
    assert catalogue.read(path) == lesson
    path.write_text(text, encoding="utf-16")
    with pytest.raises(CourseError, match="not UTF-8"):
        catalogue.read(path)


def test_a_setting_changes_the_experiment_and_the_scenario(tmp_path: Path) -> None:
    lesson = example(tmp_path)
    assert lesson.build_experiment({"wait": "2"}) == {
        "system": "any",
        "cut": {"at": 5, "lasts": 2},
        "list": [2, "$other"],
    }
    assert lesson.build_experiment()["cut"] == {"at": 1, "lasts": 1}
    assert lesson.build_live_run({"wait": 2}) == Live(scenario="one", set=("wait=2s", "x=1"))
    assert lesson.build_live_run({"wait": 3}) == Live(scenario="two", set=("y=1",))
    assert [lesson.get_comparison_settings({"wait": wait})["wait"] for wait in (1, 2, 3)] == [2, 1, 1]


def test_the_opening_follows_the_settings(tmp_path: Path) -> None:
    opening = play.build_opening(example(tmp_path), {"wait": "2"})
    assert opening.situation == ("The copies are far.", "Late.")
    assert opening.members[1].caption == "far"
    assert opening.command == "faultlab learn example --set wait=2 --live"


def test_a_value_may_have_a_diagram_of_its_own(tmp_path: Path) -> None:
    opening = play.build_opening(example(tmp_path), {"wait": 3})
    assert ([member.name for member in opening.members], opening.cut) == (["z"], ())


def test_the_run_decides_which_answer_is_right(tmp_path: Path) -> None:
    lesson = example(tmp_path)
    outcomes = [play.build_outcome(lesson, run_with({"wait": 1}, lost_writes=lost)) for lost in (0, 1, 4)]
    assert [[reply.right for reply in outcome.predictions].index(True) for outcome in outcomes] == [0, 1, 2]
    assert [reply.paragraphs for reply in outcomes[1].predictions[:2]] == [
        (
            Mentioning("expected none", "1 write was lost.", absent="right"),
            "Why not “None”? Not none.",
            "Because.",
        ),
        (Mentioning("expected one", "right", "1 write was lost."), "Because."),
    ]
    assert outcomes[2].predictions[0].paragraphs[-1] == "And more."
    assert outcomes[2].observations[0].paragraphs == (
        Mentioning("not what happened", "A loss."),
        "Look at b.",
    )


def test_a_run_that_fits_no_answer_gets_its_numbers_and_no_reasons(tmp_path: Path) -> None:
    outcome = play.build_outcome(example(tmp_path), run_with({"wait": 1}, lost_writes=77))
    find_mention(outcome.problems, "0 answers", "right")
    for reply in outcome.predictions:
        text = " ".join(reply.paragraphs)
        assert not reply.right
        assert "does not cover" in text
        assert "77" in text
        assert "Because" not in text


def test_a_missing_fact_is_reported_and_never_guessed(tmp_path: Path) -> None:
    lesson, lacking = example(tmp_path), run_with({"wait": 1}, stale_reads=0)
    outcome = play.build_outcome(lesson, lacking)
    find_mention(outcome.problems, "no fact", "lost_writes")
    assert not any(reply.right for reply in outcome.predictions + outcome.observations)
    compared = play.build_side_by_side(lesson, lacking, run_with({"wait": 2}))
    assert (compared.rows[0].first, compared.paragraphs) == ("not measured", ())


def test_columns_follow_the_order_of_the_values(tmp_path: Path) -> None:
    near, gone = run_with({"wait": 1}), run_with({"wait": 3})
    for runs, swapped in (((near, gone), False), ((gone, near), True)):
        compared = play.build_side_by_side(example(tmp_path), *runs)
        assert (compared.swapped, compared.paragraphs) == (swapped, ("near: 0, gone: 2.",))
        assert [row.differs for row in compared.rows] == [True, False]
