"""`faultlab try` finds where users arrive, proposes few experiments that can run, and names the rest."""

from collections import Counter
from dataclasses import replace
from typing import Any

import httpx
import pytest

from faultlab_cli.cluster.kube import ApiError, Kube
from faultlab_cli.errors import CliError
from faultlab_search.discovery.inventory import read_inventory
from faultlab_search.find.experiments import NO_ERRORS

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
    found = build_full_plan(inventory(*objects)).systems[0].port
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
        == "slow-shop starve-shop fail-shop cut-jobs restart-shop delete-shop kill-shop kill-load-tester "
        "kill-worker kill-jobs kill-beat"
    )
    assert members(found["kill-shop"], *objects) == "shop jobs load-tester worker beat"
    for remark in (
        "idle has no Service",
        "audit",
    ):
        assert remark in text


def test_a_graph_of_services_gets_a_few_experiments_of_each_shape_and_all_for_an_optional_one() -> None:
    objects = (
        *app("site", A_ADDR="stock:1000", B_ADDR="booking:1000", C_ADDR="reviews:1000", D_ADDR="search:1000"),
        *app("booking", A_ADDR="stock:1000", B_ADDR="tickets:1000", C_ADDR="sessions:6379"),
        *(manifest for name in ("search", "stock", "reviews", "tickets") for manifest in app(name)),
        *app("sessions", 6379),
        *(manifest for name in ("booking-db", "stock-db", "search-db") for manifest in app(name, 27017)),
    )
    verbs = Counter(name.partition("-")[0] for name in proposed(*objects))
    assert verbs == {"slow": 2, "starve": 1, "fail": 1, "cut": 3, "restart": 1, "delete": 1, "kill": 6}
    assert {"cut-tickets", "kill-tickets"} <= proposed(*objects, optional=("tickets",)).keys()
    assert "cut-tickets" not in proposed(*objects)
    assert_mentions(plan_text(*objects), "Left out", "search-db", "short")


def test_the_bounds_on_restarts_allow_for_the_probes_of_the_faults_own_targets() -> None:
    web, ads = app("web", replicas=3, A_ADDR="ads:8080"), app("ads", replicas=2)
    for objects in (web, ads):
        main_of(objects)["livenessProbe"] = {"httpGet": {"port": 8080}}
    found = proposed(*web, *ads)
    restarts = {name: spec["expect"][0]["atMost"] for name, spec in found.items()}
    assert {name: bound for name, bound in restarts.items() if bound != "0"} == {
        "starve-web": "1",
        "cut-ads": "2",
    }
    keep_connections = [name for name, spec in found.items() if "reconnectEvery" not in spec["load"]]
    assert keep_connections == ["restart-web", "delete-ads", "evict-web", "kill-web"]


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
        "slow-db starve-web restart-web evict-web kill-web kill-db",
        "kill-db",
    ]


def test_the_bounds_allow_for_a_slow_readiness_probe() -> None:
    objects = app("web")
    main_of(objects)["readinessProbe"] = {
        "httpGet": {"port": 8080},
        "initialDelaySeconds": 180,
        "periodSeconds": 3,
    }
    found = proposed(*objects)
    assert (found["kill-web"]["expect"][-1]["atMost"], found["kill-web"]["timeout"]) == ("218s", "382s")
    assert fault_of(found["restart-web"])["duration"] == "243s"


def replacements(*objects: Object) -> str:
    found = proposed(*objects, service("web", "app=web", 8080))
    return " ".join(
        name for name, spec in found.items() if spec["timeline"][0]["fault"]["kind"] == "PodFault"
    )


def test_pods_are_replaced_in_the_ways_that_their_controller_allows() -> None:
    daemons = {**workload("web", "app=web", WEB, kind="DaemonSet"), "status": {"desiredNumberScheduled": 3}}
    rollout = [
        pod(f"web-1-{n}", "app=web rollouts-pod-template-hash=1", "ReplicaSet/web-1", WEB) for n in "ab"
    ]
    assert replacements(workload("web", "app=web", WEB)) == "restart-web"
    assert replacements(workload("web", "app=web", WEB, replicas=2)) == "restart-web evict-web"
    assert replacements(workload("web", "app=web", WEB, updateStrategy={"type": "OnDelete"})) == ""
    assert replacements(workload("web", "app=web", WEB, kind="Deployment", paused=True)) == ""
    assert replacements(daemons) == "restart-web"
    assert replacements(*rollout) == "evict-web"
    assert replacements(pod("web", "app=web", "", WEB)) == ""
    evict = proposed(*rollout, service("web", "app=web", 8080))["evict-web"]
    assert NO_ERRORS in evict["expect"]
    assert fault_of(evict)["target"] == {"labels": {"app": "web"}, "mode": "fixed", "value": "2"}


def test_a_backend_is_replaced_if_it_is_called_and_has_a_controller() -> None:
    web = app("web", API_URL="http://api:8080")[0]
    assert replacements(web, *app("api")) == "restart-web delete-api"
    assert replacements(app("web")[0], *app("api")) == "restart-web"
    assert replacements(web, pod("api", "app=api", "", WEB), service("api", "app=api", 8080)) == "restart-web"


def test_a_database_is_replaced_only_if_its_data_outlast_the_pod() -> None:
    web, database = app("web", DB_HOST="db"), app("db", 5432)
    assert "delete-db" not in proposed(*web, *database)
    database[0]["spec"]["template"]["spec"]["volumes"] = [
        {"name": "db", "persistentVolumeClaim": {"claimName": "db"}}
    ]
    assert "delete-db" in proposed(*web, *database)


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
    assert "fail-api" not in found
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


def test_long_names_that_begin_alike_get_scenarios_of_different_names() -> None:
    stores = [manifest for end in "ab" for manifest in app(f"{'x' * 50}{end}", 6379)]
    assert list(proposed(*app("web"), *stores))[-2:] == [f"kill-{'x' * 43}", f"kill-{'x' * 39}-2"]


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
