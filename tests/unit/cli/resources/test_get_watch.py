"""`faultlab get -w` against a server that ends watches and forgets old versions."""

import io
import json
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from rich.console import Console

from faultlab_cli.cluster.kube import ApiError, Kube
from faultlab_cli.resources import objects, tables

Document = dict[str, Any]
PODS = "/api/v1/namespaces/shop/pods"
DISCOVERY = {
    "/api/v1": {"resources": [{"name": "pods", "kind": "Pod", "namespaced": True}]},
    "/apis": {"groups": []},
}
EXPIRED = {"type": "ERROR", "object": {"code": 410, "reason": "Expired", "message": "too old"}}


def row(name: str, phase: str, version: int) -> Document:
    return {"cells": [name, phase], "object": {"metadata": {"name": name, "resourceVersion": str(version)}}}


def table(version: int, *rows: Document) -> Document:
    columns = [{"name": "Name"}, {"name": "Phase"}]
    return {"metadata": {"resourceVersion": str(version)}, "columnDefinitions": columns, "rows": list(rows)}


def event(kind: str, changed: Document) -> Document:
    return {"type": kind, "object": {"columnDefinitions": None, "rows": [changed]}}


class Session:
    """One `get -w`, against a server that gives these lists and watches in turn, and then refuses."""

    def __init__(self, lists: list[Document], watches: list[list[Document] | int]) -> None:
        self._lists, self._watches = lists, watches
        self.steps: list[str] = []
        """The version of each watch, and each pause."""

    def run(self, monkeypatch: pytest.MonkeyPatch, *words: str, ends: str = "that is enough") -> list[str]:
        """Returns the printed rows."""
        clock = SimpleNamespace(sleep=lambda _seconds: self.steps.append("pause"))
        monkeypatch.setattr(tables, "time", clock)
        kube = Kube(httpx.Client(transport=httpx.MockTransport(self._answer), base_url="https://api"), "shop")
        out = io.StringIO()
        with pytest.raises(ApiError, match=ends):
            objects.get(kube, Console(file=out), words, namespace="shop", output="table", watch=True)
        return [" ".join(line.split()) for line in out.getvalue().splitlines()[1:]]

    def _answer(self, request: httpx.Request) -> httpx.Response:
        path, params = request.url.path, request.url.params
        if path in DISCOVERY:
            return httpx.Response(200, json=DISCOVERY[path])
        if params.get("watch"):
            self.steps.append(params["resourceVersion"])
            watch = self._watches.pop(0) if self._watches else 403
            if isinstance(watch, int):
                return httpx.Response(watch, json={"message": "that is enough"})
            return httpx.Response(200, text="".join(f"{json.dumps(event)}\n" for event in watch))
        listed = self._lists.pop(0) if path == PODS else self._lists[0]
        name = path.removeprefix(PODS)[1:] or params.get("fieldSelector", "").removeprefix("metadata.name=")
        rows = [row for row in listed["rows"] if name in ("", row["cells"][0])]
        if path != PODS and not rows:
            return httpx.Response(404, json={"reason": "NotFound", "message": f"pods {name} not found"})
        return httpx.Response(200, json={**listed, "rows": rows})


def test_one_object_is_watched_from_the_version_of_a_list_and_not_from_its_own(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    lists = [table(900, row("a", "Pending", 3), row("b", "Pending", 4))]
    session = Session(lists, [[event("MODIFIED", row("a", "Running", 901))]])
    assert session.run(monkeypatch, "pod", "a") == ["a Pending", "a Running"]
    assert session.steps == ["900", "pause", "901"]


def test_an_object_that_does_not_exist_is_not_watched(monkeypatch: pytest.MonkeyPatch) -> None:
    session = Session([table(7)], [])
    assert session.run(monkeypatch, "pod", "a", ends="not found") == session.steps == []


@pytest.mark.parametrize("expired", [410, [EXPIRED]], ids=["status", "event"])
def test_what_changed_while_the_watch_had_expired_is_printed_once(
    monkeypatch: pytest.MonkeyPatch, expired: list[Document] | int
) -> None:
    same, gone, deleted = row("same", "Running", 1), row("gone", "Running", 2), row("deleted", "Failed", 3)
    seen = row("seen", "Running", 9)
    after = table(50, same, seen, row("changed", "Running", 20), row("new", "Pending", 30))
    lists = [table(7, same, gone, deleted, row("changed", "Pending", 4)), after, after]
    session = Session(lists, [[event("DELETED", deleted), event("ADDED", seen)], expired, expired])
    printed = session.run(monkeypatch, "pods")[4:]
    assert printed == ["deleted Failed", "seen Running", "gone Running", "changed Running", "new Pending"]
    assert session.steps == ["7", "pause", "9", "pause", "50", "pause", "50"]


@pytest.mark.parametrize("rows", [None, [row("", "", 80)]], ids=["an object", "a table"])
def test_a_bookmark_moves_the_version_on_and_is_not_printed(
    monkeypatch: pytest.MonkeyPatch, rows: list[Document] | None
) -> None:
    bookmark = {"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "80"}, "rows": rows}}
    session = Session([table(7, row("a", "Running", 3))], [[bookmark], []])
    assert session.run(monkeypatch, "pods") == ["a Running"]
    assert session.steps == ["7", "pause", "80", "pause", "80"]
