"""A link names a state of the sandbox, and a bad one gets a sentence."""

import json
import re
from random import Random

import msgspec
import pytest

from faultlab_course import catalogue
from faultlab_course.errors import CourseError
from faultlab_course.run import format_setting_value
from faultlab_course.sandbox import Start, check, link
from faultlab_course.sandbox.actions import VERBS
from faultlab_course.sandbox.challenges import load_challenges
from faultlab_course.sandbox.engine import commands
from faultlab_course.sandbox.links import MAX_ACTIONS, MAX_CHARACTERS, parse_link
from faultlab_course.sandbox.systems import SYSTEMS

from tests.support import ROOT
from tests.support.budget import seeds
from tests.support.sentences import Fact, assert_mentions
from tests.unit.course.sandbox.playing import answers, story

EXAMPLES = (
    "#sandbox=raft&members=3&pre_vote=false&at=3&do=isolate+node-0,write+node-0,wait+100,drop+node-1+node-2+2",
    "#sandbox=raft&challenge=figure-8&safe=true&do=timeout+node-4,step,add+node-5",
    "#sandbox=quorum&n=2&w=1&do=clock+node-1+-500,write+node-1,step,read+node-2",
    "#sandbox=paxos&rule=forgetPromise&do=write+proposer-0,delay+proposer-0+acceptor-1,heal",
)
RELEASED = ROOT / "tests/unit/course/released/sandbox-links.json"
"""Links of release 0.3.0, each with the answers and the checker's result that this release gave."""
SCRAPS = (
    "&",
    "=",
    ",",
    "+",
    "%",
    "%00",
    "%ff",
    "-",
    "9" * 30,
    "٣",
    "<b>",
    "\n",
    "\ud800",
    "do=",
    "at=",
    "n=5",
    "0",
)


@pytest.mark.parametrize("fragment", EXAMPLES)
def test_a_link_is_spelled_as_it_was_read(fragment: str) -> None:
    assert link(parse_link(fragment)) == fragment


@pytest.mark.parametrize(
    "actions", ["isolate node-0, step", "isolate+node-0,step,", "%20isolate  node-0 ,,step "]
)
def test_extra_spaces_and_commas_are_ignored(actions: str) -> None:
    assert link(parse_link(f"sandbox=raft&do={actions}")) == "#sandbox=raft&do=isolate+node-0,step"


def test_a_lesson_gives_settings_as_values() -> None:
    table = {"system": "raft", "settings": {"members": 3, "pre_vote": False}, "actions": ["wait 600"]}
    assert link(msgspec.convert(table, Start)) == "#sandbox=raft&members=3&pre_vote=false&do=wait+600"
    with pytest.raises(CourseError, match="members cannot be “true”"):
        check(Start(system="raft", settings={"members": True}))


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ("zab", ["“zab”", "raft, quorum, paxos"]),
        ("raft&colour=red", ["raft has no setting “colour”"]),
        ("raft&members=4", ["members", "“4”", "3, 5"]),
        ("raft&members=3&members=5", ["has “members” twice"]),
        ("quorum&n=5", ["N", 5, "3 members"]),
        ("quorum&w=4", ["W and R", "at most N"]),
        ("quorum&sloppy=true&hints=false", ["needs hinted handoff"]),
        ("paxos&challenge=figure-8", ["paxos has no challenge “figure-8”"]),
        ("raft&challenge=figure-8&rule=electStale", ["has its own settings"]),
        ("raft&challenge=disruptive-member&do=timeout+node-1", ["no action “timeout” here"]),
        ("raft&safe=true", ["only a challenge"]),
        ("raft&replay=true", ["only a challenge"]),
        ("raft&challenge=figure-8&safe=1", ["must be true or false"]),
        ("quorum&do=add+node-1", ["no action “add” here"]),
        ("raft&do=crash+node-7", ["no member “node-7”"]),
        ("raft&do=crash", ["“crash MEMBER”"]),
        ("raft&do=step+3", ["should have the form “step”"]),
        ("raft&do=wait", ["“wait NUMBER”"]),
        ("raft&do=cut+node-1+node-1", ["two different members"]),
        ("raft&do=wait+15", ["multiple of 10", "10 to 120000"]),
        ("raft&do=wait+-10", ["a multiple of 10"]),
        ("raft&do=wait+100000,step,wait+20010", ["at most 120 s"]),
        ("raft&do=step&at=2", ["end", "position 1"]),
        ("raft&at=1e3", ["position", "whole number"]),
        pytest.param("raft&do=" + "step," * 1000 + "step", ["at most 1000 actions"], id="actions"),
        pytest.param("raft&do=" + "read+node-0," * 101 + "step", ["at most 100 reads"], id="requests"),
        pytest.param("raft&" + "x" * MAX_CHARACTERS, ["longer than 36000 characters"], id="length"),
        pytest.param("raft&do=%1b" + "x" * 1000, [f"no action “?{'x' * 39}…” here"], id="quote"),
    ],
)
def test_a_bad_link_is_refused_with_the_reason(fields: str, message: list[Fact]) -> None:
    with pytest.raises(CourseError) as refused:
        commands.show(f"#sandbox={fields}")
    assert_mentions(str(refused.value), *message)


