"""A correct node passes and every broken one fails, for each challenge and each workload without one."""

import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from challenges import SUBJECTS
from node import Node

from faultlab_course.maelstrom.challenges import CHALLENGES
from faultlab_course.maelstrom.judge.verdict import judge
from faultlab_course.maelstrom.workloads import WORKLOADS

from tests.support import ROOT
from tests.support.sentences import assert_mentions
from tests.unit.course.maelstrom.virtual import judged, recorded, variant

NODES = ROOT / "tests" / "nodes"
CASES = [
    pytest.param(name, node, "Pass" if node == subject.correct else "Fail", id=f"{name}-{node}")
    for name, subject in SUBJECTS.items()
    for node in (subject.correct, *subject.broken)
]
OTHER_SOLUTIONS = [
    pytest.param(name, node, "Pass", id=f"{name}-{node}")
    for name, subject in SUBJECTS.items()
    for node in subject.also_correct
]
MAX_OPERATIONS = 300
"""The limit on the operations of a shortened run."""


def runs_of(name):
    return CHALLENGES[name].runs if name in CHALLENGES else [SUBJECTS[name].options]


def verdict_of(name, node, runs):
    """Returns the verdict and message of the first run that does not pass, as the command does."""
    for options in runs:
        judgement = judged(variant(SUBJECTS[name].file, node), options)
        if judgement.decisive:
            return judgement.verdict, judgement.decisive.message
    return "Pass", ""


def test_every_challenge_and_workload_has_a_correct_node_and_two_broken_ones():
    assert SUBJECTS.keys() >= CHALLENGES.keys()
    assert {options.workload for name in SUBJECTS for options in runs_of(name)} == WORKLOADS.keys()
    assert all(len(subject.broken) >= 2 for subject in SUBJECTS.values())


@pytest.mark.slow
@pytest.mark.parametrize(("name", "node", "expected"), [*CASES, *OTHER_SOLUTIONS])
def test_a_shortened_run_tells_correct_from_broken(name, node, expected):
    runs = [
        replace(options, time_limit=min(options.time_limit, max(1.5, MAX_OPERATIONS / options.rate)))
        for options in runs_of(name)
    ]
    verdict, why = verdict_of(name, node, runs)
    assert verdict == expected, why


@pytest.mark.soak
@pytest.mark.parametrize(("name", "node", "expected"), CASES)
def test_ten_seeds_in_virtual_time(name, node, expected):
    for seed in range(1, 11):
        verdict, why = verdict_of(name, node, [replace(options, seed=seed) for options in runs_of(name)])
        assert verdict == expected, f"seed {seed}: {why}"


@pytest.mark.soak
@pytest.mark.parametrize(
    ("name", "node", "expected"), [case for case in CASES if case.values[0] in CHALLENGES]
)
def test_the_command_on_real_processes(name, node, expected, tmp_path):
    """Needs a quiet machine for the bounds of 3d and 3e."""
    command = [Path(sys.executable).with_name("faultlab"), "test", "--challenge", name, "--no-shrink"]
    command += ["--out", tmp_path, "--bin", sys.executable, NODES / SUBJECTS[name].file, node]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == {"Pass": 0, "Fail": 1}[expected], done.stdout + done.stderr


class KeepsItsOwn(Node):
    def started(self):
        self.values = {}

    def on_txn(self, message):
        steps = []
        for function, key, value in message["body"]["txn"]:
            if function == "w":
                self.values[key] = value
            steps.append([function, key, self.values.get(key)])
        self.reply(message, txn=steps)


class Forgets(KeepsItsOwn):
    def on_txn(self, message):
        self.values.clear()
        super().on_txn(message)


def test_a_weak_level_is_not_passed_by_forgetting_and_the_verdict_says_if_nothing_is_replicated():
    options = replace(runs_of("6c")[0], time_limit=0.3)
    assert judged(Forgets, options).verdict == "Inconclusive"
    for node, remarks in ((KeepsItsOwn, 1), (variant("txn_rw_register.py", "correct"), 0)):
        judgement = judged(node, options)
        assert judgement.verdict == "Pass"
        assert sum(len(finding.remarks) for finding in judgement.findings) == remarks


def test_a_pass_says_which_requests_failed_and_that_the_load_fell_short():
    options = replace(runs_of("lin-kv")[0], time_limit=2, rate=1000, latency=50)
    judgement = judged(variant("lin_kv.py", "correct"), options)
    answers = next(finding for finding in judgement.findings if finding.check.name == "answers")
    assert judgement.verdict == "Pass"
    assert re.search(r"cas \d+ ok and \d+ not.* error 2[02]", answers.message)
    assert_mentions(answers.remarks[0], 120, "2,000 operations")


def test_minus_one_for_a_key_without_a_commit_is_no_invented_offset():
    class ListsMinusOne(variant("kafka.py", "in-memory")):
        def on_list_committed_offsets(self, message):
            self.asked = message["body"]["keys"]
            return super().on_list_committed_offsets(message)

        def reply(self, message, /, **fields):
            if "offsets" in fields:
                fields["offsets"] = dict.fromkeys(self.asked, -1) | fields["offsets"]
            super().reply(message, **fields)

    assert judged(ListsMinusOne, runs_of("5a")[0], time_limit=0.5).verdict == "Pass"


def test_faults_at_one_time_take_different_nodes_and_so_each_hits():
    options = replace(runs_of("3c")[0], nemesis=("partition", "one-way", "pause"))
    record = recorded(variant("broadcast.py", "correct"), options)
    assert len({injection.target for injection in record.injections}) == 3
    assert judge(record).verdict == "Pass"


def test_a_pass_warns_of_a_storm_of_messages():
    class Storm(variant("broadcast.py", "no-gossip")):
        def on_topology(self, message):
            self.on_again(message)
            return super().on_topology(message)

        def on_again(self, _message):
            self.send(self.id, {"type": "again"})

    judgement = judged(Storm, runs_of("3a")[0], time_limit=1, rate=60, latency=0.5)
    assert judgement.verdict == "Pass"
    assert "look for a loop" in judgement.findings[0].remarks[0]


def test_a_heartbeats_counter_is_not_taken_for_the_lost_value():
    class Beats(variant("broadcast.py", "flood")):
        def started(self):
            super().started()
            self.beat(0)

        def beat(self, number):
            for other in self.others:
                self.send(other, {"type": "beat", "round": number})
            self.after(0.5, lambda: self.beat(number + 1))

    assert_mentions(judged(Beats, runs_of("3c")[0]).decisive.message, "partition", "never again")


def test_an_echo_that_timed_out_while_the_machine_stood_still_is_undecided():
    record = recorded(type("Mute", (Node,), {"on_echo": lambda *_: None}), runs_of("1")[0])
    assert judge(record).verdict == "Fail"
    assert (
        judge(replace(record, lateness=record.lateness._replace(max_ns=6 * 10**9))).verdict == "Inconclusive"
    )
