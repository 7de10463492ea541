"""Two-phase commit with presumed abort (Mohan, Lindsay and Obermarck, 1986), on PREPARE TRANSACTION.

1. The coordinator asks every participant to prepare. One that votes yes has made its changes durable, holds
   its locks, and may no longer decide by itself.
2. If all vote yes, the coordinator logs the commit. That write is the decision. It repeats the decision until
   all have confirmed it, and then forgets it.

An abort is not logged: a participant that asks about an unknown transaction is told to abort. Until it gets
an answer it is *in doubt*, and everybody who needs its rows waits with it.
"""

from typing import Final

import msgspec

from faultlab.contract.facts.shop import InDoubt, Resolution
from faultlab.contract.shop import SERVICES, CoordinatorSnapshot, Order, strip_load_prefix
from faultlab.runtime.hosted.protocol import Message

from ..member import Member, Unavailable
from ..rules import BrokenRule
from ..servers.commands import Envelope, Finish, ListPrepared, Prepared
from ..services.contract import STEPS
from ..services.database import Database, once
from .coordinators import Coordinators, send_heartbeats
from .lock_view import LockView

_ACTIONS: Final = {
    "place": {"orders": "place:confirmed", **{step.service: step.action for step in STEPS}},
    "cancel": {"orders": "cancelled", **{step.service: step.compensation for step in STEPS}},
}
_ABORTED: Final = "aborted"
_IN_DOUBT_POLLS: Final = 3
"""A transaction that stays prepared for this many polls is reported."""


class Begin(Message):
    request: str
    """Identifies one request of a customer; an order may have several."""
    kind: str
    order: Order


class Prepare(Message):
    name: str
    """The transaction's name: `COORDINATOR NUMBER REQUEST ORDER`."""
    kind: str
    order: Order


class Vote(Message):
    name: str
    refusal: str | None
    """The reason for a no, or None for a yes."""


class Decision(Message):
    name: str
    refusal: str | None
    """The reason for an abort, or None for a commit."""


class Finished(Message):
    name: str


class Inquiry(Message):
    name: str


def may_commit(participants: list[str], votes: dict[str, bool]) -> bool:
    """Returns the coordinator's decision: commit only if every participant has voted yes.

    `votes` has those that arrived in time. A silent participant may not have prepared, so it counts as a no.
    """
    return all(votes.get(participant, False) for participant in participants)


class Coordinator:
    """Collects votes and decides.

    Its table is the log of commits that not all participants have confirmed.
    """

    def __init__(self, member: Member) -> None:
        self._member = member
        self._votes: dict[str, dict[str, str | None]] = {}
        self._unconfirmed: dict[str, set[str]] = {}
        member.on(Begin, self._begin)
        member.on(Vote, self._on_vote)
        member.on(Finished, self._on_finished)
        member.on(Inquiry, self._on_inquiry)
        member.tasks.spawn(send_heartbeats(member))
        member.tasks.spawn(member.watch_idle("transactions", lambda: not (self._votes or self._unconfirmed)))
        for name in member.table:  # Recovery: what was logged must be committed.
            member.tasks.spawn(self._commit(name))

    async def _begin(self, begin: Begin) -> None:
        """Coordinates one transaction: collects the votes, and then aborts or commits it."""
        member = self._member
        name = f"{member.name} {member.rng.getrandbits(48):x} {begin.request} {begin.order.id}"
        participants = [member.group[service][0] for service in SERVICES]

        # Phase 1: collect the votes.
        votes = self._votes[name] = {}
        member.send(participants, Prepare, name, begin.kind, begin.order)
        await member.tasks.wait(name, member.settings.step_timeout_ms)
        if not may_commit(participants, {voter: refusal is None for voter, refusal in votes.items()}):
            # Presumed abort: nothing is logged or repeated, because whoever misses this will ask.
            self._publish_decision(begin.order, self._votes.pop(name), committed=False)
            member.send(participants, Decision, name, _find_first_refusal(participants, votes))
            return

        # Phase 2: log the decision. The host sends nothing until the log is on disk.
        await member.reach_failpoints("prepared")
        self._publish_decision(begin.order, self._votes.pop(name), committed=True)
        if member.rule != BrokenRule.FORGET_DECISION:
            member.table[name] = Envelope(begin.kind, begin.order)
        member.moment("decided")
        await self._commit(name)

    async def _commit(self, name: str) -> None:
        """Repeats the decision to commit until all have confirmed it, and then deletes it from the log.

        Only then can nobody ask about it any more.
        """
        member = self._member
        waiting = self._unconfirmed[name] = {member.group[service][0] for service in SERVICES}
        while waiting:
            member.send(sorted(waiting), Decision, name, None)
            if not await member.tasks.wait(("confirmed", name), member.settings.poll_ms):
                member.moment("unconfirmed")
        del self._unconfirmed[name]
        member.table.pop(name, None)

    def _publish_decision(self, order: Order, votes: dict[str, str | None], *, committed: bool) -> None:
        """Puts the latest decision into the status, for the page."""
        voters = {service: self._member.group[service][0] for service in SERVICES}
        cast = {service: votes[voter] or "yes" for service, voter in voters.items() if voter in votes}
        snapshot = CoordinatorSnapshot(order.id, cast, committed)
        self._member.status_fields["picture"] = msgspec.to_builtins(snapshot)

    def _on_vote(self, vote: Vote) -> None:
        """Records a participant's first vote, and wakes the transaction's task once all have voted."""
        if (votes := self._votes.get(vote.name)) is not None:
            votes.setdefault(vote.sender, vote.refusal)
            if len(votes) == len(SERVICES):
                self._member.tasks.wake(vote.name)

    def _on_finished(self, finished: Finished) -> None:
        """Records a participant's confirmation of a decision, and wakes the task once all have confirmed."""
        if waiting := self._unconfirmed.get(finished.name):
            waiting.discard(finished.sender)
            if not waiting:
                self._member.tasks.wake(("confirmed", finished.name))

    def _on_inquiry(self, inquiry: Inquiry) -> None:
        """Tells a participant in doubt the decision. A transaction that is not in the log has aborted."""
        name = inquiry.name
        if name in self._votes:
            return  # It is not decided yet.
        committed = name in self._unconfirmed or name in self._member.table
        self._member.send(inquiry.sender, Decision, name, None if committed else _ABORTED)


