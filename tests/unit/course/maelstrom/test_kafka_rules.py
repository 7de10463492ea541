"""Each rule of the workload `kafka` on a history written by hand, and what a correct node is free to do."""

import pytest
from node import Node

from faultlab_course.maelstrom.workloads import logs, offsets

from tests.support.sentences import assert_mentions
from tests.unit.course.maelstrom.staged import FINAL, decided, did, finding, short, written
from tests.unit.course.maelstrom.virtual import judged


def send(at, message, offset, **more):
    return did(at, "send", message, offset, key="k", **more)


def poll(at, start, *pairs, **more):
    return did(at, "poll", {"k": start}, {"k": [list(pair) for pair in pairs]} if pairs else {}, **more)


def commit(at, offset, **more):
    return did(at, "commit_offsets", {"k": offset}, **more)


def listing(at, offset, **more):
    return did(at, "list_committed_offsets", ["k"], {} if offset is None else {"k": offset}, **more)


SENT = [send(1, 1, 10), send(2, 2, 12), send(3, 3, 15)]
LOG = [(10, 1), (12, 2), (15, 3)]


def log_findings(*operations, nodes=1):
    return {
        finding.check.name: finding for finding in logs.judge(written("kafka", nodes, *SENT, *operations))
    }


def test_gaps_short_polls_and_unknown_sends_are_allowed():
    found = log_findings(
        send(4, 4, None, outcome="info"),
        send(5, 5, None, outcome="info"),
        poll(6, 0),
        poll(7, 11, LOG[1]),
        poll(FINAL, 0, *LOG[:2]),
        poll(FINAL + 1, 13, LOG[2], (16, 5)),
    )
    assert {finding.result for finding in found.values()} == {"pass"}


@pytest.mark.parametrize(
    ("operations", "check", "says"),
    [
        (
            [send(4, 4, 15, on="n1")],
            "oneLog",
            ["message 3", "offset 15", "n1's send", "4.000 s", "message 4"],
        ),
        ([poll(4, 16, (16, 3))], "oneLog", ["offset 15", "n0's poll", "4.000 s", "message 3", "offset 16"]),
        ([poll(4, 16, (16, 9))], "oneLog", ["nobody had sent that"]),
        ([poll(4, 16, (16, 4)), send(5, 4, 16)], "oneLog", ["nobody had sent that"]),
        ([send(4, 4, None, outcome="fail"), poll(5, 16, (16, 4))], "oneLog", ["its send had ended in"]),
        ([send(4, 4, 11)], "inOrder", ["one client's", "key k", "went back"]),
        ([poll(4, 11, *LOG)], "inOrder", ["went back to offset 10"]),
        ([poll(4, 0, LOG[0], LOG[0])], "inOrder", ["went back to offset 10"]),
        ([poll(4, 0, LOG[0], LOG[2])], "inOrder", ["skipped offset 12", 15]),
        ([poll(4, 10, LOG[1])], "inOrder", ["skipped offset 10", 12]),
        ([send(3.2, 4, 14, on="n1"), poll(4, 13, LOG[2])], "inOrder", ["skipped offset 14", 15]),
        (
            [poll(4, 13, LOG[2]), send(5, 4, 14, on="n1")],
            "inOrder",
            ["n1's send", "key k", "5.000 s", "offset 14", "n0's poll", "4.000 s"],
        ),
        ([poll(FINAL, 0, LOG[0], LOG[2])], "delivered", ["offset 12", "n0's final polls", "never"]),
        (
            [poll(4, 0, *LOG), poll(FINAL, 0, *LOG[:2]), poll(FINAL + 1, 13)],
            "delivered",
            ["offset 15, but n0"],
        ),
        ([poll(FINAL, 0, *LOG), poll(FINAL, 0, on="n1")], "delivered", ["n1's final polls", "never"]),
    ],
)
def test_a_broken_rule_of_the_log_fails_with_its_proof(operations, check, says):
    found = log_findings(*operations, nodes=2)[check]
    assert found.result == "fail"
    assert_mentions(found.message, *says)
    assert any(operation in found.operations for operation in operations)


def test_every_message_that_a_node_never_delivered_is_listed():
    found = log_findings(poll(FINAL, 0, *LOG[1:]), poll(FINAL, 0, on="n1"), nodes=2)["delivered"]
    assert found.lost == {"n0": {"k": [10]}, "n1": {"k": [10, 12, 15]}}
    assert found.figures[0].value == 3


def test_sends_of_different_clients_may_get_their_offsets_in_any_order():
    assert log_findings(send(4, 4, 11, on="n1"), nodes=2)["inOrder"].result == "pass"


@pytest.mark.parametrize("last", [poll(FINAL, 0, LOG[0]), poll(FINAL, 0, outcome="fail")])
def test_final_polls_that_did_not_reach_the_end_prove_no_loss(last):
    assert log_findings(last)["delivered"].result == "unknown"


