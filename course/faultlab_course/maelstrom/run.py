"""One run: start the nodes, offer the load under faults, heal, wait, and read for the last time."""

from collections.abc import Callable, Collection, Sequence
from typing import Final

from faultlab.garbage_collector import pause_garbage_collector
from faultlab.history import pair_events
from faultlab.percentiles import percentile
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import SECOND, format_list, format_seconds
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.protocol import INIT
from faultlab_course.maelstrom.record import Lateness, Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, History, Request, Wait
from faultlab_course.maelstrom.router.host import Host
from faultlab_course.maelstrom.router.nemesis import Fault, Nemesis, plan_faults
from faultlab_course.maelstrom.router.network import Network
from faultlab_course.maelstrom.router.services import Services
from faultlab_course.maelstrom.silence import explain_silence
from faultlab_course.maelstrom.workloads import WORKLOADS

INIT_NS: Final = 10 * SECOND
QUIET_NS: Final = 10 * SECOND
"""The time from the last heal to the final reads."""
TIMEOUT_NS: Final = 15 * SECOND
"""How long a node that has stopped answering is asked again, after the last heal."""
MAX_EVENTS: Final = 1_000_000
MAX_REPLY_BYTES: Final = 64 << 20
"""The load ends early when the history has reached either."""
_TICK_NS: Final = 10 * MS


