"""Finding a pod's process, against a made-up /proc and runtime directory."""

import json
import os
from pathlib import Path

import pytest

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.errors import ContainerNotFound

ID = "0123456789abcdef" * 4
SANDBOX = "fedcba9876543210" * 4
UID = "09a66aa7-3449-40fa-b19c-92ebe340738f"


def ref(container_id: str, uid: str = "") -> PodRef:
    return PodRef("faultlab", "demo-0", container_id, uid)


def found_by(finder: ContainerFinder, pod: PodRef) -> Container | ContainerNotFound:
    return finder.find([pod])[pod]


@pytest.fixture
def proc(tmp_path: Path) -> Path:
    directory = tmp_path / "proc"
    directory.mkdir()
    (directory / "meminfo").write_text("not a process")
    return directory


def make_process(
    proc: Path, pid: int, started: int, cgroup: str = "0::/", state: str = "S", network: str = "node"
) -> None:
    """Creates a fake process. Processes with the same `network` share a network namespace."""
    directory = proc / str(pid)
    (directory / "ns").mkdir(parents=True)
    (proc / f"network of {network}").touch()
    os.link(proc / f"network of {network}", directory / "ns" / "net")
    fields = [state, *["0"] * 18, str(started), "0"]
    (directory / "stat").write_text(f"{pid} (a (b) c d) {' '.join(fields)}\n")
    (directory / "cgroup").write_text(cgroup)


def make_state(root: Path, container_id: str, **state: object) -> None:
    (root / container_id).mkdir(parents=True)
    (root / container_id / "state.json").write_text(json.dumps({"id": container_id, **state}))


def test_the_state_file_reports_the_process_under_any_root_and_scheme(proc: Path, tmp_path: Path) -> None:
    make_process(proc, 41, 1000)
    make_state(tmp_path / "second", ID, init_process_pid=41, init_process_start=1000, config={"more": []})
    finder = ContainerFinder([tmp_path / "absent", tmp_path / "second"], proc)
    for given in (ID, f"containerd://{ID}", f"embedded://{ID}"):
        assert finder.find([ref(given)]) == {ref(given): Container(ID, 41, 1000)}


def test_without_cgroups_another_container_leads_into_the_pod(proc: Path, tmp_path: Path) -> None:
    make_process(proc, 41, 1000)
    labels = [f"io.kubernetes.cri.sandbox-uid={UID}"]
    make_state(tmp_path / "root", "sidecar", init_process_pid=41, config={"labels": labels})
    finder = ContainerFinder([tmp_path / "root"], proc)
    assert found_by(finder, ref(ID, UID)) == Container("sidecar", 41, 1000)
    assert isinstance(found_by(finder, ref(ID)), ContainerNotFound)
    assert isinstance(found_by(finder, ref(ID, "another")), ContainerNotFound)


@pytest.mark.parametrize("state", ["Z", "X"])
def test_a_dead_process_is_no_container(proc: Path, tmp_path: Path, state: str) -> None:
    make_process(proc, 41, 1000, state=state)
    make_state(tmp_path / "root", ID, init_process_pid=41)
    finder = ContainerFinder([tmp_path / "root"], proc)
    assert isinstance(found_by(finder, ref(ID)), ContainerNotFound)
    assert list(finder.iter_running()) == []


def test_a_pid_with_another_start_time_is_another_process(proc: Path, tmp_path: Path) -> None:
    make_process(proc, 41, 2000)
    make_state(tmp_path / "root", ID, init_process_pid=41, init_process_start=1000)
    assert isinstance(found_by(ContainerFinder([tmp_path / "root"], proc), ref(ID)), ContainerNotFound)


@pytest.mark.parametrize(
    "cgroup",
    [
        f"0::/kubepods.slice/kubepods-pod1.slice/cri-containerd-{ID}.scope\n",
        f"0::/../../pod1/{ID}\n",
        f"12:pids:/kubepods/pod1/{ID}\n1:name=systemd:/kubepods/pod1/{ID}\n",
    ],
)
def test_without_a_state_file_the_oldest_process_of_its_cgroup_is_taken(
    proc: Path, tmp_path: Path, cgroup: str
) -> None:
    make_process(proc, 7, 10, "0::/init.scope\n")
    make_process(proc, 50, 3000, cgroup)
    make_process(proc, 51, 2000, cgroup)
    found = found_by(ContainerFinder([tmp_path], proc), ref(f"containerd://{ID}", UID))
    assert found == Container(ID, 51, 2000)


