"""The advice of the library's scenarios is true: each alternative prevents and shows what it says."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab_cli.alternatives.variants import RunRequest, build_alternatives
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_operator.judge.check_registry import find_check_for_anomaly

from tests.e2e.lab import Lab
from tests.e2e.proof import ALSO_ON_KIND, RUN_TIMEOUT_S, passes

pytestmark = [pytest.mark.e2e, pytest.mark.soak, pytest.mark.timeout(RUN_TIMEOUT_S + 60)]
ALTERNATIVES = [
    pytest.param(
        name,
        index,
        id=f"{name}-{index + 1}",
        marks=[pytest.mark.also_on_kind] if name in ALSO_ON_KIND else [],
    )
    for name in SCENARIOS.list_names()
    if "alternatives:" in SCENARIOS.read_text(name)
    for index in range(len(yaml.safe_load(SCENARIOS.read_text(name))["spec"]["alternatives"]))
]


def _violations(verdict: dict[str, Any], anomaly: str) -> list[bool]:
    """Returns, for each record of the anomaly's check, whether the check was violated."""
    records = [check for check in verdict["checks"] if check["check"] == find_check_for_anomaly(anomaly)]
    assert records, f"nothing looked for {anomaly}"
    return [record["damage"] is not None for record in records]


@pytest.mark.parametrize(("name", "index"), ALTERNATIVES)
def test_an_alternative_keeps_its_promise(world_lab: Lab, tmp_path: Path, name: str, index: int) -> None:
    request = RunRequest(Path(name))
    (scenario,) = request.load()
    document = build_alternatives(scenario, request)[index].document
    file = tmp_path / f"{document['metadata']['name']}.yaml"
    file.write_text(yaml.safe_dump(document))

    verdict = passes(world_lab, file, tmp_path)

    promise = scenario["spec"]["alternatives"][index]
    assert [anomaly for anomaly in promise.get("prevents", ()) if any(_violations(verdict, anomaly))] == []
    assert [anomaly for anomaly in promise.get("shows", ()) if not any(_violations(verdict, anomaly))] == []
