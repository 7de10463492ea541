"""The life of worlds: up, down, restart, holders, and what is left after a SIGKILL of any part: nothing."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.error
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from faultlab_cli.world import lab_manifests
from faultlab_embedded.images.resolution import list_installation
from faultlab_embedded.node.paths import NODE_NAME
from faultlab_embedded.store.open import open_registry
from faultlab_embedded.world import (
    Image,
    ImageTable,
    NotLinux,
    NotRunning,
    PortTaken,
    StartFailed,
    WorldInfo,
    default_table,
    down,
    hold,
    status,
    up,
)
from faultlab_embedded.world.home import WorldHome

from tests.support import ROOT
from tests.support.platforms import require_namespaces
from tests.support.polling import MAX_WAIT_S, wait_until

pytestmark = pytest.mark.e2e
Until = Callable[..., Any]
Start = Callable[..., Any]
SLEEPER = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "static", "namespace": "default"},
    "spec": {
        "containers": [{"name": "c", "image": "faultlab/faultlab:0.1.0", "command": ["sleep", "1000"]}],
        "terminationGracePeriodSeconds": 0,
    },
}
HOLDER = """
import sys, time
from pathlib import Path
from faultlab_embedded.world import hold
with hold(Path(sys.argv[1])):
    print("held", flush=True)
    time.sleep(1000)
"""
UP_WITHOUT_MOUNT_SETATTR = """
import errno, struct, sys
from pathlib import Path
from faultlab_embedded.node.runtime import syscalls
from faultlab_embedded.world import StartFailed, up
# A seccomp filter: load the call's number; if it is 442, fail with ENOSYS; otherwise allow it.
program = [(0x20, 0, 0, 0), (0x15, 0, 1, 442), (6, 0, 0, 0x50000 | errno.ENOSYS), (6, 0, 0, 0x7FFF0000)]
syscalls.forbid_new_privileges()
syscalls.add_seccomp_filter([struct.pack("HBBI", *instruction) for instruction in program])
try:
    up(Path(sys.argv[1]), persist=False)
except StartFailed as error:
    print(error)
"""
ON_A_FULL_DISK = """
exec 2>&1
mount -t tmpfs -o size=8m none "$1" && export FAULTLAB_HOME="$1/home" || exit
"$3" -c 'from faultlab_cli.world import lab; lab.world.up(lab.get_home())'
"$2" get namespaces
cat /dev/zero >"$1/filler"
echo ===; "$2" status
echo ===; "$2" get namespaces
"$2" down
cat /dev/zero >>"$1/filler"
echo ===; "$2" up
"$2" down
"""
CALLER = """
import os, ssl, time, urllib.request
account = "/var/run/secrets/kubernetes.io/serviceaccount"
server = f"https://{os.environ['KUBERNETES_SERVICE_HOST']}:{os.environ['KUBERNETES_SERVICE_PORT']}"
headers = {"Authorization": "Bearer " + open(f"{account}/token").read()}
request = urllib.request.Request(f"{server}/apis/faultlab.dev/v1alpha1/stressfaults", headers=headers)
print(urllib.request.urlopen(request, context=ssl.create_default_context(cafile=f"{account}/ca.crt")).read())
print(flush=True)
time.sleep(1000)
"""


def inhabitants(info: WorldInfo) -> set[int]:
    """Supervisor, world and everything in the world's PID namespace, asked while the world lives."""
    wanted = os.readlink(f"/proc/{info.world_pid}/ns/pid")
    found = {info.pid, info.world_pid}
    for process in Path("/proc").iterdir():
        if process.name.isdigit():
            with suppress(OSError):
                levels = next(
                    line for line in (process / "status").read_text().splitlines() if line.startswith("NSpid")
                )
                if os.readlink(process / "ns/pid") == wanted or len(levels.split()) > 3:
                    found.add(int(process.name))
    return {pid for pid in found if _below(pid, info.pid)}


