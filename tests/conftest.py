"""Which world a session runs in, and which tests belong to it."""

import gc
import signal
import sys
from collections.abc import Callable, Generator
from contextlib import ExitStack

import pytest

from faultlab.runtime.child_cleanup import end_descendants_with_me

from tests.support.cpu_share import own_cpu_share
from tests.support.free_ports import free_port


def pytest_configure(config: pytest.Config) -> None:
    """Whatever tests start ends with them, also when they are killed.

    A shell's background job ignores SIGINT, and so would every program that a test wants to interrupt.
    """
    end_descendants_with_me()
    if sys.platform != "linux":
        config.pluginmanager.import_plugin("tests.support.linux_only")
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if hasattr(config, "workerinput"):  # One of several workers of pytest-xdist.
        until_the_end = ExitStack()
        until_the_end.enter_context(own_cpu_share())
        config.add_cleanup(until_the_end.close)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keeps the garbage collector away from the thousands of collected tests, which live until the end."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        # Simulations and histories allocate millions of objects without cycles.
        gc.set_threshold(20_000)
        gc.enable()


@pytest.fixture
def unused_tcp_port_factory() -> Callable[[], int]:
    """Replaces pytest-asyncio's fixture, whose ports an outgoing connection may take before the server."""
    return free_port


@pytest.fixture
def unused_tcp_port() -> int:
    return free_port()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("faultlab")
    group.addoption(
        "--world",
        choices=("embedded", "kind"),
        default="embedded",
        help="where the end-to-end tests run (kind: the cluster of `make kind-up`)",
    )
    group.addoption(
        "--kube-context", default="kind-faultlab", help="the kubeconfig context of that cluster (%(default)s)"
    )


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Tests marked for one world are not part of a session in the other."""
    foreign = "kind" if config.getoption("--world") == "embedded" else "embedded"
    deselected = [test for test in items if test.get_closest_marker(foreign)]
    if deselected:
        config.hook.pytest_deselected(items=deselected)
        items[:] = [test for test in items if not test.get_closest_marker(foreign)]
