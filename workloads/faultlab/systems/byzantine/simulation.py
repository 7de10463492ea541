"""Byzantine agreement in the simulator: its invariants, the situations that matter, and its clients."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from random import Random

from msgspec.structs import replace

from faultlab.contract.byzantine import is_convincing, max_faulty, safe_quorum
from faultlab.contract.facts.byzantine import ProvenLie, Suspicion
from faultlab.runtime.hosted.protocol import Answer, Message, Ready
from faultlab.runtime.resp.encoder import Result
from faultlab.sim.hosted.clients import Client
from faultlab.sim.hosted.observer import FinalState, Observer, Reply
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import HostedCase, Simulated, formatter_of
from faultlab.sim.loop import MS

from .messages import NEVER, DurableState, Repeats, Says, Settings, Signed, quote_value
from .system import SYSTEM
from .witness import find_contradiction

MARKS = {
    "view changed": "The value was decided in a later view than the first.",
    "prepared value carried over": "A new primary had to propose a value that was prepared before.",
    "two proposals in one view": "Honest members accepted different values from one primary.",
    "equivocation proven": "An honest member held two signed statements with different values.",
    "amnesia proven": "An honest member held a COMMIT and a later VIEW-CHANGE that denies it.",
    "silent member suspected": "An honest member suspected a silent liar.",
    "honest member suspected": "A member suspected an honest one, which was only down or cut off.",
    "wrong answer given": "A liar gave a client a value that nobody had proposed.",
    "member back while prepared": "A member started again, prepared and undecided.",
    "power lost by all": "No member had power, at the same moment.",
}
_LAST_READ_NUMBER = 12
"""Later requests are proposals, so that "nothing is decided" cannot pass for liveness."""


class Invariants(Observer):
    """Checks what is true of the honest members, whatever the liars do.

    - agreement: they decide the same value, and once one may be decided, no later view has another.
    - answers: clients believe only the decided value.
    - innocence: none signs two statements that would prove a lie, and none is accused.
    - liveness: once the faults are over, all of them decide.
    """

    def configured(self, settings: Settings, rules: Mapping[str, str]) -> None:
        """Selects the liars, and works out how many honest COMMITs could lead to a decision."""
        del rules
        self._liars = settings.select_liars(tuple(self.members))
        self._lie = settings.lie
        self._signed: dict[str, list[Signed]] = {name: [] for name in self.members}
        self._accepted: dict[int, bytes] = {}
        self._commits: dict[tuple[int, bytes], set[str]] = defaultdict(set)
        size = len(self.members)
        self._decisive_commits = (settings.quorum or safe_quorum(size)) - max_faulty(size)
        """The number of honest COMMITs with which liars could complete a quorum at any time."""
        self._decided: tuple[str, bytes] | None = None

    def started(self, member: str, state: DurableState, life: int) -> None:
        """Marks that a member has restarted with a prepared value and no decision."""
        del member
        if life > 1 and state.prepared and not state.committed:
            self.reached("member back while prepared")

    def on_receive(self, member: str, message: Message) -> None:
        """Checks an honest statement on receipt, since a power cut may take back one that never left."""
        del member
        if isinstance(message, Says) and message.sender not in self._liars:
            self._check_statement(message.statement)

    def on_send(self, member: str, ready: Ready) -> None:
        """Reports a violation if an honest member proves an honest member a liar.

        Marks lies and suspicions as situations reached.
        """
        if member in self._liars:
            if self._lie == "wrongValue" and any(isinstance(message, Answer) for message in ready.messages):
                self.reached("wrong answer given")
            return
        for event in ready.events:
            match event.facts:
                case ProvenLie(liar) if liar not in self._liars:
                    self.violated(member, f"innocence: {liar} is honest, and {event.message}")
                case ProvenLie(lie=lie):
                    self.reached("amnesia proven" if lie == "amnesia" else "equivocation proven")
                case Suspicion(suspect) if suspect not in self._liars:
                    self.reached("honest member suspected")
                case Suspicion() if self._lie == "silent":
                    self.reached("silent member suspected")

    def durable(self, member: str, state: DurableState) -> None:
        """Records the first honest decision, and reports a violation if an honest member's differs."""
        if not state.committed or member in self._liars:
            return
        commit = state.committed[0]
        first, value = self._decided = self._decided or (member, commit.value)
        if commit.view:
            self.reached("view changed")
        if commit.value != value:
            self.violated(
                member,
                f"agreement: {first} decided {quote_value(value)}, and {member} {quote_value(commit.value)}",
            )

    def asked(self) -> bytes | None:
        """Returns the value that is decided so far, or None.

        A request's reply is later checked against it.
        """
        return self._decided and self._decided[1]

    def replied(self, reply: Reply) -> None:
        """Reports a violation if a client believes an undecided value, or misses an earlier decision."""
        decided = reply.remembered if reply.result is None else self.asked()
        if reply.result != decided:
            believed, truth = (
                quote_value(value) if value else "nothing" for value in (reply.result, decided)
            )
            self.violated(reply.member, f"answers: a client believed {believed}, and {truth} was decided")

    def calm(self, states: Mapping[str, FinalState]) -> None:
        """Reports a violation of liveness for each honest member that has not decided by the end."""
        for member, state in states.items():
            if member not in self._liars and not state.durable.committed:
                self.violated(member, f"liveness: {member} has not decided")

    def _check_statement(self, statement: Signed) -> None:
        """Records an honest member's statement.

        Reports a violation if it contradicts the member's earlier statements, or prepares a rival to a value
        that may be decided.
        """
        member = statement.member
        signed = self._signed[statement.member]
        for earlier in signed:
            if find_contradiction(earlier, statement):
                self.violated(member, f"innocence: {member} is honest, and signed {earlier} and {statement}")
        signed.append(statement)
        if statement.kind == "PRE-PREPARE" and any(report.prepared_in != NEVER for report in statement.proof):
            self.reached("prepared value carried over")
        if statement.kind == "COMMIT":
            self._commits[statement.view, statement.value].add(member)
        if statement.kind == "PREPARE":
            for (view, value), voters in self._commits.items():
                if (
                    len(voters) >= self._decisive_commits
                    and view < statement.view
                    and value != statement.value
                ):
                    self.violated(
                        member,
                        f"agreement: {quote_value(value)} may be decided in view {view}, yet {statement}",
                    )
            first = self._accepted.setdefault(statement.view, statement.value)
            if first != statement.value:
                self.reached("two proposals in one view")


