"""A sharded store in the simulator: one owner for each token, no write lost or doubled, no move hangs."""

import os
import subprocess
import sys

import pytest
from msgspec.structs import replace

from faultlab.sim.action import Action
from faultlab.sim.case import DIAGRAM_FILE, TRACE_FILE, get_invariant_name, write_case
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.systems.sharding.simulation.case import draw_case, run_seed
from faultlab.systems.sharding.simulation.plan import draw_plan
from faultlab.systems.sharding.store.rules import RULES

pytestmark = pytest.mark.slow

NEEDS = {
    "finishBeforeClose": (),
    "serveAnything": (),
    "reopenUnasked": ("crashAt", "after finish", "target"),
    "partsWithoutNumbers": ("lateAt", "before close", "source"),
    "ignoreRecall": (),
}
"""What has to happen to a move until the missing guard shows; nothing where any move shows it."""
MAX_SEEDS = 20
FIRST_SEED = {"reopenUnasked": 7}
"""Where the search begins, to save time: the seeds before it find nothing."""


def moves_with(fault, seed, rule):
    """A seed with one move after another, each met by that fault, while much is written and little copied."""
    drawn = draw_case(seed, rule)
    clients = replace(drawn.options.clients, keys=3, reads=0.2, count=6)
    options = replace(
        drawn.options, few_changes=0, part_keys=1, copy_bytes_per_s=500, chaos_ns=4000 * MS, clients=clients
    )
    plan = [Action(id=0, at_ns=790 * MS, kind="order", detail="cache")] if rule == "ignoreRecall" else []
    for number in range(8):
        at_ns = (800 + 300 * number) * MS
        if fault:
            kind, step, role = fault
            plan.append(Action(id=0, at_ns=at_ns - 1, kind=kind, detail=step, target=role, amount=300))
        what = ("split", "merge")[number % 2]
        plan.append(Action(id=0, at_ns=at_ns, kind="order", detail=what, pick=100 * seed + number))
    return replace(drawn, options=options, plan=tuple(replace(a, id=at) for at, a in enumerate(plan)))


@pytest.mark.parametrize("seed", range(1, 7))
def test_no_invariant_is_broken_while_tokens_move_and_everything_goes_wrong(seed):
    outcome = run_seed(seed)

    assert outcome.ok, outcome.violation
    assert outcome.operations > 50


def run_without_mitigations(seed, *, operations, reads):
    drawn = draw_case(seed)
    clients = replace(drawn.options.clients, operations=operations, reads=reads)
    options = replace(drawn.options, mitigations=0, clients=clients)
    return replace(drawn, options=options, plan=draw_plan(RandomStreams(seed).stream("plan"), options)).run()


def test_a_move_that_loses_many_chunks_ends_in_time():
    assert run_without_mitigations(840000536, operations=250, reads=0.2).violation is None


def test_a_group_that_ends_while_it_takes_a_snapshot_does_not_crash_its_node():
    assert run_without_mitigations(840004274, operations=120, reads=0.2).violation is None


@pytest.mark.parametrize("rule", RULES)
def test_without_any_of_its_guards_an_invariant_is_soon_broken(rule):
    for seed in range(FIRST_SEED.get(rule, 1), MAX_SEEDS + 1):
        case = moves_with(NEEDS[rule], seed, rule)
        outcome = case.run()
        if not outcome.ok:
            break

    assert get_invariant_name(outcome.violation or "") in {"one owner", "linearizability", "exactly once"}
    assert replace(case, rule=None).run().ok, "with the guard the same run is well"


def test_what_happened_can_be_read(tmp_path):
    outcome = write_case(tmp_path, draw_case(1, "finishBeforeClose"))

    text = (tmp_path / TRACE_FILE).read_text()
    assert f"VIOLATION {outcome.violation}" in text
    assert ": finish [" in text
    assert '"leader"' in (tmp_path / DIAGRAM_FILE).read_text()


def test_a_run_follows_from_its_seed_in_every_process():
    program = "from faultlab.systems.sharding.simulation.case import run_seed\nprint(run_seed(3).hash)"
    done = subprocess.run(
        [sys.executable, "-c", program],
        env={**os.environ, "PYTHONHASHSEED": "31337"},
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    assert done.stdout.strip() == run_seed(3).hash
