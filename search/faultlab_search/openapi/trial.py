"""Tries a document's operations without faults, to learn which make a load and which an audit.

The result has no id or account of the trial. It only says which response supplies each id.
"""

import contextlib
import math
import shlex
import time
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

import httpx

from faultlab.load.api_audit import BY_ID, Create, State, count_listings, list_replaced, read_values
from faultlab.load.api_calls import USER_NAME, Call, Client, Id, Login, build_path
from faultlab.masking.masker import Masker
from faultlab.text import format_count, join_names
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_search.openapi.document import PARAMETER, ApiDocument, Operation, extract_noun
from faultlab_search.openapi.ids import guess_ids, is_declared_id
from faultlab_search.openapi.jobs import can_show_progress, list_states
from faultlab_search.openapi.login import has_credential, list_logins
from faultlab_search.openapi.safety import LeftOut, Reason, describe_left_out, find_objection
from faultlab_search.openapi.samples import Fields, Sampler
from faultlab_search.openapi.scalars import UNIQUE
from faultlab_search.openapi.service import Service

MAX_PASS_S: Final = 90
"""The time limit for each of the two passes over the operations."""
SLOW_S: Final = 1.5
"""A slower operation would often exceed the default `requestTimeout` without any fault."""
WORKER_WAIT_S: Final = 5
"""How long a new object may take to become readable."""
WATCH_S: Final = 15
"""How long the trial follows new objects, to see how their jobs end."""
WATCH_INTERVAL_S: Final = 0.02
"""A state that is shorter may be missed, but a fault will hardly catch a job in it either."""
MAX_QUOTE_LENGTH: Final = 300


