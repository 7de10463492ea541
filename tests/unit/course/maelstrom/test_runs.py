"""Whole runs in virtual time: their phases, replies that do not fit, and the checks of every workload."""

from collections import Counter
from dataclasses import replace

import pytest
from broadcast import Broadcast, Flood
from echo import Echo, FixedText
from node import Node

from faultlab_course.cli.maelstrom.campaign import shrink_faults
from faultlab_course.maelstrom import run
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.judge.verdict import judge
from faultlab_course.maelstrom.options import NEMESES
from faultlab_course.maelstrom.record import Lateness
from faultlab_course.maelstrom.router.nemesis import plan_faults

from tests.support.sentences import assert_mentions
from tests.unit.course.maelstrom.staged import decided, finding, short
from tests.unit.course.maelstrom.virtual import judged, recorded


def answering(kind, answer):
    """A node that answers one kind of request with the fields `answer(body)`, and refuses all others."""
    return type("Answering", (Node,), {f"on_{kind}": lambda self, m: self.reply(m, **answer(m["body"]))})


class Ids(Node):
    def on_generate(self, message):
        self.reply(message, id=[self.id, self.host.now()])


def test_the_load_has_its_rate_and_each_client_stays_with_its_node():
    record = recorded(Echo, short("echo", 2, concurrency="2n", rate=100, time_limit=5))
    assert len(record.operations) == pytest.approx(500, rel=0.1)
    assert {(operation.process, operation.member) for operation in record.operations} == {
        (0, "n0"),
        (1, "n1"),
        (2, "n0"),
        (3, "n1"),
    }


def test_a_seed_fixes_the_load():
    def load(seed):
        return [
            (operation.start, operation.value)
            for operation in recorded(Echo, short("echo", 2, seed=seed)).operations
        ]

    assert load(1) == load(1) != load(2)


def test_a_run_without_load_proves_nothing():
    judgement = judged(Echo, short("echo", rate=0))
    assert decided(judgement) == ("Inconclusive", "answers")


@pytest.mark.parametrize(
    ("code", "outcome"),
    [
        *((code, "fail") for code in (1, 10, 11, 12, 14, 20, 21, 22, 30)),
        *((code, "info") for code in (0, 13, 15, 1000)),
    ],
)
def test_an_errors_code_says_whether_the_operation_may_have_happened(code, outcome):
    node = answering("generate", lambda _: {"type": "error", "code": code, "further": "keys are allowed"})
    operations = recorded(node, short("unique-ids", time_limit=0.3)).operations
    assert {operation.outcome for operation in operations} == {outcome}
    assert len({operation.process for operation in operations}) == (
        len(operations) if outcome == "info" else 1
    )


@pytest.mark.parametrize("workload", ["g-set", "g-counter"])
def test_sets_and_counters_take_no_error_for_definite(workload):
    assert {operation.outcome for operation in recorded(Node, short(workload)).get_operations("add")} == {
        "info"
    }


def test_error_20_of_lin_kv_is_a_read_of_nothing():
    class Forgetful(Node):
        def on_read(self, message):
            self.refuse(message, 20, "no such key")

        on_write = on_cas = Node.reply

    assert decided(judged(Forgetful, short("lin-kv"))) == ("Fail", "linearizable")


def steps(change):
    return lambda body: {"txn": [change(*step) for step in body["txn"]]}


@pytest.mark.parametrize(
    ("workload", "kind", "answer", "says"),
    [
        ("echo", "echo", lambda _: {}, ['which lacks "echo"']),
        ("echo", "echo", lambda _: {"echo": 1, "more": 1}, ['which must not have "more"']),
        ("echo", "echo", lambda _: {"echo": 1, "type": "ok"}, ["whose type is not echo_ok"]),
        ("echo", "echo", lambda _: {"type": "error", "code": "11"}, ["give it an integer code"]),
        ("g-counter", "read", lambda _: {"value": "3"}, ['"value"', "wrong form"]),
        ("g-counter", "read", lambda _: {"value": True}, ['"value"', "wrong form"]),
        ("g-set", "read", lambda _: {"value": {"1": True}}, ['"value"', "wrong form"]),
        ("kafka", "poll", lambda _: {"msgs": {"other": [[0, 1]]}}, ["nobody asked", '"other"']),
        ("txn-rw-register", "txn", lambda _: {"txn": []}, ["that has 0 steps for"]),
        ("txn-rw-register", "txn", steps(lambda f, key, value: [f, key + 1, value]), ["its step 1 is"]),
        ("txn-rw-register", "txn", steps(lambda f, key, _: [f, key, None]), [",null] where"]),
        ("txn-rw-register", "txn", steps(lambda f, key, v: [f, key, v or []]), ["integer or null", "[]"]),
        ("txn-list-append", "txn", steps(lambda f, key, v: [f, key, v or 7]), ["integers or null, not 7"]),
    ],
)
def test_a_reply_that_does_not_fit_fails_at_once(workload, kind, answer, says):
    record = recorded(answering(kind, answer), short(workload, time_limit=60))
    judgement = judge(record)
    assert decided(judgement) == ("Fail", "protocol")
    assert judgement.decisive.message.startswith("n0 ")
    assert_mentions(judgement.decisive.message, *says)
    assert [operation.f for operation in judgement.decisive.operations] == [kind]
    assert record.end_ns < 2 * SECOND


