"""The schemas that manifests are checked against: this command's own, or a cluster's."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Final

from faultlab_cli.cluster.kube import Kube
from faultlab_cli.reference.fields import Schema, load_kinds
from faultlab_embedded.schema import builtin

GROUP: Final = "faultlab.dev"
VERSION: Final = "v1alpha1"
API_VERSION: Final = f"{GROUP}/{VERSION}"


@dataclass(frozen=True)
class Schemas:
    """Looks up the schemas of the lab's kinds and of Kubernetes' own."""

    kinds: Collection[str]
    """The lab's kinds."""
    get_schema: Callable[[str], Schema]
    knows_builtin_kinds: bool = True
    """False for a real cluster, whose version of Kubernetes may have fields that we do not know."""

    def get_builtin_schema(self, api_version: str, kind: str) -> Schema | None:
        """Returns the schema of one of Kubernetes' own kinds, or None for a custom kind, for a CRD, or if
        built-in kinds are not checked.
        """
        if not self.knows_builtin_kinds or kind == "CustomResourceDefinition":
            return None
        group, _, version = api_version.rpartition("/")
        if "." in group and not group.endswith(".k8s.io"):
            return None
        return builtin.get_schema(group, version, kind)


def load_bundled_schemas(*, knows_builtin_kinds: bool = True) -> Schemas:
    """Returns the schemas of the CRDs that come with this command. Each is parsed at its first use."""
    return Schemas(load_kinds(), lambda kind: load_kinds()[kind].root.schema, knows_builtin_kinds)


def fetch_schemas(kube: Kube, *, knows_builtin_kinds: bool) -> Schemas:
    """Fetches the schemas of a cluster's CRDs from its OpenAPI document. Raises CliError.

    Every authenticated user may read that document, which is not so for the CRDs themselves.
    """
    document = kube.get(f"/openapi/v3/apis/{API_VERSION}")
    by_kind = {}
    for schema in document.get("components", {}).get("schemas", {}).values():
        for identity in schema.get("x-kubernetes-group-version-kind", ()):
            if identity["group"] == GROUP and "spec" in schema.get("properties", {}):
                by_kind[identity["kind"]] = schema
    return Schemas(by_kind, by_kind.__getitem__, knows_builtin_kinds)
