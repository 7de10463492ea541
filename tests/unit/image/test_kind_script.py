"""charts/kind.sh among stand-ins for docker, kind, kubectl and helm that write down how they are called."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from faultlab import __version__
from faultlab_cli.doctor.check import CommandResult, Machine
from faultlab_cli.doctor.programs import check_programs

from tests.support import ROOT
from tests.support.free_ports import free_port
from tests.support.platforms import needs_linux
from tests.support.polling import MAX_WAIT_S, wait_until
from tests.support.sentences import assert_mentions

TOOLS = ("docker", "kind", "kubectl", "helm")
NEEDED = (
    "bash",
    "sed",
    "tail",
    "grep",
    "cat",
    "uname",
    "tr",
    "dirname",
    "mkdir",
    "date",
    "sort",
    "git",
    "timeout",
    "sleep",
    "touch",
    "rm",
)

# Each answers what the script asks; STATE holds what there is.
STAND_IN = """#!/bin/bash
name=${0##*/}
echo "$name $*" >>"$STATE/calls"
call="$name $*"
# Whether this call is one of the first REFUSALS of its kind.
is_slow() { [ -n "$REFUSALS" ] && [ "$(grep -cFx "$call" "$STATE/calls")" -le "$REFUSALS" ]; }
case "$call" in
  "docker version"*) [ -z "$ENGINE_SAYS" ] || { echo "$ENGINE_SAYS" >&2; exit 1; }; echo 28.0.0 ;;
  "docker info"*"{{${MEMORY_FIELD:-.MemTotal}}}") echo $((${MEMORY_MIB:-8000} << 20)) ;;
  "docker info"*MemTotal*) exit 125 ;;
  "docker network inspect"*) cat "$STATE/network-${!#}" ;;
  "docker network create"*) echo 1500 >"$STATE/network-${!#}"; echo "$4" >"$STATE/label" ;;
  "docker network ls"*) ! grep -qsFx "${5#label=}" "$STATE/label" || echo 0123abcd ;;
  "docker network rm"*) rm "$STATE/network-$3" ;;
  "docker info"*) echo "${DOCKER_KERNEL:-6.12.5-linuxkit}" ;;
  "docker run"*inotify*) printf '%s\\n' ${LIMITS:-8192 1048576} ;;
  "kind version") echo "kind ${KIND_IS:-v0.33.0} go1.26.8 linux/amd64" ;;
  "kind load"*) [ -z "$LOAD_SAYS" ] || { echo "$LOAD_SAYS"; exit 1; } ;;
  "kubectl config current-context") echo "${CURRENT_CONTEXT:-kind-faultlab}" ;;
  "helm "*--show-resources*) echo "Error: unknown flag: --show-resources"; exit 1 ;;  # as Helm 4
  "docker port"*30080*) echo "127.0.0.1:${MAPPED:-8080}" ;;
  "docker port"*) echo 127.0.0.1:8089 ;;
  "docker image inspect"*) echo sha256:1234 ;;
  "docker build"*) [ -z "$BUILD_FAILS" ] || { echo "no space left on device"; exit 1; } ;;
  "kind get clusters") cat "$STATE/clusters" 2>/dev/null ;;
  "kind get nodes"*) printf '%s\\n' "$4-worker2" "$4-control-plane" "$4-worker" ;;
  "docker inspect"*) cat "$STATE/node-${!#}" 2>/dev/null || echo running ;;
  "docker start"*)
    [ -z "$START_SAYS" ] || { echo "$START_SAYS" >&2; exit 1; }
    grep -q exited "$STATE/node-$2" && rm "$STATE/node-$2" ;;
  "docker unpause"*) grep -q paused "$STATE/node-$2" && rm "$STATE/node-$2" ;;
  "kind export kubeconfig"*) rm -f "$STATE/stale-kubeconfig" ;;
  "kind create cluster"*)
    cat >"$STATE/config"; echo "$4" >>"$STATE/clusters"
    echo "${KIND_EXPERIMENTAL_DOCKER_NETWORK:-kind}" >"$STATE/joined"
    [ -z "$KIND_SAYS" ] || { echo "$KIND_SAYS"; exit 1; }
    # One process: bash drops a SIGINT that arrives while a child such as touch exits normally.
    [ -z "$SLOW" ] || exec sleep 30 3>"$STATE/creating" ;;
  "kind export logs"*) [ -z "$EXPORT_FAILS" ] ;;
  "kind delete cluster"*) rm -f "$STATE/clusters" ;;
  "kubectl "*" wait "*) [ -z "$NODES_DOWN" ] || { echo "timed out waiting"; exit 1; } ;;
  "kubectl "*" --page") is_slow && exit 1; echo "$LINK" ;;
  "kubectl "*/readyz)
    [ -z "$API_DEAD" ] && [ ! -e "$STATE/node-faultlab-control-plane" ] &&
      [ ! -e "$STATE/stale-kubeconfig" ] ;;
  "kubectl "*/proxy/healthz)
    node=${!#}; node=${node#*/nodes/}
    [ ! -e "$STATE/node-${node%%/*}" ] && ! is_slow ;;
  "kubectl "*) [ -z "$API_DEAD" ] || { echo "connection refused" >&2; exit 1; } ;;
  "helm version"*) echo "${HELM_IS:-v3.19.0+g5a0d4fe}" ;;
  "helm upgrade"*) [ -z "$HELM_SAYS" ] || { echo "$HELM_SAYS"; exit 1; } ;;
