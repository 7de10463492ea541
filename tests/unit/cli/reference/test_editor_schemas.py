"""The schemas of `faultlab explain --schema`, as an independent validator reads them."""

from typing import Any

import pytest
import yaml

from faultlab_cli.reference.fields import load_kinds, parse_documents
from faultlab_cli.reference.schemas import build_json_schema

from tests.support import ROOT
from tests.support.examples import EXAMPLE_MANIFESTS

jsonschema = pytest.importorskip("jsonschema", reason="`make install` brings it")

SCENARIO = """
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: demo}
spec:
  systems: [{kind: RaftCluster, metadata: {name: demo}, spec: {replicas: 3, storage: {size: 1Gi}}}]
  load: {system: {kind: RaftCluster, name: demo}, users: 5}
  timeline:
    - {at: 1m30s, fault: {kind: NetworkFault, spec: {mode: all, delay: {time: 50ms}, duration: 5s}}}
  changes:
    - {at: 2s, spec: {preVote: false}}
    - {at: 3s, system: {kind: RaftCluster, name: demo}, spec: {checkQuorum: false}}
  expect: [{check: failover, atMost: 2s}]
"""


@pytest.fixture(scope="module")
def validator() -> Any:
    return jsonschema.Draft7Validator(build_json_schema(list(load_kinds().values())))


@pytest.mark.slow
def test_the_schema_of_one_kind_is_valid_and_complete_in_itself() -> None:
    schema = build_json_schema([load_kinds()["Scenario"]])
    jsonschema.Draft7Validator.check_schema(schema)
    jsonschema.Draft7Validator(schema).validate(yaml.safe_load(SCENARIO))


@pytest.mark.slow
def test_every_manifest_of_the_library_and_the_examples_is_valid(validator: Any) -> None:
    files = [*(ROOT / "chaos").rglob("*.yaml"), *EXAMPLE_MANIFESTS]
    assert len(files) > 100
    errors = [
        f"{file.name}: {error.json_path}: {error.message}"
        for file in files
        for document in filter(None, parse_documents(file.read_text()))
        for error in validator.iter_errors(document)
    ]
    assert errors == []


@pytest.mark.parametrize(
    ("right", "wrong", "where"),
    [
        ("kind: Scenario", "kind: Senario", "$.kind"),
        ("v1alpha1", "v1", "$.apiVersion"),
        ("\nspec:", "\nspecs:", "$"),
        ("timeline:", "timelines:", "$.spec"),
        ("users: 5", "users: 0", "$.spec.load.users"),
        ("at: 1m30s", "at: 90", "$.spec.timeline[0].at"),
        ("replicas", "replica", "$.spec.systems[0].spec"),
        ("size: 1Gi", "size: [1]", "$.spec.systems[0].spec.storage.size"),
        ("50ms", "50 ms", "$.spec.timeline[0].fault.spec.delay.time"),
        ("time: 50ms", "time: 50ms, jiter: 1ms", "$.spec.timeline[0].fault.spec.delay"),
        (", duration: 5s", "", "$.spec.timeline[0].fault.spec"),
        ("NetworkFault", "ProcessFault", "$.spec.timeline[0].fault.spec"),
        ("preVote", "prevote", "$.spec.changes[0].spec"),
        ("checkQuorum", "sloppy", "$.spec.changes[1].spec"),
        ("failover", "failOver", "$.spec.expect[0].check"),
    ],
)
def test_a_mistake_is_marked_where_it_is(validator: Any, right: str, wrong: str, where: str) -> None:
    errors = validator.iter_errors(yaml.safe_load(SCENARIO.replace(right, wrong)))
    assert {error.json_path for error in errors} == {where}
