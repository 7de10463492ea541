"""What of a LockComparison can be changed, and what an unchanged manifest does, asked of every API server."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.support import ROOT
from tests.support.sentences import assert_mentions

BACKENDS = [{"type": "redlock", "servers": 5}, {"type": "etcd"}]
STORED_BY_0_5_0 = [backend | {"persistence": "none", "restarts": "atOnce"} for backend in BACKENDS]
CLIENT_EDITS = [
    {"lease": "5s"},
    {"clients": 2},
    {"steps": {"clients": [1, 2]}},
    {"workPerHold": "1s"},
    {"rest": "1s"},
    {"holder": {"extend": False}},
]
SERVER_EDITS = [
    {"backends": BACKENDS[:1]},
    {"backends": [{"type": "redlock", "servers": 3}, {"type": "etcd"}]},
    {"backends": [BACKENDS[0] | {"persistence": "always"}, {"type": "etcd"}]},
]


def edit(api: Any, spec: dict[str, Any], change: dict[str, Any]) -> Any:
    manifest = {"apiVersion": "faultlab.dev/v1alpha1", "kind": "LockComparison", "metadata": {"name": "edit"}}
    made = api.create(manifest | {"spec": spec})
    assert made.accepted, made.message
    try:
        return api.update(made.obj | {"spec": spec | change})
    finally:
        api.delete("LockComparison", "edit")


@pytest.mark.parametrize("change", CLIENT_EDITS, ids=str)
def test_only_clients_without_a_history_can_be_edited(api: Any, change: dict[str, Any]) -> None:
    assert edit(api, {"backends": BACKENDS, "record": False}, change).accepted
    refusal = edit(api, {"backends": BACKENDS}, change)
    assert not refusal.accepted
    assert_mentions(refusal.message, "record: false")


@pytest.mark.parametrize("change", [*SERVER_EDITS, {"record": True}], ids=str)
def test_the_servers_and_the_recording_stay_as_they_are(api: Any, change: dict[str, Any]) -> None:
    refusal = edit(api, {"backends": BACKENDS, "record": False}, change)
    assert not refusal.accepted
    assert_mentions(refusal.message, "backends", "record")


@pytest.mark.parametrize("record", [True, False])
def test_a_manifest_can_be_applied_again_after_an_upgrade(api: Any, record: bool) -> None:
    answer = edit(api, {"backends": STORED_BY_0_5_0, "record": record}, {"backends": BACKENDS})
    assert answer.accepted, answer.message


def test_a_lock_class_can_be_edited_like_the_clients_but_not_renamed(api: Any) -> None:
    def build_backends(name: str, inline: str) -> dict[str, Any]:
        return {"backends": [*BACKENDS, {"type": "redis", "lockClass": {"name": name, "inline": inline}}]}

    spec = build_backends("mine", "old")
    assert edit(api, spec, spec).accepted
    assert not edit(api, spec, build_backends("mine", "new")).accepted
    assert edit(api, spec | {"record": False}, build_backends("mine", "new")).accepted
    assert not edit(api, spec | {"record": False}, build_backends("other", "old")).accepted


def find_changed_lists(written: Any, stored: Any) -> Iterator[Any]:
    if isinstance(written, dict):
        for name, value in written.items():
            yield from find_changed_lists(value, stored[name])
    elif isinstance(written, list) and written != stored:
        yield stored


@pytest.mark.slow
@pytest.mark.parametrize(
    "path",
    sorted([*ROOT.glob("examples/*.yaml"), *ROOT.glob("chaos/faults/*.yaml")]),
    ids=lambda path: path.stem,
)
def test_the_api_server_stores_the_lists_of_an_example_as_they_are_written(api: Any, path: Path) -> None:
    """kubectl replaces a list as a whole, so a default in one of its items makes each apply a change."""
    for manifest in yaml.safe_load_all(path.read_text()):
        made = api.create(manifest)
        assert made.accepted, made.message
        api.delete(manifest["kind"], manifest["metadata"]["name"])
        assert list(find_changed_lists(manifest["spec"], made.obj["spec"])) == []