esac
"""


class Bench:
    """A copy of what the script reads, and a PATH with nothing else on it."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.state, self.bin = folder / "repo", folder / "state", folder / "bin"
        shutil.copytree(ROOT / "charts", self.folder / "charts", ignore=shutil.ignore_patterns("faultlab"))
        (self.folder / "workloads/faultlab").mkdir(parents=True)
        shutil.copy(ROOT / "workloads/faultlab/__init__.py", self.folder / "workloads/faultlab")
        self.state.mkdir()
        self.bin.mkdir()
        for name in NEEDED:
            if found := shutil.which(name):
                (self.bin / name).symlink_to(found)
        for name in TOOLS:
            (self.bin / name).write_text(STAND_IN)
            (self.bin / name).chmod(0o755)

    def start(self, command: str, stdout: int = subprocess.PIPE, **environment: str) -> subprocess.Popen[str]:
        # Ports of its own, so that what runs on this machine does not matter.
        ports = {"FAULTLAB_PAGES_PORT": str(free_port()), "FAULTLAB_LOCUST_PORT": str(free_port())}
        env = {
            "PATH": str(self.bin),
            "STATE": str(self.state),
            "HOME": str(self.folder),
            **ports,
            **environment,
        }
        return subprocess.Popen(
            [str(self.bin / "bash"), "charts/kind.sh", command],
            cwd=self.folder,
            env=env,
            text=True,
            stdout=stdout,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )

    def run(self, command: str, **environment: str) -> tuple[int, str]:
        process = self.start(command, **environment)
        output, _ = process.communicate(timeout=60)
        return process.returncode, output

    def run_in_terminal(self, command: str, **environment: str) -> tuple[int, str]:
        reader, terminal = os.openpty()
        process = self.start(command, terminal, **environment)
        os.close(terminal)
        output = b""
        with open(reader, "rb", buffering=0) as screen, contextlib.suppress(OSError):  # Linux ends with EIO.
            while chunk := screen.read(4096):
                output += chunk
        return process.wait(60), output.decode()

    def calls(self, start: str = "") -> list[str]:
        file = self.state / "calls"
        lines = file.read_text().splitlines() if file.exists() else []
        return [line for line in lines if line.startswith(start)]

    def has_cluster(self, name: str = "faultlab") -> None:
        (self.state / "clusters").write_text(f"{name}\n")

    def has_nodes(self, states: dict[str, str]) -> None:
        """Sets Docker's state of the cluster's nodes that do not run, by the ends of their names."""
        for node, state in states.items():
            (self.state / f"node-faultlab-{node}").write_text(state)

    def skip_sleeps(self) -> None:
        (self.bin / "sleep").unlink()
        (self.bin / "sleep").symlink_to(shutil.which("true") or "")

    def has_networks(self, mtus: dict[str, str]) -> None:
        for name, mtu in mtus.items():
            (self.state / f"network-{name}").write_text(mtu)

    def networks(self) -> dict[str, str]:
        files = self.state.glob("network-*")
        return {file.name.removeprefix("network-"): file.read_text().strip() for file in files}

    def joined_network(self) -> str:
        return (self.state / "joined").read_text().strip()