def test_zero_for_a_missing_key_is_named_as_that_mistake():
    node = answering("txn", steps(lambda f, key, value: [f, key, value or 0]))
    judgement = judged(node, short("txn-rw-register", consistency_models=("read-uncommitted",)))
    assert decided(judgement) == ("Fail", "isolated")
    assert_mentions(judgement.decisive.advice, "missing key", "null")


def test_a_late_or_second_reply_is_not_taken_for_the_next_requests():
    class Twice(Echo):
        before = None

        def on_echo(self, message):
            if self.before:
                self.reply(self.before, echo="of the request before")
            self.before = message
            super().on_echo(message)

    assert judged(Twice, short("echo")).verdict == "Pass"


@pytest.mark.parametrize(
    ("on_init", "says"),
    [
        (lambda *_: None, ["n0", "not answer init", "10 s", "init_ok"]),
        (
            lambda self, m: self.host.send({"src": "n0", "dest": m["src"], "body": {"type": "init_ok"}}),
            ["in_reply_to", "msg_id"],
        ),
        (
            lambda self, m: vars(self).update(id="n0") or self.refuse(m, 10, "what?"),
            ["n0", "init", "error 10", "not-supported", '"what?"'],
        ),
    ],
)
def test_a_node_that_does_not_get_through_init_is_told_why(on_init, says):
    judgement = judged(type("Starting", (Node,), {"on_init": on_init}), short("echo"))
    assert decided(judgement) == ("Fail", "protocol")
    assert_mentions(f"{judgement.decisive.message} {judgement.decisive.advice}", *says)


def test_a_restarted_node_gets_init_and_topology_before_all_else_but_services_answer_it():
    lives = []

    class SlowToStart(Broadcast):
        def __init__(self, host):
            super().__init__(host)
            self.heard = []
            lives.append(self)

        def receive(self, message):
            self.heard.append(message["body"]["type"])
            super().receive(message)

        def on_init(self, message):
            self.id = message["body"]["node_id"]
            yield "lin-tso", {"type": "ts"}
            yield 0.9
            super().on_init(message)

    record = recorded(SlowToStart, short("broadcast", 2, nemesis=("kill",), nemesis_interval=1, time_limit=4))
    assert record.error is None
    assert len(lives) == 4
    assert {tuple(life.heard[:3]) for life in lives} == {("init", "ts_ok", "topology")}
    ids = {
        message.id for message in record.journal.messages if message.ended_ns - message.sent_ns > SECOND // 4
    }
    assert ids, "nothing came while a node was starting"
    assert not any(record.journal.messages[message_id].dropped for message_id in ids)


@pytest.mark.parametrize(("kind", "interval"), [("kill", 1), ("pause", 6)])
def test_requests_to_a_stopped_node_are_not_held_against_it(kind, interval):
    record = recorded(Echo, short("echo", 2, nemesis=(kind,), time_limit=2 * interval, rate=10))
    assert any(operation.outcome != "ok" for operation in record.operations)
    assert judge(record).verdict == "Pass"


@pytest.mark.parametrize("kind", sorted(NEMESES.keys() - {"kill"}))
def test_a_node_that_retries_passes_each_fault_that_keeps_its_memory(kind):
    record = recorded(Broadcast, short("broadcast", 3, nemesis=(kind,)))
    assert judge(record).verdict == "Pass"
    assert [injection.kind for injection in record.injections if injection.hits or injection.node] == [kind]


@pytest.mark.parametrize("kind", ["partition", "one-way", "loss", "duplicate", "reorder"])
def test_a_fault_that_hit_no_message_of_nodes_that_talk_is_inconclusive(kind):
    class Greets(Ids):
        def started(self):
            self.send(self.others[0], {"type": "hello"})

    judgement = judged(Greets, short("unique-ids", 3, nemesis=(kind,)))
    assert decided(judgement) == ("Inconclusive", "faultsHit")
    assert_mentions(judgement.decisive.message, "talk", f"but {kind}")


