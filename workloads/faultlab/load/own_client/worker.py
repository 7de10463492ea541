"""A load process whose users call the user's own client."""

import logging
import socket
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from faultlab.contract.load import LoadConfig
from faultlab.contract.locustfile.left_behind import append_misses
from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import (
    ASSERTION,
    CLIENT_PROBLEM,
    CLIENT_WORKLOADS,
    FINAL_READS,
    MISS,
    ClientProblem,
    FailedAssertion,
    FinalReads,
)
from faultlab.history.events import Event
from faultlab.history.operations import NEMESIS, stream_operations
from faultlab.load.client import LoadClient
from faultlab.load.drivers import addresses
from faultlab.load.drivers.contract import Driver, Gone
from faultlab.load.final_read import TaskRunner
from faultlab.load.mixture import WorkloadMix
from faultlab.load.own_client.final_reads import TIME_SLICES, TRACKERS, FinalReadRounds
from faultlab.load.own_client.leaders import LeaderViews
from faultlab.load.own_client.preparation import PACKAGES
from faultlab.load.own_client.process import ClientCode, ClientConnection, ClientProcess
from faultlab.load.own_client.results import ClientContractError
from faultlab.load.own_client.trial import ClientTrial
from faultlab.load.own_client.workloads import derive_first_value, get_workload_factory
from faultlab.load.service.own_file import locate_working_copy
from faultlab.load.worker import StoreWorker
from faultlab.load.worker_settings import WorkerSettings

log = logging.getLogger("faultlab.load")

WAIT_S: Final = 0.05
MAX_CLIENT_PROBLEMS: Final = 20
"""The most problems with the client that are recorded. The load gives up after as many restarts."""
MAX_FAILED_ASSERTIONS: Final = 1000
"""The number of failed assertions that one process records. Later ones are only unknown operations."""
PORT_TIMEOUT_S: Final = 2.0


