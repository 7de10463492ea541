"""Audits the creates of a generated load: each object must be there once, and its work must finish.

The trial uses this module too. It runs in the command line, which must not import Locust.
"""

import os
import re
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final
from urllib.parse import unquote

from faultlab.contract.audits import UndecidedError, read_audit_timeout_s

BY_ID: Final = "{id}"
"""Takes the place of the text of an object that shows only its id."""
PROGRESS_S: Final = 10
"""A backlog is draining if an object arrived or settled in this last part of the wait."""
RECENT_S: Final = 2
"""The creates of the load's last seconds came after the recovery, so no fault has touched their work."""
MIN_STALLED_SHARE: Final = 0.2
"""The share of those that does not finish if a worker is broken, or one of its few processes."""
_UNIQUE_TEXT: Final = re.compile("fl[0-9a-f]{10}")


class State(Enum):
    """What the latest read has shown about a created object."""

    UNKNOWN = auto()
    LOST = auto()
    PENDING = auto()
    DIVERTED = auto()
    """The object's job is in a state that the trial has not seen, as after a failure."""
    SETTLED = auto()


def flatten(body: Any, prefix: str = "") -> dict[str, Any]:
    """Returns the scalars in a JSON value, by names such as `owner.id`. Lists give their first item."""
    if isinstance(body, list):
        return flatten(body[0], f"{prefix}0.") if body else {}
    if not isinstance(body, dict):
        return {prefix[:-1] or "id": body}
    fields = {}
    for name, value in body.items():
        fields.update(flatten(value, f"{prefix}{name}."))
    return fields


def read_values(response: Any) -> dict[str, Any]:
    """Returns the scalars of a response's JSON, if it has any."""
    try:
        return flatten(response.json())
    except ValueError, RecursionError:
        return {}


def read_fields(response: Any) -> dict[str, Any]:
    """Returns the possible ids in a response's JSON, or else the id at the end of its Location header."""
    for values in (read_values(response), {"id": _get_last_segment(response.headers.get("Location", ""))}):
        ids = {
            name: value
            for name, value in values.items()
            if type(value) in (str, int) and str(value).strip(".")
        }
        if ids:
            break
    return ids


def count_listings(body: Any) -> Counter[str]:
    """Returns, for each unique text of the load, the most items of one list in a JSON value that have it.

    Only an item's own fields count, because several items may embed the same parent.
    """
    counts: Counter[str] = Counter()
    if isinstance(body, dict):
        for value in body.values():
            counts |= count_listings(value)
    elif isinstance(body, list):
        for item in body:
            values = item.values() if isinstance(item, dict) else [item]
            text = " ".join(value for value in values if isinstance(value, str))
            counts.update(set(_UNIQUE_TEXT.findall(text)))
    return counts


def _get_last_segment(path: str) -> str:
    return path.rstrip("/").rpartition("/")[2]


def extract_state(values: Mapping[str, Any], statuses: Sequence[str]) -> dict[str, Any]:
    """Returns a job's state: the values of its statuses, or without any, True for each field that is set."""
    if statuses:
        return {name: values.get(name) for name in statuses}
    return {name: True for name, value in values.items() if value is not None and value is not False}


@dataclass
class Create:
    """An acknowledged create. `name`, `shows` and `states` are from its `Call`."""

    name: str
    request: tuple[str, bytes | None]
    """The path with its query, and the body."""
    status: int
    shows: str
    states: Sequence[Mapping[str, Any]]
    path: str = ""
    """Where the object is read. Empty if the response had no id."""
    state: State = State.UNKNOWN
    job_state: Mapping[str, Any] = field(default_factory=dict)
    acknowledged_s: float = field(default_factory=time.monotonic)

    @property
    def key(self) -> str:
        """The object's id, as it is written in its path."""
        return _get_last_segment(self.path)

    @property
    def is_job(self) -> bool:
        """Whether the object shows work that goes on after its create."""
        return bool(self.states)

    def classify(self, response: Any) -> State:
        """Returns what the response to a read of `path` shows, and notes the state of its job."""
        if response.status_code in (404, 410):
            return State.LOST
        if not 200 <= response.status_code < 300:
            return State.UNKNOWN
        has_id = unquote(self.key) in map(str, read_fields(response).values())
        if self.shows in ("", BY_ID):
            is_found = has_id
        else:
            # The service may rewrite the text. But the text of another create means that its id was reused.
            is_found = self.shows in response.text or (has_id and not _UNIQUE_TEXT.search(response.text))
        if not is_found:
            # Without `shows`, nothing says that a stored object would look different.
            return State.LOST if self.shows else State.UNKNOWN
        if not self.states:
            return State.SETTLED
        values = read_values(response)
        *earlier, end = self.states
        self.job_state = extract_state(values, [name for name, value in end.items() if value is not True])
        if end.items() <= self.job_state.items():
            return State.SETTLED
        is_pending = any(self.job_state.items() <= state.items() for state in earlier)
        return State.PENDING if is_pending else State.DIVERTED


def list_replaced(creates: Sequence[Create]) -> Iterator[Create]:
    """Yields the creates whose id was acknowledged again, for another object.

    A request that gets the same id as the last time that it was sent may be idempotent, and replaces nothing.
    """
    owners: dict[str, Create] = {}
    latest_paths: dict[object, str] = {}
    for create in creates:
        if create.path and latest_paths.get(create.request) != create.path:
            if create.path in owners:
                yield owners[create.path]
            owners[create.path] = create
            latest_paths[create.request] = create.path


