"""What the doctor says on machines of several kinds, and on this one."""

import io
import json
import sys
from collections.abc import Mapping, Sequence
from typing import Any

import pytest
from rich.console import Console

from faultlab_cli.doctor import Check, can_run_embedded_world, render, run_checks, run_doctor
from faultlab_cli.doctor.check import CommandResult, Machine
from faultlab_cli.doctor.namespaces import find_obstacle

from tests.support.sentences import assert_mentions

GIB = 1 << 30
INSIDE = dict.fromkeys(
    (
        "namespaces",
        "bridge",
        "veth",
        "readOnly",
        "setns",
        "nftables",
        "shaping",
        "http",
        "endConnections",
        "netem",
        "tbf",
        "ptrace",
        "clock",
        "disk",
        "stress",
    ),
    "",
)
UBUNTU = 'NAME="Ubuntu"\nID=ubuntu\nID_LIKE=debian\n'
MINT = 'ID=linuxmint\nID_LIKE="ubuntu debian"\n'
FEDORA = "ID=fedora\n"
LOAD_SHAPING = "sudo modprobe -a veth nf_tables nft_fwd_netdev"
APPARMOR = {"kernel__apparmor_restrict_unprivileged_userns": "1"}
REFUSED = CommandResult(1, "", "unshare: write failed /proc/self/uid_map: Operation not permitted")


class FakeMachine(Machine):
    """A machine on which everything is there, but for what a test takes away."""

    def __init__(self, **changed: Any) -> None:
        self.name = "Linux"
        self.root = False
        self.files: Mapping[str, str] = {
            "/etc/os-release": UBUNTU,
            "/proc/meminfo": "MemAvailable: 8388608 kB",
        }
        self.namespaces = CommandResult(0, "", "")
        self.inside: Mapping[str, str] | str = INSIDE
        self.lacks: frozenset[str] = frozenset()
        self.engine = CommandResult(0, "28.1.0", "")
        self.kubectl = "v1.34.1"
        self.kind = "v0.32.0"
        self.etcd = "3.6.17"
        self.unbuilt = ""
        self.disk = 100 * GIB
        self.core_count = 8
        self.commands: list[Sequence[str]] = []
        self.__dict__.update(changed)

    def get_system(self) -> str:
        return self.name

    def get_processor(self) -> str:
        return "x86_64"

    def get_kernel_release(self) -> str:
        return "6.8.0"

    def find_unbuilt(self, modules: Sequence[str]) -> str | None:
        return self.unbuilt if self.unbuilt in modules else None

    def is_root(self) -> bool:
        return self.root

    def read(self, path: str) -> str | None:
        return self.files.get(path)

    def find_program(self, name: str) -> str | None:
        return None if name in self.lacks else f"/usr/bin/{name}"

    def describe_image(self, name: str) -> str | None:
        return f"etcd {self.etcd} from /usr/bin" if "etcd" in name else None

    def count_cores(self) -> int:
        return self.core_count

    def measure_free_disk_bytes(self) -> int:
        return self.disk

    def run(self, command: Sequence[str]) -> CommandResult:
        self.commands.append(command)
        if command[0] == "unshare":
            if command[-1] == "true":
                return self.namespaces
            text = self.inside if isinstance(self.inside, str) else json.dumps(self.inside)
            return CommandResult(0, text, "")
        if command[:2] == ["docker", "version"]:
            return self.engine
        if command[0] == "kind":
            return CommandResult(0, f"kind {self.kind} go1.25.1 linux/amd64", "")
        if command[0] == "kubectl":
            return CommandResult(0, json.dumps({"clientVersion": {"gitVersion": self.kubectl}}), "")
        return CommandResult(0, "version 7.2.4", "")


def found(machine: Machine) -> dict[str, Check]:
    return {check.name: check for check in run_checks(machine)}


def sysctl_files(**settings: str) -> dict[str, str]:
    paths = {"/proc/sys/" + name.replace("__", "/"): value + "\n" for name, value in settings.items()}
    return {"/etc/os-release": UBUNTU, "/proc/meminfo": "MemAvailable: 8388608 kB", **paths}


