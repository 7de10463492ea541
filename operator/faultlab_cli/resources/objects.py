"""`faultlab get`, `apply`, `describe`, `logs`, `delete`: enough of kubectl for those who have none."""

import re
import sys
import time
from collections.abc import Sequence
from typing import Any

import httpx

from faultlab_cli.cluster.kube import Document, Kube, Resource
from faultlab_cli.errors import CliError
from faultlab_cli.manifest_files import read_manifests
from faultlab_cli.resources import tables
from faultlab_cli.resources.arguments import named, pointed
from faultlab_cli.resources.tables import cell, print_columns
from faultlab_cli.terminal.documents import Output, show, to_yaml
from faultlab_cli.terminal.plain import Printer

POLL_S = 0.1
OUTPUTS = ("table", "wide", "yaml", "json", "name")
DESCRIBE = {"Kubectl-Command": "faultlab describe"}
"""With this header, the embedded world adds a warning that says how to reach a pod."""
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
    """Prints what the words point at (of a kind without a name all, or those that a label selector picks), in
    the columns that the server gives. Without a namespace those of all, each with its own."""
    if output not in OUTPUTS:
        raise CliError(f"unknown output {output!r}; use one of {', '.join(OUTPUTS)}")
    found = pointed(kube, words)
    if selector and any(name for _, name in found):
        raise CliError("--selector cannot be combined with a name: use one or the other")
    if output in ("table", "wide"):
        show = tables.watch if watch else tables.show
        show(kube, console, found, namespace=namespace, selector=selector, wide=output == "wide")
        return
    if watch:
        raise CliError("-w shows a table: leave -o out, or write -o wide")
    params = {"labelSelector": selector} if selector else {}
    documents = [kube.get(resource.path(namespace, name), params=params) for resource, name in found]
    document = documents[0] if len(documents) == 1 else _as_list(documents)
    if output == "name":
        for resource, answer in zip((resource for resource, _ in found), documents, strict=True):
            for item in answer.get("items", [answer]):
                console.print(f"{resource.plural}/{item['metadata']['name']}", highlight=False)
    elif output == "json":
        console.print_json(data=document)
    else:
        sys.stdout.write(to_yaml(document))


def _as_list(documents: Sequence[Document]) -> Document:
    items = [item for document in documents for item in document.get("items", [document])]
    return {"apiVersion": "v1", "kind": "List", "items": items}


def apply(kube: Kube, console: Printer, documents: Sequence[Document], *, namespace: str) -> Document:
    """Applies the manifests in order. Returns the objects as they are then, in a List."""
    items = []
    for document in documents:
        made, outcome = kube.apply(document, namespace)
        items.append(made)
        console.print(f"{document['kind'].lower()}/{document['metadata']['name']} {outcome}", highlight=False)
    return _as_list(items)


def delete(kube: Kube, console: Printer, words: Sequence[str], *, namespace: str, wait_s: float) -> None:
    """Deletes what the words name, and waits until it is gone."""
    _delete(kube, console, [(r, name, namespace) for r, name in named(kube, words)], wait_s)


def delete_files(
    kube: Kube, console: Printer, paths: Sequence[str], *, namespace: str, wait_s: float
) -> None:
    """Deletes what manifests describe, the last first: what came later may rest on what came before."""
    documents = [document for path in paths for document in read_manifests(path)]
    if not documents:
        raise CliError(f"{', '.join(paths)}: no manifest found")
    found = [
        (kube.resource_of(document), document["metadata"]["name"], document["metadata"].get("namespace"))
        for document in reversed(documents)
    ]
    _delete(kube, console, [(r, name, place or namespace) for r, name, place in found], wait_s)


def _delete(kube: Kube, console: Printer, found: Sequence[tuple[Resource, str, str]], wait_s: float) -> None:
    """Asks for all, then waits for all, `wait_s` altogether. One that is missing does not keep the others."""
    missing = []
    asked = []
    for resource, name, namespace in found:
        path = resource.path(namespace, name)
        there = kube.find(path)
        if there is None or not kube.delete(path):
            missing.append(f"there is no {resource.kind} {name} in namespace {namespace}")
        else:
            asked.append((resource, name, path, there["metadata"].get("uid")))
    deadline = time.monotonic() + wait_s
    for resource, name, path, uid in asked:
        while (held := kube.holds(path, uid)) and time.monotonic() < deadline:
            time.sleep(POLL_S)
        deletion = "is being deleted" if held else "deleted"
        console.print(f"{resource.plural}/{name} {deletion}", highlight=False)
    if missing:
        raise CliError("; ".join(missing), code=1)


def describe(
    kube: Kube, console: Printer, words: Sequence[str], *, namespace: str, output: Output = Output.table
) -> None:
    """Prints each object without its noise, its conditions as a table, and its events; or for programs one
    List of the objects, each before its events."""
    found = named(kube, words)
    if output is not Output.table:
        items = []
        for resource, name in found:
            document = kube.get(resource.path(namespace, name))
            items += [document, *_events(kube, resource, document, namespace)]
        show(_as_list(items), output)
        return
    for number, (resource, name) in enumerate(found):
        if number:
            console.print("\n---")
        _describe(kube, console, resource, name, namespace)


def _describe(kube: Kube, console: Printer, resource: Resource, name: str, namespace: str) -> None:
    answer = kube.request("GET", resource.path(namespace, name), headers=DESCRIBE)
    document = answer.json()
    document["metadata"].pop("managedFields", None)
    if document.get("kind") in ("Scenario", "LoadTest"):
        from faultlab_operator.common.masking import masked

        document = masked(document)
    conditions = document.get("status", {}).pop("conditions", [])
    sys.stdout.write(to_yaml(document))
    if conditions:
        console.print("\nConditions:")
        fields = ("type", "status", "reason", "lastTransitionTime", "message")
        rows = [[cell(condition.get(field)) for field in fields] for condition in conditions]
        print_columns(console, ["TYPE", "STATUS", "REASON", "SINCE", "MESSAGE"], rows)
    _print_events(kube, console, resource, document, namespace)
    for warning in _WARNING.findall(answer.headers.get("Warning", "")):
        console.print("\nWarning: " + re.sub(r"\\(.)", r"\1", warning), soft_wrap=True, markup=False)


def logs(
    kube: Kube,
    pod: str,
    *,
    namespace: str,
    container: str | None,
    follow: bool,
    tail: int | None,
    previous: bool = False,
) -> None:
    """Copies a container's log (with `previous` that of the run before) to standard output, line by line
    as it grows with `follow`."""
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


def _events(kube: Kube, resource: Resource, document: Document, namespace: str) -> list[Document]:
    """Fetches the object's latest events, oldest first."""
    selector = f"involvedObject.name={document['metadata']['name']},involvedObject.kind={resource.kind}"
    if "uid" in document["metadata"]:  # not those of an earlier object of this name
        selector += f",involvedObject.uid={document['metadata']['uid']}"
    events = kube.items(f"/api/v1/namespaces/{namespace}/events", params={"fieldSelector": selector})
    return sorted(events, key=_when)[-20:]


def _print_events(
    kube: Kube, console: Printer, resource: Resource, document: Document, namespace: str
) -> None:
    events = _events(kube, resource, document, namespace)
    if not events:
        return
    console.print("\nEvents:")
    rows = [
        [_when(event), *(cell(event.get(field)) for field in ("type", "reason", "message"))]
        for event in events
    ]
    print_columns(console, ["LAST SEEN", "TYPE", "REASON", "MESSAGE"], rows)


def _when(event: Document) -> str:
    return str(event.get("lastTimestamp") or event.get("eventTime") or "")
