"""LieFault, from the operator's choice to the switch of a real process."""

import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack, closing
from dataclasses import replace
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.lies import forge
from faultlab_chaos.contract.wire import InjectionsStatus, InjectionState, LieInjection, PodRef
from faultlab_chaos.injectors.lie import injector as lie_injector
from faultlab_chaos.injectors.lie.injector import LieInjector
from faultlab_chaos.injectors.subject import Subject, running_subject
from faultlab_operator.core import Key
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.lie import FAULT, lies
from faultlab_operator.faults.pods import PodLocation

from tests.support.platforms import needs_linux
from tests.support.polling import wait_until

POD = PodRef("lab", "demo-0", "c0")
NAMES = ("demo-0", "demo-1", "demo-2")
SCOPE = Scope(
    Key("RaftCluster", "lab", "demo"),
    NAMES,
    (),
    {name: PodLocation(PodRef("lab", name, name), "node", ("127.0.0.1",)) for name in NAMES},
    "demo-0",
)
MEMBER = """
import sys
from faultlab.runtime.lies import LieSwitch
switch = LieSwitch(["silent"])
for _ in sys.stdin:
    if lie := switch.current():
        switch.count_lie()
    print(lie and f"{lie.kind} {lie.liars}", flush=True)
"""


class Liar(Subject):
    def says(self) -> str:
        return self._call(b"\n").decode().strip()


@pytest.fixture
def member() -> Iterator[Liar]:
    command = [sys.executable, "-c", MEMBER]
    with subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        liar = Liar(process)
        assert liar.says() == "None"
        yield liar


def injection(lie: str = "silent", lease_ms: int = 60_000, fault: str = "f") -> LieInjection:
    return LieInjection(fault, lease_ms, (POD,), lie, ("demo-0", "demo-1"))


def test_a_member_lies_while_it_has_the_order_and_confirms_the_end(member: Liar) -> None:
    with closing(LieInjector(member)) as injector:
        assert injector.apply("owner", [injection()])[0].applied
        assert member.says() == "silent ('demo-0', 'demo-1')"
        assert injector.active()[0].counters == {"told": 1}
        assert injector.apply("other", [injection(fault="g")])[0].message == "it already lies for f"

        injector.apply("owner", [])
        assert not injector.active()
        assert injector.ended()[0].message
        assert member.says() == "None"
        assert not injector.ended()[0].message


@pytest.mark.slow
def test_a_lie_ends_by_itself_when_the_agent_is_gone(member: Liar) -> None:
    with closing(LieInjector(member)) as injector:
        assert injector.apply("owner", [injection(lease_ms=500)])[0].lease_remaining_ms <= 500
    wait_until(lambda: member.says() == "None")


def test_a_new_agent_can_undo_the_orders_of_an_earlier_one(member: Liar) -> None:
    with closing(LieInjector(member)) as injector:
        injector.apply("owner", [injection()])
    assert member.says() != "None"
    LieInjector(member).undo()
    assert member.says() == "None"


def test_other_programs_and_unknown_lies_are_refused(member: Liar) -> None:
    assert "does not know the lie" in LieInjector(member).apply("owner", [injection("amnesia")])[0].message
    with running_subject() as other:
        assert "cannot lie" in LieInjector(other).apply("owner", [injection()])[0].message
    LieInjector.capability_checks["lie"].attempt()


def chosen(scope: Scope = SCOPE, others: tuple[Any, ...] = (), **spec: Any) -> Any:
    spec = {"target": {"role": "leader"}, "lie": "equivocate", "duration": "5s", **spec}
    fault = FAULT.resource.parse({"metadata": {"name": "f", "namespace": "lab", "uid": "1"}, "spec": spec})
    FAULT.choose(fault, scope, others)
    return fault


def test_what_cannot_be_done_or_proven_is_refused() -> None:
    with pytest.raises(Refusal, match=r"amnesia.*ByzantineGroup"):
        chosen(lie="amnesia")
    with pytest.raises(Refusal, match="members of a PaxosGroup"):
        chosen(replace(SCOPE, system=Key("PaxosGroup", "lab", "demo")))
    with pytest.raises(Refusal, match="all members would lie"):
        chosen(target={"members": list(NAMES)})
    with pytest.raises(Refusal, match="one lie"):
        chosen(others=(chosen(),))


