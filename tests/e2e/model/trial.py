"""Takes a sequence of steps in a world, and checks these properties:

1. The children end up equal to those of a fresh apply of the final spec, and nothing is orphaned.
2. The system serves again, and has kept the data that it promises to keep.
3. Ready never rests on another owner's pods, and is never true for long of a system that cannot serve.
4. An idle operator changes no child, not even after a restart.
5. Loads and lock clients count again, and their counters never go backwards.
6. No condition has a message of more than two sentences.
"""

import itertools
import time
from collections.abc import Callable
from typing import Any

from faultlab_cli.world.lab_manifests import OPERATOR

from tests.e2e.lab import NAMESPACE, SYSTEM_NAMESPACE
from tests.e2e.model.children import (
    Object,
    Objects,
    describe_children,
    find_orphans,
    list_differences,
    list_objects,
    list_versions,
)
from tests.e2e.model.clients import NAME, NotServed
from tests.e2e.model.history import History, is_ready, read_counters
from tests.e2e.model.steps import Action, Sequence, Step
from tests.e2e.model.systems import AfterVolumeLoss, Desired, System
from tests.e2e.model.world import World
from tests.support.polling import SLOWDOWN

RECOVERS_WITHIN_S = 40 * SLOWDOWN
"""A container that crashes three times has waited 30 s for its restarts."""
NOTICES_WITHIN_S = 5 * SLOWDOWN
NO_SUCH_IMAGE = "registry.invalid/mistyped:1"
POLL_S = 0.3
PROBE_EVERY_S = 1.0

_fresh_children: dict[tuple[str, Desired], dict[str, Any]] = {}
"""What a fresh apply gave, by kind and spec. Later trials of this process need not deploy it again."""


