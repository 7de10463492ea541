"""A stored run's spec reaches the judge as typed values."""

import json

import msgspec
import pytest

from faultlab.contract.run_files import RUN_FILE
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry, RecordedSpec, read_spec
from faultlab_operator.scenario.expectation import Expectation


def record_of(spec):
    return RunRecord("s", "lab", "embedded", 1, "2026-01-01T00:00:00Z", spec)


def test_an_entry_has_every_field_of_the_resources_expectation():
    assert set(ExpectEntry.__struct_fields__) == set(Expectation.model_fields)


def test_null_and_unknown_fields_are_ignored():
    spec = {"load": {"arrival": None, "ofALaterRelease": 1}, "expect": None, "warmUp": None}
    assert read_spec(spec) == RecordedSpec()


def test_a_changed_copy_of_a_record_has_its_own_spec():
    record = record_of({"title": "first"})
    assert record.scenario_spec.title == "first"
    assert msgspec.structs.replace(record, spec={"title": "second"}).scenario_spec.title == "second"
    assert "scenario_spec" not in json.loads(msgspec.json.encode(record))


def test_a_field_of_the_wrong_type_is_named(tmp_path):
    (tmp_path / RUN_FILE).write_bytes(msgspec.json.encode(record_of({"load": {"workers": "many"}})))
    with pytest.raises(RecordError, match=r"run\.json: .*load\.workers"):
        read_record(tmp_path)
