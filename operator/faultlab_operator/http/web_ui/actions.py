"""The actions of the web UI. Each makes the same change as kubectl would, and shows it."""

import asyncio
import json
import secrets
import time
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

import msgspec
import yaml
from aiohttp import web

from faultlab.contract.labels import CHAOS
from faultlab.contract.web_ui import Action, ActionList, Done, Order
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import parse_value
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.core.keys import get_object_key
from faultlab_operator.errors import Conflict, KubeError, LeadershipLost, NotFound, Refused
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import UiAction
from faultlab_operator.faults.rounds import is_waiting
from faultlab_operator.faults.state import HEAL_NOW, is_finished, parse_fault
from faultlab_operator.http.responses import make_json_response
from faultlab_operator.http.web_ui import all_members
from faultlab_operator.http.web_ui.keys import (
    KeyRequest,
    MemberAddress,
    format_command,
    send_key_request,
)
from faultlab_operator.replay.view_model import format_id, get_key_value_protocol
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.scenario.ownership import list_scenario_owners
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

MAX_FAULT_SECONDS: Final = 3600
LEADERSHIP_WAIT_S: Final = 5.0
MAX_REQUEST_BYTES: Final = 16 * 1024
"""The maximum size of a request in bytes."""
RUN: Final = Action("run", "Run a scenario", "scenario")
HEAL: Final = Action("heal", "Heal faults", "lab")
MITIGATOR: Final = Action("mitigator", "Mitigator", "mitigator")
READ: Final = Action("read", "Read", "key")
WRITE: Final = Action("write", "Write", "key")

Manifest = dict[str, Any]


