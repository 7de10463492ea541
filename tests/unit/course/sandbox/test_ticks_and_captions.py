"""No tick or caption contradicts the state beside it, at any position of any challenge's solution.

The checks use only what the page shows, so they do not depend on how the engine decides its verdict.
"""

from collections.abc import Iterator
from functools import cache
from itertools import combinations, pairwise

import pytest

from faultlab_course.mechanism import Cell, Entry, Logs, Panel, Quorums, Table
from faultlab_course.sandbox import Start, link
from faultlab_course.sandbox.challenges import Challenge, load_challenges
from faultlab_course.sandbox.contents import build_contents
from faultlab_course.sandbox.documents import Request, View
from faultlab_course.sandbox.engine import commands

from tests.support.sentences import assert_mentions
from tests.unit.course.sandbox.playing import broken, played, story

pytestmark = pytest.mark.slow


def for_each_solution(*systems: str) -> pytest.MarkDecorator:
    cases = [
        pytest.param(challenge, safe, id=f"{challenge.name}-{'safe' if safe else 'weak'}")
        for challenge in load_challenges()
        for safe in (False, True)
        if challenge.system in systems
    ]
    return pytest.mark.parametrize(("challenge", "safe"), cases)


@cache
def list_views(system: str, name: str, actions: tuple[str, ...], safe: bool) -> list[View]:
    views = [commands.show(link(Start(system=system, challenge=name, safe=safe, actions=actions, at=0)))]
    while views[-1].position < views[-1].end:
        views.append(commands.go(views[-1].link, views[-1].position + 1))
    return views


def solve(challenge: Challenge, safe: bool) -> list[View]:
    return list_views(challenge.system, challenge.name, challenge.solution_actions, safe)


def panels[PanelT: Panel](view: View, kind: type[PanelT]) -> Iterator[PanelT]:
    return (panel for panel in view.state if isinstance(panel, kind))


def column(view: View, heading: str) -> dict[str, Cell]:
    table = next(table for table in panels(view, Table) if heading in table.columns)
    return {row.name: row.cells[table.columns.index(heading) - 1] for row in table.rows}


def read_logs(view: View) -> dict[str, dict[int, Entry]]:
    return {
        log.name: {index: entry for entry in log.entries for index in range(entry.first, entry.last + 1)}
        for log in next(panels(view, Logs)).logs
    }


def is_before(first: Request, second: Request) -> bool:
    return first.tone == "good" and first.end_ms is not None and first.end_ms <= second.start_ms


@for_each_solution("raft")
def test_rafts_ticks_agree_with_its_logs(challenge: Challenge, safe: bool) -> None:
    committed: dict[int, tuple[int | None, int]] = {}
    """The term of each entry that was first shown as committed, and the term of that member."""
    for before, view in pairwise(solve(challenge, safe)):
        logs, terms = read_logs(view), {name: int(cell.text) for name, cell in column(view, "term").items()}
        leaders = [member.name for member in view.members if member.role == "leader"]
        contradicted = set()
        for name, log in logs.items():
            for index, entry in log.items():
                if entry.settled and committed.setdefault(index, (entry.term, terms[name]))[0] != entry.term:
                    contradicted.add("state machine safety")
                old = read_logs(before)[name].get(index)
                if old and index in committed and committed[index][0] == old.term != entry.term:
                    contradicted.add("no overwritten commits")
        for index, (term, committed_in) in committed.items():
            holders = {name for name, log in logs.items() if index in log and log[index].term == term}
            if 2 * len(holders) <= len(logs) and not broken(view):
                contradicted.add("commitment")
            if any(terms[leader] > committed_in and leader not in holders for leader in leaders):
                contradicted.add("leader completeness")
        if any(terms[one] == terms[other] for one, other in combinations(leaders, 2)):
            contradicted.add("election safety")
        assert contradicted <= set(broken(view)), view.link
        if "leader completeness" in broken(view):
            assert not any("lost" in check.name for check in view.verdict.checks if not check.broken)