class Participant:
    """A service in two-phase commit.

    It keeps no state: its database knows what is prepared, even after a crash.
    """

    def __init__(self, member: Member, database: Database) -> None:
        self._member = member
        self._database = database
        self._polls: dict[str, int] = {}
        """How often each transaction has been seen prepared."""
        self._pending: dict[str, Decision] = {}
        """The decisions that arrived while the database was down."""
        self._view = LockView(member, database.service.name)
        member.on(Prepare, self._prepare)
        member.on(Decision, self._finish)
        member.tasks.spawn(self._inquire())

    async def _prepare(self, prepare: Prepare) -> None:
        """Phase 1: does the work without committing it, and votes.

        After a yes there is no way back. The vote is no if the database refuses the work or is unavailable.
        """
        database = self._database
        action = database.service.actions[_ACTIONS[prepare.kind][database.service.name]]
        # A duplicate of this message must not prepare again what has been committed.
        transaction = database.transaction(prepare.order, (once(prepare.name), *action))
        try:
            with self._view.track_preparing(prepare.order):
                refusal = (await database.run(transaction._replace(prepare_as=prepare.name))).refusal
        except Unavailable:
            refusal = _ABORTED
        self._view.on_voted(prepare.name, prepare.sender, prepare.order, refusal)
        self._member.send(prepare.sender, Vote, prepare.name, refusal)

    async def _finish(self, decision: Decision) -> None:
        """Phase 2: commits or rolls back, which releases the locks.

        Only a commit is confirmed. If the database is unavailable, the decision is kept for the next poll if
        a poll has seen the transaction.
        """
        name = decision.name
        commit = decision.refusal is None
        if commit:
            await self._member.reach_failpoints("beforeCommit")
        try:
            await self._member.execute(self._database.server, Finish(name, commit))
        except Unavailable:
            if name in self._polls:
                self._pending[name] = decision
            return
        self._view.on_finished(name)
        if self._polls.pop(name, 0) >= _IN_DOUBT_POLLS:
            text = (
                f"{'commits' if commit else 'aborts'} {strip_load_prefix(parse_order_id(name))}, "
                "and releases its locks"
            )
            self._member.report("DoubtResolved", text, Resolution(parse_order_id(name), commit))
        if commit:
            self._member.send(decision.sender, Finished, name)

    async def _inquire(self) -> None:
        """Looks for prepared transactions, for ever: their decision may have been lost, or never made.

        Finishes those whose decision is pending here, and treats the others as in doubt.
        """
        member = self._member
        reconnected = False
        while True:
            asked_ms = member.tasks.now_ms
            try:
                prepared: list[Prepared] = await member.execute(self._database.server, ListPrepared())
            except Unavailable:
                member.record_poll("prepared", idle=False)
                reconnected = True
            else:
                member.record_poll("prepared", idle=not prepared)
                self._polls = {
                    transaction.name: self._polls.get(transaction.name, 0) + 1 for transaction in prepared
                }
                self._view.keep_only(self._polls, asked_ms)
                pending = self._pending
                self._pending = {}
                for transaction in prepared:
                    if transaction.name in pending:
                        member.tasks.spawn(self._finish(pending[transaction.name]))
                    else:
                        self._handle_in_doubt(transaction, reconnected)
                reconnected = False
            await member.tasks.sleep(member.settings.poll_ms)

    def _handle_in_doubt(self, prepared: Prepared, reconnected: bool) -> None:
        """Asks the coordinator about a transaction that is still prepared at a second poll.

        That is all that a participant may do: the others may have committed. Reports `InDoubt` at poll
        `_IN_DOUBT_POLLS`, and aborts later only under the broken rule `ABORT_IN_DOUBT`.
        """
        member = self._member
        name = prepared.name
        coordinator = parse_coordinator(name)
        order = parse_order_id(name)
        polls = self._polls[name]
        if polls > 1:
            member.send(coordinator, Inquiry, name)
            self._view.on_found(name, coordinator, order)
        locks = tuple(table for table in prepared.tables if table not in ("inbox", "ledger"))
        if polls == _IN_DOUBT_POLLS:
            held = f", and keeps its rows in {' and '.join(locks)} locked" if locks else ""
            member.report(
                "InDoubt", f"is in doubt about {strip_load_prefix(order)}{held}", InDoubt(order, locks)
            )
        if polls > 1 and reconnected:
            text = f"has its database back, in which {strip_load_prefix(order)} is still prepared"
            member.report("StillPrepared", text, InDoubt(order, locks))
        if polls > _IN_DOUBT_POLLS and member.rule == BrokenRule.ABORT_IN_DOUBT:
            member.tasks.spawn(self._finish(Decision(coordinator, member.name, name, _ABORTED)))


