from collections.abc import AsyncIterator, Callable
from typing import Any

import aiohttp
import pytest

from tests.unit.operator.fake_members import FakeMember, configured, started, until


@pytest.fixture
async def members() -> AsyncIterator[list[FakeMember]]:
    """Three members, which are a cluster's voters."""
    async with started(3) as made:
        for member in made:
            member.configuration = configured(0, [each.name for each in made])
        yield made


@pytest.fixture
async def http() -> AsyncIterator[aiohttp.ClientSession]:
    async with aiohttp.ClientSession() as session:
        yield session


@pytest.fixture(name="until")
def _until() -> Callable[..., Any]:
    return until
