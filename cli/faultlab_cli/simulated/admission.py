"""Validates objects as an API server does, for simulations, which have none."""

from functools import cache

from faultlab_cli.cluster.fields import add_field_hints
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.custom import build_custom_resource
from faultlab_embedded.store.errors import ApiError, NotFound
from faultlab_embedded.store.open import open_registry
from faultlab_embedded.store.registry import WriteOptions
from faultlab_kube.crds import load_crds

_DRY_RUN = WriteOptions(dry_run=True, strict=True)


@cache
def _load_lab_resources() -> tuple[Resource, ...]:
    """Returns the API server's definition of each of the lab's kinds, built once from the CRDs."""
    # The CRDs are not created as objects: that would validate them, which takes a second and is covered by
    # tests.
    return tuple(build_custom_resource(crd) for crd in load_crds())


class Admission:
    """Validates objects with the embedded world's checks and the lab's CRDs, in one namespace.

    Stores nothing.
    """

    def __init__(self, namespace: str) -> None:
        """Raises CliError if the namespace's name is invalid."""
        self._namespace = namespace
        self._registry = open_registry(None)
        for resource in _load_lab_resources():
            self._registry.catalog.add(resource)
        if self._registry.find("namespaces", None, namespace) is None:
            try:
                self._registry.create("namespaces", {"metadata": {"name": namespace}})
            except ApiError as error:
                raise CliError(error.message) from error

    def admit(self, document: Document) -> Document:
        """Returns the object as a server would store it, with its defaults.

        Raises CliError if a server would refuse the object or drop a field. The message is the one that
        `faultlab run` prints for a cluster.
        """
        api_version = document.get("apiVersion")
        kind = document.get("kind")
        if not api_version or not kind:
            raise CliError("a manifest needs apiVersion, kind and metadata.name")
        namespaced = {**document, "metadata": {**document["metadata"], "namespace": self._namespace}}
        try:
            resource = self._registry.catalog.get_by_kind(str(api_version), str(kind))
        except NotFound as error:
            raise CliError(f"the simulation does not know {api_version} {kind}") from error
        try:
            return self._registry.create(resource.key, namespaced, _DRY_RUN)
        except ApiError as error:
            raise CliError(add_field_hints(error.message)) from error
