"""Writes `protobuf.json`, the protobuf field numbers of the built-in kinds, from Kubernetes' Go types.

Run as `python tools/protobuf_fields.py DIRECTORY`, where DIRECTORY is
`staging/src/k8s.io` of a checkout of kubernetes/kubernetes at the version that `apiserver.settings` names.
The types' struct tags have everything: the number, the JSON name, and whether an empty value is omitted.
`protobuf` reads the file.
"""

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path

OUTPUT = Path(__file__).parents[1] / "embedded/faultlab_embedded/schema/protobuf.json"
PACKAGES = {
    "core/v1": "v1",
    "apps/v1": "apps/v1",
    "authentication/v1": "authentication.k8s.io/v1",
    "authorization/v1": "authorization.k8s.io/v1",
    "autoscaling/v1": "autoscaling/v1",
    "batch/v1": "batch/v1",
    "coordination/v1": "coordination.k8s.io/v1",
    "discovery/v1": "discovery.k8s.io/v1",
    "events/v1": "events.k8s.io/v1",
    "networking/v1": "networking.k8s.io/v1",
    "policy/v1": "policy/v1",
    "rbac/v1": "rbac.authorization.k8s.io/v1",
    "storage/v1": "storage.k8s.io/v1",
}
"""Folders of `api` -> apiVersion."""
KINDS = (
    "ConfigMap Endpoints Event Namespace PersistentVolumeClaim Pod Secret Service ServiceAccount",
    "ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet Scale Job Lease EndpointSlice",
    "NetworkPolicy Eviction PodDisruptionBudget ClusterRole ClusterRoleBinding Role RoleBinding",
    "StorageClass DeleteOptions SelfSubjectAccessReview SelfSubjectReview SelfSubjectRulesReview TokenReview",
)
_META = "meta/v1"
_FIELD = re.compile(
    r'^\t(?:\w+ )?\s*(?P<type>[\w.*\[\]]+) `json:"(?P<name>\w*)(?P<options>[^"]*)"[^`]* '
    r'protobuf:"\w+,(?P<number>\d+),',
    re.MULTILINE,
)
_STRUCT = re.compile(r"^type (\w+) struct \{\n(.*?)^\}", re.MULTILINE | re.DOTALL)
_ALIAS = re.compile(r"^type (\w+) ([\w.\[\]]+)$", re.MULTILINE)
_SCALARS = {
    "string": "string",
    "bool": "bool",
    "int32": "int",
    "int64": "int",
    "[]byte": "bytes",
    "meta/v1.Time": "time",
    "meta/v1.MicroTime": "micro-time",
    "resource.Quantity": "quantity",
    "intstr.IntOrString": "int-or-string",
    "runtime.RawExtension": "raw",
    "meta/v1.FieldsV1": "raw",
    "types.UID": "string",
}


def main(arguments: list[str]) -> int:
    """Regenerates the file; returns the process's exit code."""
    if len(arguments) != 1 or not (Path(arguments[0]) / "apimachinery").is_dir():
        print("expected one directory: staging/src/k8s.io of kubernetes/kubernetes", file=sys.stderr)
        return 2
    source = Path(arguments[0])
    structs: dict[str, str] = {}
    aliases: dict[str, str] = {}
    for package in (_META, *PACKAGES):
        folder = source / ("apimachinery/pkg/apis" if package == _META else "api") / package
        text = (folder / "types.go").read_text()
        structs |= {f"{package}.{name}": body for name, body in _STRUCT.findall(text)}
        aliases |= {f"{package}.{name}": underlying for name, underlying in _ALIAS.findall(text)}
    roots = " ".join(KINDS).split()
    pending: list[str] = []
    for package in (_META, *PACKAGES):
        pending += [f"{package}.{kind}" for kind in roots]
    messages: dict[str, dict[str, str]] = {}
    while pending:
        name = pending.pop()
        if name in structs and name not in messages:
            messages[name] = dict(_parse_fields(name.partition(".")[0], structs[name], aliases))
            pending += [
                field.partition("@")[2].rstrip("?") for field in messages[name].values() if "@" in field
            ]
    kinds: dict[str, str] = {}
    for package, version in PACKAGES.items():
        for kind in roots:
            if f"{package}.{kind}" in messages:
                kinds[f"{version} {kind}"] = f"{package}.{kind}"
    lines = [f'"": {json.dumps(kinds)}']
    lines += [f"{json.dumps(name)}: {json.dumps(fields)}" for name, fields in sorted(messages.items())]
    OUTPUT.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    print(f"{OUTPUT}: {len(messages)} messages")
    return 0


def _parse_fields(package: str, body: str, aliases: dict[str, str]) -> Iterator[tuple[str, str]]:
    """Yields (number, `NAME TYPE`) for each field of a Go struct.

    A trailing `?` means that an empty value is omitted. NAME is empty if the message's fields are inlined.
    """
    for match in _FIELD.finditer(body):
        kind = match["type"]
        omit_empty = "omitempty" in match["options"] and not kind.startswith("*")
        described = _translate_type(package, kind.removeprefix("*"), aliases)
        yield match["number"], f"{match['name']} {described}{'?' if omit_empty else ''}"


def _translate_type(package: str, kind: str, aliases: dict[str, str]) -> str:
    """Translates a Go type to the notation of `protobuf.json`: a scalar, `@MESSAGE`, `[]TYPE` or `{}TYPE`."""
    if kind in _SCALARS:
        return _SCALARS[kind]
    if kind.startswith("[]"):
        return "[]" + _translate_type(package, kind[2:], aliases)
    if kind.startswith("map["):
        return "{}" + _translate_type(package, kind.partition("]")[2], aliases)
    prefix, _, name = kind.rpartition(".")
    home = {"": package, "metav1": _META, "v1": "core/v1", "corev1": "core/v1"}.get(prefix, prefix)
    full = f"{home}.{name}"
    if full in aliases:
        return _translate_type(home, aliases[full], aliases)
    return _SCALARS.get(full, f"@{full}")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