def test_a_machine_that_has_everything_is_told_to_do_nothing() -> None:
    all_checks = run_checks(FakeMachine())
    assert {check.status for check in all_checks} == {"ok"}
    assert [check.fix for check in all_checks if check.fix] == []
    assert can_run_embedded_world(all_checks)


def test_every_check_says_what_it_is_for_and_what_was_found() -> None:
    for machine in (FakeMachine(), FakeMachine(name="Darwin"), FakeMachine(namespaces=REFUSED)):
        assert all(check.what_for and check.found for check in run_checks(machine))


def test_the_issue_names_are_all_checked() -> None:
    names = " ".join(found(FakeMachine()))
    for name in ("namespaces", "nftables", "shaping", "netem", "ptrace", "docker", "kind", "kubectl", "helm"):
        assert name in names


@pytest.mark.parametrize(
    ("settings", "setting"),
    [
        (
            {"kernel__apparmor_restrict_unprivileged_userns": "1"},
            "kernel.apparmor_restrict_unprivileged_userns=0",
        ),
        ({"user__max_user_namespaces": "0"}, "user.max_user_namespaces=15000"),
        ({"kernel__unprivileged_userns_clone": "0"}, "kernel.unprivileged_userns_clone=1"),
    ],
)
def test_forbidden_user_namespaces_are_traced_to_the_setting_and_one_line_enables_them(
    settings: dict[str, str], setting: str
) -> None:
    files = sysctl_files(**settings)
    machine = FakeMachine(namespaces=REFUSED, files=files)
    check = found(machine)["user namespaces"]
    assert check.status == "missing"
    assert "Operation not permitted" in check.found
    file = "/etc/sysctl.d/60-faultlab.conf"
    assert check.fix == f"echo {setting} | sudo tee {file} && sudo sysctl -p {file}"
    assert not can_run_embedded_world(run_checks(machine))


def test_a_restriction_that_does_not_hinder_is_not_complained_of() -> None:
    files = sysctl_files(**APPARMOR)
    assert found(FakeMachine(files=files))["user namespaces"].status == "ok"


def test_root_is_tried_without_a_user_namespace_and_needs_no_user_setting() -> None:
    machine = FakeMachine(root=True, files=sysctl_files(**APPARMOR))
    assert found(machine)["namespaces"].status == "ok"
    assert not any("--user" in command for command in machine.commands)
    ordinary = FakeMachine()
    run_checks(ordinary)
    assert all("--user" in command for command in ordinary.commands if command[0] == "unshare")


def test_a_container_that_forbids_namespaces_is_named_as_the_cause() -> None:
    files = sysctl_files() | {"/.dockerenv": ""}
    assert "--privileged" in found(FakeMachine(root=True, namespaces=REFUSED, files=files))["namespaces"].fix


@pytest.mark.parametrize("root", [True, False])
def test_a_container_is_not_told_to_change_the_setting_of_its_host(root: bool) -> None:
    files = sysctl_files(**APPARMOR) | {"/proc/self/status": "Name:\tpython\nSeccomp:\t2\n"}
    obstacle = find_obstacle(FakeMachine(root=root, namespaces=REFUSED, files=files))
    assert obstacle
    assert "--privileged" in obstacle.remedy


def test_only_a_machine_without_namespaces_has_an_obstacle() -> None:
    assert find_obstacle(FakeMachine(files=sysctl_files(**APPARMOR))) is None
    ubuntu = find_obstacle(FakeMachine(namespaces=REFUSED, files=sysctl_files(**APPARMOR)))
    assert ubuntu
    assert "apparmor_restrict_unprivileged_userns=0" in ubuntu.remedy
    macos = find_obstacle(FakeMachine(name="Darwin"))
    assert macos
    assert "make kind-up" in macos.remedy


def test_what_cannot_be_tried_without_namespaces_is_missing_and_says_why() -> None:
    after = found(FakeMachine(namespaces=REFUSED))
    for name in ("bridge and veth", "nftables", "shaping", "tproxy", "ptrace"):
        assert after[name].status == "missing"
        assert "namespaces above" in after[name].found
        assert after[name].fix == ""