class Run:
    """Drives the nodes through one test. `execute` may be called only once."""

    def __init__(
        self, host: Host, options: Options, report_phase: Callable[[str], None] = lambda _: None
    ) -> None:
        """`report_phase` is called with a few words whenever a phase begins."""
        streams = RandomStreams(options.seed)
        self.network = Network(host, options, streams.network)
        self._host = host
        self._loop = host.loop
        self._options = options
        self._report_phase = report_phase
        self._services = Services(self.network, host.loop, streams.stream("services"))
        self._nemesis = Nemesis(host, self.network, options.seed, self._restart)
        self._workload = WORKLOADS[options.workload](options, streams.clients)
        self._rng = streams.stream("pace")
        self._history = History()
        self._clients: list[Client] = []
        for number in range(options.clients):
            self._add_client(options.nodes[number % len(options.nodes)])
        self._load_clients = list(self._clients)
        for node in options.nodes[options.clients :]:
            self._add_client(node)  # Only for the final read, which no node may escape.
        self._admins = {
            node: Client(number, node, self.network, host.loop, INIT_NS, None)
            for number, node in enumerate(options.nodes, start=len(self._clients))
        }
        self._load_ends_ns = self._final_ns = 0
        self._overdue = False
        self._operation_count = 0
        self._late_ns: list[int] = []
        self._remarks: list[str] = []

    @pause_garbage_collector()  # With a long history, its pauses would add to the latencies.
    def execute(self, faults: Sequence[Fault] | None = None) -> Record:
        """Starts the nodes, offers the load under these faults or else the options', runs the final reads,
        and returns the record. A node that breaks the protocol ends the run, and the record says so.
        """
        kinds = self._options.nemesis if faults is None else [fault.kind for fault in faults]
        error = None
        try:
            self._start()
            self._offer_load(plan_faults(self._options) if faults is None else faults)
            self._finish()
        except NodeError as node_error:
            error = node_error
        late = sorted(self._late_ns) or [0]
        return Record(
            self._options,
            pair_events(self._history.events),
            self._history,
            self.network.journal,
            self._nemesis.injections,
            list(dict.fromkeys(kinds)),
            self._final_ns or self._loop.now,
            self._loop.now,
            self._operation_count,
            self.network.traffic,
            sum(self.network.sent_to_peers.values()),
            Lateness(sum(late) // len(late), percentile(late, 99), late[-1]),
            error,
            self._remarks,
            self._host.logs,
            {} if error else {node: self._host.unfinished_line(node) for node in self._options.nodes},
        )

    def _add_client(self, node: str) -> None:
        """Adds a client of the node, with the next number, whose operations go into the history."""
        number = len(self._clients)
        timeout_ns = self._workload.timeout_ns
        self._clients.append(Client(number, node, self.network, self._loop, timeout_ns, self._history))

    def _start(self) -> None:
        """Starts all nodes, and waits until each has answered `init` and the workload's setup requests."""
        for node in self._options.nodes:
            self._host.start(node)
        self._host.advance(self._loop.now)  # Starting took time, which must not count against `init`.
        admins = self._admins.values()
        for admin in admins:
            admin.start(self._init(admin))
        self._wait_for(admins)
        for admin in admins:
            admin.start(self._set_up(admin))
        self._wait_for(admins)

    def _restart(self, node: str) -> None:
        """Starts a killed node again, and holds back its messages until `init` and the setup are done."""

        def reinitialize() -> ClientScript:
            yield from self._init(admin)
            yield from self._set_up(admin)
            self.network.release(node)

        admin = self._admins[node]
        # A node that does not know its name yet cannot answer anybody.
        self.network.hold_back(node)
        self._host.start(node)
        admin.start(reinitialize())

    def _init(self, admin: Client) -> ClientScript:
        """Sends `init` with the node's id and all ids, and requires a successful reply."""
        yield from self._require_success(
            admin, Request(INIT, {"node_id": admin.node, "node_ids": self._options.nodes})
        )

    def _set_up(self, admin: Client) -> ClientScript:
        """Sends the workload's setup requests to one node, and requires that each succeeds."""
        for request in self._workload.setup():
            yield from self._require_success(admin, request)

    def _require_success(self, admin: Client, request: Request) -> ClientScript:
        """Sends a set-up request. Raises NodeError unless it succeeds or a fault interrupted it."""
        node = admin.node
        kind = request.rpc.type
        began_ns = admin.now
        reply = yield request
        if reply.outcome == "ok":
            return
        if any(fault.node == node and fault.end_ns > began_ns for fault in self._nemesis.injections):
            return  # The next fault came before the answer could.
        if reply.answered:
            raise NodeError(node, f"{node} answered {kind} with {reply.error}: it must reply with {kind}_ok")
        assert admin.request
        log = self._host.logs.get(node)
        unfinished = self._host.unfinished_line(node)
        silence = explain_silence(admin.request, admin.now, self.network.journal, log, unfinished)
        raise NodeError(
            node,
            f"{node} did not answer {kind} in {format_seconds(INIT_NS, 0)}",
            advice=silence.advice,
            messages=[admin.request, *silence.messages],
            logged=silence.logged,
        )

    def _offer_load(self, faults: Sequence[Fault]) -> None:
        """Runs the load and the faults until the time limit, then heals all and waits for open requests."""
        options = self._options
        loop = self._loop
        self._report_phase(f"{options.time_limit:g} s of load")
        self._load_ends_ns = loop.now + int(options.time_limit * SECOND)
        self._nemesis.schedule(faults)
        for client in self._load_clients:
            client.on_free = self._on_client_free
        if options.rate:
            self._offer(loop.now)
        self._measure_lateness(loop.now)
        while loop.now < self._load_ends_ns:
            self._host.advance(min(self._load_ends_ns, loop.now + SECOND))
        self._nemesis.heal_all()
        self._wait_for([*self._clients, *self._admins.values()])

    def _offer(self, due_ns: int) -> None:
        """Gives the next operation to a random free client, and schedules the next offer after a random gap.

        If none is free, the operation goes to the first that becomes free. Stops once the load is over or the
        history is full.
        """
        if self._loop.now >= self._load_ends_ns or self._check_history_full():
            return
        free = [client for client in self._load_clients if not client.busy]
        self._overdue = not free
        if free:
            self._begin_operation(client := self._rng.choice(free), self._workload.next_operation(client))
            due_ns += int(min(self._rng.random() * 2 / self._options.rate, 3600) * SECOND)
            self._loop.at(due_ns, self._offer, due_ns)

    def _on_client_free(self, _client: Client) -> None:
        """Offers an overdue operation at once, now that a client is free."""
        if self._overdue:
            self._overdue = False
            self._loop.after(0, self._offer, self._loop.now)

    def _check_history_full(self) -> bool:
        """Returns whether the history has reached a size limit, and if so adds a remark to the run."""
        full = len(self._history.events) >= MAX_EVENTS or self._history.reply_bytes >= MAX_REPLY_BYTES
        if full:
            self._remarks.append(
                f"The history was full at {format_seconds(self._loop.now)}, so the load ended then."
            )
        return full

    def _begin_operation(self, client: Client, script: ClientScript) -> None:
        """Counts an operation, and starts its script on the client."""
        self._operation_count += 1
        client.start(script)

    def _measure_lateness(self, due_ns: int) -> None:
        """Records how late this timer fired, and sets the next timer until the load ends."""
        now = self._loop.now
        self._late_ns.append(now - due_ns)
        if now < self._load_ends_ns:
            self._loop.at(now + _TICK_NS, self._measure_lateness, now + _TICK_NS)

    def _finish(self) -> None:
        """Runs the workload's last operation, a quiet period and the final reads, or, for a workload without
        final reads, retries the nodes that stopped answering. Waits until the clients are done.
        """
        workload = self._workload
        if not workload.has_final_reads:
            self._final_ns = self._loop.now
            silent = {client.node: client for client in self._load_clients if client.unanswered}
            if silent:
                self._report_phase(
                    f"asking {format_list(list(silent))} again, for up to {format_seconds(TIMEOUT_NS, 0)}"
                )
            for client in silent.values():
                client.start(self._retry_until_answered(client))
        else:
            if self._options.rate and (last := workload.last_operation()):
                self._begin_operation(self._clients[0], last)
                self._wait_for(self._clients)
            self._report_phase(f"{format_seconds(QUIET_NS, 0)} of quiet")
            self._host.advance(self._loop.now + QUIET_NS)
            self._report_phase("final reads")
            self._final_ns = self._loop.now
            self._services.sequential.answer_from_oldest()
            for client in self._clients:
                self._begin_operation(client, workload.final_read(client))
        self._wait_for(self._clients)

    def _retry_until_answered(self, client: Client) -> ClientScript:
        """Repeats operations until the node replies, to tell a node that hangs from one that was cut off."""
        while client.unanswered and client.now < self._final_ns + TIMEOUT_NS:
            self._operation_count += 1
            yield from self._workload.next_operation(client)
            yield Wait(_TICK_NS)

    def _wait_for(self, clients: Collection[Client]) -> None:
        """Advances time until the clients' scripts have ended, which each does in bounded time."""
        while any(client.busy for client in clients):
            self._host.advance(self._loop.now + _TICK_NS)
