"""`faultlab try` finds where users arrive, proposes few experiments that can run, and names the rest."""

from dataclasses import replace
from typing import Any

import httpx
import pytest

from faultlab_cli.cluster.kube import ApiError, Kube
from faultlab_cli.errors import CliError
from faultlab_operator.judge.steady.catalog import POD_CHECKS
from faultlab_search.discovery.inventory import read_inventory

from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.search.discovery.objects import (
    Object,
    app,
    build_full_plan,
    container,
    fault_of,
    inventory,
    members,
    plan_text,
    pod,
    proposed,
    service,
    validated,
    workload,
)

WEB = container("web", "example.org/web:1", port=8080)


def entrance(*objects: Object) -> str:
    found = build_full_plan(inventory(*objects)).service_port
    assert found is not None
    return found.service


def exposed(objects: list[Object], kind: str) -> list[Object]:
    objects[1]["spec"]["type"] = kind
    return objects


def main_of(objects: list[Object]) -> Any:
    return objects[0]["spec"]["template"]["spec"]["containers"][0]


def ingress(**paths: str) -> Object:
    rules = [
        {"path": path, "backend": {"service": {"name": name, "port": {"number": 8080}}}}
        for name, path in paths.items()
    ]
    return {"kind": "Ingress", "metadata": {"name": "in"}, "spec": {"rules": [{"http": {"paths": rules}}]}}


