"""The actions of the web UI. Each creates the same resource as kubectl would, and shows it.

They need the token, in a header that no other site's page can make a browser send, and whose value no such
page knows. `http.guard` also refuses their requests by Origin.
"""

import asyncio
import secrets
import time
from collections.abc import Awaitable, Callable, Mapping
from itertools import takewhile
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec
import yaml
from aiohttp import web

from faultlab.contract.labels import CHAOS
from faultlab.contract.observatory import Action, ActionList, Done, Order
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import parse_value
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.core.keys import key_of
from faultlab_operator.errors import Conflict, KubeError, LeadershipLost, NotFound, Refused
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import UiAction
from faultlab_operator.faults.rounds import awaits_round
from faultlab_operator.faults.state import HEAL_NOW, is_finished, parsed
from faultlab_operator.http.observatory import all_members
from faultlab_operator.http.observatory.keys import Request, Where, answer_of, typed
from faultlab_operator.http.tokens import Tokens
from faultlab_operator.replay.view_model import id_of, speaks_of
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

MOST_SECONDS: Final = 3600
WAITS_S: Final = 5.0
LONGEST_ORDER: Final = 16 * 1024
"""The maximum size of a request in bytes."""
RUN: Final = Action("run", "Run a scenario", "scenario")
HEAL: Final = Action("heal", "Heal faults", "lab")
READ: Final = Action("read", "Read", "key")
WRITE: Final = Action("write", "Write", "key")

Manifest = dict[str, Any]
T = TypeVar("T")


