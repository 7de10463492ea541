"""What the trial says of clients with a mistake, in a load and in `faultlab client check`."""

import pytest
from gevent.event import AsyncResult

from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.load.own_client import trial
from faultlab.load.own_client.leaders import resolve_pod_name
from faultlab.load.own_client.results import ClientContractError, validate_result
from faultlab_cli.own_client.check import try_locally

from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.own_client.runs import TIMEOUT_S, client_file, members, worker_for

pytestmark = pytest.mark.slow


def _run_trial(file, workload: str, limit_s: float = TIMEOUT_S) -> tuple[bool, str]:
    lines: list[str] = []
    with members() as addresses:
        works = try_locally(file, workload, addresses, limit_s, lines.append)
    return works, lines[-1]


@pytest.mark.parametrize(
    ("workload", "body", "named"),
    [
        ("set", "read = None", ["no method read", "def read(self)"]),
        ("set", "def open(self, member): ...", ["write def open(self, member, members)"]),
        ("set", "def __init__(self, host): ...", ["Client() without arguments"]),
        ("set", "def read(self): return list(map(str, VALUES))", ["int", "returned", "str"]),
        ("set", "def add(self, value): valeus.append(value)", ["NameError in add (client.py, line 4)"]),
        ("set", "def failed(self, error): return True", ["failed", "True", "TimeoutError"]),
        ("set", "def failed(self, error): return isinstance(error, Lost)", ["NameError in failed"]),
        ("set", "os._exit(3)", ["importing client.py ended its process"]),
        ("set", "def add(self, value): os._exit(3)", ["crashed or exited"]),
    ],
)
def test_a_mistake_that_no_store_explains_is_named_at_once(tmp_path, workload, body, named):
    works, message = _run_trial(client_file(tmp_path, body), workload)
    assert not works
    assert_mentions(message, *named)


@pytest.mark.parametrize(
    ("workload", "body", "named"),
    [
        ("set", "def read(self): return VALUES[-1:]", ["read misses", "own writes"]),
        (
            "set",
            "def setup(self): raise OSError('no quorum')",
            ["OSError in setup", "client.py, line 4", "no quorum"],
        ),
        ("set", "def leader(self): return 'nats-7'", ["leader", "store-0, store-1"]),
        ("set", "def leader(self): return f'store-{self.place}'", ["each name themselves"]),
        *((workload, "close = None", ["new process"]) for workload in CLIENT_WORKLOADS),
        ("register", "def get(self, key): return REGISTERS.get(key, 0)", ["get", "None", "key"]),
        ("register", "def cas(self, key, old, new): return True", ["returned True", "held 2"]),
        ("queue", "def dequeue(self): return QUEUE[0]", ["again and again"]),
        ("log", "def poll(self, key, offset): return super().poll(key, 0)", ["must begin with (4, 2)"]),
        ("list-append", "def txn(self, steps): return steps", ["txn misses", "own appends"]),
    ],
)
def test_an_answer_that_stays_wrong_is_named_at_the_deadline(tmp_path, monkeypatch, workload, body, named):
    monkeypatch.setattr(trial, "PAUSE_S", 10 * TIMEOUT_S)  # So the first attempt is the last.
    monkeypatch.setattr(trial, "INITIAL_MAX_LAG_S", 0.01)
    works, message = _run_trial(client_file(tmp_path, body), workload)
    assert not works
    assert_mentions(message, *named)


def test_setup_is_repeated_at_other_members_until_it_succeeds(tmp_path):
    body = """
    def setup(self):
        if self.place == 0:
            raise OSError("not the leader")
        REGISTERS["table"] = 1
    def add(self, value):
        assert REGISTERS["table"]
        VALUES.append(value)
    """
    assert _run_trial(client_file(tmp_path, body), "set") == (True, "The client works.")


def test_what_a_base_class_only_declares_counts_as_absent(tmp_path):
    file = tmp_path / "queue.py"  # It must not replace Python's own module of that name.
    file.write_text(
        "from faultlab.client import RegisterClient\n"
        "class Client(RegisterClient):\n"
        "    def open(self, member, members): ...\n"
        "    def get(self, key): ...\n"
    )
    assert "has no method put" in _run_trial(file, "register")[1]
    file.write_text(file.read_text() + "    def put(self, key, value): ...\n")
    lines: list[str] = []
    assert try_locally(file, "register", (), 1, lines.append)
    assert lines[0].endswith(": get, open, put")


@pytest.mark.parametrize(("weights", "phase"), [(None, "running"), ({"write": 1, "cas": 1}, "failed")])
def test_cas_is_needed_only_if_the_mix_asks_for_it(tmp_path, weights, phase):
    with worker_for(tmp_path, "register", "cas = None", weights=weights) as worker:
        client = worker.create_next_client()
        assert worker.phase == phase
        done = [worker.run_one(client) for _ in range(50)]
        client.close()
    assert {operations[0].f for operations in done if operations} == (
        {"read", "write"} if phase == "running" else set()
    )


class _Future:
    def add_callback(self): ...


STEPS = [[["append", "k", 1], ["r", "k", None]]]


@pytest.mark.parametrize(
    ("method", "arguments", "result"),
    [
        ("enqueue", [1], _Future()),
        ("add", [1], AsyncResult()),
        ("put", ["k", 1], False),
        ("read", [], None),
        ("read", [], [2**63]),
        ("read", [], "12"),
        ("get", ["k"], b"1"),
        ("get", ["k"], True),
        ("cas", ["k", 1, 2], None),
        ("send", ["k", 1], None),
        ("send", ["k", 1], -1),
        ("poll", ["k", 0], [1, 2]),
        ("poll", ["k", 0], {1: 2}),
        ("txn", STEPS, None),
        ("txn", STEPS, [["r", "k", [1]]]),
        ("txn", STEPS, [["append", "k", 1], ["r", "k", "1,"]]),
        ("leader", [], 0),
    ],
)
def test_a_wrong_result_is_a_mistake(method, arguments, result):
    with pytest.raises(ClientContractError, match=method):
        validate_result(method, arguments, result)


@pytest.mark.parametrize(
    ("answer", "pod"),
    [
        ("db-1", "db-1"),
        ("db-1.db.shop.svc:9092", "db-1"),
        ("10.0.0.1:9092", "db-0"),
        ("10.0.0.1", "db-0"),
        ("[fd00::2]:7000", "db-1"),
        ("fd00::2", "db-1"),
        ("db-10", None),
        ("10.0.0.11", None),
    ],
)
def test_a_leader_may_be_named_by_pod_host_or_address(answer, pod):
    both = [
        PeerAddress("db-0", "10.0.0.1", client_port=9092),
        PeerAddress("db-1", "fd00::2", client_port=9092),
    ]
    assert resolve_pod_name(answer, both) == pod
