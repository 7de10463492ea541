"""The critical section of each lock, kept by a guard that sees all its clients.

A client reports that it enters, writes, and reports that it leaves. Each write goes to two registers. One
takes every write. The other refuses a token that is lower than the highest shown to it, at the entrance or
with a write. So one run shows what a lock guarantees by itself, and what fencing adds. Each register has a
ledger of who wrote, so that its final content can be compared with the acknowledged writes.

Two different things can go wrong. Tenures *overlap* if one enters while another is inside and may still rely
on its lease. A write is *stale* if a later tenure has begun since the writer entered: the writer was paused,
or its packet was late. An entrance can be late too, so a tenure counts as later only if its lease is valid
when it enters, or its token is the highest so far.

The guard reports only what it has seen. After a restart it does not know the tenures that had begun before,
and answers their writes with an error.
"""

import time
from collections import deque
from collections.abc import Callable
from typing import Any, Final

import msgspec

from faultlab.contract.facts import Facts
from faultlab.contract.facts.locks import GuardEvidence, LateWrite, LeaseExpiry, Recovery, TwoHolders
from faultlab.contract.locks import (
    EVIDENCE,
    HOLDER_RETURNED,
    HOLDERS,
    LEASE_EXPIRED,
    LEASES,
    LOCK_RECOVERED,
    OVERLAP,
    OVERLAP_ENDED,
    STALE_WRITE,
    SUPERSEDED,
    TIMELINE,
    TOKENS_RESTARTED,
    UNAVAILABLE_AFTER_S,
    Contents,
    GuardedRegister,
    LockCounts,
    parse_tenure_owner,
)
from faultlab.contract.web_ui.locks import LockTimeline, TenureSpan
from faultlab.runtime.hosted.protocol import Answer, Event, MemberContext, Message, ProtocolRole, Request
from faultlab.systems.locks.critical_section.recent import RecentActivity

MAX_LOCKS: Final = 64
MAX_TENURES: Final = 10_000
"""The tenures of one lock that the guard remembers, beside the latest one of each client."""

MAX_LEDGER: Final = 500
"""The writes that a register's ledger names. The oldest are forgotten, and only counted."""


class NoState(msgspec.Struct, frozen=True):
    """The guard's durable state, which is empty, so that no reply waits for a disk."""


class Tenure(msgspec.Struct):
    """One stay of a client in the critical section."""

    name: str
    token: int | None
    number: int
    """The tenure's position among the holders. A late entrance shares the position of the newest holder."""
    until_ms: int
    """When the lease ends, by the guard's clock. This is never later than the holder assumes."""
    entered_ms: int = 0
    gap_ms: int = 0
    """The time since the previous tenure of any client began."""
    is_expiry_reported: bool = False


class Register:
    """A value and who wrote it."""

    def __init__(self) -> None:
        self.value: str | None = None
        self._writes = 0
        self._ledger: deque[str] = deque(maxlen=MAX_LEDGER)

    def write(self, writer: str, value: str) -> None:
        """Stores the value, counts the write, and adds the writer to the ledger."""
        self.value = value
        self._writes += 1
        self._ledger.append(writer)

    def snapshot(self) -> GuardedRegister:
        """Returns a copy of the value, the number of writes and the ledger of writers."""
        return GuardedRegister(self.value, self._writes, tuple(self._ledger))


