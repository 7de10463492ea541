"""A step's expensive work concerns only the faults that have changed."""

import asyncio
from unittest.mock import Mock

import pytest

from faultlab_operator.scenario import observation
from faultlab_operator.scenario.collection import run_events
from faultlab_operator.scenario.reconciler import ScenarioReconciler

from tests.unit.operator.idle_time import skip_idle_time
from tests.unit.operator.scenario.surroundings import Lab, run


@pytest.mark.slow
async def test_a_fault_that_stays_the_same_is_parsed_and_recorded_once(tmp_path, monkeypatch):
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
    parse, record = Mock(wraps=observation.parse_fault), Mock(wraps=run_events.record_fault)
    monkeypatch.setattr(observation, "parse_fault", parse)
    monkeypatch.setattr(run_events, "record_fault", record)
    lab = Lab(tmp_path)  # Its faults are over as soon as they are created.
    fault = {"kind": "NetworkPartition", "spec": {"topology": {"type": "minority"}, "duration": "100ms"}}
    key = await lab.scenario(timeline=[{"at": f"{200 * index}ms", "fault": fault} for index in range(5)])
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Settle")
    await reconciler.close()
    assert (parse.call_count, record.call_count) == (5, 5)
