"""Subjects for the tests of `faultlab find`, and a search on a system whose behaviour a test describes."""

import json
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import yaml
from rich.console import Console

from faultlab_cli.terminal.console import PipedConsole
from faultlab_search.discovery.inventory import build_inventory
from faultlab_search.find.observations import Observation, Traffic, Violation
from faultlab_search.find.output import Output
from faultlab_search.find.results import Results
from faultlab_search.find.search import Search
from faultlab_search.find.services import Service
from faultlab_search.find.stores import Store
from faultlab_search.find.subject import Source, Subject
from faultlab_search.find.timelines import get_length_s

from tests.support import ROOT
from tests.unit.search.discovery.objects import app, container, pod

Document = dict[str, Any]
SHOP = list(yaml.safe_load_all((ROOT / "examples/shop/shop.yaml").read_text()))
SHOP_TRAFFIC = [Traffic("web", "database", 5432, 900), Traffic("web", "cache", 6379, 500)]
PASS = Observation("Pass", Path(), 0, has_recovered=True, has_leader=True, members=3, traffic=SHOP_TRAFFIC)
INCONCLUSIVE = replace(PASS, verdict="Inconclusive", reasons=("too few requests",))
LOST = "acknowledgedWritesKept"


def fail(*checks: str, **fields) -> Observation:
    violations = [Violation(check, None, f"{check} broke", check in (LOST, "audit")) for check in checks]
    return replace(PASS, verdict="Fail", violations=violations, has_recovered=False, **fields)


def make_source(kind: str, system: Document, **spec) -> Source:
    manifest = {"kind": kind, "metadata": {"name": "demo"}, "spec": system}
    spec = {"systems": [manifest], "load": {"system": {"kind": kind, "name": "demo"}}, **spec}
    scenario = {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "Scenario",
        "metadata": {"name": "demo"},
        "spec": spec,
    }
    return Source(scenario, scenario)


def make_store(*, is_created_per_run: bool = True, **spec) -> Subject:
    return Store(
        make_source("RaftCluster", {}, **{"expect": [{"check": LOST}], **spec}), "ns", {}, is_created_per_run
    )


def make_shop(*, is_created_per_run: bool = False, may_replace: bool = True, **spec) -> Subject:
    """The example shop, with a service `bank` that gets no work unless a test's traffic says so."""
    pods = [
        pod("web-1", "app=web", "Deployment/web", container("web", "python")),
        pod("bank-1", "app=bank", "Deployment/bank", container("main", "python")),
    ]
    inventory = build_inventory(SHOP[0], [*SHOP, *app("bank", called="http"), *pods])
    selector = {"matchExpressions": [{"key": "app", "operator": "Exists"}]}
    system = {"selector": selector, "speaks": "http", "service": {"name": "shop", "port": 80}}
    source = make_source("ExistingSystem", system, **spec)
    return Service(
        source,
        "shop",
        system,
        is_created_per_run,
        replace(inventory, checks_authors=may_replace),
        inventory.workloads,
        disposable=() if is_created_per_run else ("web", "bank", "database"),
    )


def list_faults(spec: Document) -> list[str]:
    """Each fault of the timeline as one line of JSON, in which a test can look for words."""
    return [json.dumps(entry["fault"]) for entry in spec["timeline"]]


def has_fault(spec: Document, *words: str) -> bool:
    return any(all(word in fault for word in words) for fault in list_faults(spec))


def is_short(spec: Document) -> bool:
    return "endWhenRecovered" in spec


def get_bounds(spec: Document, check: str) -> list[Document]:
    return [entry for entry in spec["expect"] if entry["check"] == check]


@dataclass
class Lab:
    """Runs a search in virtual time. A run takes its warm-up, its faults and its settling."""

    folder: Path
    behave: Callable[[Document], Observation] = lambda _: PASS
    reset: Callable[[list[str]], str] = lambda _: ""
    scenarios: list[Document] = field(default_factory=list)
    labels: list[str] = field(default_factory=list)
    now: float = 0.0
    console: Console = field(default_factory=lambda: PipedConsole(record=True, width=200))

    restarts: Counter[str] = field(default_factory=Counter)
    delay_s: Callable[[Document], float] = lambda _: 0
    await_ready: Callable[[list[str]], bool] = lambda _: True

    def count_recent_restarts(self) -> dict[str, int]:
        return dict(self.restarts)

    def run(self, scenario: Document, label: str, limit_s: float) -> Observation | None:
        self.scenarios.append(scenario)
        self.labels.append(label)
        spec = scenario["spec"]
        timed = [entry for entry in spec["timeline"] if entry["fault"]["kind"] != "PodFault"]
        seconds = (4 if is_short(spec) else 10) + get_length_s(timed) + self.delay_s(spec)
        self.now += min(seconds, max(limit_s, 0))
        if seconds > limit_s:
            return None
        for fault in (entry["fault"]["spec"] for entry in timed):
            if fault.get("action") == "kill":
                self.restarts[fault.get("target", {}).get("labels", {}).get("app", "store")] += 1
        return replace(
            self.behave(scenario["spec"]), folder=Path(f"{len(self.labels)}-{label}"), seconds=seconds
        )

    def search(
        self,
        subject: Subject,
        budget_s: float | None = 3000,
        seed: int = 1,
        earlier: Results | None = None,
        **options,
    ) -> Results:
        self.results = Results("demo", seed, budget_s)
        if earlier:
            self.results.findings, self.results.experiments = earlier.findings, earlier.experiments
        self.output = Output(self.results, self.folder, self.console, self.folder / "junit.xml")
        Search(subject, self, self.output, self.results, clock=lambda: self.now, **options).run()
        return self.results

    def read_reproducer(self, number: int = 1) -> Document:
        return yaml.safe_load((self.folder / f"found-{number}.yaml").read_text())["spec"]

    def get_outcome(self, shape: str, target: str) -> str:
        (result,) = (
            result for result in self.results.experiments if (result.shape, result.target) == (shape, target)
        )
        return result.outcome
