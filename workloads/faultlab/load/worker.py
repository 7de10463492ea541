"""One load process: its clients, draining and the final read."""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from itertools import chain
from typing import TYPE_CHECKING, Literal

import msgspec

from faultlab.contract.load import LoadConfig, LoadPace, LoadWindow
from faultlab.contract.member import PeerAddress
from faultlab.contract.responses import ResponseSample
from faultlab.history.events import Event
from faultlab.history.reading import read_events
from faultlab.load.client import LoadClient, OperationResult
from faultlab.load.drivers import DRIVERS
from faultlab.load.drivers.addresses import follow_pod_changes, list_present, list_remaining
from faultlab.load.drivers.contract import Connect, Driver, KeyRouter
from faultlab.load.drivers.fixed_map import FixedSlotMap
from faultlab.load.final_read import FinalRead, TaskRunner, run_sequentially
from faultlab.load.login import read_login
from faultlab.load.mixture import WorkloadMix
from faultlab.load.protocol_check import ProtocolCheck
from faultlab.load.recorder import HistoryRecorder, history_path
from faultlab.load.schedule import ArrivalSchedule
from faultlab.load.worker_settings import Share, Traffic, WorkerSettings
from faultlab.load.workloads.contract import Invocation

if TYPE_CHECKING:  # It needs gevent, which the simulation does without.
    from faultlab.load.limit.meter import LimitMeter

MAX_SLEEP_S = 0.25
"""How often a waiting client checks whether the schedule has changed."""
SETTLED_AFTER_NS = 1_000_000_000
"""The time excluded from measurement after a change of rate or users, while queues settle."""

WorkerPhase = Literal["starting", "running", "finishing", "finished", "failed"]


