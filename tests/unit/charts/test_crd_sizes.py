"""Descriptions make the CRDs grow, and Kubernetes limits the objects in which installers keep them."""

import base64
import gzip
import json

from faultlab_kube.crds import load_crds

from tests.support import ROOT

CHART = ROOT / "charts" / "faultlab"
MAX_ANNOTATIONS = 256 * 1024
MAX_SECRET = 1024 * 1024


def test_each_crd_fits_into_the_annotation_of_kubectl_apply() -> None:
    assert max(len(json.dumps(crd)) for crd in load_crds()) < MAX_ANNOTATIONS * 0.8


def test_the_release_fits_into_helms_secret() -> None:
    """Helm keeps the chart's files in base64 beside what they render to, as gzip in base64."""
    files = [file.read_bytes() for file in sorted(CHART.rglob("*")) if file.is_file()]
    release = b"".join([*map(base64.b64encode, files), *files])
    assert len(base64.b64encode(gzip.compress(release))) < MAX_SECRET * 0.8