class Actions:
    """Lists and performs the web UI's actions.

    `key` returns the agents' key, from which the token is derived, or "" until it is known.
    """

    def __init__(self, services: Services, key: Callable[[], str]) -> None:
        self._services = services
        self.require_token = Tokens(key, services.settings.namespace).require_token
        self._gestures = {ui_action.name: (kind, ui_action) for kind, ui_action in _gestures()}

    def routes(self) -> list[web.RouteDef]:
        return [web.get("/v1/lab/deeds", self.offered), web.post("/v1/lab/deeds", self.do)]

    async def offered(self, _request: web.Request) -> web.Response:
        fault_actions = [
            Action(ui_action.name, ui_action.title, ui_action.on) for _, ui_action in self._gestures.values()
        ]
        descriptions = await asyncio.to_thread(self._about)
        runs = (
            [msgspec.structs.replace(RUN, choices=tuple(descriptions), about=descriptions)]
            if descriptions
            else []
        )
        return _json_response(ActionList((*runs, *fault_actions, READ, WRITE, HEAL)))

    async def do(self, request: web.Request) -> web.Response:
        self.require_token(request)
        if (request.content_length or 0) > LONGEST_ORDER:
            raise web.HTTPRequestEntityTooLarge(LONGEST_ORDER, request.content_length or 0)
        try:
            action_request = msgspec.json.decode(await request.read(), type=Order)
        except msgspec.DecodeError as error:
            raise web.HTTPBadRequest(text=f"that is no order: {error}\n") from error
        done = await _written(lambda: self._carry_out(action_request))
        return _json_response(done, status=200 if action_request.preview else 201)

    async def start_scenario(self, manifest: Manifest) -> str:
        """Creates a Scenario, in a default namespace if it names none.

        Returns its uid; raises HTTPException.
        """
        manifest["metadata"].setdefault("namespace", self._namespace(None))
        return await _written(lambda: self._create_scenario(manifest))

    async def _carry_out(self, order: Order) -> Done:
        if order.deed == HEAL.name:
            return await self._heal(order)
        if order.deed == RUN.name:
            return await self._run(order)
        if order.deed in (READ.name, WRITE.name):
            return await self._key_action(order)
        if order.deed not in self._gestures:
            names = ", ".join((RUN.name, *self._gestures, READ.name, WRITE.name, HEAL.name))
            raise web.HTTPUnprocessableEntity(
                text=f"there is no action {order.deed[:50]!r}: write one of {names}\n"
            )
        manifest = self._fault(order)
        if not order.preview:
            await self._services.kube.create(manifest)
        return Done(_yaml(manifest), (id_of(key_of(manifest)),))

    def _fault(self, order: Order) -> Manifest:
        """Builds the manifest of a fault action.

        Raises HTTPUnprocessableEntity for a bad target or duration.
        """
        kind, ui_action = self._gestures[order.deed]
        key, obj = self._system(order)
        target_names = (order.member,) if ui_action.on == "member" else (order.source, order.target)
        members = all_members.views(self._services, key, obj)
        if not all(name in members for name in target_names) or len(set(target_names)) < len(target_names):
            required = "member" if ui_action.on == "member" else "source and target, two"
            raise web.HTTPUnprocessableEntity(
                text=f"{order.deed} needs {required} of {', '.join(members) or 'members that are there'}\n"
            )
        if not 1 <= order.seconds <= MOST_SECONDS:
            raise web.HTTPUnprocessableEntity(text=f"seconds must be from 1 to {MOST_SECONDS}\n")
        return {
            "apiVersion": API_VERSION,
            "kind": kind,
            "metadata": {
                "name": f"page-{ui_action.name.lower()}-{secrets.token_hex(3)}",
                "namespace": key.namespace,
            },
            "spec": {
                "selector": {"system": {"kind": key.kind, "name": key.name}},
                **ui_action.spec(*(name or "" for name in target_names)),
                "duration": f"{order.seconds}s",
            },
        }

    def _system(self, order: Order) -> tuple[Key, Object]:
        """Returns the (key, object) of the request's system.

        Raises HTTPUnprocessableEntity if there is none.
        """
        key = Key(*parts) if len(parts := (order.system or "").split("/")) == 3 else None
        obj = self._services.cache.get(*key) if key is not None and key.kind in SYSTEMS else None
        if key is None or obj is None:
            raise web.HTTPUnprocessableEntity(
                text=f"there is no system {order.system!r}: write the id of one that runs\n"
            )
        return key, obj

    async def _key_action(self, order: Order) -> Done:
        """Reads or writes a key at a member, as a client would.

        A store that needs a login replies with an error.
        """
        system, obj = self._system(order)
        protocol = speaks_of(obj)
        if protocol is None:
            raise web.HTTPUnprocessableEntity(text=f"{system.name} keeps no keys that can be read here\n")
        kind = SYSTEMS[system.kind]
        resource = kind.resource.parse(obj)
        if kind.clients.tls(resource) is not None:
            program = "faultlab" if self._services.settings.world == "embedded" else "kubectl"
            raise web.HTTPUnprocessableEntity(
                text=f"{system.name} takes TLS, and the page reads and writes keys only without it: run the "
                f"store's own client with `{program} exec MEMBER -n {system.namespace} -- COMMAND`\n"
            )
        endpoints = {endpoint.name: endpoint for endpoint in kind.clients.endpoints(resource)}
        endpoint = endpoints.get(order.member or "")
        if endpoint is None:
            raise web.HTTPUnprocessableEntity(
                text=f"{order.deed} needs member of {', '.join(endpoints) or 'members that are there'}\n"
            )
        if not order.key or (order.deed == WRITE.name and order.value is None):
            raise web.HTTPUnprocessableEntity(
                text=f"{order.deed} needs a key{' and a value' if order.deed == WRITE.name else ''}\n"
            )
        pod = self._services.cache.get("Pod", system.namespace, endpoint.name) or {}
        host = (pod.get("status") or {}).get("podIP") or endpoint.host
        member = Where(system.namespace, system.name, endpoint.name, host, endpoint.client_port)
        request = Request(order.key, order.value if order.deed == WRITE.name else None)
        command = typed(protocol, member, request)
        if order.preview:
            return Done("", command=command)
        reply = await answer_of(self._services.http, protocol, member, request)
        return Done("", command=command, answer=reply)

    async def _heal(self, order: Order) -> Done:
        """Ends the active faults that the request selects early, by setting their annotation."""
        active: list[Key] = []
        for kind in FAULTS:
            for obj in self._services.cache.list(kind):
                fault = parsed(obj)
                if fault is not None and is_finished(fault) and not awaits_round(fault):
                    continue
                key = key_of(obj)
                is_in_namespace = order.namespace in (None, key.namespace)
                if is_in_namespace and (order.faults is None or id_of(key) in order.faults):
                    active.append(key)
        if not order.preview:
            healing = {"metadata": {"annotations": {HEAL_NOW: "now"}}}
            for key in active:
                await self._services.kube.patch(*key, healing)
        lines = [
            f"# kubectl annotate {key.kind.lower()} {key.name} -n {key.namespace} {HEAL_NOW}=now\n"
            for key in active
        ]
        return Done("".join(lines) or "# no fault is active\n", tuple(map(id_of, active)))

    async def _run(self, order: Order) -> Done:
        if order.scenario is None or order.scenario not in await asyncio.to_thread(self._library):
            raise web.HTTPUnprocessableEntity(
                text=f"there is no scenario {(order.scenario or '')[:60]!r}: GET v1/lab/deeds lists them\n"
            )
        folder = self._services.settings.scenarios_dir
        assert folder is not None  # or the library would be empty
        text = await asyncio.to_thread((folder / f"{order.scenario}.yaml").read_text, "utf-8")
        try:
            manifest: Manifest = parse_value(text, f"{order.scenario}.yaml")
        except InputError as error:
            raise web.HTTPUnprocessableEntity(text=f"{error}\n") from error
        manifest["metadata"].setdefault("namespace", self._namespace(order.namespace))
        if order.preview:
            return Done(text)
        return Done(text, (await self._create_scenario(manifest),))

    async def _create_scenario(self, manifest: Manifest) -> str:
        await self._make_room(key_of(manifest))
        created = await self._services.kube.create(manifest)
        return str(created["metadata"]["uid"])

    async def _make_room(self, key: Key) -> None:
        """Deletes a finished Scenario of this name, like `faultlab run`.

        Raises HTTPConflict if it is running.
        """
        obj = self._services.cache.get(*key)
        if obj is None:
            return
        if (obj.get("status") or {}).get("phase") != "Done":
            raise web.HTTPConflict(text=f"{key} is running: wait for it, or delete it\n")
        await self._services.kube.delete(*key)

    def _about(self) -> dict[str, str]:
        """Returns the first sentence of each library scenario's leading comment, by name."""
        folder = self._services.settings.scenarios_dir
        return {name: _first_sentence(folder / f"{name}.yaml") for name in self._library()} if folder else {}

    def _library(self) -> list[str]:
        folder = self._services.settings.scenarios_dir
        return sorted(file.stem for file in folder.glob("*.yaml")) if folder is not None else []

    def _namespace(self, wanted: str | None) -> str:
        """Picks a served namespace that allows faults: the requested one, or else the first."""
        served = self._services.settings.watch_namespaces
        allowed = [
            name
            for namespace in self._services.cache.list("Namespace", labels={CHAOS: "enabled"})
            if (name := namespace["metadata"]["name"]) in served or not served
        ]
        if not allowed:
            raise web.HTTPUnprocessableEntity(
                text=f"faults are allowed in no namespace: kubectl label namespace NAME {CHAOS}=enabled\n"
            )
        if wanted is not None and wanted not in allowed:
            raise web.HTTPUnprocessableEntity(
                text=f"faults are not allowed in {wanted[:63]!r}: choose one of {', '.join(allowed)}\n"
            )
        return wanted or str(allowed[0])


