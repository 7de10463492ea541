"""Single-decree Paxos in the sandbox: a write proposes a value, and a read asks which one is chosen."""

from string import ascii_uppercase
from typing import Any, ClassVar, Final

from faultlab.sim.trace import Trace, TraceEvent
from faultlab_course.experiments.adapters.paxos import PaxosAdapter
from faultlab_course.experiments.mechanisms.paxos import format_ballot
from faultlab_course.sandbox.actions import Action
from faultlab_course.sandbox.systems import PROPOSERS

from .history import Call
from .hosted import HostedPlayground

_ONE_VALUE: Final = "one value"
_PROMISES: Final = "promises are kept"
_PAUSE_TICKS: Final = (40, 80)
"""The range of a proposer's pause between ballots.

The usual 50 to 150 ms would often interrupt a ballot, which takes 80 ms in the sandbox.
"""


class PaxosPlayground(HostedPlayground):
    """Two proposers, which are also the learners, and the acceptors."""

    invariants: ClassVar = {
        _PROMISES: "An acceptor accepts no ballot below one that it has promised.",
        _ONE_VALUE: "Only one value is ever chosen, and a client has proposed it.",
    }
    adapter: PaxosAdapter

    @property
    def model(self) -> str:
        """The consistency model that the history is checked against: a write-once register."""
        return "write-once"

    def build_adapter(self, seed: int, trace: Trace) -> PaxosAdapter:
        """Returns the adapter of a Paxos group with paced proposers and the chosen number of acceptors."""
        self._known: dict[str, bytes] = {}
        """What each member was last reported to have learned."""
        roles = {"proposer": PROPOSERS, "acceptor": int(self.settings["acceptors"]), "learner": 0}
        options = self.build_options(roles, settings={})
        return PaxosAdapter(options, seed, trace, rule=self.rule, pause_ticks=_PAUSE_TICKS)

    def find_obstacle(self, action: Action) -> str:
        """Returns why an action is impossible, or an empty string.

        Only proposers can write, read or time out, and a timeout needs a ballot under way.
        """
        match action:
            case Action("write" | "read" | "timeout", (name,)) if self.simulation.roles[name] != "proposer":
                return f"{name} is not a proposer"
            case Action("timeout", (name,)) if not self.simulation.protocols[name].clients:
                return f"{name} has no ballot under way"
        return super().find_obstacle(action)

    def perform(self, action: Action) -> str:
        """Performs an action, and returns its description. A timeout makes a proposer try again."""
        if action.verb != "timeout":
            return super().perform(action)
        (name,) = action.members
        process = self.simulation.machines[name].process
        assert process is not None
        process.enter(process.node.ticks, self.simulation.protocols[name].ticks_left)
        return f"You let the timer of {name} run out, so it tries a higher ballot."

    def make_write_call(self, name: str) -> Call:
        """Returns a PROPOSE of the next unused value: A to Z, then AA, BB and so on."""
        rounds, letter = divmod(len(self.history.writes), len(ascii_uppercase))
        value = ascii_uppercase[letter] * (rounds + 1)
        return Call(name, f"propose {value}", ["PROPOSE", value], "propose", value)

    def make_read_call(self, name: str) -> Call:
        """Returns a CHOSEN request, which asks the member for the chosen value."""
        return Call(name, "read the chosen value", ["CHOSEN"], "read")

    def get_left_column(self) -> tuple[str, ...]:
        """Returns the proposers, which the diagram shows opposite the acceptors."""
        return self.simulation.options.group["proposer"]

    def on_event(self, event: TraceEvent) -> None:
        """Adds a note when an idle member learns a chosen value, and forgets what a crashed member knew."""
        if event.kind == "crashed":
            self._known.pop(event.member, None)
        elif event.kind == "told":
            chosen: Any = getattr(self.simulation.protocols[event.member], "chosen", None)
            if chosen is not None and chosen != self._known.get(event.member):
                self._known[event.member] = chosen
                # A proposer that has a client is about to answer it, which gets a note of its own.
                if not any(
                    call.member == event.member and call.end_ns is None for call in self.history.calls
                ):
                    self.add_note(f"{event.member} learns that {chosen.decode()} is chosen.", "main")

    def on_send(self, name: str) -> None:
        """Checks the promises, since an acceptor that sends may just have accepted a value."""
        del name
        self._check_promises()

    def _check_promises(self) -> None:
        """Reports the first acceptor that has accepted a ballot below its promise."""
        for name, (promised, accepted) in self.adapter.promises.items():
            if accepted is not None:
                self.report_broken(
                    _PROMISES,
                    f"{name} promised ballot {format_ballot(promised)}, and then accepted the lower"
                    f" ballot {format_ballot(accepted)}",
                )

    def update_outcomes(self) -> None:
        """Updates the outcomes, including whether a value was learned and whether two were chosen."""
        super().update_outcomes()
        if self._known:
            self.outcomes.add("value chosen")
        if _ONE_VALUE in self.broken:
            self.outcomes.add("two values")
        if sum(call.outcome == "ok" and call.answer == call.value for call in self.history.writes) > 1:
            self.outcomes.add("two winners")
