"""Stretches pytest's timeout of each test by the same factor as the deadlines within the test."""

import pytest
from pytest_timeout import get_env_settings

from tests.support.polling import SLOWDOWN


def pytest_itemcollected(item: pytest.Item) -> None:
    marker = item.get_closest_marker("timeout")
    timeout_s = marker.args[0] if marker else get_env_settings(item.config).timeout
    if timeout_s:
        item.add_marker(pytest.mark.timeout(timeout_s * SLOWDOWN), append=False)
