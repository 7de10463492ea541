"""A damaged copy is started afresh within the budget, and no fault meets the damage of another."""

from dataclasses import replace

import pytest

from faultlab_cli.errors import CliError

from tests.unit.search.find.fakes import PASS, Lab, fail, has_fault, make_shop


class PoisonedCopy:
    """A reset of its connections to the database leaves a message on which a worker crashes for ever."""

    def __init__(self, folder, start_s=20):
        self.lab = Lab(folder, self.behave)
        self.start_s = start_s
        self.is_poisoned = False
        self.faults_while_poisoned = 0

    def behave(self, spec):
        self.faults_while_poisoned += self.is_poisoned and bool(spec["timeline"])
        self.is_poisoned |= has_fault(spec, "reset", "database")
        return replace(fail("restarts"), has_recovered=True) if self.is_poisoned else PASS

    def start_afresh(self, limit_s):
        self.lab.labels.append("afresh")
        self.lab.now += min(self.start_s, limit_s + 0.1)
        if self.start_s > limit_s:
            raise CliError("database is not ready")
        self.is_poisoned = False

    def search(self, budget_s):
        subject = replace(make_shop(), is_copy=True, start_afresh=self.start_afresh)
        return self.lab.search(subject, budget_s)


def test_a_crashing_worker_is_confirmed_and_repaired_before_the_next_fault(tmp_path):
    copy = PoisonedCopy(tmp_path)
    results = copy.search(300)
    repair = ["health", "afresh", "health"]
    assert copy.lab.labels[:11] == ["control", "reset", *repair, "baseline", "confirm", *repair, "reset"]
    assert (len(results.findings), results.state, copy.faults_while_poisoned) == (1, "finished", 0)


@pytest.mark.parametrize("start_s", [20, 500])
@pytest.mark.parametrize("budget_s", [45, 70, 100, 130])
def test_the_repair_of_a_copy_does_not_overrun_the_budget(tmp_path, budget_s, start_s):
    copy = PoisonedCopy(tmp_path, start_s)
    results = copy.search(budget_s)
    assert copy.lab.now <= budget_s
    assert (results.state, results.exit_code != 0) == ("finished", True)