class BaseWorker(ABC):
    """The state shared by the users of one process. `sleep` is the event loop's (gevent's in production)."""

    def __init__(
        self,
        config: LoadConfig,
        recorder: HistoryRecorder,
        *,
        workers: int,
        sleep: Callable[[float], None],
        clock: Callable[[], int],
    ) -> None:
        self._config = config
        self._clock = clock
        self._sleep = sleep
        self.recorder = recorder
        self.phase: WorkerPhase = "starting"
        self.problem = ""
        """Why the phase is `failed`."""
        self._schedule = ArrivalSchedule(config.arrival, workers=workers)
        self._share: Share | None = None
        self._rate_resets = 0
        self._changed_ns: int | None = None
        """When the users or the rate last changed."""
        self.load_start_ns: int | None = None
        """The master's time zero on this process's clock, if the master is in another pod."""
        self.responses: list[ResponseSample] = []
        """Samples of a service's error responses. Empty until the worker has drained."""
        self.setup_ended_ns: int | None = None
        """When the first users had all begun their tasks. Only a load on a service sets it."""
        self.meter: LimitMeter | None = None
        """Set by the coordinator if the load searches for the highest rate."""
        self.is_set_up = True
        """Whether the store is ready for the users. Only a user's own client has a setup."""
        self.read_history: Callable[[], Iterator[Event]] = self._read_local_histories
        """Returns the operations of all workers, for the final read."""
        self.drained = False
        """Whether no operation of this process is open, and none will begin except the final read."""
        self.unread = 0
        """The number of keys that the final read could not read in time; known once the phase is `finished`.
        """

    @abstractmethod
    def drain(self) -> None:
        """Ends the load and waits for open operations. Repeatable."""

    @abstractmethod
    def finish(self) -> None:
        """Closes the history. Repeatable."""

    @property
    def missed(self) -> int:
        """The number of scheduled operations that were given up without being started."""
        if self.phase == "running":
            self._schedule.give_up_overdue(self._clock())
        return self._schedule.missed

    @property
    def client_pid(self) -> int | None:
        """The process that runs a user's own client for this worker, if there is one."""
        return None

    @property
    def next_key(self) -> int:
        """The number that the `sequential` distribution takes next; 0 before its first write."""
        return 0

    def follow(self, settings: WorkerSettings) -> None:
        """Applies the share and the rate of the settings, as far as they are new."""
        if settings.share is not None and settings.share != self._share:
            self._take_share(settings.share)
        if settings.rate_resets != self._rate_resets:
            self._rate_resets = settings.rate_resets
            self.reset_rate(settings.rate)
        elif settings.rate is not None:
            self.adjust_rate(settings.rate)

    def pause_schedule(self) -> None:
        """Lets nothing be due, and so nothing be missed, until a user runs again."""
        self._schedule.pause()

    def reset_rate(self, rate: float | None) -> None:
        """Sets the total rate of all workers, in operations per second; None for a closed loop."""
        now_ns = self._clock()
        generation = self._schedule.generation
        self._schedule.reset_rate(rate, now_ns)
        if self._schedule.generation != generation:
            self._changed_ns = now_ns

    def adjust_rate(self, rate: float) -> None:
        """Changes the rate for the load's shape, without restarting the schedule or the measurement."""
        self._schedule.adjust_rate(rate, self._clock())

    def longest_wait_ms(self) -> float:
        """Returns how long the oldest open request has waited; 0 for a store, whose operations time out."""
        return 0.0

    def oldest_request_ms(self) -> float:
        """Like `longest_wait_ms`, but includes requests that are within their endpoint's longer timeout."""
        return 0.0

    def find_pending_ns(self) -> int | None:
        """Returns `Excerpt.pending_ns`; None if this worker records each operation when it begins."""
        return None

    def saw_long_fork(self) -> bool:
        """Returns whether this process has had two reads of which each shows an append the other lacks."""
        return False

    def leaders(self) -> dict[str, str | None] | None:
        """Returns the leader that the user's client names at each member; None if it names none."""
        return None

    def window(self) -> LoadWindow:
        """Returns the statistics of this process's last second."""
        return self.recorder.window()

    def pace(self) -> LoadPace | None:
        """Returns the current throughput and latency; None until they have settled."""
        return None if self._changed_ns is None else self.recorder.pace(self._changed_ns + SETTLED_AFTER_NS)

    def give_up(self, problem: str) -> None:
        """Sets the phase to `failed` and stores the problem, unless the load is ending or has failed."""
        if self.phase in ("starting", "running"):
            self.phase = "failed"
            self.problem = problem

    def _take_share(self, share: Share) -> None:
        """Notes this worker's new place among the live ones. The schedule follows with its next rate."""
        self._share = share
        self._schedule.workers = share.workers

    def _read_local_histories(self) -> Iterator[Event]:
        """Yields the events of all workers of this pod, one worker after another."""
        config = self._config
        paths = (history_path(config.data_dir, worker) for worker in range(config.workers))
        return chain.from_iterable(read_events(path) for path in paths if path.exists())

    def _wait_for_arrival(self) -> int | None:
        """Waits for the next arrival and returns its scheduled time; a rate change reschedules it.

        Returns None at once in a closed loop.
        """
        generation = self._schedule.generation
        intended_ns = self._schedule.take(self._clock())
        if self.meter:
            self.meter.note_free(intended_ns)
        while intended_ns is not None:
            left_s = max(intended_ns - self._clock(), 0) / 1e9
            self._sleep(min(left_s, MAX_SLEEP_S))
            if generation != self._schedule.generation and intended_ns > self._clock():
                generation = self._schedule.generation
                intended_ns = self._schedule.take(self._clock())
            elif left_s <= MAX_SLEEP_S:
                break
        if self.meter:
            self.meter.note_start()
        return intended_ns