@pytest.mark.parametrize(
    ("release", "fix"),
    [
        (UBUNTU, "sudo apt install linux-modules-extra-$(uname -r) && " + LOAD_SHAPING),
        (MINT, "sudo apt install linux-modules-extra-$(uname -r) && " + LOAD_SHAPING),
        (FEDORA, "sudo dnf install kernel-modules-extra-$(uname -r) && " + LOAD_SHAPING),
        ("ID=debian\n", LOAD_SHAPING),
    ],
)
def test_shaping_may_be_missing_and_the_command_fits_the_distribution(release: str, fix: str) -> None:
    machine = FakeMachine(
        inside=INSIDE | {"shaping": "not in this kernel"}, files={"/etc/os-release": release}
    )
    check = found(machine)["shaping"]
    assert (check.status, check.fix) == ("missing", fix)
    assert can_run_embedded_world(run_checks(machine))


def test_no_package_is_advised_for_a_module_that_the_kernel_is_built_without() -> None:
    fix = found(FakeMachine(inside=INSIDE | {"shaping": "no"}, unbuilt="nft_fwd_netdev"))["shaping"].fix
    assert "CONFIG_NFT_FWD_NETDEV" in fix
    assert "sudo" not in fix


def test_http_faults_get_all_their_modules_and_netem_gets_no_advice() -> None:
    after = found(FakeMachine(inside=INSIDE | {"http": "no", "netem": "no"}))
    assert after["tproxy"].fix.endswith("modprobe -a nf_tables nft_tproxy nft_reject_inet tcp_diag")
    assert (after["netem"].status, after["netem"].fix) == ("missing", "")


def test_older_connections_that_cannot_be_ended_do_not_rule_out_http_faults() -> None:
    after = found(FakeMachine(inside=INSIDE | {"endConnections": "no"}))
    assert (after["tproxy"].status, after["older connections"].status) == ("ok", "missing")
    assert "modprobe" not in after["older connections"].fix


@pytest.mark.parametrize("name", ["nftables", "bridge", "veth", "readOnly"])
def test_without_what_partitions_are_made_of_the_world_cannot_run(name: str) -> None:
    machine = FakeMachine(inside=INSIDE | {name: "not in this kernel"})
    assert not can_run_embedded_world(run_checks(machine))


def test_a_clock_that_cannot_be_shifted_is_reported_although_ptrace_works() -> None:
    after = found(FakeMachine(inside=INSIDE | {"clock": "cannot map an executable page"}))
    assert (after["clock"].status, after["clock"].found) == ("missing", "cannot map an executable page")
    assert after["ptrace"].status == "ok"


@pytest.mark.parametrize("version", ["3.3.27", "3.4.41", "3.5.1", "3.5.27", "3.6.8"])
def test_an_etcd_with_known_stale_reads_is_named(version: str) -> None:
    check = found(FakeMachine(etcd=version))["etcd"]
    assert check.status == "limited"
    assert "before 3.4.42, 3.5.28, 3.6.9" in check.found
    assert ("lose writes" in check.found) == (version == "3.5.1")
    assert "v3.6.17" in check.fix


@pytest.mark.parametrize("version", ["3.4.42", "3.5.28", "3.6.9", "3.7.0"])
def test_a_fixed_etcd_is_fine(version: str) -> None:
    assert found(FakeMachine(etcd=version))["etcd"].status == "ok"


def test_kafka_says_where_its_java_would_come_from() -> None:
    assert "faultlab images pull apache/kafka" in found(FakeMachine())["kafka"].found
    assert "conda-forge" not in found(FakeMachine())["kafka"].found
    assert_mentions(found(FakeMachine(lacks=frozenset({"java"})))["kafka"].found, "no java", "PATH")


def test_a_probe_that_breaks_is_shown_not_taken_for_success() -> None:
    machine = FakeMachine(inside="Traceback: no module named pyroute2")
    check = found(machine)["nftables"]
    assert check.status == "missing"
    assert "pyroute2" in check.found
    assert not can_run_embedded_world(run_checks(machine))


