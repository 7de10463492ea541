"""When a kill, a pause or a replacement kept a member from serving."""

from typing import Any

import pytest

from faultlab.contract.run import FaultGap, FaultRecord, RunEvent
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.replay.outages import find_outages
from faultlab_operator.report.sections import render_faults
from faultlab_operator.runs.record import RunRecord

from tests.unit.operator.judge.sample import S, at

FLAP = (FaultGap(1, at(12 * S), at(16 * S)),)


def make_record(spec: dict[str, Any], **fields: Any) -> RunRecord:
    """Returns a run with a fault on `web-0` from 10 s to 20 s."""
    spec = {"selector": {"system": {"kind": "ExistingSystem", "name": "shop"}}, "duration": "10s", **spec}
    times = (at(10 * S), at(12 * S), at(20 * S), at(21 * S))
    fault = FaultRecord("fault", "ProcessFault", *times, onsets={"web-0": at(10 * S)}, spec=spec, **fields)
    return RunRecord("s", "lab", "embedded", 1, at(0), {}, faults=(fault,))


@pytest.mark.parametrize(
    ("spec", "gaps", "starts", "expected"),
    [
        ({"action": "kill"}, (), [10.25], [(10, 20)]),
        ({"action": "kill"}, (), [22], [(10, 22)]),
        ({"action": "kill"}, (), [], [(10, 21)]),
        ({"action": "kill"}, FLAP, [12.5, 16.25], [(10, 12.5), (16, 20)]),
        ({"action": "kill", "restartAfter": "3s"}, (), [10.25], [(10, 13)]),
        ({"action": "kill", "restartAfter": "0s"}, (), [11], [(10, 11)]),
        ({"action": "kill", "every": "4s"}, (), [11, 15, 19], [(10, 11), (14, 15), (18, 19)]),
        ({"action": "pause"}, FLAP, [], [(10, 12), (16, 20)]),
        ({"action": "pause", "target": {"role": "leader", "follow": True}}, (), [13], [(10, 13)]),
        ({"action": "killChild"}, (), [], []),
    ],
)
def test_a_member_is_down_until_it_has_started_and_may_run(
    spec: dict[str, Any], gaps: tuple[FaultGap, ...], starts: list[float], expected: list[tuple[float, float]]
) -> None:
    events = [RunEvent(1, at(round(start * S)), "member", "Started", "", subject="web-0") for start in starts]
    zero_ms = parse_unix_ms(at(0))
    outages = find_outages(make_record(spec, gaps=gaps), events)
    assert [(outage.from_ms - zero_ms, outage.until_ms - zero_ms) for outage in outages] == [
        (1000 * start, 1000 * end) for start, end in expected
    ]


def test_a_fault_that_waited_for_its_failpoint_was_armed_before_it_began() -> None:
    record = make_record({"action": "kill"}, began_at=at(11 * S), when="stepSent")
    table = render_faults(record.faults, record, ())
    assert table.index("<td>armed") < table.index("<td>began") < table.index("<td>observed")
    assert "<td>-" not in table