class Trial:
    """The trial of one document. Only `run` sends requests.

    A POST that is no create is tried only if `actions` names it, or if the service `is_isolated`: a copy with
    fresh volumes and no route to the outside. Raises CliError if the document lacks one of the `actions`.
    `secrets` are the service's known ones, which are masked where a response is quoted.
    """

    def __init__(
        self,
        document: ApiDocument,
        headers: Mapping[str, str],
        *,
        allows_writes: bool,
        is_isolated: bool = False,
        actions: Collection[str] = (),
        secrets: Collection[str] = (),
    ) -> None:
        self.document = document
        self.calls: list[Call] = []
        self.login: Login | None = None
        self.left_out: dict[str, Reason | int] = {}
        """The reason or the HTTP status, by the operation's name."""
        self.succeeded: set[str] = set()
        """The operations that got a 2xx at least once."""
        self.server_errors: dict[str, int] = {}
        """The 5xx status of each operation that got one and never a 2xx. Sign-ups and logins count too."""
        self._operations: list[Operation] = []
        self._is_isolated = is_isolated
        self._named_actions = actions
        self._actions: set[str] = set()
        posts = [operation.name for operation in document.operations if operation.method == "POST"]
        for name in actions:
            if name not in posts:
                problem = f"--send {name[:100]}: expected a POST of {document.source}"
                raise CliError(
                    escape_to_one_line(f"{problem} ({join_names(posts, limit=20) or 'it has none'})")
                )
        # Parents come before their children. A read comes before the writes beside it, because it must also
        # work on an empty copy.
        for operation in sorted(
            document.operations, key=lambda operation: (operation.path.count("{"), operation.method != "GET")
        ):
            reason = find_objection(operation, document, allows_writes=allows_writes)
            is_named = operation.name in actions and reason in (Reason.ACTION, Reason.UNSAFE)
            if is_named or (is_isolated and reason is Reason.ACTION):
                self._actions.add(operation.name)
                reason = None if allows_writes else Reason.WRITE
            if reason:
                self.left_out[operation.name] = reason
            else:
                self._operations.append(operation)
        self._operations.sort(key=lambda operation: operation.name in self._actions)
        self._reads = {
            operation.route: operation for operation in self._operations if operation.method == "GET"
        }
        self._logins = (
            list_logins(document) if allows_writes and not has_credential(headers, document) else []
        )
        self.login_problem: str | None = None
        """The step at which the sign-up or the login failed, with its masked response; None if none did."""
        self._secrets = [*secrets, *(value.rpartition(" ")[2] for value in headers.values())]
        self._advises_header = True
        """Whether a 401 or a 403 is best solved by --header, and not by repairing the sign-up."""
        self._last_responses: dict[str, httpx.Response] = {}
        self._headers = headers
        self._client = Client(self._request, self.calls, dict(headers))
        self._own: dict[str, tuple[Id, ...]] = {}
        """The ids of objects that the load creates, by route. Writes use no others."""
        self._listed: dict[str, tuple[Id, ...]] = {}
        self._sampled: set[str] = set()
        """The reads that succeeded with sample ids before anything was created."""
        self._tried: list[Call] = []
        self._indistinct: set[str] = set()
        """The creates without an audit because a read does not show whether it returns their very object."""
        self._jobs: set[str] = set()
        """The operations that start a job, except for those whose job only stores the object."""
        self.fastest_s: dict[str, float] = {}
        """The shortest latency of each operation that succeeded."""

    def list_writes(self) -> list[str]:
        """Returns the names of all writes that the trial and the load may send."""
        names = [operation.name for operation in self._operations if operation.method != "GET"]
        for login in self._logins:
            names += [call.name for call in login.calls]
        return list(dict.fromkeys(names))

    def run(self, service: Service) -> None:
        """Tries the operations, and fills `calls`, `login`, `left_out` and `succeeded`."""
        self._service = service
        self._deadline = time.monotonic() + MAX_PASS_S
        with contextlib.suppress(LeftOut):
            self._log_in()
        for operation in self._reads.values():
            with self._note_failure(operation.name):
                if operation.item:
                    self._send(Sampler(self.document, operation, {}).build_call())
                    self._sampled.add(operation.name)
        for operation in self._operations * 3:  # A body may need an id from a later operation.
            is_unsafe = self.left_out.get(operation.name) is Reason.UNSAFE
            if not is_unsafe and all(call.name != operation.name for call in self.calls):
                with self._note_failure(operation.name):
                    self._try_operation(operation)
                    if operation.name in self._actions and operation.name in self.succeeded:
                        self._check_session()
        self._deadline = time.monotonic() + MAX_PASS_S
        self._confirm_calls()
        self._confirm_audits()
        self._deadline = time.monotonic() + MAX_PASS_S
        self._learn_jobs()

    def _request(self, method: str, path: str, name: str, **options: Any) -> httpx.Response:
        """Sends a request, and notes whether it succeeded and how fast. Raises LeftOut after the deadline."""
        started = time.monotonic()
        if started > self._deadline:
            raise LeftOut(Reason.NO_TIME)
        response = self._service.request(method, path, **options)
        name = f"{method} {name}"
        self._last_responses[name] = response
        if response.is_success:
            self.succeeded.add(name)
            if response.status_code == 202 and method != "GET":
                self._jobs.add(name)
            self.server_errors.pop(name, None)
            self.fastest_s[name] = min(time.monotonic() - started, self.fastest_s.get(name, math.inf))
        elif response.is_server_error and name not in self.succeeded:
            self.server_errors[name] = response.status_code
        return response

    def _send(self, call: Call, client: Client | None = None) -> httpx.Response:
        """Returns the call's response. Raises LeftOut unless it is a 2xx."""
        try:
            response: httpx.Response = (client or self._client).send(call)
        except LookupError as error:
            raise LeftOut(Reason.NO_ID) from error
        if not response.is_success:
            raise LeftOut(response.status_code or Reason.NO_ANSWER)
        return response

    @contextlib.contextmanager
    def _note_failure(self, name: str) -> Iterator[None]:
        """Catches LeftOut, and removes the operation of this name from the load."""
        try:
            yield
        except LeftOut as error:
            self.left_out[name] = error.reason
            self.calls[:] = [call for call in self.calls if call.name != name]

    def _log_in(self) -> None:
        """Keeps the first login that opens a read which is refused without it, or any if there is none.

        Failing that, it keeps one that only lacks the rights for those reads, since it may still write.
        """
        if not self._logins:
            return
        reads = [Call(operation.name) for operation in self._reads.values() if not operation.item]
        statuses = {call.name: self._client.send(call).status_code for call in reads}
        refused = [call for call in reads if statuses[call.name] in (401, 403)]
        public = [call for call in reads if statuses[call.name] == 200]
        for login in self._logins:
            sign_up = login.calls[0].name
            if sign_up in self._last_responses and sign_up not in self.succeeded:
                continue
            client = Client(self._request, self.calls, dict(self._headers))
            if not client.log_in(login):
                # The first failure stays, unless this attempt got further.
                if sign_up in self.succeeded and len(login.calls) > 1 and not self.login:
                    self._quote_failure("The login", login.calls[-1].name, client)
                elif not self.login_problem:
                    self._quote_failure("The sign-up", sign_up, client)
            elif not refused or any(client.send(call).is_success for call in refused):
                self.login = login
                self._client = client
                self.login_problem = None
                self._advises_header = True
                return
            elif not self.login:
                self._quote_failure("After the login,", refused[0].name, client)
                is_known = self._last_responses[refused[0].name].status_code == 403
                # Some services refuse even a public page to a credential that they do not understand.
                if is_known and all(client.send(call).is_success for call in public):
                    self.login = login
                    self._client = client

    def _quote_failure(self, step: str, name: str, client: Client) -> None:
        """Sets `login_problem` to the latest response of the operation with this name."""
        response = self._last_responses[name]
        masker = Masker([client.password, *client.headers.values(), *self._secrets])
        body = " ".join(masker.mask(response.text[: 20 * MAX_QUOTE_LENGTH]).split())[:MAX_QUOTE_LENGTH]
        self.login_problem = f"{step} {name} answered {response.status_code or 'nothing'}"
        if response.is_success:  # The body may hold a credential under a name that the masker does not know.
            self.login_problem += " with no token or cookie"
        elif body:
            self.login_problem += f": {body}"
        # A refusal means that only an administrator or a verified account gets further.
        self._advises_header = response.is_success or response.status_code in (401, 403)

    def _check_session(self) -> None:
        """Signs up anew and raises LeftOut if the latest action has ended the session, whatever its name."""
        if self.login is None:
            return
        for call in self.calls:
            is_plain_read = call.name.startswith("GET") and not call.ids
            if is_plain_read and self._client.send(call).status_code in (401, 403):
                self._client = Client(self._request, self.calls, dict(self._headers))
                self._client.log_in(self.login)
                raise LeftOut(Reason.UNSAFE)

    def _try_operation(self, operation: Operation) -> None:
        """Adds the operation to the load if it succeeds with one of its sample bodies. Raises LeftOut."""
        ids = self._own.get(operation.item)
        if operation.method == "GET":
            ids = ids or self._listed.get(operation.item)
        if ids and operation.method == "GET":
            # Beside /files/{id}, /files/{key}/latest needs another field of the same object.
            name = PARAMETER.findall(operation.path)[-1]
            source = ids[-1].source
            if name != self.document.items[operation.item][-1] and name in self._client.objects.get(
                source, ()
            ):
                ids = (*ids[:-1], Id(source, name))
        own_ids = {extract_noun(item): own[0] for item, own in self._own.items() if len(own) == 1}
        values: tuple[Id | str, ...] | None = ids
        # An update or an action could rename or lock the account, which all users of the load share.
        may_use_account = (
            self.login and operation.method in ("GET", "POST") and operation.name not in self._actions
        )
        if may_use_account and not ids and USER_NAME.fullmatch(",".join(PARAMETER.findall(operation.path))):
            values = ("{account}",)
        # A service may ignore an unknown name and change another object, which only a copy can afford.
        is_upsert = (
            self._is_isolated and operation.method == "PUT" and operation.route.count("{") == 1 and not values
        )
        if is_upsert:
            values = (UNIQUE,)
        if operation.item and not values and operation.name not in self._sampled:
            raise LeftOut(Reason.NO_ID)
        allows_actions = self._is_isolated or operation.name in self._named_actions
        for fields in Fields:
            sampler = Sampler(self.document, operation, own_ids, fields, allows_actions=allows_actions)
            try:
                call = sampler.build_call()
            except LeftOut:
                if fields is Fields.FEW:
                    raise
                continue  # The status of the smaller body remains the reason.
            call = call._replace(ids=values or call.ids, is_action=call.name in self._actions)
            if sampler.has_password:  # Hashing would take all of the service's CPU.
                raise LeftOut(Reason.ACCOUNT)
            if call in self._tried:
                continue
            self._tried.append(call)
            with self._note_failure(call.name):
                self._send(call)
                if operation.method == "POST":
                    call = self._examine_create(operation, call)
                    self._send(call)  # Its audit must still find this object at the end of the trial.
                    call = call._replace(listed_by=self._find_list(operation, call))
                elif is_upsert and (reader := self._reads.get(operation.route)):
                    call = call._replace(audit=Call(reader.name, (Id(call.name, "path:0"),)), shows=UNIQUE)
                    self._send(call)
                elif operation.method == "GET" and operation.route != operation.item:
                    self._examine_list(operation)
                self.calls.append(call)
                self.left_out.pop(call.name, None)
                return

    def _list_guesses(self, source: Operation) -> Iterator[tuple[str, tuple[Id, ...]]]:
        """Yields each route that may identify the source's objects, with each guess at its ids."""
        for item, parameters in self.document.items.items():
            lookup = f"{source.route}/{parameters[-1]}/{{}}"  # Such as /notes/title/{title}.
            if item == lookup or extract_noun(item) == extract_noun(source.route):
                for ids in guess_ids(source, self._client.objects[source.name], item, parameters):
                    yield item, ids

    def _read(self, item: str, ids: tuple[Id, ...], wait_s: float = 0) -> str | None:
        """Returns the text of an object, or None if it cannot be read within `wait_s`."""
        reader = self._reads.get(item)
        deadline = time.monotonic() + wait_s
        while reader:
            path = build_path(
                Call(reader.name), [self._client.objects[source][field] for source, field in ids]
            )
            response = self._request("GET", path, reader.path, headers=self._client.headers)
            if response.is_success:
                return response.text
            if response.status_code != 404 or time.monotonic() >= deadline:
                break
            time.sleep(0.2)
        return None

    def _examine_list(self, operation: Operation) -> None:
        """Notes the routes for which the operation's response has ids."""
        for item, ids in self._list_guesses(operation):
            if item not in self._listed and (item not in self._reads or self._read(item, ids) is not None):
                self._listed[item] = ids

    def _examine_create(self, operation: Operation, call: Call) -> Call:
        """Repeats a create, notes the routes of its objects, and returns it with its audit if it has one."""
        objects = self._client.objects
        first = objects[call.name]
        status = self._send(call).status_code
        # An id that both responses have belongs to an object that existed before.
        changed = {field for field, value in objects[call.name].items() if first.get(field) != value}
        # Under a new parent, an object's global id differs from its number within the parent.
        newcomer = self._client.fork()
        self._send(call, newcomer)
        fields = objects[call.name] = newcomer.objects[call.name]
        is_queued = status == 202
        is_new = status == 201 or any(fields[UNIQUE] == fields[name] for name in fields.keys() - {UNIQUE})
        for item, ids in self._list_guesses(operation):
            if ids[-1].field not in changed or (call.audit and item in self._own):
                continue
            is_declared = is_declared_id(operation, item, self.document.items[item][-1], ids[-1].field)
            text = self._read(item, ids)
            if text is None and is_declared:
                text = self._read(item, ids, WORKER_WAIT_S)
                is_queued |= text is not None
            is_shown = text is not None and fields[UNIQUE] in text
            if text is not None and (is_shown or is_declared) and not call.audit:
                call = call._replace(
                    audit=Call(self._reads[item].name, ids), shows=UNIQUE if is_shown else BY_ID
                )
            # While a worker is behind, a request for a queued object would rightly get a 404.
            if (is_shown or is_declared) and not is_queued:
                (self._own if is_shown or is_new else self._listed).setdefault(item, ids)
        return call

    def _find_list(self, operation: Operation, call: Call) -> str:
        """Returns the name of the read that lists the call's latest object once; empty if none does.

        That is the read of the create's own collection, or of the parent that the collection belongs to.
        """
        fields = self._client.objects[call.name]
        ids = [fields[f"path:{index}"] for index in range(len(call.ids))]
        for route in (operation.route, operation.item):
            if reader := self._reads.get(route):
                path = build_path(Call(reader.name), ids)
                response = self._service.request("GET", path, headers=self._client.headers)
                with contextlib.suppress(ValueError, RecursionError):
                    if response.is_success and count_listings(response.json())[fields[UNIQUE]] == 1:
                        return reader.name
        return ""

    def _confirm_calls(self) -> None:
        """Repeats each call on the objects that were written to and on new ones, and drops it if it fails."""
        newcomer = self._client.fork()
        for call in list(self.calls):
            with self._note_failure(call.name):
                self._send(call)
                self._send(call, newcomer if call.name.startswith("GET") else self._client.fork())
                if self.fastest_s[call.name] >= SLOW_S:
                    raise LeftOut(Reason.SLOW)

    def _get_object(self, create: Create) -> httpx.Response:
        """Returns the response to the read with which the audit looks for the object."""
        return self._service.request("GET", create.path, headers=self._client.headers)

    def _learn_jobs(self) -> None:
        """Sends each create again, and gives it the states through which its object then goes by itself."""
        readings: dict[str, list[dict[str, Any]]] = {}
        created = []
        for call in self.calls:
            readers = [
                read for read in self.calls if read.name.startswith("GET") and _is_about(read, call.name)
            ]
            if call.name.startswith("GET") or not (call.audit or readers):
                continue
            with contextlib.suppress(LeftOut, LookupError):
                client = self._client.fork()  # So no other call gets the object's id, and changes it.
                response = self._send(call, client)
                paths = {
                    read.name: build_path(read, client.fill(list(read.ids), ""))
                    for read in filter(None, [call.audit, *readers])
                }
                created.append((call, response, paths))
                for path in paths.values():
                    readings[path] = []
                    self._add_reading(path, readings[path])  # At once, in case the job is quick.
        self._watch(readings)
        for call, response, paths in created:
            if any(list_states(readings[path]) for path in paths.values()):
                self._jobs.add(call.name)
            if call.audit and (own := readings[paths[call.audit.name]]):
                # A quick job has ended before the first read.
                states = list_states([own[0] | read_values(response), *own])
                self.calls[self.calls.index(call)] = call._replace(states=states or ())
                if self._only_stores(call.audit, response, own[-1], paths[call.audit.name]):
                    self._jobs.discard(call.name)

    def _add_reading(self, path: str, readings: list[dict[str, Any]]) -> None:
        response = self._service.request("GET", path, headers=self._client.headers)
        if response.is_success:
            readings.append(read_values(response))

    def _watch(self, readings: Mapping[str, list[dict[str, Any]]]) -> None:
        """Adds the values at each path to its list, for as long as work may change them."""
        deadline = time.monotonic() + WATCH_S
        while paths := [path for path, seen in readings.items() if not seen or can_show_progress(seen[-1])]:
            time.sleep(WATCH_INTERVAL_S)
            for path in paths:
                self._add_reading(path, readings[path])
            if time.monotonic() > deadline:
                return

    def _only_stores(self, read: Call, response: httpx.Response, values: dict[str, Any], path: str) -> bool:
        """Returns whether the object at the path is all that its create's response has promised.

        Then nothing is left to happen to it, and no other read can have its status.
        """
        item = next(operation.item for operation in self._reads.values() if operation.name == read.name)
        return (
            read_values(response).items() <= values.items()
            and response.headers.get("Location", path).endswith(path)
            and not can_show_progress(values)
            and sum(other.method == "GET" and other.item == item for other in self.document.operations) == 1
        )

    def list_unseen_jobs(self) -> list[str]:
        """Returns the names of the load's calls that start a job whose end the audit cannot see."""
        return [call.name for call in self.calls if call.name in self._jobs and not call.states]

    def _confirm_audits(self) -> None:
        """Drops the audit of each create whose objects are not all recognized after the other calls."""
        deadline = time.monotonic() + WORKER_WAIT_S
        creates = self._client.acknowledged
        self._indistinct = {create.name for create in list_replaced(creates)}
        for create in {create.name: create for create in creates}.values():
            # A service may answer for any id, and then a lost object would look like a stored one.
            key = _make_unknown_id(create.key)
            shows = key if create.shows == create.key else create.shows
            unknown = replace(create, path=create.path.replace(create.key, key), shows=shows)
            if unknown.classify(self._get_object(unknown)) is State.SETTLED:
                self._indistinct.add(create.name)
        unreliable = set(self._indistinct)
        for create in creates * 2:  # Reading may consume an object.
            while create.name not in unreliable:
                response = self._get_object(create)
                if create.classify(response) in (State.PENDING, State.SETTLED):
                    break
                if time.monotonic() > deadline:
                    unreliable.add(create.name)
                    if response.is_success:
                        self._indistinct.add(create.name)
                time.sleep(0.2)
        for index, call in enumerate(self.calls):
            if call.name in unreliable:
                self.calls[index] = call._replace(audit=None, shows="")

    def list_candidates(self) -> list[str]:
        """Returns the left-out operations that might reach a further service, the likeliest first.

        Those that only lack permission have the option for it in parentheses.
        """
        used = self._list_used()
        permitted = []
        failed = []
        for name, reason in self.left_out.items():
            if name in used or reason in (Reason.UNSAFE, Reason.ACCOUNT):
                continue
            if reason is Reason.ACTION:
                permitted.append(f"{name} (--send {shlex.quote(name)})")
            elif reason is Reason.WRITE:
                permitted.append(f"{name} (--allow-writes)")
            else:
                failed.append(name[:100])
        return [*permitted, *sorted(failed, key=lambda name: not name.startswith("POST"))]

    def _list_used(self) -> set[str]:
        """Returns the names of the operations that the load, its login or its audit sends."""
        used = {call.name for call in [*self.calls, *(self.login.calls if self.login else ())]}
        return used | {call.audit.name for call in self.calls if call.audit}

    def describe(self) -> Iterator[str]:
        """Yields how many operations the load covers, why it lacks the others, and what it audits."""
        audited = [call.name for call in self.calls if call.audit]
        used = self._list_used()
        total = format_count(len(self.document.operations), "operation")
        yield f"The load covers {len(used)} of {total} in {self.document.source}."
        if self.login_problem:
            yield self.login_problem
        login_calls: set[str] = set()
        for login in self._logins:
            login_calls.update(call.name for call in login.calls)
        left_out = {
            name: Reason.ACCOUNT if name in login_calls else reason
            for name, reason in self.left_out.items()
            if name not in used
        }
        yield from describe_left_out(left_out, needs_credential=self._advises_header)
        if self.document.unread_paths:
            yield f"Not counted: {format_count(self.document.unread_paths, 'path')}, malformed or external."
        if self._indistinct:
            yield f"No audit for {join_names(sorted(self._indistinct))}: reads cannot tell objects apart."
        for call in self.calls:
            if call.states:
                end = str(call.states[-1])[:MAX_QUOTE_LENGTH]
                yield f"A job of {call.name} must reach {end} within auditTimeout (by default 30 s)."
        if unseen := self.list_unseen_jobs():
            yield f"The audit cannot see how a job of {join_names(unseen)} ends."
        if audited:
            yield f"The audit reads back every acknowledged {join_names(audited)}."
        elif self.list_writes():
            yield "No create could be read back reliably, so lost data goes unnoticed."
        if listed := [call.name for call in self.calls if call.listed_by]:
            yield f"An audit looks for duplicates of {join_names(listed)}."


def _is_about(read: Call, source: str) -> bool:
    """Returns whether the read is about the object that the call named `source` has returned."""
    return bool(read.ids) and isinstance(read.ids[-1], Id) and read.ids[-1].source == source


def _make_unknown_id(key: str) -> str:
    """Returns an id of the same form, which is unlikely to exist."""
    return f"{key}9999" if key.isdigit() else f"{key[:-4]}0000"
