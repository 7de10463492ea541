"""Messages per operation and stable latencies agree with the results in Maelstrom's tutorial on broadcast.

Those are of a node that passes each new value to all neighbours but the sender, without acknowledgements.
"""

import pytest

from faultlab_course.maelstrom.options import Options, numbered_nodes

from tests.unit.course.maelstrom.virtual import judged, variant

pytestmark = pytest.mark.slow

PUBLISHED = [
    # Topology, latency; messages per operation; median, 95 % and maximum of the stable latency, in ms.
    ("grid", 100, 27.8, (452, 656, 791)),
    ("grid", 10, 27.8, (11, 42, 72)),
    ("line", 10, 12.0, (86, 170, 224)),
    ("tree4", 100, 12.0, (386, 489, 505)),
    ("total", 100, 290.6, (77, 95, 97)),
]


@pytest.mark.timeout(300)
@pytest.mark.parametrize(("topology", "latency", "messages", "latencies"), PUBLISHED)
def test_the_tutorials_results_come_out(topology, latency, messages, latencies):
    options = Options(
        "broadcast", numbered_nodes(25), time_limit=10, rate=100, latency=latency, topology=topology
    )
    judgement = judged(variant("broadcast.py", "flood"), options)
    figures = {figure.name: figure.value for figure in judgement.figures}
    assert judgement.verdict == "Pass"
    assert figures["messagesPerOperation"] == pytest.approx(messages, rel=0.05)
    measured = [figures[f"stableLatency{name}"] for name in ("Median", "P95", "Max")]
    assert measured == pytest.approx(latencies, rel=0.1, abs=25)
