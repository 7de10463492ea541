"""A stored history has no secret of a pod, and still says what happened."""

import json
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.users import USER_STOPPED
from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.masker import PLACEHOLDER
from faultlab.masking.runs import RunMasker

from tests.support.markers import markers_in


def make_masker(*passwords: str, endpoints: tuple[str, ...] = ()) -> RunMasker:
    env = [{"name": "DB_PASSWORD", "value": password} for password in passwords]
    pod = {"metadata": {"name": "orders-1"}, "spec": {"containers": [{"env": env}]}}
    return RunMasker(ManifestSecrets({}), [pod], endpoints=endpoints)


def store(masker: RunMasker, folder: Path, events: list[dict[str, Any]]) -> list[dict[str, Any]]:
    (folder / "raw").write_text("".join(json.dumps(event) + "\n" for event in events))
    masker.store_history(folder / "raw", folder / "history")
    assert [file.name for file in folder.iterdir()] == ["history"]
    return [json.loads(line) for line in (folder / "history").read_text().splitlines()]


@pytest.mark.parametrize(
    "event",
    [
        {"error": 'rejected: {"seen": "Mk7Server"}'},
        {"error": "map[password:Mk7Unknown]"},
        {"error": "rejected: " + "x " * 96 + "Mk7Serve"},
        {"key": "GET /Mk7Server"},
        {"value": {"audits": [{"message": "saw Mk7Server"}]}},
    ],
    ids=["repeated", "named", "cut", "key", "audit"],
)
def test_no_text_of_an_event_keeps_a_secret(tmp_path: Path, event: dict[str, Any]) -> None:
    harmless = {"type": "ok", "key": "k1", "value": 1}
    first, masked = store(make_masker("Mk7Server"), tmp_path, [harmless, event])
    assert first == harmless
    assert PLACEHOLDER in str(masked)
    assert not markers_in(str(masked))


def test_keys_and_values_are_equal_after_masking_only_if_they_were_before(tmp_path: Path) -> None:
    passwords = [f"Mk7Secret{letter}" for letter in "ABCDEFGHIJKL"]
    texts = [*passwords, f"{passwords[0]}2", PLACEHOLDER, f"{PLACEHOLDER}~2", "token=a", "token=b"]
    events = store(make_masker(*passwords), tmp_path, [{"key": text, "value": [text]} for text in texts * 2])
    assert not markers_in(str(events))
    assert len({event["key"] for event in events}) == len(texts)
    assert events[: len(texts)] == events[len(texts) :]
    assert all(event["value"] == [event["key"]] for event in events)


def test_a_password_does_not_change_the_words_that_the_judge_reads(tmp_path: Path) -> None:
    masker = make_masker(
        "invoke", "append", "timeout", "stopped", "orders", "basket", endpoints=("GET /basket",)
    )
    events: list[dict[str, Any]] = [
        {"type": "invoke", "f": "append", "value": [["append", 1, 2]]},
        {"key": "GET /orders", "error": "timeout: no answer"},
        {"key": "GET /basket", "error": USER_STOPPED},
    ]
    assert store(masker, tmp_path, events) == events


def test_a_torn_line_is_masked_too(tmp_path: Path) -> None:
    (tmp_path / "raw").write_bytes(b'{"key": "a"}\n{"error": "\xff Mk7Server')
    make_masker("Mk7Server").store_history(tmp_path / "raw", tmp_path / "history")
    assert (tmp_path / "history").read_text() == f'{{"key": "a"}}\n{{"error": "\ufffd {PLACEHOLDER}'


def test_a_secrets_values_are_masked_in_a_history_except_for_a_word_that_names_an_endpoint():
    masker = RunMasker(ManifestSecrets({}), values=["orders", "Mk7Mailer"])
    assert masker.mask_data("GET /orders/Mk7Mailer") == "GET /orders/__MASKED__1__"
    assert masker.mask_message("rejected: got Mk7Mailer") == "rejected: got __MASKED__"