def _below(pid: int, ancestor: int) -> bool:
    while pid > 1:
        if pid == ancestor:
            return True
        try:
            pid = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])
        except OSError:
            return False
    return False


def alive(pids: set[int]) -> set[int]:
    found = set()
    for pid in pids:
        with suppress(OSError):
            if ") Z" not in Path(f"/proc/{pid}/stat").read_text():
                found.add(pid)
    return found


def namespaces(info: WorldInfo) -> list[int]:
    """Opens the namespaces, so that the kernel cannot give their numbers to another test's world."""
    return [
        os.open(f"/proc/{pid}/ns/{kind}", os.O_RDONLY)
        for pid in inhabitants(info)
        for kind in ("net", "mnt", "pid")
    ]


def in_use() -> set[str]:
    """Namespaces that any process of this machine is in."""
    found = set()
    for process in Path("/proc").iterdir():
        if process.name.isdigit():
            for kind in ("net", "mnt", "pid"):
                with suppress(OSError):
                    found.add(os.readlink(process / "ns" / kind))
    return found


def assert_nothing_left(pids: set[int], spaces: list[int], home: Path) -> None:
    wait_until(lambda: not alive(pids), f"processes go: {pids}", within_s=5)
    ours = {os.readlink(f"/proc/self/ns/{kind}") for kind in ("net", "mnt", "pid")}
    theirs = {os.readlink(f"/proc/self/fd/{descriptor}") for descriptor in spaces} - ours
    assert theirs
    wait_until(lambda: not theirs & in_use(), "namespaces are empty", within_s=5)
    for descriptor in spaces:
        os.close(descriptor)
    assert str(home) not in Path("/proc/self/mounts").read_text()
    assert status(home) is None


@pytest.fixture
def home(tmp_path: Path) -> Any:
    """A directory for a world that is gone after the test, whatever happened."""
    world_home = tmp_path / "home"
    yield world_home
    down(world_home, purge=True)


def test_static_pods_run_when_up_returns_and_objects_are_there(home: Path, start_world: Start) -> None:
    crd_first = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cm", "namespace": "mine"}}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "mine"}}
    api = start_world(home, objects=[crd_first, namespace], static_pods=[SLEEPER])
    assert "running" in api.container("static")["state"]
    assert api.find("/api/v1/namespaces/mine/configmaps/cm")
    assert Path(api.info.kubeconfig).stat().st_mode & 0o777 == 0o600
    assert api.info.api_url.startswith("https://127.0.0.1:")
    assert status(home) == api.info
    assert up(home) == api.info, "a second up finds the first"


def test_a_static_pod_that_calls_the_api_at_once_finds_the_defined_kinds(
    home: Path, start_world: Start
) -> None:
    container = {**SLEEPER["spec"]["containers"][0], "command": ["python", "-c", CALLER]}  # type: ignore[index]
    caller = {**SLEEPER, "spec": {"containers": [container], "terminationGracePeriodSeconds": 0}}
    api = start_world(home, static_pods=[caller], definitions=lab_manifests.read_crds())
    assert api.find("/apis/faultlab.dev/v1alpha1/stressfaults")
    wait_until(lambda: any("StressFaultList" in log.read_text() for log in home.glob("logs/*/c/0.log")))
    assert api.container("static")["restartCount"] == 0


def test_a_temporary_world_gives_its_pods_no_time_to_save_what_it_discards(
    home: Path, start_world: Start, tmp_path: Path
) -> None:
    shared = tmp_path / "shared"
    shared.mkdir()
    api = start_world(home, persist=False)
    script = "trap 'sleep 1; touch /shared/saved' TERM; touch /shared/begun; sleep 1000 & wait"
    volumes = [{"name": "shared", "hostPath": {"path": str(shared)}}]
    mount = {"volumeMounts": [{"name": "shared", "mountPath": "/shared"}]}
    with hold(home):
        api.run("saver", ["sh", "-c", script], volumes=volumes, container=mount)
        wait_until((shared / "begun").exists)
    assert status(home) is None
    assert not (shared / "saved").exists()


