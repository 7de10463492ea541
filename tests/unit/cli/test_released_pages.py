"""`faultlab docs` still opens each page of every release. `released_pages.txt` lists their names."""

from pathlib import Path

from faultlab_operator.manual.pages import MOVED_PAGES, read_pages

from tests.support import ROOT


def test_a_released_page_that_is_gone_has_a_replacement() -> None:
    manual = read_pages(ROOT / "docs")
    released = set(Path(__file__).with_name("released_pages.txt").read_text().split())
    gone = released - {page.name for page in manual}
    assert gone - MOVED_PAGES.keys() == set()