class Actions:
    """Lists and performs the web UI's actions."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._fault_actions = {ui_action.name: (kind, ui_action) for kind, ui_action in _list_fault_actions()}

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of `/v1/lab/actions`, where GET lists the actions and POST performs one."""
        return [
            web.get("/v1/lab/actions", self.list_actions),
            web.post("/v1/lab/actions", self.perform_action),
        ]

    async def list_actions(self, _request: web.Request) -> web.Response:
        """Serves the available actions. Running a scenario is among them only if there is a library."""
        fault_actions = [
            Action(ui_action.name, ui_action.title, ui_action.on)
            for _, ui_action in self._fault_actions.values()
        ]
        descriptions = await asyncio.to_thread(self._describe_library)
        runs = (
            [msgspec.structs.replace(RUN, choices=tuple(descriptions), about=descriptions)]
            if descriptions
            else []
        )
        return make_json_response(ActionList((*runs, *fault_actions, READ, WRITE, MITIGATOR, HEAL)))

    async def perform_action(self, request: web.Request) -> web.Response:
        """Performs the action in the request's body (201), or only previews it (200)."""
        if (request.content_length or 0) > MAX_REQUEST_BYTES:
            raise web.HTTPRequestEntityTooLarge(MAX_REQUEST_BYTES, request.content_length or 0)
        try:
            action_request = msgspec.json.decode(await request.read(), type=Order)
        except msgspec.DecodeError as error:
            raise web.HTTPBadRequest(text=f"the request is not a valid action: {error}\n") from error
        done = await _write_or_raise_http(lambda: self._dispatch(action_request))
        return make_json_response(done, status=200 if action_request.preview else 201)

    async def start_scenario(self, manifest: Manifest) -> str:
        """Creates a Scenario, in a default namespace if it names none.

        Returns its uid; raises HTTPException.
        """
        manifest["metadata"].setdefault("namespace", self._choose_namespace(None))
        return await _write_or_raise_http(lambda: self._create_scenario(manifest))

    async def _dispatch(self, action_request: Order) -> Done:
        """Performs or previews the named action, and returns what was done.

        Raises 422 for an unknown name.
        """
        if action_request.action == HEAL.name:
            return await self._heal(action_request)
        if action_request.action == MITIGATOR.name:
            return await self._switch_mitigator(action_request)
        if action_request.action == RUN.name:
            return await self._run_library_scenario(action_request)
        if action_request.action in (READ.name, WRITE.name):
            return await self._read_or_write_key(action_request)
        if action_request.action not in self._fault_actions:
            names = ", ".join(
                (RUN.name, *self._fault_actions, READ.name, WRITE.name, MITIGATOR.name, HEAL.name)
            )
            raise web.HTTPUnprocessableEntity(
                text=f"there is no action {action_request.action[:50]!r}: write one of {names}\n"
            )
        manifest = self._build_fault(action_request)
        if not action_request.preview:
            await self._services.kube.create(manifest)
        return Done(_to_yaml(manifest), (format_id(get_object_key(manifest)),))

    def _build_fault(self, action_request: Order) -> Manifest:
        """Builds the manifest of a fault requested in the web UI, on one member or between two.

        The name gets a random suffix. Raises HTTPUnprocessableEntity for a bad system, target or duration.
        """
        kind, ui_action = self._fault_actions[action_request.action]
        key, obj = self._find_system(action_request)
        target_names = (
            (action_request.member,)
            if ui_action.on == "member"
            else (action_request.source, action_request.target)
        )
        members = all_members.get_member_views(self._services, key, obj)
        if not all(name in members for name in target_names) or len(set(target_names)) < len(target_names):
            required = "member" if ui_action.on == "member" else "source and target, two"
            raise web.HTTPUnprocessableEntity(
                text=(
                    f"{action_request.action} needs {required} of "
                    f"{', '.join(members) or 'members that are there'}\n"
                )
            )
        if not 1 <= action_request.seconds <= MAX_FAULT_SECONDS:
            raise web.HTTPUnprocessableEntity(text=f"seconds must be from 1 to {MAX_FAULT_SECONDS}\n")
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
                "duration": f"{action_request.seconds}s",
            },
        }

    def _find_system(self, action_request: Order) -> tuple[Key, Object]:
        """Looks up the system that the request names by its id, and returns its key and its cached manifest.

        Raises HTTPUnprocessableEntity if there is no such system.
        """
        key = Key(*parts) if len(parts := (action_request.system or "").split("/")) == 3 else None
        obj = self._services.cache.get(*key) if key is not None and key.kind in SYSTEMS else None
        if key is None or obj is None:
            raise web.HTTPUnprocessableEntity(
                text=f"there is no system {action_request.system!r}: write the id of one that runs\n"
            )
        return key, obj

    async def _read_or_write_key(self, action_request: Order) -> Done:
        """Reads or writes a key at a member, as a client would; returns the reply and an equivalent command.

        A preview sends nothing. A store that needs a login replies with an error. Raises
        HTTPUnprocessableEntity for an incomplete request, or a system that has no keys or takes TLS.
        """
        system, obj = self._find_system(action_request)
        protocol = get_key_value_protocol(obj)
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
        endpoint = endpoints.get(action_request.member or "")
        if endpoint is None:
            raise web.HTTPUnprocessableEntity(
                text=(
                    f"{action_request.action} needs member of "
                    f"{', '.join(endpoints) or 'members that are there'}\n"
                )
            )
        if not action_request.key or (action_request.action == WRITE.name and action_request.value is None):
            raise web.HTTPUnprocessableEntity(
                text=(
                    f"{action_request.action} needs a "
                    f"key{' and a value' if action_request.action == WRITE.name else ''}\n"
                )
            )
        pod = self._services.cache.get("Pod", system.namespace, endpoint.name) or {}
        host = (pod.get("status") or {}).get("podIP") or endpoint.host
        member = MemberAddress(system.namespace, system.name, endpoint.name, host, endpoint.client_port)
        request = KeyRequest(
            action_request.key, action_request.value if action_request.action == WRITE.name else None
        )
        command = format_command(protocol, member, request)
        if action_request.preview:
            return Done("", command=command)
        reply = await send_key_request(self._services.http, protocol, member, request)
        return Done("", command=command, answer=reply)

    async def _heal(self, action_request: Order) -> Done:
        """Ends the waiting and active faults that the request selects, by setting their annotation.

        Returns their ids and the equivalent kubectl commands. A preview changes nothing.
        """
        waiting: list[Key] = []
        active: list[Key] = []
        for kind in FAULTS:
            for obj in self._services.cache.list(kind):
                key = get_object_key(obj)
                if action_request.namespace not in (None, key.namespace):
                    continue
                if action_request.faults is not None and format_id(key) not in action_request.faults:
                    continue
                fault = parse_fault(obj)
                if fault is not None and is_waiting(fault):
                    waiting.append(key)
                elif fault is None or not is_finished(fault):
                    active.append(key)
        # A waiting fault would begin as soon as the one that holds its targets has ended.
        keys = [*waiting, *active]
        if not action_request.preview:
            for key in keys:
                with suppress(NotFound):  # Deleting it has ended it too.
                    await self._services.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
        lines = [
            f"kubectl annotate {key.kind.lower()} {key.name} -n {key.namespace} --overwrite {HEAL_NOW}=now"
            for key in keys
        ]
        return Done("", tuple(map(format_id, keys)), command="\n".join(lines))

    async def _switch_mitigator(self, action_request: Order) -> Done:
        """Sets a ShardedStore's `spec.mitigator.mode` unless previewing, and returns the kubectl command.

        Raises 422 for any other system, and for a Scenario's store, whose verdict names its settings.
        """
        key, obj = self._find_system(action_request)
        drawing = SYSTEMS[key.kind].display.drawing
        if not (drawing and drawing.mitigator_modes):
            raise web.HTTPUnprocessableEntity(text=f"{key.kind} {key.name} has no mitigator\n")
        if action_request.mode not in drawing.mitigator_modes:
            raise web.HTTPUnprocessableEntity(text=f"write a mode: {', '.join(drawing.mitigator_modes)}\n")
        if list_scenario_owners(obj):
            raise web.HTTPUnprocessableEntity(
                text=f"{key.name} belongs to a scenario, whose verdict is about the scenario's own settings: "
                "run it again with `--set mitigator.mode=MODE`\n"
            )
        patch = {"spec": {"mitigator": {"mode": action_request.mode}}}
        if not action_request.preview:
            await self._services.kube.patch(*key, patch)
        command = f"kubectl patch {key.kind.lower()} {key.name} -n {key.namespace} --type merge -p"
        return Done("", command=f"{command} '{json.dumps(patch)}'")

    async def _run_library_scenario(self, action_request: Order) -> Done:
        """Creates the named Scenario of the library, unless previewing, and returns its YAML and uid.

        Raises 422 if the scenario is unknown or cannot be parsed.
        """
        if action_request.scenario is None or action_request.scenario not in await asyncio.to_thread(
            self._list_library
        ):
            raise web.HTTPUnprocessableEntity(
                text=(
                    f"there is no scenario {(action_request.scenario or '')[:60]!r}: "
                    f"GET v1/lab/actions lists them\n"
                )
            )
        folder = self._services.settings.scenarios_dir
        assert folder is not None  # or the library would be empty
        text = await asyncio.to_thread((folder / f"{action_request.scenario}.yaml").read_text, "utf-8")
        try:
            manifest: Manifest = parse_value(text, f"{action_request.scenario}.yaml")
        except InputError as error:
            raise web.HTTPUnprocessableEntity(text=f"{error}\n") from error
        manifest["metadata"].setdefault("namespace", self._choose_namespace(action_request.namespace))
        if action_request.preview:
            return Done(text)
        return Done(text, (await self._create_scenario(manifest),))

    async def _create_scenario(self, manifest: Manifest) -> str:
        """Creates the Scenario, replacing a finished one of the same name, and returns its uid.

        Raises 422 for a fault whose author an admission policy must check, as it would see only the operator.
        """
        for entry in manifest["spec"].get("timeline") or ():
            kind = (entry.get("fault") or {}).get("kind")
            if kind in FAULTS and FAULTS[kind].admission is not None:
                raise web.HTTPUnprocessableEntity(
                    text=f"a {kind} needs your own rights on the cluster, so this page cannot start it: use "
                    f"`faultlab run {manifest['metadata']['name']}`\n"
                )
        await self._delete_if_finished(get_object_key(manifest))
        created = await self._services.kube.create(manifest)
        return str(created["metadata"]["uid"])

    async def _delete_if_finished(self, key: Key) -> None:
        """Deletes a finished Scenario of this name, like `faultlab run`.

        Raises HTTPConflict if it is running.
        """
        obj = self._services.cache.get(*key)
        if obj is None:
            return
        if (obj.get("status") or {}).get("phase") != "Done":
            raise web.HTTPConflict(text=f"{key} is running: wait for it, or delete it\n")
        await self._services.kube.delete(*key)

    def _describe_library(self) -> dict[str, str]:
        """Returns the first sentence of each library scenario's leading comment, by name."""
        folder = self._services.settings.scenarios_dir
        return (
            {name: _read_first_sentence(folder / f"{name}.yaml") for name in self._list_library()}
            if folder
            else {}
        )

    def _list_library(self) -> list[str]:
        """Returns the sorted names of the library's scenarios; empty if the operator has no library."""
        folder = self._services.settings.scenarios_dir
        return sorted(file.stem for file in folder.glob("*.yaml")) if folder is not None else []

    def _choose_namespace(self, requested: str | None) -> str:
        """Picks a served namespace that allows faults: the requested one, or the first if none is requested.

        Raises HTTPUnprocessableEntity if there is no such namespace, or the requested one is not among them.
        """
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
        if requested is not None and requested not in allowed:
            raise web.HTTPUnprocessableEntity(
                text=f"faults are not allowed in {requested[:63]!r}: choose one of {', '.join(allowed)}\n"
            )
        return requested or str(allowed[0])


