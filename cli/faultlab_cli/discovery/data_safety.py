"""The one rule that protects users' data. Does no I/O of its own.

In pods that the lab did not create, a fault or a restart that could lose data needs evidence that it will
not, or the user's permission. `DataRule.assess` lists what a workload may hold, each with the lifetime for
which there is evidence. Whatever is unknown counts as data that ends with its container. No name of a
workload decides anything.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, NamedTuple

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_chaos.contract.data_search import DURABILITY_OFF, REDIS_LOG, ContainerData
from faultlab_cli.discovery.data_search import DataSearch
from faultlab_cli.discovery.harms import Harm, list_harms, select_by_labels
from faultlab_cli.discovery.settings import format_command_line
from faultlab_cli.discovery.storage import (
    Lifetime,
    Mount,
    find_configured_folder,
    find_mount,
    format_settings,
    list_data_mounts,
    list_mounts,
)
from faultlab_cli.discovery.stores import Store, identify_container
from faultlab_cli.discovery.workloads import Workload
from faultlab_operator.common.containers import get_container_spec, list_containers
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

Object = Mapping[str, Any]
Cause = Literal["store", "protocol", "statefulSet", "volume", "file", "unsearched"]
Permission = Literal["created", "granted", "missing", "withheld"]
"""The lab created the pods. Or the user has permitted data loss, said nothing, or used `--protect`."""

_SCRATCH_FOLDERS: Final = ("/tmp", "/run")


class DataHint(NamedTuple):
    """A sign that a workload may hold data."""

    cause: Cause
    lifetime: Lifetime
    description: str
    """A clause that says what was seen, for people."""


class Assessment(NamedTuple):
    """What a workload may hold, and what the user has said about it."""

    hints: Sequence[DataHint]
    """The shortest lifetime first."""
    permission: Permission

    def has_evidence(self, harm: Harm) -> bool:
        """Returns whether all data is known to survive the harm."""
        if harm is Harm.DAMAGE or not self.hints:
            return harm is not Harm.DAMAGE
        needed = {Harm.KILL: Lifetime.POD, Harm.REPLACEMENT: Lifetime.CLAIM}.get(harm)
        return needed is not None and self.hints[0].lifetime >= needed

    def permits(self, harm: Harm) -> bool:
        """Returns whether the harm may be done to the workload."""
        if self.permission == "missing":
            return self.has_evidence(harm)
        return self.permission != "withheld"


class Refusal(NamedTuple):
    """Why a timeline may not run."""

    workload: Workload | None
    """The workload whose data is at stake; None if the faults reach pods that are not known."""
    harm: Harm
    is_protected: bool = False
    """Whether `--protect` names the workload."""
    container_file: str | None = None
    """The file that a copy's workload has written outside its volumes."""

    def describe(self) -> str:
        """Returns the reason and the remedy, as a clause that follows "because"."""
        if self.workload is None:
            return "it can destroy data: add --allow-data-loss"
        name = self.workload.name
        if self.is_protected:
            return f"it can destroy data of {name}, which --protect names"
        if self.container_file:
            return (
                f"{name} writes files that only Docker keeps in a restart: keep {self.container_file} on "
                f"a volume, or add --disposable {name}"
            )
        return f"it can destroy data of {name}: add --disposable {name} or --allow-data-loss"


