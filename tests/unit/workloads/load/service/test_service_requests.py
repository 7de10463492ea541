"""The pure parts of a load on a service: its settings, and the order and processes of its history."""

import random
import sys
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.load import Arrival, LoadConfig, Locustfile, Mix
from faultlab.contract.member import PeerAddress
from faultlab.history.events import Event
from faultlab.history.operations import pair_events
from faultlab.load.collection import merge_history
from faultlab.load.main import find_config_problem
from faultlab.load.recorder import history_path, late_path
from faultlab.load.service.errors import LocustfileError, UserCode
from faultlab.load.service.outcomes import classify_failure
from faultlab.load.service.own_file import import_globals
from faultlab.load.service.recorder import Lane, RequestRecorder
from faultlab.load.service.settings import build_host

from tests.support.sentences import Mentioning

MS = 1_000_000


def config(**settings: Any) -> LoadConfig:
    return LoadConfig("demo", (PeerAddress("shop", "shop", 80),), **{"speaks": "http", **settings})


def test_the_host_is_the_service() -> None:
    assert build_host(config()) == "http://shop:80"
    assert build_host(config(ca_file="/ca.crt")) == "https://shop:80"
    assert build_host(config(speaks="tcp")) == "shop:80"


@pytest.mark.parametrize(
    ("settings", "says"),
    [
        ({"mix": Mix(cas=5), "roam": True}, "mix, roam: only for stores"),
        ({"speaks": "redis", "locustfile": Locustfile("f")}, "http or tcp"),
        ({"arrival": Arrival("constantRate", 5), "locustfile": Locustfile("f")}, "sets its own pace"),
    ],
)
def test_settings_that_make_no_sense_are_refused(settings: dict[str, Any], says: str) -> None:
    assert says in (find_config_problem(config(**settings)) or "")


def test_an_error_is_reported_with_its_innermost_line_in_the_users_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "own_visits.py").write_text("import own_prices\n")
    (tmp_path / "own_prices.py").write_text("import json\n\njson.loads('')\n")
    with pytest.raises(LocustfileError, match=r"^own_prices\.py, line 3: JSONDecodeError"):
        import_globals(UserCode(tmp_path / "own_visits.py", tmp_path), "")


def test_a_file_with_the_name_of_a_loaded_module_does_not_replace_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    package = sys.modules["faultlab"]
    monkeypatch.syspath_prepend(tmp_path)
    for name in ("faultlab", "locustfile"):  # So that both are restored.
        monkeypatch.setitem(sys.modules, name, package)
    (tmp_path / "faultlab.py").write_text("USERS = 3\n")
    assert import_globals(UserCode(tmp_path / "faultlab.py", tmp_path), "")["USERS"] == 3
    assert sys.modules["faultlab"] is package


def test_overlapping_and_slow_requests_make_a_well_formed_history_in_order(tmp_path: Path) -> None:
    chance, now_ns, folder = random.Random(1), 0, str(tmp_path)
    paths = history_path(folder, 0), late_path(folder, 0)
    recorder = RequestRecorder(paths, service="shop", worker=0, start_ns=0, clock=lambda: now_ns)
    users: list[list[Lane]] = [[], [], []]
    made = []
    for number in range(2000):
        now_ns += chance.randint(1, 10 * MS)
        begin_ns = max(now_ns - chance.choice((MS, MS, 20 * MS, 3000 * MS)), 0)
        outcome: Any = chance.choice(("ok", "ok", "fail", "info"))
        recorder.ended.append(
            (chance.choice(users), "GET", number, begin_ns, now_ns, None, outcome, 200, None, None, None)
        )
        made.append((f"GET {number}", begin_ns, now_ns, outcome))
        if number % 50 == 0:
            recorder.flush()
    recorder.close()
    assert paths[1].stat().st_size > 0, "some were late"
    events = msgspec.json.Decoder(Event).decode_lines(b"".join(merge_history(config(data_dir=folder), ())))
    assert [event.time for event in events] == sorted(event.time for event in events)
    operations = pair_events(events)
    assert {
        (operation.key, operation.start, operation.completed, operation.outcome) for operation in operations
    } == set(made)
    assert len(
        {operation.process if operation.session is None else operation.session for operation in operations}
    ) == len(users)


def test_a_clients_own_cache_miss_is_not_named_as_the_cause() -> None:
    cut = EOFError("the body ended early")
    cut.__context__ = AttributeError("'FastResponse' object has no attribute '_cached_content'")
    assert classify_failure(cut, 200) == ("info", Mentioning("connection: EOFError", "ended early"))