class OwnClientWorker(StoreWorker):
    """A worker for a user's own client.

    Its phase is `starting` until worker 0 has set up the store and tried the client.
    """

    def __init__(
        self,
        config: LoadConfig,
        *,
        number: int,
        workers: int,
        start_ns: int,
        sleep: Callable[[float], None],
        together: TaskRunner,
        clock: Callable[[], int] = time.monotonic_ns,
    ) -> None:
        assert config.client is not None
        self._own_client = config.client
        code = self._own_client.code
        source = locate_working_copy(self._own_client.code, Path(config.data_dir))
        path = [*code.env.get("PYTHONPATH", "").split(":"), *PACKAGES]
        client_code = ClientCode(
            source.file, source.root, self._own_client.workload, path, code.env, code.left_behind or ""
        )
        self._process = self._serving = ClientProcess(client_code, config.members, self._record_problem)
        self._reader = ClientProcess(client_code, config.members, self._record_problem)
        """The process for the final reads.

        It has none of the caches that the client may have filled during the load.
        """
        driver = Driver((), lambda _config, _login: self._open)
        super().__init__(
            config,
            number=number,
            workers=workers,
            start_ns=start_ns,
            sleep=sleep,
            clock=clock,
            together=together,
            driver=driver,
        )
        self.is_set_up = False
        self._marker = Path(config.data_dir) / f"set-up-{start_ns}"
        """The file that tells the processes of this pod that the setup is done."""
        self._leaders: LeaderViews | None = None
        self._watched: set[PeerAddress] = set()
        self._problems: set[ClientProblem] = set()
        self._restarts = 0
        self._failed_assertions = 0
        self._process.on_assertion = self._reader.on_assertion = self._record_assertion
        threading.Thread(target=self._set_up, daemon=True).start()

    @property
    def client_pid(self) -> int | None:
        """The process that runs the user's client for the load."""
        return self._process.pid

    def leaders(self) -> dict[str, str | None] | None:
        """Returns the leader that each member last named, or None if this worker does not watch leaders."""
        return None if self._leaders is None else self._leaders.get_views()

    def create_next_client(self) -> LoadClient:
        """Returns a new client, after waiting for the setup."""
        while not self.is_set_up and self.phase == "starting":
            self._sleep(WAIT_S)
        return super().create_next_client()

    def follow(self, settings: WorkerSettings) -> None:
        """Applies the settings, notes whether the master's setup is done, and follows changed members."""
        super().follow(settings)
        if settings.is_set_up and not self.is_set_up:
            self._marker.touch()
        if self._config.follows_members:
            self._follow_members()

    def finish(self) -> None:
        """Finishes the load, and then stops the client's processes."""
        if self._number and self._config.worker_pods and self.drained:  # The master's client ran no load.
            self._process.refresh_misses()
            self._record_misses()
        super().finish()
        if self.phase == "finished":
            self._process.stop()
            self._reader.stop()

    def _open(self, member: PeerAddress, timeout_s: float) -> ClientConnection:
        """Opens a client for the member, in the process that serves the load or, later, the final reads."""
        return self._serving.connect(member, timeout_s)

    def _set_up(self) -> None:
        """Starts the client's process.

        Worker 0 then runs the trial, while the other workers wait for it. Gives the load up if the client
        does not work.
        """
        config = self._config
        own_client = self._own_client
        try:
            self._process.start()
            self._mixture = self._build_workload_mix()
            self._mixture.take_share(self._share or self._first_share)
            if self._number == 0:
                limit_s = own_client.setup_timeout_ms / 1000
                trial = ClientTrial(self._process, config.members, timeout_s=self._timeout_s, limit_s=limit_s)
                trial.run(own_client.workload)
                self._watch_leaders()
                self._marker.touch()
        except ClientContractError as mistake:
            self.give_up(append_misses(f"the client does not work: {mistake}", self._process.misses))
        except OSError as error:
            self.give_up(f"the client could not be started: {error}")
        while self.phase == "starting" and not self._marker.exists():
            self._sleep(WAIT_S)
        self.is_set_up = True

    def _build_workload_mix(self) -> WorkloadMix:
        """Builds the mix of operations.

        If the client lacks `cas`, the default mix writes instead, and a configured mix with `cas` raises
        `ClientContractError`.
        """
        config = self._config
        own_client = self._own_client
        weights = dict(own_client.weights or CLIENT_WORKLOADS[own_client.workload].weights)
        if weights.get("cas") and "cas" not in self._process.methods:
            if own_client.weights:
                raise ClientContractError(
                    "the mix has cas, but Client has no method cas: write def cas(self, key, old, new)"
                )
            weights["write"] += weights.pop("cas")
        first = derive_first_value(config.key_prefix) if own_client.workload in ("set", "queue") else 0
        return WorkloadMix(
            weights,
            config.keys,
            seed=config.seed,
            worker=self._number,
            prefix=config.key_prefix,
            sole=get_workload_factory(own_client.workload, first),
            numbers_from=first,
        )

    def _watch_leaders(self) -> None:
        """Starts a thread for each member that asks it for the leader, if the client has `leader`."""
        if "leader" not in self._process.methods:
            return
        self._leaders = LeaderViews(self._first_members, self._process.connect, self._timeout_s, _is_down)
        self._watch_new_members()

    def _follow_members(self) -> None:
        """Brings the members up to date, and asks those that have joined for the leader too."""
        super()._follow_members()
        self._watch_new_members()

    def _watch_new_members(self) -> None:
        """Starts a thread that asks for the leader at each member that has none, if leaders are watched."""
        for member in self._config.members:
            if self._leaders is None or member in self._watched:
                continue
            self._watched.add(member)
            arguments = (member, self._wants_leaders, self._sleep)
            threading.Thread(target=self._leaders.watch, args=arguments, daemon=True).start()

    def _wants_leaders(self) -> bool:
        """Returns whether to keep polling for leaders.

        Not while a queue is drained: another consumer could hold messages.
        """
        is_draining_a_queue = self._own_client.workload == "queue" and self.drained
        return self.phase not in ("finished", "failed") and not is_draining_a_queue

    def _record_problem(self, problem: ClientProblem) -> None:
        """Logs a new problem of the client and adds it to the history. Gives up after too many restarts."""
        if problem not in self._problems and len(self._problems) < MAX_CLIENT_PROBLEMS:
            self._problems.add(problem)
            log.warning("%s of the client: %s", problem.what, problem.message)
            self._record_event(CLIENT_PROBLEM, problem)
        self._restarts += problem.what == "restart"
        if self._restarts >= MAX_CLIENT_PROBLEMS:
            self.give_up(f"the client's process was restarted {self._restarts} times: {problem.message}")

    def _record_assertion(self, assertion: FailedAssertion) -> None:
        """Adds a client's failed assertion to the history, after the trial and up to a limit."""
        # During the trial the store may still be starting, so the trial retries as after any other error.
        if not self.is_set_up or self.phase == "finished":
            return
        self._failed_assertions += 1
        if self._failed_assertions <= MAX_FAILED_ASSERTIONS:
            is_last = self._failed_assertions == MAX_FAILED_ASSERTIONS
            self._record_event(ASSERTION, msgspec.structs.replace(assertion, is_last_recorded=is_last))

    def _record_event(self, f: str, facts: Any) -> None:
        """Adds an event about the load itself to the history, as an `info` of the nemesis process."""
        now_ns = self._clock() - self.start_ns
        self.recorder.note(Event(NEMESIS, "info", f, None, msgspec.to_builtins(facts), now_ns))

    def _run_final_read(self) -> None:
        """Reads at all members until they show every acknowledged write or the time is over.

        Records when the reads ran, and which silent members are down.
        """
        if not self.is_set_up:
            return
        config = self._config
        own_client = self._own_client
        audit = TRACKERS[own_client.workload](stream_operations(self.read_history()))
        self._switch_to_reader()
        self._sleep(config.quiet_ms / 1000)
        limit_s = own_client.final_read_timeout_ms / 1000
        timeout_s = max(self._timeout_s, limit_s / TIME_SLICES)
        members = {addresses.get_pod_name(member): member for member in config.members}
        clients = {name: self._create_client(member, timeout_s=timeout_s) for name, member in members.items()}
        rounds = FinalReadRounds(audit, clients, limit_s, sleep=self._sleep, clock=self._clock)
        rounds.run(self._together)
        for client in clients.values():
            client.close()
        self._record_misses()
        down: list[str] = []
        self._together([partial(_note_if_down, members[name], down) for name in rounds.silent])
        began_ns = rounds.began_ns - self.start_ns
        last_part_ns = rounds.last_part_ns - self.start_ns
        self._record_event(FINAL_READS, FinalReads(began_ns, last_part_ns, tuple(sorted(down))))

    def _record_misses(self) -> None:
        """Adds the files that the client asked for in vain to the history."""
        for miss in dict.fromkeys((*self._process.misses, *self._reader.misses)):
            self._record_event(MISS, miss)

    def _switch_to_reader(self) -> None:
        """Starts a fresh client process for the final reads.

        Stops the old process unless it still watches leaders.
        """
        self._process.refresh_misses()
        if self._leaders is None or not self._wants_leaders():
            # A call that the load has given up may still hold something of the store's, such as messages.
            self._process.stop()
        try:
            self._reader.start()
        except (ClientContractError, OSError) as error:
            self._record_problem(ClientProblem("mistake", f"it could not be started again: {error}"))
        self._serving = self._reader


def _note_if_down(member: PeerAddress, down: list[str]) -> None:
    """Adds the member's pod to `down` if its port is closed.

    A member that is up may refuse reads by design, as a secondary does. One that is down may have data.
    """
    if _is_down(member):
        down.append(addresses.get_pod_name(member))


def _is_down(member: PeerAddress) -> bool:
    """Returns whether a TCP connection to the member's client port fails."""
    try:
        socket.create_connection(
            (addresses.resolve_host(member.host), member.client_port), PORT_TIMEOUT_S
        ).close()
    except OSError, Gone:
        return True
    return False
