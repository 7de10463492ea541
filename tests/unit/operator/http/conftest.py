"""The fixtures of `pages_lab`."""

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import aiohttp
import pytest
import pytest_asyncio

from tests.unit.operator.http.browser import Browser, chromium_process, new_page
from tests.unit.operator.http.pages_lab import Lab, make_lab, serving


@pytest.fixture
def lab(tmp_path: Path) -> Lab:
    return make_lab(tmp_path)


@pytest_asyncio.fixture
async def page(lab: Lab) -> AsyncIterator[aiohttp.ClientSession]:
    async with serving(lab) as (session, _):
        yield session


@pytest.fixture(scope="package")
def chromium_port(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    """One browser for all tests: its start costs more than most of them."""
    with chromium_process(tmp_path_factory.mktemp("browser")) as port:
        yield port


@pytest_asyncio.fixture
async def chromium(chromium_port: int) -> AsyncIterator[Browser]:
    async with new_page(chromium_port) as made:
        yield made
