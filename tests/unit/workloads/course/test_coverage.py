"""The course covers the guide, and docs/course.md says where."""

import runpy

from faultlab.course import catalogue, play
from faultlab.course.outline import load_outline

from tests.support import ROOT

TOOL = runpy.run_path(str(ROOT / "tools" / "course_page.py"))


def test_there_are_forty_lessons_and_no_chapter_is_empty() -> None:
    chapters = play.build_contents().chapters
    assert sum(len(chapter.lessons) for chapter in chapters) == len(catalogue.list_lesson_names()) >= 40
    assert [chapter.name for chapter in chapters if not chapter.lessons] == []


def test_every_heading_of_the_guide_has_a_lesson() -> None:
    assert [heading for heading, lessons in TOOL["coverage"]().items() if not lessons] == []


def test_the_first_path_is_ten_lessons_and_about_an_hour() -> None:
    path = load_outline().first_path
    assert len(set(path)) == 10
    assert 50 <= sum(catalogue.load(name).minutes for name in path) <= 70


def test_the_page_is_up_to_date() -> None:
    assert TOOL["PAGE"].read_text(encoding="utf-8") == TOOL["page"](), "run `make generate`"