def test_nodes_that_never_talk_pass_a_partition_with_a_remark():
    judgement = judged(Ids, short("unique-ids", 3, nemesis=("partition",)))
    assert judgement.verdict == "Pass"
    assert_mentions(finding(judgement, "faultsHit").remarks[0], "never", "each other")


def test_a_kill_that_found_no_running_node_is_inconclusive():
    judgement = judged(Echo, short("echo", nemesis=("pause", "kill")))
    assert decided(judgement) == ("Inconclusive", "faultsHit")


def test_refusals_that_a_correct_node_may_give_leave_the_run_inconclusive():
    conflicts = answering("txn", lambda _: {"type": "error", "code": 30})
    assert decided(judged(conflicts, short("txn-rw-register"))) == ("Inconclusive", "answers")
    assert decided(judged(Node, short("txn-rw-register"))) == ("Fail", "answers")


def silent_between(from_s, to_s):
    class Silent(Ids):
        def on_generate(self, message):
            if self.id != "n1" or not from_s < self.host.now() < to_s:
                super().on_generate(message)

    return Silent


def test_a_node_that_hangs_for_good_fails_and_one_that_recovers_does_not():
    judgement = judged(silent_between(1, 1000), short("unique-ids", 2))
    assert decided(judgement) == ("Fail", "answers")
    assert judgement.decisive.message.startswith("n1 answered nothing from 1.")
    assert judged(silent_between(1, 15), short("unique-ids", 2)).verdict == "Pass"


def test_a_hang_before_the_final_reads_fails():
    class Hangs(Broadcast):
        def on_read(self, message):
            if self.id != "n1" or self.host.now() < 5:
                super().on_read(message)

    assert decided(judged(Hangs, short("broadcast", 2))) == ("Fail", "answers")


def test_availability_is_the_share_of_operations_that_succeeded():
    record = recorded(silent_between(1, 2), short("unique-ids", 2))
    outcomes = Counter(operation.outcome for operation in record.operations)
    share = outcomes["ok"] / outcomes.total()

    def wanting(availability):
        return judge(replace(record, options=replace(record.options, availability=availability)))

    assert wanting(share).verdict == "Pass"
    assert decided(wanting(share + 0.001)) == ("Fail", "available")
    assert_mentions(wanting(1).decisive.message, "all must", "first", "n1")


def test_a_stall_of_the_machine_excuses_a_timeout_but_no_refusal():
    stalled = Lateness(max_ns=6 * SECOND)
    record = recorded(silent_between(1, 2), short("unique-ids", 2, availability=1))
    judgement = judge(replace(record, lateness=stalled))
    assert decided(judgement) == ("Inconclusive", "available")
    assert_mentions(judgement.decisive.message, "stalled", "6.0 s")
    assert judge(replace(recorded(Node, short("unique-ids")), lateness=stalled)).verdict == "Fail"


@pytest.mark.parametrize(("bound", "value"), [("MAX_EVENTS", 10), ("MAX_REPLY_BYTES", 300)])
def test_a_full_history_ends_the_load_with_a_remark(bound, value, monkeypatch):
    monkeypatch.setattr(run, bound, value)
    record = recorded(Echo, short("echo"))
    assert 4 <= len(record.operations) <= 6
    assert [remark.startswith("The history was full at") for remark in record.remarks] == [True]
    assert judge(record).verdict == "Pass"


def shrunk(node, options):
    """Returns the smallest set of faults, and the number of attempts."""
    attempts = []

    def attempt(faults):
        attempts.append(faults)
        return judge(recorded(node, options, faults))

    check = judged(node, options).decisive.check
    return [
        (fault.kind, fault.nth_last) for fault in shrink_faults(plan_faults(options), check, attempt)
    ], len(attempts)


def test_shrinking_finds_the_kind_of_fault_that_matters_and_then_one_of_them():
    options = short("broadcast", 3, nemesis=("duplicate", "partition"), nemesis_interval=1, time_limit=4)
    assert shrunk(Flood, options) == ([("partition", 0)], 3)


def test_shrinking_first_tries_no_fault_at_all():
    assert shrunk(FixedText, short("echo", 2, nemesis=("loss",))) == ([], 1)


def test_shrinking_stops_after_four_attempts_with_a_plan_that_failed():
    options = short("broadcast", 3, nemesis=("partition",), nemesis_interval=0.5, time_limit=16, rate=10)
    assert shrunk(Flood, options) == ([("partition", 1), ("partition", 0)], 4)


def test_a_failure_of_another_check_is_no_smaller_case():
    options = short("broadcast", 3, nemesis=("loss", "partition"))
    lost, other = judged(Flood, options), judged(FixedText, short("echo"))
    assert shrink_faults(plan_faults(options), lost.decisive.check, lambda _: other) == plan_faults(options)
