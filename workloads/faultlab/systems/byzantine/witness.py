"""What a member can find out about the others. Agreement depends on none of it.

Two signed statements that contradict each other prove a lie. Silence proves nothing, because the member or
the network may only be slow.
"""

from collections.abc import Set

from faultlab.contract.facts.byzantine import ProvenLie, Suspicion
from faultlab.runtime.hosted.protocol import MemberContext, Message, Request

from .messages import DurableState, Signed
from .protocol import Replica


def find_contradiction(first: Signed, second: Signed) -> str | None:
    """Returns the lie that two statements of one member prove, `equivocate` or `amnesia`, or else None."""
    if first.kind == second.kind != "VIEW-CHANGE":
        # An honest member supports one value in each view.
        return "equivocate" if first.view == second.view and first.value != second.value else None
    for commit, report in ((first, second), (second, first)):
        if (commit.kind, report.kind) == ("COMMIT", "VIEW-CHANGE"):
            # A COMMIT shows that its signer was prepared in that view, which every later report must admit.
            return "amnesia" if report.prepared_in < commit.view < report.view else None
    return None


class Witness(Replica):
    """A member that publishes evidence and suspicions, as events and in its status."""

    def __init__(self, context: MemberContext, durable: DurableState) -> None:
        self.evidence: dict[str, dict[str, list[str]]] = {}
        """The two contradicting statements, by member and kind of lie."""
        super().__init__(context, durable)
        self.silent_ticks = dict.fromkeys(self.others, 0)  # Ticks since each member's last message.
        self.suspects: list[str] = []
        self.status_fields |= {"evidence": self.evidence, "suspects": self.suspects}

    def step(self, message: Message) -> None:
        """Handles a message. Any message from a member ends the suspicion against it."""
        if not isinstance(message, Request):
            self.silent_ticks[message.sender] = 0
            if message.sender in self.suspects:
                self.suspects.remove(message.sender)
        super().step(message)

    def tick(self) -> None:
        """Ticks the protocol, and reports a suspicion against each member that has been silent too long.

        That is three times as long as an honest member waits to repeat.
        """
        super().tick()
        for member in self.others:
            self.silent_ticks[member] += 1
            if self.silent_ticks[member] == self.settings.view_ticks * 3 // 2:
                self.suspects.append(member)
                message = f"suspects {member}, which has gone quiet"
                self.emit("Suspects", message, facts=Suspicion(member))

    def record(self, statement: Signed) -> None:
        """Logs a statement, and reports any lie that it proves together with its signer's earlier ones.

        Each kind of lie is kept as evidence and published once for each member.
        """
        member = statement.member
        for earlier in self.list_signed_by(member):
            lie = find_contradiction(earlier, statement)
            if lie and self.would_accuse(member) and lie not in self.evidence.setdefault(member, {}):
                self.evidence[member][lie] = [str(earlier), str(statement)]
                self.emit(
                    "LieProven",
                    f"proves that {member} lies ({lie}): it signed {earlier} and {statement}",
                    facts=ProvenLie(member, lie, (earlier.claim, statement.claim)),
                )
        super().record(statement)

    def list_signed_by(self, member: str) -> list[Signed]:
        """Returns the protocol messages in this replica's log that `member` signed, from all views."""
        statements: list[Signed] = []
        for logged in self.log.values():
            statements += [statement for statement in logged.values() if statement.member == member]
        return statements

    def would_accuse(self, member: str) -> bool:
        """Returns whether this member publishes evidence against `member`."""
        return member != self.name

    def why_not_ready(self, reachable: Set[str]) -> str | None:
        """Returns why the member is not ready, or None once it reaches a quorum."""
        if len(reachable) >= self.quorum:
            return None
        return f"reaches {len(reachable)} of {len(self.members)} members; a quorum is {self.quorum}"
