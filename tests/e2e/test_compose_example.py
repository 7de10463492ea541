"""The manual's command finds the bug in `examples/compose`, and nothing in the repaired version.

`FAULTLAB_FIND_MINUTES` sets the budget for the repaired version.
"""

import json
import os
import shutil
import signal
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.lab import ROOT, Lab
from tests.e2e.reader import Reader
from tests.support.kernel import skip_without_shaping
from tests.support.polling import wait_until

MINUTES = int(os.environ.get("FAULTLAB_FIND_MINUTES", "10"))


def search(reader: Reader, folder: Path, minutes: int, *, exits: int) -> tuple[str, dict[str, Any]]:
    """Returns the output and the results of a search."""
    options = {"--allow-writes": f"--allow-writes --budget {minutes}m --no-require-complete --out {folder}"}
    output = reader.type("faultlab find compose.yaml --allow-writes", instead=options, exits=exits)
    print(output)
    wait_until(lambda: not reader.lab.object("namespaces", "compose-orders"), "the copy is removed", 60)
    return output, json.loads((folder / "find.json").read_text())


@pytest.mark.e2e
@pytest.mark.extended
@pytest.mark.timeout(900)
def test_an_interrupted_search_keeps_its_finding_and_removes_the_copy(world_lab: Lab, tmp_path: Path) -> None:
    skip_without_shaping()
    file = ROOT / "examples" / "compose" / "compose.yaml"
    options = ("--allow-writes", "-n", "t-compose", "--out", str(tmp_path))

    def has_lost_data() -> bool:
        assert process.poll() is None, process.communicate()[0]
        stored = tmp_path / "find.json"
        return stored.exists() and "not confirmed (audit" in stored.read_text()

    with world_lab.begin("find", str(file), *options) as process:
        try:
            wait_until(has_lost_data, "a run has lost data", 700)
        finally:
            process.send_signal(signal.SIGTERM)
        output = process.communicate(timeout=120)[0]
    assert process.returncode == 1, output
    assert json.loads((tmp_path / "find.json").read_text())["findings"][0]["check"] == "audit"
    assert "example-password" not in (tmp_path / "compose-manifests.yaml").read_text()
    wait_until(lambda: not world_lab.object("namespaces", "t-compose"), "the copy is removed", 60)


@pytest.mark.e2e
@pytest.mark.soak
@pytest.mark.also_on_kind
@pytest.mark.usefixtures("enforced_policies")
@pytest.mark.timeout(60 * MINUTES + 1500)
def test_one_command_finds_the_lost_orders_until_they_are_repaired(world_lab: Lab, tmp_path: Path) -> None:
    reader = Reader(world_lab, tmp_path)
    # The world is running already, and looks for added folders in its own configuration.
    reader.environment = world_lab.environment | {"PATH": reader.environment["PATH"]}
    reader.enter(shutil.copytree(ROOT / "examples" / "compose", tmp_path / "orders"))
    manifests = reader.type("faultlab convert compose compose.yaml")
    assert manifests.count("kind: Deployment") == 3
    assert "example-password" not in manifests

    output, results = search(reader, tmp_path / "broken", 3, exits=1)
    assert {finding["check"] for finding in results["findings"]} == {"audit"}
    for file in (tmp_path / "broken").rglob("*"):
        assert file.is_dir() or b"example-password" not in file.read_bytes(), file
    reproducer = output.partition("Repeat it:")[2].splitlines()[0]
    assert "acknowledged" in reader.shell(reproducer, exits=1)

    reader.environment["REPAIRED"] = "1"
    _, repaired = search(reader, tmp_path / "repaired", MINUTES, exits=0)
    survived = [cell["title"] for cell in repaired["experiments"] if cell["outcome"] == "survived"]
    assert results["findings"][0]["title"] in survived