def test_programs_below_tmp_are_seen_in_pods_that_have_a_tmp_of_their_own(
    home: Path, tmp_path: Path, start_world: Start
) -> None:
    if not tmp_path.is_relative_to("/tmp"):
        pytest.skip("the tests' files are not below /tmp")
    programs = tmp_path / "checkout" / "bin"
    programs.mkdir(parents=True)
    (programs / "hello").write_text("#!/bin/sh\necho hello; ls /tmp\n")
    (programs / "hello").chmod(0o755)
    image = Image("mine:*", (str(programs),), keep_visible=(str(programs.parent),), command=("hello",))
    api = start_world(home, images=ImageTable((image,)))
    mount = {"image": "mine", "volumeMounts": [{"name": "t", "mountPath": "/tmp"}]}
    for name, spec in (("plain", {"container": {"image": "mine"}}), ("volume", {"container": mount})):
        text = api.output(name, [], volumes=[{"name": "t", "emptyDir": {}}], **spec)
        assert text.split() == ["hello", programs.relative_to("/tmp").parts[0]]


def test_static_pod_comes_back_when_deleted(home: Path, start_world: Start) -> None:
    api = start_world(home, static_pods=[SLEEPER])
    before = api.pod("static")
    assert "kubernetes.io/config.mirror" in before["metadata"]["annotations"]
    api.delete("pods", "static", 0)
    wait_until(lambda: (api.pod("static") or before)["metadata"]["uid"] != before["metadata"]["uid"])
    wait_until(lambda: "running" in api.container("static").get("state", {}))


def test_down_ends_stubborn_pods_before_their_grace_and_keeps_the_state(
    home: Path, start_world: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    """benchmarks/startup.py measures how long `down` takes."""
    api = start_world(home)
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    api.create("persistentvolumeclaims", "PersistentVolumeClaim", "disk", spec=claim)
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "disk"}}]
    mount = {"volumeMounts": [{"name": "d", "mountPath": "/data"}]}
    command = ["sh", "-c", "echo start >> /data/f; sleep 1000"]
    spec = {"volumes": volumes, "container": mount, "terminationGracePeriodSeconds": 3600}
    api.run("keeper", command, restartPolicy="Always", **spec)
    api.run("once", ["sleep", "1000"])
    wait_until(lambda: api.phase("keeper") == api.phase("once") == "Running")
    pids, spaces = inhabitants(api.info), namespaces(api.info)
    assert len(pids) >= 4
    with monkeypatch.context() as patch:
        patch.setattr("faultlab_embedded.world.lifecycle._SIGTERM_TIMEOUT_S", MAX_WAIT_S)
        kill = Mock(wraps=os.kill)
        patch.setattr(os, "kill", kill)
        assert down(home)
    assert signal.SIGKILL not in [call.args[1] for call in kill.call_args_list], "it did not end by itself"
    assert_nothing_left(pids, spaces, home)
    assert down(home) is False
    again = start_world(home)
    wait_until(lambda: again.container("keeper").get("ready"), "the pod runs again")
    assert again.container("keeper")["restartCount"] == 1
    assert again.phase("once") == "Failed", "restartPolicy Never is never run twice"
    wait_until(
        lambda: next((home / "claims").glob("*/f")).read_text() == "start\nstart\n", "its data is kept"
    )