async def _write_or_raise_http[T](write: Callable[[], Awaitable[T]]) -> T:
    """Runs a write and returns its result, retrying briefly while this process is not the leader.

    Turns a conflict into HTTP 409, a refusal or a missing object into 422, and other API errors into 503.
    """
    try:
        return await _retry_until_leader(write)
    except Conflict as error:
        raise web.HTTPConflict(text=f"{error}\n") from error
    except (Refused, NotFound) as error:
        raise web.HTTPUnprocessableEntity(text=f"{error}\n") from error
    except (KubeError, LeadershipLost) as error:
        raise web.HTTPServiceUnavailable(text=f"{error}; try again\n") from error


async def _retry_until_leader[T](write: Callable[[], Awaitable[T]]) -> T:
    """Runs a write, retrying while the operator is not the leader. Raises LeadershipLost after 5 s.

    On a busy machine the operator may lose its lock and regain it within a second or two. A write that it
    attempted meanwhile was not sent.
    """
    deadline_s = time.monotonic() + LEADERSHIP_WAIT_S
    while True:
        try:
            return await write()
        except LeadershipLost:
            if time.monotonic() > deadline_s:
                raise
            await asyncio.sleep(0.2)


def _read_first_sentence(file: Path) -> str:
    """Returns the first sentence of the `#` comment at the top of the file, or an empty string."""
    lines = takewhile(lambda line: line.startswith("# "), file.read_text("utf-8").splitlines())
    first, dot, _ = " ".join(line[2:] for line in lines).partition(". ")
    return first + dot.strip()


def _list_fault_actions() -> list[tuple[str, UiAction]]:
    """Returns the (fault kind, action) of every action that a fault kind offers in the web UI."""
    ui_actions: list[tuple[str, UiAction]] = []
    for kind, fault in FAULTS.items():
        ui_actions += [(kind, ui_action) for ui_action in fault.gestures]
    return ui_actions


def _to_yaml(manifest: Mapping[str, Any]) -> str:
    return str(yaml.safe_dump(manifest, sort_keys=False))
