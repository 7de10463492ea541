"""A lock in the lab's own replicated store: a queue of all who want it, as etcd's lock has one.

The queue is a set named after the lock, whose members come in the order in which the log has added them.
Whoever is first has the lock. Behind each place stands a key with a deadline, `NAME:SECRET`, for as long as
its owner holds or waits. Only the request that takes the place makes that key: once it is gone it stays gone,
and whoever comes behind may clear the place away.

The fencing token is an index of the log: that of the entry that opens a session, which is what SESSION OPEN
answers. The session is for nothing else. It is opened when its owner is first in the queue already, and the
owner is still there after it. So each holder's token is greater than those of all before, whatever any clock
says.

Deadlines go by log time, which no member's clock can hurry but the leader's.
"""

import math
import re
import secrets
import time
from collections.abc import Sequence
from contextlib import suppress
from types import TracebackType
from typing import Any, Final, Self

from redis import Redis
from redis.backoff import NoBackoff
from redis.exceptions import RedisError, ResponseError
from redis.retry import Retry

from faultlab.locks.contract import PATIENCE_S, Busy, Hold, LockError, Lost, Unsure

RETRY_S: Final = 0.05
"""After a question that nobody answered, and the longest that the next in the queue sleeps."""
SHORTEST_PAUSE_S: Final = 0.001
LONGEST_PAUSE_S: Final = 0.5
"""Between two looks of who waits."""
QUICK_TURN_S: Final = 0.005
"""In which a lock is had and given back, as long as nothing else is known."""
RENEWALS: Final = 3
"""So often who waits renews its place in the time of a lease."""
_SECRET: Final = re.compile(r"[0-9a-f]{16}")

_Command = tuple[str | int, ...]


class RaftLock:
    """A `Locker` on a RaftCluster, through any of its members."""

    def __init__(
        self,
        members: Sequence[tuple[str, int]],
        timeout_s: float,
        user: str | None = None,
        password: str | None = None,
    ) -> None:
        """The members are tried in turn, the next one once a request has failed."""
        self.looks = 0
        self._turn_s = QUICK_TURN_S
        self._members: list[Any] = [
            Redis(
                host=host,
                port=port,
                username=user,
                password=password,
                socket_timeout=timeout_s,
                socket_connect_timeout=timeout_s,
                retry=Retry(NoBackoff(), 0),
                decode_responses=True,
                encoding_errors="surrogateescape",
                protocol=2,  # a set comes as a list, in its order
            )
            for host, port in members
        ]

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Acquires the lock; see `Locker.acquire` for arguments and errors. However short the wait, it tries
        every member before it raises Unsure, and clears expired places from the queue before it raises
        Busy."""
        answered = time.monotonic()
        deadline = math.inf if wait_s is None else answered + wait_s
        place = _Place(name, lease_s, self._turn_s)
        held, failures = False, 0
        try:
            while True:
                self.looks += 1
                began, doubt = time.monotonic(), None
                try:
                    token = self._poll(place)
                    if token is not None:
                        held, self._turn_s = True, place.turn_s
                        return Hold(name, place.secret, began + lease_s, token)
                    answered, failures = time.monotonic(), 0
                except Unsure as error:
                    doubt, failures = error, failures + 1
                now = time.monotonic()
                if doubt and failures >= len(self._members) and now >= min(deadline, answered + PATIENCE_S):
                    raise doubt
                if not doubt and now >= deadline and place.blocked:
                    raise Busy(f"{name} is held by somebody else")
                if now >= deadline + PATIENCE_S:
                    raise doubt or Unsure(f"the store answers too slowly to tell whether {name} is free")
                time.sleep(max(0.0, min(RETRY_S if doubt else place.pause_s(now), deadline - now)))
        except _NotAQueue as error:
            raise LockError(
                f"the key {name!r} holds data, not a lock: choose another name for the lock"
            ) from error
        finally:
            if place.secret and not held:
                with suppress(LockError):
                    self._leave(name, place.secret)

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease; see `Locker.extend` for errors."""
        began = time.monotonic()
        (there,) = self._ask(("PEXPIRE", _key(hold.name, hold.secret), _ms(lease_s)))
        if not there:
            raise Lost(_OVER.format(hold.name))
        return hold._replace(valid_until=began + lease_s)

    def release(self, hold: Hold) -> None:
        """Releases the lock."""
        for attempt in range(len(self._members)):
            try:
                removed = self._leave(hold.name, hold.secret)
            except Unsure:
                if attempt == len(self._members) - 1 or time.monotonic() >= hold.valid_until:
                    raise
            else:
                # An earlier attempt may have removed the place without our hearing of it.
                if removed or (attempt and time.monotonic() < hold.valid_until):
                    return
                raise Lost(_OVER.format(hold.name))

    def close(self) -> None:
        """Closes the connections."""
        for member in self._members:
            member.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _poll(self, place: "_Place") -> int | None:
        """The token, if the lock is ours now. Who waits reads only, but for what keeps its place."""
        asked: list[str] = []
        place.blocked = False
        if place.ahead and not place.gone:
            marks = place.marks()
            asked = [place.ahead[mark] for mark in marks]
            (there,) = self._ask(("EXISTS", *(_key(place.name, each) for each in asked)))
            if there:
                place.blocked = True
                place.move(marks[there - 1])
                if time.monotonic() < place.renew_at:
                    return None
        return self._claim(place, asked)

    def _claim(self, place: "_Place", asked: Sequence[str]) -> int | None:
        """Takes a place, or keeps it; the token, if it is the first. `asked`: who may be gone. A read may be
        behind, so the log has to say it before anybody's place is cleared away."""
        name, lease_ms, began = place.name, _ms(place.lease_s), time.monotonic()
        change: list[_Command] = [("SREM", name, *place.gone)] if place.gone else []
        if new := not place.secret:
            place.secret = secrets.token_hex(8)
            change += ("SET", _key(name, place.secret), "", "PX", lease_ms), ("SADD", name, place.secret)
        keys = [_key(name, each) for each in (place.secret, *asked)]
        # Sent together, these are carried out in their order.
        *_, (*_, found, queue), token, there = self._ask(
            *(("MULTI",), *change, ("MGET", *keys), ("SMEMBERS", name), ("EXEC",)),
            ("SESSION", "OPEN", "TTL", 1),
            ("PEXPIRE", keys[0], lease_ms),
        )
        if not all(map(_SECRET.fullmatch, queue)):
            raise _NotAQueue  # its members must not be cleared away as expired places
        if not there or place.secret not in queue:
            place.secret, place.ahead, place.gone = "", [], []  # too late: at the end of the queue again
            return None
        place.ahead = queue[: queue.index(place.secret)]
        place.gone = [each for each, value in zip(asked, found[1:], strict=True) if value is None]
        place.gone = [each for each in place.gone if each in place.ahead]
        place.renew_at = began + place.lease_s / RENEWALS
        if new:
            place.began = place.moved_at = time.monotonic()
            place.first = len(place.ahead)
        return None if place.ahead else int(token)

    def _leave(self, name: str, secret: str) -> bool:
        """Whether the place was still there."""
        *_, (there, _) = self._ask(("MULTI",), ("DEL", _key(name, secret)), ("SREM", name, secret), ("EXEC",))
        return bool(there)

    def _ask(self, *commands: _Command) -> list[Any]:
        """Sends all at once; their answers. Raises Unsure where there is none, or one refuses: the next
        question then goes to the next member."""
        pool = self._members[0].connection_pool
        connection = None
        try:
            connection = pool.get_connection()
            connection.send_packed_command(connection.pack_commands(commands))
            answers = [_answer(connection) for _ in commands]
            for answer in answers:
                for each in answer if isinstance(answer, list) else [answer]:
                    if isinstance(each, ResponseError):
                        raise each
            return answers
        except (RedisError, OSError) as error:
            if str(error).startswith("WRONGTYPE"):
                raise _NotAQueue(str(error)) from error
            self._members.append(self._members.pop(0))
            sure = isinstance(error, ResponseError) and not str(error).startswith("UNKNOWN")
            raise Unsure(f"{'refused' if sure else 'no answer'}: {error or type(error).__name__}") from error
        finally:
            if connection is not None:
                pool.release(connection)


