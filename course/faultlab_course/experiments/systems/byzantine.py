"""Agreement among members of which some lie. The settings are the protocol's: `liars`, `firstLiar`, `lie`."""

from collections.abc import Sequence
from typing import Any

import msgspec

from faultlab.contract.byzantine import is_convincing
from faultlab.contract.facts import facts_of
from faultlab.contract.facts.byzantine import Decision, ProvenLie
from faultlab.contract.member import MemberEvent
from faultlab.history.operations import Operation
from faultlab.runtime.resp.encoder import Result
from faultlab.sim.trace import Trace
from faultlab.systems.byzantine.messages import Says
from faultlab.systems.byzantine.simulation import SIMULATED
from faultlab.text import join_names
from faultlab_course.facts.consensus import compute_agreement_facts, compute_decision_facts
from faultlab_course.run import Message, Value

from ..adapters.byzantine import ByzantineAdapter
from ..clients import Call, HistoryOperation
from ..hosted import HostedStage
from ..storyboard import describe_exchange


class ByzantineStage(HostedStage):
    """Shows who says which value to whom, and what the honest members decide."""

    adapter: ByzantineAdapter

    def build_adapter(self, seed: int, trace: Trace) -> ByzantineAdapter:
        """Returns the adapter of a Byzantine group with the experiment's settings and broken rule."""
        options = self.build_options(SIMULATED, self.experiment.settings)
        return ByzantineAdapter(SIMULATED, options, seed, trace, rule=self.rule)

    def start(self) -> None:
        """Records which members will lie, and then starts the members."""
        self._liars = self.adapter.liars
        self._events: list[MemberEvent] = []
        super().start()

    def to_history_operation(self, words: list[str]) -> HistoryOperation:
        """Returns a proposal if the command has a value, and otherwise a read of the decision."""
        return (
            HistoryOperation("propose", "decision", words[1])
            if len(words) > 1
            else HistoryOperation("read", "decision")
        )

    def accepts_result(self, call: Call, result: Result) -> bool:
        """Returns whether enough members have given this same result for the client to believe it."""
        return is_convincing(result, call.results.values(), len(self.names))

    def describe_opening(self) -> str:
        """Returns the first step's text, which names the members that will lie."""
        return f"Nothing is decided yet. {join_names(self._liars) or 'Nobody'} will lie."

    def on_message(self, message: Any, arrow: Message) -> None:
        """Adds a signed statement to the step of its round, and ignores all other messages."""
        if isinstance(message, Says):
            statement = message.statement
            label = f"{statement.kind} {statement.value.decode()}".strip()
            # Liars get steps of their own, because they say different things to different members.
            round_ = (label, statement.view, message.sender in self._liars)
            self.story.add_to_round(round_, msgspec.structs.replace(arrow, label=label), describe_exchange)

    def on_event(self, event: MemberEvent) -> None:
        """Records an event, and adds a step if an honest member decides or first proves a lie."""
        self._events.append(event)
        if event.member in self._liars:
            return
        if decision := facts_of(event, Decision):
            self.story.add(f"{event.member} decides {decision.value}.")
        elif (lie := facts_of(event, ProvenLie)) and self.story.count_occurrence(lie.liar):
            self.story.add(f"{event.member} holds two contradicting statements that {lie.liar} has signed.")

    def show_answer(self, call: Call) -> None:
        """Adds a step with the value that a client believes, or the usual step if the call failed."""
        if call.outcome == "ok":
            self.story.add(f"{call.client} has enough equal answers, and believes {call.result}.")
        else:
            super().show_answer(call)

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        """Returns the general facts, and those on the clients' results and the members' agreement."""
        agreement = compute_agreement_facts((event.member, event) for event in self._events)
        return super().compute_facts(operations) | compute_decision_facts(operations) | agreement


run = ByzantineStage.run