# As kubelet 1.34 and containerd 2 write them, in a kind node and outside of one. `{}` is a container.
POD_SLICE = f"kubepods-besteffort-pod{UID.replace('-', '_')}.slice"
CGROUPS = {
    "v2 systemd": f"0::/kubepods.slice/kubepods-besteffort.slice/{POD_SLICE}/cri-containerd-{{}}.scope\n",
    "v2 cgroupfs": f"0::/kubepods/besteffort/pod{UID}/{{}}\n",
    "v2 seen from a cgroup namespace": f"0::/../../{POD_SLICE}/cri-containerd-{{}}.scope\n",
    "v2 in a kind node": f"0::/kubelet.slice/kubelet-{POD_SLICE}/cri-containerd-{{}}.scope\n",
    "v1 systemd in a kind node": (
        f"9:name=systemd:/kubelet.slice/kubelet-kubepods.slice/kubelet-{POD_SLICE}/cri-containerd-{{}}.scope\n"
        f"8:pids:/kubelet.slice/kubelet-kubepods.slice/kubelet-{POD_SLICE}/cri-containerd-{{}}.scope\n"
        "0::/\n"
    ),
    "v1 cgroupfs in a docker container": (
        f"12:pids:/docker/{'a' * 64}/kubelet/kubepods/besteffort/pod{UID}/{{}}\n"
        f"1:name=systemd:/docker/{'a' * 64}/kubelet/kubepods/besteffort/pod{UID}/{{}}\n"
    ),
}


@pytest.mark.parametrize("form", CGROUPS)
def test_a_pod_whose_container_is_being_restarted_is_found_by_its_sandbox(
    proc: Path, tmp_path: Path, form: str
) -> None:
    sandbox, container = (CGROUPS[form].replace("{}", container_id) for container_id in (SANDBOX, ID))
    make_process(proc, 7, 10, CGROUPS[form].replace("{}", "b" * 64).replace(UID[:8], "0" * 8))
    make_process(proc, 50, 3000, sandbox)
    finder = ContainerFinder([tmp_path], proc)
    assert found_by(finder, ref(f"containerd://{ID}", UID)) == Container(ID, 50, 3000)
    assert isinstance(found_by(finder, ref(f"containerd://{ID}")), ContainerNotFound)
    assert isinstance(found_by(finder, ref(f"containerd://{ID}", UID.replace("0", "1"))), ContainerNotFound)
    make_process(proc, 60, 4000, container)
    assert found_by(finder, ref(f"containerd://{ID}", UID)) == Container(ID, 60, 4000)


# CRI-O beside containerd and Docker: the pod's cgroup, and in it the container's and that of its monitor.
RUNTIMES = {
    "CRI-O, v2 systemd": (
        f"0::/kubepods.slice/kubepods-besteffort.slice/{POD_SLICE}/crio-{{}}.scope\n",
        f"0::/kubepods.slice/kubepods-besteffort.slice/{POD_SLICE}/crio-conmon-{{}}.scope\n",
    ),
    "CRI-O with crun, monitors of its own slice": (
        f"0::/kubepods.slice/{POD_SLICE}/crio-{{}}.scope/container\n",
        "0::/system.slice/crio-conmon-{}.scope\n",
    ),
    "CRI-O, v2 cgroupfs": (
        f"0::/kubepods/besteffort/pod{UID}/crio-{{}}\n",
        f"0::/kubepods/besteffort/pod{UID}/crio-conmon-{{}}\n",
    ),
    "CRI-O, v1 systemd": (
        f"11:memory:/kubepods.slice/{POD_SLICE}/crio-{{}}.scope\n1:name=systemd:/kubepods.slice/{POD_SLICE}/crio-{{}}.scope\n",
        f"11:memory:/kubepods.slice/{POD_SLICE}\n1:name=systemd:/kubepods.slice/{POD_SLICE}/crio-conmon-{{}}.scope\n",
    ),
    "Docker, v2 systemd": (
        f"0::/kubepods.slice/{POD_SLICE}/docker-{{}}.scope\n",
        "0::/system.slice/docker.service\n",
    ),
    "Docker, v1 cgroupfs": (
        f"4:pids:/kubepods/besteffort/pod{UID}/{{}}\n",
        "4:pids:/system.slice/docker.service\n",
    ),
    "an unknown monitor": (f"0::/kubepods/pod{UID}/{{}}\n", f"0::/kubepods/pod{UID}/{{}}\n"),
    "drivers that do not fit": (
        f"0::/system.slice/containerd.service/{POD_SLICE}:cri-containerd:{{}}\n",
        "0::/system.slice/containerd.service\n",
    ),
}


@pytest.mark.parametrize("runtime", RUNTIMES)
def test_the_container_itself_is_found_and_not_its_monitor(proc: Path, tmp_path: Path, runtime: str) -> None:
    """A monitor is older than its container, has its id in the cgroup's name, and the node's network."""
    container, monitor = RUNTIMES[runtime]
    make_process(proc, 1, 0, "0::/init.scope\n")
    for pid, container_id in ((40, SANDBOX), (50, ID)):
        make_process(proc, pid, pid * 10, monitor.replace("{}", container_id))
        make_process(proc, pid + 1, pid * 10 + 1, container.replace("{}", container_id), network="pod")
        make_process(proc, pid + 2, pid * 10 + 1, container.replace("{}", container_id), network="pod")
    finder = ContainerFinder([tmp_path], proc)
    pod = ref(f"cri-o://{ID}", UID)
    assert found_by(finder, pod) == Container(ID, 51, 501)
    assert {Container(ID, 51, 501), Container(SANDBOX, 41, 401)} <= set(finder.iter_running())
    (proc / "51" / "stat").unlink()
    (proc / "52" / "stat").unlink()
    assert found_by(finder, pod) == Container(ID, 41, 401), "the sandbox, while the container is restarted"