class _NotAQueue(LockError):
    """The key with the lock's name holds somebody's data."""


class _Place:
    """A position in a lock's queue."""

    def __init__(self, name: str, lease_s: float, turn_s: float) -> None:
        self.name = name
        self.lease_s = lease_s
        self.turn_s = turn_s
        """How long each of those ahead seems to have the lock."""
        self.secret = ""
        """Empty where there is no place."""
        self.ahead: list[str] = []
        """The earlier waiters that were present at the last poll."""
        self.gone: list[str] = []
        """The expired waiters whose queue entries still exist."""
        self.blocked = False
        """Whether the last look found somebody ahead whose lease had not expired."""
        self.renew_at = 0.0
        self.began, self.first = 0.0, 0
        """When the place was taken, and how many were ahead then."""
        self.moved_at = 0.0
        """When some of them were last found to be gone."""

    def marks(self) -> list[int]:
        """Returns the waiters to poll: the next one ahead, then halfway to the front each time. The number
        that remain shows the queue's progress, however long it is."""
        marks = [len(self.ahead) - 1]
        while marks[-1]:
            marks.append(marks[-1] // 2)
        return marks

    def move(self, places: int) -> None:
        """So many of those ahead are gone."""
        if places:
            self.ahead, self.moved_at = self.ahead[places:], time.monotonic()

    def pause_s(self, now: float) -> float:
        """Until the next look: nearly everybody sleeps when the lock is given back, and who is next is awake
        soon after. The others ahead are taken to be twice as quick as those before them."""
        if self.gone:
            return SHORTEST_PAUSE_S
        of_this_turn_s = min((now - self.moved_at) / 3, RETRY_S)
        passed = self.first - len(self.ahead)
        if passed:
            self.turn_s = (now - self.began) / passed
        of_others_s = max(0, len(self.ahead) - 1) * self.turn_s / 2
        longest_s = min(LONGEST_PAUSE_S, self.lease_s / RENEWALS)
        return max(SHORTEST_PAUSE_S, min(of_this_turn_s + of_others_s, longest_s))


_OVER: Final = "{} is no longer held: its lease expired"


def _answer(connection: Any) -> Any:
    """An error, too, so that the answers behind it can be read."""
    try:
        return connection.read_response()
    except ResponseError as error:
        return error


def _key(name: str, secret: str) -> str:
    """Returns the key that backs a position in the queue."""
    return f"{name}:{secret}"


def _ms(time_s: float) -> int:
    return round(time_s * 1000)
