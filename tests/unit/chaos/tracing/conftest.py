from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from faultlab_chaos.tracing.architectures import UNSUPPORTED

from tests.unit.chaos.tracing.nodes import Node, Program


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    if UNSUPPORTED:
        pytest.skip(f"system calls can only be intercepted {UNSUPPORTED}")
    with closing(Node(tmp_path)) as made:
        yield made


@pytest.fixture
def program(node: Node) -> Program:
    return node.start()