@pytest.mark.parametrize(
    ("told", "index", "digest", "holds"),
    [(1, 7, "b", True), (0, 7, "b", False), (1, 7, "a", False), (1, 8, "b", False)],
)
async def test_a_raft_leaders_lie_is_proven_by_two_logs_that_differ_at_one_index(
    monkeypatch: pytest.MonkeyPatch, told: int, index: int, digest: str, holds: bool
) -> None:
    fault = chosen()

    async def active(_node: str) -> InjectionsStatus:
        return InjectionsStatus((InjectionState(fault.id, "owner", POD, True, counters={"told": told}),))

    async def statuses(_scope: Scope) -> dict[str, Any]:
        return {
            "demo-1": {"appliedIndex": 7, "digest": "a"},
            "demo-2": {"appliedIndex": index, "digest": digest},
        }

    monkeypatch.setattr(lies, "_fetch_statuses", statuses)
    agents: Any = SimpleNamespace(fetch_active_injections=active)
    assert (await FAULT.prove(agents, fault, SCOPE, True)).holds == holds
    assert not (await FAULT.prove(agents, fault, SCOPE, False)).holds


@needs_linux  # Other systems have only one loopback address.
async def test_only_members_that_answer_with_their_own_status_are_witnesses(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    responses = {
        "first": web.json_response({"digest": "a"}),
        "second": web.json_response({"digest": "b"}),
        "failing": web.json_response({"digest": "c"}, status=503),
        "garbled": web.json_response(text="{"),
        "redirecting": web.Response(status=302, headers={"Location": "/elsewhere"}),
        "client": web.json_response({"digest": "d"}),
    }
    names = {f"127.0.0.{number}": name for number, name in enumerate(responses, 2)}

    async def respond(request: web.BaseRequest) -> web.Response:
        if request.path != "/status":
            return web.json_response({"digest": "elsewhere"})
        return responses[names[str(request.url.host)]]

    async with AsyncExitStack() as stack:
        refusing = stack.enter_context(socket.socket())
        refusing.bind(("127.0.0.1", 0))
        port = refusing.getsockname()[1]
        pods = {"refusing": PodLocation(POD, "node", ("127.0.0.1",))}
        for host, name in names.items():
            await stack.enter_async_context(RawTestServer(respond, host=host, port=port))
            pods[name] = PodLocation(POD, "node", (host,))
        monkeypatch.setattr(lies, "ADMIN_PORT", port)
        monkeypatch.setattr(lies, "_STATUS_TIMEOUT_S", 60)
        members = ("without-pod", *sorted(pods.keys() - {"client"}))
        statuses = await lies._fetch_statuses(replace(SCOPE, members=members, pods=pods))
    assert statuses == {"first": {"digest": "a"}, "second": {"digest": "b"}}


async def test_members_that_never_answer_are_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setattr(lies, "ADMIN_PORT", silent.getsockname()[1])
        monkeypatch.setattr(lies, "_STATUS_TIMEOUT_S", 0.01)
        assert await lies._fetch_statuses(SCOPE) == {}


def test_a_forged_set_is_a_valid_command_with_another_value() -> None:
    def command(*args: bytes) -> Any:
        return prepare(COMMANDS[args[0].decode()], list(args))

    store = KeyValueStore()
    session = store.apply(Entry(1, 1, forge(command(b"SESSION", b"OPEN"))))
    store.apply(Entry(2, 1, forge(command(b"SET", b"a", b"tea"))))
    store.apply(Entry(3, 1, forge(command(b"REQ", b"%d" % session, b"1", b"SET", b"b", b"milk"))))
    assert (store.value(b"a"), store.value(b"b"), forge(b"")) == (b"forged-tea", b"forged-milk", b"")


def test_an_expired_order_is_reported_as_ended_and_later_forgotten(
    member: Liar, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(LieInjector(member)) as injector:
        injector.apply("owner", [injection(lease_ms=1)])
        wait_until(lambda: not injector.active())
        injector.tidy()
        assert [state.id for state in injector.ended()] == ["f"]
        monkeypatch.setattr(lie_injector, "_REPORT_ENDED_MS", -1)
        injector.tidy()
        assert not injector.ended()


def test_a_member_takes_a_new_order_after_the_first_is_undone(member: Liar) -> None:
    with closing(LieInjector(member)) as injector:
        injector.apply("owner", [injection()])
        injector.undo()
        assert [state.id for state in injector.ended()] == ["f"]
        assert member.says() == "None"
        fault = chosen(replace(SCOPE, system=Key("ByzantineGroup", "lab", "demo")), lie="silent")
        injector.apply("owner", [FAULT.injections(fault, SCOPE.pods)["node"]])
        assert member.says() == "silent ('demo-0',)"


async def test_a_lie_that_no_agent_reports_is_not_proven() -> None:
    agents: Any = SimpleNamespace(fetch_active_injections=AsyncMock(return_value=InjectionsStatus(())))
    assert not (await FAULT.prove(agents, chosen(), replace(SCOPE, members=()), True)).holds