def test_a_pod_that_had_ended_when_its_deletion_was_cut_short_goes_with_the_next_world(
    home: Path, start_world: Start
) -> None:
    database = WorldHome(home).database
    database.parent.mkdir(parents=True)
    registry = open_registry(database)
    spec = {**SLEEPER["spec"], "nodeName": NODE_NAME, "terminationGracePeriodSeconds": 30}
    registry.create("pods", {"metadata": {"namespace": "default", "name": "late"}, "spec": spec})
    registry.delete("pods", "default", "late", grace_seconds=30)
    registry.patch("pods", "default", "late", {"status": {"phase": "Succeeded"}}, subresource="status")
    assert registry.find("pods", "default", "late") is not None
    registry.close()

    api = start_world(home)

    wait_until(lambda: api.pod("late") is None, "it goes")


def test_world_whose_launcher_was_killed_ends_by_itself(home: Path, start_world: Start) -> None:
    start_world(home.with_name("probe"))  # skips where namespaces are forbidden
    down(home.with_name("probe"), purge=True)
    script = (
        "import sys\nfrom pathlib import Path\nfrom faultlab_embedded.world import up\nup(Path(sys.argv[1]))"
    )
    launcher = subprocess.Popen([sys.executable, "-c", script, str(home)])
    world_home = WorldHome(home)
    wait_until(lambda: world_home.is_alive(), "the supervisor has begun")
    assert status(home) is None
    launcher.kill()
    launcher.wait()
    wait_until(lambda: not world_home.is_alive(), "it ends")
    assert not world_home.info.exists()


@pytest.mark.parametrize("victim", ["pid", "world_pid"])
@pytest.mark.root
def test_sigkill_of_supervisor_or_world_leaves_nothing(victim: str, home: Path, start_world: Start) -> None:
    api = start_world(home, static_pods=[SLEEPER])
    pids, spaces = inhabitants(api.info), namespaces(api.info)
    assert len(pids) >= 3
    os.kill(getattr(api.info, victim), signal.SIGKILL)
    assert_nothing_left(pids, spaces, home)
    again = start_world(home, static_pods=[SLEEPER])
    assert "running" in again.container("static")["state"]


def test_sigkill_of_the_only_holder_ends_a_world_that_is_not_persistent(
    home: Path, start_world: Start
) -> None:
    api = start_world(home, static_pods=[SLEEPER], persist=False)
    pids, spaces = inhabitants(api.info), namespaces(api.info)
    holder = subprocess.Popen([sys.executable, "-c", HOLDER, str(home)], stdout=subprocess.PIPE)
    assert holder.stdout is not None
    assert holder.stdout.readline() == b"held\n"
    holder.kill()
    holder.wait()
    holder.stdout.close()
    assert_nothing_left(pids, spaces, home)
    kept = {".faultlab-home", "world.log", "alive", "starting"}
    wait_until(lambda: {entry.name for entry in home.iterdir()} <= kept)


def test_last_of_two_holders_ends_the_world(home: Path, start_world: Start) -> None:
    start_world(home, persist=False)
    with hold(home):
        with hold(home) as info:
            assert info.persist is False
        assert status(home) is not None
    assert status(home) is None
    assert not (home / "state").exists()


def test_up_while_a_world_is_ending_waits_and_starts_the_next(home: Path, start_world: Start) -> None:
    first = start_world(home, static_pods=[SLEEPER], persist=False)
    with hold(home):
        ending = threading.Thread(target=down, args=(home,))
        ending.start()
        wait_until(lambda: status(home) is None)
        second = start_world(home)
        ending.join()
    assert second.info.world_pid != first.info.world_pid
    assert status(home) == second.info


def test_state_from_before_outlives_a_world_that_is_not_persistent(home: Path, start_world: Start) -> None:
    api = start_world(home)
    api.create("configmaps", "ConfigMap", "mine")
    down(home)
    start_world(home, persist=False)
    with hold(home):
        pass
    assert start_world(home).find("/api/v1/namespaces/default/configmaps/mine")


def test_temporary_state_does_not_come_back_after_a_sigkill(home: Path, start_world: Start) -> None:
    api = start_world(home, persist=False)
    api.create("configmaps", "ConfigMap", "mine")
    os.kill(api.info.pid, signal.SIGKILL)
    wait_until(lambda: status(home) is None)
    again = start_world(home)
    assert again.find("/api/v1/namespaces/default/configmaps/mine") is None


