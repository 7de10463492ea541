"""Single-decree Paxos in the sandbox: a write proposes a value, and a read asks which one is chosen."""

from string import ascii_uppercase
from typing import Any, ClassVar, Final

from faultlab.course.experiments.mechanisms.paxos import build_paxos_panels
from faultlab.course.experiments.systems.paxos import PacedProposer, describe_paxos_member, format_label
from faultlab.course.mechanism import Panel
from faultlab.course.run import Member
from faultlab.course.sandbox.actions import Action
from faultlab.course.sandbox.systems import PROPOSERS
from faultlab.runtime.hosted.protocol import Message
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.paxos.protocol import Accept, Accepted, Prepare, Promise, Refused
from faultlab.systems.paxos.simulation import SIMULATED

from .history import Call
from .hosted import HostedPlayground
from .network import FrameContent

_ONE_VALUE: Final = "one value"


class _PatientProposer(PacedProposer):
    """A proposer with longer pauses, since the usual 50 to 150 ms would often end a ballot of 80 ms."""

    pause_ticks = (40, 80)


class PaxosPlayground(HostedPlayground):
    """Two proposers, which are also the learners, and the acceptors."""

    invariants: ClassVar = {_ONE_VALUE: "Only one value is ever chosen, and a client has proposed it."}

    @property
    def model(self) -> str:
        return "write-once"

    def build(self, streams: RandomStreams, trace: Trace) -> HostedSimulation:
        self._known: dict[str, bytes] = {}
        """What each member was last reported to have learned."""
        system = SIMULATED.system._replace(roles={**SIMULATED.system.roles, "proposer": _PatientProposer})
        roles = {"proposer": PROPOSERS, "acceptor": int(self.settings["acceptors"]), "learner": 0}
        return self.host(SIMULATED, system, roles, {}, streams, trace)

    def find_obstacle(self, action: Action) -> str:
        match action:
            case Action("write" | "read" | "timeout", (name,)) if self.simulation.roles[name] != "proposer":
                return f"{name} is not a proposer"
            case Action("timeout", (name,)) if not self.simulation.protocols[name].clients:
                return f"{name} has no ballot under way"
        return super().find_obstacle(action)

    def perform(self, action: Action) -> str:
        if action.verb != "timeout":
            return super().perform(action)
        (name,) = action.members
        process = self.simulation.machines[name].process
        assert process is not None
        process.enter(process.node.ticks, self.simulation.protocols[name].ticks_left)
        return f"You let the timer of {name} run out, so it tries a higher ballot."

    def make_write_call(self, name: str) -> Call:
        rounds, letter = divmod(len(self.history.writes), len(ascii_uppercase))
        value = ascii_uppercase[letter] * (rounds + 1)
        return Call(name, f"propose {value}", ["PROPOSE", value], "propose", value)

    def make_read_call(self, name: str) -> Call:
        return Call(name, "read the chosen value", ["CHOSEN"], "read")

    def left_column(self) -> tuple[str, ...]:
        return self.simulation.options.group["proposer"]

    def describe_member(self, name: str) -> Member:
        return describe_paxos_member(self.simulation, name)

    def build_panels(self) -> tuple[Panel, ...]:
        return build_paxos_panels(self.simulation)

    def describe_message(self, message: Message) -> FrameContent:
        text = format_label(message)
        match message:
            case Prepare():
                return FrameContent("Prepare", text, "warn")
            case Promise():
                return FrameContent("Promise", text, "good")
            case Accept(value=value):
                return FrameContent(f"Accept {value.decode()}", text, "main")
            case Accepted(to=to, value=value):
                return FrameContent(
                    f"has {value.decode()}", text, "good", routine=self._is_repeated(to, message)
                )
            case Refused():
                return FrameContent("no", text, "bad")
        return FrameContent("", "a question for the accepted value", routine=True)

    def on_event(self, event: TraceEvent) -> None:
        if event.kind == "crashed":
            self._known.pop(event.member, None)
        elif event.kind == "told":
            chosen: Any = getattr(self.simulation.protocols[event.member], "chosen", None)
            if chosen is not None and chosen != self._known.get(event.member):
                self._known[event.member] = chosen
                self.add_note(f"{event.member} learns that {chosen.decode()} is chosen.", "main")

    def update_outcomes(self) -> None:
        super().update_outcomes()
        if self._known:
            self.outcomes.add("value chosen")
        if _ONE_VALUE in self.broken:
            self.outcomes.add("two values")

    def _is_repeated(self, proposer: str, accepted: Accepted) -> bool:
        """Returns whether the proposer has this reply already.

        It keeps asking while it knows no chosen value.
        """
        return bool(self.simulation.protocols[proposer].accepted.get(accepted.sender) == accepted.ballot)
