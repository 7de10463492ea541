"""The picture of a stored lock comparison agrees with its history and with the guard's events."""

from pathlib import Path

import pytest

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.locks import GuardEvidence, LeaseExpiry
from faultlab.contract.locks import KILLED
from faultlab.contract.web_ui import Holds, Mark
from faultlab.contract.web_ui.locks import TenureSpan
from faultlab.history.events import Event
from faultlab.history.reading import read_events
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.runs.reading import read_run_events
from faultlab_operator.runs.record import HISTORY_FILE, REPORT_FILE
from faultlab_operator.systems.locks.timeline import build_timeline

from tests.support.sentences import assert_mentions
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.judge.test_rewording import unpack

LATE_WRITES = """Object.fromEntries([...document.querySelectorAll('#picture [data-lock]')].map(lock => {
  const find = (selector) => lock.querySelector(selector).getBoundingClientRect();
  const lease = lock.querySelector('.unaware').previousSibling;
  const {left, right} = lease.getBoundingClientRect();
  const leasesUntilWrite = (find('.write').left - left) / (right - left);
  return [lock.dataset.lock, [lease.title, lock.querySelector('.notes').innerText, leasesUntilWrite]];
}))"""
SPILLING_LABELS = """[...document.querySelectorAll('#picture .box > span')].filter(label =>
  label.checkVisibility() && label.scrollWidth > label.parentElement.clientWidth + 1
).map(label => label.innerText)"""
CROSSED_LABELS = """[...document.querySelectorAll('#picture .box > span')].filter(label => {
  const text = new Range();
  text.selectNodeContents(label);
  const {left, right, top, bottom} = text.getBoundingClientRect();
  return [...document.querySelectorAll('#picture .write')].map(arrow => arrow.getBoundingClientRect())
    .some(arrow => left < arrow.right && arrow.left < right && top < arrow.bottom && arrow.top < bottom - 3);
}).map(label => label.innerText)"""


@pytest.mark.slow
def test_the_timeline_has_every_acquisition_and_the_leases_that_the_guard_saw_end(tmp_path: Path) -> None:
    unpack("LockComparison", tmp_path)
    changes = build_replay(tmp_path).changes
    (timeline,) = (change.timeline for change in changes if isinstance(change, Holds) and change.timeline)
    history = read_events(tmp_path / HISTORY_FILE)
    assert sum(span.count for span in timeline.tenures) == sum(
        (event.f, event.type) == ("acquire", "ok") for event in history
    )
    guards_ends_ms = {
        evidence.late_write.lock: (parse_unix_ms(event.wall_time) or 0) + (evidence.lease_left_ms or 0)
        for event, evidence in with_facts(read_run_events(tmp_path), GuardEvidence)
        if evidence.late_write
    }
    drawn_ends_ms = {span.lock: span.until_ms for span in timeline.tenures if span.expired}
    assert drawn_ends_ms == pytest.approx(guards_ends_ms, abs=50)
    assert sorted(outage.lock for outage in timeline.outages) == ["etcd", "redis"]


@pytest.mark.parametrize("comes_back", [False, True])
def test_a_killed_holders_tenure_ends_when_the_guard_saw_its_lease_run_out(comes_back: bool) -> None:
    history = [
        Event(0, "invoke", "acquire", "etcd", None, 0, member="holder"),
        Event(0, "ok", "acquire", "etcd", ["holder/0-1", 7], 10**9, member="holder"),
    ]
    if comes_back:
        history.append(Event(0, "invoke", "release", "etcd", ["holder/0-1", 7], 10**9, member="holder"))
        history.append(Event(0, "ok", "release", "etcd", ["holder/0-1", 7], 10**9, error=KILLED))
    mark = Mark(8010, "LeaseExpired", "", facts=LeaseExpiry("etcd", "holder/0-1", 10).as_json())
    assert build_timeline([mark], history, 5000).tenures == (
        TenureSpan("etcd", "holder", 6000, 8000, 7, expired=True),
    )


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
async def test_the_report_draws_each_late_write_on_a_screen_a_phone_and_paper(
    chromium: Browser, tmp_path: Path
) -> None:
    unpack("LockComparison", tmp_path)
    judge_directory(tmp_path)
    await chromium.open((tmp_path / REPORT_FILE).as_uri())
    await chromium.until("!!document.querySelector('#picture .write')")
    for width, media in ((1440, "screen"), (390, "screen"), (720, "print")):
        size = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
        await chromium.send("Emulation.setDeviceMetricsOverride", **size)
        await chromium.send("Emulation.setEmulatedMedia", media=media)
        drawn = await chromium.run(LATE_WRITES)
        assert_mentions(" ".join(drawn["redis"][:2]), "no token", "3.0 s", "paused", "accepted")
        assert_mentions(" ".join(drawn["etcd"][:2]), "token 37", "3.3 s", "paused", "refused")
        # The holders got leases of 3 s at 10.5 s and 10.8 s, and both writes arrived at 19.1 s.
        assert [drawn["redis"][2], drawn["etcd"][2]] == pytest.approx([8.6 / 3, 8.3 / 3], abs=0.1)
        assert await chromium.run(SPILLING_LABELS) + await chromium.run(CROSSED_LABELS) == []
    assert chromium.complaints == []
