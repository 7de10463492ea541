from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.unit.operator.lab import Lab, running_lab
from tests.unit.operator.loads.fake_load import FakeLoad


@pytest.fixture
async def load() -> AsyncIterator[FakeLoad]:
    made = FakeLoad()
    await made.start()
    yield made
    await made.stop()


@pytest.fixture
async def lab(members: list[Any], load: FakeLoad) -> AsyncIterator[Lab]:
    for member in members:
        member.leader = "demo-0"
    members[0].role = "leader"
    async with running_lab(members, load.port) as made:
        yield made
