"""The lab in the embedded world: one home, whose processes are this machine's."""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from faultlab_cli.cluster.kube import Kube, connect
from faultlab_embedded import world

from tests.e2e.lab import EFFECTS, Lab, plain_environment
from tests.support.platforms import require_namespaces
from tests.support.polling import wait_until

LIST_TABLES = """
import ctypes, os, sys
from pyroute2.nftables.main import NFTables
CLONE_NEWNET = 0x40000000
libc = ctypes.CDLL(None, use_errno=True)
for descriptor in sys.argv[1:]:
    if libc.setns(int(descriptor), CLONE_NEWNET):
        sys.exit(f"setns: {os.strerror(ctypes.get_errno())}")
    with NFTables(nfgen_family=0) as nft:
        for table in nft.get_tables():
            print(os.readlink(f"/proc/self/fd/{descriptor}"), table.get_attr("NFTA_TABLE_NAME"))
"""
"""Given descriptors of network namespaces, prints `NETNS TABLE` for each of their tables."""
LIST_CUTS = """
from faultlab_chaos.agent.namespaces import NetworkNamespace
from faultlab_chaos.injectors.partition.tables import Partitions
from faultlab_chaos.injectors.partition.workers import PodWorkers
for cut in PodWorkers().run(NetworkNamespace("/proc/self/ns/net"), Partitions.read):
    if cut.remaining_ms:
        print(cut.table)
"""


class EmbeddedLab(Lab):
    """One home of an embedded world."""

    def __init__(self, home: Path, **settings: str) -> None:
        """`settings`: further variables of every command's environment."""
        require_namespaces()
        environment = plain_environment() | {"FAULTLAB_HOME": str(home)} | settings
        environment.pop("KUBECONFIG", None)
        super().__init__(environment)
        self.home = home
        self._clients: dict[int, Kube] = {}

    def cluster_options(self) -> list[str]:
        return []

    def info(self) -> world.WorldInfo:
        found = world.status(self.home)
        assert found is not None, "the world does not run"
        return found

    def kube(self) -> Kube:
        info = self.info()
        if info.pid not in self._clients:  # A world that was started again has another address.
            self._clients[info.pid] = connect(Path(info.kubeconfig), None)
        return self._clients[info.pid]

    def kill_operator(self) -> None:
        os.kill(self.pid_of("faultlab-operator"), signal.SIGKILL)

    @contextmanager
    def operator_away(self) -> Iterator[None]:
        """Keeps the operator down.

        The block must take less than ten seconds, the shortest restart back-off.
        """
        first = self.pid_of("faultlab-operator")
        os.kill(first, signal.SIGKILL)
        # After a first crash the node restarts the operator at once. Stop that process before it does
        # anything.
        second = _within(1.0, lambda: self._another("faultlab-operator", first))
        if second is not None:
            os.kill(second, signal.SIGSTOP)
        try:
            yield
        finally:
            if second is not None:
                os.kill(second, signal.SIGCONT)
            # A fifth death within ten minutes, by other tests too, waits for longer than a minute.
            wait_until(lambda: self._another("faultlab-operator", first), "it is back", 200)

    def kill_load_pod(self, pod: str, namespace: str) -> None:
        del namespace  # The tests of one world give their loads different names.
        for pid in self.descendants():
            with suppress(FileNotFoundError, ProcessLookupError):
                if (
                    _runs(pid, "faultlab-load")
                    and f"POD_NAME={pod}\0" in Path(f"/proc/{pid}/environ").read_text()
                ):
                    os.kill(pid, signal.SIGKILL)

    def kill_agent(self, pod: str, namespace: str) -> None:
        del pod, namespace  # There is one node.
        os.kill(self.pid_of("faultlab-agent"), signal.SIGKILL)

    @contextmanager
    def agent_frozen(self, pod: str, namespace: str) -> Iterator[None]:
        del pod, namespace
        agent = self.pid_of("faultlab-agent")
        os.kill(agent, signal.SIGSTOP)
        try:
            yield
        finally:
            if alive([agent]):
                os.kill(agent, signal.SIGCONT)

    def in_volume(self, pod: str, namespace: str, script: str) -> None:
        claim = self.object("persistentvolumeclaim", f"data-{pod}", namespace)
        assert claim is not None
        folder = self.home / "claims" / claim["metadata"]["uid"]
        subprocess.run([sys.executable, "-c", script], cwd=folder, timeout=20, check=True)

    @contextmanager
    def api_server_frozen(self) -> Iterator[None]:
        """Freezes the API server, which is the world's PID 1, for the duration of the block."""
        first = re.compile(r"^NSpid:.*\d\t1$", re.MULTILINE)
        pid = next(pid for pid in self.descendants() if first.search(Path(f"/proc/{pid}/status").read_text()))
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    def kill(self) -> None:
        """Kills the world with all its processes."""
        processes = self.descendants()
        os.kill(processes[0], signal.SIGKILL)
        wait_until(lambda: not alive(processes), "the world is gone", 5)

    def crash_node(self, node: str) -> None:
        del node  # The world is its only node.
        self.kill()
        started = self.faultlab("up")
        assert started.returncode == 0, started.stderr

    def effects(self, pod: dict[str, Any]) -> set[str]:
        processes = [f"/proc/{pid}" for pid in self.descendants()]
        command = ["sh", "-c", EFFECTS, "sh", pod["status"]["podIP"], *processes]
        process, *found = subprocess.check_output(command, text=True, timeout=20).split()
        cut = "faultlab-" in self._run_in_network_of(int(Path(process).name), LIST_CUTS)
        return {*filter(str.isalpha, found), *(["cut"] if cut else [])}

    def tables(self) -> list[str]:
        supervisor = self.info().pid
        held = hold_network_namespaces(self.descendants())
        try:
            outer = network_namespaces([supervisor])
            of_pods = [descriptor for name, descriptor in held.items() if name not in outer]
            listed = self._run_with_the_worlds_rights([], LIST_TABLES, of_pods)
        finally:
            for descriptor in held.values():
                os.close(descriptor)
        assert listed.returncode == 0, listed.stderr
        return [line for line in listed.stdout.splitlines() if " faultlab-" in line]

    def _run_in_network_of(self, pid: int, script: str) -> str:
        """Returns what the script prints; nothing if the process has ended."""
        ended = self._run_with_the_worlds_rights(["-t", str(pid), "-n"], script, [])
        assert ended.returncode == 0 or not alive([pid]), ended.stderr
        return ended.stdout

    def _run_with_the_worlds_rights(
        self, enter: list[str], script: str, descriptors: list[int]
    ) -> subprocess.CompletedProcess[str]:
        """`enter` are options of nsenter. The script inherits `descriptors`, and gets them as arguments."""
        # The world's user namespace owns every pod's network. A container with runAsUser is in a nested
        # one, from which that network cannot be entered.
        owner = f"/proc/{self.info().pid}/ns/user"
        if not os.path.samefile(owner, "/proc/self/ns/user"):
            enter = [*enter, f"--user={owner}", "--preserve-credentials"]
        python = [sys.executable, "-c", script, *map(str, descriptors)]
        return subprocess.run(
            ["nsenter", *enter, *python] if enter else python,
            pass_fds=descriptors,
            capture_output=True,
            text=True,
            timeout=20,
            check=False,
        )

    def processes(self) -> list[int]:
        """Every process of this world that this machine shows, by its home in the environment."""
        marker = f"FAULTLAB_HOME={self.home}".encode()
        found = []
        for entry in Path("/proc").iterdir():
            if not entry.name.isdigit() or int(entry.name) == os.getpid():
                continue
            try:
                if (
                    marker in (entry / "environ").read_bytes()
                    or str(self.home).encode() in (entry / "cmdline").read_bytes()
                ):
                    found.append(int(entry.name))
            except OSError:
                continue
        return found

    def descendants(self) -> list[int]:
        """The world's supervisor and everything below it."""
        children: dict[int, list[int]] = {}
        for entry in Path("/proc").iterdir():
            if entry.name.isdigit():
                try:
                    parent = int((entry / "stat").read_text().rpartition(")")[2].split()[1])
                except OSError:
                    continue
                children.setdefault(parent, []).append(int(entry.name))
        pending, found = [self.info().pid], []
        while pending:
            pid = pending.pop()
            found.append(pid)
            pending += children.get(pid, [])
        return found

    def pid_of(self, program: str) -> int:
        """Returns the only process of this world whose command line contains `program`."""
        return next(pid for pid in reversed(self.descendants()) if _runs(pid, program))

    def _another(self, program: str, than: int) -> int | None:
        return next((pid for pid in self.descendants() if pid != than and _runs(pid, program)), None)


