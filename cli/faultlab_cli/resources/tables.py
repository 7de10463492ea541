"""Prints and watches objects in the server's table columns."""

import json
import time
from collections.abc import Sequence
from typing import Any

import httpx

from faultlab_cli.cluster.kube import TABLE, ApiError, Document, Kube
from faultlab_cli.errors import CliError
from faultlab_cli.resources.arguments import ResourceRef
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_cli.terminal.plain import Printer

WATCH_TIMEOUT = httpx.Timeout(10.0, read=None)
HTTP_GONE = 410
"""The HTTP status for an expired watch version."""
REWATCH_DELAY_S = 0.5
"""The pause between two watches, so that a server that ends each watch at once is not flooded."""
Identity = tuple[str, str, str]
"""An object's namespace, name and uid."""


class TablePrinter:
    """Prints the rows of one kind. The rows that are printed first determine the columns' widths."""

    def __init__(self, console: Printer, *, wide: bool, namespaces: bool, prefix: str = "") -> None:
        """`namespaces` starts each row with its namespace. `prefix` precedes names, to tell kinds apart."""
        self._console = console
        self._wide = wide
        self._namespaces = namespaces
        self._prefix = prefix
        self._column_indexes: list[int] | None = None
        self._widths: list[int] = []

    def print(self, table: Document) -> None:
        """Prints the rows of a server-side Table. The first call also prints the header."""
        lines: list[list[str]] = []
        if self._column_indexes is None:
            columns = table.get("columnDefinitions")
            if columns is None:
                raise CliError("the server did not return a Table; use -o yaml")
            self._column_indexes = [
                i for i, column in enumerate(columns) if self._wide or not column.get("priority")
            ]
            names = [columns[index]["name"].upper() for index in self._column_indexes]
            lines.append(["NAMESPACE", *names] if self._namespaces else names)
        lines += [self._format_row(row, self._column_indexes) for row in table.get("rows") or ()]
        if not self._widths:
            self._widths = compute_column_widths(lines)
        print_lines(self._console, lines, self._widths)

    def _format_row(self, row: Document, column_indexes: Sequence[int]) -> list[str]:
        """Returns a row's chosen cells, with the prefix on the first, after the namespace if shown."""
        cells = [format_cell(row["cells"][index]) for index in column_indexes]
        if cells:
            cells[0] = self._prefix + cells[0]
        return [row["object"]["metadata"].get("namespace", ""), *cells] if self._namespaces else cells


def show(
    kube: Kube,
    console: Printer,
    refs: Sequence[ResourceRef],
    *,
    namespace: str | None,
    selector: str | None,
    wide: bool,
) -> None:
    """Fetches and prints a table for each kind that has objects, or says that none were found.

    If there are several kinds, each name is prefixed with its kind.
    """
    kinds = list(dict.fromkeys(resource for resource, _ in refs))
    printed_tables = 0
    for resource in kinds:
        names = [name for kind, name in refs if kind == resource]
        tables = [_fetch_table(kube, ResourceRef(resource, name), namespace, selector) for name in names]
        rows: list[Document] = []
        for table in tables:
            rows += table.get("rows") or ()
        if not rows:
            continue
        if printed_tables:
            console.print()
        printed_tables += 1
        prefix = f"{resource.singular}/" if len(kinds) > 1 else ""
        columns = TablePrinter(
            console, wide=wide, namespaces=namespace is None and resource.namespaced, prefix=prefix
        )
        columns.print({**tables[0], "rows": rows})
    if not printed_tables:
        where = f" in namespace {namespace}" if namespace else ""
        console.print(f"No resources found{where}.", highlight=False)


def watch(
    kube: Kube,
    console: Printer,
    refs: Sequence[ResourceRef],
    *,
    namespace: str | None,
    selector: str | None,
    wide: bool,
) -> None:
    """Prints the table of one kind, and then a row for each change, until it is interrupted.

    Raises CliError unless `refs` is exactly one kind or one existing object.
    """
    if len(refs) != 1:
        raise CliError("-w watches only one kind or one object")
    resource, name = refs[0]
    params = _build_selector_params(selector)
    if name:
        kube.get(
            resource.build_path(namespace, name)
        )  # Raises if there is no such object; a list would be empty.
        params["fieldSelector"] = f"metadata.name={name}"
    columns = TablePrinter(console, wide=wide, namespaces=namespace is None and resource.namespaced)
    _Watch(kube, columns, resource.build_path(namespace), params).run()