def test_refused_namespaces_are_explained(tmp_path: Path) -> None:
    require_namespaces()
    shell = 'echo 0 > /proc/sys/user/max_net_namespaces && FAULTLAB_HOME="$1" exec "$2" up'
    faultlab = Path(sys.executable).with_name("faultlab")
    command = ["unshare", "-Ur", "sh", "-c", shell, "-", tmp_path / "home", faultlab]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    message = " ".join(ended.stderr.split())
    assert "refuses the namespaces" in message
    # The wording depends on whether the tests themselves run in a container.
    assert "--privileged" in message or "privileged container" in message
    assert "apparmor" not in message.lower(), "its setting does not apply to root"
    assert "--world simulation" in message


def test_a_full_disk_is_named_by_status_get_and_up(tmp_path: Path) -> None:
    require_namespaces()
    faultlab = Path(sys.executable).with_name("faultlab")
    command = ["unshare", "-Urm", "sh", "-c", ON_A_FULL_DISK, "-", tmp_path, faultlab, sys.executable]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=200, check=False)
    roomy, *full = " ".join(ended.stdout.split()).split("===")
    assert ["is full" in output for output in (roomy, *full)] == [False, True, True, True], ended
    assert "kube-system" in full[1]
    assert "Traceback" not in ended.stdout
    assert 'File "' not in ended.stdout


def test_asking_for_a_persistent_world_makes_it_one(home: Path, start_world: Start) -> None:
    start_world(home, persist=False)
    with hold(home):
        assert up(home, persist=True).persist is True
    assert status(home) is not None