def _within(seconds: float, probe: Callable[[], int | None]) -> int | None:
    deadline = time.monotonic() + seconds
    while (found := probe()) is None and time.monotonic() < deadline:
        time.sleep(0.01)
    return found


def _runs(pid: int, program: str) -> bool:
    try:
        return program.encode() in Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return False


def alive(pids: list[int]) -> list[int]:
    """Returns the PIDs among `pids` whose processes still run."""
    return [pid for pid in pids if Path(f"/proc/{pid}").exists() and not _is_zombie(pid)]


def _is_zombie(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except OSError:
        return True


def network_namespaces(pids: list[int] | None = None) -> set[str]:
    """The network namespaces that these processes (default: all of the machine) are in, but our own."""
    candidates = pids or [int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit()]
    found = set()
    for pid in candidates:
        try:
            found.add(os.readlink(f"/proc/{pid}/ns/net"))
        except OSError:
            continue
    return found - {os.readlink("/proc/self/ns/net")}


def hold_network_namespaces(pids: list[int]) -> dict[str, int]:
    """An open descriptor of each network namespace that these processes are in, but our own, by its name."""
    held: dict[str, int] = {}
    for pid in pids:
        try:
            descriptor = os.open(f"/proc/{pid}/ns/net", os.O_RDONLY)
        except OSError:
            continue
        name = os.readlink(f"/proc/self/fd/{descriptor}")
        if name in held or name == os.readlink("/proc/self/ns/net"):
            os.close(descriptor)
        else:
            held[name] = descriptor
    return held