class CommittingOrders(Participant):
    """The orders service: a participant that also begins transactions, and tells customers the decision."""

    def __init__(self, member: Member, database: Database) -> None:
        super().__init__(member, database)
        self._coordinators = Coordinators(member)
        self._requests: dict[str, str | None] = {}
        """Maps each request that a customer waits for to the one transaction that may commit it."""

    async def place(self, order: Order) -> str:
        """Places an order by two-phase commit, and returns `confirmed` or the refusal."""
        return await self._transact("place", order) or "confirmed"

    async def cancel(self, order: Order) -> str:
        """Cancels an order by two-phase commit, and returns `cancelled` or the refusal."""
        return await self._transact("cancel", order) or "cancelled"

    async def _transact(self, kind: str, order: Order) -> str | None:
        """Asks a coordinator to run a transaction, and returns its refusal, or None for a commit.

        Raises Unavailable if no decision comes in time.
        """
        member = self._member
        request = f"{member.rng.getrandbits(48):x}"
        member.send(self._coordinators.choose(), Begin, request, kind, order)
        self._requests[request] = None
        decision = await member.tasks.wait(("decision", request), member.settings.step_timeout_ms * 5 // 4)
        del self._requests[request]
        if decision is None:
            raise Unavailable("the coordinator has not announced a decision")
        refusal: str | None = decision.refusal
        return refusal

    def _is_awaited(self, name: str) -> bool:
        """Returns whether a customer waits for this transaction.

        A duplicated Begin makes two transactions. Only the first that this service hears of counts.
        """
        request = _request_of(name)
        if request in self._requests and self._requests[request] is None:
            self._requests[request] = name
        return self._requests.get(request) == name

    async def _prepare(self, prepare: Prepare) -> None:
        """Prepares a transaction whose request is still awaited, and votes no on any other."""
        if self._is_awaited(prepare.name):
            await super()._prepare(prepare)
        else:
            self._member.send(prepare.sender, Vote, prepare.name, _ABORTED)

    async def _finish(self, decision: Decision) -> None:
        """Commits or aborts a transaction as decided, and wakes the request that awaits the decision."""
        awaited = self._is_awaited(decision.name)
        await super()._finish(decision)
        if awaited:
            self._member.tasks.wake(("decision", _request_of(decision.name)), decision)


def _find_first_refusal(participants: list[str], votes: dict[str, str | None]) -> str:
    """Returns the reason for an abort, on which the customer's answer depends.

    That is the first refusal in the order of `participants`, where a missing vote counts as `_ABORTED`.
    """
    for participant in participants:
        if refusal := votes.get(participant, _ABORTED):
            return refusal
    return _ABORTED


def parse_coordinator(name: str) -> str:
    """Returns the coordinator in a transaction's name."""
    return name.partition(" ")[0]


def _request_of(name: str) -> str:
    """Returns the ID of the request that is part of a transaction's name."""
    return name.split(" ")[2]


def parse_order_id(name: str) -> str:
    """Returns the order in a transaction's name."""
    return name.rpartition(" ")[2]