class BareLinux(Machine):
    """This machine, with none of the programs on it."""

    def find_program(self, _name: str) -> str | None:
        return None

    def run(self, _command: object) -> CommandResult:
        return CommandResult(127, "", "not there")


@contextmanager
def taken_port() -> Iterator[int]:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        yield int(taken.getsockname()[1])


@pytest.fixture
def bench(tmp_path: Path) -> Bench:
    return Bench(tmp_path)


KUBEADM_FAILS = (
    "ERROR: failed to create cluster: failed to init node with kubeadm\n"
    "error execution phase wait-control-plane: the kubelet is not healthy\n"
    + "I0101 10:00:00.000000 199 round_trippers.go:632] Response\n" * 30
    + "github.com/spf13/cobra.(*Command).execute\n\tgithub.com/spf13/cobra@v1.9.1/command.go:1015\n" * 15
    + "runtime.goexit\n\truntime/asm_amd64.s:1700"
)


def test_a_cluster_that_fails_to_start_shows_the_cause_and_leaves_its_logs(bench: Bench) -> None:
    code, output = bench.run("up", KIND_SAYS=KUBEADM_FAILS)
    assert code == 1
    assert "the kubelet is not healthy" in output
    assert not [word for word in ("cobra", "goexit", ".go:", ".s:") if word in output], output
    assert "--retain" in bench.calls("kind create")[0]
    export, delete = bench.calls("kind")[-2:]
    assert f"the nodes' logs: {export.removeprefix('kind export logs ').split()[0]}" in output
    assert delete.startswith("kind delete")


def test_nodes_whose_logs_cannot_be_saved_are_kept(bench: Bench) -> None:
    code, output = bench.run("up", KIND_SAYS=KUBEADM_FAILS, EXPORT_FAILS="1")
    assert (code, bench.calls("kind delete")) == (1, [])
    assert "make kind-down kind-up" in output


def test_up_makes_builds_loads_installs_in_this_order(bench: Bench) -> None:
    code, output = bench.run("up")
    assert code == 0, output
    wanted = ("kind create", "docker build", "kind load", "helm upgrade", "kubectl config set-context")
    made = [start for call in bench.calls() for start in wanted if call.startswith(start)]
    assert made == list(wanted)
    assert "--kube-context kind-faultlab" in bench.calls("helm upgrade")[0]
    assert "kind-faultlab --namespace faultlab" in bench.calls("kubectl config set-context")[0]
    assert "kubectl apply -f examples/raft.yaml" in output
    assert "http://localhost:8080" in output
    assert "ready after" in output


@pytest.mark.parametrize(("is_terminal", "ci"), [(True, ""), (True, "true"), (False, "")])
def test_up_prints_the_token_only_to_a_terminal(bench: Bench, is_terminal: bool, ci: str) -> None:
    run = bench.run_in_terminal if is_terminal else bench.run
    code, output = run("up", LINK="http://localhost:8080/#token=abc", CI=ci)
    assert code == 0, output
    assert_mentions(output, "http://localhost:8080", "faultlab-operator --page")
    log = (bench.folder / "results/kind/faultlab.log").read_text()
    assert ("token=abc" in output + log) == (is_terminal and not ci)


@pytest.mark.parametrize(("version", "has_flag"), [("v3.19.0+g5a0d4fe", False), ("v4.2.4+g1", True)])
def test_helm_4_overwrites_changes_by_hand_as_helm_3_does(bench: Bench, version: str, has_flag: bool) -> None:
    bench.has_cluster()
    assert bench.run("up", HELM_IS=version)[0] == 0
    assert ("--server-side=false" in bench.calls("helm upgrade")[0]) == has_flag


def test_a_user_of_podman_is_told_to_add_its_shim(bench: Bench) -> None:
    (bench.bin / "docker").rename(bench.bin / "podman")
    code, output = bench.run("up")
    assert code == 1
    assert_mentions(output, "missing: docker", """printf '#!/bin/sh\\nexec podman "$@"\\n'""")


