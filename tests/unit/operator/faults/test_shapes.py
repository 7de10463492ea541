"""Each shape of the catalogue gives faults that their kinds accept."""

import random
from dataclasses import replace

import pytest

from faultlab_cli.simulated.admission import Admission
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import NemesisFault
from faultlab_operator.faults.shapes import SHAPES, Aim, Shape, collect_declared_shapes
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.scenario.manifests import fill_defaults

MEMBERS = Aim({"members": ["demo-0", "demo-1"]}, 5)
LINK = Aim({"labels": {"app": "db"}}, 2.5, caller={"labels": {"app": "web"}})
AIMS = [
    MEMBERS,
    replace(MEMBERS, is_minority=True, rng=random.Random(1)),
    Aim({"role": "leader"}, 1, container="store", data_path="/data"),
    LINK,
]


@pytest.fixture(scope="module")
def admission() -> Admission:
    return Admission("lab")


def admit_steps(admission: Admission, shape: Shape, aim: Aim) -> None:
    """Raises if the model or a rule of its kind refuses one of the shape's faults."""
    steps = shape.build(aim)
    assert steps
    for step in steps:
        fault = step.to_manifest()
        fault["spec"]["selector"] = {"system": {"kind": "ExistingSystem", "name": "demo"}}
        fill_defaults(fault["kind"], fault["spec"])
        admission.admit({"apiVersion": API_VERSION, "metadata": {"name": "fault"}, **fault})


@pytest.mark.slow
@pytest.mark.parametrize("name", SHAPES)
def test_a_shape_is_admitted_for_every_aim(admission: Admission, name: str) -> None:
    for aim in AIMS:
        admit_steps(admission, SHAPES[name], aim)


@pytest.mark.parametrize("name", collect_declared_shapes())
def test_a_shape_that_a_kind_declares_is_admitted(admission: Admission, name: str) -> None:
    assert name not in SHAPES
    admit_steps(admission, collect_declared_shapes()[name], MEMBERS)


def test_the_catalogue_takes_in_a_new_fault_of_a_kind(monkeypatch: pytest.MonkeyPatch) -> None:
    drift = NemesisFault("drift", lambda members, _: {"target": {"members": members}, "jump": "2s"})
    monkeypatch.setitem(FAULTS, "ClockFault", FAULTS["ClockFault"]._replace(nemesis=(drift,)))
    shape = collect_declared_shapes()["drift"]
    (step,) = shape.build(MEMBERS)
    assert (step.kind, step.spec) == ("ClockFault", {"target": MEMBERS.target, "jump": "2s"})
    assert shape.needs_minority
