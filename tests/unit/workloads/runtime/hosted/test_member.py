"""A small protocol as real members: sockets, files and clocks under the same node as in the simulator."""

import asyncio
import json
import random
import subprocess
import sys
import urllib.request
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from redis.asyncio import Redis
from redis.exceptions import ResponseError

from faultlab.contract.group import GroupConfig, GroupMember
from faultlab.runtime.errors import ConfigError
from faultlab.runtime.hosted.member import HostedMember
from faultlab.runtime.hosted.protocol import MemberContext, Request
from faultlab.runtime.hosted.settings import check_config
from faultlab.systems.paxos.protocol import DurableState, Promise, Proposer, Refused
from faultlab.systems.paxos.system import SYSTEM

from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.stores import free_ports

ROLES = ("proposer", "proposer", "acceptor", "acceptor", "acceptor", "learner")


def config_in(directory: Path) -> GroupConfig:
    ports = iter(free_ports(3 * len(ROLES)))
    members = tuple(
        GroupMember(f"m{position}", "127.0.0.1", next(ports), next(ports), next(ports), role=role)
        for position, role in enumerate(ROLES)
    )
    return GroupConfig("demo", members, str(directory))


class Group:
    """All members in this process; each can be stopped and started again."""

    def __init__(self, config: GroupConfig) -> None:
        self.config = config
        self.running: dict[str, HostedMember] = {}

    async def start(self, *names: str) -> None:
        for name in names:
            self.running[name] = member = HostedMember(SYSTEM, self.config, name, "127.0.0.1")
            await member.start()

    async def stop(self, *names: str) -> None:
        for name in names:
            await self.running.pop(name).stop()

    async def send(self, name: str, *command: str) -> Any:
        port = next(member.client_port for member in self.config.members if member.name == name)
        async with Redis(port=port, socket_timeout=10) as client:
            return await client.execute_command(*command)

    async def get(self, name: str, path: str) -> bytes:
        port = next(member.admin_port for member in self.config.members if member.name == name)
        url = f"http://127.0.0.1:{port}{path}"
        return await asyncio.to_thread(lambda: urllib.request.urlopen(url, timeout=10).read())


@pytest.fixture
async def group(tmp_path: Path) -> AsyncIterator[Group]:
    group = Group(config_in(tmp_path))
    await group.start(*(member.name for member in group.config.members))
    yield group
    await group.stop(*group.running)


async def test_a_group_agrees_and_says_so_and_remembers_it_when_all_have_been_away(group: Group) -> None:
    answers = await asyncio.gather(group.send("m0", "PROPOSE", "left"), group.send("m1", "PROPOSE", "right"))

    assert answers[0] == answers[1]
    assert answers[0] in (b"left", b"right")
    everybody = list(group.running)
    await group.stop(*everybody)
    await group.start(*everybody)
    assert await group.send("m1", "PROPOSE", "late") == answers[0]
    # A proposer is a learner too, so it may learn the value, and answer, before it wins a ballot of its own.
    for _ in range(20):
        assert await group.send("m1", "CHOSEN") == answers[0]
        status = json.loads(await group.get("m1", "/status"))
        if status["leader"] == "m1":
            break
    assert (status["system"], status["role"], status["leader"], status["ready"]) == (
        "paxos",
        "proposer",
        "m1",
        True,
    )
    assert b"faultlab_syncs_total" in await group.get("m1", "/metrics")
    events = list(group.running["m1"].events)
    assert [event.type for event in events if event.type != "Follows"] == ["Started", "ValueChosen"]
    assert "m1" in [event.leader for event in events if event.type == "Follows"]


@pytest.mark.slow
async def test_without_a_majority_no_member_is_ready_and_a_client_gets_unknown(
    group: Group,
) -> None:
    await group.stop("m2", "m3")

    with pytest.raises(ResponseError, match="UNKNOWN"):
        await group.send("m0", "PROPOSE", "x")
    reason = group.running["m0"].not_ready()

    assert_mentions(reason, "1 of 3 acceptors", "majority")
    assert await group.send("m5", "CHOSEN") is None
    with pytest.raises(ResponseError, match=r"PROPOSE.*proposer.*m4"):
        await group.send("m4", "PROPOSE", "x")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"members": ()}, "1 to 32"),
        ({"tick_ms": 0}, "tickMs is 0"),
        ({"break_rule": "gravity"}, "forgetPromise"),
        ({"data_dir": ""}, "dataDir"),
    ],
)
def test_settings_that_no_member_could_run_with_are_refused(
    changes: dict[str, Any], message: str, tmp_path: Path
) -> None:
    import msgspec

    config = msgspec.structs.replace(config_in(tmp_path), **changes)

    with pytest.raises(ConfigError, match=message):
        check_config(SYSTEM, config, "m0")


def test_the_program_refuses_a_role_that_there_is_not_in_one_line(tmp_path: Path) -> None:
    path = tmp_path / "config.json"
    members = [{"name": "m0", "host": "127.0.0.1", "role": "king"}]
    path.write_text(json.dumps({"cluster": "demo", "members": members}))
    program = "from faultlab.node import main; main()"

    ended = subprocess.run(
        [sys.executable, "-c", program, "paxos", "--config", path, "--member", "m0"],
        capture_output=True,
        text=True,
        timeout=20,
    )

    assert ended.returncode == 2
    assert "proposer, acceptor, learner" in ended.stderr
    assert "Traceback" not in ended.stderr


def test_a_late_refusal_does_not_make_a_leader_follow_a_lower_ballot() -> None:
    proposer = Proposer(
        MemberContext("q", {"acceptor": ("a", "b", "c")}, random.Random(1)), DurableState((5, "q"))
    )
    proposer.step(Request("client", "q", "PROPOSE", (b"x",)))
    for acceptor in "ab":
        proposer.step(Promise(acceptor, "q", (6, "q"), (0, ""), None))

    proposer.step(Refused("c", "q", (6, "p")))
    assert proposer.leader == "q"
    proposer.step(Refused("c", "q", (7, "p")))
    assert proposer.leader == "p"