class BroadcastingClient(Client):
    """Sends each request to every member, and compares the answers."""

    _members = 0

    def draw(self, rng: Random, number: int, last: Reply | None) -> list[bytes]:
        """Returns a PROPOSE of a new value or, among the early requests, sometimes a CHOSEN."""
        del last
        reads = number <= _LAST_READ_NUMBER and rng.random() < 0.4
        return [b"CHOSEN"] if reads else [b"PROPOSE", b"v%d" % number]

    def targets(self, rng: Random, members: Sequence[str]) -> Sequence[str]:
        """Returns all members, and remembers their number for `accepts`."""
        del rng
        self._members = len(members)
        return members

    def accepts(self, result: Result, results: Mapping[str, Result]) -> bool:
        """Returns whether enough members have given this same result for the client to believe it."""
        return is_convincing(result, results.values(), self._members)


def _adjust_options(rng: Random, options: Options) -> Options:
    """Returns options with early faults, as the decision is early, and sometimes heavy message loss.

    The recovery time allows for a view eight times as long as the first.
    """
    return replace(
        options,
        network=replace(options.network, loss=rng.choice((options.network.loss, 0.3))),
        chaos_ns=rng.choice((150, 600)) * MS,
        recovery_ns=6_000 * MS,
        quiet_ns=500 * MS,
        clients=replace(options.clients, operations=24),
    )


SIMULATED = Simulated(
    SYSTEM,
    Invariants,
    MARKS,
    roles={"member": (4, 4, 5)},
    client=BroadcastingClient,
    settings={"viewTicks": (2, 4, 12), "liars": (0, 1, 1, 1, 1), "firstLiar": (0, 0, 1), "lie": SYSTEM.lies},
    adjust=_adjust_options,
)


class ByzantineCase(HostedCase, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of the group."""

    simulated = SIMULATED
    formatter = formatter_of(SYSTEM, {"leader": "leader", "member": "follower"}, routine=Repeats)


SIMULATION = ByzantineCase.simulation()
