"""Members on a network that loses nothing: what each lie achieves, and what it leaves behind as evidence."""

from collections import deque
from itertools import combinations
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.byzantine import is_convincing, max_faulty, safe_quorum
from faultlab.contract.run import RunEvent
from faultlab.runtime.hosted.protocol import Answer, MemberContext, Message, Moment, Request
from faultlab.runtime.hosted.signing import Signer
from faultlab.runtime.lies import Lie, LieSwitch
from faultlab.systems.byzantine.lies import Member
from faultlab.systems.byzantine.messages import DurableState, Says, Settings, Signed
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.systems.byzantine import SYSTEM
from faultlab_operator.systems.contract import SystemRun


class Switch(LieSwitch):
    lie: Lie | None = None

    def current(self) -> Lie | None:
        return self.lie


class Group:
    def __init__(self, size: int = 4, **settings: Any) -> None:
        self.names = tuple(f"m-{number}" for number in range(size))
        self.spec = {"members": size, "quorum": settings.get("quorum")}
        self.switches = {name: Switch() for name in self.names}
        self.members = {
            name: Member(
                MemberContext(
                    name,
                    {"member": self.names},
                    Random(0),
                    settings=Settings(view_ticks=10, **settings),
                    signer=Signer(b"key", name),
                    lies=self.switches[name],
                ),
                DurableState(),
            )
            for name in self.names
        }
        self.answers: dict[str, Any] = {}
        self.events: list[RunEvent] = []

    def lie(self, kind: str, *liars: str) -> None:
        for name, switch in self.switches.items():
            switch.lie = Lie(kind, liars) if name in liars else None

    def ask(self, *args: bytes, ticks: int = 40) -> dict[str, Any]:
        self.answers = {}
        self.deliver(*(Request("client", name, "", args) for name in self.names))
        for _ in range(ticks):
            for member in self.members.values():
                member.tick()
            self.deliver()
        return self.answers

    def deliver(self, *messages: Message) -> None:
        queue = deque([*messages, *(message for name in self.names for message in self._output(name))])
        while queue:
            message = queue.popleft()
            if isinstance(message, Answer):
                self.answers[message.sender] = message.result
            elif not isinstance(message, Moment):
                self.members[message.to].step(message)
                queue += self._output(message.to)

    def _output(self, name: str) -> list[Message]:
        ready = self.members[name].ready()
        self.events += [
            RunEvent(
                0,
                "",
                "member",
                event.type,
                event.message,
                subject=name,
                term=event.term,
                facts=event.facts and event.facts.as_json(),
            )
            for event in ready.events
        ]
        return list(ready.messages)

    def evidence(self, lie: str, liar: str) -> str | None:
        statuses = {name: {"shows": member.status_fields} for name, member in self.members.items()}
        return SYSTEM.topology.lies[lie](liar, [liar], len(self.names), statuses)

    def fork(self) -> str | None:
        finding = get_declaration("honestMembersAgree").by.run(self.events)[1]
        return finding and finding[0]

    def story(self) -> str:
        return " ".join(
            SYSTEM.display.report_section(SystemRun(self.spec, (), (), (), self.events, ())).story
        )


@pytest.mark.parametrize("size", range(4, 11))
def test_any_two_quorums_share_an_honest_member_and_the_honest_make_one(size: int) -> None:
    quorums = [set(quorum) for quorum in combinations(range(size), safe_quorum(size))]
    assert min(len(first & second) for first, second in combinations(quorums, 2)) > max_faulty(size)
    assert safe_quorum(size) <= size - max_faulty(size)


def test_a_client_believes_a_value_from_two_of_four_and_nothing_from_three() -> None:
    assert not is_convincing(b"tea", [b"tea", b"coffee"], 4)
    assert is_convincing(b"tea", [b"tea", b"coffee", b"tea"], 4)
    assert not is_convincing(None, [None, None, b"tea"], 4)
    assert is_convincing(None, [None, None, None], 4)


@pytest.mark.parametrize("liar", ["m-0", "m-2"])
@pytest.mark.parametrize("lie", SYSTEM.topology.lies)
def test_one_liar_of_four_changes_nothing_and_only_its_own_lie_is_found(lie: str, liar: str) -> None:
    group = Group()
    group.lie(lie, liar)

    answers = group.ask(b"tea")

    assert [answers[name] for name in group.names if name != liar] == [b"tea"] * 3
    assert group.fork() is None
    assert [
        (kind, name) for kind in SYSTEM.topology.lies for name in group.names if group.evidence(kind, name)
    ] == [(lie, liar)]
    assert ("view change" in group.story()) == ((lie, liar) == ("silent", "m-0"))


@pytest.mark.parametrize("lie", SYSTEM.topology.lies)
def test_a_lie_after_the_decision_is_found_too_and_ends(lie: str) -> None:
    group = Group()
    group.ask(b"tea")
    group.lie(lie, "m-1")
    group.ask()
    assert group.evidence(lie, "m-1")

    group.lie(lie)
    assert group.ask(b"coffee") == dict.fromkeys(group.names, b"tea")
    assert not group.evidence("silent", "m-1")


@pytest.mark.parametrize(
    ("size", "quorum", "liars", "why"),
    [(4, 0, ("m-0", "m-1"), "More members lied"), (5, 3, ("m-0",), "too small"), (5, 0, ("m-0",), None)],
)
def test_too_many_liars_or_too_small_a_quorum_fork(
    size: int, quorum: int, liars: tuple[str, ...], why: str | None
) -> None:
    group = Group(size, quorum=quorum)
    group.lie("equivocate", *liars)

    group.ask(b"tea")

    assert (group.fork() is not None) == (why is not None)
    assert (why or "The honest members agreed") in group.story()
    assert (f"shared only {' and '.join(liars)}," in group.story()) == (why is not None)


def test_statements_without_their_signature_or_proof_are_ignored() -> None:
    group = Group()
    first, second, listener = (group.members[name] for name in group.names[:3])
    proposal = first.sign(Signed("PRE-PREPARE", 0, b"tea", "m-0"))
    vote = second.sign(Signed("PREPARE", 0, b"tea", "m-1"))
    invalid = [
        replace(proposal, value=b"coffee"),
        second.sign(proposal),
        second.sign(replace(proposal, member="m-1")),
        second.sign(Signed("PRE-PREPARE", 1, b"tea", "m-1")),
        second.sign(Signed("VIEW-CHANGE", 1, b"tea", "m-1", 0, (vote, vote, vote))),
    ]
    for statement in invalid:
        listener.step(Says("m-1", "m-2", statement))
    assert not any(listener.log.values())

    listener.step(Says("m-1", "m-2", proposal))
    assert listener.has_sent("PREPARE")


@pytest.mark.parametrize("value", [b"", b"x" * 1025])
def test_a_value_of_a_bad_size_is_refused(value: bytes) -> None:
    assert set(Group().ask(value).values()) == {"-ERR a value has 1 to 1024 bytes"}


def test_wait_for_lie_saves_the_decision_for_the_fault() -> None:
    group = Group(wait_for_lie=True)
    assert all(answer.startswith("-NOTYET") for answer in group.ask(b"tea").values())

    group.lie("silent", "m-0")
    assert set(group.ask(ticks=60).values()) == {None}
    assert group.ask(b"coffee") == dict.fromkeys(group.names[1:], b"coffee")
