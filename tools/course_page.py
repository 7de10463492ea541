"""Writes the table of docs/course.md: each heading of the guide, and the lessons that cover it."""

from pathlib import Path
from typing import Final

from faultlab.course import catalogue, play
from faultlab.course.outline import load_outline

PAGE: Final = Path(__file__).parents[1] / "docs" / "course.md"
MARK: Final = "<!-- From here on, `make generate` writes this page from the lessons. -->"


def coverage() -> dict[str, list[str]]:
    """The names of each heading's lessons, in the course's order."""
    lessons = [catalogue.load(entry.name) for each in play.contents().chapters for entry in each.lessons]
    return {
        heading: [lesson.name for lesson in lessons if heading in lesson.covers]
        for chapter in load_outline().chapters
        for heading in chapter.headings
    }


def page() -> str:
    """The page, with its table up to date."""
    covered = coverage()
    lines = [MARK, "", "| chapter | heading of the guide | lessons |", "|---|---|---|"]
    for chapter in load_outline().chapters:
        for index, heading in enumerate(chapter.headings):
            names = ", ".join(f"`{name}`" for name in covered[heading])
            lines.append(f"| {'' if index else chapter.title} | {heading} | {names} |")
    return PAGE.read_text(encoding="utf-8").partition(MARK)[0] + "\n".join(lines) + "\n"


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8", newline="\n")
