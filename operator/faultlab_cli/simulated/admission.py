"""Validates objects as an API server does, for simulations, which have none."""

from functools import cache

from faultlab_cli.cluster.fields import with_fields
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.custom import custom_resource
from faultlab_embedded.store.errors import ApiError, NotFound
from faultlab_embedded.store.open import open_registry
from faultlab_embedded.store.registry import Write
from faultlab_kube.crds import load_crds

_CHECK = Write(dry_run=True, strict=True)


@cache
def _lab_resources() -> tuple[Resource, ...]:
    # Not created as objects: that would check the CRDs themselves, which takes a second and is tested.
    return tuple(custom_resource(crd) for crd in load_crds())


class Admission:
    """The embedded world's checks, with the lab's generated CRDs and one namespace; nothing is kept."""

    def __init__(self, namespace: str) -> None:
        """Raises CliError where there can be no such namespace."""
        self._namespace = namespace
        self._registry = open_registry(None)
        for resource in _lab_resources():
            self._registry.catalog.add(resource)
        if self._registry.find("namespaces", None, namespace) is None:
            try:
                self._registry.create("namespaces", {"metadata": {"name": namespace}})
            except ApiError as error:
                raise CliError(error.message) from error

    def admit(self, document: Document) -> Document:
        """The object as a server would store it, with its defaults. Raises CliError where one would refuse
        it, or would drop a field, with what `faultlab run` says of it in a cluster."""
        api_version, kind = document.get("apiVersion"), document.get("kind")
        if not api_version or not kind:
            raise CliError("a manifest needs apiVersion, kind and metadata.name")
        placed = {**document, "metadata": {**document["metadata"], "namespace": self._namespace}}
        try:
            resource = self._registry.catalog.of_kind(str(api_version), str(kind))
        except NotFound as error:
            raise CliError(f"the simulation does not know {api_version} {kind}") from error
        try:
            return self._registry.create(resource.key, placed, _CHECK)
        except ApiError as error:
            raise CliError(with_fields(error.message)) from error
