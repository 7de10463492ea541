"""The course covers the guide."""

from faultlab_course import catalogue, play
from faultlab_course.outline import load_outline


def test_every_lesson_is_in_a_chapter_and_no_chapter_is_empty() -> None:
    chapters = play.build_contents().chapters
    assert sum(len(chapter.lessons) for chapter in chapters) == len(catalogue.list_lesson_names())
    assert [chapter.name for chapter in chapters if not chapter.lessons] == []


def test_every_heading_of_the_guide_has_a_lesson() -> None:
    headings = {heading for chapter in load_outline().chapters for heading in chapter.headings}
    for name in catalogue.list_lesson_names():
        headings -= set(catalogue.load(name).covers)
    assert headings == set()


def test_the_first_path_is_ten_lessons_and_about_an_hour() -> None:
    path = load_outline().first_path
    assert len(set(path)) == 10
    assert 50 <= sum(catalogue.load(name).minutes for name in path) <= 70
