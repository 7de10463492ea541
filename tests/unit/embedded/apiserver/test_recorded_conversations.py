"""The embedded API server and its controllers answer as a recorded kube-apiserver did."""

import pytest

from tests.parity import recording
from tests.parity.book import HOMES_OF_ALL, undeclared
from tests.parity.player import Player, compare_transcripts
from tests.parity.worlds import embedded_side

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def player(tmp_path_factory):
    folder = tmp_path_factory.mktemp("playback")
    with embedded_side(folder, recording.CRDS) as side:
        yield Player([side], recording.RUN, HOMES_OF_ALL, [], folder)


@pytest.fixture(scope="module")
def recorded():
    return recording.read()


@pytest.mark.parametrize("talk", recording.RECORDED, ids=lambda talk: talk.id)
def test_the_answers_match_the_recording(player, recorded, talk):
    (embedded,), real = player.play(talk), recorded.get(talk.id, [])
    assert [step for step, _ in embedded] == [step for step, _ in real], "run `make parity-record`"
    unexpected = undeclared(compare_transcripts(embedded, real))
    assert not unexpected, "\n" + unexpected
