"""`faultlab get`, `apply`, `describe`, `print_logs`, `delete`: enough of kubectl for those who have none."""

import re
import sys
import time
from base64 import b64decode
from collections.abc import Callable, Sequence
from itertools import filterfalse
from typing import Any

import httpx

from faultlab_cli.cluster.kube import OWN_GROUP, Document, Kube, Resource
from faultlab_cli.cluster.operator_lease import describe_absence, watch_absence
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_manifests
from faultlab_cli.resources import tables
from faultlab_cli.resources.arguments import resolve_named_refs, resolve_refs
from faultlab_cli.resources.tables import format_cell, print_columns
from faultlab_cli.terminal.documents import Output, print_document, to_yaml
from faultlab_cli.terminal.plain import Printer

POLL_S = 0.1
OUTPUTS = ("table", "wide", "yaml", "json", "name")
DESCRIBE_HEADERS = {"Kubectl-Command": "faultlab describe"}
"""The header that makes the embedded world add a warning that explains how to reach a pod."""
_WARNING = re.compile(r'299 \S+ "((?:[^"\\]|\\.)*)"')


def get(
    kube: Kube,
    console: Printer,
    words: Sequence[str],
    *,
    namespace: str | None,
    output: str,
    selector: str | None = None,
    watch: bool = False,
) -> None:
    """Prints the objects that the arguments refer to, in the columns that the server provides.

    A kind without a name means all its objects, or those that match `selector`. If `namespace` is None,
    objects of all namespaces are printed, each with its namespace.
    """
    if output not in OUTPUTS:
        raise CliError(f"unknown output {output!r}; use one of {', '.join(OUTPUTS)}")
    refs = resolve_refs(kube, words)
    if selector and any(name for _, name in refs):
        raise CliError("--selector cannot be combined with a name: use one or the other")
    if output in ("table", "wide"):
        show = tables.watch if watch else tables.show
        show(kube, console, refs, namespace=namespace, selector=selector, wide=output == "wide")
        return
    if watch:
        raise CliError("-w shows a table: leave -o out, or write -o wide")
    params = {"labelSelector": selector} if selector else {}
    documents = [kube.get(resource.build_path(namespace, name), params=params) for resource, name in refs]
    document = documents[0] if len(documents) == 1 else _merge_into_list(documents)
    if output == "name":
        for resource, response in zip((resource for resource, _ in refs), documents, strict=True):
            for manifest in response.get("items", [response]):
                console.print(f"{resource.plural}/{manifest['metadata']['name']}", highlight=False)
    elif output == "json":
        console.print_json(data=document)
    else:
        sys.stdout.write(to_yaml(document))


def warn_of_old_statuses(
    kube: Kube, console: Printer, words: Sequence[str], lab_namespace: str, *, watch: bool
) -> None:
    """Warns if the arguments name a kind of the lab and the operator is away; with `watch`, also later."""
    if all(resource.group != OWN_GROUP for resource, _ in resolve_refs(kube, words)):
        return
    if watch:
        watch_absence(kube, lab_namespace, lambda warning: console.print(warning or "The operator is back."))
    elif warning := describe_absence(kube, lab_namespace):
        console.print(warning)


def _merge_into_list(documents: Sequence[Document]) -> Document:
    """Returns one Kubernetes List of the given objects and the items of the given lists."""
    items: list[Document] = []
    for document in documents:
        items += document.get("items", [document])
    return {"apiVersion": "v1", "kind": "List", "items": items}


def apply(kube: Kube, console: Printer, documents: Sequence[Document], *, namespace: str) -> Document:
    """Applies the manifests in order, and prints a line for each. Returns the resulting objects in a List."""
    items = []
    for document in documents:
        applied, outcome = kube.apply(document, namespace)
        items.append(applied)
        console.print(f"{document['kind'].lower()}/{document['metadata']['name']} {outcome}", highlight=False)
    return _merge_into_list(items)


def delete(kube: Kube, console: Printer, words: Sequence[str], *, namespace: str, wait_s: float) -> None:
    """Deletes the objects that the arguments name, and waits until they are gone."""
    _delete(
        kube,
        console,
        [(resource, name, namespace) for resource, name in resolve_named_refs(kube, words)],
        wait_s,
    )


def delete_files(
    kube: Kube,
    console: Printer,
    paths: Sequence[str],
    *,
    namespace: str,
    wait_s: float,
    skips: Callable[[Document], bool] = lambda _: False,
) -> None:
    """Deletes the objects in the manifests, and waits until they are gone.

    The order is reversed, as later objects may depend on earlier ones. `skips` tells the manifests that
    `apply` left out. Raises CliError if the files have no manifest.
    """
    documents: list[Document] = []
    for path in paths:
        documents += read_manifests(path)
    if not documents:
        raise CliError(f"{', '.join(paths)}: no manifest found")
    targets: list[tuple[Resource, str, str]] = []
    for document in filterfalse(skips, reversed(documents)):
        resource = kube.find_manifest_resource(document)
        metadata = document["metadata"]
        targets.append((resource, metadata["name"], metadata.get("namespace") or namespace))
    _delete(kube, console, targets, wait_s)


