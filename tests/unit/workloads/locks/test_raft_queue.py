"""The Raft lock against the store's own state machine, with every order in which requests may come."""

import random
import threading
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

import faultlab.locks.raft as module
from faultlab.locks import Busy, Hold, Lost, Unsure
from faultlab.locks.raft import RaftLock
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.kv.commands import COMMANDS, prepare, prepare_transaction, stamp
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node import lock_waiters

LEASE_S = 1.0
CLOCKS_S = 0.002
"""The log has whole milliseconds."""


class Task:
    """A sequential actor, in a thread that runs only when it is scheduled."""

    def __init__(self, work: Callable[[], None], wake_at: float) -> None:
        self.work, self.wake_at = work, wake_at
        self.go = threading.Semaphore(0)
        self.error: BaseException | None = None


class Simulation:
    """A store, its log and one clock for all; `seed` decides who is next."""

    def __init__(self, seed: int, delays_s: tuple[float, ...] = (0.0, 0.0, 0.001)) -> None:
        """`delays_s` are the possible transit times of a request."""
        self.random, self._delays_s = random.Random(seed), delays_s
        self.now = 1000.0
        self.store = KeyValueStore()
        self.waiters = lock_waiters.LockWaiters(
            self.store, SimpleNamespace(time=self.monotonic, call_soon=lambda call, *args: call(*args))
        )
        self._tasks: list[Task] = []
        self._back = threading.Semaphore(0)
        self._running: Task

    def monotonic(self) -> float:
        return self.now

    def sleep(self, time_s: float) -> None:
        task = self._running
        task.wake_at = self.now + time_s
        self._back.release()
        task.go.acquire()

    def begin(self, work: Callable[[], None], after_s: float = 0.0) -> None:
        task = Task(work, self.now + after_s)

        def run() -> None:
            task.go.acquire()
            try:
                task.work()
            except BaseException as error:
                task.error = error
            self._tasks.remove(task)
            self._back.release()

        self._tasks.append(task)
        threading.Thread(target=run, daemon=True).start()

    def run(self) -> None:
        while self._tasks:
            self.now = max(self.now, min(task.wake_at for task in self._tasks))
            self._running = task = self.random.choice(
                [task for task in self._tasks if task.wake_at <= self.now]
            )
            task.go.release()
            self._back.acquire()
            if task.error is not None:
                raise task.error

    def carry_out(self, commands: tuple[tuple[Any, ...], ...]) -> list[Any]:
        """Executes commands as a member does.

        Other clients' entries may come between two entries of the log.
        """
        answers: list[Any] = []
        queued: list[bytes] | None = None
        for command in commands:
            self.sleep(self.random.choice(self._delays_s))
            args = [str(word).encode() for word in command]
            if command[0] == "MULTI":
                queued, answer = [], "+OK"
            elif command[0] == "LOCKWAIT":
                answer = self._block(args)
            elif command[0] == "EXEC":
                assert queued is not None
                answer = self._write(prepare_transaction(COMMANDS["EXEC"], args, "", queued, []))
                queued = None
            else:
                spec = COMMANDS[command[0]]
                prepared = prepare(spec, args)
                assert isinstance(prepared, bytes), prepared
                if queued is not None:
                    queued.append(prepared)
                    answer = "+QUEUED"
                elif spec.kind is Kind.WRITE:
                    answer = self._write(prepared)
                else:
                    # What is due has gone before anybody reads.
                    self._write(prepare(COMMANDS["SESSION"], [b"SESSION", b"OPEN", b"TTL", b"1"]))
                    answer = self.store.read(prepared)
            answers.append(text_of(answer))
        return answers

    def _block(self, args: list[bytes]) -> Any:
        task, answers = self._running, []

        def resolve(result: Any, *_origin: Any) -> None:
            answers.append(result)
            task.wake_at = self.now

        self.waiters.add(lock_waiters.prepare(lock_waiters.LOCKWAIT, args), SimpleNamespace(resolve=resolve))
        while not answers:
            self.sleep(int(args[3]) / 1000)
            self.waiters.expire(self.now)
        return answers[0]

    def _write(self, command: bytes | str) -> Any:
        assert isinstance(command, bytes), command
        result = self.store.apply(
            Entry(self.store.applied_index + 1, 1, stamp(command, int(self.now * 1000)))
        )
        self.waiters.wake()
        return result


def text_of(answer: Any) -> Any:
    if isinstance(answer, bytes):
        return answer.decode()
    assert not (isinstance(answer, str) and answer.startswith("-")), answer
    return [text_of(element) for element in answer] if isinstance(answer, list | dict) else answer


class Client(RaftLock):
    """A client whose requests and responses may be lost or late."""

    def __init__(self, sim: Simulation, trouble: float, old_member: bool = False) -> None:
        super().__init__([("nowhere", 1)], 1.0)
        self._sim, self._failure_rate, self._old_member = sim, trouble, old_member

    def _send(self, *commands: tuple[Any, ...], blocks_s: float = 0.0) -> list[Any]:
        sim = self._sim
        if blocks_s and self._old_member:
            raise module._CannotBlock
        if sim.random.random() < self._failure_rate:
            if sim.random.random() < 0.5:
                after_s = sim.random.choice([0.0, 0.1, 2 * LEASE_S])
                sim.begin(lambda: sim.carry_out(commands) and None, after_s)
            raise Unsure("no answer")
        return sim.carry_out(commands)