def test_up_on_a_cluster_that_is_there_upgrades_it(bench: Bench) -> None:
    bench.has_cluster()
    with taken_port() as port:  # by that cluster, for instance
        code, output = bench.run("up", FAULTLAB_PAGES_PORT=str(port))
    assert code == 0, output
    assert not bench.calls("kind create")
    assert len(bench.calls("helm upgrade")) == 1


def test_workers_get_each_label_once_and_only_if_they_lack_it(bench: Bench) -> None:
    bench.has_cluster()
    assert bench.run("up")[0] == 0
    labelled = [call.split()[-2:] for call in bench.calls("kubectl") if " label nodes " in call]
    mark = "faultlab.dev/kind-labelled"
    assert labelled == [
        [f"kubernetes.io/hostname=faultlab-{node},!{mark},!{key}", f"{key}={value}"]
        for node, zone in {"worker": "zone-a", "worker2": "zone-b"}.items()
        for key, value in {
            "topology.kubernetes.io/zone": zone,
            "faultlab.dev/chaos": "enabled",
            mark: "true",
        }.items()
    ]


def test_pods_carry_the_images_id_and_the_ports_as_the_cluster_maps_them(bench: Bench) -> None:
    bench.has_cluster()
    assert bench.run("up", MAPPED="18080")[0] == 0
    helm = bench.calls("helm upgrade")[0]
    for pod in ("operator", "agent"):
        assert rf"{pod}.podAnnotations.faultlab\.dev/image-id=sha256:1234" in helm
    assert "pages.url=http://localhost:18080,pages.locustURL=http://localhost:8089" in helm


def test_ports_name_and_node_image_come_from_the_environment(bench: Bench) -> None:
    pages, locust = free_port(), free_port()
    code, output = bench.run(
        "up",
        KIND_CLUSTER="other",
        KIND_NODE_IMAGE="kindest/node:v9",
        FAULTLAB_PAGES_PORT=str(pages),
        FAULTLAB_LOCUST_PORT=str(locust),
    )
    assert code == 0, output
    create = bench.calls("kind create")[0]
    assert "--name other" in create
    assert "--image kindest/node:v9" in create
    config = (bench.state / "config").read_text()
    assert f"hostPort: {pages}," in config
    assert f"hostPort: {locust}," in config
    assert "--kube-context kind-other" in bench.calls("helm upgrade")[0]


@pytest.mark.parametrize("variable", ["FAULTLAB_PAGES_PORT", "FAULTLAB_LOCUST_PORT"])
def test_a_taken_port_is_reported_before_anything_is_made(bench: Bench, variable: str) -> None:
    with taken_port() as port:
        code, output = bench.run("up", **{variable: str(port)})
    assert code == 1
    assert_mentions(output, f"port {port}", "taken")
    assert f"make kind-up {variable}=" in output
    assert not bench.calls("kind create")


@needs_linux
def test_every_missing_program_is_named_with_the_doctors_command(bench: Bench) -> None:
    for name in TOOLS:
        (bench.bin / name).unlink()
    code, output = bench.run("up")
    assert code == 1
    if shutil.which("dnf") or not Path("/etc/debian_version").exists():
        pytest.skip("the doctor's commands are of another family of systems here")
    fixes = {check.name: check.fix for check in check_programs(BareLinux())}
    for name in TOOLS:
        fix = fixes["docker client" if name == "docker" else name]
        assert f"missing: {name}\n  get it:  {fix}\n" in output


@pytest.mark.parametrize(
    ("says", "fix"),
    [
        ("Cannot connect to the Docker daemon. Is it running?", "systemctl enable --now docker"),
        ("permission denied while trying to connect", "usermod -aG docker"),
    ],
)
def test_an_engine_that_does_not_answer_is_reported_with_what_to_do(
    bench: Bench, says: str, fix: str
) -> None:
    code, output = bench.run("up", ENGINE_SAYS=says)
    assert code == 1
    assert says in output
    assert fix in output
    assert not bench.calls("kind create")


