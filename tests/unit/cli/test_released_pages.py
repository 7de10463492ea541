"""`faultlab docs` still opens each page of every release. `released_pages.txt` lists their names."""

from pathlib import Path

import pytest

from faultlab_cli.docs import topics
from faultlab_cli.docs.pages import MOVED_PAGES, read_pages

from tests.support import ROOT


@pytest.mark.slow
def test_a_released_page_that_is_gone_leads_to_its_replacement() -> None:
    manual = read_pages(ROOT / "docs")
    released = set(Path(__file__).with_name("released_pages.txt").read_text().split())
    gone = released - {page.name for page in manual}
    assert gone - MOVED_PAGES.keys() == set()
    for name in sorted(gone):
        assert MOVED_PAGES[name] in [anchor.name for anchor in topics.find(name, manual)], name
