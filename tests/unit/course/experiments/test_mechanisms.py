"""The state in a simulated run's steps is true of that run, and explains its outcome."""

from collections.abc import Iterator
from typing import Any

import msgspec
import pytest

from faultlab_course import catalogue
from faultlab_course.experiments import run_experiment, stage
from faultlab_course.experiments.adapters import byzantine, leaderless, multileader, paxos, raft, shards, shop
from faultlab_course.experiments.systems.raft import RaftStage
from faultlab_course.mechanism import Cell, Logs, Panel, Quorum, Quorums, Ring, SharedLog, Table
from faultlab_course.run import Run, Step, Value

pytestmark = pytest.mark.slow


def run_of(name: str, **settings: Value) -> Run:
    lesson = catalogue.load(name)
    return run_experiment(lesson.build_experiment(settings), lesson.seed)


def step_with(run: Run, words: str) -> Step:
    """Returns the last step whose text contains the words."""
    return [step for step in run.steps if words in step.text][-1]


def panel[PanelT: Panel](step: Step, kind: type[PanelT]) -> PanelT:
    return next(candidate for candidate in step.state if isinstance(candidate, kind))


def column(step: Step, heading: str) -> dict[str, Cell]:
    table = next(
        candidate
        for candidate in step.state
        if isinstance(candidate, Table) and heading in candidate.columns[1:]
    )
    return {row.name: row.cells[table.columns.index(heading, 1) - 1] for row in table.rows}


def texts(step: Step, heading: str) -> dict[str, str]:
    return {name: cell.text for name, cell in column(step, heading).items()}


def quorum(step: Step, *words: str) -> Quorum:
    (found,) = [
        quorum for quorum in panel(step, Quorums).quorums if all(word in quorum.name for word in words)
    ]
    return found


def answers(of: Quorum, answer: str = "yes") -> dict[str, str]:
    return {vote.member: vote.text for vote in of.votes if vote.answer == answer}