@pytest.mark.parametrize(("name", "shown"), [("Darwin", "macOS"), ("Windows", "Windows")])
def test_elsewhere_than_on_linux_it_points_to_kind(name: str, shown: str) -> None:
    machine = FakeMachine(name=name, files={})
    system = found(machine)["operating system"]
    assert shown in system.found
    assert "make kind-up" in system.fix
    assert not any(command[0] == "unshare" for command in machine.commands)
    text = rendered(run_checks(machine))
    assert "needs Linux" in text
    assert "make kind-up" in text


@pytest.mark.parametrize(("version", "status"), [("v1.26.9", "limited"), ("v1.27.0", "ok"), ("v2.0.0", "ok")])
def test_kubectl_is_for_1_27_and_later(version: str, status: str) -> None:
    assert found(FakeMachine(kubectl=version))["kubectl"].status == status


@pytest.mark.parametrize(
    ("engine", "fix"),
    [
        (CommandResult(1, "", "permission denied while trying to connect"), "sudo usermod -aG docker $USER"),
        (CommandResult(1, "", "Cannot connect to the Docker daemon"), "sudo systemctl enable --now docker"),
    ],
)
def test_a_client_without_its_engine_is_told_apart(engine: CommandResult, fix: str) -> None:
    after = found(FakeMachine(engine=engine))
    assert after["docker client"].status == "ok"
    assert after["docker engine"].status == "missing"
    assert after["docker engine"].fix.startswith(fix)


def test_missing_programs_come_with_a_command_and_do_not_hinder_the_embedded_world() -> None:
    machine = FakeMachine(lacks=frozenset({"docker", "kind", "kubectl", "helm"}))
    after = found(machine)
    for name in ("docker client", "kind", "kubectl", "helm"):
        assert after[name].status == "missing"
        assert after[name].fix.startswith(("sudo ", "curl "))
    assert can_run_embedded_world(run_checks(machine))


@pytest.mark.parametrize(("system", "fix"), [("Linux", "curl "), ("Darwin", "brew upgrade kind")])
def test_a_kind_that_is_too_old_for_the_node_image_is_limited(system: str, fix: str) -> None:
    kind = found(FakeMachine(name=system, kind="v0.31.0"))["kind"]
    assert (kind.status, kind.fix.startswith(fix)) == ("limited", True)
    assert "expected v0.32.0 or later" in kind.found


def test_a_small_machine_is_limited_not_refused() -> None:
    files = {"/etc/os-release": UBUNTU, "/proc/meminfo": "MemFree: 1 kB\nMemAvailable: 1048576 kB\n"}
    machine = FakeMachine(files=files, disk=GIB, core_count=1)
    after = found(machine)
    assert [after[name].status for name in ("memory", "disk", "cores")] == ["limited"] * 3
    assert can_run_embedded_world(run_checks(machine))


def test_a_command_is_printed_on_one_line_however_narrow_the_terminal() -> None:
    machine = FakeMachine(namespaces=REFUSED, files=sysctl_files(**APPARMOR))
    fix = found(machine)["user namespaces"].fix
    assert fix in rendered(run_checks(machine), width=50)


@pytest.mark.slow
def test_on_this_machine_it_agrees_with_its_exit_code() -> None:
    out = io.StringIO()
    code = run_doctor(Console(file=out, width=60), as_json=True)
    document = json.loads(out.getvalue())
    assert code == (0 if document["embeddedWorld"] else 1)
    keys = {"name", "whatFor", "status", "found", "fix", "required"}
    assert all(set(check) == keys for check in document["checks"])
    python = next(check for check in document["checks"] if check["name"] == "Python")
    assert python["found"].startswith(f"{sys.version_info.major}.{sys.version_info.minor}.")


def rendered(found_checks: Sequence[Check], width: int = 100) -> str:
    out = io.StringIO()
    render(Console(file=out, width=width), found_checks)
    return out.getvalue()
