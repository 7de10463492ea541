"""Agreement on one value although f of 3f + 1 members lie (Castro and Liskov, "Practical Byzantine Fault
Tolerance", 1999; the numbers are its sections).

- In each view one member is the primary. It proposes a client's value (PRE-PREPARE).
- A member accepts one proposal per view, and tells everybody (PREPARE). With a quorum of equal PREPAREs it is
  *prepared*: no other value can be prepared in this view. It tells everybody that too (COMMIT).
- With a quorum of equal COMMITs the value is *decided*: every quorum now has an honest member that is
  prepared with it.
- A member that has waited too long leaves the view, and reports what it has prepared (VIEW-CHANGE). The next
  primary needs a quorum of such reports, and must propose the latest prepared value among them.

A quorum is 2f + 1 members, so the honest ones can form one alone. Any two quorums share f + 1 members. At
least one of those is honest, and it neither votes for two values nor forgets what it has prepared (4.5.1).

Unlike in the paper there is one sequence number, the primary sends a PREPARE like everybody else, NEW-VIEW is
a PRE-PREPARE with its proof, and clients do not sign.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from faultlab.contract.byzantine import max_faulty, safe_quorum
from faultlab.contract.facts.byzantine import Acceptance, Decision
from faultlab.runtime.hosted.protocol import Answer, MemberContext, Message, ProtocolRole, Request

from .messages import NEVER, Certificate, DurableState, Kind, Repeats, Says, Signed, quote_value
from .rules import BrokenRule

MAX_VALUE_BYTES: Final = 1024
_VIEWS_KEPT: Final = 8


class Replica(ProtocolRole[DurableState]):
    """An honest member."""

    def __init__(self, context: MemberContext, durable: DurableState) -> None:
        super().__init__(context, durable)
        self.members = self.group["member"]
        self.others = tuple(name for name in self.members if name != self.name)
        self.f = max_faulty(len(self.members))
        self.quorum: int = self.settings.quorum or safe_quorum(len(self.members))
        self.log: dict[tuple[Kind, int], dict[tuple[str, bytes], Signed]] = defaultdict(dict)
        """Valid statements by kind and view, then by member and value."""
        self.views = dict.fromkeys(self.members, 0)  # The latest view that each member has asked for.
        known = (*durable.prepared, *durable.sent)
        self.request = next((earlier.value for earlier in known if earlier.value), None)
        """A value that awaits a decision. Without one, an idle primary is not a faulty one."""
        self.clients: list[str] = []  # The clients that wait for the decision.
        self.waited_ticks = 0  # Ticks that it has waited for a decision in this view.
        self.quiet_ticks = 0  # Ticks since it last sent anything to the others.
        self.follow(self.primary(durable.view), durable.view)
        for statement in durable.sent:
            self.record(statement)

    def primary(self, view: int) -> str:
        """Returns the primary of a view.

        Members take turns, so no liar can make itself primary, and one of f + 1 in a row is honest (4).
        """
        return self.members[view % len(self.members)]

    def step(self, message: Message) -> None:
        """Takes a client's request or other members' statements, and then acts on them."""
        match message:
            case Request(client, _, _, args):
                self.on_request(client, args[0] if args else None)
            case Says(_, _, statement):
                self.receive(statement)
            case Repeats(_, _, request, statements):
                self.request = self.request or request
                for statement in statements:
                    self.receive(statement)
        self.advance()

    def advance(self) -> None:
        """Takes every step that the log allows, and answers the waiting clients once a value is decided."""
        if not self.durable.committed:
            self.join_view_change()
            self.pre_prepare()
            self.prepare()
            self.commit()
            self.decide()
        if self.durable.committed and self.clients:
            self.send(self.clients, Answer, self.durable.committed[0].value)
            self.clients = []

    # The client (4.1).

    def on_request(self, client: str, value: bytes | None) -> None:
        """Takes a proposal, or a read if `value` is None.

        The client cannot tell whether this member is honest, so it waits for f + 1 equal answers.
        """
        if value is not None and not 0 < len(value) <= MAX_VALUE_BYTES:
            self.send(client, Answer, f"-ERR a value has 1 to {MAX_VALUE_BYTES} bytes")
        elif value is None and not (self.durable.prepared or self.durable.committed):
            self.send(client, Answer, None)  # A prepared member cannot say so: others may have decided.
        elif self.rule == BrokenRule.ANSWER_UNDECIDED and self.request:
            self.send(client, Answer, self.request)
        else:
            self.request = value or self.request
            self.clients.append(client)

    # Normal-case operation (4.2).

    def pre_prepare(self) -> None:
        """Proposes one value, if this member is the primary and has not proposed in this view.

        After a view change it attaches a quorum of reports, so that the others can check its choice (4.4).
        """
        view = self.durable.view
        if self.primary(view) != self.name or self.has_sent("PRE-PREPARE"):
            return
        reports = {report.member: report for report in self.log["VIEW-CHANGE", view].values()}
        if view > 0 and len(reports) < self.quorum:
            return
        value = self.get_required_value(reports.values()) or self.request
        if not value:
            return
        if view > 0:
            self.emit("LeaderElected", f"is the primary of view {view}", term=view, leader=self.name)
        self.broadcast("PRE-PREPARE", value, proof=tuple(reports.values()))

    def prepare(self) -> None:
        """Broadcasts PREPARE for the view's first proposal, if there is one and this member has not voted.

        Only the first gets a vote, so a primary that sends two cannot win two quorums.
        """
        for proposal in self.log["PRE-PREPARE", self.durable.view].values():
            votes = [statement.value for statement in self.durable.sent if statement.kind == "PREPARE"]
            again = self.rule == BrokenRule.PREPARE_TWICE and proposal.value not in votes
            if not votes or again:
                self.request = self.request or proposal.value
                self.emit(
                    "Accepted",
                    f"accepts {quote_value(proposal.value)} from {proposal.member} in view {proposal.view}",
                    term=proposal.view,
                    weight="detail",
                    facts=Acceptance(quote_value(proposal.value)),
                )
                self.broadcast("PREPARE", proposal.value)

    def commit(self) -> None:
        """Announces that it is prepared, and saves the PREPAREs to prove that in a view change.

        It cannot decide yet: it may be the only prepared member, and the next primary may not hear from it.
        """
        prepared = self.find_certificate("PREPARE", self.durable.view)
        if prepared and not self.has_sent("COMMIT"):
            self.request = self.request or prepared[0].value
            self.durable = replace(self.durable, prepared=prepared)
            self.moment("prepared")
            self.broadcast("COMMIT", prepared[0].value)

    def decide(self) -> None:
        """Decides on a quorum of COMMITs: f + 1 honest members are prepared, so every later primary hears.

        A certificate of any view will do, so that a member that was left behind catches up.
        """
        deciding_kind: Kind = "PREPARE" if self.rule == BrokenRule.SKIP_COMMIT else "COMMIT"
        if committed := self.find_certificate_in_any_view(deciding_kind):
            self.durable = replace(self.durable, committed=committed)
            self.moment("decided")
            value = quote_value(committed[0].value)
            signers = tuple(sorted(statement.member for statement in committed))
            message = f"decides {value} on the commits of {', '.join(signers)}"
            self.emit("Decided", message, facts=Decision(value, signers))

    # View changes (4.4), and when to begin one (4.5.2).

    def tick(self) -> None:
        """Moves to the next view if the primary takes too long, and repeats statements after a quiet spell.

        No member can tell a silent liar from a slow member.
        """
        view = self.durable.view
        self.quiet_ticks += 1
        undecided = self.request and not self.durable.committed
        # The timer runs only once a quorum has come this far, or one member could run ahead for ever.
        arrived = sum(member_view >= view for member_view in self.views.values()) >= self.quorum
        if undecided and arrived and self.rule != BrokenRule.NEVER_CHANGE_VIEW:
            self.waited_ticks += 1
            # The timeout doubles with each view, here up to 8 times the first, so a slow network gets time.
            if self.waited_ticks >= self.settings.view_ticks * 2 ** min(view, 3):
                self.change_view(view + 1)
                self.advance()
        if self.quiet_ticks >= self.settings.view_ticks // 2:
            self.repeat()

    def join_view_change(self) -> None:
        """Follows once f + 1 members have left this view. One of them is honest, whereas f could all lie."""
        view = sorted(self.views.values(), reverse=True)[self.f]  # The latest that f + 1 have reached.
        if view > self.durable.view:
            self.change_view(view)

    def change_view(self, view: int) -> None:
        """Moves to `view`, stops voting in the old one, and broadcasts a VIEW-CHANGE.

        That reports what this member has prepared, which may be decided elsewhere. Old views are dropped from
        the log.
        """
        self.durable = replace(self.durable, view=view, sent=())
        self.waited_ticks = 0
        for old in [key for key in self.log if key[1] < view - _VIEWS_KEPT]:
            del self.log[old]
        self.emit("ViewChanged", f"asks for view {view}, led by {self.primary(view)}", term=view)
        self.follow(self.primary(view), view)
        if prepared := self.durable.prepared:
            self.broadcast("VIEW-CHANGE", prepared[0].value, prepared[0].view, prepared)
        else:
            self.broadcast("VIEW-CHANGE", b"")

    def get_required_value(self, reports: Iterable[Signed]) -> bytes:
        """Returns the value that a new primary must propose, because it may be decided; empty if none is."""
        latest = max(reports, key=lambda report: report.prepared_in, default=None)
        return b"" if latest is None or self.rule == BrokenRule.IGNORE_PREPARED else latest.value

    # The log.

    def receive(self, statement: Signed) -> None:
        """Logs a statement if it is new and valid. Its signature counts, not who passed it on."""
        known = (statement.member, statement.value) in self.log.get((statement.kind, statement.view), ())
        if not known and self.is_valid(statement):
            self.record(statement)

    def record(self, statement: Signed) -> None:
        """Adds a valid statement to the log.

        A VIEW-CHANGE also raises the view that its signer is known to be in.
        """
        self.log[statement.kind, statement.view][statement.member, statement.value] = statement
        if statement.kind == "VIEW-CHANGE":
            self.views[statement.member] = max(self.views[statement.member], statement.view)

    def is_valid(self, statement: Signed) -> bool:
        """Returns whether a statement has a valid signature and, if it makes a claim, a valid proof."""
        member = statement.member
        view = statement.view
        proof = statement.proof
        if member not in self.members or view < 0:
            return False
        if not self.signer.verify(member, statement.content, statement.signature):
            return False
        if statement.kind == "VIEW-CHANGE":
            # A liar can hide that it was prepared, but cannot invent it: that takes a quorum's signatures.
            if statement.prepared_in == NEVER:
                return not statement.value
            return (
                statement.prepared_in < view
                and all(vote.value == statement.value for vote in proof)
                and self.is_quorum(proof, "PREPARE", statement.prepared_in)
            )
        if statement.kind == "PRE-PREPARE":
            # The new primary may be a liar too, so each member repeats its choice from the same reports.
            justified = view == 0 or (
                self.is_quorum(proof, "VIEW-CHANGE", view)
                and self.get_required_value(proof) in (b"", statement.value)
            )
            return member == self.primary(view) and justified and bool(statement.value)
        return bool(statement.value)

    def is_quorum(self, proof: Certificate, kind: Kind, view: int) -> bool:
        """Returns whether a proof consists of valid statements of this kind and view, by a quorum."""
        signers = {vote.member for vote in proof}  # A set, so that a liar cannot count one member twice.
        if len(signers) < self.quorum:
            return False
        return all(vote.kind == kind and vote.view == view and self.is_valid(vote) for vote in proof)

    def find_certificate(self, kind: Kind, view: int) -> Certificate:
        """Returns a quorum of logged statements of this kind and view with one value, or an empty tuple."""
        by_value: dict[bytes, list[Signed]] = defaultdict(list)
        for statement in self.log[kind, view].values():
            by_value[statement.value].append(statement)
        for equal in by_value.values():
            if len(equal) >= self.quorum:
                return tuple(equal)
        return ()

    def find_certificate_in_any_view(self, required_kind: Kind) -> Certificate:
        """Returns a quorum of equal statements from one of the views in the log, or nothing."""
        for kind, view in self.log:
            if kind == required_kind and (certificate := self.find_certificate(kind, view)):
                return certificate
        return ()

    def has_sent(self, kind: Kind) -> bool:
        """Returns whether this member has made a statement of this kind in the current view."""
        return any(statement.kind == kind for statement in self.durable.sent)

    def sign(self, statement: Signed) -> Signed:
        """Returns the statement with this member's signature."""
        return replace(statement, signature=self.signer.sign(statement.content))

    def broadcast(self, kind: Kind, value: bytes, prepared_in: int = NEVER, proof: Certificate = ()) -> None:
        """Signs a statement and sends it to all. It is durable first, so a restart cannot contradict it."""
        statement = self.sign(Signed(kind, self.durable.view, value, self.name, prepared_in, proof))
        self.durable = replace(self.durable, sent=(*self.durable.sent, statement))
        self.quiet_ticks = 0
        self.record(statement)
        self.send(self.others, Says, statement)

    def repeat(self) -> None:
        """Passes on this view's statements, and the proof of a decision, to members that may lack them."""
        current: list[Signed] = []
        for (_, view), statements in self.log.items():
            if view == self.durable.view:
                current.extend(statements.values())
        earlier = [commit for commit in self.durable.committed if commit not in current]
        self.quiet_ticks = 0
        self.send(self.others, Repeats, self.request, (*current, *earlier))
