"""A small lesson and its runs, for the tests of the engine."""

from collections.abc import Mapping
from pathlib import Path

from faultlab_course import catalogue
from faultlab_course.lesson import Lesson
from faultlab_course.run import Member, Message, Run, Series, Step, Value

TEXT = """
title = "An example"
chapter = "consensus"
order = 1
covers = ["Raft"]
situation = [
  "The copies are {wait}.", { when = "wait == 1", text = "Soon." }, { when = "wait > 1", text = "Late." },
]
picture.members = [{ name = "a", role = "leader" }, { name = "b", caption = "{wait}" }]
picture.cut = [["a", "b"]]
simulated = { system = "any", cut = { at = 1, lasts = "$wait" }, list = ["$wait", "$other"] }
live = { scenario = "one", set = ["wait=${wait}s"] }

[[settings]]
name = "wait"
title = "Waiting"
values = [
  { value = 1, label = "near" },
  { value = 2, label = "far", simulated.cut.at = 5, live.set = ["x=1"] },
  { value = 3, label = "gone", live = { scenario = "two", set = ["y=1"] }, picture.members = [{name="z"}] },
]

[prediction]
question = "How many are lost?"
answers = [
  { text = "None.", when = "lost_writes == 0", expected = "You expected none.", if_wrong = ["Not none."] },
  { text = "One.", when = "lost_writes == 1", expected = "You expected one.", if_wrong = ["Not one."] },
  { text = "Some.", when = "1 < lost_writes < 9", expected = "You expected some.", if_wrong = ["Not some."] },
]

[observation]
look = "Look at b."
answers = [{ text = "No loss.", when = "lost_writes == 0" }, { text = "A loss.", when = "lost_writes > 0" }]

[explanation]
result = ["{lost_writes:write/writes} {lost_writes:?was/were} lost."]
why = ["Because.", { when = "lost_writes > 1", text = "And more." }]

[comparison]
invitation = "Wait otherwise."
facts = ["lost_writes", "stale_reads"]
texts = ["{first.wait}: {first.lost_writes}, {second.wait}: {second.lost_writes}."]

[interview]
say = ["First.", "Second.", "Third."]
too_simple = "It depends."
"""


def written(folder: Path, old: str = "", new: str = "") -> Path:
    assert old in TEXT
    path = folder / "example.toml"
    path.write_text(TEXT.replace(old, new, 1), encoding="utf-8")
    return path


def example(folder: Path) -> Lesson:
    return catalogue.read(written(folder))


def run_with(settings: Mapping[str, Value], **facts: Value) -> Run:
    """Returns a run that loses one write fewer than its setting `wait`, unless `facts` are given."""
    members = (
        Member(name="a", role="leader", tone="main"),
        Member(name="b", caption="[x] = 1", state="down"),
    )
    steps = tuple(
        Step(
            at_ms=1000 * index,
            text=f"Moment {word}.",
            members=members,
            messages=(Message(source="a", target="b", label="Append", lost=index == 1),),
        )
        for index, word in enumerate(("one", "two", "three"))
    )
    return Run(
        origin="simulated",
        settings=dict(settings),
        facts=facts or {"lost_writes": int(settings["wait"]) - 1, "stale_reads": 0},
        steps=steps,
        series=(Series(title="Writes", points=((0, 8), (1000, 0), (2000, 4 * int(settings["wait"])))),),
        seed=1,
    )
