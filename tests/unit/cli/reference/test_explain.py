"""`faultlab explain`."""

import json
import subprocess
import sys

import pytest
from typer.testing import CliRunner

from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.reference.checks import explain_checks
from faultlab_cli.reference.paths import complete, resolve

from tests.support.sentences import assert_mentions


def explain(*arguments: str) -> str:
    """The output, with every run of white space as one blank."""
    return " ".join(CliRunner().invoke(app, ["explain", *arguments], catch_exceptions=False).output.split())


@pytest.mark.parametrize(
    ("path", "found"),
    [
        ("scenario.SPEC.warmup", "Scenario.spec.warmUp"),
        ("scenarios.spec.timeline[0].at", "Scenario.spec.timeline.at"),
        ("scn.spec.timeline.0.at", "Scenario.spec.timeline.at"),
        ("scenarios.faultlab.dev.spec", "Scenario.spec"),
        ("scn.spec.timeline.fault.NetworkFault", "NetworkFault"),
        ("scn.spec.timeline.fault.NetworkFault.spec.delay", "NetworkFault.spec.delay"),
        ("scn.spec.timeline.fault.spec.netfault.delay", "NetworkFault.spec.delay"),
        ("scn.spec.timeline.fault.spec.topology.type", "NetworkPartition.spec.topology.type"),
        ("scn.spec.systems.RaftCluster.replicas", "RaftCluster.spec.replicas"),
    ],
)
def test_a_field_is_found_however_its_path_is_written(path: str, found: str) -> None:
    assert resolve(path).full_name == found


@pytest.mark.parametrize(
    ("arguments", "advice"),
    [
        (["Senario"], "did you mean Scenario"),
        (["acknowledgedWriteLost"], "did you mean acknowledgedWritesLost"),
        (["scn.spec.timline"], "did you mean timeline"),
        (["scn.timeline"], "did you mean Scenario.spec.timeline"),
        (["scn.spec.timeline.fault.spec.dellay"], "did you mean delay"),
        (["scn.spec.timeline.fault.spec.action"], "depends on the kind: .*ProcessFault.spec.action"),
        (["scn.spec.settle.x"], "its type is duration"),
        ([""], "no kind or check"),
        (["..."], "no kind or check"),
        (["scn" + ".a" * 2000], "at most 32 fields"),
        (["scn.spec", "--schema"], "write a kind"),
        (["p99", "--schema"], "write a kind"),
    ],
)
def test_a_mistake_gets_advice(arguments: list[str], advice: str) -> None:
    with pytest.raises(CliError, match=advice):
        explain(*arguments)


def test_a_field_is_shown_with_its_own_fields_defaults_limits_and_rules() -> None:
    timeline = explain("Scenario.spec.timeline")
    assert "FIELD: spec.timeline <list of objects>" in timeline
    assert "Limits: at most 500 items" in timeline
    assert_mentions(timeline, "at <duration> -required-", "warm-up")
    assert "Default: always One of: always, onPass, never" in explain("scn.spec.cleanup")
    assert "needs a bound" in explain("scn.spec.expect")
    assert "NetworkPartition" in explain("scn.spec.timeline.fault").partition("KINDS:")[2]


def test_recursive_shows_all_levels_without_their_descriptions() -> None:
    tree = explain("NetworkFault.spec", "--recursive")
    assert "jitter <duration>" in tree
    assert "Packets arrive later" not in tree


def test_checks_and_anomalies_are_found_by_name() -> None:
    assert_mentions(explain("P99"), "Needs: during, atMost or atLeast", "relativeTo, endpoint")
    lost = explain("acknowledgedWritesLost")
    assert "CHECK: acknowledgedWritesKept" in lost
    assert "redis-power-failure" in lost
    assert "Anomaly: staleRead." in explain("checks")


def test_a_check_says_what_it_measures_and_against_which_bound() -> None:
    assert_mentions(explain("failover"), "new leader's", "atMost", "Fails if", "exceeds atMost")
    assert_mentions(explain("strictSerializable"), "write skew", "real time")
    for name, found in explain_checks().items():
        assert "<function" not in str(found.list_facts()), name
        if found.required_fields:
            assert all("`atMost`" in text or "`atLeast`" in text for text in found.describe_outcomes()), name


def test_without_a_name_the_kinds_are_listed() -> None:
    assert "Scenario scn Systems under load" in explain()


def test_the_schema_is_printed_as_json() -> None:
    assert "NetworkFaultSpec" in json.loads(explain("scn", "--schema"))["definitions"]


def test_paths_are_completed() -> None:
    assert complete("scen") == ["Scenario"]
    assert complete("scn.spec.timel") == ["scn.spec.timeline"]
    assert complete("scn.spec.timeline.fault.Pro") == ["scn.spec.timeline.fault.ProcessFault"]
    assert complete("staleRea") == ["staleRead"]
    assert complete("nothing.") == []


def test_explaining_a_field_imports_little() -> None:
    program = (
        "import sys; from faultlab_cli.main import app; "
        "app(['explain', 'Scenario.spec.timeline'], standalone_mode=False); "
        "assert not {'pydantic', 'faultlab_operator', 'httpx', 'kubernetes'} & sys.modules.keys()"
    )
    subprocess.run([sys.executable, "-c", program], check=True, capture_output=True)