class CreateAudit:
    """The acknowledged creates of one process, and what has become of them. `headers` go with each read."""

    def __init__(self, headers: dict[str, str]) -> None:
        self.headers = headers
        self.acknowledged: list[Create] = []
        self.listed: dict[str, set[str]] = {}
        """The unique texts of the acknowledged creates, by the path whose response lists them."""
        self.listings: dict[str, Counter[str]] = {}
        """The most items with each text that one response has had, by the list's path."""
        self.wait_s = 0.0
        """The longest time for which `find_lost` waits."""
        self._is_draining = False

    def find_lost(self, host: str) -> list[str]:
        """Reads the objects until all have settled or `auditTimeout` ends, and names those that are gone.

        If that cannot be decided, it raises UndecidedError or the error of a request without a response.
        """
        creates = list(self.acknowledged)
        for create in list_replaced(creates):
            create.state = State.LOST
        # The newest show whether the workers run again, so they come first in case the time does not suffice.
        readable = [create for create in creates[::-1] if create.path and create.state is not State.LOST]
        self._poll(host, readable)
        lost = []
        unknown = []
        for create in creates:
            name = create.path or f"{create.name}, which answered {create.status} without an id"
            # With another status, a response without an id may report an error in its body.
            if create.state is State.LOST or (not create.path and create.status == 201):
                lost.append(name)
            elif create.state is State.UNKNOWN:
                unknown.append(name)
        if lost and self._is_draining:
            raise UndecidedError("objects were still arriving: raise auditTimeout")
        if unknown and not lost:
            problem = "could not be recognized, or read within auditTimeout"
            raise UndecidedError(f"{len(unknown)} objects {problem}, such as {unknown[0]}")
        return lost

    def find_unsettled(self, redelivery_s: float) -> list[str]:
        """Names the jobs that were unfinished when `find_lost` stopped waiting, or failed after the recovery.

        Raises UndecidedError if a backlog, a queue's redelivery within `redelivery_s` or chance may explain
        them.
        """
        recent = self._list_recent_jobs()
        failed = [create for create in recent if create.state is State.DIVERTED]
        stuck = [create for create in self.acknowledged if create.state is State.PENDING]
        names = [f"{create.path} {create.job_state or ''}"[:200].rstrip() for create in failed + stuck]
        if not names:
            return []
        problem = f"{len(names)} acknowledged creates were unfinished or had failed after {self.wait_s:g} s"
        if self._is_draining:
            raise UndecidedError(f"{problem}, and the backlog was still draining: raise auditTimeout")
        late = sum(create.state in (State.PENDING, State.DIVERTED) for create in recent)
        if late > MIN_STALLED_SHARE * len(recent):
            return names
        if not stuck:
            raise UndecidedError(f"{problem}, such as {names[0]}. So few may fail without any fault")
        if self.wait_s < redelivery_s:
            raise UndecidedError(
                f"{problem}, but later ones finished. A queue may have lost them, or may yet redeliver them: "
                f"set auditTimeout to {redelivery_s:g}s to decide"
            )
        return names

    def _list_recent_jobs(self) -> list[Create]:
        """Returns the jobs that were accepted after the recovery. Earlier ones may have met a fault."""
        jobs = [create for create in self.acknowledged if create.is_job]
        return [create for create in jobs if create.acknowledged_s > jobs[-1].acknowledged_s - RECENT_S]

    def find_duplicates(self, host: str) -> list[str]:
        """Names the creates that were sent once, and were listed more often, now or during the load.

        Without any, it raises UndecidedError if a list has never shown a create, as on a later page.
        """
        import requests

        duplicates = []
        unseen = []
        session = requests.Session()
        for path, texts in list(self.listed.items()):
            response = session.get(host + path, headers=self.headers, timeout=5, allow_redirects=False)
            if response.status_code != 200:
                raise UndecidedError(f"GET {path} answered {response.status_code}")
            counts = count_listings(response.json()) | self.listings.get(path, Counter())
            duplicates += [f"{text} in {path}" for text in texts if counts[text] > 1]
            unseen += [path for text in texts if not counts[text]]
        if unseen and not duplicates:
            raise UndecidedError(f"GET {unseen[0]} never listed {unseen.count(unseen[0])} of the new objects")
        return duplicates

    def _poll(self, host: str, creates: list[Create]) -> None:
        """Updates the states of the creates until all have settled or the time is over."""
        import requests
        from gevent.pool import Pool

        self.wait_s = read_audit_timeout_s(os.environ)
        deadline = time.monotonic() + self.wait_s
        errors: dict[str, Exception] = {}
        read_late: set[str] = set()
        session = requests.Session()

        def read(create: Create) -> None:
            if time.monotonic() > deadline + 4:  # The lab cuts an audit off soon after its deadline.
                return
            try:
                response = session.get(
                    host + create.path, headers=self.headers, timeout=5, allow_redirects=False
                )
            except requests.RequestException as error:
                errors[create.path] = error
                create.state = State.UNKNOWN
                return
            errors.pop(create.path, None)
            state = create.classify(response)
            if time.monotonic() > deadline - PROGRESS_S:
                read_late.add(create.path)
            if State.UNKNOWN not in (create.state, state) and state is not create.state:
                self._is_draining = time.monotonic() > deadline - PROGRESS_S
            create.state = state

        Pool(8).map(read, creates)
        recent = {create.path for create in self._list_recent_jobs()}
        while time.monotonic() < deadline:  # A worker may still be storing them, or working on them.
            creates = [
                create
                for create in creates
                if create.state is not State.SETTLED
                and (create.state is not State.DIVERTED or create.path in recent)
            ]
            if not creates:
                break
            time.sleep(0.5)
            Pool(8).map(read, creates)
        for create in creates:
            # On a slow machine one pass can fill the wait, and a worker may have stored the object since.
            if create.state is State.LOST and create.path not in read_late:
                create.state = State.UNKNOWN
        if errors:  # The lab sees only the errors that reach the Locust file.
            raise errors[min(errors)]