@dataclass(frozen=True, kw_only=True)
class DataRule:
    """Decides what may be done to the workloads of one system."""

    members: Sequence[Workload]
    others: Sequence[Workload] = ()
    """The namespace's other workloads."""
    system: Object | None = None
    """The kind and the name of the system that the members make up."""
    is_store: bool = False
    """Whether the load treats the members as a store."""
    not_http: Collection[Workload] = ()
    """The workloads that are called by a protocol that is not known to be HTTP."""
    search: DataSearch | None = None
    """Without it, only the manifests are considered. That is no basis for a fault in existing pods."""
    created: Collection[Workload] = ()
    creates_system: bool = False
    """Whether the lab creates all of the system's pods, including those that `members` does not list."""
    is_copy: bool = False
    """Whether the `created` workloads stand in for Docker's containers."""
    protected: Collection[str] = ()
    disposable: Collection[str] = ()
    allows_data_loss: bool = False

    def find_refusal(
        self, timeline: Sequence[Object], *, is_written: bool = False, dependents: Sequence[Workload] = ()
    ) -> Refusal | None:
        """Returns why the faults may not run, or None if they may. `is_written` if the user chose them.

        A written kill or replacement is judged as if it could hit every member, unless its target is
        disposable. The lab did not choose the target, so it does not rely on having read it correctly.
        `dependents` are the workloads that lose a dependency under the faults.
        """
        harms = list(
            list_harms(
                timeline,
                self._find_scope,
                is_store=self.is_store,
                is_written=is_written,
                dependents=dependents,
            )
        )
        if is_written:
            for workload, harm in list(harms):
                is_restart = harm in (Harm.KILL, Harm.REPLACEMENT)
                if workload and is_restart and self._get_permission(workload) not in ("created", "granted"):
                    harms += [(member, harm) for member in self.members]
        for workload, harm in harms:
            if workload is None and not self.allows_data_loss:
                return Refusal(None, harm)
            if workload and not self.permits(workload, harm):
                is_protected = workload.name in self.protected
                return Refusal(workload, harm, is_protected, self.find_container_file(workload))
        return None

    def _find_scope(self, selector: Object) -> Sequence[Workload] | None:
        """Returns the workloads that a fault with this `selector` can hit, or None if they are not known."""
        if selector.get("namespaces"):
            return None
        everyone = [*self.members, *self.others]
        system = selector.get("system")
        if not selector or system == self.system:
            scope = self.members
        elif system and system["kind"] != EXTERNAL_SYSTEM_KIND:
            scope = select_by_labels({SYSTEM_KIND: system["kind"], SYSTEM_NAME: system["name"]}, everyone)
        elif system or selector.get("wholeSystem"):
            scope = everyone
        else:
            scope = select_by_labels(selector["labelSelectors"], everyone)
        return scope if scope or self.creates_system else None

    def permits(self, workload: Workload, harm: Harm) -> bool:
        """Returns whether the harm may be done to the workload."""
        if harm is Harm.KILL and not workload.restarts_containers:
            harm = Harm.REPLACEMENT
        return self.assess(workload).permits(harm)

    def assess(self, workload: Workload) -> Assessment:
        """Returns what the workload may hold. The list is complete only if permission is missing."""
        permission = self._get_permission(workload)
        hints = list(self._list_hints(workload, self.search if permission == "missing" else None))
        if permission == "missing" and (path := self.find_container_file(workload)):
            description = f"it wrote {path} outside its volumes, which only Docker keeps in a restart"
            hints.insert(0, DataHint("file", Lifetime.CONTAINER, description))
        return Assessment(sorted(dict.fromkeys(hints), key=lambda hint: hint.lifetime), permission)

    def find_container_file(self, workload: Workload) -> str | None:
        """Returns the path of a file that a copy's workload has ever had outside its volumes, if any.

        Docker keeps such a file when it restarts a container and Kubernetes does not, so its loss would be no
        bug of the application.
        """
        if self.is_copy and self.search:
            for searched in self.search.list_history(workload):
                data = searched.data or ContainerData()
                pod = workload.pods[-1]
                container = get_container_spec(pod, searched.name)
                # A known store has its data in database files.
                for file in data.files if workload.store else (*data.files, *data.plain_files):
                    if find_mount(pod, container, file.path, file.mount).lifetime is Lifetime.CONTAINER:
                        return file.path
        return None

    def _may_have_container_file(self, workload: Workload) -> bool:
        """Returns whether a copy's workload has a file outside its volumes, or could not be searched."""
        if self.is_copy and self.search:
            for searched in self.search.search(workload):
                if searched.data and (
                    searched.data.error is not None or "/" in searched.data.unfinished_mounts
                ):
                    return True
        return self.find_container_file(workload) is not None

    def _get_permission(self, workload: Workload) -> Permission:
        if workload.name in self.protected:
            return "withheld"
        if workload in self.created and not self._may_have_container_file(workload):
            return "created"
        return "granted" if self.allows_data_loss or workload.name in self.disposable else "missing"

    def _list_hints(self, workload: Workload, search: DataSearch | None) -> Iterator[DataHint]:
        """Yields what the pods may hold, by their own specs and by the template of their successors."""
        searched = search.search(workload) if search else ()
        for pod in workload.pods:
            hints: list[DataHint] = []
            for container in list_containers(pod):
                results = [found.data for found in searched if found.name == container["name"]]
                if search and not (results and all(results)):
                    yield _report_unsearched(container, "it is not running")
                hints += _list_in_container(workload, pod, container, list(filter(None, results)))
            yield from hints
            yield from self._list_in_memory(workload, pod, hints)

    def _list_in_memory(
        self, workload: Workload, pod: Object, hints: Sequence[DataHint]
    ) -> Iterator[DataHint]:
        """Yields the data of a program that is taken to have some, unless it is known to be on a volume."""
        cause: Cause
        if workload.store or (self.is_store and workload in self.members):
            cause = "store"
            description = "it is a store"
        elif workload.kind == "StatefulSet":
            cause = "statefulSet"
            description = "it is a StatefulSet"
        elif workload in self.not_http:
            cause = "protocol"
            description = "it is called by a protocol that is not known to be HTTP"
        else:
            return
        has_files = any(hint.cause in ("store", "file") for hint in hints)
        needed = Lifetime.POD if has_files else Lifetime.CLAIM
        if not any(mount.lifetime >= needed for mount in list_data_mounts(workload, pod)):
            yield DataHint(cause, Lifetime.CONTAINER, f"{description}, and has no claim for its data")


