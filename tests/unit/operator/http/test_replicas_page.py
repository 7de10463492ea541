"""A store without a leader on the lab's page."""

import pytest

from faultlab.contract.group import GroupStatus
from faultlab.contract.web_ui import LogEnds
from faultlab_operator.http.web_ui.watcher import get_log_ends
from faultlab_operator.resources.group import LeaderlessGroup

from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.example_lab import PREFIX, serving_example


def test_the_counts_come_from_the_protocols_status() -> None:
    status = GroupStatus(system="s", member="m", cluster="c", shows={"keys": 5, "hints": "many", "other": 1})
    assert get_log_ends(status) == LogEnds(keys=5)


def test_there_is_no_column_for_the_leader() -> None:
    assert [column.name for column in LeaderlessGroup.columns][:2] == ["Ready", "Members"]


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
async def test_replicas_show_their_keys_lag_and_hints(chromium: Browser) -> None:
    counts = [
        {"keys": 1200},
        {"keys": 1200, "hints": 37},
        {"keys": 1200},
        {"keys": 48, "behind": 37},
        {"keys": 0},
    ]
    logs = {f"demo-{number}": count for number, count in enumerate(counts)}
    members = [{"name": name, "reachable": True, "ready": True, "role": "replica"} for name in logs]
    system = {"id": "Store/faultlab/demo", "kind": "Store", "namespace": "faultlab", "name": "demo"}
    async with serving_example() as lab:
        lab.changes = [
            {"type": "system", "atMs": lab.until_ms, **system, "ready": True, "members": members},
            {"type": "tick", "atMs": lab.until_ms, "logs": {system["id"]: logs}},
        ]
        await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/")
        await chromium.until("document.querySelectorAll('.member.behind').length === 1")
        texts = "[...document.querySelectorAll('.member %s')].map(each => each.textContent)"
        assert await chromium.run(texts % ".term") == ["1.2K", "1.2K", "1.2K", "48", "0"]
        assert (await chromium.run(texts % ".role"))[1:4] == ["37 to hand over", "replica", "37 behind"]