class StoreWorker(BaseWorker):
    """A process whose clients read and write the keys of a store."""

    def __init__(
        self,
        config: LoadConfig,
        *,
        number: int,
        workers: int,
        start_ns: int,
        sleep: Callable[[float], None],
        clock: Callable[[], int] = time.monotonic_ns,
        connect: Connect | None = None,
        together: TaskRunner = run_sequentially,
        driver: Driver | None = None,
    ) -> None:
        """Creates the worker. Raises OSError if the login cannot be read.

        `clock` measures the time of `sleep`, in nanoseconds. `connect` overrides the driver's connector,
        `together` runs the readers of the final read, and `driver` is for a driver that is not in the table.
        """
        path = history_path(config.data_dir, number) if config.record else None
        recorder = HistoryRecorder(path, worker=number, start_ns=start_ns, clock=clock)
        super().__init__(config, recorder, workers=workers, sleep=sleep, clock=clock)
        self._driver = driver or DRIVERS[config.speaks]
        self._login = read_login(config)
        self._given_connect = connect
        self._connect = self._build_connect()
        self._first_members = config.members
        self._outdated_clients: set[LoadClient] = set()
        """The clients that have yet to learn of a change of the members."""
        self._together = together
        self._timeout_s = config.operation_timeout_ms / 1000
        self._number = number
        self._first_share = Share(number, workers)
        self.start_ns = start_ns
        self._mixture = WorkloadMix(
            config.mix,
            config.keys,
            seed=config.seed,
            worker=number,
            workers=workers,
            prefix=config.key_prefix,
            transactions=config.transactions,
        )
        self._traffic: Traffic | None = None
        self._clients: list[LoadClient] = []
        """The active clients; a client's index determines its home member."""
        self._finishing = False

    def create_next_client(self) -> LoadClient:
        """Creates and registers a client for the next user; the first moves the load from `starting` to
        `running`. Home members are assigned round-robin, across workers too.
        """
        client = self._create_client(
            self._get_home_member(len(self._clients)),
            roam=self._config.roam,
            fixed_map=self._config.fixed_map,
        )
        self._clients.append(client)
        self.phase = "running" if self.phase == "starting" else self.phase
        self._changed_ns = self._clock()
        return client

    @property
    def next_key(self) -> int:
        """The number that the `sequential` distribution takes next; 0 before its first write."""
        return self._mixture.next_key

    def saw_long_fork(self) -> bool:
        """Returns whether two reads of this process's list transactions have shown a long fork."""
        return self._mixture.saw_long_fork

    def follow(self, settings: WorkerSettings) -> None:
        """Applies the settings, with a new mix and keys."""
        super().follow(settings)
        if settings.traffic is not None and settings.traffic != self._traffic:
            self.change_traffic(settings.traffic)

    def change_traffic(self, traffic: Traffic) -> None:
        """Draws operations by this mix and these keys from now on."""
        self._traffic = traffic
        self._mixture.change(traffic)

    def retire(self, client: LoadClient) -> None:
        """Removes the client of a stopped user.

        The last client takes over its home, so that members keep their shares.
        """
        client.close()
        self._outdated_clients.discard(client)
        index = self._clients.index(client)
        last = self._clients.pop()
        if last is not client:
            self._clients[index] = last
            last.set_home(self._get_home_member(index))
        self._changed_ns = self._clock()

    def run_one(self, client: LoadClient) -> tuple[Invocation, OperationResult] | None:
        """Waits for the next arrival, and returns the operation that it performed with its result; None once
        the run is ending.
        """
        intended_ns = self._wait_for_arrival()
        if self.phase not in ("starting", "running"):
            return None
        if self._config.follows_members:
            self._follow_members()
            self._update_client(client)
        operation = self._mixture.draw((self._clock() - (self.load_start_ns or self.start_ns)) / 1e9)
        return operation, client.perform(operation, intended_ns)

    def drain(self) -> None:
        """Ends the load, waits for open operations for as long as one may take, and flushes the history.

        Does nothing if the load is already ending or has failed.
        """
        if self.phase in ("finishing", "finished", "failed"):
            return
        self.phase = "finishing"
        give_up_ns = self._clock() + int((self._config.longest_operation_s + 1) * 1e9)
        while self.recorder.open and self._clock() < give_up_ns:
            self._sleep(0.01)
        self.recorder.flush()
        self.drained = True

    def finish(self) -> None:
        """Reads every key if this is worker 0, and closes the history.

        To be called once every worker has drained, or a write still open would not be read again.
        """
        if not self.drained or self._finishing:
            return
        self._finishing = True
        if self._config.follows_members:
            self._follow_members()
        if self._number == 0 and self._config.record:
            self._run_final_read()
        self.recorder.close()
        self.phase = "finished"

    def _take_share(self, share: Share) -> None:
        """Takes a new place among the workers, which changes the clients' homes and the sequential keys."""
        super()._take_share(share)
        self._mixture.take_share(share)
        for index, client in enumerate(self._clients):
            client.set_home(self._get_home_member(index))

    def _build_connect(self) -> Connect:
        """Returns the function that connects to one of the current members."""
        connect = self._given_connect or self._driver.connect(self._config, self._login)
        is_standing = not (self._config.record or self._config.held_back)
        check = ProtocolCheck(connect, self.give_up, self._clock, allows_silence=is_standing)
        return follow_pod_changes(check.connect)

    def _follow_members(self) -> None:
        """Makes the members that have a pod the load's members, unless none has one."""
        members = list_present(self._first_members)
        if members and members != self._config.members:
            self._config = msgspec.structs.replace(self._config, members=members)
            self._connect = self._build_connect()
            self._outdated_clients = set(self._clients)

    def _update_client(self, client: LoadClient) -> None:
        """Gives the client its home among the current members, if they changed since its last operation."""
        if client in self._outdated_clients:
            self._outdated_clients.remove(client)
            home = self._get_home_member(self._clients.index(client))
            config = self._config
            client.adopt_members(self._create_client(home, roam=config.roam, fixed_map=config.fixed_map))

    def _get_home_member(self, index: int) -> PeerAddress:
        """Returns the home member of this worker's client `index`. Clients of all workers take turns."""
        members = self._config.members
        share = self._share or self._first_share
        return members[(index * share.workers + share.rank) % len(members)]

    def _create_client(
        self, member: PeerAddress, *, roam: bool = False, fixed_map: bool = False, timeout_s: float = 0.0
    ) -> LoadClient:
        """Returns a client whose home is `member`, with the driver's retries, sessions and routing."""
        config = self._config
        driver = self._driver
        may_retry = config.retries and not fixed_map and (driver.sessions or driver.transient_errors)
        guide = driver.guide(config, self._connect) if driver.guide else None
        route = guide.owner if isinstance(guide, KeyRouter) else None
        return LoadClient(
            member,
            self.recorder,
            self._mixture,
            timeout_s=timeout_s or self._timeout_s,
            members=config.members,
            retry_limit_s=config.retry_limit_ms / 1000 if may_retry else 0.0,
            sessions=config.sessions and driver.sessions,
            transient_errors=driver.transient_errors,
            guide=guide,
            roam=roam,
            route=FixedSlotMap(config, self._connect).owner if fixed_map else route,
            sleep=self._sleep,
            connect=self._connect,
            clock=self._clock,
        )

    def _run_final_read(self) -> None:
        """Reads the load's keys linearizably after the quiet period, and sets `unread` from the result."""
        transactions = self._config.transactions
        if self._config.reads != "linearizable" or (transactions and transactions.read_everywhere):
            # The final read must show the store's state, not one member's possibly stale copy.
            transactions = transactions and msgspec.structs.replace(transactions, read_everywhere=False)
            config = msgspec.structs.replace(self._config, reads="linearizable", transactions=transactions)
            self._connect = follow_pod_changes(self._driver.connect(config, self._login))
        mixture = self._mixture
        config = self._config
        reads = [] if mixture.has_unbounded_keys else mixture.list_final_reads()
        # A master has drawn no operations, so only the history tells it how far the others have come.
        if mixture.has_unbounded_keys or config.worker_pods is not None:
            known = {read.key for read in reads}
            reads += [
                read for read in mixture.list_final_reads_for(self.read_history()) if read.key not in known
            ]
        if config.quiet_ms:
            self._sleep(config.quiet_ms / 1000)
        final_read = FinalRead(
            reads,
            lambda: [self._create_client(member) for member in list_remaining(config.members)],
            every_member=config.read_every_member,
            sleep=self._sleep,
            clock=self._clock,
        )
        final_read.run(self._together)
        self.unread = final_read.unread