def _list_in_container(
    workload: Workload, pod: Object, container: Object, results: Sequence[ContainerData]
) -> Iterator[DataHint]:
    """Yields what one container may hold. `results` has a search of it in each running pod, if any."""
    for data in results:
        if data.error is not None:
            yield _report_unsearched(container, data.error)
    results = [data for data in results if data.error is None]
    server = workload.server
    is_server = server is not None and server.container == container["name"]
    stores = identify_container(container, [program for data in results for program in data.programs])
    stores += [server.store] if server and is_server else []
    for store in stores:
        yield from _list_in_store(store, workload, pod, container, results)
    for data in results:
        for file in data.files:
            mount = find_mount(pod, container, file.path, file.mount)
            yield DataHint(
                "file",
                mount.lifetime,
                f"it has a database file ({file.format}, {file.path}) {_locate(mount)}",
            )
        for point in data.unfinished_mounts:
            lifetime = find_mount(pod, container, point, point).lifetime
            yield DataHint(
                "unsearched",
                lifetime,
                f"{point} in container {container['name']} could not be searched completely",
            )
    # A store's other volumes have its sockets, settings and backups.
    if not is_server:
        for mount in list_mounts(pod, container):
            if not (mount.kind == "emptyDir" and mount.path in _SCRATCH_FOLDERS):
                yield DataHint("volume", mount.lifetime, f"it can write {_locate(mount)}")


def _list_in_store(
    store: Store, workload: Workload, pod: Object, container: Object, results: Sequence[ContainerData]
) -> Iterator[DataHint]:
    """Yields where a store keeps its data: where its files were found, or else where its settings say."""

    def report_no_evidence(problem: str) -> DataHint:
        return DataHint("store", Lifetime.CONTAINER, f"it runs {store.title}, {problem}")

    def report_mount(mount: Mount) -> DataHint:
        return DataHint("store", mount.lifetime, f"its {store.title} keeps its data {_locate(mount)}")

    is_redis = store.speaks == "redis"
    # A log that was turned on at run time is not read at the next start.
    options = dict(re.findall(r"(appendonly|appendfsync)\W+(\w+)", format_command_line(container)))
    settings = [format_settings(container), *(f"{name}={value}" for name, value in workload.settings)]
    if is_redis and options.get("appendonly") != "yes":
        yield report_no_evidence("whose command line lacks --appendonly yes")
    elif is_redis and options.get("appendfsync") not in ("always", "no"):
        # By default, it keeps acknowledged writes in memory for as long as a sync is in progress.
        yield report_no_evidence(
            "which can acknowledge writes before it logs them, without --appendfsync always"
        )
    elif store.title == "MongoDB":
        # Each client chooses whether to wait for the journal, so no setting of the server is evidence.
        yield report_no_evidence("which can acknowledge writes before they are in its journal")
    elif DURABILITY_OFF.search("\n".join(settings)) or any(data.has_durability_off for data in results):
        yield report_no_evidence("with durability turned off")
    elif not results:
        folder = find_configured_folder(store, container)
        yield (
            report_mount(find_mount(pod, container, folder))
            if folder
            else report_no_evidence("whose folder is not known")
        )
    for data in results:
        files = [file for file in data.files if file.format == (REDIS_LOG if is_redis else store.title)]
        yield from (report_mount(find_mount(pod, container, file.path, file.mount)) for file in files)
        if not files:
            yield report_no_evidence("and no file shows that it keeps its data")


def _report_unsearched(container: Object, reason: str) -> DataHint:
    return DataHint(
        "unsearched", Lifetime.CONTAINER, f"container {container['name']} cannot be searched ({reason})"
    )


def _locate(mount: Mount) -> str:
    """Returns a phrase such as "on the emptyDir at /data"."""
    if mount.kind == "container":
        return "outside its volumes"
    return f"on the {'claim' if mount.kind == 'persistentVolumeClaim' else mount.kind} at {mount.path}"
