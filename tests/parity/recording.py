"""A real kube-apiserver's answers to the conversations, kept for machines that have none.

`make parity-record` writes the file. Conversations about the lab's own CRDs are left out, because their
answers change with the models; `make parity` compares those live.
"""

import gzip
import tempfile
from pathlib import Path

import msgspec

from tests.parity.book import ALL_CRDS, CONVERSATIONS, HOMES_OF_ALL
from tests.parity.player import Player, Transcript
from tests.parity.talks.cel import OUR_CRDS
from tests.parity.worlds import own_server_side

FILE = Path(__file__).with_name("recording.json.gz")
RUN = "0000"
CRDS = [crd for crd in ALL_CRDS if crd not in OUR_CRDS]
_OURS = tuple(crd["spec"]["names"]["plural"] for crd in OUR_CRDS)
RECORDED = [talk for talk in CONVERSATIONS if not any(step.path.startswith(_OURS) for step in talk.steps)]


def read() -> dict[str, Transcript]:
    return msgspec.json.decode(gzip.decompress(FILE.read_bytes()), type=dict[str, Transcript])


def record() -> None:
    with tempfile.TemporaryDirectory() as folder, own_server_side(Path(folder), CRDS) as real:
        player = Player([real], RUN, HOMES_OF_ALL, [], Path(folder))
        transcripts = {talk.id: player.play(talk)[0] for talk in RECORDED}
    FILE.write_bytes(gzip.compress(msgspec.json.encode(transcripts), mtime=0))


if __name__ == "__main__":
    record()
