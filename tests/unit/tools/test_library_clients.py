"""The library's scenarios carry the clients of examples/clients, which are their only source."""

import runpy
from pathlib import Path

import pytest
import yaml

from faultlab_cli.bundled.library import SCENARIOS

from tests.support import ROOT
from tests.support.yaml_files import read_all_yaml

with_current_clients = runpy.run_path(str(ROOT / "tools" / "library_clients.py"))["with_current_clients"]


@pytest.mark.parametrize("earlier", ["", "      old = 1\n\n\n      older = 2\n"])
def test_a_copy_is_replaced_and_the_rest_of_the_manifest_stays(tmp_path: Path, earlier: str) -> None:
    source = tmp_path / "client.py"
    source.write_text('class Client:\n\n    pattern = r"\\1"\n')
    after = "  # A comment.\n  users: 3\n"
    written = with_current_clients(f"load:\n  client:\n    inline: |  # a copy of {source}\n{earlier}{after}")
    assert yaml.safe_load(written) == {"load": {"client": {"inline": source.read_text()}, "users": 3}}
    assert written.endswith(after)


def test_each_client_of_the_library_is_an_example_and_has_pinned_packages() -> None:
    examples = [file.read_text() for file in (ROOT / "examples" / "clients").glob("*.py")]
    for name in SCENARIOS.list_names():
        if "speaks: client" not in SCENARIOS.read_text(name):
            continue
        for scenario in read_all_yaml(SCENARIOS.folder / f"{name}.yaml"):
            client = scenario["spec"]["load"]["client"]
            assert client["inline"] in examples, f"{name}: run `make generate`"
            assert all("==" in requirement for requirement in client["requirements"]), name