class Section:
    """The state that one lock protects. `epoch_ms` is the Unix time at which the guard's clock was 0."""

    def __init__(self, lock: str, epoch_ms: int) -> None:
        self._lock = lock
        self._epoch_ms = epoch_ms
        self.recent = RecentActivity(lock)
        self.tenures: dict[str, Tenure] = {}
        self.inside: dict[str, Tenure] = {}
        """The tenures that have not left."""
        self.latest: dict[tuple[str, int], Tenure] = {}
        """The latest tenure of each client, by pod and number."""
        self.overlaps: dict[str, list[str]] = {}
        """The ongoing overlaps: for each tenure that entered second, the tenures that it met."""
        self.entered = 0
        self.newest = ""
        """The name of the last tenure that is known to have come after all others."""
        self.highest_token = 0
        self.open = Register()
        self.fenced = Register()
        self.counts = LockCounts()
        self._first_ms: int | None = None
        self._last_entered_ms = 0
        """When somebody last entered."""
        self._unavailable_ms = 0
        """How long the lock had been unavailable by then."""

    def begin_tenure(self, name: str, token: int | None, until_ms: int, now_ms: int) -> None:
        """Records that a client has got the lock, and raises the highest token to its token."""
        if self._first_ms is None:
            self._first_ms = self._last_entered_ms = now_ms
        gap_ms = now_ms - self._last_entered_ms
        self._unavailable_ms += _count_as_unavailable(gap_ms)
        self._last_entered_ms = now_ms
        self.recent.add_entrance(self._epoch_ms + now_ms)
        if until_ms > now_ms or (token or 0) > self.highest_token:
            self.entered += 1
            self.newest = name
        self.highest_token = max(self.highest_token, token or 0)
        tenure = Tenure(name, token, self.entered, until_ms, now_ms, gap_ms)
        self.tenures[name] = self.inside[name] = self.latest[parse_tenure_owner(name)] = tenure
        _drop_oldest(self.tenures)
        _drop_oldest(self.inside)
        _drop_oldest(self.latest)

    def end_tenure(self, name: str, now_ms: int) -> bool:
        """Records that a client has left, and returns whether it was inside."""
        tenure = self.inside.pop(name, None)
        if tenure is not None:
            self.recent.add_tenure(self._build_span(tenure, now_ms))
        return tenure is not None

    def build_timeline(self, now_ms: int) -> LockTimeline:
        """Returns the tenures and outages of the last seconds."""
        inside = (self._build_span(tenure, now_ms) for tenure in self.inside.values())
        return self.recent.build_timeline(inside, self._epoch_ms + now_ms)

    def _build_span(self, tenure: Tenure, now_ms: int) -> TenureSpan:
        """Returns a tenure's span up to now, or up to the end of its lease."""
        return TenureSpan(
            self._lock,
            parse_tenure_owner(tenure.name)[0],
            self._epoch_ms + tenure.entered_ms,
            self._epoch_ms + min(now_ms, tenure.until_ms),
            tenure.token,
            expired=tenure.until_ms <= now_ms,
        )

    def get_tenure(self, name: str) -> Tenure:
        """Returns a tenure by its name. Raises ValueError if the guard does not know it."""
        tenure = self.inside.get(name) or self.tenures.get(name)
        if tenure is None:
            raise ValueError("the guard has not seen this holder enter, and may have restarted since")
        return tenure

    def forget_tokens(self) -> None:
        """Accepts low tokens again. Whoever is inside stays inside, and may still overlap or write late."""
        self.latest.clear()
        self.highest_token = 0

    def holders(self, now_ms: int) -> dict[str, int | None]:
        """Returns the tokens of the tenures that are inside with a valid lease, by name."""
        return {name: tenure.token for name, tenure in self.inside.items() if tenure.until_ms > now_ms}

    def leases_left_ms(self, now_ms: int) -> dict[str, int]:
        """Returns the time left on the lease of each current holder."""
        return {name: self.inside[name].until_ms - now_ms for name in self.holders(now_ms)}

    def list_superseded_pods(self) -> list[str]:
        """Returns the pods with a client that has not left, although a later holder has entered."""
        superseded = (name for name, tenure in self.inside.items() if tenure.number < self.entered)
        return sorted({parse_tenure_owner(name)[0] for name in superseded})

    def get_counts(self, now_ms: int) -> LockCounts:
        """Returns the lock's counts of holders, overlaps and stale writes, with the percentage of the time
        from its first tenure to `now_ms` in which it was available.
        """
        if self._first_ms is None or now_ms <= self._first_ms:
            return self.counts
        unavailable_ms = self._unavailable_ms + _count_as_unavailable(now_ms - self._last_entered_ms)
        share = 1 - unavailable_ms / (now_ms - self._first_ms)
        return msgspec.structs.replace(self.counts, available_percent=round(100 * share, 1))


def _drop_oldest(tenures: dict[Any, Tenure]) -> None:
    """Removes the first entry if there are more than MAX_TENURES."""
    if len(tenures) > MAX_TENURES:
        del tenures[next(iter(tenures))]


def _count_as_unavailable(time_ms: int) -> int:
    """Returns how much of a gap between two tenures counts as unavailable: all of it or none."""
    return time_ms if time_ms > UNAVAILABLE_AFTER_S * 1000 else 0


