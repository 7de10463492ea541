"""Runs the load's own clients in virtual time.

A client of the load is ordinary blocking code: it sends, waits and sleeps. Here each user is a greenlet,
which is suspended where it would wait until the simulation has reached that time. So the sessions, retries
and recorded outcomes are exactly those of a load pod.
"""

from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any

import hiredis
from greenlet import getcurrent, greenlet

from faultlab.contract.load import LoadConfig, LoadOffer, LoadStatus
from faultlab.contract.member import PeerAddress
from faultlab.load.change_log import ChangeLog
from faultlab.load.client import LoadClient
from faultlab.load.drivers.contract import Indefinite, NotSent, Reply
from faultlab.load.plan import describe_met_stop_condition, multiplier_at
from faultlab.load.recorder import history_path
from faultlab.load.worker import StoreWorker
from faultlab.load.worker_settings import Traffic
from faultlab.runtime.resp.encoder import Result
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.simulation.cluster import RaftSimulation

ONE_WAY_NS = 150_000
"""The one-way delay between a client and a member."""
POLL_INTERVAL_NS = 250_000_000
"""The interval at which the load plan is checked."""


class SimulatedLoad:
    """The load of one scenario, with one greenlet for each user."""

    def __init__(
        self, simulation: RaftSimulation, config: LoadConfig, pod: str, now: Callable[[], str]
    ) -> None:
        """`pod` is the load's name in partitions; `now` returns the wall time of the simulation."""
        self.simulation = simulation
        self.pod = pod
        self._config = config
        self._now = now
        self._hub = getcurrent()
        self._started_at_ns = simulation.loop.now
        self._worker = StoreWorker(
            config,
            number=0,
            workers=1,
            start_ns=simulation.loop.now,
            sleep=self.sleep,
            clock=lambda: simulation.loop.now,
            connect=self._connect,
        )
        self._base_rate = config.arrival.rate
        self._phase: str | None = None
        self._rate_factor = 1.0
        self._begun_at_ns: int | None = None
        self._end_reason = ""
        self._change_log = ChangeLog(
            simulation.loop.now, lambda: simulation.loop.now, lambda: datetime.fromisoformat(now())
        )
        for _ in range(config.users):
            user = greenlet(self._run_user, parent=self._hub)
            simulation.loop.after(ONE_WAY_NS, user.switch, self._worker.create_next_client())

    def finish(self) -> None:
        """Simulates `POST /faultlab/finish`: ends the load, does the final reads and closes the history."""
        if self._worker.phase in ("starting", "running") or (self._end_reason and self._worker.drained):
            ending = greenlet(self._end, parent=self._hub)
            self.simulation.loop.after(0, ending.switch)

    def begin(self) -> None:
        """Starts the load's plan: its shape and its stop conditions count from now on."""
        if self._begun_at_ns is None:
            self._begun_at_ns = self.simulation.loop.now
            self._follow_plan()

    def apply_offer(self, offer: LoadOffer) -> None:
        """Begins the offer's phase with its rate, mix and keys, as a load pod does."""
        if offer.phase == self._phase:
            return
        self._phase = offer.phase
        self._change_log.record("phase", "scenario", f"began the phase {offer.phase}")
        if offer.arrival is not None and offer.arrival.rate != self._base_rate:
            self._base_rate = offer.arrival.rate
            self._worker.reset_rate(self._base_rate and self._base_rate * self._rate_factor)
        if offer.mix is not None and offer.keys is not None:
            first = self._config
            self._worker.change_traffic(Traffic(offer.mix, offer.keys, first.keys, first.key_prefix))

    def _follow_plan(self) -> None:
        """Applies the load plan at the current time as a load pod does, and schedules its own next call.

        Adjusts the rate to the plan's shape, or drains the load once a stop condition is met. The calls end
        when the load no longer runs.
        """
        assert self._begun_at_ns is not None
        worker = self._worker
        loop = self.simulation.loop
        if worker.phase not in ("starting", "running"):
            return
        at_ms = (loop.now - self._begun_at_ns) / 1e6
        done = sum(worker.recorder.totals.values())
        self._end_reason = describe_met_stop_condition(self._config.stop, at_ms, done, worker.pace())
        if self._end_reason:
            self._change_log.record("ended", "plan", f"ended {self._end_reason},")
            for event in self._change_log.events():
                worker.recorder.note(event)
            loop.after(0, greenlet(worker.drain, parent=self._hub).switch)
            return
        factor = multiplier_at(self._config.shape, at_ms)
        if factor != self._rate_factor and self._base_rate is not None:
            self._rate_factor = factor
            worker.adjust_rate(self._base_rate * factor)
        loop.after(POLL_INTERVAL_NS, self._follow_plan)

    def get_status(self) -> LoadStatus:
        """Returns the load's phase, counts and plan state, as `GET /faultlab/status` of a load pod does."""
        worker = self._worker
        totals = worker.recorder.totals
        return LoadStatus(
            name=self._config.name,
            phase=worker.phase,
            ok=totals["ok"],
            fail=totals["fail"],
            info=totals["info"],
            missed=worker.missed,
            users=self._config.users,
            window=worker.window(),
            monotonic_ns=self.simulation.loop.now,
            wall_time=self._now(),
            started_at_monotonic_ns=self._started_at_ns,
            running_since_monotonic_ns=worker.recorder.first_completion_ns,
            unread=worker.unread,
            offered_per_second=None if self._phase is None else self._base_rate,
            told=LoadOffer(begin=self._begun_at_ns is not None, phase=self._phase),
            changes=tuple(self._change_log.changes),
            times=self._rate_factor if self._config.shape else None,
            ended=self._end_reason,
        )

    @property
    def history(self) -> Path:
        """The file that the history is written to."""
        return history_path(self._config.data_dir, 0)

    def sleep(self, duration_s: float) -> None:
        """Suspends the calling greenlet in virtual time."""
        self.simulation.loop.after(max(1, int(duration_s * 1e9)), getcurrent().switch)
        self.suspend()

    def suspend(self) -> Any:
        """Suspends the calling greenlet until something switches back to it, and returns the value passed."""
        return self._hub.switch()

    def _run_user(self, client: LoadClient) -> None:
        """Runs one client's operations back to back until the worker stops, then closes the client."""
        while self._worker.run_one(client) is not None:
            # A closed loop offers the next operation at once; time passes with each request.
            pass
        client.close()

    def _end(self) -> None:
        """Drains the load's worker, and then finishes it."""
        self._worker.drain()
        self._worker.finish()

    def _connect(self, member: PeerAddress, timeout_s: float) -> SimConnection:
        """Opens and returns a simulated connection to a member, within the timeout."""
        connection = SimConnection(self, member.name)
        connection.open(timeout_s)
        return connection