def test_a_step_that_fails_ends_it_and_shows_what_was_reported(bench: Bench) -> None:
    code, output = bench.run("up", BUILD_FAILS="1")
    assert code == 1
    assert "no space left on device" in output
    assert not bench.calls("kind load")


def test_a_release_held_by_a_dead_helm_is_reported_with_the_way_out(bench: Bench) -> None:
    bench.has_cluster()
    message = "Error: UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress"
    code, output = bench.run("up", HELM_SAYS=message)
    assert code == 1
    assert "delete secret -l 'owner=helm,name=faultlab,status in (pending-install" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    "states",
    [
        {"control-plane": "exited", "worker": "exited", "worker2": "exited"},
        {"worker2": "exited"},
        {"control-plane": "paused", "worker": "exited"},
        {},
    ],
    ids=["all", "one worker", "paused", "none"],
)
def test_up_starts_exactly_the_nodes_that_do_not_run(bench: Bench, states: dict[str, str]) -> None:
    bench.has_cluster()
    bench.has_nodes(states)
    code, output = bench.run("up", KIND_START_SECONDS="0")
    assert code == 0, output
    started = [call.split()[-1] for call in bench.calls("docker start") + bench.calls("docker unpause")]
    assert sorted(started) == [f"faultlab-{node}" for node in states]
    assert bench.calls("helm upgrade")
    assert not bench.calls("kind create") + bench.calls("kind delete")


def test_up_waits_for_kubelets_and_an_operator_that_answer_late(bench: Bench) -> None:
    bench.has_cluster()
    bench.has_nodes({"control-plane": "exited"})
    bench.skip_sleeps()
    code, output = bench.run_in_terminal("up", REFUSALS="2", LINK="http://localhost:8080/#token=abc")
    assert code == 0, output
    before_load = bench.calls()[: bench.calls().index(bench.calls("kind load")[0])]
    assert sum(call.endswith("/faultlab-worker2/proxy/healthz") for call in before_load) == 3
    assert "#token=abc" in output


def test_up_repairs_a_kubeconfig_that_does_not_lead_to_the_cluster(bench: Bench) -> None:
    bench.has_cluster()
    (bench.state / "stale-kubeconfig").touch()
    code, output = bench.run("up", KIND_START_SECONDS="0")
    assert code == 0, output


def test_deletion_is_advised_last_and_with_its_price_once_starting_has_failed(bench: Bench) -> None:
    bench.has_cluster()
    bench.has_nodes({"control-plane": "exited"})
    code, output = bench.run("up", API_DEAD="1", KIND_START_SECONDS="0", LIMITS="128 65536")
    assert code == 1
    assert bench.calls("docker start")
    harmless, price = output.split("make kind-down kind-up")
    assert (
        "docker restart faultlab-control-plane faultlab-worker faultlab-worker2 && make kind-up" in harmless
    )
    assert "fs.inotify.max_user_instances=512" in harmless
    assert_mentions(price, "data", "runs", "Helm values")
    assert not bench.calls("docker build") + bench.calls("kind delete")


def test_a_taken_port_is_no_reason_to_delete_a_stopped_cluster(bench: Bench) -> None:
    bench.has_cluster()
    bench.has_nodes({"control-plane": "exited"})
    code, output = bench.run("up", START_SAYS="Bind for 127.0.0.1:8080 failed: port is already allocated")
    assert code == 1
    assert "127.0.0.1:8080" in output
    assert "kind-down" not in output


def test_a_time_to_start_that_is_no_number_is_refused(bench: Bench) -> None:
    code, output = bench.run("up", KIND_START_SECONDS="2m")
    assert (code, bench.calls()) == (1, [])
    assert "KIND_START_SECONDS=2m" in output


def test_up_keeps_the_users_values_and_names_the_helm_that_can(bench: Bench) -> None:
    bench.has_cluster()
    code, output = bench.run("up", HELM_SAYS="Error: unknown flag: --reset-then-reuse-values")
    assert code == 1
    assert "--reset-then-reuse-values --values charts/kind-values.yaml" in bench.calls("helm upgrade")[0]
    assert "helm 3.14" in output