def _delete(
    kube: Kube, console: Printer, targets: Sequence[tuple[Resource, str, str]], wait_s: float
) -> None:
    """Requests all deletions, then waits up to `wait_s` in total for them.

    Each target is a resource, a name and a namespace. A missing object does not stop the other deletions, and
    raises CliError at the end.
    """
    missing = []
    pending = []
    for resource, name, namespace in targets:
        path = resource.build_path(namespace, name)
        existing = kube.find(path)
        if existing is None or not kube.delete(path):
            missing.append(f"there is no {resource.kind} {name} in namespace {namespace}")
        else:
            pending.append((resource, name, path, existing["metadata"].get("uid")))
    deadline = time.monotonic() + wait_s
    for resource, name, path, uid in pending:
        while (still_exists := kube.has_object(path, uid)) and time.monotonic() < deadline:
            time.sleep(POLL_S)
        deletion = "is being deleted" if still_exists else "deleted"
        console.print(f"{resource.plural}/{name} {deletion}", highlight=False)
    if missing:
        raise CliError("; ".join(missing), code=1)


def describe(
    kube: Kube, console: Printer, words: Sequence[str], *, namespace: str, output: Output = Output.table
) -> None:
    """Prints each object without its managed fields, its conditions as a table, and its events.

    As JSON or YAML, prints one List in which each object is followed by its events. A kind without a name
    means all its objects.
    """
    refs: list[tuple[Resource, str]] = []
    for resource, name in resolve_refs(kube, words):
        if name:
            refs.append((resource, name))
        else:
            listed = kube.list_objects(resource.build_path(namespace))
            refs += [(resource, document["metadata"]["name"]) for document in listed]
    if output is not Output.table:
        items = []
        for resource, name in refs:
            document = kube.get(resource.build_path(namespace, name))
            items += [document, *_fetch_events(kube, resource, document, namespace)]
        print_document(_merge_into_list(items), output)
        return
    if not refs:
        console.print(f"No {words[0]} in namespace {namespace}.", highlight=False)
    for number, (resource, name) in enumerate(refs):
        if number:
            console.print("\n---")
        _print_object_details(kube, console, resource, name, namespace)


def _print_object_details(
    kube: Kube, console: Printer, resource: Resource, name: str, namespace: str
) -> None:
    """Fetches an object and prints its YAML, conditions, events and warnings, for `describe`."""
    response = kube.request("GET", resource.build_path(namespace, name), headers=DESCRIBE_HEADERS)
    document = response.json()
    document["metadata"].pop("managedFields", None)
    if document.get("kind") in ("Scenario", "LoadTest"):
        from faultlab.masking.manifests import mask_manifest

        document = mask_manifest(document)
    elif document.get("kind") == "Secret":  # As in kubectl. An annotation may repeat the values.
        document["metadata"].pop("annotations", None)
        data = document.get("data") or {}
        document["data"] = {key: f"{len(b64decode(value))} bytes" for key, value in data.items()}
    conditions = document.get("status", {}).pop("conditions", [])
    sys.stdout.write(to_yaml(document))
    if conditions:
        console.print("\nConditions:")
        fields = ("type", "status", "reason", "lastTransitionTime", "message")
        rows: list[list[str]] = []
        for condition in conditions:
            values = map(condition.get, fields)
            rows.append([format_cell(value) for value in values])
        print_columns(console, ["TYPE", "STATUS", "REASON", "SINCE", "MESSAGE"], rows)
    _print_events(kube, console, resource, document, namespace)
    for warning in _WARNING.findall(response.headers.get("Warning", "")):
        console.print("\nWarning: " + re.sub(r"\\(.)", r"\1", warning), soft_wrap=True, markup=False)


def print_logs(
    kube: Kube,
    pod: str,
    *,
    namespace: str,
    container: str | None,
    follow: bool,
    tail: int | None,
    previous: bool = False,
) -> None:
    """Copies a container's log to standard output.

    `previous` selects the log from before the last restart. `follow` keeps copying as the log grows.
    """
    params: dict[str, Any] = {"follow": str(follow).lower(), "previous": str(previous).lower()}
    if container:
        params["container"] = container
    if tail is not None:
        params["tailLines"] = tail
    path = f"/api/v1/namespaces/{namespace}/pods/{pod}/log"
    timeout = httpx.Timeout(10.0, read=None if follow else 10.0)
    with kube.stream(path, params=params, timeout=timeout) as response:
        for chunk in response.iter_text():
            sys.stdout.write(chunk)
            sys.stdout.flush()


def _fetch_events(kube: Kube, resource: Resource, document: Document, namespace: str) -> list[Document]:
    """Fetches the object's latest 20 events, oldest first."""
    selector = f"involvedObject.name={document['metadata']['name']},involvedObject.kind={resource.kind}"
    if "uid" in document["metadata"]:  # not those of an earlier object of this name
        selector += f",involvedObject.uid={document['metadata']['uid']}"
    events = kube.list_objects(f"/api/v1/namespaces/{namespace}/events", params={"fieldSelector": selector})
    return sorted(events, key=_get_event_time)[-20:]


def _print_events(
    kube: Kube, console: Printer, resource: Resource, document: Document, namespace: str
) -> None:
    """Fetches an object's Events and prints them as a table, or prints nothing if there are none."""
    events = _fetch_events(kube, resource, document, namespace)
    if not events:
        return
    console.print("\nEvents:")
    rows: list[list[str]] = []
    for event in events:
        cells = [format_cell(event.get(field)) for field in ("type", "reason", "message")]
        rows.append([_get_event_time(event), *cells])
    print_columns(console, ["LAST SEEN", "TYPE", "REASON", "MESSAGE"], rows)


def _get_event_time(event: Document) -> str:
    """Returns an Event's `lastTimestamp`, or else its `eventTime`, or else an empty string."""
    return str(event.get("lastTimestamp") or event.get("eventTime") or "")