async def _written(write: Callable[[], Awaitable[T]]) -> T:
    """Runs a write, and turns the API server's errors into HTTP errors."""
    try:
        return await _once_it_leads(write)
    except Conflict as error:
        raise web.HTTPConflict(text=f"{error}\n") from error
    except (Refused, NotFound) as error:
        raise web.HTTPUnprocessableEntity(text=f"{error}\n") from error
    except (KubeError, LeadershipLost) as error:
        raise web.HTTPServiceUnavailable(text=f"{error}; try again\n") from error


async def _once_it_leads(write: Callable[[], Awaitable[T]]) -> T:
    """Runs a write, retrying while the operator is not the leader. Raises LeadershipLost after 5 s.

    On a busy machine the operator may lose its lock and regain it within a second or two. A write that it
    attempted meanwhile was not sent.
    """
    deadline_s = time.monotonic() + WAITS_S
    while True:
        try:
            return await write()
        except LeadershipLost:
            if time.monotonic() > deadline_s:
                raise
            await asyncio.sleep(0.2)


def _first_sentence(file: Path) -> str:
    lines = takewhile(lambda line: line.startswith("# "), file.read_text("utf-8").splitlines())
    first, dot, _ = " ".join(line[2:] for line in lines).partition(". ")
    return first + dot.strip()


def _gestures() -> list[tuple[str, UiAction]]:
    """Returns the (fault kind, action) of every action that a fault kind offers in the web UI."""
    ui_actions: list[tuple[str, UiAction]] = []
    for kind, fault in FAULTS.items():
        ui_actions += [(kind, ui_action) for ui_action in fault.gestures]
    return ui_actions


def _yaml(manifest: Mapping[str, Any]) -> str:
    return str(yaml.safe_dump(manifest, sort_keys=False))


def _json_response(document: msgspec.Struct, status: int = 200) -> web.Response:
    return web.Response(status=status, body=msgspec.json.encode(document), content_type="application/json")
