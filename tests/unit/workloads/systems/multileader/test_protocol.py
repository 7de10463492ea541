"""The protocol on a network that delivers only when told to, and the report on what it did."""

from random import Random

import pytest

from faultlab.contract.run import RunEvent
from faultlab.history.operations import Operation
from faultlab.runtime.hosted.protocol import Answer, MemberContext, Request
from faultlab.systems.multileader import datatypes, protocol
from faultlab.systems.multileader.messages import DurableState, Settings
from faultlab.systems.multileader.protocol import RESEND_TICKS, Site, stream_of
from faultlab.systems.multileader.system import SYSTEM
from faultlab_operator.report.sections import render_tables
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.multileader import build_plan
from faultlab_operator.systems.multileader.report_section import (
    build_report_section,
    check_no_conflicts,
    resolve_conflicts,
)
from faultlab_operator.systems.multileader.resource import MultiLeaderStoreSpec

from tests.support.sentences import Mentioning, assert_mentions


class Store:
    def __init__(self, names="abc", **settings):
        self.settings, self.now_us, self.skew_us = settings, 1000, dict.fromkeys(names, 0)
        self.flying, self.events, self.operations, self.answers = [], [], [], []
        self.contexts = {
            name: MemberContext(
                name,
                {"site": tuple(names)},
                Random(name),
                None,
                Settings(**settings),
                lambda name=name: self.now_us + self.skew_us[name],
            )
            for name in names
        }
        self.sites = {name: Site(context, DurableState()) for name, context in self.contexts.items()}

    def ask(self, name, line, *more):
        self.now_us += 10
        command, *args = line.split()
        self.sites[name].step(Request("client", name, command, (*map(str.encode, args), *more)))
        self._collect(name)
        answer, index = self.answers.pop(), len(self.operations) + 1
        f = {"SET": "write", "INCR": "incr"}.get(command, "read")
        self.operations.append(
            Operation(index, 0, f, args[0], args[-1], answer.result, "ok", 0, 1, version=answer.version)
        )
        return answer.result

    def everywhere(self, line):
        self.settle()
        first, *others = (self.ask(name, line) for name in self.sites)
        assert all(other == first for other in others)
        return first

    def deliver(self, wanted=lambda _: True):
        while message := next(filter(wanted, self.flying), None):
            self.flying.remove(message)
            self.sites[message.to].step(message)
            self._collect(message.to)

    def settle(self):
        for name, site in self.sites.items():
            for _ in range(RESEND_TICKS):
                site.tick()
            self._collect(name)
        self.deliver()

    def restart(self, name):
        self.sites[name] = Site(self.contexts[name], self.sites[name].durable)

    def run(self):
        return SystemRun(
            self.settings, (), [{"anomaly": "writesConflicted"}], (), self.events, self.operations
        )

    def _collect(self, name):
        ready = self.sites[name].ready()
        for message in ready.messages:
            (self.answers if isinstance(message, Answer) else self.flying).append(message)
        for event in ready.events:
            facts = event.facts.as_json() if event.facts else None
            self.events.append(RunEvent(0, "", "member", event.type, "", subject=name, facts=facts))


def but_from_a_to_c(message):
    return (message.sender, message.to) != ("a", "c")


def test_the_later_of_two_concurrent_writes_wins_and_the_report_names_both():
    store = Store()
    store.ask("b", "SET x early")
    store.ask("a", "SET x late")
    assert store.everywhere("GET x") == b"late"
    section = build_report_section(store.run())
    assert section.headline == (Mentioning("1 won", "1 lost"),)
    assert section.story == (Mentioning("2 writes", "conflicted"), *section.headline)
    assert [(row[0], *row[2:]) for row in section.tables[1].rows] == [
        ("#1", "b", "x", 'write "early"', "lost to #2 of a"),
        ("#2", "a", "x", 'write "late"', "won against what b wrote"),
    ]
    assert ["<details>" in render_tables([table]) for table in section.tables] == [False, True]
    _, proof, damage = check_no_conflicts(store.run()).violation
    assert [op.index for op in proof] == [1, 2]
    assert_mentions(damage.clause, "2 writes", "conflicted")
    assert damage.onsets_ns == tuple(op.start for op in proof)