class _PendingReply:
    """A greenlet's wait for one reply, or for its timeout. Implements `Slot`."""

    def __init__(self, users: SimulatedLoad, member: str) -> None:
        self._users = users
        self._member = member
        self._greenlet = getcurrent()
        self._is_done = False

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Sends the result to the waiting client, which wakes after the network's delay.

        The reply is lost if the load cannot hear the member.
        """
        simulation = self._users.simulation
        if simulation.network.can_hear(self._users.pod, self._member):
            simulation.loop.after(ONE_WAY_NS, self._wake, (result, member, term))

    def wait(self, timeout_s: float) -> Any:
        """Waits for the reply. Returns its result, member and term, or None on a timeout."""
        self._users.simulation.loop.after(int(timeout_s * 1e9), self._wake, None)
        return self._users.suspend()

    def _wake(self, reply: Any) -> None:
        """Resumes the waiting greenlet with the reply. Only the first call has an effect."""
        if not self._is_done:
            self._is_done = True
            self._greenlet.switch(reply)


class SimConnection:
    """A simulated connection from the load to one member. Implements `MemberConnection`."""

    def __init__(self, users: SimulatedLoad, member: str) -> None:
        self._users = users
        self._member = member

    def open(self, timeout_s: float) -> None:
        """Simulates the handshake. Raises NotSent if the member does not listen, or cannot be reached."""
        pending = _PendingReply(self._users, self._member)
        simulation = self._users.simulation

        def arrive() -> None:
            if self._can_reach_member():
                listening = simulation.machines[self._member].process is not None
                pending.resolve("+OK" if listening else None, None, None)

        simulation.loop.after(ONE_WAY_NS, arrive)
        reply = pending.wait(timeout_s)
        if reply is None:
            raise NotSent(f"connect to {self._member}: timed out")
        if reply[0] is None:
            raise NotSent(f"connect to {self._member}: connection refused")

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Sends the command once, and suspends the greenlet until it can return the reply.

        Raises Indefinite if no reply comes in time.
        """
        pending = _PendingReply(self._users, self._member)
        self._users.simulation.loop.after(ONE_WAY_NS, self._deliver_command, command, pending)
        reply = pending.wait(timeout_s)
        if reply is None:
            raise Indefinite("no answer within the operation's timeout")
        result, member, term = reply
        return Reply(_to_hiredis_reply(result), member, term)

    def close(self) -> None:
        """Does nothing, because the connection has no resources."""

    def _deliver_command(self, command: tuple[str, ...], pending: _PendingReply) -> None:
        """Submits a command to the member, unless a partition drops it.

        An invalid command gets its error reply directly.
        """
        if not self._can_reach_member():
            return
        spec = COMMANDS[command[0]]
        prepared = prepare(spec, [word.encode("utf-8", "surrogateescape") for word in command])
        if isinstance(prepared, str):
            pending.resolve(prepared, None, None)
        else:
            self._users.simulation.submit(self._member, spec.kind, prepared, pending)

    def _can_reach_member(self) -> bool:
        """Returns whether the simulated network lets the member receive from the load's pod."""
        return self._users.simulation.network.can_hear(self._member, self._users.pod)


def _to_hiredis_reply(result: Result) -> Any:
    """Converts a result to the value that hiredis would parse from the reply."""
    if isinstance(result, str):
        return hiredis.ReplyError(result[1:]) if result.startswith("-") else result[1:].encode()
    return result