@pytest.mark.parametrize(
    ("name", "owner"),
    [
        ("stale-candidate", raft.RaftAdapter),
        ("paxos", paxos.PaxosAdapter),
        ("byzantine-failure", byzantine.ByzantineAdapter),
        ("outbox", shop.ShopAdapter),
        ("merkle-trees", leaderless.LeaderlessAdapter),
        ("causal", multileader.MultiLeaderAdapter),
        ("hash-partitioning", shards.ShardsAdapter),
    ],
)
def test_reading_the_state_changes_nothing_of_a_run(
    name: str, owner: type[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    watched = run_of(name)
    assert all(step.state for step in watched.steps)
    monkeypatch.setattr(owner, "build_panels", lambda _self: ())
    without_state = tuple(msgspec.structs.replace(step, state=()) for step in watched.steps)
    assert run_of(name) == msgspec.structs.replace(watched, steps=without_state)


@pytest.fixture
def checked_members(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Compares each snapshot of Raft with the simulator's own record of what each member has written."""
    take_snapshot, compared = stage.Stage.take_snapshot, []

    def checked(self: RaftStage) -> Any:
        snapshot = take_snapshot(self)
        step = Step(at_ms=0, text="", members=snapshot.members, state=snapshot.state)
        logs = {log.name: log for log in panel(step, Logs).logs}
        for process in self.simulation.list_processes():
            name, core = process.machine.name, process.node.core
            entries = {
                index: entry for entry in logs[name].entries for index in range(entry.first, entry.last + 1)
            }
            assert list(entries) == list(range(1, core.last_index + 1))
            assert [index for index, entry in entries.items() if entry.settled] == list(
                range(1, core.commit + 1)
            )
            assert logs[name].position == f"commit {core.commit}"
            assert texts(step, "term")[name] == str(core.term)
            for index in range(1, core.synced_index + 1):
                assert entries[index].term == core.view.log.term(index)
            compared.append(name)
        return snapshot

    monkeypatch.setattr(RaftStage, "take_snapshot", checked)
    yield
    assert compared


@pytest.mark.usefixtures("checked_members")
def test_raft_shows_each_members_log_and_the_votes_that_elect_a_leader() -> None:
    run = run_of("leader-cut-off")
    elected = step_with(run, "is the leader of term 2")
    (leader,) = [name for name, role in texts(elected, "role").items() if role == "leader"]
    voters = answers(quorum(elected, "RequestVote"))
    assert voters.keys() == {"node-1", "node-2"}
    assert {texts(elected, "voted for")[voter] for voter in voters} == {leader}
    old_leader = panel(elected, Logs).logs[0]
    assert (old_leader.entries[-1].term, old_leader.entries[-1].settled) == (1, False)
    assert all(log.entries[-1].term == 2 for log in panel(run.steps[-1], Logs).logs)


def test_a_box_says_candidate_only_once_the_text_does() -> None:
    run = run_of("leader-cut-off")
    for words, role in (("(PreVote)", "pre-candidate"), ("becomes a candidate", "candidate")):
        step = step_with(run, words)
        assert [member.role for member in step.members if step.text.startswith(member.name)] == [role]
    assert "RequestVote" in {message.label for step in run.steps for message in step.messages}
    assert {step.routine for step in run.steps if "heartbeat" in step.text} == {True}


@pytest.mark.usefixtures("checked_members")
def test_a_refused_vote_is_shown_with_the_logs_that_explain_it() -> None:
    step = step_with(run_of("stale-candidate"), "refuses")
    assert list(answers(quorum(step, "node-2", "RequestVote"), "no")) == ["node-1"]
    entries = {log.name: [entry.text for entry in log.entries] for log in panel(step, Logs).logs}
    assert entries == {"node-0": ["no-op", "x=1"], "node-1": ["no-op", "x=1"], "node-2": ["no-op"]}
    assert texts(step, "role")["node-0"] == "down"


def test_a_leader_without_a_majority_has_too_few_copies_and_a_silent_one_lets_timers_run() -> None:
    copies = quorum(step_with(run_of("majority-lost"), "gives up"), "AppendEntries")
    assert (list(answers(copies)), copies.needed) == (["node-0", "node-1"], 3)
    run = run_of("leader-cut-off")
    at_the_cut, later = step_with(run, "stops carrying"), step_with(run, "stops leading")
    assert (
        column(later, "election timer")["node-1"].share < column(at_the_cut, "election timer")["node-1"].share
    )


@pytest.mark.parametrize(
    ("clock", "lease"), [("far", "thinks its lease holds"), ("slightly", "has no lease")]
)
def test_a_cut_off_leader_keeps_its_lease_only_on_a_far_too_slow_clock(clock: str, lease: str) -> None:
    lesson = catalogue.load("lease-on-a-slow-clock")
    table = lesson.build_experiment({"clock": clock})
    # A lease is a little shorter than the time after which a leader gives up.
    runs = (run_experiment(table | {"lasts_ms": ms}, lesson.seed) for ms in range(940, 850, -10))
    timers = (column(run.steps[-1], "lease or election timer")["node-0"] for run in runs)
    last_as_leader = next(timer for timer in timers if not timer.ticking)
    assert last_as_leader.text == lease
    assert "of the true speed" in last_as_leader.detail


@pytest.mark.parametrize(("rules", "proposed"), [("paxos", "tea"), ("own", "milk")])
def test_paxos_shows_the_promise_that_binds_the_second_proposer(rules: str, proposed: str) -> None:
    step = step_with(run_of("paxos", rules=rules), "(Accept 1.1)")
    promises = answers(quorum(step, "proposer-1, Promise"))
    assert promises == {"acceptor-1": "had tea from 1.0", "acceptor-2": "had no value"}
    assert texts(step, "proposes") == {"proposer-0": "tea", "proposer-1": proposed}
    assert texts(step, "promised ballot") == {"acceptor-0": "1.0", "acceptor-1": "1.1", "acceptor-2": "1.1"}


def test_a_fork_shows_two_quorums_that_share_only_liars() -> None:
    step = step_with(run_of("byzantine-failure"), "decides")
    one, other = (answers(quorum) for quorum in panel(step, Quorums).quorums)
    assert len(one) == len(other) == 3
    assert {one[member] for member in one.keys() & other.keys()} == {"liar"}
    assert len(set(texts(step, "decided").values())) == 2


def test_a_lost_write_has_a_quorum_and_a_lower_timestamp() -> None:
    step = step_with(run_of("last-writer-wins"), "Bob gets OK")
    write = quorum(step, "Write price = 15")
    assert write.count == write.needed
    assert set(texts(step, "value").values()) == {"12"}
    for name, stamp in column(step, "its timestamp").items():
        assert write.name.rpartition(" ")[2] < texts(step, "clock now")[name] < stamp.text
        assert "15 was ignored" in stamp.detail


def test_a_request_has_its_quorum_exactly_if_the_client_got_an_answer() -> None:
    run = run_of("quorums")
    failed, served = quorum(step_with(run, "gets an error"), "Read"), quorum(run.steps[-1], "Read")
    assert (answers(failed), failed.needed) == ({"node-2": "had 10"}, 2)
    assert sorted(answers(served).values()) == ["had 10", "had 12"]
    assert {name: cell.detail for name, cell in column(run.steps[-1], "value").items() if cell.detail} == {
        "node-2": "behind"
    }


def test_a_sloppy_write_and_a_read_share_no_member() -> None:
    step = step_with(run_of("sloppy-quorum"), "gets 10")
    assert list(answers(quorum(step, "Write"))) == ["node-3", "node-4"]
    assert answers(quorum(step, "Read")).keys().isdisjoint(["node-3", "node-4"])
    assert "hint for" in column(step, "value")["node-3"].detail


def test_merkle_trees_differ_until_the_repair() -> None:
    run = run_of("merkle-trees")
    healed, last = step_with(run, "is repaired"), run.steps[-1]
    differing = [name for name, cell in column(healed, "node-2").items() if cell.tone == "bad"]
    assert differing[0] == "root"
    assert 1 <= len(differing[1:]) <= 2  # It has missed two keys.
    assert texts(last, "node-2") == texts(last, "node-0")


def test_a_write_is_held_back_only_with_causal_delivery() -> None:
    for delivery, held in (("causal", "a = yes"), ("asItComes", "-")):
        step = step_with(run_of("causal", delivery=delivery), "Carol reads q at site-2, and gets no value")
        assert texts(step, "received, but held back")["site-2"] == held


def test_clocks_mark_the_writes_that_they_misorder_or_cannot_order() -> None:
    for ahead_ms, tones in ((5000, ["plain", "bad", "bad"]), (0, ["plain"] * 3)):
        writes = run_of("lamport-clocks", ahead_ms=ahead_ms).steps[-1].state[-1]
        assert [row.cells[0].tone for row in writes.rows] == tones
    for network, relation in (("cut", "concurrent"), ("whole", "after them")):
        last = run_of("vector-clocks", network=network).steps[-1]
        assert texts(last, "to earlier writes")["3. x = 3"] == relation


def test_the_ring_moves_the_keys_that_the_facts_count() -> None:
    run = run_of("rebalancing")
    assert not any(arc.moved for arc in panel(run.steps[0], Ring).arcs)
    ring = panel(run.steps[-1], Ring)
    assert [arc.start for arc in ring.arcs] + [1] == [0] + [arc.end for arc in ring.arcs]
    moved = [arc.owner for key in ring.keys for arc in ring.arcs if arc.moved and arc.start <= key < arc.end]
    assert (100 * len(moved) / len(ring.keys), set(moved)) == (run.facts["keys_moved"], {"node-4"})
    assert texts(run.steps[-1], "their keys")["node-4"] == str(len(moved))


def test_ranges_show_the_shard_that_gets_all_requests_and_a_hot_key_is_named() -> None:
    last = run_of("range-partitioning").steps[-1]
    assert list(texts(last, "latest requests").values()) == ["100%", "0%", "0%", "0%"]
    assert list(texts(last, "keys by prefix").values()) == ["96 “order”", "none", "none", "none"]
    hot = column(run_of("interview-hot-spot").steps[-1], "latest requests")
    assert [cell.detail for cell in hot.values() if cell.detail] == ["mostly star"]


def test_a_blocked_order_meets_the_lock_of_one_whose_coordinator_is_down() -> None:
    run = run_of("two-phase-commit-blocks")
    step = step_with(run, "votes no")
    holder = column(step, "o1")
    assert (holder["inventory"].text, holder["inventory"].detail) == ("prepared", "locks lamp in stock")
    waiting = column(step, "orders that wait for it")["coordinator-0"]
    assert waiting == Cell(text="o1", detail="but it is down", tone="bad")
    assert answers(quorum(step, "o3 (lamp)"), "no") == {"inventory": "its row is locked"}
    assert [texts(run.steps[-1], order)["inventory"] for order in ("o1", "o2")] == [
        "rolled back",
        "committed",
    ]


@pytest.mark.parametrize(("moment", "log"), [("prepared", "empty"), ("decided", "commit o1")])
def test_a_crashed_coordinator_shows_what_is_on_its_disk(moment: str, log: str) -> None:
    step = step_with(run_of("two-phase-commit-decides", moment=moment), "starts again")
    assert texts(step, "log on its disk") == {"coordinator-0": log}


def test_a_saga_shows_its_steps_and_their_compensation() -> None:
    assert texts(run_of("saga").steps[-1], "o1") == {
        "orders": "rejected",
        "inventory": "reserved, then released",
        "payments": "declined",
        "shipping": "-",
    }


@pytest.mark.parametrize(
    ("consumer", "kept", "shipped"),
    [("at_least_once", "charged", "shipped 2 times"), ("at_most_once", "-", "-")],
)
def test_a_queue_keeps_what_is_not_acknowledged(consumer: str, kept: str, shipped: str) -> None:
    run = run_of("delivery", consumer=consumer)
    assert texts(step_with(run, "crashes"), "delivered, not acknowledged")["shipping"] == kept
    assert texts(run.steps[-1], "acknowledged and deleted")["shipping"] == "charged"
    assert texts(run.steps[-1], "o1")["shipping"] == shipped


def test_a_projector_reads_its_log_again_from_offset_zero() -> None:
    run = run_of("event-sourcing")
    for words, offset in (("starts again", 0), ("at offset 1", 2), ("The run ends", 4)):
        log = panel(step_with(run, words), SharedLog)
        assert (len(log.entries), [reader.offset for reader in log.readers]) == (4, [offset])


def test_a_log_names_a_numbered_write_by_its_client() -> None:
    logs = panel(run_of("leader-cut-off").steps[0], Logs)
    assert [entry.text for entry in logs.logs[0].entries[:3]] == ["no-op", "Ana #1", "Ana #2"]
    assert "Ana #1" in logs.note


@pytest.mark.parametrize(
    ("name", "reason"),
    [("leader-cut-off", "majority"), ("timing-failure", "learnt of the later term")],
)
def test_a_leader_that_steps_down_says_why(name: str, reason: str) -> None:
    assert reason in step_with(run_of(name), "stops leading").text


def test_a_second_delivery_is_narrated_as_one() -> None:
    deliveries = [step.text for step in run_of("delivery").steps if "delivers the message" in step.text]
    assert [text.endswith(" again.") for text in deliveries] == [False, True]


def test_an_unconfirmed_write_is_in_its_senders_row_and_names_who_has_yet_to_confirm() -> None:
    rows = [column(step, "sent, not yet confirmed") for step in run_of("multi-leader-conflicts").steps]
    assert {row["site-0"].detail for row in rows} == {"", "waits for site-1 to confirm"}