def test_a_write_that_has_seen_another_replaces_it_whatever_the_clocks_say():
    store = Store()
    store.skew_us["a"] = 10**9
    store.ask("a", "SET x first")
    store.deliver()
    store.ask("b", "SET x second")
    assert store.everywhere("GET x") == b"second"
    checked, violation, (figure,), _ = check_no_conflicts(store.run())
    assert (checked, violation, figure.value) == (2, None, 0)


def test_both_values_stay_until_a_client_that_read_them_writes():
    store = Store(conflicts="keepBoth")
    store.ask("a", "SET x 1")
    store.ask("b", "SET x 2")
    context, values = store.everywhere("MVGET x")
    assert values == [b"1", b"2"]
    assert [fate.outcome for fate in resolve_conflicts(store.events, "keepBoth")] == ["kept", "kept"]
    assert store.ask("c", "INCR x").startswith("-CONFLICT")
    store.ask("a", "MVSET x", b"", b"unaware")
    store.ask("c", "MVSET x", context, b"3")
    assert store.everywhere("MVGET x")[1] == [b"unaware", b"3"]


def test_a_context_cannot_replace_writes_of_the_future():
    store = Store(conflicts="keepBoth")
    store.ask("a", "MVSET x", b'{"b": 99999999999, "nobody": 5}', b"1")
    store.ask("b", "SET x 2")
    assert store.everywhere("MVGET x")[1] == [b"1", b"2"]


def test_counters_sets_and_lists_merge():
    store = Store(conflicts="merge")
    store.ask("a", "SADD cart milk")
    store.ask("a", "SADD cart tea")
    store.deliver()
    for line in ("INCRBY n 5", "SADD cart milk", "RPUSH log a"):
        store.ask("a", line)
    for line in ("INCRBY n -2", "INCR n", "SREM cart milk", "SREM cart tea", "SADD cart egg", "RPUSH log b"):
        store.ask("b", line)
    assert store.everywhere("GET n") == b"4"
    assert store.everywhere("SMEMBERS cart") == [b"egg", b"milk"], "an add beats a concurrent remove"
    assert store.everywhere("LRANGE log 0 -1") == [b"a", b"b"]
    assert store.everywhere("LRANGE log -1 5") == [b"b"]
    assert {fate.outcome for fate in resolve_conflicts(store.events, "merge")} == {"merged"}


def test_sites_that_chose_different_types_for_a_key_agree_on_one():
    store = Store(conflicts="merge")
    store.ask("a", "INCR x")
    store.ask("b", "SET x text")
    assert store.everywhere("GET x") == b"1"
    assert store.everywhere("SET x again").startswith("-WRONGTYPE")
    assert resolve_conflicts(store.events, "merge")[1].outcome == "lost"


@pytest.mark.parametrize(("delivery", "answer"), [("asItComes", b"yes"), ("causal", None)])
def test_only_causal_delivery_holds_an_answer_back_until_its_question_arrives(delivery, answer):
    store = Store(delivery=delivery)
    store.ask("a", "SET question lunch?")
    store.deliver(but_from_a_to_c)
    store.ask("b", "SET answer yes")
    store.deliver(but_from_a_to_c)
    assert (store.ask("c", "GET question"), store.ask("c", "GET answer")) == (None, answer)
    assert store.everywhere("GET answer") == b"yes"


@pytest.mark.parametrize(("delivery", "second"), [("asItComes", b"2"), ("causal", None)])
def test_only_causal_delivery_keeps_one_sites_writes_to_different_keys_in_order(delivery, second):
    store = Store("ab", delivery=delivery)
    store.ask("a", "SET a 1")
    store.ask("a", "SET b 2")
    store.deliver(lambda message: message.stream != stream_of(b"a"))
    assert (store.ask("b", "GET a"), store.ask("b", "GET b")) == (None, second)


def test_a_remove_that_overtakes_its_add_still_removes_it():
    store = Store(conflicts="merge", delivery="asItComes")
    store.ask("a", "SADD cart tea")
    store.deliver(but_from_a_to_c)
    store.ask("b", "SREM cart tea")
    store.deliver(but_from_a_to_c)
    assert store.everywhere("SMEMBERS cart") == []


