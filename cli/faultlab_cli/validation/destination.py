"""The cluster that manifests are meant for, as far as it can be queried before anything starts."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

from faultlab_cli.cluster.kube import ApiError, Kube, Unreachable
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.options import World
from faultlab_cli.validation.manifest import find_mistakes
from faultlab_cli.validation.mistakes import Mistake
from faultlab_cli.validation.schemas import API_VERSION, Schemas, fetch_schemas, load_bundled_schemas
from faultlab_cli.world import contexts
from faultlab_embedded.schema.builtin import UNSERVED_KINDS


@dataclass(frozen=True)
class Destination:
    """Where a manifest is going. The default is a simulation, or an embedded world that has never run."""

    connect: Callable[[], Kube] | None = None
    """Connects to the cluster, or raises CliError if it is not running. It is only called when needed."""
    is_embedded: bool = True
    starts_empty: bool = True
    """Whether there are no objects yet if the cluster is not running."""
    namespace: str | None = None

    def find_mistakes(self, document: Document, planned: Collection[tuple[str, str]] = ()) -> list[Mistake]:
        """Returns the mistakes for which this destination would refuse the manifest.

        `planned` has the kind and name of the other systems that the same command creates.
        """

        def list_existing(kind: str) -> list[str] | None:
            names = self._list_names(kind, document)
            return None if names is None else [*names, *(name for other, name in planned if other == kind)]

        mistakes = find_mistakes(
            document, load_bundled_schemas(knows_builtin_kinds=self.is_embedded), list_existing
        )
        if not mistakes or self.kube is None:
            return mistakes
        # The cluster's CRDs may be newer than this command.
        return [] if self._schemas is None else find_mistakes(document, self._schemas, list_existing)

    def skips(self, document: Document) -> bool:
        """Returns whether this is the embedded world, and the manifest has a standard kind that it lacks."""
        kinds = UNSERVED_KINDS.get(str(document.get("apiVersion")), ())
        return self.is_embedded and document.get("kind") in kinds

    def explain_unknown_kind(self, document: Document) -> str:
        """Returns a message if the cluster lacks the manifest's kind; empty if it has the kind or is
        unreachable.
        """
        if self.kube is None:
            return ""
        try:
            self.kube.find_manifest_resource(document)
        except ApiError, Unreachable:
            return ""
        except CliError as error:
            return str(error)
        return ""

    def has_object(self, document: Document) -> bool:
        """Returns whether an object with this manifest's kind and name exists already.

        Returns False if the cluster cannot be asked.
        """
        if self.kube is None:
            return False
        try:
            resource = self.kube.find_manifest_resource(document)
            path = resource.build_path(
                self._choose_namespace(document, self.kube), str(document["metadata"]["name"])
            )
            return self.kube.find(path) is not None
        except CliError:
            return False

    @cached_property
    def kube(self) -> Kube | None:
        """The connection to the cluster, or None if there can be none."""
        try:
            return None if self.connect is None else self.connect()
        except CliError:  # The command reports this once the manifests have no mistakes.
            return None

    @cached_property
    def _schemas(self) -> Schemas | None:
        """The cluster's schemas, or the bundled schemas if fetching them fails.

        None if the user may not read them, so that only the API server can judge.
        """
        assert self.kube is not None
        try:
            return fetch_schemas(self.kube, knows_builtin_kinds=self.is_embedded)
        except CliError as error:
            if isinstance(error, ApiError) and error.http_status == 403:
                return None
            return load_bundled_schemas(knows_builtin_kinds=self.is_embedded)

    def _list_names(self, kind: str, document: Document) -> list[str] | None:
        """Returns the names of the kind's objects in the manifest's namespace; None if they are unknown."""
        if self.kube is None:
            return [] if self.starts_empty else None
        try:
            resource = self.kube.find_manifest_resource(
                {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": "-"}}
            )
            systems = self.kube.list_objects(resource.build_path(self._choose_namespace(document, self.kube)))
        except CliError:
            return None
        return [system["metadata"]["name"] for system in systems]

    def _choose_namespace(self, document: Document, kube: Kube) -> str:
        """Returns the manifest's own namespace, or else the destination's, or else the client's default."""
        metadata = document.get("metadata")
        manifest_namespace = metadata.get("namespace") if isinstance(metadata, dict) else None
        return str(manifest_namespace or self.namespace or kube.namespace)


def choose_destination(
    world: World | None, kubeconfig: Path | None, context: str | None, namespace: str | None
) -> Destination:
    """Returns the destination that a command's options select. Raises CliError if they contradict."""
    connect = partial(contexts.connect_existing, world, kubeconfig, context)
    if contexts.choose_world(world, kubeconfig, context) is World.kubernetes:
        return Destination(connect, is_embedded=False, starts_empty=False, namespace=namespace)
    from faultlab_cli.world import lab

    return Destination(connect, starts_empty=not lab.has_state(), namespace=namespace)
