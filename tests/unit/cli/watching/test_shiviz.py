"""The export meets the rules by which ShiViz reads a file, and keeps the order of events."""

import json
import random
import re
from itertools import permutations
from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab.contract.clocks import Stamp
from faultlab.contract.web_ui import Mark
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.watching.shiviz import format_shiviz_log

from tests.support.executions import execute

Clock = dict[str, int]


def opened(text: str) -> list[tuple[str, str, Clock]]:
    """Returns message, host and clock of each event; fails where ShiViz would refuse the file."""
    pattern, delimiter, log = text.split("\n", 2)
    assert not delimiter
    pattern = pattern.replace("(?<", "(?P<")
    found = [(m["event"], m["host"], json.loads(m["clock"])) for m in re.finditer(pattern, log.strip(), re.M)]
    assert 2 * len(found) == len(log.splitlines())
    clocks = {(host, clock[host]): clock for _, host, clock in found}
    assert len(clocks) == len(found)
    for (host, own), clock in clocks.items():
        # It follows its host's previous event and the latest that it knows of each other host.
        parents = [clocks[other, count] for other, count in clock.items() if other != host]
        parents += [clocks[host, own - 1]] if own != 1 else []
        assert all(parent.get(host, 0) < own for parent in parents)
        hosts = {name for parent in parents for name in parent}
        assert clock == {name: max(parent.get(name, 0) for parent in parents) for name in hosts} | {host: own}
    return found


@pytest.mark.parametrize("seed", range(10))
def test_any_selection_of_events_opens_and_keeps_its_order(seed: int) -> None:
    stamps, pasts = execute(seed)
    marks = [Mark(0, "Step", str(n), clocks=stamp) for n, stamp in enumerate(stamps)]
    chosen = random.Random(seed).sample(marks, len(marks) // 2)
    found = opened(format_shiviz_log([*chosen, chosen[0], Mark(0, "Healed", "without clocks")]))
    assert sorted(message for message, _, _ in found) == sorted(mark.message for mark in chosen)
    for (a, _, first), (b, _, second) in permutations(found, 2):
        assert all(count <= second.get(host, 0) for host, count in first.items()) == (int(a) in pasts[int(b)])


def test_hosts_stay_apart_and_no_message_passes_for_a_clock() -> None:
    hosts = [("m@2", "a"), ("m@1", "a"), ("m@3", "b")]
    marks = [
        Mark(0, "Step", 'm {"m": 7}\nm {}', of=f"Store/{namespace}/demo", clocks=Stamp(host, 5, {host: 5}))
        for host, namespace in hosts
    ]
    assert [host for _, host, _ in opened(format_shiviz_log(marks))] == ["a_m", "a_m-life2", "b_m"]


def test_without_clocks_it_says_how_to_get_them() -> None:
    with pytest.raises(CliError, match="logicalClocks: true"):
        format_shiviz_log([Mark(0, "Started", "m starts")])


def test_the_command_exports_a_finished_run(tmp_path: Path) -> None:
    at = "2026-01-01T00:00:00.000000Z"
    command = ["events", "--run", str(tmp_path), "--output", "shiviz"]
    assert isinstance(CliRunner().invoke(app, command).exception, CliError)
    record = {
        "scenario": "s",
        "namespace": "lab",
        "world": "embedded",
        "seed": 1,
        "startedAt": at,
        "spec": {},
    }
    clocks = {"host": "m@1", "lamport": 9, "vector": {"m@1": 7, "gone@1": 3}}
    event = {"id": 1, "wallTime": at, "source": "member", "type": "T", "message": "m acts", "clocks": clocks}
    (tmp_path / "run.json").write_text(json.dumps(record))
    (tmp_path / "events.ndjson").write_text(json.dumps(event) + "\n")
    assert opened(CliRunner().invoke(app, command).stdout) == [("m acts", "m", {"m": 1})]
    assert "leave --follow out" in str(CliRunner().invoke(app, [*command, "-f"]).exception)