def test_nodes_that_never_get_ready_are_reported_with_the_kernels_bound(bench: Bench) -> None:
    bench.has_cluster()
    code, output = bench.run("up", NODES_DOWN="1", LIMITS="128 65536")
    assert code == 1
    assert "timed out waiting" in output
    assert not bench.calls("kind load")
    assert "fs.inotify.max_user_instances=512" in output


@pytest.mark.parametrize("version", ["v0.31.0", "v0.9.0"])
def test_an_old_kind_is_refused_before_anything_is_made(bench: Bench, version: str) -> None:
    code, output = bench.run("up", KIND_IS=version)
    assert (code, bench.calls("kind create"), bench.calls("docker build")) == (1, [], [])
    assert "needs kind v0.32.0 or later" in output
    assert re.search(r"upgrade it:  (curl .*/kind-linux-|brew upgrade kind)", output)


@pytest.mark.slow
@pytest.mark.parametrize("version", ["v0.32.0", "v1.0.0-alpha+abc", "(devel)"])
def test_a_recent_or_unknown_kind_is_accepted(bench: Bench, version: str) -> None:
    code, output = bench.run("up", KIND_IS=version)
    assert (code, "warning" in output) == (0, False), output


def test_an_old_kind_may_try_the_users_own_node_image(bench: Bench) -> None:
    old = {"KIND_IS": "v0.27.0", "KIND_NODE_IMAGE": "kindest/node:v1.32.2"}
    code, output = bench.run("up", **old)
    assert (code, "warning: kind v0.27.0" in output) == (0, True), output
    code, output = bench.run("up", LOAD_SAYS="ERROR: unknown containerd config version: 4", **old)
    assert code == 1
    assert_mentions(output, "too old", "upgrade")


def test_low_inotify_limits_in_dockers_vm_are_refused_with_a_command_for_the_vm(bench: Bench) -> None:
    code, output = bench.run("up", LIMITS="128 8192")
    assert (code, bench.calls("kind create")) == (1, [])
    settings = "fs.inotify.max_user_instances=512 fs.inotify.max_user_watches=524288"
    assert re.search(
        rf"docker run --rm --privileged --entrypoint sysctl kindest/node:\S+ -w {settings}", output
    )
    assert bench.run("up", LIMITS="128 8192", KIND_IGNORE_LIMITS="1")[0] == 0


@pytest.mark.parametrize(("instances", "refused"), [(128, True), (512, False)])
def test_a_local_engine_has_the_inotify_limits_of_this_machine(
    bench: Bench, instances: int, refused: bool
) -> None:
    cat = bench.bin / "cat"
    real_cat = cat.readlink()
    cat.unlink()
    limits = f"echo {instances}; echo 60000"
    cat.write_text(f'#!/bin/bash\ncase $1 in /proc/*) {limits} ;; *) {real_cat} "$@" ;; esac')
    cat.chmod(0o755)
    code, output = bench.run("up", DOCKER_KERNEL=os.uname().release)
    assert (code, bench.calls("docker run")) == (int(refused), [])
    assert ("sudo sysctl -w fs.inotify.max_user_instances=512\n" in output) == refused


@pytest.mark.parametrize("field", [".MemTotal", ".Host.MemTotal"], ids=["docker", "podman"])
def test_a_virtual_machine_with_too_little_memory_is_refused(bench: Bench, field: str) -> None:
    code, output = bench.run("up", MEMORY_MIB="1950", MEMORY_FIELD=field)
    assert (code, bench.calls("kind create")) == (1, [])
    assert_mentions(output, "1950 MiB", "colima start --memory 4", "KIND_IGNORE_LIMITS")
    assert bench.run("up", MEMORY_MIB="3900", MEMORY_FIELD=field)[0] == 0