ROUTE = {
    "kind": "HTTPRoute",
    "metadata": {"name": "in"},
    "spec": {"rules": [{"backendRefs": [{"name": "z", "port": 8080}]}]},
}
CONFIG = {"kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"A_URL": "http://a.ns.svc/v1"}}


def configured(*, mounted: bool) -> list[Object]:
    objects = app("z")
    if mounted:
        objects[0]["spec"]["template"]["spec"]["volumes"] = [
            {"name": "settings", "configMap": {"name": "settings"}}
        ]
    else:
        main_of(objects)["envFrom"] = [{"configMapRef": {"name": "settings"}}]
    return [*objects, CONFIG]


ENTRANCES = {
    "an Ingress": [*exposed(app("a"), "LoadBalancer"), *app("z"), ingress(z="/shop")],
    "the root of an Ingress": [*app("a"), *app("z"), ingress(a="/api", z="/")],
    "an HTTPRoute": [*exposed(app("a"), "LoadBalancer"), *app("z"), ROUTE],
    "a LoadBalancer": [*exposed(app("a"), "NodePort"), *exposed(app("z"), "LoadBalancer")],
    "a NodePort": [*app("a"), *exposed(app("z"), "NodePort")],
    "a caller": [*app("a"), *app("z", A_HOST="a")],
    "the caller of a NodePort": [*exposed(app("a"), "NodePort"), *app("z", BACKEND="a:8080")],
    "a caller that its backend names as an origin": [*app("a", CORS_URL="http://z"), *app("z", A_HOST="a")],
    "a caller by envFrom": [*app("a"), *configured(mounted=False)],
    "a caller by a mounted file": [*app("a"), *configured(mounted=True)],
    "the only one for HTTP": [*exposed(app("a", called="grpc"), "LoadBalancer"), *app("z")],
    "not a dashboard": [
        workload("a", "app=a", container("main", "grafana/grafana:12", port=3000)),
        service("a", "app=a", 3000, "http", type="LoadBalancer"),
        *app("z"),
    ],
}


@pytest.mark.parametrize("case", ENTRANCES)
def test_the_load_goes_where_users_arrive(case: str) -> None:
    assert entrance(*ENTRANCES[case]) == "z"


def test_a_host_in_another_namespace_is_not_a_call() -> None:
    found = inventory(*app("a"), *app("z", A_URL="http://a.other.svc:8080", NAME="a"))
    assert not any(found.calls.values())


@pytest.mark.slow
def test_one_service_that_the_front_calls_gets_an_http_fault() -> None:
    front, stock = app("web", A="stock:80", B="cart:8080"), app("stock", 9000, "grpc", C="prices:8080")
    stock[1]["spec"]["ports"] = [{"name": "grpc", "port": 80, "targetPort": 9000}]
    found = validated(build_full_plan(inventory(*front, *stock, *app("prices"))), with_rules=True)
    (name,) = (name for name in found if name.startswith("fail-"))
    fault = fault_of(found[name])
    assert (name, fault["port"], fault["grpcStatus"]) == ("fail-stock", 9000, "UNAVAILABLE")
    assert fault_of(proposed(*front, *app("cart"))["fail-cart"])["statusCode"] == 503


@pytest.mark.parametrize("case", ["not called", "unknown protocol", "TLS", "two ports", "a mesh", "a store"])
def test_no_http_fault_is_proposed_that_could_affect_no_request(case: str) -> None:
    called = {
        "not called": app("other"),
        "unknown protocol": app("api", 7001),
        "TLS": app("api", 8080, "https"),
        "a store": [workload("api", "app=api"), service("api", "app=api", 6379, "http")],
    }.get(case, app("api"))
    if case == "two ports":
        called[1]["spec"]["ports"].append({"name": "grpc", "port": 9000})
    if case == "a mesh":
        called[0]["spec"]["template"]["spec"]["containers"].append(container("istio-proxy", "istio/proxyv2"))
    assert not [name for name in proposed(*app("web", A="api:8080"), *called) if name.startswith("fail-")]


def test_a_probe_shows_what_a_port_speaks() -> None:
    grpc, http, unknown = app("a"), app("a", 7001), app("a", 7001)
    main_of(grpc)["readinessProbe"] = {"grpc": {"port": 8080}}
    main_of(http)["readinessProbe"] = {"httpGet": {"port": 7001}}
    assert entrance(*http) == "a"
    with pytest.raises(CliError, match=r"Deployment a speaks gRPC, .* --service a:8080"):
        proposed(*grpc)
    with pytest.raises(CliError, match=r"HTTP.*--service a:7001"):
        proposed(*unknown)
    assert proposed(*grpc, service="a")["kill-a"]["systems"][0]["spec"]["speaks"] == "tcp"
    assert proposed(*unknown, service="a")["kill-a"]["systems"][0]["spec"]["speaks"] == "http"


def test_every_caller_without_a_service_is_a_worker_and_is_only_killed() -> None:
    def unserved(name: str, **env: str) -> Object:
        main = {**container("main", "example.org/image:1", **env), "resources": {"requests": {"cpu": "4"}}}
        return workload(name, f"app={name}", main, kind="Deployment")

    objects = (
        *app("shop"),
        *app("jobs", 5672),
        unserved("load-tester", TARGET="shop:8080"),
        unserved("idle"),
        unserved("worker", BROKER_URL="amqp://jobs", API="shop:8080"),
        unserved("beat", BROKER_URL="amqp://jobs"),
    )
    found, text = proposed(*objects), plan_text(*objects)
    assert (
        " ".join(found)
        == "starve-shop cut-jobs restart-shop kill-shop kill-load-tester kill-worker kill-jobs"
    )
    assert members(found["kill-shop"], *objects) == "shop jobs load-tester worker beat"
    for remark in (
        "idle has no Service",
        "beat: behind no",
        "audit",
    ):
        assert remark in text


def test_a_graph_of_services_gets_one_experiment_for_each_question() -> None:
    objects = (
        *app("site", A_ADDR="stock:1000", B_ADDR="booking:1000", C_ADDR="reviews:1000", D_ADDR="search:1000"),
        *app("booking", A_ADDR="stock:1000", B_ADDR="tickets:1000", C_ADDR="sessions:6379"),
        *(manifest for name in ("search", "stock", "reviews", "tickets") for manifest in app(name)),
        *app("sessions", 6379),
        *(manifest for name in ("booking-db", "stock-db", "search-db") for manifest in app(name, 27017)),
    )
    found = proposed(*objects, optional=("reviews",))
    assert list(found) == [
        *("slow-booking-db", "slow-stock", "fail-stock", "starve-site", "cut-reviews", "cut-sessions"),
        *("cut-tickets", "restart-site", "kill-site", "kill-stock", "kill-sessions", "kill-stock-db"),
    ]
    bounds = {
        name: [
            expectation.get("atMost")
            for expectation in spec["expect"]
            if expectation["check"] not in POD_CHECKS
        ]
        for name, spec in found.items()
    }
    assert bounds["cut-reviews"] == ["0.05", "1s", "10s"]
    assert bounds["cut-tickets"] == ["10s"]
    assert bounds["kill-stock"] == ["30s"]
    assert bounds["restart-site"] == ["0", "10s"]
    assert_mentions(plan_text(*objects), "Left out: search-db, booking", "short")


@pytest.mark.slow
def test_every_kind_of_proposal_passes_the_rules_of_its_resources() -> None:
    web = app("web", replicas=40, DB_HOST="db")
    login = container("db", "postgres:18", port=5433, POSTGRES_PASSWORD="x", POSTGRES_DB="shop")
    database = workload("db", "db=db", login), service("db", "db=db", 5433)
    plans = (
        build_full_plan(inventory(*web, *database)),
        build_full_plan(inventory(*database), logins=["db=login"]),
    )
    assert [" ".join(validated(plan, with_rules=True)) for plan in plans] == [
        "slow-db starve-web cut-zone restart-web evict-web kill-web kill-db",
        "kill-db",
    ]


def bounds_on_pods(spec: Object) -> tuple[str | None, ...]:
    """The fewest ready endpoints, the most restarts, and how often users reconnect."""
    bounds = {
        expectation["check"]: expectation.get("atLeast") or expectation.get("atMost")
        for expectation in spec["expect"]
    }
    return bounds.get("readyEndpoints"), bounds.get("restarts"), spec["load"].get("reconnectEvery")


def test_the_bounds_on_endpoints_and_restarts_allow_for_the_faults_own_targets() -> None:
    web = app("web", replicas=3, A_ADDR="cache:6379", B_ADDR="db:5432", C_ADDR="ads:8080")
    objects = (*web, *app("cache", 6379), *app("db", 5432), *app("ads", replicas=2))
    assert {
        name: bounds_on_pods(spec) for name, spec in proposed(*objects, optional=("cache", "ads")).items()
    } == {
        "slow-db": ("3", "0", "2s"),
        "fail-ads": ("3", "0", "2s"),
        "starve-web": ("2", "1", "2s"),
        "cut-cache": ("3", "0", "2s"),
        "cut-ads": ("3", "2", "2s"),
        "cut-zone": ("2", "1", "2s"),
        "restart-web": ("1", "0", None),
        "evict-web": (None, "0", None),
        "kill-web": ("2", "0", None),
        "kill-db": (None, "0", "2s"),
    }
    assert_mentions(plan_text(*objects), "at most 5 %", "at least 2 ready", "no restart", "back to normal")


@pytest.mark.parametrize(("replicas", "least"), [(1, None), (2, "1"), (40, "35")])
def test_a_kill_may_take_one_endpoint_and_among_many_a_tenth_more(replicas: int, least: str | None) -> None:
    assert bounds_on_pods(proposed(*app("web", replicas=replicas))["kill-web"])[0] == least


def test_a_service_that_leads_to_the_primary_alone_has_one_endpoint() -> None:
    roles = enumerate(("primary", "replica", "replica"))
    pods = [pod(f"web-{number}", f"app=web role={role}", "Rollout/web", WEB) for number, role in roles]
    found = proposed(
        *pods, service("web", "app=web role=primary", 8080), *app("cache", 6379), optional=("cache",)
    )
    assert [bounds_on_pods(found[name])[0] for name in ("cut-cache", "kill-web")] == ["1", None]


def test_the_bounds_allow_for_a_slow_readiness_probe() -> None:
    objects = app("web")
    main_of(objects)["readinessProbe"] = {
        "httpGet": {"port": 8080},
        "initialDelaySeconds": 180,
        "periodSeconds": 3,
    }
    found = proposed(*objects)
    assert (found["kill-web"]["expect"][-1]["atMost"], found["kill-web"]["timeout"]) == ("190s", "7m")
    assert fault_of(found["restart-web"])["duration"] == "240s"
    assert "timeout" not in found["starve-web"]


def replacements(*objects: Object) -> str:
    found = proposed(*objects, service("web", "app=web", 8080))
    return " ".join(
        name for name, spec in found.items() if spec["timeline"][0]["fault"]["kind"] == "PodFault"
    )


def test_pods_are_replaced_in_the_ways_that_their_controller_allows() -> None:
    budget = {"kind": "PodDisruptionBudget", "spec": {"selector": {"matchLabels": {"app": "web"}}}}
    daemons = {**workload("web", "app=web", WEB, kind="DaemonSet"), "status": {"desiredNumberScheduled": 3}}
    rollout = [
        pod(f"web-1-{n}", "app=web rollouts-pod-template-hash=1", "ReplicaSet/web-1", WEB) for n in "ab"
    ]
    assert replacements(workload("web", "app=web", WEB)) == "restart-web"
    assert replacements(workload("web", "app=web", WEB), budget) == "restart-web"
    assert replacements(workload("web", "app=web", WEB, replicas=2)) == "restart-web evict-web"
    assert replacements(workload("web", "app=web", WEB, updateStrategy={"type": "OnDelete"})) == ""
    assert replacements(workload("web", "app=web", WEB, kind="Deployment", paused=True)) == ""
    assert replacements(daemons) == "restart-web"
    assert replacements(*rollout) == "delete-web evict-web"
    assert replacements(pod("web", "app=web", "", WEB)) == ""
    evict = proposed(*rollout, service("web", "app=web", 8080))["evict-web"]
    assert evict["expect"][0]["atMost"] == "0"
    assert fault_of(evict)["target"] == {"labels": {"app": "web"}}


def headless(objects: list[Object]) -> list[Object]:
    objects[1]["spec"]["clusterIP"] = "None"
    return objects


def test_a_backend_is_replaced_if_requests_reach_it_through_a_headless_service() -> None:
    web, peers = app("web", API_URL="http://api:8080")[0], service("peers", "app=api", 8080, clusterIP="None")
    assert replacements(web, *app("api")) == "restart-web"
    assert replacements(web, *headless(app("api"))) == "restart-web restart-api"
    assert replacements(web, *app("api"), peers) == "restart-web"
    assert (
        replacements(app("web", API="api-0.peers:8080")[0], *app("api"), peers) == "restart-web restart-api"
    )
    bystanders = *app("admin", 7001, API_HOST="api"), *headless(app("api"))
    assert replacements(app("web")[0], *bystanders) == "restart-web"
    paused = headless(app("api"))
    paused[0]["spec"]["paused"] = True
    assert replacements(web, *paused) == "restart-web delete-api"
    bare = pod("api", "app=api", "", WEB), service("api", "app=api", 8080, clusterIP="None")
    assert replacements(web, *bare) == "restart-web"


@pytest.mark.parametrize(("replicas", "bounds_errors"), [(1, False), (2, True)])
def test_only_a_backend_with_replicas_must_serve_while_it_is_replaced(
    replicas: int, bounds_errors: bool
) -> None:
    move = proposed(*app("web", API_HOST="api"), *headless(app("api", replicas=replicas)))["restart-api"]
    assert fault_of(move)["target"] == {"labels": {"app": "api"}, "mode": "one"}
    checks = [expectation["check"] for expectation in move["expect"]]
    assert ("errorRate" in checks, "recovered" in checks) == (bounds_errors, True)


def test_a_database_is_replaced_only_if_its_data_outlast_the_pod() -> None:
    web, database = app("web", DB_HOST="db"), headless(app("db", 5432))
    assert "restart-db" not in proposed(*web, *database)
    assert_mentions(plan_text(*web, *database), "Left out: replacing the pods of db", "volume")
    database[0]["spec"]["template"]["spec"]["volumes"] = [
        {"name": "db", "persistentVolumeClaim": {"claimName": "db"}}
    ]
    assert "restart-db" in proposed(*web, *database)


def test_strimzis_brokers_are_found_by_their_pods() -> None:
    kafka = container("kafka", "quay.io/strimzi/kafka:0.45", "/opt/kafka/kafka_run.sh", 9091)
    labels = "strimzi.io/cluster=bus strimzi.io/pod-name=bus-kafka-{}"
    brokers = [pod(f"bus-kafka-{n}", labels.format(n), "StrimziPodSet/bus-kafka", kafka) for n in range(3)]
    cut = proposed(*app("web"), *brokers)["cut-bus-kafka"]
    assert fault_of(cut)["topology"]["with"] == {"labels": {"strimzi.io/cluster": "bus"}}


def test_no_proposal_has_more_pods_than_the_lab_takes() -> None:
    objects = *app("web", replicas=40, API_HOST="api"), *app("api", replicas=40), *app("big", replicas=200)
    found = proposed(*objects)
    assert members(found["kill-web"], *objects) == "web api"
    assert_mentions(plan_text(*objects), "Deployment big", "250 pods")
    assert "value" not in fault_of(found["slow-api"])["of"]  # A fault on links takes all 40.
    assert fault_of(found["evict-web"])["target"]["value"] == "16"
    assert "restart-web" in found
    no_room_to_surge = proposed(*app("web", replicas=240))
    assert "restart-web" not in no_room_to_surge
    assert fault_of(no_room_to_surge["delete-web"])["target"]["mode"] == "busiest"
    assert fault_of(found["kill-web"])["target"]["mode"] == "busiest"
    with pytest.raises(CliError, match="Deployment web does not fit"):
        proposed(*app("web", replicas=251))


def test_more_workloads_than_a_selector_can_list_are_all_members() -> None:
    objects = [manifest for name in ("web", *(f"s{n}" for n in range(20))) for manifest in app(name)]
    objects.append(workload("tool", "app=tool", container("main", "locustio/locust")))
    chosen = members(proposed(*objects)["kill-web"], *objects).split()
    assert (len(chosen), "tool" in chosen) == (21, False)


def test_no_selector_takes_in_a_pod_that_faults_must_not_hit() -> None:
    agent = pod("agent", "app=web part=agent", "", WEB, hostNetwork=True)
    assert members(proposed(*app("web"), agent)["kill-web"], *app("web"), agent) == "web"
    with pytest.raises(CliError, match=r"Deployment web.*no label"):
        proposed(*app("web"), pod("twin", "app=web", "", WEB, hostNetwork=True))


def test_workloads_of_one_name_get_scenarios_of_different_names() -> None:
    database = pod("shop-1", "cluster=shop", "Cluster/shop", container("db", "postgres:18"))
    assert list(proposed(*app("shop"), database))[-2:] == ["kill-shop", "kill-shop-2"]


@pytest.mark.parametrize(
    ("checks_authors", "consents", "step"),
    [(True, False, None), (False, True, None), (False, False, "Allow"), (None, False, "Unless")],
)
def test_it_asks_for_the_consent_to_replace_pods_where_that_is_needed(
    checks_authors: bool | None, consents: bool, step: str | None
) -> None:
    labels = {"faultlab.dev/pod-faults": "enabled"} if consents else {}
    needs = build_full_plan(
        replace(inventory(*app("web")), checks_authors=checks_authors, labels=labels)
    ).prerequisites
    assert next((need.split()[0] for need in needs if "pod-faults=enabled" in need), None) == step


@pytest.mark.parametrize(
    ("selector", "warns"),
    [({}, True), ({"matchLabels": {"app": "web"}}, True), ({"matchLabels": {"app": "other"}}, False)],
)
def test_it_warns_of_network_policies_on_the_members(selector: Object, warns: bool) -> None:
    policy = {"kind": "NetworkPolicy", "metadata": {"name": "only-tcp"}, "spec": {"podSelector": selector}}
    assert ("NetworkPolicies select these pods (only-tcp)" in plan_text(*app("web"), policy)) == warns


def test_kinds_that_are_missing_or_forbidden_do_not_stop_discovery() -> None:
    statuses = {"httproutes": 404, "clusters": 404, "nodes": 403, "faultlab-pod-faults": 403}
    items = dict(zip(("deployments", "services"), app("web"), strict=True))

    def answer(request: httpx.Request) -> httpx.Response:
        last = request.url.path.rpartition("/")[2]
        assert (request.method, last == "secrets") == ("GET", False)
        body = {"metadata": {"name": "ns"}, "items": [items[last]] if last in items else []}
        return httpx.Response(statuses.get(last, 200), json=body)

    kube = Kube(httpx.Client(transport=httpx.MockTransport(answer), base_url="http://cluster"), "ns")
    found = read_inventory(kube, "ns")
    assert ([workload.name for workload in found.workloads], found.checks_authors) == (["web"], None)
    assert found.left_out == (Mentioning("may not list nodes"),)
    statuses["pods"] = 403
    with pytest.raises(ApiError):
        read_inventory(kube, "ns")


def test_an_http_fault_that_is_left_out_is_named_with_the_reason() -> None:
    front, api = app("web", A="api:8080"), app("api")
    assert "failing calls" not in plan_text(*front, *api)
    api[1]["spec"]["ports"].append({"name": "grpc", "port": 9000})
    assert_mentions(plan_text(*front, *api), "Left out", "calls to api", "several ports")
