"""Agreement among members of which some lie. The settings are the protocol's: `liars`, `firstLiar`, `lie`."""

from collections.abc import Sequence
from typing import Any

import msgspec

from faultlab.contract.byzantine import is_convincing
from faultlab.contract.facts import facts_of
from faultlab.contract.facts.byzantine import Decision, ProvenLie
from faultlab.contract.member import MemberEvent
from faultlab.course.facts.consensus import agreement_facts, decision_facts
from faultlab.course.mechanism import Panel
from faultlab.course.run import Member, Message, Value
from faultlab.history.operations import Operation
from faultlab.runtime.resp.encoder import Result
from faultlab.systems.byzantine.messages import Says
from faultlab.systems.byzantine.simulation import SIMULATED

from ..clients import Call, HistoryOperation
from ..hosted import HostedStage
from ..mechanisms.byzantine import build_byzantine_panels
from ..storyboard import describe_exchange, format_list


class ByzantineStage(HostedStage):
    """Shows who says which value to whom, and what the honest members decide."""

    simulated = SIMULATED

    def start(self) -> None:
        self._liars = self.simulation.settings.liars_among(self.names)
        self._events: list[MemberEvent] = []
        super().start()

    def to_history_operation(self, words: list[str]) -> HistoryOperation:
        return (
            HistoryOperation("propose", "decision", words[1])
            if len(words) > 1
            else HistoryOperation("read", "decision")
        )

    def accepts_result(self, call: Call, result: Result) -> bool:
        return is_convincing(result, call.results.values(), len(self.names))

    def describe_member(self, name: str) -> Member:
        protocol = self.protocols[name]
        durable = protocol.durable
        role = "primary" if protocol.primary(durable.view) == name else "replica"
        if name in self._liars:
            return Member(name=name, role=role, caption="lies", tone="bad")
        if durable.committed:
            value = durable.committed[0].value.decode()
            return Member(name=name, role=role, caption=f"chose {value}", tone="good")
        votes = [statement.value.decode() for statement in durable.sent if statement.kind == "PREPARE"]
        return Member(name=name, role=role, caption=f"for {votes[0]}" if votes else "")

    def build_panels(self) -> tuple[Panel, ...]:
        return build_byzantine_panels(self.simulation)

    def describe_opening(self) -> str:
        return f"Nothing is decided yet. {format_list(self._liars) if self._liars else 'Nobody'} will lie."

    def on_message(self, message: Any, arrow: Message) -> None:
        if isinstance(message, Says):
            statement = message.statement
            label = f"{statement.kind} {statement.value.decode()}".strip()
            # Liars get steps of their own, because they say different things to different members.
            round_ = (label, statement.view, message.sender in self._liars)
            self.story.add_to_round(round_, msgspec.structs.replace(arrow, label=label), describe_exchange)

    def on_event(self, event: MemberEvent) -> None:
        self._events.append(event)
        if event.member in self._liars:
            return
        if decision := facts_of(event, Decision):
            self.story.add(f"{event.member} decides {decision.value}.")
        elif (lie := facts_of(event, ProvenLie)) and self.story.count_occurrence(lie.liar):
            self.story.add(f"{event.member} holds two contradicting statements that {lie.liar} has signed.")

    def show_answer(self, call: Call) -> None:
        if call.outcome == "ok":
            self.story.add(f"{call.client} has enough equal answers, and believes {call.result}.")
        else:
            super().show_answer(call)

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        agreement = agreement_facts((event.member, event) for event in self._events)
        return super().compute_facts(operations) | decision_facts(operations) | agreement


run = ByzantineStage.run
