"""The Kubernetes manifests among the examples."""

from tests.support import ROOT

EXAMPLE_MANIFESTS = [file for file in (ROOT / "examples").rglob("*.yaml") if file.name != "compose.yaml"]