class Trial:
    """One sequence of steps on one system. It leaves the world empty for the next."""

    def __init__(self, world: World, system: System, sequence: Sequence) -> None:
        self._world = world
        self._system = system
        self._sequence = sequence
        self._desired = sequence.first
        self._client = system.client(world, system.kind)
        self._is_data_promised = True
        self._history = History(world, system)
        self._began_at = time.monotonic()
        self._probes = itertools.count()
        self._probed_at = 0.0
        self._wrongly_ready_since: float | None = None

    def run(self) -> None:
        """Raises AssertionError if a property does not hold. Prints each step, and the state at a failure."""
        self._world.up()
        try:
            self._run_watched()
        except BaseException:
            self._world.down("--purge")
            raise

    def _run_watched(self) -> None:
        self._history.watch()
        try:
            self._check_sequence()
        except AssertionError as error:
            self._print_state()
            self._history.stop()
            raise AssertionError("\n".join([str(error), *self._history.find_violations()])) from None
        self._delete_resources()
        self._history.stop()
        violations = self._history.find_violations()
        assert not violations, "\n".join(violations)
        self._wait("nothing is left after the deletion", lambda: sorted(self._list_objects()), probing=False)
        self._say("nothing is left")

    def _check_sequence(self) -> None:
        first, steps = self._sequence
        final = steps[-1].desired
        if final != first and (self._system.kind, final) not in _fresh_children:
            self._deploy_afresh(final)
            self._delete_resources()
            self._wait("nothing is left", lambda: sorted(self._list_objects()), probing=False)
        self._deploy_afresh(first)
        for step in steps:
            self._take(step)
        self._await_recovery()
        fresh = _fresh_children[self._system.kind, final]
        self._wait(
            "the children equal those of a fresh apply",
            lambda: list_differences(fresh, describe_children(self._list_objects())),
        )
        self._await_recovery()  # A child that has just returned may restart pods.
        self._check_idle_operator()
        self._wait("the data is kept", self._find_damage)

    def _deploy_afresh(self, desired: Desired) -> None:
        self._create(desired)
        self._await_recovery()
        _fresh_children.setdefault((self._system.kind, desired), describe_children(self._list_objects()))

    # The steps.

    def _take(self, step: Step) -> None:
        # No system promises to survive the loss of a volume on top of another failure.
        alone = step.action == Action.DELETE_VOLUME
        if alone:
            self._await_recovery()
            self._wait("the data is kept", self._find_damage)
        if step.crash_after is not None:
            self._say(f"the operator will crash after {step.crash_after} writes")
            self._world.crash_operator_after(step.crash_after)
        match step.action:
            case Action.EDIT:
                self._apply(step.desired, step.mistyped)
            case Action.KILL_CONTAINER:
                self._wait("a container can be killed", lambda: self._kill_container(step.pick))
            case Action.DELETE_POD:
                self._delete(self._pick_child(step.pick, lambda kind: kind == "Pod"))
            case Action.DELETE_VOLUME:
                self._delete_volume(step.pick)
            case Action.DELETE_CHILD:
                self._delete(
                    self._pick_child(step.pick, lambda kind: kind not in ("Pod", "PersistentVolumeClaim"))
                )
            case Action.RECREATE:
                self._recreate(step.desired, step.mistyped)
            case Action.RESTART_WORLD:
                self._restart_world(crash=step.pick % 2 == 1)
        if alone or step.pause_s is None:
            self._await_recovery()
        else:
            self._pause(step.pause_s)

    def _pause(self, seconds: float) -> None:
        resume_at = time.monotonic() + seconds
        while time.monotonic() < resume_at:
            self._probe()
            time.sleep(POLL_S)

    def _apply(self, desired: Desired, mistyped: str | None = None) -> None:
        self._desired = desired
        if mistyped is not None:
            self._say(f"apply the next spec with a mistyped {mistyped}")
            system, *load = self._manifests
            self._world.put(NAMESPACE, system | {"spec": system["spec"] | {mistyped: NO_SUCH_IMAGE}}, *load)
            self._wait("a pod cannot start", lambda: [] if self._has_failed_pull() else ["none has tried"])
        self._say(f"apply {self._system.specs[desired.spec]} with {desired.users} users")
        self._world.put(NAMESPACE, *self._manifests)

    def _has_failed_pull(self) -> bool:
        return any(
            container["image"] == NO_SUCH_IMAGE
            and "Pull" in container["state"].get("waiting", {}).get("reason", "")
            for pod in self._world.objects("pod", NAMESPACE)
            for container in pod.get("status", {}).get("containerStatuses", ())
        )

    def _kill_container(self, pick: int) -> list[str]:
        running = []
        for name, obj in sorted(self._list_objects().items()):
            containers = obj.get("status", {}).get("containerStatuses", ())
            running += [(name, container) for container in containers if "running" in container["state"]]
        if running:
            pod, container = running[pick % len(running)]
            if self._world.kill_container(container):
                self._say(f"kill {container['name']} in {pod}")
                return []
        return ["the container does not run"]

    def _pick_child(self, pick: int, accepts_kind: Callable[[str], bool]) -> Object:
        """Returns one of the children of the accepted kinds, as soon as there is any."""
        candidates: list[Object] = []

        def list_candidates() -> list[str]:
            for name, obj in sorted(self._list_objects().items()):
                if accepts_kind(obj["kind"]) and name not in self._applied_names:
                    candidates.append(obj)
            return [] if candidates else ["there is none"]

        self._wait("a child can be deleted", list_candidates)
        return candidates[pick % len(candidates)]

    def _delete_volume(self, pick: int) -> None:
        """Deletes a claim, and the pod that would otherwise keep it in use."""
        claim = self._pick_child(pick, lambda kind: kind == "PersistentVolumeClaim")
        self._delete(claim)
        for obj in self._list_objects().values():
            for volume in obj.get("spec", {}).get("volumes", ()):
                if volume.get("persistentVolumeClaim", {}).get("claimName") == claim["metadata"]["name"]:
                    self._delete(obj)
        promise = self._system.after_volume_loss(self._manifests[0]["spec"], claim["metadata"]["name"])
        if promise == AfterVolumeLoss.SERVES:
            self._is_data_promised = False
        elif promise == AfterVolumeLoss.TELLS:
            self._wait("the pod is replaced", lambda: find_orphans(self._list_objects(), self._applied_names))
            self._pause(NOTICES_WITHIN_S)
            self._wait(
                "the data is kept, or the system is not Ready",
                lambda: self._find_damage() if is_ready(self._get(self._manifests[0])) else [],
            )
            self._recreate(self._desired)

    def _recreate(self, desired: Desired, mistyped: str | None = None) -> None:
        self._delete_resources()
        self._create(desired, mistyped)

    def _create(self, desired: Desired, mistyped: str | None = None) -> None:
        self._client = self._system.client(self._world, self._system.kind)
        self._is_data_promised = True
        self._apply(desired, mistyped)

    def _delete(self, obj: Object) -> None:
        name = obj["metadata"]["name"]
        self._say(f"delete {obj['kind']}/{name}")
        kube = self._world.kube()
        kube.delete(kube.find_resource(obj["kind"].lower()).build_path(NAMESPACE, name))

    def _delete_resources(self) -> None:
        for manifest in self._manifests:
            self._delete(manifest)

    def _restart_world(self, *, crash: bool) -> None:
        self._say("kill the world, and start it" if crash else "stop the world, and start it")
        if crash:
            self._world.kill()
        else:
            self._world.down()
        self._world.up()
        self._history.watch()
        self._wrongly_ready_since = None

    # The properties.

    def _await_recovery(self) -> None:
        self._wait("the system is Ready and at rest, and nothing is orphaned", self._find_unrest)
        self._wait("the system serves", self._find_refusals)
        self._await_counting()
        self._wait("the system is Ready and at rest, and nothing is orphaned", self._find_unrest)
        self._say("recovered")

    def _find_unrest(self) -> list[str]:
        objects = self._list_objects()
        unrest = [
            f"{name} is orphaned or being deleted" for name in find_orphans(objects, self._applied_names)
        ]
        for name, obj in sorted(objects.items()):
            status = obj.get("status", {})
            if obj["kind"] in ("Pod", self._system.kind) and not is_ready(obj):
                unrest.append(f"{name} is not Ready: {_summarize(obj)}")
            elif obj["kind"] == "StatefulSet" and status.get("updatedReplicas", 0) != obj["spec"]["replicas"]:
                unrest.append(f"{name} is being updated")
            elif obj["kind"] in ("StatefulSet", self._system.kind):
                if status.get("observedGeneration") != obj["metadata"]["generation"]:
                    unrest.append(f"{name} has the status of an earlier spec")
                elif obj["kind"] == self._system.kind and not self._system.is_at_rest(status):
                    unrest.append(f"{name} is changing: {_summarize(obj)}")
        members = self._system.list_members(self._manifests[0])
        return unrest + [f"Pod/{member} is missing" for member in members if f"Pod/{member}" not in objects]

    def _find_refusals(self) -> list[str]:
        resource = self._get(self._manifests[0])
        try:
            for pod in self._system.list_entrances(resource):
                self._client.write(pod)
        except NotServed as error:
            return [str(error)]
        return []

    def _find_damage(self) -> list[str]:
        if not self._is_data_promised:
            return []
        resource = self._get(self._manifests[0])
        damage = []
        for pod in self._system.list_entrances(resource):
            try:
                damage += [f"{pod}: {finding}" for finding in self._client.find_damage(pod)]
            except NotServed as error:
                damage.append(str(error))
        return damage

    def _await_counting(self) -> None:
        """Waits until the status counts more successes of the load, or more holds of every lock."""
        counted = self._manifests[-1]
        before = read_counters(self._get(counted))

        def find_stalled() -> list[str]:
            resource = self._get(counted)
            counters = read_counters(resource)
            names = [f"{backend['type']} holds" for backend in counted["spec"].get("backends", ())] or ["ok"]
            stalled = [name for name in names if counters.get(name, 0) <= before.get(name, 0)]
            return [f"{name} stays at {counters.get(name)}: {_summarize(resource)}" for name in stalled]

        self._wait(f"the {counted['kind']} counts", find_stalled)

    def _check_idle_operator(self) -> None:
        """A new process remembers nothing, so it applies every child again. That must change none."""
        before = list_versions(self._list_objects())
        self._say("the idle operator crashes")
        self._world.crash_operator_after(0)
        self._wait(
            "the operator crashes", lambda: ["it writes nothing"] if self._world.is_crash_pending() else []
        )
        self._wait(
            "the operator is back", lambda: [] if self._world.is_operator_ready() else ["it is not ready"]
        )
        self._await_recovery()
        changes = list_differences(before, list_versions(self._list_objects()))
        assert not changes, _describe_failure("an idle operator changes no child", changes)

    def _probe(self) -> None:
        """Makes one write while the system is Ready, and fails if Ready stays true though none succeeds."""
        now = time.monotonic()
        if now < self._probed_at + PROBE_EVERY_S:
            return
        self._probed_at = now
        resource = self._get(self._manifests[0])
        wrongly_ready_since = self._wrongly_ready_since or now
        self._wrongly_ready_since = None
        if not is_ready(resource):
            return
        entrances = self._system.list_entrances(resource)
        try:
            self._client.write(entrances[next(self._probes) % len(entrances)])
        except NotServed as error:
            if self._world.is_operator_ready():
                self._wrongly_ready_since = wrongly_ready_since
                wrong_for_s = now - wrongly_ready_since
                if wrong_for_s > NOTICES_WITHIN_S:
                    raise AssertionError(f"Ready was true for {wrong_for_s:.0f} s, but: {error}") from None

    # Helpers.

    def _wait(self, what: str, find_obstacles: Callable[[], list[str]], *, probing: bool = True) -> None:
        """Waits until there are no obstacles, and checks meanwhile that Ready tells the truth."""
        deadline = time.monotonic() + RECOVERS_WITHIN_S
        while obstacles := find_obstacles():
            assert time.monotonic() < deadline, _describe_failure(what, obstacles)
            if probing:
                self._probe()
            time.sleep(POLL_S)

    @property
    def _manifests(self) -> list[Object]:
        return self._system.build_manifests(self._desired)

    @property
    def _applied_names(self) -> list[str]:
        return [f"{manifest['kind']}/{NAME}" for manifest in self._manifests]

    def _get(self, manifest: Object) -> Object:
        resource = self._world.object(manifest["kind"].lower(), NAME)
        assert resource is not None, f"the {manifest['kind']} has disappeared"
        return resource

    def _list_objects(self) -> Objects:
        return list_objects(self._world, self._system.kind)

    def _say(self, text: str) -> None:
        print(f"{time.monotonic() - self._began_at:6.1f} s  {text}", flush=True)

    def _print_state(self) -> None:
        for name, obj in sorted(self._list_objects().items()):
            print(f"{name}: {_summarize(obj)}")
            for container in obj.get("status", {}).get("containerStatuses", ()):
                print(self._world.read_log(obj["metadata"]["name"], NAMESPACE, container["name"], 15))
        print(self._world.read_log(OPERATOR, SYSTEM_NAMESPACE, "operator", 60))


def _summarize(obj: Object) -> str:
    """Returns the object's phase, and the states of its containers or else the messages of its conditions."""
    status = obj.get("status", {})
    facts = [status["phase"]] if "phase" in status else []
    for container in status.get("containerStatuses", ()):
        ((state, details),) = container["state"].items()
        facts.append(
            f"{container['name']} {details.get('reason', state)}, {container['restartCount']} restarts"
        )
    if obj["kind"] != "Pod":
        facts += [
            f"{condition['type']}={condition['status']} {condition.get('message', '')[:200]!r}"
            for condition in status.get("conditions", ())
        ]
    return "; ".join(facts)


def _describe_failure(what: str, findings: list[str]) -> str:
    return "\n  ".join([f"expected that {what}, but:", *findings[:15]])
