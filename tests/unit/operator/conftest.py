import asyncio
from collections.abc import AsyncIterator

import aiohttp
import pytest

from tests.unit.operator.fake_members import FakeMember, configured, started
from tests.unit.operator.idle_time import skip_idle_time


@pytest.fixture
async def members() -> AsyncIterator[list[FakeMember]]:
    """Three members, which are a cluster's voters."""
    async with started(3) as made:
        for member in made:
            member.configuration = configured(0, [voter.name for voter in made])
        yield made


@pytest.fixture
async def http() -> AsyncIterator[aiohttp.ClientSession]:
    async with aiohttp.ClientSession() as session:
        yield session


@pytest.fixture
async def short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    """Puts the event loop and the operator's clock on virtual time."""
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
