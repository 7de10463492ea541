"""A step's state as tables, and the steps that are folded into a line."""

import io
import re
import sys

import pytest
from rich.console import Console

from faultlab_course.cli.learn import stepper
from faultlab_course.cli.learn.dialogue import Dialogue
from faultlab_course.cli.learn.mechanism import render_state, to_table
from faultlab_course.mechanism import (
    Arc,
    Cell,
    Cycle,
    Dependency,
    Entry,
    Lane,
    Log,
    Logs,
    Quorum,
    Quorums,
    Ring,
    Schedule,
    Span,
    Statement,
    Table,
    Timeline,
    make_row,
    make_votes,
)
from faultlab_course.run import Member, Message, Run, Step

HEARTBEAT = (Message(source="a", target="b", label="heartbeat"),)


def step(
    text: str, term: int, left_ms: int, messages: tuple[Message, ...] = (), routine: bool = False
) -> Step:
    timer = Cell(text=f"{left_ms} ms", ticking=True)
    terms = Table(title="Terms", columns=("member", "term", "timer"), rows=(make_row("a", str(term), timer),))
    entries = (
        Entry(first=1, last=8, text="…", term=1, settled=True),
        Entry(first=9, last=9, text="[b]", term=2),
    )
    logs = Logs(title="Logs", logs=(Log(name="a", entries=entries, position="commit 8"),))
    election = Quorum(name="Election", needed=2, votes=make_votes("abc", {"a": True, "b": False}))
    arcs = (Arc(start=0, end=0.75, owner="a"), Arc(start=0.75, end=1, owner="b", moved=True))
    state = (
        terms,
        logs,
        Quorums(title="Votes", quorums=(election,)),
        Ring(title="Ring", owners=("a", "b"), arcs=arcs),
    )
    members = (Member(name="a"), Member(name="b"))
    return Step(at_ms=0, text=text, members=members, messages=messages, state=state, routine=routine)


RUN = Run(
    origin="simulated",
    settings={},
    facts={},
    steps=(
        step("It begins.", 1, 300),
        step("A heartbeat.", 2, 300, HEARTBEAT, routine=True),
        step("Time passes.", 2, 100),
        step("A new arrow.", 2, 50, (Message(source="b", target="a"),)),
        step("It ends.", 2, 10),
    ),
)


def test_every_kind_of_panel_is_a_table_and_changes_are_starred(capsys: pytest.CaptureFixture[str]) -> None:
    stepper.print_steps(RUN)
    text = " ".join(capsys.readouterr().out.split())
    first, _, later = text.partition("[2/5]")
    assert "a commit 8 [1-8:t1] (9:t2:[b])" in first
    assert "Election has 1, needs 2 a yes, b no" in first
    assert "a 75% 0% b 25% 25%" in first
    # The change came in a folded step. The timer is not marked, and the other tables are not repeated.
    assert later.count("*") == 1
    assert "a 2 * 50 ms" in later
    assert "Logs" not in later


@pytest.mark.parametrize(("settled", "stars"), [(True, 0), (False, 1)])
def test_a_log_that_is_only_folded_anew_is_not_starred(settled: bool, stars: int) -> None:
    apart = (Entry(first=1, last=1, settled=True), Entry(first=2, last=2, settled=settled))
    before, now = (
        [Logs(title="Logs", logs=(Log(name="a", entries=entries),))]
        for entries in (apart, (Entry(first=1, last=2, settled=True),))
    )
    output = io.StringIO()
    Console(file=output).print(render_state(now, before))
    assert output.getvalue().count("*") == stars


def test_routine_steps_and_those_that_show_nothing_new_take_one_line(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert stepper.find_folded_steps(RUN.steps) == {1, 2}
    monkeypatch.setattr(sys, "stdin", io.StringIO("\nb\n2\n\n\n\n"))
    dialogue = Dialogue()
    dialogue.is_interactive = True
    stepper.step_through(RUN, dialogue)
    headings = re.findall(r"\[(\d)/5\]|(Terms)", capsys.readouterr().out)
    # A folded step has its tables only if it is asked for by its number.
    assert "".join(number or "T" for number, _ in headings) == "1T234T1T2T34T5T"


def test_transactions_their_cycle_and_a_time_line_are_tables_too() -> None:
    statements = (
        Statement(transaction="T2", sql="BEGIN"),
        Statement(transaction="T1", text="reads", result="7"),
    )
    schedule = to_table(Schedule(title="", transactions=("T1", "T2"), statements=statements))
    assert [[cell.text for cell in row.cells] for row in schedule.rows] == [
        ["", "BEGIN"],
        ["reads\n→ 7", ""],
    ]

    cycle = Cycle(title="", dependencies=(Dependency(name="T1", why="rw"), Dependency(name="T2", why="wr")))
    assert [(row.name, row.cells[0].text) for row in to_table(cycle).rows] == [
        ("T1 → T2", "rw"),
        ("T2 → T1", "wr"),
    ]

    lane = Lane(name="lease", text="token 7", spans=(Span(start=2, end=4),))
    (drawn,) = to_table(Timeline(title="", seconds=24, now=7, lanes=(lane,))).rows
    assert [cell.text for cell in drawn.cells] == ["··███···", "token 7"]
