"""The advice that a client gets when it cannot import its driver."""

from pathlib import Path

import pytest

from faultlab_cli.own_client.check import try_locally

from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.own_client.runs import TIMEOUT_S

pytestmark = pytest.mark.slow


def check_client(file: Path, source: str) -> str:
    """Returns the error message for a client that must fail."""
    file.write_text(source)
    lines: list[str] = []
    assert not try_locally(file, "set", (), TIMEOUT_S, lines.append)
    return lines[-1]


@pytest.mark.parametrize(
    "source", ["from redis.retry import Retry", "from redis import Redis", "import redis; redis.Redis()"]
)
def test_a_file_named_like_its_driver_must_be_renamed(tmp_path: Path, source: str) -> None:
    message = check_client(tmp_path / "redis.py", source)
    assert_mentions(message, "redis.py", "package redis", "rename", "my_redis.py")
    assert "requirements" not in message


def test_a_missing_driver_must_be_installed(tmp_path: Path) -> None:
    message = check_client(tmp_path / "redis.py", "import absent_driver")
    assert "load.client.requirements" in message
    assert "rename" not in message
