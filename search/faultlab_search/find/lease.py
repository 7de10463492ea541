"""Keeps two searches from injecting faults into the same pods, with a Lease in their namespace.

Each search has one Lease, which names what it tests. A Lease counts as alive once it is seen to change, and
as abandoned once it is seen not to, so no two clocks are compared.
"""

import contextlib
import os
import random
import socket
import threading
import time
from collections.abc import Callable, Collection
from datetime import UTC, datetime
from typing import Final

from faultlab.text import join_names
from faultlab_cli.cluster.kube import ApiError, Document, Kube
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_to_one_line

LEASE_S: Final = 15
RENEW_INTERVAL_S: Final = 2.0
POLL_S: Final = 0.5
MAX_ATTEMPTS: Final = 5
SEARCH_LABEL: Final = "faultlab.dev/search"
"""The label of a search's Lease. Its value is the search's name."""
TARGETS_ANNOTATION: Final = "faultlab.dev/targets"
"""The names of the search's workloads or systems, separated by spaces."""


class SearchLease:
    """The right of one search to disturb some workloads."""

    def __init__(self, kube: Kube, namespace: str, search: str, targets: Collection[str]) -> None:
        self._kube = kube
        self._namespace = namespace
        self._search = search
        self._targets = set(targets)
        self._collection = f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"
        self._name = f"faultlab-find-{os.urandom(6).hex()}"
        self._path = f"{self._collection}/{self._name}"
        self._released = threading.Event()

    def acquire(self, clean_up: Callable[[str], None]) -> None:
        """Takes the Lease, and renews it until `release`. Raises CliError if another search has the pods.

        `clean_up` gets the name of each search that was killed, before its Lease is deleted.
        """
        for _ in range(MAX_ATTEMPTS):
            for lease in self._await_abandoned():
                clean_up(lease["metadata"]["labels"][SEARCH_LABEL])
                self._kube.delete(f"{self._collection}/{lease['metadata']['name']}")
            self._kube.request("POST", self._collection, json=self._build())
            if not self._list_rivals():
                threading.Thread(target=self._keep_renewing, daemon=True).start()
                return
            # Two searches began together, and at least one of them sees the other.
            self._kube.delete(self._path)
            time.sleep(random.uniform(0, 2 * POLL_S))
        raise CliError(f"other searches keep starting in namespace {self._namespace}: try again")

    def release(self) -> None:
        """Deletes the Lease. If that fails, the next search finds it abandoned."""
        self._released.set()
        with contextlib.suppress(CliError):
            self._kube.delete(self._path)

    def _await_abandoned(self) -> list[Document]:
        """Returns the rivals' Leases once none has changed for LEASE_S. Raises CliError if one is renewed."""
        first_seen: dict[str, tuple[Document, float]] = {}
        while True:
            rivals = self._list_rivals()
            now = time.monotonic()
            for lease in rivals:
                spec, _ = first_seen.setdefault(lease["metadata"]["name"], (lease["spec"], now))
                if spec != lease["spec"]:
                    shared = (
                        join_names(sorted(self._targets & _get_targets(lease))) or "a system of this name"
                    )
                    holder = escape_to_one_line(spec.get("holderIdentity", ""))[:100]
                    raise CliError(
                        f"another search ({holder}) is testing "
                        f"{shared} in namespace {self._namespace}, and each would disturb the other: "
                        "wait for it, or stop it"
                    )
            if all(now - first_seen[lease["metadata"]["name"]][1] >= LEASE_S for lease in rivals):
                return rivals
            time.sleep(POLL_S)

    def _list_rivals(self) -> list[Document]:
        """Fetches the Leases of other searches that have a target in common with this one, or its name."""
        return [
            lease
            for lease in self._kube.list_objects(self._collection, params={"labelSelector": SEARCH_LABEL})
            if lease["metadata"]["name"] != self._name
            and (
                self._targets & _get_targets(lease)
                or lease["metadata"]["labels"][SEARCH_LABEL] == self._search
            )
        ]

    def _build(self) -> Document:
        """Returns the Lease's manifest."""
        metadata = {
            "name": self._name,
            "labels": {SEARCH_LABEL: self._search},
            "annotations": {TARGETS_ANNOTATION: " ".join(sorted(self._targets))},
        }
        spec = {
            "holderIdentity": f"process {os.getpid()} on {socket.gethostname()}",
            "leaseDurationSeconds": LEASE_S,
        }
        return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}

    def renew(self) -> bool:
        """Shows that the search is alive. Returns False if the API server says that the Lease is gone."""
        patch = {"spec": {"renewTime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")}}
        try:
            self._kube.request(
                "PATCH", self._path, json=patch, headers={"Content-Type": "application/merge-patch+json"}
            )
        except CliError as error:
            return not (isinstance(error, ApiError) and error.http_status == 404)
        return True

    def _keep_renewing(self) -> None:
        while not self._released.wait(RENEW_INTERVAL_S):
            self.renew()


def _get_targets(lease: Document) -> set[str]:
    return set((lease["metadata"].get("annotations") or {}).get(TARGETS_ANNOTATION, "").split())
