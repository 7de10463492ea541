"""The locks against the ranges of pyproject.toml."""

import re
import tomllib
from importlib import metadata
from typing import Any

import pytest
from packaging.markers import default_environment
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.support import ROOT

PROJECT: dict[str, Any] = tomllib.loads((ROOT / "pyproject.toml").read_text())
EXTRAS = ("node", "load", "locks", "agent", "operator")
PINNED = re.compile(
    r"^(?P<name>[A-Za-z0-9._-]+)(?:\[(?P<extras>[^]]+)\])?==(?P<version>[^ ;\\]+)"
    r"(?: ; (?P<marker>[^\\]+?))? \\$",
    re.M,
)


def pins(lock: str) -> dict[str, str]:
    found = PINNED.finditer((ROOT / lock).read_text())
    return {canonicalize_name(pin["name"]): pin["version"] for pin in found}


def wanted() -> list[tuple[str, Requirement]]:
    extras = PROJECT["project"]["optional-dependencies"]
    image = dict.fromkeys(line for extra in EXTRAS for line in extras[extra])
    build = PROJECT["build-system"]["requires"]
    return [("requirements.lock", Requirement(line)) for line in image] + [
        ("requirements-build.lock", Requirement(line)) for line in build
    ]


@pytest.mark.parametrize(("lock", "requirement"), wanted(), ids=str)
def test_each_dependency_is_locked_within_its_range(lock: str, requirement: Requirement) -> None:
    version = pins(lock).get(canonicalize_name(requirement.name))
    assert version, f"{requirement.name} is not in {lock}: make lock"
    assert requirement.specifier.contains(version), f"{version} is outside {requirement}: make lock"


@pytest.mark.parametrize("lock", ["requirements.lock", "requirements-build.lock"])
def test_each_pin_has_hashes_of_more_than_this_machines_file(lock: str) -> None:
    """A source archive and a wheel at least, so that another processor finds its file too."""
    blocks = re.split(r"^(?=[A-Za-z0-9])", (ROOT / lock).read_text(), flags=re.M)
    hashes = {block.split("==")[0]: block.count("--hash=sha256:") for block in blocks if "==" in block}
    assert hashes
    assert len(hashes) == len(pins(lock)), "a pin that this test cannot read"
    compiled = {"msgspec", "aiohttp", "gevent", "greenlet", "uvloop", "hiredis", "pydantic-core", "pyzmq"}
    assert not [name for name, count in hashes.items() if count < 1]
    assert not [name for name in compiled & hashes.keys() if hashes[name] < 10]


def test_the_lock_names_the_extras_that_its_packages_ask_for() -> None:
    """Else pip takes `name[extra]` for something that is not pinned, once there is a newer one."""
    found = PINNED.finditer((ROOT / "requirements.lock").read_text())
    named = {canonicalize_name(pin["name"]): set((pin["extras"] or "").split(",")) for pin in found}
    missing = []
    for package in named:
        try:
            asked = [Requirement(text) for text in metadata.requires(package) or ()]
        except metadata.PackageNotFoundError:
            continue  # of another platform
        for dependency in asked:
            if dependency.extras and (not dependency.marker or dependency.marker.evaluate({"extra": ""})):
                missing += (
                    [f"{package}: {dependency}"]
                    if dependency.extras - named[canonicalize_name(dependency.name)]
                    else []
                )
    assert not missing, "make lock"


@pytest.mark.parametrize("lock", ["requirements.lock", "requirements-build.lock"])
def test_a_checkout_installs_the_versions_of_the_image(lock: str) -> None:
    lines = (ROOT / "requirements-dev.lock").read_text().splitlines()
    in_checkout = {tuple(line.split()[0].split("==")) for line in lines if not line.startswith("#")}
    in_image = pins(lock)
    shared = {(name, version) for name, version in in_checkout if name in in_image}
    assert shared
    assert shared <= set(in_image.items()), "make lock"


@pytest.mark.parametrize("lock", ["requirements.lock", "requirements-build.lock", "requirements-dev.lock"])
def test_a_lock_names_no_index(lock: str) -> None:
    assert not re.search(r"^\s*-(-index|-extra|-find|i )|://", (ROOT / lock).read_text(), re.M)


@pytest.mark.slow
def test_the_package_alone_brings_what_its_parts_need() -> None:
    """Each extra is whole by itself, so what both name must have one range."""
    extras = PROJECT["project"]["optional-dependencies"]
    in_extras = {Requirement(line) for extra in (*EXTRAS, "embedded", "cli") for line in extras[extra]}
    plain = {
        requirement.name: requirement.specifier
        for requirement in map(Requirement, PROJECT["project"]["dependencies"])
        if "darwin" not in str(requirement.marker)
    }
    assert {requirement.name: requirement.specifier for requirement in in_extras} == {
        name: specifier for name, specifier in plain.items() if name != "greenlet"
    }


def test_what_the_image_does_without_is_not_locked() -> None:
    """The command line, the embedded world and the developers' tools stay out."""
    environment = default_environment()
    extras = PROJECT["project"]["optional-dependencies"]
    others = [Requirement(line) for extra in ("embedded", "cli", "dev") for line in extras[extra]]
    own = {requirement.name for _, requirement in wanted()}
    # What kopf, kubernetes and locust bring along themselves.
    brought = {"greenlet", "jsonpatch", "jsonpointer", "multidict", "pytest", "websocket-client"}
    extra = {
        canonicalize_name(requirement.name)
        for requirement in others
        if requirement.name not in own | brought | {"faultlab"}
        and (not requirement.marker or requirement.marker.evaluate(environment))
    }
    assert not extra & pins("requirements.lock").keys()