def test_the_longest_run_fits_into_a_link() -> None:
    actions = ("delay acceptor-4 proposer-1 999",) * MAX_ACTIONS
    start = Start(
        system="paxos", settings={"acceptors": "5", "rule": "ignoreAccepted"}, actions=actions, at=999
    )
    assert parse_link(link(start)) == start


@pytest.mark.slow
@pytest.mark.seeds
@pytest.mark.parametrize("seed", seeds(2))
def test_a_damaged_link_opens_or_is_refused_in_a_short_sentence(seed: int) -> None:
    rng, opened, refusals = Random(seed), 0, []
    for _ in range(400):
        fragment = rng.choice(EXAMPLES)
        for _ in range(rng.randint(1, 2)):
            borders = [found.start() for found in re.finditer(r"[&,+=]|$", fragment)]
            start = rng.choice((rng.choice(borders), rng.randrange(len(fragment))))
            end = rng.choice((start, start + 1, *(border for border in borders if border > start)))
            fragment = fragment[:start] + rng.choice(("", "", rng.choice(SCRAPS))) + fragment[end:] or "#"
        try:
            view = commands.show(fragment)
        except CourseError as error:
            refusals.append(str(error))
        else:
            opened += 1
            parse_link(view.link)
    assert opened > 10
    assert len(refusals) > 100
    assert [text for text in refusals if len(text) > 250 or not text.isprintable()] == []


@pytest.mark.slow
def test_every_action_of_a_lessons_sandbox_has_an_effect() -> None:
    endings = [catalogue.load(name).ending for name in catalogue.list_lesson_names()]
    fragments = {link(ending.sandbox) for ending in endings if ending.sandbox}
    assert fragments
    assert [fragment for fragment in fragments if "does nothing" in story(commands.show(fragment))] == []


@pytest.mark.slow
def test_a_released_link_still_plays_to_the_same_end() -> None:
    for released in json.loads(RELEASED.read_text(encoding="utf-8")):
        view = commands.show(released["link"])
        assert {"link": view.link, "answers": answers(view), "result": view.verdict.result} == released


def test_the_manual_names_every_action_setting_and_challenge_and_its_links_work() -> None:
    page = (ROOT / "docs" / "course.md").read_text(encoding="utf-8")
    settings = [setting for system in SYSTEMS.values() for setting in system.settings]
    names = [
        *VERBS,
        *(challenge.name for challenge in load_challenges()),
        *(setting.name for setting in settings),
    ]
    names += [
        format_setting_value(value)
        for setting in settings
        for value in setting.choices
        if isinstance(value, str)
    ]
    assert [name for name in names if not re.search(f"`{name}[` ]", page)] == []
    for fragment in re.findall(r'#sandbox=[^\s"]+', page):
        parse_link(fragment)