class _Watch:
    """Lists objects and then watches them.

    It lists even a single object, whose own resource version may be older than the server remembers.
    """

    def __init__(self, kube: Kube, columns: TablePrinter, path: str, params: dict[str, str]) -> None:
        self._kube = kube
        self._columns = columns
        self._path = path
        self._params = params
        self._version = ""
        """The resource version at which the next watch begins."""
        self._rows: dict[Identity, Document] = {}
        """The last row that was printed for each object that exists."""

    def run(self) -> None:
        """Lists the objects and follows their changes forever. Lists again after a 410 Gone."""
        self._list()
        while True:
            try:
                self._follow()
            except ApiError as error:
                if error.http_status != HTTP_GONE:
                    raise
                self._list()
            time.sleep(REWATCH_DELAY_S)

    def _list(self) -> None:
        """Lists the objects, prints the rows that have changed, and stores the version to watch from.

        A deleted object gets its last row, as in a watch.
        """
        table = self._kube.get(self._path, params=self._params, headers={"Accept": TABLE})
        before = self._rows
        self._rows = {_get_identity(row): row for row in table.get("rows") or ()}
        changed_rows = [row for identity, row in before.items() if identity not in self._rows]
        for identity, row in self._rows.items():
            if identity not in before or _get_resource_version(
                before[identity]["object"]
            ) != _get_resource_version(row["object"]):
                changed_rows.append(row)
        self._columns.print({**table, "rows": changed_rows})
        self._version = _get_resource_version(table)

    def _follow(self) -> None:
        """Prints changes until the server ends the watch, as it does now and then."""
        params = {
            **self._params,
            "watch": "true",
            "resourceVersion": self._version,
            "allowWatchBookmarks": "true",
        }
        with self._kube.stream(
            self._path, params=params, headers={"Accept": TABLE}, timeout=WATCH_TIMEOUT
        ) as response:
            for line in response.iter_lines():
                event = json.loads(line)
                self._handle(event["type"], event["object"])

    def _handle(self, event: str, content: Document) -> None:
        """Prints the rows of one watch event, and updates the known rows and the resource version.

        A bookmark only updates the version. Raises ApiError for an ERROR event.
        """
        if event == "ERROR":
            raise ApiError(int(content.get("code") or 0), content, self._kube.origin)
        if event == "BOOKMARK":
            self._version = _get_resource_version(content) or self._version
            return
        self._columns.print(content)
        for row in content.get("rows") or ():
            self._version = _get_resource_version(row["object"])
            if event == "DELETED":
                self._rows.pop(_get_identity(row), None)
            else:
                self._rows[_get_identity(row)] = row


def _fetch_table(kube: Kube, ref: ResourceRef, namespace: str | None, selector: str | None) -> Document:
    """Fetches one object or a list from the API server, in the server's Table format."""
    path = ref.resource.build_path(namespace, ref.name)
    table: Document = kube.get(path, params=_build_selector_params(selector), headers={"Accept": TABLE})
    return table


def _build_selector_params(selector: str | None) -> dict[str, str]:
    """Returns the query parameters for a label selector, which are empty without a selector."""
    return {"labelSelector": selector} if selector else {}


def _get_resource_version(document: Document) -> str:
    return str(document.get("metadata", {}).get("resourceVersion", ""))


def _get_identity(row: Document) -> Identity:
    """Returns the namespace, name and UID of a table row's object."""
    metadata = row["object"]["metadata"]
    return metadata.get("namespace", ""), metadata.get("name", ""), metadata.get("uid", "")


def compute_column_widths(lines: Sequence[Sequence[str]]) -> list[int]:
    """Returns the length of the longest cell in each column."""
    result: list[int] = []
    for column in range(len(lines[0])):
        cells = [line[column] for line in lines]
        result.append(max(map(len, cells)))
    return result


def print_columns(console: Printer, header: list[str], rows: list[list[str]]) -> None:
    """Prints a header and its rows in aligned columns."""
    print_lines(console, [header, *rows], compute_column_widths([header, *rows]))


def print_lines(console: Printer, lines: Sequence[Sequence[str]], cell_widths: Sequence[int]) -> None:
    """Prints lines of cells in aligned columns.

    It never wraps, because a wrapped URL or name cannot be copied.
    """
    for line in lines:
        text = "   ".join(cell.ljust(width) for cell, width in zip(line, cell_widths, strict=True)).rstrip()
        console.print(text, soft_wrap=True, highlight=False, markup=False)


def format_cell(value: Any) -> str:
    """Returns a value as one line of escaped text, or an empty string for None."""
    return "" if value is None else escape_to_one_line(str(value))