def test_two_ups_at_once_are_one_world(home: Path, start_world: Start) -> None:
    start_world(home.with_name("probe"))  # skips where namespaces are forbidden
    down(home.with_name("probe"), purge=True)
    infos: list[WorldInfo] = []
    table = default_table("faultlab/faultlab:*")
    threads = [threading.Thread(target=lambda: infos.append(up(home, images=table))) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(infos) == 2
    assert infos[0] == infos[1]


def test_the_labs_image_keeps_editable_projects_and_named_folders_visible(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, editable in (("my shop", True), ("copied", False)):
        origin = {"url": (tmp_path / name).as_uri(), "dir_info": {"editable": editable}}
        (tmp_path / f"{name}.dist-info").mkdir()
        (tmp_path / f"{name}.dist-info" / "direct_url.json").write_text(json.dumps(origin))
    monkeypatch.syspath_prepend(tmp_path)
    (image,) = default_table("lab:*", keep_visible=[tmp_path / "manual"]).images
    inside = {Path(path).name for path in image.keep_visible if Path(path).parent == tmp_path}
    assert inside == {"my shop", "manual"}


def test_containers_see_only_their_image_in_the_users_home(
    start_world: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:  # Containers never see /tmp.
        user = Path(folder, "user")
        world = Path(folder, "world")
        for name in (".ssh/key", ".local/share/keyring", ".local/lib/library", "versions/1.2/bin/hello"):
            (user / name).parent.mkdir(parents=True)
            (user / name).write_text("#!/bin/sh\necho hello\n")
            (user / name).chmod(0o755)
        (user / "versions/1").symlink_to("1.2")
        (user / ".local/bin").mkdir()
        (user / ".local/bin/hello").symlink_to(user / "versions/1/bin/hello")
        monkeypatch.setenv("HOME", str(user))
        visible = (str(user), str(user / "versions/1"), *list_installation(user / ".local/bin"))
        api = start_world(world, images=ImageTable((Image("mine:*", (f"{user}/.local/bin",), visible),)))
        try:
            script = f"hello; cd {folder}; touch user/new user/.local/lib/new 2>&-; find . -type f | sort"
            container = {"image": "mine", "volumeMounts": [{"name": "v", "mountPath": f"{user}/.ssh/new"}]}
            volumes = [{"name": "v", "emptyDir": {}}]
            text = api.output("look", ["sh", "-c", script], container=container, volumes=volumes)
        finally:
            down(world, purge=True)
        assert text.split() == ["hello", "./user/.local/lib/library", "./user/versions/1.2/bin/hello"]
        assert os.listdir(user / ".ssh") == ["key"]


def test_a_kernel_that_cannot_make_mounts_read_only_is_refused(home: Path) -> None:
    require_namespaces()
    command = [sys.executable, "-c", UP_WITHOUT_MOUNT_SETATTR, home]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
    assert "Linux 5.12" in ended.stdout, ended.stderr
    assert "Traceback" not in ended.stdout
    assert status(home) is None


def test_taken_port_is_named(home: Path, start_world: Start) -> None:
    api = start_world(home)
    port = int(api.info.api_url.rpartition(":")[2])
    with pytest.raises(StartFailed, match=f"port {port}"):
        up(home.with_name("other"), api_port=port)


def test_port_that_a_rival_takes_between_bind_and_listen_is_taken_too(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two worlds that start together can both bind a port. Only the second to listen is refused."""
    listen = socket.socket.listen
    with socket.socket() as rival:
        rival.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        rival.bind(("127.0.0.1", 0))
        address = rival.getsockname()

        def listen_second(listener: socket.socket, backlog: int) -> None:
            if listener.getsockname() == address:
                listen(rival)
            listen(listener, backlog)

        monkeypatch.setattr(socket.socket, "listen", listen_second)
        with pytest.raises(PortTaken, match=f"port {address[1]} .* the pages: Address already in use;"):
            up(home, pages_port=address[1])


def test_bad_object_stops_the_start_with_its_reason(home: Path, start_world: Start) -> None:
    nameless = {"apiVersion": "v1", "kind": "NoSuchKind", "metadata": {"name": "x"}}
    with pytest.raises(StartFailed, match="NoSuchKind"):
        start_world(home, objects=[nameless])
    assert status(home) is None


def test_holding_without_a_world_says_how_to_get_one(tmp_path: Path) -> None:
    with pytest.raises(NotRunning, match="faultlab up"), hold(tmp_path / "nowhere"):
        pass


def test_other_systems_are_referred_to_kind(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    with pytest.raises(NotLinux, match="kind"):
        up(tmp_path / "home")


def test_api_refuses_a_wrong_token_and_serves_the_readme_example(home: Path, start_world: Start) -> None:
    api = start_world(home)
    api._token = "wrong"
    with pytest.raises(urllib.error.HTTPError, match="401"):
        api.call("GET", "/api/v1/pods")

    readme = (ROOT / "embedded" / "README.md").read_text()
    example = readme.partition("```python\n")[2].partition("```")[0]
    done = subprocess.run([sys.executable, "-c", example, home], capture_output=True, text=True, timeout=100)
    assert (done.returncode, done.stdout) == (0, "hello from a pod\n"), done.stderr
    assert status(home) is None


def test_a_start_that_is_interrupted_at_once_makes_no_world(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The supervisor has no lock yet, so the launcher cannot find it to end it."""

    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("faultlab_embedded.world.launcher._read_startup_report", interrupt)
    monkeypatch.setattr("faultlab_embedded.world.launcher.terminate_world", lambda _: None)
    with pytest.raises(KeyboardInterrupt):
        up(tmp_path, persist=False)
    wait_until(lambda: WorldHome(tmp_path).read_supervisor_pid(), "the supervisor has claimed the home")
    assert WorldHome(tmp_path).wait_dead(30)
    assert WorldHome(tmp_path).log.read_text() == ""
    assert not WorldHome(tmp_path).temporary.exists()
