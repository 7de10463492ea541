"""Reads the lab's generated CRDs without importing the operator and its models.

They are committed once, in the Helm chart. A wheel carries them in `faultlab_operator/api/crds`.
"""

from pathlib import Path
from typing import Any


def find_crd_folder() -> Path:
    """Returns the wheel's folder of CRDs, or the chart's in a checkout."""
    packages = Path(__file__).parents[1]
    installed = packages / "faultlab_operator" / "api" / "crds"
    return installed if installed.is_dir() else packages.parent / "charts" / "faultlab" / "files" / "crds"


def load_crds() -> list[dict[str, Any]]:
    """Parses every CRD."""
    import yaml  # deferred: shell completion needs only the folder

    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    return [yaml.load(file.read_bytes(), loader) for file in sorted(find_crd_folder().glob("*.yaml"))]
