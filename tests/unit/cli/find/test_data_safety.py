"""In pods that exist already, `find` loses data only with permission, on whichever path a fault comes."""

import json
from dataclasses import replace

import httpx
import msgspec
import pytest
import yaml

from faultlab.contract.labels import CHAOS, SYSTEM_KIND, SYSTEM_NAME
from faultlab_chaos.contract.data_search import PLAIN, REDIS_LOG, ContainerData, DataFile, SearchedContainer
from faultlab_cli.cluster import contexts
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.discovery.data_search import DataSearch
from faultlab_cli.find.observations import Traffic
from faultlab_cli.find.planner import list_experiments
from faultlab_cli.find.subject import Subject

from tests.support.sentences import assert_mentions
from tests.unit.cli.discovery.objects import app, container, inventory, pod, redis, service, workload
from tests.unit.cli.find.fakes import PASS, Lab, fail, has_fault, make_source, make_store
from tests.unit.cli.find.test_command import find, serve

EMPTY, CLAIM = {"emptyDir": {}}, {"persistentVolumeClaim": {"claimName": "claim"}}
READ_ONLY_CLAIM = {"persistentVolumeClaim": {"claimName": "claim", "readOnly": True}}
HOST = {"hostPath": {"path": "/mnt"}}
DURABLE = "--appendonly yes --appendfsync always"
WEB = container("main", "python:3.11", port=8080)
AOF = redis(DURABLE, 6379)
LIVENESS = {"livenessProbe": {"httpGet": {"port": 8080}}}
QUICK_LIVENESS = {"livenessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 1}}
NOTHING, KILL, RESTART, ALL = "pause", "kill pause", "kill pause replace", "clock kill pause replace"
"""What a workload may get, besides a rollout, which goes with `replace`."""


def postgres(tag="18", args="", **env):
    return container("postgres", f"postgres:{tag}", args, 5432, **env)


def deploy(main, volumes=None, *sidecars, name="it", kind="Deployment", called="", **mount):
    """Returns a workload, its pod and its Service. `volumes` are those of the main container, by path."""
    volumes = volumes or {}
    mounts = [{"name": f"v{index}", "mountPath": path, **mount} for index, path in enumerate(volumes)]
    manifest = workload(name, f"app={name}", {**main, "volumeMounts": mounts}, *sidecars, kind=kind)
    spec = manifest["spec"]["template"]["spec"]
    spec["volumes"] = [{"name": f"v{index}", **volume} for index, volume in enumerate(volumes.values())]
    running = pod(f"{name}-1", f"app={name}", f"{kind}/{name}") | {"spec": spec}
    return [manifest, running, service(name, f"app={name}", main["ports"][0]["containerPort"], called)]


def found(*files, **fields):
    """Returns a search's result. Each file is `FORMAT:MOUNT`."""
    entries = (file.split(":") for file in files)
    return ContainerData(tuple(DataFile(name, f"{mount}/file", mount) for name, mount in entries), **fields)


def build_subject(objects, results=None, timeline=(), **fields):
    """Returns a front that calls `it`. `results` has what a search finds in each workload, if any."""

    def fetch(member):
        first, *others = member.containers
        data = results.get(member.name, found())
        return [SearchedContainer(first, data), *(SearchedContainer(name, found()) for name in others)]

    namespace = replace(inventory(*deploy(WEB, name="front"), *objects), checks_authors=True)
    system = {"speaks": "http", "service": {"name": "front", "port": 8080}}
    source = make_source("ExistingSystem", system, timeline=list(timeline))
    search = None if results is None else DataSearch(fetch)
    return Subject(source, "ns", system, False, namespace, namespace.workloads, search=search, **fields)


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


LOG = f"{REDIS_LOG}:/data"
PG_HOME = "/var/lib/postgresql"
SEARCHED = {
    "stateless": (deploy(WEB), found(), ALL),
    "scratch folders": (deploy(WEB, {"/tmp": EMPTY, "/var/run/": EMPTY}), found(), ALL),
    "only volumes to read": (deploy(WEB, {"/a": READ_ONLY_CLAIM, "/b": {"configMap": {}}}), found(), ALL),
    "an emptyDir": (deploy(WEB, {"/var/cache/app": EMPTY}), found(), KILL),
    "an ephemeral claim": (deploy(WEB, {"/files": {"ephemeral": {}}}), found(), KILL),
    "a claim": (deploy(WEB, {"/files": CLAIM}), found("SQLite:/files"), RESTART),
    "a claim with a folder for each pod": (
        deploy(WEB, {"/files": CLAIM}, subPathExpr="$(POD)"),
        found(),
        KILL,
    ),
    "a claim and an emptyDir": (deploy(WEB, {"/files": CLAIM, "/spool": EMPTY}), found(), KILL),
    "a claim, and a database beside it": (deploy(WEB, {"/files": CLAIM}), found("SQLite:/"), NOTHING),
    "a hostPath": (deploy(WEB, {"/tmp": HOST}), found(), NOTHING),
    "a database in a scratch folder": (deploy(WEB, {"/tmp": EMPTY}), found("LMDB:/tmp"), KILL),
    "a failed search": (deploy(WEB), found(error="no agent"), NOTHING),
    "a container that is not running": (deploy(WEB), None, NOTHING),
    "too many files": (deploy(WEB), found(unfinished_mounts=("/",)), NOTHING),
    "too many files on a claim": (deploy(WEB, {"/a": CLAIM}), found(unfinished_mounts=("/a",)), RESTART),
    "a store as a child process": (deploy(WEB), found(programs=("redis-server",)), NOTHING),
    "a store as a sidecar": (deploy(WEB, None, redis(port=6379)), found(), NOTHING),
    "a StatefulSet": (deploy(WEB, {"/a": EMPTY}, kind="StatefulSet"), found(), NOTHING),
    "a StatefulSet with a claim": (deploy(WEB, {"/a": CLAIM}, kind="StatefulSet"), found(), RESTART),
    "a StatefulSet with a claim for logs": (
        deploy(WEB, {"/var/log": CLAIM}, kind="StatefulSet"),
        found(),
        NOTHING,
    ),
    "an unknown protocol": (deploy(container("main", "own", port=7000)), found(), NOTHING),
    "an unknown protocol and a claim": (
        deploy(container("main", "own", port=7000), {"/a": CLAIM}),
        found(),
        RESTART,
    ),
    "a liveness probe": (deploy(WEB | LIVENESS), found("SQLite:/"), ""),
    "a store with a quick liveness probe": (deploy(redis(port=6379) | QUICK_LIVENESS), found(), ""),
    "a liveness probe and an emptyDir": (deploy(WEB | LIVENESS, {"/a": EMPTY}), found(), KILL),
    "Memcached with a claim": (
        deploy(container("main", "memcached", port=11211), {"/a": CLAIM}),
        found(),
        NOTHING,
    ),
    "Redis with a log on a claim": (deploy(AOF, {"/data": CLAIM, "/etc/redis": EMPTY}), found(LOG), RESTART),
    "Redis with a log on an emptyDir": (
        deploy(AOF, {"/data": EMPTY, "/seed": READ_ONLY_CLAIM}),
        found(LOG),
        KILL,
    ),
    "Redis with a log on a hostPath": (deploy(AOF, {"/data": HOST}), found(LOG), NOTHING),
    "Redis with its log elsewhere": (deploy(AOF, {"/data": CLAIM}), found(f"{REDIS_LOG}:/"), NOTHING),
    "Redis whose log was turned off": (deploy(AOF, {"/data": CLAIM}), found("Redis:/data"), NOTHING),
    "Redis whose log was turned on": (deploy(redis(port=6379), {"/data": CLAIM}), found(LOG), NOTHING),
    "Redis that syncs each second": (
        deploy(redis("--appendonly yes", 6379), {"/data": CLAIM}),
        found(LOG),
        NOTHING,
    ),
    "Redis that never syncs, and so never postpones a write": (
        deploy(redis("--appendonly yes --appendfsync no", 6379), {"/data": CLAIM}),
        found(LOG),
        RESTART,
    ),
    "MongoDB with its files on a claim": (
        deploy(container("main", "mongo:8", port=27017), {"/data/db": CLAIM}),
        found("MongoDB:/data/db"),
        NOTHING,
    ),
    "Bitnami's PostgreSQL": (
        deploy(postgres(), {"/bitnami/postgresql": CLAIM}),
        found("PostgreSQL:/bitnami/postgresql"),
        RESTART,
    ),
    "PostgreSQL with its log elsewhere": (
        deploy(postgres(), {"/a": CLAIM, "/wal": EMPTY}),
        found("PostgreSQL:/a", "PostgreSQL:/wal"),
        KILL,
    ),
    "an image's volume over the claim": (
        deploy(postgres(), {"/a": CLAIM}),
        found("PostgreSQL:/a/data"),
        NOTHING,
    ),
    "asynchronous commits": (
        deploy(postgres(args="-c synchronous_commit=off"), {"/a": CLAIM}),
        found("PostgreSQL:/a"),
        NOTHING,
    ),
    "asynchronous commits by ALTER SYSTEM": (
        deploy(postgres(), {"/a": CLAIM}),
        found("PostgreSQL:/a", has_durability_off=True),
        NOTHING,
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", SEARCHED)
def test_a_workload_gets_only_the_faults_that_its_data_is_known_to_survive(case):
    objects, data, permitted = SEARCHED[case]
    subject = build_subject(objects, {"it": data})
    assert list_permitted(subject) == permitted
    assert {"partition", "reset"} <= set(list_permitted(subject, target="front → it").split())
    assert list_permitted(subject, target="front").split() == ALL.split()


@pytest.mark.parametrize(
    ("main", "volumes", "permitted"),
    [
        (postgres(), {PG_HOME: CLAIM}, RESTART),
        (postgres(), {PG_HOME: EMPTY, "/etc/localtime": HOST}, KILL),
        (postgres(), {"/backups": CLAIM}, NOTHING),
        (postgres("17"), {PG_HOME: CLAIM}, NOTHING),
        (postgres("17"), {f"{PG_HOME}/data": CLAIM}, RESTART),
        (postgres(PGDATA="/a/b"), {"/a": CLAIM, PG_HOME: EMPTY}, RESTART),
        (redis(f"{DURABLE} --dir /database", 6379), {"/data": CLAIM}, NOTHING),
        (redis(f"{DURABLE} --dir $(DIR)", 6379), {"/data": CLAIM}, NOTHING),
    ],
)
def test_without_a_search_a_stores_folder_follows_from_its_settings(main, volumes, permitted):
    assert list_permitted(build_subject(deploy(main, volumes))) == permitted


@pytest.mark.parametrize(("value", "permitted"), [("on", RESTART), ("off", NOTHING)])
def test_settings_in_a_projected_config_map_count(value, permitted):
    volume = {"projected": {"sources": [{"secret": {"name": "login"}}, {"configMap": {"name": "settings"}}]}}
    data = {"pg.conf": f"synchronous_commit = {value}"}
    settings = {"kind": "ConfigMap", "metadata": {"name": "settings"}, "data": data}
    subject = build_subject([*deploy(postgres(), {PG_HOME: CLAIM, "/conf": volume}), settings])
    assert list_permitted(subject) == permitted


def test_a_workload_that_the_scenario_creates_can_be_protected():
    subject = replace(build_subject(deploy(WEB), protected=["it"]), is_created_per_run=True)
    assert list_permitted(subject, allows_data_loss=True) == NOTHING
    assert list_permitted(subject, target="front") == ALL


def test_a_port_that_only_looks_like_http_counts_once_the_first_run_has_shown_it():
    subject = build_subject(deploy(WEB, called="http"), {})
    assert list_permitted(subject, replace(CONTROL, not_http={"it"})) == NOTHING


@pytest.mark.parametrize(
    ("fields", "allows_data_loss", "permitted"),
    [
        ({"disposable": ["it"]}, False, ALL),
        ({"disposable": ["front"]}, False, KILL),
        ({}, True, ALL),
        ({"protected": ["it"]}, True, NOTHING),
    ],
)
def test_permission_is_for_one_workload_or_for_all_that_are_not_protected(
    fields, allows_data_loss, permitted
):
    subject = build_subject(deploy(WEB, {"/a": EMPTY}), {}, **fields)
    assert list_permitted(subject, allows_data_loss=allows_data_loss) == permitted


def test_a_caller_whose_liveness_probe_an_outage_can_fail_is_spared_that_outage():
    control = replace(PASS, traffic=[Traffic("it", "front", 8080, 1)])
    for probe, is_tested in ((LIVENESS, True), (QUICK_LIVENESS, False)):
        subject = build_subject(deploy(WEB | probe), {"it": found("SQLite:/")})
        assert bool(list_permitted(subject, control, target="it → front")) == is_tested


IT, FRONT = "target: {labels: {app: it}}", "target: {labels: {app: front}}"


@pytest.mark.parametrize(
    ("kind", "spec", "is_refused"),
    [
        ("ProcessFault", f"{IT}, action: kill", True),
        ("ProcessFault", f"{FRONT}, action: kill", True),
        ("ProcessFault", f"{IT}, action: pause", True),
        ("ProcessFault", "mode: one, action: kill", True),
        ("ProcessFault", "target: {members: [front-1]}, action: kill", True),
        ("ProcessFault", "target: {members: [front-1, new-pod]}, action: kill", True),
        ("ProcessFault", "selector: {labelSelectors: {app: it}}, mode: one, action: kill", True),
        ("ProcessFault", "selector: {labelSelectors: {app: front}}, mode: one, action: kill", True),
        ("ProcessFault", "selector: {labelSelectors: {app: front}, namespaces: [b]}, action: kill", True),
        ("PodFault", f"{IT}, action: evict", True),
        ("StressFault", f"{IT}, memory: {{percent: 99}}", True),
        ("ClockFault", f"{FRONT}, jump: 1h", True),
        ("DiskFault", f"{FRONT}, action: {{loseUnsynced: true}}", True),
        ("NetworkPartition", "topology: {type: isolate, with: {labels: {app: it}}}", False),
    ],
)
def test_a_written_restart_beside_a_store_without_evidence_needs_permission(tmp_path, kind, spec, is_refused):
    timeline = [{"at": "1s", "fault": {"kind": kind, "spec": yaml.safe_load(f"{{{spec}, duration: 5s}}")}}]
    lab = Lab(tmp_path, lambda _: CONTROL)
    results = lab.search(build_subject(deploy(redis(port=6379)), {}, timeline), 90)
    assert ("timeline" not in lab.labels, "destroy data" in results.stopped) == (is_refused, is_refused)


@pytest.mark.parametrize(
    ("target", "is_refused"),
    [
        (FRONT, False),
        (IT, True),
        ("mode: one", True),
        ("target: {members: [front-1]}", False),
        ("target: {members: [front-1, new-pod]}", True),
        ("selector: {labelSelectors: {app: front}}, mode: one", False),
    ],
)
def test_a_written_kill_runs_if_it_can_hit_only_a_disposable_workload(target, is_refused):
    spec = yaml.safe_load(f"{{{target}, action: kill, duration: 5s}}")
    timeline = [{"at": "1s", "fault": {"kind": "ProcessFault", "spec": spec}}]
    subject = build_subject(deploy(redis(port=6379)), {}, timeline, disposable=("front",))
    written, *_ = list_experiments(subject, CONTROL, allows_data_loss=False)
    assert bool(written.refusal) == is_refused


@pytest.mark.parametrize(("volume", "is_killed"), [(CLAIM, True), (EMPTY, False)])
def test_a_running_system_of_the_labs_own_is_killed_only_with_a_claim(volume, is_killed):
    objects = deploy(WEB, {"/data": volume}, kind="StatefulSet")
    objects[0]["spec"]["template"]["metadata"]["labels"] |= {SYSTEM_KIND: "RaftCluster", SYSTEM_NAME: "demo"}
    subject = replace(make_store(is_created_per_run=False), existing=inventory(*objects))
    permitted = list_permitted(subject, PASS, target="leader").split()
    assert ("killAndRestart" in permitted, "partition" in permitted, "clock" in permitted) == (
        is_killed,
        True,
        False,
    )


@pytest.mark.slow
def test_no_pair_and_no_repair_restarts_a_workload_with_data(tmp_path):
    calls_back = replace(PASS, traffic=[*CONTROL.traffic, Traffic("it", "front", 8080, 1)])
    repairs = []

    def behave(spec):
        is_broken = "reset" in lab.labels and not repairs
        return fail("recovered" if spec["timeline"] else "errorRate") if is_broken else calls_back

    lab = Lab(tmp_path, behave, lambda names: repairs.append(names) or "")
    lab.search(build_subject(deploy(WEB), {"it": found("SQLite:/")}), 1500)
    assert (repairs, "pair" in lab.labels) == ([["front"]], True)
    for words in (('"kill"',), ("PodFault",), ("ClockFault",)):
        assert not any(has_fault(scenario["spec"], '"app": "it"', *words) for scenario in lab.scenarios)


@pytest.mark.parametrize(("appears_after", "kills"), [("control", 0), ("kill", 1)])
def test_a_database_that_appears_during_the_search_ends_the_kills(tmp_path, appears_after, kills):
    """The second case is a finding, which would be repeated."""
    results = {}

    def behave(spec):
        if lab.labels[-1] == appears_after:
            results["front"] = found("SQLite:/")
        return fail("restarts") if has_fault(spec, '"kill"', "front") else CONTROL

    lab = Lab(tmp_path, behave)
    lab.search(build_subject(deploy(WEB), results), 1500)
    assert sum(has_fault(scenario["spec"], '"kill"', "front") for scenario in lab.scenarios) == kills


def test_a_container_that_a_fault_left_crashing_keeps_its_last_result():
    results = {"it": found("SQLite:/tmp")}
    subject = build_subject(deploy(WEB, {"/tmp": EMPTY}), results)
    assert list_permitted(subject) == KILL
    for results["it"], permitted in ((None, KILL), (found(error="no agent"), NOTHING)):
        subject.search.expire()
        assert list_permitted(subject) == permitted


def test_a_deployment_that_an_operator_owns_is_neither_rolled_out_nor_repaired():
    objects = deploy(WEB)
    objects[0]["metadata"]["ownerReferences"] = [{"kind": "Keycloak", "controller": True}]
    subject = build_subject(objects, {})
    experiments = list_experiments(subject, CONTROL, allows_data_loss=True)
    (refused,) = (planned for planned in experiments if planned.refusal)
    assert (refused.shape.name, refused.target, "Keycloak" in refused.refusal) == ("rollout", "it", True)
    assert subject.list_restartable(subject.build_data_rule()) == ["front"]


@pytest.fixture
def plan(cluster, monkeypatch):
    """Returns a function that runs `find --dry-run` on these objects, with what the lab finds in `it`."""

    def run(objects, data, *options):
        def answer(_operator, path, *_):
            manifest = next(
                manifest for manifest in objects if manifest["metadata"]["name"] == path.split("/")[-2]
            )
            name = manifest["spec"]["template"]["spec"]["containers"][0]["name"]
            searched = SearchedContainer(name, data if path.endswith("/it/data") else found())
            return httpx.Response(200, content=msgspec.json.encode([searched]))

        serve(cluster, "ns", objects)
        cluster.answers["/api/v1/namespaces/ns"]["metadata"]["labels"] = {
            CHAOS: "enabled",
            "faultlab.dev/pod-faults": "enabled",
        }
        monkeypatch.setattr(OperatorPod, "get", answer)
        return find("ns", "--dry-run", *options)

    monkeypatch.setattr(contexts, "connect_existing", lambda *_, **__: cluster.kube())
    return run


CALLER = deploy(container("main", "python:3.11", port=8080, REDIS_HOST="it"), name="cart")
CARTS = redis(f"{DURABLE} --dir /data --maxmemory-policy noeviction", 6379)
REPORTED = {
    "redis-with-carts": ([*CALLER, *deploy(CARTS, {"/data": EMPTY})], found(LOG), KILL),
    "sqlite-in-emptydir": (deploy(WEB, {"/data": EMPTY}), found("SQLite:/data"), KILL),
    "find-wipes-store": (
        [*CALLER, *deploy(CARTS, {"/data": EMPTY, "/seed": READ_ONLY_CLAIM}, kind="StatefulSet")],
        found(LOG),
        KILL,
    ),
    "redis-with-data-is-wiped": ([*CALLER, *deploy(AOF)], found(LOG), NOTHING),
    "a database that only the search shows": (deploy(WEB), found("SQLite:/"), NOTHING),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", REPORTED)
def test_the_command_plans_no_loss_unless_the_workload_is_disposable(plan, case):
    objects, data, permitted = REPORTED[case]
    for options, expected in (((), permitted), (("--disposable", "it"), ALL)):
        tested = json.loads(plan(objects, data, "-o", "json", *options).stdout)["experiments"]
        shapes = {
            result["shape"].replace("rollout", "replace").replace("vanish", "replace")
            for result in tested
            if result["target"] == "it" and not result["reason"]
        }
        assert " ".join(sorted(shapes - {"longOutage", "killChild", "clockSkew"})) == expected


def test_the_plan_says_where_the_load_goes_and_why_each_restart_is_safe(plan):
    text = plan(*REPORTED["redis-with-carts"][:2]).output
    assert_mentions(text, "Service cart, port 8080", "writes nothing", "ignores disruption budgets")
    assert_mentions(
        text, "cart may be restarted", "no database file", "it may be killed", "emptyDir at /data"
    )
    assert_mentions(text, "cannot be seen", "--protect", "--disposable it")


def test_an_unusual_port_does_not_send_the_load_to_the_store(plan):
    objects = [*app("web", 9000, REDIS_HOST="it"), *deploy(redis(port=6379))]
    assert_mentions(str(plan(objects, found()).exception), "--service web:9000", "--service it:6379")
    assert_mentions(plan(objects, found(), "--service", "it").output, "Service it, port 6379", "It writes")
    assert_mentions(plan(objects, found(), "--service", "web:9000").output, "web may be restarted")


@pytest.mark.parametrize("options", [("--protect", "it", "--disposable", "it"), ("--disposable", "nobody")])
def test_a_contradiction_and_an_unknown_workload_are_errors(plan, options):
    error = plan(deploy(WEB), found(), *options).exception
    assert (error.code, options[1] in str(error), "--disposable" in str(error)) == (2, True, True)


def test_an_outage_is_refused_if_a_liveness_probe_could_restart_a_caller_that_has_data():
    probed = WEB | {"livenessProbe": {"httpGet": {"path": "/health", "port": 8080}}}
    subject = build_subject(deploy(probed), {"it": found("SQLite:/state")})
    control = replace(CONTROL, traffic=[Traffic("it", "front", 8080, 1)])
    experiments = list_experiments(subject, control, allows_data_loss=False)
    refusals = {
        planned.shape.name: planned.refusal for planned in experiments if planned.component == "front"
    }
    assert not refusals["pause"], "8 s are too short for three failed probes"
    assert_mentions(refusals["replace"], "data of it")
    assert_mentions(refusals["longOutage"], "data of it")
    assert_mentions(refusals["coldStart"], "data of it")


def wrote(mount):
    return found(plain_files=(DataFile(PLAIN, f"{mount.rstrip('/')}/notes/1.txt", mount),))


@pytest.mark.parametrize(
    ("objects", "later", "permitted"),
    [
        (deploy(WEB, {"/files": CLAIM}), wrote("/files"), ALL),
        (deploy(WEB, {"/files": CLAIM}), wrote("/"), NOTHING),
        (deploy(WEB), found(unfinished_mounts=("/",)), NOTHING),
        (deploy(WEB), wrote("/volume-of-the-image"), NOTHING),
        (deploy(AOF, {"/data": CLAIM}), found("Redis:/"), NOTHING),
        (deploy(AOF, {"/data": CLAIM}), wrote("/"), ALL),
    ],
)
def test_a_copy_is_not_restarted_once_it_has_files_that_only_docker_would_keep(objects, later, permitted):
    results = {}
    subject = build_subject(objects, results, is_copy=True)
    assert list_permitted(subject) == ALL
    results["it"] = later
    subject.search.expire()
    assert list_permitted(subject) == permitted
    assert list_permitted(replace(subject, disposable=["it"])) == ALL


@pytest.mark.slow
@pytest.mark.parametrize(
    ("writer", "disposable", "check"),
    [("it", [], "restarts"), ("it", ["it"], "audit"), ("front", [], "audit")],
)
def test_a_crash_in_a_copy_is_not_blamed_for_files_that_docker_would_keep(
    tmp_path, writer, disposable, check
):
    results = {writer: wrote("/")}

    def behave(spec):
        if not has_fault(spec, "reset"):
            return CONTROL
        lab.restarts["it"] += 1
        results.pop("it", None)
        return fail("audit", "restarts")

    lab = Lab(tmp_path, behave)
    subject = build_subject(deploy(WEB), results, is_copy=True, disposable=disposable)
    assert lab.search(subject, 300).findings[0].checks == [check]


def test_a_new_file_in_a_copy_neither_stops_the_search_nor_prevents_a_repair(tmp_path):
    results = {}

    def behave(spec):
        if spec["title"] != "Kill front":
            return CONTROL
        results["front"] = wrote("/")
        return fail("recovered", ends_failing=True)

    subject = build_subject(deploy(WEB), results, is_copy=True)
    search = Lab(tmp_path, behave).search(subject, 600)
    assert (search.state, search.findings, search.doubt) == ("finished", [], "suspicion")
    assert "front" in subject.list_restartable(subject.build_data_rule())


def test_many_protected_dependencies_all_get_a_fault_before_a_long_outage_is_repeated():
    names = [f"store{index}" for index in range(12)]
    objects = []
    for name in names:
        objects += deploy(AOF, name=name)
    control = replace(PASS, traffic=[Traffic("front", name, 6379, 1) for name in names])
    experiments = list_experiments(build_subject(objects), control, allows_data_loss=False)
    _, second, *_ = (index for index, planned in enumerate(experiments) if planned.shape.name == "longOutage")
    assert {planned.component for planned in experiments[:second]} >= set(names)
