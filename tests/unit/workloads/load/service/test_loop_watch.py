"""How the kernel's counters divide a long sample between the Locust file and the machine."""

import pytest

from faultlab.load.service.blocking import CodeLocation, StallDetector
from faultlab.load.service.loop_watch import _build_sample, _Counters

START = _Counters(0, 0, 0, 0, 0, 0)
STALL_NS = 2_000_000_000


@pytest.mark.parametrize(
    ("counters", "blames_the_line"),
    [
        pytest.param({"sampler_sleeps": 400}, True, id="a call holds the GIL"),
        pytest.param({"sampler_sleeps": 400, "page_faults": 1}, True, id="and one page is read"),
        pytest.param(
            {"sampler_sleeps": 60, "sampler_queued_ns": 1_700_000_000}, True, id="on a busy machine"
        ),
        pytest.param(
            {"sampler_sleeps": 2, "sampler_queued_ns": 1_950_000_000}, False, id="the sampler starves"
        ),
        pytest.param({"sampler_sleeps": 400, "queued_ns": 1_950_000_000}, False, id="the loop starves"),
        pytest.param({"sampler_sleeps": 400, "page_faults": 200}, False, id="swapped out"),
        pytest.param({"sampler_sleeps": 2}, False, id="stopped"),
    ],
)
def test_a_line_is_blamed_only_for_time_that_the_machine_does_not_explain(counters, blames_the_line):
    sample = _build_sample(
        START, START._replace(at_ns=STALL_NS, **counters), CodeLocation("locustfile.py", 7, ""), 1
    )
    stall = StallDetector().add_delay(0, STALL_NS, [sample])
    assert (stall.blocker is not None) == blames_the_line
