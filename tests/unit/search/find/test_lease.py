"""A second search on the same pods is refused, and one that was killed blocks nothing."""

import json
from types import SimpleNamespace

import httpx
import pytest

from faultlab_cli.errors import CliError
from faultlab_cli.terminal.console import PipedConsole
from faultlab_search.find import lease, runner
from faultlab_search.find.lease import SearchLease

from tests.support.sentences import assert_mentions
from tests.unit.cli.cli_cluster import Cluster, refusal
from tests.unit.search.find.fakes import make_shop

LEASES = "/apis/coordination.k8s.io/v1/namespaces/shop/leases"
SCENARIO = "/apis/faultlab.dev/v1alpha1/namespaces/shop/scenarios/find-first"


class Namespace(Cluster):
    """Stores objects by their path. Time is virtual, and the searches in `alive` renew whenever it passes."""

    def __init__(self):
        super().__init__()
        self.objects, self.alive, self.now = {}, [], 0.0
        self.before_creation = lambda: None

    def __call__(self, request):
        path = request.url.path
        if path in self.answers:
            return super().__call__(request)
        if request.method == "POST":
            self.before_creation()
            created = json.loads(request.content)
            self.objects[f"{path}/{created['metadata']['name']}"] = created
            return httpx.Response(201, json=created)
        if path == LEASES or path.endswith("/pods"):
            return httpx.Response(
                200, json={"items": [obj for key, obj in self.objects.items() if path in key]}
            )
        if path not in self.objects:
            return refusal(404, "NotFound", path)
        if request.method == "PATCH":
            self.objects[path]["spec"] |= json.loads(request.content)["spec"]
        return httpx.Response(
            200, json=self.objects.pop(path) if request.method == "DELETE" else self.objects[path]
        )

    def sleep(self, seconds):
        self.now += seconds
        for search in self.alive:
            search.renew()

    def start(self, name, *targets):
        search = SearchLease(self.kube(), "shop", name, targets)
        search.acquire(pytest.fail)
        self.alive.append(search)
        return search


@pytest.fixture
def namespace(monkeypatch):
    fake = Namespace()
    monkeypatch.setattr(lease, "time", SimpleNamespace(monotonic=lambda: fake.now, sleep=fake.sleep))
    monkeypatch.setattr(SearchLease, "_keep_renewing", lambda _: None)
    monkeypatch.setattr(runner, "prepare", lambda *_: None)
    return fake


def claim_shop(namespace, folder, name):
    console = PipedConsole(record=True)
    searcher = runner.ClusterRunner(
        namespace.kube(), None, make_shop(), folder, console, print, open_page=False
    )
    searcher.claim(name)
    return searcher, console


def test_a_search_is_refused_only_while_another_has_one_of_its_workloads(namespace):
    first = namespace.start("first", "web", "stock")
    namespace.start("elsewhere", "mail")
    with pytest.raises(CliError) as refused:
        namespace.start("second", "stock", "cache")
    assert_mentions(str(refused.value), "another search", "stock", absent="cache")
    first.release()
    namespace.start("second", "stock", "cache")
    assert len(namespace.objects) == 2


def test_of_two_searches_that_begin_together_one_is_refused(namespace):
    def overtake():
        namespace.before_creation = lambda: None
        namespace.start("first", "web")

    namespace.before_creation = overtake
    with pytest.raises(CliError, match="another search"):
        namespace.start("second", "web")
    assert len(namespace.objects) == 1


def test_a_silent_search_loses_its_scenario_and_may_not_go_on(namespace, tmp_path):
    first, _ = claim_shop(namespace, tmp_path, "first")
    namespace.objects[SCENARIO] = {"metadata": {"name": "find-first", "uid": "1"}}
    second, _ = claim_shop(namespace, tmp_path, "second")
    assert (SCENARIO in namespace.objects, len(namespace.objects)) == (False, 1)
    for action in (lambda: first.run({}, "kill", 60), lambda: first.reset(["web"])):
        with pytest.raises(CliError, match="Lease"):
            action()
    second.close()
    assert not namespace.objects


def test_a_user_who_may_not_use_leases_cannot_search(namespace, tmp_path):
    namespace.answers[LEASES] = refusal(403, "Forbidden", "cannot list leases")
    with pytest.raises(CliError, match="leases"):
        claim_shop(namespace, tmp_path, "first")