@pytest.mark.parametrize("mtus", [{"bridge": "65535"}, {"bridge": "1500", "kind": "9000"}])
def test_with_a_large_mtu_the_cluster_has_its_own_network_until_it_is_deleted(
    bench: Bench, mtus: dict[str, str]
) -> None:
    bench.has_networks(mtus)
    assert bench.run("up")[0] == 0
    (create,) = bench.calls("docker network create")
    assert create.endswith(f"com.docker.network.driver.mtu=1500 {bench.joined_network()}")
    assert bench.run("down")[0] == 0
    assert bench.networks() == mtus


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mtus", "chosen", "joined"),
    [
        ({}, "", "kind"),
        ({"bridge": "1400"}, "", "kind"),
        ({"bridge": "65535", "kind": ""}, "", "kind"),
        ({"bridge": "65535", "mine": "9000"}, "mine", "mine"),
        ({"bridge": "65535", "kind-faultlab-mtu-1500": "1500"}, "", "kind-faultlab-mtu-1500"),
    ],
)
def test_the_users_networks_are_used_as_they_are(
    bench: Bench, mtus: dict[str, str], chosen: str, joined: str
) -> None:
    bench.has_networks(mtus)
    assert bench.run("up", KIND_EXPERIMENTAL_DOCKER_NETWORK=chosen)[0] == 0
    assert (bench.joined_network(), bench.networks()) == (joined, mtus)
    assert bench.run("down")[0] == 0
    assert bench.networks() == mtus


def test_the_cluster_is_found_among_more_names_than_a_pipe_holds(bench: Bench) -> None:
    bench.has_cluster("faultlab" + "\nanother" * 100_000)
    assert bench.run("down")[0] == 0
    assert bench.calls("kind delete")


def test_up_leads_to_the_three_systems_with_kubectl_and_a_browser(bench: Bench) -> None:
    _, output = bench.run("up", CURRENT_CONTEXT="production")
    files = re.findall(r"kubectl --context kind-faultlab apply -f (\S+)", output)
    kinds = ("RaftCluster", "NetworkPartition", "LockComparison", "ShardedStore")
    for kind, file in zip(kinds, files, strict=True):
        assert f"kind: {kind}" in (ROOT / file).read_text()
    assert "Locust's dashboard: http://localhost:8089" in output
    assert not re.search(r"faultlab (run|report)", output)


def test_an_interrupted_creation_leaves_no_half_made_cluster(bench: Bench) -> None:
    process = bench.start("up", SLOW="1")
    wait_until((bench.state / "creating").exists, "the creation begins")
    os.killpg(process.pid, signal.SIGINT)  # as a terminal does: the whole group
    output, _ = process.communicate(timeout=MAX_WAIT_S)
    assert process.returncode == 130
    assert bench.calls("kind delete cluster --name faultlab")
    assert not (bench.state / "clusters").exists()
    assert "interrupted" in output


def test_down_deletes_the_cluster_that_is_there_and_no_other(bench: Bench) -> None:
    bench.has_cluster("faultlab-of-somebody")
    code, output = bench.run("down")
    assert code == 0
    assert "there is no cluster faultlab" in output
    assert not bench.calls("kind delete")
    bench.has_cluster()
    assert bench.run("down")[0] == 0
    assert bench.calls("kind delete") == ["kind delete cluster --name faultlab"]


def test_load_wants_a_cluster_and_leaves_the_release_alone(bench: Bench) -> None:
    code, output = bench.run("load")
    assert code == 1
    assert "make kind-up" in output
    bench.has_cluster()
    assert bench.run("load")[0] == 0
    assert bench.calls(f"kind load docker-image docker.io/faultlab/faultlab:{__version__} ")
    assert not bench.calls("helm")


def test_logs_are_collected_as_far_as_anything_answers(bench: Bench) -> None:
    (bench.bin / "helm").unlink()
    code, output = bench.run("logs", API_DEAD="1", ENGINE_SAYS="gone")
    assert code == 0, output
    folder = next((bench.folder / "results/kind").glob("logs-faultlab-*"))
    assert "connection refused" in (folder / "cluster/events.txt").read_text()
    assert "helm/status.txt" in (folder / "failed.txt").read_text()
    assert bench.calls("kind export logs")


def test_no_question_of_the_logs_asks_for_secrets(bench: Bench) -> None:
    assert bench.run("logs")[0] == 0
    assert not [call for call in bench.calls("kubectl") if "secret" in call]


def test_the_releases_status_is_collected_with_helm_4(bench: Bench) -> None:
    assert bench.run("logs")[0] == 0
    (status,) = (bench.folder / "results/kind").glob("logs-*/helm/status.txt")
    assert "unknown flag" not in status.read_text()