class Guard(ProtocolRole[NoState]):
    """Keeps the critical sections and detects violations. It is the only member of its group."""

    def __init__(
        self, context: MemberContext, durable: NoState, now: Callable[[], float] = time.monotonic
    ) -> None:
        super().__init__(context, durable)
        self._now = now
        self._epoch_ms = time.time_ns() // 1_000_000 - self._now_ms
        self._sections: dict[str, Section] = {}

    def step(self, message: Message) -> None:
        """Answers a client's command. `system.py` says what each command means."""
        if not isinstance(message, Request):
            return
        try:
            answer = self._run_command(message.command, [arg.decode() for arg in message.args])
        except (ValueError, KeyError) as error:
            answer = f"-ERR {message.command}: {str(error) or type(error).__name__}"
        self.send(message.sender, Answer, answer)

    def tick(self) -> None:
        """Refreshes the status and ends expired overlaps, as an unavailable lock causes no requests."""
        now_ms = self._now_ms
        self.status_fields = {
            lock: {
                **msgspec.to_builtins(section.get_counts(now_ms)),
                HOLDERS: section.holders(now_ms),
                LEASES: section.leases_left_ms(now_ms),
                SUPERSEDED: section.list_superseded_pods(),
                TIMELINE: section.build_timeline(now_ms),
            }
            for lock, section in self._sections.items()
        }
        for lock, section in self._sections.items():
            self._report_expiries(lock, section, now_ms)
            self._end_overlaps(lock, section)

    def _report_expiries(self, lock: str, section: Section, now_ms: int) -> None:
        """Emits an event for each lease that has just run out. A killed holder cannot record that itself."""
        for tenure in section.inside.values():
            has_expired = tenure.entered_ms < tenure.until_ms <= now_ms
            if has_expired and not tenure.is_expiry_reported:
                expiry = LeaseExpiry(lock, tenure.name, now_ms - tenure.until_ms)
                sentence = f"sees that the lease of {tenure.name} has run out"
                self.emit(LEASE_EXPIRED, sentence, weight="detail", facts=expiry)
            tenure.is_expiry_reported = has_expired

    @property
    def numbers(self) -> dict[str, tuple[str, str, dict[str, int]]]:
        """Returns labelled counters for `/metrics`, in the format of `runtime.metrics`."""
        counts = self._collect_counts()
        return {
            "lock_overlaps": (
                "Times that a client entered while another holder's lease was still valid.",
                "lock",
                {lock: count.overlaps for lock, count in counts.items()},
            ),
            "lock_stale_writes": (
                "Writes by a superseded holder that a register without a token check accepted.",
                "lock",
                {lock: count.stale_accepted for lock, count in counts.items()},
            ),
            "lock_stale_writes_refused": (
                "Writes by a superseded holder that a register with a token check refused.",
                "lock",
                {lock: count.stale_refused for lock, count in counts.items()},
            ),
        }

    def _collect_counts(self) -> dict[str, LockCounts]:
        """Returns the current counts of each critical section, by the name of its lock."""
        now_ms = self._now_ms
        return {lock: section.get_counts(now_ms) for lock, section in self._sections.items()}

    def _run_command(self, command: str, args: list[str]) -> object:
        """Executes a client's command and returns the reply. Raises ValueError beyond MAX_LOCKS locks."""
        if command == "CLOCK":
            return self._now_ms
        if command == "COUNTS":
            return msgspec.json.encode(self._collect_counts())
        if command == "CONTENTS":
            section = self._sections.get(args[0]) or Section(args[0], self._epoch_ms)
            return msgspec.json.encode(Contents(section.open.snapshot(), section.fenced.snapshot()))
        lock, name, *rest = args
        if lock not in self._sections:
            if len(self._sections) >= MAX_LOCKS:
                raise ValueError(f"a guard has {MAX_LOCKS} locks at most")
            self._sections[lock] = Section(lock, self._epoch_ms)
        section = self._sections[lock]
        if command == "ENTER":
            token, until_ms = rest
            return self._enter(lock, section, name, int(token) if token else None, int(until_ms))
        if command == "WRITE":
            return self._write(lock, section, name, rest[0])
        if command == "WAITED":
            self._report_recovery(lock, section, min(int(rest[0]), section.get_tenure(name).gap_ms))
            return "+OK"
        if command == "EXTEND":
            if name in section.inside:
                section.inside[name].until_ms = int(rest[0])
            return "+OK"
        section.end_tenure(name, self._now_ms)
        self._end_overlaps(lock, section)
        return "+OK"

    def _end_overlaps(self, lock: str, section: Section) -> None:
        """Removes each overlap whose clients no longer both hold the lock, and emits an event for it."""
        if not section.overlaps:
            return
        holders = section.holders(self._now_ms)
        for name, met in list(section.overlaps.items()):
            if name not in holders or not any(other in holders for other in met):
                del section.overlaps[name]
                sentence = f"sees that {name} and {met[-1]} no longer both hold {lock}"
                ended = TwoHolders(lock, name, met[-1])
                self.emit(OVERLAP_ENDED, sentence, weight="detail", facts=ended)

    def _report(
        self, event: str, message: str, violation: TwoHolders | LateWrite, evidence: GuardEvidence
    ) -> None:
        """Emits a violation, and its evidence as a separate event, which no timeline shows."""
        self._announce(event, message, violation)
        self.emit(EVIDENCE, f"records the details for {violation.lock}", weight="checkpoint", facts=evidence)

    def _announce(self, event: str, message: str, facts: Facts | None = None) -> None:
        """Emits an event about a lock. Unlike `emit`, it does not put the guard's name first."""
        self._events.append(Event(type=event, message=message, facts=facts))

    def _report_recovery(self, lock: str, section: Section, unavailable_ms: int) -> None:
        """Emits an event if nobody got the lock for long enough that it counts as unavailable."""
        if _count_as_unavailable(unavailable_ms):
            section.recent.confirm_outage(unavailable_ms)
            longest_ms = max(unavailable_ms, section.counts.longest_outage_ms or 0)
            section.counts = msgspec.structs.replace(section.counts, longest_outage_ms=longest_ms)
            message = (
                f"the {lock} lock is available again: nobody could get it for {unavailable_ms / 1000:.1f} s"
            )
            self._announce(LOCK_RECOVERED, message, Recovery(lock, unavailable_ms))

    def _end_previous_tenure(self, lock: str, section: Section, name: str, token: int | None) -> None:
        """Ends the previous tenure of a client that enters with a valid lease, and compares their tokens.

        A client holds the lock once at a time. So a lower token than its previous one proves that the lock's
        servers have lost their data, and no later write would ever pass the old highest token.
        """
        pod, client = parse_tenure_owner(name)
        previous = section.latest.get((pod, client))
        if previous is None:
            return
        if section.end_tenure(previous.name, self._now_ms):
            away_ms = self._now_ms - previous.entered_ms
            message = f"{pod} is back after {away_ms / 1000:.1f} s, and has the lock again"
            self._announce(HOLDER_RETURNED, message, Recovery(lock, away_ms))
        if token is not None and token < (previous.token or 0):
            section.forget_tokens()
            self._announce(TOKENS_RESTARTED, f"{lock} lost its data: its tokens start again at {token}")

    @property
    def _now_ms(self) -> int:
        return int(self._now() * 1000)

    def _enter(self, lock: str, section: Section, name: str, token: int | None, until_ms: int) -> str:
        """Records the start of a tenure, raises the highest token to its token, and returns `+OK`.

        If another holder's lease is still valid, counts and reports an overlap, but admits the client all the
        same.
        """
        now_ms = self._now_ms
        if until_ms > now_ms:  # Otherwise this message may have been overtaken by the client's next one.
            self._end_previous_tenure(lock, section, name, token)
        # A client that enters after its own lease has expired knows that, so this is not an overlap.
        inside = [tenure for tenure in section.inside.values() if min(tenure.until_ms, until_ms) > now_ms]
        section.begin_tenure(name, token, until_ms, now_ms)
        counts = section.counts
        section.counts = msgspec.structs.replace(counts, holds=counts.holds + 1)
        if inside:
            section.counts = msgspec.structs.replace(section.counts, overlaps=counts.overlaps + 1)
            section.overlaps[name] = [tenure.name for tenure in inside]
            first = inside[-1].name
            left_ms = inside[-1].until_ms - now_ms
            overlap = TwoHolders(lock, name, first)
            self._report(
                OVERLAP,
                f"{lock} has two holders at once: the first still has {left_ms / 1000:.1f} s of its lease",
                overlap,
                GuardEvidence(overlap=overlap, lease_left_ms=left_ms),
            )
        return "+OK"

    def _write(self, lock: str, section: Section, name: str, value: str) -> list[int]:
        """Writes to both registers, and returns 1 or 0 for whether the open and the fenced one accepted.

        The open one always accepts, and the fenced one refuses a token below the highest. A write by a holder
        that is not the latest is reported as stale. Raises ValueError for an unknown tenure.
        """
        tenure = section.get_tenure(name)
        before = section.fenced.value
        section.open.write(name, value)
        taken = tenure.token is None or tenure.token >= section.highest_token
        if taken:
            section.fenced.write(name, value)
        if tenure.number < section.entered:
            self._report_stale_write(lock, section, tenure, before, taken=taken)
        return [1, int(taken)]

    def _report_stale_write(
        self, lock: str, section: Section, tenure: Tenure, before: str | None, *, taken: bool
    ) -> None:
        """Counts and reports a write that came after another client entered.

        `taken` says whether the fenced register accepted the write.
        """
        counts = section.counts
        section.counts = msgspec.structs.replace(
            counts,
            stale_accepted=counts.stale_accepted + 1,
            stale_refused=counts.stale_refused + (not taken),
        )
        highest_token = section.highest_token or None
        if not taken:
            message = f"{lock} refused a late write: token {tenure.token} is older than {highest_token}"
        elif tenure.token is None:
            message = f"{lock} accepted a late write: it has no token to check"
        else:
            message = f"{lock} accepted a late write: token {tenure.token} is still the highest"
        write = LateWrite(lock, tenure.name, section.newest, taken, tenure.token, highest_token)
        self._report(
            STALE_WRITE,
            message,
            write,
            GuardEvidence(
                late_write=write,
                lease_left_ms=tenure.until_ms - self._now_ms,
                before=before,
                after=section.fenced.value,
                highest_token=highest_token,
            ),
        )
