"""A member that can be made to lie. It runs the honest protocol, and tampers with what leaves it.

- equivocate: half of the honest members get its statements with another value, properly signed.
- silent: it sends nothing, neither to members nor to clients.
- wrongValue: it takes part honestly, and gives clients a value that nobody proposed.
- amnesia: after a COMMIT it asks for the next view, and claims in every VIEW-CHANGE that it never prepared.
"""

from collections import deque
from typing import Final

from msgspec.structs import replace

from faultlab.contract.facts.byzantine import Lying
from faultlab.runtime.hosted.protocol import Answer, MemberContext, Message, Ready, Request
from faultlab.runtime.lies import Lie, forge_value

from .messages import Begin, DurableState, Repeats, Says, Signed, quote_value
from .witness import Witness

_BEGIN_TICKS: Final = range(50, 100, 10)
"""The ticks at which a new liar sends Begin: late enough for the fault to have reached all other liars."""
_NOT_YET: Final = "-NOTYET proposals are taken once a member lies (waitForLie)"
_WITHHELD_TICKS: Final = 400
"""The host needs an answer to every request. By this time it has timed the request out."""


class Member(Witness):
    """A member that is honest, unless a fault or the settings make it lie."""

    def __init__(self, context: MemberContext, durable: DurableState) -> None:
        liars = context.settings.select_liars(context.group["member"])
        self._permanent_lie = Lie(context.settings.lie, liars) if context.name in liars else None
        self._switch = context.lies
        self._lie: Lie | None = None
        self._has_lied = False
        self._ticks = self._lying_since = 0
        self._withheld: deque[tuple[int, Answer]] = deque()
        self._begun = not context.settings.wait_for_lie
        super().__init__(context, durable)

    def step(self, message: Message) -> None:
        """Refuses proposals while `wait_for_lie` holds them back, and otherwise follows the protocol."""
        if isinstance(message, Begin):
            self._begun = True
        elif isinstance(message, Request) and message.args and not (self._begun or self.request):
            self.send(message.sender, Answer, _NOT_YET)
        else:
            super().step(message)

    def tick(self) -> None:
        """Ends `wait_for_lie` for the whole group, soon after this member has begun to lie."""
        super().tick()
        self._ticks += 1
        if self._lie and self.settings.wait_for_lie and self._ticks - self._lying_since in _BEGIN_TICKS:
            self.send(self.members, Begin)

    def would_accuse(self, member: str) -> bool:
        """Liars collude, so they publish no evidence against each other."""
        return super().would_accuse(member) and not (self._lie and member in self._lie.liars)

    def ready(self) -> Ready:
        """Returns the honest protocol's output, with the messages changed as the current lie demands.

        Also releases the withheld answers that are due, and shows the latest answer and the decision in
        the status.
        """
        self._update_lie()
        state, messages, events = super().ready()
        if self._lie is not None:
            tampered: list[Message] = []
            for honest in messages:
                tampered += self._tamper(self._lie, honest)
            messages = tampered
        while self._withheld and self._withheld[0][0] <= self._ticks:
            messages = [*messages, self._withheld.popleft()[1]]
        for message in messages:
            if isinstance(message, Answer) and isinstance(message.result, bytes):
                self.status_fields["answer"] = quote_value(message.result)
        committed = self.durable.committed
        decision = {"value": quote_value(committed[0].value)} if committed else {}
        self.status_fields["picture"] = {**decision, "lied": self._has_lied}
        return Ready(state, messages, events)

    def _update_lie(self) -> None:
        """Adopts the lie from the settings or else from the fault, and emits an event if it has changed."""
        lie = self._permanent_lie or self._switch.current()
        if lie != self._lie:
            self._lie = lie
            self._lying_since = self._ticks
            if lie is None:
                self.emit("StopsLying", "is honest again")
            else:
                self._has_lied = True
                self.emit("Lies", f"begins to lie: {lie.kind}", facts=Lying(lie.kind))

    def _tamper(self, lie: Lie, message: Message) -> list[Message]:
        """Returns what is sent instead of an honest message, and counts it if that is a lie.

        A silent member sends nothing, but keeps its answers to clients for later.
        """
        outgoing = [message]
        match lie.kind, message:
            case "silent", Says() | Repeats():
                outgoing = []
            case "silent", Answer(result=result) if result != _NOT_YET:
                outgoing = []
                self._withheld.append((self._ticks + _WITHHELD_TICKS, message))
            case "wrongValue", Answer(result=None | bytes() as value):
                outgoing = [replace(message, result=forge_value(value or b"value"))]
            case "equivocate" | "amnesia", Says(statement=statement):
                outgoing = [
                    replace(message, statement=retold) for retold in self._falsify(lie, message.to, statement)
                ]
            case "equivocate" | "amnesia", Repeats():
                # It passes on nothing of the others, which would give it away.
                statements: list[Signed] = []
                for own in self.durable.sent:
                    statements += self._falsify(lie, message.to, own)
                if statements != list(self.durable.sent):
                    self._switch.count_lie()
                return [replace(message, statements=tuple(statements))]
        if outgoing != [message]:
            self._switch.count_lie()
        return outgoing

    def _falsify(self, lie: Lie, listener: str, statement: Signed) -> list[Signed]:
        """Returns what `listener` gets instead of one of this member's statements.

        Equivocation forges the value for half of the honest members. Amnesia hides in each VIEW-CHANGE what
        was prepared, and adds such a VIEW-CHANGE to each COMMIT.
        """
        if lie.kind == "equivocate":
            honest = [name for name in self.members if name not in lie.liars]
            deceived = honest[(len(honest) + 1) // 2 :]
            if listener in deceived and statement.kind != "VIEW-CHANGE":
                return [self.sign(replace(statement, value=forge_value(statement.value)))]
        elif statement.kind == "COMMIT":
            return [statement, self.sign(Signed("VIEW-CHANGE", statement.view + 1, b"", self.name))]
        elif statement.kind == "VIEW-CHANGE":
            return [self.sign(Signed("VIEW-CHANGE", statement.view, b"", self.name))]
        return [statement]
