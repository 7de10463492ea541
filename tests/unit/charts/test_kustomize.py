"""The kustomize component renames every reference that the CRDs have."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from faultlab_operator.api.generate import load_crds
from faultlab_operator.faults import FAULTS
from faultlab_operator.systems import SYSTEMS

from tests.support import ROOT
from tests.unit.charts.chart_lab import Object, documents, one, program

pytestmark = pytest.mark.slow

COMPONENT = ROOT / "charts/kustomize"
NAME_FIELD = re.compile(r"/(name|\w+Name|\w+Ref|loads)$")
"""The paths of the fields that may name an object, by Kubernetes' API conventions."""
REFERENCES = {
    r"(?<!changes)/system/name$": tuple(SYSTEMS),
    r"/loads$": ("LoadTest",),
    r"[sS]ecret(s?/name|Name)$": ("Secret",),
    r"/configMap/name$": ("ConfigMap",),
    r"/service/name$": ("Service",),
    r"/storageClassName$": ("StorageClass",),
    # These name a host, a phase, a lock, and the systems in a Scenario, which kustomize does not rename.
    r"/(tls/serverName|changes/name|lockClass/name|systems/metadata/name|changes/system/name)$": (),
}
"""The kinds that a field can name, by a pattern of its path."""
INLINE_SPECS = {
    "spec/systems/spec": SYSTEMS,
    "spec/changes/spec": SYSTEMS,
    "spec/timeline/fault/spec": FAULTS,
}
"""The kinds whose specs a Scenario contains, by their path. Its schema leaves those open."""


def list_paths(schema: Object, path: str) -> Iterator[str]:
    yield path
    for name, field in schema.get("items", schema).get("properties", {}).items():
        yield from list_paths(field, f"{path}/{name}")


def test_the_configuration_has_exactly_the_references_of_the_crds() -> None:
    specs = {}
    for crd in load_crds():
        schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        specs[crd["spec"]["names"]["kind"]] = schema["properties"]["spec"]
    paths = set()
    for root, kinds in {"spec": specs, **INLINE_SPECS}.items():
        for kind in kinds:
            paths.update(list_paths(specs[kind], root))
    wanted = set()
    for path in filter(NAME_FIELD.search, paths):
        matches = [kinds for pattern, kinds in REFERENCES.items() if re.search(pattern, path)]
        assert len(matches) == 1, f"say in REFERENCES what {path} names"
        wanted.update((kind, path) for kind in matches[0])

    entries = yaml.safe_load((COMPONENT / "name-references.yaml").read_text())["nameReference"]
    assert {(entry["kind"], field["path"]) for entry in entries for field in entry["fieldSpecs"]} == wanted


def kustomize(folder: Path, resources: list[str], **fields: object) -> list[Object]:
    """Renders the files of `folder` with the component and the prefix `copy-`."""
    shutil.copytree(COMPONENT, folder / "faultlab")
    kustomization = {"namePrefix": "copy-", "components": ["faultlab"], "resources": resources, **fields}
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    done = subprocess.run(
        [program("kubectl"), "kustomize", str(folder)], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return documents(done.stdout)


def test_a_copy_of_the_examples_loads_and_breaks_only_its_own_systems(tmp_path: Path) -> None:
    files = list(ROOT.glob("examples/*.yaml"))
    for system in ("raft", "locks", "sharding"):
        files += ROOT.glob(f"chaos/faults/{system}-*.yaml")
    for file in files:
        shutil.copy(file, tmp_path)

    objects = kustomize(tmp_path, [file.name for file in files])

    systems = {(obj["kind"], obj["metadata"]["name"]) for obj in objects if obj["kind"] in SYSTEMS}
    assert {name for _, name in systems} == {"copy-my-raft", "copy-my-locks", "copy-my-shards", "copy-wide"}
    references = [
        obj["spec"].get("selector", obj["spec"])["system"] for obj in objects if obj["kind"] not in SYSTEMS
    ]
    assert {(reference["kind"], reference["name"]) for reference in references} == systems


SCENARIO = """
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: mine}
spec:
  systems:
    - {kind: ExistingSystem, metadata: {name: own}, spec: {credentials: {secretName: login}}}
  load:
    system: {kind: ExistingSystem, name: own}
    locustfile: {configMap: {name: code}, secrets: [{name: login}, {name: elsewhere}]}
  timeline:
    - fault:
        kind: NetworkPartition
        spec: {selector: {system: {kind: RaftCluster, name: my-raft}}, topology: {loads: [my-raft]}}
"""


def test_a_scenario_follows_generated_names_and_keeps_the_others(tmp_path: Path) -> None:
    (tmp_path / "scenario.yaml").write_text(SCENARIO)
    shutil.copy(ROOT / "examples/raft.yaml", tmp_path)

    objects = kustomize(
        tmp_path,
        ["scenario.yaml", "raft.yaml"],
        secretGenerator=[{"name": "login", "literals": ["username=me"]}],
        configMapGenerator=[{"name": "code", "literals": ["locustfile.py=pass"]}],
    )

    names = {obj["kind"]: obj["metadata"]["name"] for obj in objects}
    spec = one(objects, "Scenario", "copy-mine")["spec"]
    assert spec["systems"][0]["spec"]["credentials"] == {"secretName": names["Secret"]}
    assert spec["load"] == {
        "system": {"kind": "ExistingSystem", "name": "own"},
        "locustfile": {
            "configMap": {"name": names["ConfigMap"]},
            "secrets": [{"name": names["Secret"]}, {"name": "elsewhere"}],
        },
    }
    assert spec["timeline"][0]["fault"]["spec"] == {
        "selector": {"system": {"kind": "RaftCluster", "name": "copy-my-raft"}},
        "topology": {"loads": ["copy-my-raft"]},
    }