@for_each_solution("raft")
def test_a_member_that_has_voted_or_has_the_entry_is_ticked_or_says_why_not(
    challenge: Challenge, safe: bool
) -> None:
    for view in solve(challenge, safe):
        logs, terms, voted = read_logs(view), column(view, "term"), column(view, "voted for")
        for quorum in next(panels(view, Quorums)).quorums:
            owner = quorum.name.partition(",")[0]
            last = max(logs[owner])
            for vote in quorum.votes:
                if "RequestVote" in quorum.name:
                    agrees = (voted[vote.member].text, terms[vote.member]) == (owner, terms[owner])
                elif "AppendEntries" in quorum.name:
                    entry = logs[vote.member].get(last)
                    agrees = entry is not None and entry.term == logs[owner][last].term
                else:
                    continue
                assert not agrees or vote.answer == "yes" or vote.text, (view.link, quorum.name, vote)
                assert agrees or not vote.text, (view.link, quorum.name, vote)


@for_each_solution("raft", "quorum")
def test_no_tick_stands_beside_a_read_that_missed_a_write(challenge: Challenge, safe: bool) -> None:
    for view in solve(challenge, safe):
        # A write reads `write x = 2 at node-1`.
        writes = {request.text.split()[3]: request for request in view.requests if "write" in request.text}
        for read in view.requests:
            if "read" not in read.text or read.tone != "good":
                continue
            for value, write in writes.items():
                is_older = read.answer == "nothing" or (
                    read.answer in writes and read.answer != value and is_before(writes[read.answer], write)
                )
                if is_older and is_before(write, read):
                    assert view.verdict.result == "invalid", view.link
                    ticked = [check.name for check in view.verdict.checks if not check.broken]
                    assert "fresh reads" not in ticked, view.link


@for_each_solution("paxos")
def test_an_acceptor_shows_each_promise_that_a_proposer_has_counted(challenge: Challenge, safe: bool) -> None:
    views = solve(challenge, safe)
    for before, view in pairwise(views):
        promised, accepted = column(view, "promised ballot"), column(view, "accepted ballot")
        for quorum in next(panels(view, Quorums)).quorums:
            for vote in quorum.votes:
                if "Promise" in quorum.name and vote.answer == "yes":
                    assert float(promised[vote.member].text) >= float(quorum.name.split()[-1]), view.link
        is_broken = any("promise" in cell.detail for cell in accepted.values())
        assert is_broken == ("promises are kept" in broken(view)), view.link
        assert ("refuses" in next(panels(before, Table)).note) == safe
    assert ("promises are kept" in broken(views[-1])) != safe
    tones = {member.tone for member in views[-1].members if member.caption.startswith("chosen")}
    assert tones == {"good" if safe else "bad"}


@for_each_solution("raft", "quorum", "paxos")
def test_a_step_says_what_the_members_did_before_which_messages_arrived(
    challenge: Challenge, safe: bool
) -> None:
    for view in solve(challenge, safe):
        minor = [note.minor for note in view.notes if note.position == view.position]
        assert minor == sorted(minor)
        assert minor.count(False) <= 5, view.link


def test_a_read_goes_back_if_a_write_with_a_slow_clock_was_read_first() -> None:
    actions = "isolate node-2, write node-0, wait 100, clock node-2 -500, write node-2, read node-2"
    view = played("quorum", f"{actions}, read node-0, wait 100", w=1, r=1)
    assert "monotonic reads" in broken(view)


def test_messages_have_the_papers_fields_and_the_leader_its_indexes() -> None:
    view = played("raft", "write node-0", members=3)
    append = next(flight for flight in view.flights if not flight.routine)
    assert dict(append.fields) == {
        "term": "1",
        "leaderId": "node-0",
        "prevLogIndex": "1",
        "prevLogTerm": "1",
        "entries": "[t1 x=1]",
        "leaderCommit": "1",
    }
    view = played("raft", "isolate node-2, write node-0, wait 60", members=3)
    assert [cell.text for cell in column(view, "node-1").values()] == ["3", "2"]
    assert column(view, "node-2")["matchIndex"].text == "1"

    view = played("raft", "write node-0, wait 60, timeout node-1", members=3, pre_vote=False)
    request = next(flight for flight in view.flights if "RequestVote" in flight.text)
    assert dict(request.fields) == {
        "term": "2",
        "candidateId": "node-1",
        "lastLogIndex": "2",
        "lastLogTerm": "1",
    }


def test_the_first_election_of_free_play_is_the_papers() -> None:
    text = story(commands.show(f"{build_contents()[0].link}&do=crash+node-0,wait+1000"))
    assert_mentions(text, "is the leader of term 2", absent="PreVote")
    assert text.count("starts an election") == 1