def test_a_backlog_survives_a_restart_and_is_dropped_once_all_have_it():
    store = Store(conflicts="merge")
    for number in range(600):
        store.ask("a", f"INCR n{number % 2}")
    store.deliver(but_from_a_to_c)
    store.flying.clear()
    store.restart("a")
    assert store.everywhere("GET n1") == b"300"
    assert {name[0] for name in store.sites["a"].table} == {"counter"}


@pytest.mark.slow
@pytest.mark.parametrize("delivery", ["causal", "asItComes"])
@pytest.mark.parametrize("seed", range(15))
def test_the_increments_reported_lost_are_those_that_the_counter_lacks(seed, delivery):
    store, rng = Store(delivery=delivery), Random(seed)
    store.skew_us["b"] = rng.choice((0, 35, 10**6))
    for _ in range(60):
        store.ask(rng.choice("abc"), "INCR n")
        store.deliver(lambda _: rng.random() < 0.25)
    lacking = 60 - int(store.everywhere("GET n"))
    assert (
        0
        < lacking
        == sum(fate.outcome == "lost" for fate in resolve_conflicts(store.events, "lastWriterWins"))
    )


@pytest.mark.parametrize(
    ("conflicts", "line", "says"),
    [
        ("lastWriterWins", "SADD s x", "conflicts: merge"),
        ("lastWriterWins", "INCR text", "not an integer"),
        ("merge", "INCRBY n 1.5", "not an integer"),
        ("merge", f"INCRBY n {2**63 - 1}", "out of range"),
        ("merge", "LRANGE l a b", "not an integer"),
        ("merge", "RPUSH text x", "WRONGTYPE"),
        ("merge", "DEL n", "WRONGTYPE"),
        ("keepBoth", "MVSET text [ x", "context"),
        pytest.param("keepBoth", f"SET big {'x' * 70_000}", "at most", id="large"),
    ],
)
def test_a_bad_command_is_refused_and_changes_nothing(conflicts, line, says):
    store = Store(conflicts=conflicts)
    store.ask("a", "SET text words")
    store.ask("a", "INCR n")
    before = dict(store.sites["a"].table)
    assert says in store.ask("a", line)
    assert dict(store.sites["a"].table) == before


def test_siblings_elements_and_the_backlog_are_bounded(monkeypatch):
    monkeypatch.setattr(datatypes, "MAX_SIBLINGS", 2)
    monkeypatch.setattr(datatypes, "MAX_ELEMENTS", 2)
    monkeypatch.setattr(protocol, "MAX_OUTBOX", 3)
    siblings, lists = Store(conflicts="keepBoth"), Store(conflicts="merge")
    assert "2 siblings" in [siblings.ask("a", "MVSET x", b"", b"v") for _ in range(3)][2]
    assert "at most 2 elements" in [lists.ask("a", "RPUSH l v") for _ in range(3)][2]
    assert lists.ask("a", "INCR n") == 1
    assert lists.ask("a", "INCR n").startswith("-BUSY")
    lists.settle()
    assert lists.ask("a", "INCR n") == 2


def test_the_resource_passes_every_setting_and_has_the_protocols_defaults():
    settings = build_plan(MultiLeaderStoreSpec()).settings
    assert set(settings) == set(Settings.__struct_encode_fields__)
    assert SYSTEM.parse_settings(settings, {"site": ("a", "b")}) == Settings()


@pytest.mark.parametrize("delivery", ["causal", "asItComes"])
def test_a_site_that_has_lost_its_disk_is_not_ready_even_after_a_restart(delivery):
    store = Store("ab", delivery=delivery)
    store.ask("a", "SET old 1")
    store.settle()
    store.restart("a")
    store.ask("a", "SET newer 1")
    store.settle()
    assert store.sites["b"].why_not_ready({"b"}) is None

    store.contexts["b"] = Store("ab", delivery=delivery).contexts["b"]
    store.sites["b"] = Site(store.contexts["b"], DurableState())
    store.ask("a", "SET newest 1")
    store.settle()
    store.restart("b")
    assert store.ask("b", "GET old") is None
    assert_mentions(store.sites["b"].why_not_ready({"a", "b"}), "lost its disk", "apply it again")
    assert store.sites["a"].why_not_ready({"a", "b"}) is None
