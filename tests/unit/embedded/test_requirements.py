"""A load's requirements are installed outside the world, and found inside it."""

import zipfile
from pathlib import Path

import pytest

from faultlab.contract.locustfile import variables
from faultlab.load.service import packages
from faultlab.load.service.errors import LocustfileError
from faultlab_cli.world.lab_manifests import INSTALLER
from faultlab_embedded.images import requirements
from faultlab_embedded.images.cache import Cache
from faultlab_embedded.images.errors import ImageError


def write_wheel(folder: Path) -> dict[str, str]:
    """Writes the package `lab-driver`, and returns the variables with which pip finds only that."""
    folder.mkdir()
    with zipfile.ZipFile(folder / "lab_driver-1.0-py3-none-any.whl", "w") as wheel:
        wheel.writestr("lab_driver.py", "VERSION = 1\n")
        wheel.writestr(
            "lab_driver-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: lab-driver\nVersion: 1.0\n"
        )
        wheel.writestr("lab_driver-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr("lab_driver-1.0.dist-info/RECORD", "")
    return {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(folder)}


def _wanted(names: list[str], env: dict[str, str], index_url: str | None = None, **own: str):
    request = variables.encode_requirements_request(names, index_url, env)
    return requirements.parse_package_request(INSTALLER, {variables.REQUIREMENTS_VARIABLE: request, **own})


@pytest.mark.slow
def test_what_the_node_installs_once_the_load_finds_without_pip(tmp_path, monkeypatch):
    wanted, steps = _wanted(["lab-driver==1.0"], write_wheel(tmp_path / "wheels")), []
    for _ in range(2):
        folder = requirements.install(Cache(tmp_path / "cache"), wanted, lambda step, *_: steps.append(step))
    assert steps == ["pip install"]
    monkeypatch.setenv(requirements.INSTALLED, str(folder))
    monkeypatch.setattr(packages, "_install", lambda *_: "the package index cannot be reached")
    (site,) = packages.install_missing(["lab-driver==1.0"], None, tmp_path, "client")
    assert (Path(site) / "lab_driver.py").exists()


@pytest.mark.slow
def test_the_load_reports_why_the_node_could_not_install(tmp_path, monkeypatch):
    wanted = _wanted(["lab-driver==2.0"], write_wheel(tmp_path / "wheels"))
    with pytest.raises(ImageError) as refusal:
        requirements.install(Cache(tmp_path / "cache"), wanted, lambda *_: None)
    assert Cache(tmp_path / "cache").list_folder_entries() == []
    monkeypatch.setenv(requirements.NOT_INSTALLED, str(refusal.value))
    monkeypatch.setattr(packages, "_install", lambda *_: "the package index cannot be reached")
    with pytest.raises(LocustfileError, match=r"client\.requirements: .*from versions: 1\.0"):
        packages.install_missing(["lab-driver==2.0"], None, tmp_path, "client")


def test_an_index_from_a_secret_wins_and_other_variables_stay_behind():
    wanted = _wanted(["a"], {"TOKEN": "x"}, "https://public.test", PIP_INDEX_URL="https://own.test", KEY="y")
    assert wanted.variables == {"PIP_INDEX_URL": "https://own.test"}


@pytest.mark.parametrize("request_text", ["", "[]", '{"requirements": 1, "variables": {}}'])
def test_a_request_that_is_not_well_formed_asks_for_nothing(request_text):
    assert requirements.parse_package_request(INSTALLER, {requirements.REQUEST: request_text}) is None