def test_a_monitor_of_unknown_name_gives_way_to_the_container_once_that_has_started(
    proc: Path, tmp_path: Path
) -> None:
    make_process(proc, 1, 0, "0::/init.scope\n")
    make_process(proc, 50, 500, f"0::/kubepods/pod{UID}/{ID}\n")
    finder = ContainerFinder([tmp_path], proc)
    assert found_by(finder, ref(ID)) == Container(ID, 50, 500)
    make_process(proc, 51, 501, f"0::/kubepods/pod{UID}/{ID}\n", network="pod")
    assert found_by(finder, ref(ID)) == Container(ID, 51, 501)


def test_what_is_left_of_a_pod_without_containers_is_not_taken_for_one(proc: Path, tmp_path: Path) -> None:
    """CRI-O keeps no sandbox process by default; the monitor may outlive its container for a moment."""
    make_process(proc, 1, 0, "0::/init.scope\n")
    make_process(proc, 50, 500, RUNTIMES["CRI-O, v2 systemd"][1].replace("{}", ID))
    found = found_by(ContainerFinder([tmp_path], proc), ref(f"cri-o://{ID}", UID))
    assert isinstance(found, ContainerNotFound)


def test_a_network_that_only_a_file_holds_is_found_by_its_inode(proc: Path, tmp_path: Path) -> None:
    """CRI-O leaves such a file while a pod's container is restarted. A cut there can still be healed."""
    make_process(proc, 1, 0, "0::/init.scope\n")
    finder = ContainerFinder([tmp_path], proc)
    assert finder.open_inode(0) is None
    kept = proc / "1" / "root" / "run" / "netns" / "some-uuid"
    kept.parent.mkdir(parents=True)
    kept.touch()
    namespace = finder.open_inode(kept.stat().st_ino)
    assert namespace is not None
    namespace.close()


def test_a_container_that_was_found_is_not_searched_for_again(
    proc: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    make_process(proc, 51, 501, f"0::/kubepods/pod{UID}/crio-{ID}\n")
    finder = ContainerFinder([tmp_path], proc)
    assert found_by(finder, ref(ID)) == Container(ID, 51, 501)
    monkeypatch.setattr(Path, "iterdir", lambda _: pytest.fail("it looks at every process"))
    assert found_by(finder, ref(ID)) == Container(ID, 51, 501)
    monkeypatch.undo()
    (proc / "51" / "stat").unlink()
    assert isinstance(found_by(finder, ref(ID)), ContainerNotFound)


def test_a_short_id_is_not_searched_for_in_cgroups(proc: Path, tmp_path: Path) -> None:
    make_process(proc, 7, 10, "0::/init.scope\n")
    assert isinstance(found_by(ContainerFinder([tmp_path], proc), ref("init", "1")), ContainerNotFound)


@pytest.mark.parametrize("given", ["", "containerd://", "containerd://../../etc", "x://a/b", "x" * 200])
def test_an_id_that_would_leave_the_root_is_refused(proc: Path, tmp_path: Path, given: str) -> None:
    found = found_by(ContainerFinder([tmp_path], proc), ref(given, UID))
    assert isinstance(found, ContainerNotFound)
    assert "SCHEME://ID" in str(found)


def test_half_written_and_foreign_files_are_passed_over(proc: Path, tmp_path: Path) -> None:
    make_process(proc, 41, 1000)
    make_state(tmp_path / "root", ID, init_process_pid=41)
    (tmp_path / "root" / "half").mkdir()
    (tmp_path / "root" / "half" / "state.json").write_text('{"init_pro')
    (tmp_path / "root" / "file").write_text("")
    assert list(ContainerFinder([tmp_path / "root"], proc).iter_running()) == [Container(ID, 41, 1000)]


def test_no_injector_is_given_a_container_in_the_nodes_network(proc: Path, tmp_path: Path) -> None:
    for pid, container, network in ((41, ID, "node"), (42, SANDBOX, "pod")):
        make_process(proc, pid, 1000, network=network)
        make_state(tmp_path / "root", container, init_process_pid=pid)
    finder = ContainerFinder([tmp_path / "root"], proc, {(proc / "network of node").stat().st_ino})
    assert "node's own network" in str(found_by(finder, ref(ID)))
    assert found_by(finder, ref(SANDBOX)) == Container(SANDBOX, 42, 1000)
