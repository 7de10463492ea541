"""Both servers, started once for a session, and the differences that the conversations have found so far."""

import uuid
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from tests.parity.book import ALL_CRDS, HOMES_OF_ALL
from tests.parity.conversation import Conversation
from tests.parity.player import Found, Player, compare_transcripts
from tests.parity.worlds import cluster_side, embedded_side, own_server_side


class Record:
    """Plays each conversation once, whoever asks for it first."""

    def __init__(self, player: Player) -> None:
        self.player = player
        self._found: dict[str, list[Found]] = {}

    def of(self, talk: Conversation) -> list[Found]:
        if talk.id not in self._found:
            self._found[talk.id] = compare_transcripts(*self.player.play(talk))
        return self._found[talk.id]


@pytest.fixture(scope="session")
def record(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Record]:
    namespaces: list[str] = []
    with ExitStack() as stack:
        folder = tmp_path_factory.mktemp("parity")
        if request.config.getoption("--world") == "kind":
            context = request.config.getoption("--kube-context")
            real = stack.enter_context(cluster_side(context, ALL_CRDS, namespaces))
        else:
            real = stack.enter_context(own_server_side(folder, ALL_CRDS))
        embedded = stack.enter_context(embedded_side(folder, ALL_CRDS))
        yield Record(Player((embedded, real), uuid.uuid4().hex[:4], HOMES_OF_ALL, namespaces, folder))
