"""In pods that exist already, `find` restarts and moves clocks only with permission, on whichever path."""

import json
from dataclasses import replace

import pytest
import yaml

from faultlab.contract.labels import CHAOS, SYSTEM_KIND, SYSTEM_NAME
from faultlab_cli.world import contexts
from faultlab_search.find.observations import Traffic
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.services import Service

from tests.support.sentences import assert_mentions
from tests.unit.search.discovery.objects import app, container, inventory, pod, redis, service, workload
from tests.unit.search.find.fakes import PASS, Lab, fail, has_fault, make_source, make_store
from tests.unit.search.find.test_command import find, serve

EMPTY, CLAIM = {"emptyDir": {}}, {"persistentVolumeClaim": {"claimName": "claim"}}
WEB = container("main", "python:3.11", port=8080)
AOF = redis("--appendonly yes --appendfsync always", 6379)
POSTGRES = container("postgres", "postgres:18", port=5432)
LIVENESS = {"livenessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 60}}
NOTHING, KILL, RESTART, ALL = "pause", "kill pause", "kill pause replace", "clock kill pause replace"
"""What a workload may get, besides a rollout, which goes with `replace`."""


def deploy(main, volumes=None, *sidecars, name="it", kind="Deployment", **fields):
    """Returns a workload, its pod and its Service. `volumes` are those of the main container, by path."""
    volumes = volumes or {}
    mounts = [{"name": f"v{index}", "mountPath": path} for index, path in enumerate(volumes)]
    manifest = workload(name, f"app={name}", {**main, "volumeMounts": mounts}, *sidecars, kind=kind, **fields)
    spec = manifest["spec"]["template"]["spec"]
    spec["volumes"] = [{"name": f"v{index}", **volume} for index, volume in enumerate(volumes.values())]
    running = pod(f"{name}-1", f"app={name}", f"{kind}/{name}") | {"spec": spec}
    return [manifest, running, service(name, f"app={name}", main["ports"][0]["containerPort"])]


def build_subject(objects, timeline=(), front=WEB, **fields):
    """Returns a front that calls `it`."""
    namespace = replace(inventory(*deploy(front, name="front"), *objects), checks_authors=True)
    system = {"speaks": "http", "service": {"name": "front", "port": 8080}}
    source = make_source("ExistingSystem", system, timeline=list(timeline))
    return Service(source, "ns", system, False, namespace, namespace.workloads, **fields)


CONTROL = replace(PASS, traffic=[Traffic("front", "it", 8080, 1)])


def list_permitted(subject, control=CONTROL, *, target="it", allows_data_loss=False):
    experiments = list_experiments(subject, control, allows_data_loss=allows_data_loss)
    shapes = {planned.shape.name: not planned.refusal for planned in experiments if planned.target == target}
    for shape in shapes.keys() & {"rollout", "vanish"}:
        assert shapes.setdefault("replace", shapes[shape]) == shapes.pop(shape)
    for shape, alike in (("killChild", "kill"), ("clockSkew", "clock")):
        if shape in shapes:
            assert shapes.pop(shape) == shapes[alike]
    if shapes.pop("longOutage", False):
        for planned in experiments:
            if planned.shape.name in ("longOutage", "coldStart"):
                assert (planned.timeline[0]["fault"]["kind"] == "ProcessFault") == shapes["kill"]
    return " ".join(sorted(shape for shape, is_permitted in shapes.items() if is_permitted))


@pytest.mark.parametrize(
    "objects",
    [
        deploy(WEB),
        deploy(WEB, {"/files": CLAIM}, kind="StatefulSet"),
        deploy(AOF, {"/data": CLAIM}),
        deploy(POSTGRES, {"/var/lib/postgresql": CLAIM}),
    ],
)
def test_no_manifest_is_evidence_that_a_restart_is_safe(objects):
    subject = build_subject(objects)
    assert (list_permitted(subject), list_permitted(subject, target="front")) == (NOTHING, NOTHING)
    on_link = list_permitted(subject, target="front → it").split()
    assert ("partition" in on_link, "reset" in on_link, "coldStart" in on_link) == (True, True, False)
    assert subject.plan_repair(subject.build_data_rule(), ())[0] == []


COPY = {"is_copy": True, "start_afresh": lambda _: None}


@pytest.mark.parametrize(
    ("fields", "allows_data_loss", "permitted"),
    [
        ({"disposable": ["it"]}, False, RESTART),
        ({"disposable": ["front"]}, False, NOTHING),
        ({"disposable": ["front", "it"]}, False, RESTART),
        ({}, True, ALL),
        ({"protected": ["it"]}, True, NOTHING),
        ({"protected": ["front"]}, True, RESTART),
        (COPY, False, ALL),
        (COPY | {"start_afresh": None}, False, RESTART),
        (COPY | {"protected": ["it"]}, False, NOTHING),
    ],
)
def test_a_restart_needs_the_workloads_permission_and_a_clock_that_of_all(
    fields, allows_data_loss, permitted
):
    assert (
        list_permitted(build_subject(deploy(WEB), **fields), allows_data_loss=allows_data_loss) == permitted
    )


def test_what_a_scenario_creates_needs_no_permission_but_can_be_protected():
    subject = replace(build_subject(deploy(WEB)), is_created_per_run=True)
    assert list_permitted(subject) == ALL
    protected = replace(subject, protected=["it"])
    assert (list_permitted(protected), list_permitted(protected, target="front")) == (NOTHING, RESTART)


def test_a_created_workload_beside_an_existing_one_keeps_its_clock():
    manifest, _, front_door = deploy(WEB)
    subject = build_subject([manifest, front_door])
    subject.source.applied["spec"]["systems"].append(manifest)
    assert list_permitted(subject) == RESTART


@pytest.mark.parametrize(
    ("objects", "permitted"),
    [
        (deploy(WEB, {"/tmp": EMPTY, "/files": CLAIM}), ALL),
        (deploy(WEB, {"/files": EMPTY}), "clock kill pause"),
        (deploy(AOF, {"/data": EMPTY}), "clock kill pause"),
        (deploy(AOF, {"/data": CLAIM}), ALL),
    ],
)
def test_an_audit_is_spared_the_replacement_of_a_created_pod_that_lacks_a_claim(objects, permitted):
    subject = replace(build_subject(objects), is_created_per_run=True)
    assert list_permitted(subject, replace(CONTROL, has_audit=True)) == permitted


def test_a_liveness_probe_makes_a_restart_of_a_pause_and_of_any_fault_on_a_dependency():
    subject = build_subject(deploy(WEB), front=WEB | LIVENESS, disposable=["it"])
    experiments = list_experiments(subject, CONTROL, allows_data_loss=False)
    assert [planned.title for planned in experiments if not planned.refusal] == []
    assert list_permitted(replace(subject, disposable=["front", "it"])) == RESTART


@pytest.mark.parametrize(("args", "is_cut_off"), [("", True), ("--replicaof other 6379", False)])
def test_a_store_with_a_liveness_probe_is_never_paused_but_its_callers_lose_it(args, is_cut_off):
    experiments = list_experiments(
        build_subject(deploy(redis(args, 6379) | LIVENESS)), CONTROL, allows_data_loss=False
    )
    permitted = {(planned.shape.name, planned.target) for planned in experiments if not planned.refusal}
    assert ("partition", "front → it") in permitted
    assert (("pause", "it") in permitted, ("longOutage", "it") in permitted) == (False, is_cut_off)


def list_allowed(subject, *links):
    control = replace(PASS, traffic=[Traffic(caller, callee, 6379, 1) for caller, callee in links])
    experiments = list_experiments(subject, control, allows_data_loss=False)
    return {(planned.shape.name, planned.target) for planned in experiments if not planned.refusal}


@pytest.mark.parametrize(
    "objects",
    [
        deploy(AOF, replicas=3),
        deploy(WEB, kind="StatefulSet", replicas=3),
        [*deploy(AOF), *deploy(AOF, name="standby")],
    ],
)
def test_a_replicated_store_loses_its_clients_without_permission_but_never_a_member(objects):
    subject = build_subject(objects)
    allowed = list_allowed(subject, ("front", "it"))
    assert ("partition", "front → it") in allowed
    assert {target for _, target in allowed} == {"front", "front → it"}
    assert ("pause", "it") in list_allowed(replace(subject, disposable=["it"]), ("front", "it"))


def test_a_store_through_which_another_elects_its_primary_needs_the_others_permission():
    objects = [*deploy(POSTGRES, replicas=2), *deploy(container("etcd", "etcd:3", port=2379), name="etcd")]
    subject = build_subject(objects, disposable=["etcd"])
    links = ("front", "it"), ("it", "etcd")
    assert {target for _, target in list_allowed(subject, *links)} == {"front", "front → it"}
    allowed = list_allowed(replace(subject, disposable=["it"]), *links)
    assert {("pause", "etcd"), ("partition", "it → etcd")} <= allowed


def test_a_search_on_a_replicated_store_cuts_off_no_member_without_permission():
    existing = inventory(*deploy(AOF, kind="StatefulSet", replicas=3))
    subject = replace(make_store(is_created_per_run=False), existing=existing, members=existing.workloads)
    refusals = {planned.refusal for planned in list_experiments(subject, PASS, allows_data_loss=False)}
    assert "" not in refusals
    assert any("failover" in refusal and refusal.endswith("--disposable it") for refusal in refusals)


@pytest.mark.parametrize(("links", "restarted"), [(CONTROL.traffic, []), (None, []), ([], ["it"])])
def test_no_repair_takes_a_dependency_from_a_caller_whose_liveness_probe_may_fail(links, restarted):
    subject = build_subject(deploy(WEB), front=WEB | LIVENESS, disposable=["it"])
    permitted, refusal = subject.plan_repair(subject.build_data_rule(), links)
    assert (permitted, refusal.rpartition(": add ")[2]) == (restarted, "--disposable front")


def test_a_disposable_worker_is_killed_while_it_is_busy():
    control = replace(PASS, traffic=[Traffic("it", "front", 8080, 1)], has_audit=True)
    assert "killWhileBusy" in [
        planned.shape.name
        for planned in list_experiments(
            build_subject(deploy(WEB), disposable=["it"]), control, allows_data_loss=False
        )
        if not planned.refusal
    ]


IT, FRONT = "target: {labels: {app: it}}", "target: {labels: {app: front}}"


def write_timeline(*faults):
    return [
        {"at": "1s", "fault": {"kind": kind, "spec": yaml.safe_load(f"{{{spec}, duration: 5s}}")}}
        for kind, spec in faults
    ]


@pytest.mark.parametrize(
    ("kind", "spec", "option"),
    [
        ("ProcessFault", f"{FRONT}, action: kill", ""),
        ("ProcessFault", f"{IT}, action: kill", "--disposable it"),
        ("ProcessFault", f"{IT}, action: killChild", "--disposable it"),
        ("ProcessFault", f"{IT}, action: pause", ""),
        ("ProcessFault", "mode: one, action: kill", "--disposable it"),
        ("ProcessFault", "target: {members: [front-1]}, action: kill", ""),
        ("ProcessFault", "target: {members: [front-1, new-pod]}, action: kill", "--disposable it"),
        ("ProcessFault", "selector: {labelSelectors: {app: it}}, mode: one, action: kill", "--disposable it"),
        ("ProcessFault", "selector: {labelSelectors: {app: front}}, mode: one, action: kill", ""),
        ("ProcessFault", "selector: {namespaces: [b]}, action: pause", "--allow-data-loss"),
        ("PodFault", f"{IT}, action: evict", "--disposable it"),
        ("StressFault", f"{IT}, memory: {{percent: 99}}", "--disposable it"),
        ("StressFault", f"{IT}, cpu: {{percent: 99}}", ""),
        ("ClockFault", f"{FRONT}, jump: 1h", "--allow-data-loss"),
        ("DiskFault", f"{IT}, action: {{loseUnsynced: true}}", "--disposable it"),
        ("NetworkPartition", "topology: {type: isolate, with: {labels: {app: it}}}", ""),
    ],
)
def test_a_written_timeline_needs_the_same_permissions(kind, spec, option):
    subject = build_subject(deploy(AOF), write_timeline((kind, spec)), disposable=["front"])
    written, *_ = list_experiments(subject, CONTROL, allows_data_loss=False)
    assert written.refusal.rpartition(": add ")[2] == option


@pytest.mark.parametrize(("topology", "is_refused"), [("isolate", False), ("minority", True)])
def test_a_kill_of_the_cut_off_side_counts_for_all_that_may_be_on_it(topology, is_refused):
    timeline = write_timeline(
        ("NetworkPartition", f"topology: {{type: {topology}, with: {{labels: {{app: front}}}}}}"),
        ("ProcessFault", "target: {hitBy: timeline.0}, action: kill"),
    )
    subject = build_subject(deploy(AOF), timeline, disposable=["front"])
    assert bool(list_experiments(subject, CONTROL, allows_data_loss=False)[0].refusal) == is_refused


@pytest.mark.parametrize(("disposable", "is_killed"), [([], False), (["it"], True)])
def test_a_running_system_of_the_labs_own_is_killed_only_with_permission(disposable, is_killed):
    objects = deploy(WEB, {"/data": CLAIM}, kind="StatefulSet")
    objects[0]["spec"]["template"]["metadata"]["labels"] |= {SYSTEM_KIND: "RaftCluster", SYSTEM_NAME: "demo"}
    subject = replace(
        make_store(is_created_per_run=False), existing=inventory(*objects), disposable=disposable
    )
    permitted = list_permitted(subject, PASS, target="leader").split()
    assert ("killAndRestart" in permitted, "partition" in permitted) == (is_killed, True)
    assert "clock" not in permitted


@pytest.mark.slow
def test_no_pair_and_no_repair_restarts_a_workload_without_permission(tmp_path):
    calls_back = replace(PASS, traffic=[*CONTROL.traffic, Traffic("it", "front", 8080, 1)])
    repairs = []

    def behave(spec):
        is_broken = "reset" in lab.labels and not repairs
        return fail("recovered" if spec["timeline"] else "errorRate") if is_broken else calls_back

    lab = Lab(tmp_path, behave, lambda names: repairs.append(names) or "")
    lab.search(build_subject(deploy(WEB), disposable=["front"]), 1500)
    assert (repairs, "pair" in lab.labels) == ([["front"]], True)
    for words in (('"kill"', '"app": "it"'), ("PodFault", '"app": "it"'), ("ClockFault",)):
        assert not any(has_fault(scenario["spec"], *words) for scenario in lab.scenarios)


def test_a_deployment_that_an_operator_owns_is_neither_rolled_out_nor_repaired():
    objects = deploy(WEB)
    objects[0]["metadata"]["ownerReferences"] = [{"kind": "Keycloak", "controller": True}]
    subject = build_subject(objects)
    experiments = list_experiments(subject, CONTROL, allows_data_loss=True)
    (refused,) = (planned for planned in experiments if planned.refusal)
    assert (refused.shape.name, refused.target, "Keycloak" in refused.refusal) == ("rollout", "it", True)
    assert subject.plan_repair(subject.build_data_rule(allows_data_loss=True), ())[0] == ["front"]
    assert subject.plan_repair(subject.build_data_rule(), ())[1].endswith("add --disposable front")


@pytest.fixture
def plan(cluster, monkeypatch):
    """Returns a function that runs `find --dry-run` on these objects."""

    def run(objects, *options):
        serve(cluster, "ns", objects)
        cluster.answers["/api/v1/namespaces/ns"]["metadata"]["labels"] = {
            CHAOS: "enabled",
            "faultlab.dev/pod-faults": "enabled",
        }
        return find("ns", "--dry-run", *options)

    monkeypatch.setattr(contexts, "connect_existing", lambda *_, **__: cluster.kube())
    return run


@pytest.mark.parametrize(
    ("options", "shapes"),
    [
        ((), "pause"),
        (("--disposable", "it"), "kill killChild pause rollout"),
        (("--allow-data-loss",), "clock clockSkew kill killChild pause rollout"),
    ],
)
def test_a_service_with_data_in_its_memory_gets_only_the_faults_that_the_options_permit(
    plan, options, shapes
):
    planned = json.loads(plan(deploy(WEB), "-o", "json", *options).stdout)["experiments"]
    assert " ".join(sorted(result["shape"] for result in planned if result["permitted"])) == shapes


def test_the_plan_lists_what_it_leaves_out_with_the_options_to_paste(plan):
    cart = deploy(container("main", "python:3.11", port=8080, REDIS_HOST="it"), name="cart")
    text = plan([*cart, *deploy(AOF)]).output
    assert_mentions(text, "Service cart, port 8080", "writes nothing", "not restart cart and it")
    assert_mentions(text, "--disposable cart --disposable it", "kill: it", "clock: cart", "--allow-data-loss")
    assert "ignores disruption budgets" not in text
    assert "ignores disruption budgets" in plan([*cart, *deploy(AOF)], "--disposable", "it").output


def test_an_unusual_port_does_not_send_the_load_to_the_store(plan):
    objects = [*app("web", 9000, REDIS_HOST="it"), *deploy(redis(port=6379))]
    assert_mentions(str(plan(objects).exception), "--service web:9000", "--service it:6379")
    assert_mentions(plan(objects, "--service", "it").output, "Service it, port 6379", "It writes")
    assert_mentions(plan(objects, "--service", "web:9000").output, "Service web, port 9000")


@pytest.mark.parametrize("options", [("--protect", "it", "--disposable", "it"), ("--disposable", "nobody")])
def test_a_contradiction_and_an_unknown_workload_are_errors(plan, options):
    error = plan(deploy(WEB), *options).exception
    assert (error.code, options[1] in str(error), "--disposable" in str(error)) == (2, True, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("volumes", "words", "checks", "said"),
    [
        ({}, ('"kill"', '"it"'), ["audit"], "it has no volume"),
        ({"/files": CLAIM, "/spool": EMPTY}, ('"kill"', '"it"'), ["audit"], "it keeps only /files."),
        ({}, ("reset",), ["audit", "restarts"], "it has no volume"),
        ({}, ("reset",), ["audit"], None),
    ],
)
def test_data_that_a_restart_in_a_copy_loses_is_a_finding_that_names_the_volumes(
    tmp_path, volumes, words, checks, said
):
    lab = Lab(tmp_path, lambda spec: fail(*checks) if has_fault(spec, *words) else CONTROL)
    finding = lab.search(build_subject(deploy(WEB, volumes), **COPY), 300).findings[0]
    assert (finding.check, "outside a volume" in finding.rule) == ("audit", said is not None)
    assert said is None or said in finding.rule


def test_many_protected_dependencies_all_get_a_fault_before_a_long_outage_is_repeated():
    names = [f"store{index}" for index in range(12)]
    objects = []
    for name in names:
        objects += deploy(WEB, name=name)
    control = replace(PASS, traffic=[Traffic("front", name, 6379, 1) for name in names])
    experiments = list_experiments(build_subject(objects), control, allows_data_loss=False)
    _, second, *_ = (index for index, planned in enumerate(experiments) if planned.shape.name == "longOutage")
    assert {planned.component for planned in experiments[:second]} >= set(names)
