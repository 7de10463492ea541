"""A verdict recommends the alternatives that prevent what occurred, as commands that work when pasted."""

import shlex
from typing import Any

from faultlab.contract.summary import Remedy
from faultlab_operator.judge.summary.remedies import AS_WRITTEN, find_remedies
from faultlab_operator.runs.scenario_spec import read_spec

LOST, STALE, SPLIT = "acknowledgedWritesLost", "staleRead", "splitBrain"
SPEC: dict[str, Any] = {
    "expect": [{"anomaly": LOST}, {"anomaly": STALE}, {"check": "singleLeader"}],
    "alternatives": [
        {"title": "Wait", "set": ["replication=quorum"], "prevents": [LOST, SPLIT]},
        {"title": "Fence", "scenario": "fenced", "prevents": [LOST]},
        {"title": "Hurry", "set": ["failover.mode=timeout"], "shows": [SPLIT]},
    ],
    "unpreventable": "Replicas lag.",
}


def invoked(**invocation: Any) -> dict[str, Any]:
    return {**SPEC, "invocation": invocation}


def test_only_what_prevents_an_anomaly_that_occurred_is_recommended() -> None:
    wait = Remedy("Wait", "faultlab run demo --set replication=quorum", (LOST,))
    assert find_remedies("demo", read_spec(SPEC), [LOST]) == (
        (wait, Remedy("Fence", "faultlab run fenced", (LOST,))),
        "",
    )
    assert find_remedies("demo", read_spec(SPEC), []) == ((), "")


def test_what_nothing_prevents_is_explained() -> None:
    assert find_remedies("demo", read_spec(SPEC), [STALE]) == ((), "Replicas lag.")
    assert find_remedies("demo", read_spec(SPEC), [LOST, STALE])[1] == "Replicas lag."


def test_the_explanation_is_not_given_for_an_anomaly_that_nobody_expected() -> None:
    assert find_remedies("demo", read_spec(SPEC), ["fork"]) == ((), "")


def test_a_scenario_that_declares_nothing_has_no_advice() -> None:
    assert find_remedies("demo", read_spec({"expect": [{"anomaly": LOST}]}), [LOST]) == ((), "")


def test_the_command_names_the_file_and_keeps_the_users_settings_and_options() -> None:
    spec = invoked(
        source=["my tests/it's.yaml", "--only", "demo"],
        set=["title=$HOME; x", "replication=async"],
        options=["-n", "mine"],
        sources={"fenced": ["my tests/fenced.yaml"]},
    )
    wait, fence = (
        shlex.split(remedy.command)[2:] for remedy in find_remedies("demo", read_spec(spec), [LOST])[0]
    )
    settings = ["--set", "title=$HOME; x", "--set", "replication=quorum"]
    assert wait == ["my tests/it's.yaml", "--only", "demo", *settings, "-n", "mine"]
    assert fence == ["my tests/fenced.yaml", "-n", "mine"]


def test_an_alternative_that_did_not_help_does_not_recommend_itself() -> None:
    found, _ = find_remedies("demo", read_spec(invoked(alternative="Wait")), [LOST])
    assert [remedy.title for remedy in found] == ["Fence"]


def test_an_alternatives_own_damage_is_prevented_by_leaving_it_out() -> None:
    spec = invoked(alternative="Hurry", sideEffects=[SPLIT], ruledOut=[SPLIT])
    found, no_remedy = find_remedies("demo", read_spec(spec), [SPLIT])
    assert (found[0], no_remedy) == (Remedy(AS_WRITTEN, "faultlab run demo", (SPLIT,)), "")


def test_a_side_effect_that_the_scenario_does_not_check_for_gets_no_claim() -> None:
    assert find_remedies("demo", read_spec(invoked(alternative="Hurry", sideEffects=[STALE])), [STALE]) == (
        (),
        "",
    )