@pytest.mark.slow
@pytest.mark.parametrize("trouble", [0.0, 0.1])
@pytest.mark.parametrize("seed", range(10))
def test_one_holds_it_at_a_time_and_each_has_a_greater_index_as_its_token(
    seed: int, trouble: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whoever gives it back, dies with it, or comes back when its time is over."""
    sim = Simulation(seed, (*[0.0] * 20, *[0.001] * 10, 0.05, 0.05, 1.2 * LEASE_S))
    monkeypatch.setattr(module, "time", sim)
    tenures: list[Hold] = []
    inside: list[Hold] = []

    def work() -> None:
        client = Client(sim, trouble, old_member=sim.random.random() < 0.3)
        for _ in range(4):
            before = sim.store.applied_index
            try:
                hold = client.acquire("x", LEASE_S, None)
            except Unsure:
                continue
            assert not [tenure for tenure in inside if tenure.valid_until > sim.now + CLOCKS_S], "two at once"
            assert before < (hold.token or 0) <= sim.store.applied_index
            assert not tenures or (tenures[-1].token or 0) < (hold.token or 0)
            tenures.append(hold)
            inside.append(hold)
            sim.sleep(sim.random.choice([0.0, 0.0, 0.01, 0.3, 1.5 * LEASE_S]))
            inside.remove(hold)
            if sim.random.random() < 0.2:
                return  # it has died with the lock
            try:
                client.release(hold)
            except Lost, Unsure:
                assert trouble or sim.now >= hold.valid_until

    for _ in range(5):
        sim.begin(work)
    sim.run()
    assert len(tenures) >= 5


def test_who_waits_has_the_lock_in_the_order_in_which_it_came(monkeypatch: pytest.MonkeyPatch) -> None:
    """This is also true if some waiters died. The others get the lock soon after those entries expire."""
    sim = Simulation(1)
    monkeypatch.setattr(module, "time", sim)
    order: list[int] = []

    def work(number: int) -> None:
        client = Client(sim, 0.0)
        hold = client.acquire("x", LEASE_S, None)
        order.append(number)
        sim.sleep(0.02)
        client.release(hold)

    def die() -> None:
        """Joins the queue and never returns to it."""
        Client(sim, 0.0)._claim(module._QueueEntry("x", LEASE_S), [])

    for number in range(30):
        sim.begin(die if 10 <= number < 20 else lambda number=number: work(number), 0.015 * number)
    began = sim.now
    sim.run()
    assert order == [*range(10), *range(20, 30)]
    assert sim.now - began < 3 * LEASE_S, "each of the dead was waited for by itself"
    assert len(sim.store) == 0, "something is left of the queue"


def test_a_holder_that_died_does_not_block_those_who_do_not_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    sim = Simulation(1)
    monkeypatch.setattr(module, "time", sim)

    def work() -> None:
        Client(sim, 0.0).acquire("x", LEASE_S, 0.0)
        with pytest.raises(Busy):
            Client(sim, 0.0).acquire("x", LEASE_S, 0.0)
        sim.sleep(2 * LEASE_S)
        Client(sim, 0.0).acquire("x", LEASE_S, 0.0)

    sim.begin(work)
    sim.run()


def test_a_release_wakes_only_the_next_client(monkeypatch: pytest.MonkeyPatch) -> None:
    sim = Simulation(1, (0.0,))
    monkeypatch.setattr(module, "time", sim)
    clients = [Client(sim, 0.0) for _ in range(20)]

    def work(client: Client) -> None:
        hold = client.acquire("x", LEASE_S, None)
        assert hold.valid_until - sim.now >= 0.8 * LEASE_S
        sim.sleep(0.015)
        client.release(hold)

    for client in clients:
        sim.begin(lambda client=client: work(client))
    began = sim.now
    sim.run()
    assert sorted(client.attempts for client in clients) == [1] + [2] * 19
    assert sim.now - began == pytest.approx(20 * 0.015), "the lock was idle between two holders"


def test_more_expired_entries_than_a_member_examines_are_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    sim = Simulation(1, (0.0,))
    monkeypatch.setattr(module, "time", sim)

    def work() -> None:
        client = Client(sim, 0.0)
        for _ in range(2 * lock_waiters.MAX_EXPIRED + 1):
            client._claim(module._QueueEntry("x", LEASE_S), [])
        client.release(client.acquire("x", LEASE_S, 10 * LEASE_S))

    sim.begin(work)
    began = sim.now
    sim.run()
    assert sim.now - began < 2 * LEASE_S
    assert len(sim.store) == 0


@pytest.mark.parametrize("timeout", [b"0", b"-1", b"soon", b"10001"])
def test_lockwait_refuses_a_timeout_out_of_range(timeout: bytes) -> None:
    refusal = lock_waiters.prepare(lock_waiters.LOCKWAIT, [b"LOCKWAIT", b"x", b"a", timeout])
    assert refusal == "-ERR LOCKWAIT waits for 1 to 10000 milliseconds"