@pytest.mark.parametrize(
    ("operations", "result"),
    [
        pytest.param([commit(1, 5), commit(2, 3), listing(FINAL, 3)], "pass", id="the latest"),
        pytest.param([commit(1, 5), commit(2, 3), listing(FINAL, 5)], "pass", id="the highest"),
        pytest.param([commit(1, 3), commit(2, 5), listing(FINAL, 3)], "fail", id="neither"),
        pytest.param([commit(1, 3, took=2), commit(2, 5), listing(FINAL, 3)], "pass", id="concurrent"),
        pytest.param([commit(1, 3, outcome="info"), commit(2, 5), listing(FINAL, 3)], "pass", id="came late"),
        pytest.param(
            [commit(1, 3), commit(2, 5, outcome="info"), listing(FINAL, 3)], "pass", id="never came"
        ),
        pytest.param([commit(1, 3), commit(2, 5, outcome="fail"), listing(FINAL, 5)], "fail", id="refused"),
        pytest.param([commit(1, 3), listing(FINAL, None)], "fail", id="forgotten"),
        pytest.param([commit(1, 0), commit(2, 3), listing(FINAL, None)], "fail", id="forgotten after 0"),
        pytest.param([commit(1, 3), listing(FINAL, 0)], "fail", id="zero in the end"),
        pytest.param([commit(1, 3), listing(2, 4), listing(FINAL, 3)], "fail", id="never committed"),
        pytest.param([listing(1, 3), commit(2, 3), listing(FINAL, 3)], "fail", id="not yet committed"),
        pytest.param([commit(1, 3), listing(FINAL, None), listing(FINAL + 1, 3)], "pass", id="catches up"),
        pytest.param([commit(1, 3), listing(FINAL, None, outcome="fail")], "unknown", id="no final list"),
    ],
)
def test_the_rules_of_committed_offsets(operations, result):
    assert offsets.judge(written("kafka", 1, *operations)).result == result


def test_every_node_must_know_a_commit():
    found = offsets.judge(written("kafka", 2, commit(1, 3), listing(FINAL, 3), listing(FINAL, None, on="n1")))
    assert_mentions(found.message, "n0", "offset 3", "key k", "1.500 s", "n1", "no offset", "100.0 s")
    assert found.advice.startswith("Every node must know")


def test_a_node_that_forgot_its_own_commit_gets_no_advice_about_other_nodes():
    found = offsets.judge(written("kafka", 1, commit(1, 3), listing(FINAL, None)))
    assert (found.result, found.advice) == ("fail", "")


@pytest.mark.parametrize(("listed", "warnings"), [(None, 1), (0, 0)])
def test_no_offset_for_a_commit_of_zero_is_a_warning(listed, warnings):
    found = offsets.judge(written("kafka", 1, commit(1, 0), listing(FINAL, listed)))
    assert found.result == "pass"
    assert ["although offset 0 was committed" in remark for remark in found.remarks] == [True] * warnings


@pytest.mark.parametrize(
    ("early", "remarks"),
    [
        (listing(0, None), []),
        (listing(2, 3), []),
        (listing(0, 0), ["The offset 0 was listed"]),
        (listing(4, 3), ["During the load, 1 listed"]),
    ],
)
def test_an_old_offset_during_the_load_and_zero_for_none_are_remarks(early, remarks):
    found = offsets.judge(written("kafka", 1, commit(1, 3), commit(3, 5), early, listing(FINAL, 5)))
    assert found.result == "pass"
    assert all(map(str.startswith, found.remarks, remarks, strict=False))
    assert len(found.remarks) == len(remarks)


class Latest(Node):
    """Has gaps, polls two messages at most, and sends null for nothing, as Go does."""

    def started(self):
        self.logs, self.committed = {}, {}

    def keep(self, _old, new):
        return new

    def on_send(self, message):
        log = self.logs.setdefault(message["body"]["key"], [])
        log.append([3 * len(log) + 1, message["body"]["msg"]])
        self.reply(message, offset=log[-1][0])

    def on_poll(self, message):
        found = {
            key: [pair for pair in self.logs.get(key, []) if pair[0] >= start][:2] or None
            for key, start in message["body"]["offsets"].items()
        }
        self.reply(message, msgs=found if any(found.values()) else None)

    def on_commit_offsets(self, message):
        for key, offset in message["body"]["offsets"].items():
            self.committed[key] = self.keep(self.committed.get(key, offset), offset)
        self.reply(message)

    def on_list_committed_offsets(self, message):
        self.reply(message, offsets={key: self.committed.get(key) for key in message["body"]["keys"]})


class Highest(Latest):
    keep = staticmethod(max)


class First(Latest):
    def keep(self, old, _new):
        return old


LOAD = short("kafka", concurrency="3", rate=400)


@pytest.mark.slow
@pytest.mark.parametrize("node", [Latest, Highest])
@pytest.mark.parametrize("seed", range(2))
def test_a_node_may_keep_the_latest_commit_or_the_highest(node, seed):
    judgement = judged(node, LOAD, seed=seed)
    assert judgement.verdict == "Pass"
    assert not finding(judgement, "commitsKept").remarks


def test_a_node_may_not_keep_the_first_commit():
    assert decided(judged(First, LOAD)) == ("Fail", "commitsKept")
