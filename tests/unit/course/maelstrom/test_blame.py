"""A failure's explanation blames a node, and gives advice, only where the run has the evidence."""

import json

import pytest
from broadcast import NoGossip, OneHop
from echo import Echo, NoInReplyTo
from g_counter import NoCas, StaleRead
from g_set import GSet
from node import Node, read, update, write

from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.judge.scene import build_scene
from faultlab_course.maelstrom.judge.verdict import judge
from faultlab_course.maelstrom.workloads import WORKLOADS

from tests.support.sentences import assert_mentions
from tests.unit.course.maelstrom.staged import FINAL, decided, did, short, written
from tests.unit.course.maelstrom.virtual import judged, recorded


def traceback(frames=6):
    lines = [f'  File "node.py", line {number}, in handle\n    step()' for number in range(frames)]
    return "\n".join(["Traceback (most recent call last):", *lines, "KeyError: 'ecko'"])


def explained(node, options):
    record = recorded(node, options)
    decisive = judge(record).decisive
    return decisive, build_scene(record, decisive)


def log_lines(scene):
    return [line.text.decode() for excerpt in scene.logs for line in excerpt.lines]


class Hoards(GSet):
    def gossip(self):
        pass


@pytest.mark.parametrize("before_the_reply", [True, False])
def test_a_value_sent_during_the_final_reads_is_its_senders_fault(before_the_reply):
    class Late(Hoards):
        def on_read(self, message):
            elements = sorted(self.elements)
            if self.host.now() > 10:
                self.tell_others(elements)
                yield 0.3 * before_the_reply
            self.reply(message, value=elements)

    lost, scene = explained(Late, short("g-set", 2))
    add, final = lost.operations
    assert_mentions(
        lost.message,
        final.member,
        "12.0 s",
        f"lacks {add.value}",
        add.member,
        f"{add.start / SECOND:.1f} s",
        f"to {final.member}",
        "12.0 s",
        "final reads",
        absent="too late",
    )
    assert any(message.origin == add.member and b"merge" in message.body for message in scene.messages)


def test_of_a_chain_of_nodes_the_one_that_waited_is_named():
    class Chain(Hoards):
        def on_add(self, message):
            super().on_add(message)
            body = {"type": "merge", "elements": [message["body"]["element"]]}
            self.after(11.9 - self.host.now(), lambda: self.send("n1", body))

        def on_merge(self, message):
            super().on_merge(message)
            if self.id == "n1":
                self.after(0.2, lambda: self.send("n2", message["body"]))

    message = judged(Chain, short("g-set", 3, concurrency="1")).decisive.message
    assert_mentions(message, "n2", "never got 0", "spreading", "n0", "to n1", "11.9 s")

    class Slow(Chain):
        def on_read(self, message):
            yield 0.5 * (self.host.now() > 10)
            self.reply(message, value=sorted(self.elements) if self.id != "n2" else [])

    message = judged(Slow, short("g-set", 3, concurrency="1")).decisive.message
    assert_mentions(message, "n2", "n0", "to n1", "11.9 s", "too late", absent="spreading")


def test_no_node_is_blamed_for_the_networks_latency():
    message = judged(GSet, short("g-set", 2, latency=20_000)).decisive.message
    assert_mentions(message, "latency", absent=["n0 sent", "n1 sent"])


def test_a_retry_that_comes_too_late_is_reported_with_the_message_that_was_dropped():
    class RetriesLate(Hoards):
        def on_add(self, message):
            super().on_add(message)
            element = [message["body"]["element"]]
            self.tell_others(element)
            self.after(11.9 - self.host.now(), lambda: self.tell_others(element))

    message = judged(RetriesLate, short("g-set", 2, nemesis=("partition",), latency=200)).decisive.message
    assert_mentions(message, "partition", "again", "11.9 s", absent="never again")


def test_a_node_that_got_a_value_in_time_is_blamed_even_if_it_was_killed_before():
    class IgnoringMerges(GSet):
        def on_merge(self, message):
            self.send(message["src"], {"type": "noise"})  # The kill hits the node that talks most.

        def gossip(self):
            if self.id == "n0":
                super().gossip()
            else:
                self.send("n0", {"type": "noise"})

    record = recorded(IgnoringMerges, short("g-set", 2, nemesis=("kill",), concurrency="1"))
    assert record.injections[0].node == "n1"
    message = judge(record).decisive.message
    assert_mentions(message, "n1 got", "n0", "value 0", "final read")


def test_nothing_is_claimed_about_messages_whose_form_is_not_understood():
    class Bits(NoGossip):
        def on_broadcast(self, message):
            super().on_broadcast(message)
            self.send("n1", {"type": "bits", "bits": "x" * message["body"]["message"]})

        def on_bits(self, message):
            self.messages.append(len(message["body"]["bits"]))

    message = judged(Bits, short("broadcast", 3, concurrency="1")).decisive.message
    assert_mentions(message, "n2", "lacks 0", "n0", absent=["message", "messages", "sent", "never"])


def test_a_reply_without_in_reply_to_fails_the_protocol_quickly_and_is_shown():
    record = recorded(NoInReplyTo, short("echo", 2, time_limit=60))
    judgement = judge(record)
    assert decided(judgement) == ("Fail", "protocol")
    assert_mentions(judgement.decisive.message, "in_reply_to", "msg_id, 1")
    assert record.end_ns < 1.1 * SECOND
    scene_messages = build_scene(record, judgement.decisive).messages
    assert [json.loads(message.body)["type"] for message in scene_messages] == ["echo", "echo_ok"]


@pytest.mark.parametrize("extra_first", [True, False])
def test_such_a_message_beside_a_proper_reply_is_ignored_as_in_maelstrom(extra_first):
    class Both(Echo):
        def on_echo(self, message):
            extra = {"type": "echo_ok"}
            if extra_first:
                self.send(message["src"], extra)
            yield 2 * (self.host.now() > 1)
            super().on_echo(message)
            if not extra_first:
                self.send(message["src"], extra)

    assert judged(Both, short("echo")).verdict == "Pass"


def always_number_one(self, message):
    self.send(message["src"], {"type": "echo_ok", "echo": message["body"]["echo"], "in_reply_to": 1})


def too_slow(self, message):
    yield 6
    Echo.on_echo(self, message)


def calls_n1(self, message):
    if self.id == "n0":
        yield "n1", {"type": "echo", "echo": ""}
    Echo.on_echo(self, message)


@pytest.mark.parametrize(
    ("on_echo", "changes", "advice"),
    [
        (lambda self, _: self.log(traceback()), {}, ["echo", "n0", "`KeyError: 'ecko'`"]),
        (lambda *_: None, {}, ["n0", "before", "printed nothing"]),
        (lambda self, m: self.send(m["src"], m["body"]), {}, ["type echo_ok"]),
        (always_number_one, {}, ["in_reply_to", "msg_id, 2"]),
        (too_slow, {}, ["reply", "6.0 s"]),
        (calls_n1, {"nemesis": ("partition",)}, ["dropped", "n0", "n1"]),
        (lambda self, _: self.send("n1", {"type": "hello"}), {"nemesis": ("partition",)}, []),
    ],
)
def test_the_advice_on_a_missing_answer_follows_from_what_the_node_did(on_echo, changes, advice):
    node = type("Subject", (Node,), {"on_echo": on_echo})
    judgement = judged(node, short("echo", 2, concurrency="1", **changes))
    assert judgement.verdict == "Fail"
    assert_mentions(judgement.decisive.advice, *advice)
    assert bool(judgement.decisive.advice) == bool(advice)


def test_an_error_in_init_is_named_in_place_of_the_advice_to_flush():
    failure, _ = explained(
        type("Subject", (Node,), {"on_init": lambda s, _: s.log(traceback())}), short("echo")
    )
    assert_mentions(failure.advice, "init", "n0", "`KeyError: 'ecko'`", absent="flush")


@pytest.mark.parametrize("frames", [6, 100])
def test_a_traceback_is_shown_once_and_to_its_end(frames):
    class Raises(Node):
        def on_echo(self, _message):
            self.log("got echo\n" + traceback(frames))

    lines = log_lines(explained(Raises, short("echo"))[1])
    assert lines[:2] == ["got echo", "Traceback (most recent call last):"]
    assert lines[-1] == "KeyError: 'ecko'"
    assert len(lines) == min(2 * frames + 3, 42)


def test_an_error_in_the_background_is_shown_beside_a_lost_value():
    class GossipDies(GSet):
        def gossip(self):
            self.log(traceback())

    lost, scene = explained(GossipDies, short("g-set", 2))
    assert (lost.check.name, scene.logged.text) == ("nothingLost", "KeyError: 'ecko'")
    assert log_lines(scene) == traceback().splitlines()


def test_a_reply_that_does_not_fit_is_shown_with_its_own_request_and_no_other():
    class SlowAndWrong(Echo):
        def on_echo(self, message):
            if message["src"] == "c1":
                return super().on_echo(message)
            return self.after(1, lambda: self.reply(message))

    _, scene = explained(SlowAndWrong, short("echo", concurrency="2"))
    assert [(message.origin, message.dest) for message in scene.messages] == [("c0", "n0"), ("n0", "c0")]


def test_a_stale_answer_is_not_blamed_if_the_node_asked_again():
    class CountsTwice(Node):
        def on_add(self, message):
            yield from write("seq-kv", "sum", f"{self.id} {self.host.now()}")
            self.reply(message)

        def on_read(self, message):
            yield from read("seq-kv", "sum", 0)
            yield from write("seq-kv", "fresh", self.host.now() + self.ids.index(self.id))
            yield from read("seq-kv", "sum", 0)
            self.reply(message, value=-1 if self.id == "n1" else self.total)

        def receive(self, message):
            totals.append(message["body"].get("delta", 0))
            self.total = sum(totals)
            super().receive(message)

    totals = []
    wrong, scene = explained(CountsTwice, short("g-counter", 2))
    assert wrong.operations[0].member == "n1"
    assert any(message.note for message in scene.messages)
    assert scene.stale is None


@pytest.mark.parametrize(
    ("finals", "advice"),
    [
        ([12, 12], ["more than", "adds"]),
        ([7, 10], ["n1 ended with that sum"]),
        ([7, 3], ["disagree", 3, 7]),
        ([7, 7], ["All nodes"]),
        ([7, None], []),
        ([7], []),
    ],
)
def test_the_advice_on_a_counter_follows_from_the_final_values(finals, advice):
    reads = [
        did(FINAL, "read", None, value, on=f"n{number}", outcome="fail" if value is None else "ok")
        for number, value in enumerate(finals)
    ]
    (found,) = WORKLOADS["g-counter"].judge(written("g-counter", len(finals), did(1, "add", 10), *reads))
    assert_mentions(found.advice, *advice)
    assert bool(found.advice) == bool(advice)


@pytest.mark.parametrize(
    "fields",
    [
        lambda _: {"hops": 0},
        lambda _: {"message": 0},
        lambda _: {"path": [0]},
        lambda sent: {"seq": sent},
        lambda sent: {"clock": [sent, 0, 0]},
    ],
)
def test_a_number_that_equals_a_value_by_chance_does_not_blame_the_receiver(fields):
    class ForgetsTheValue(NoGossip):
        def on_broadcast(self, message):
            for peer in self.others:
                self.send(peer, {"type": "hint", **fields(len(self.messages))})
            super().on_broadcast(message)

    lost = judged(ForgetsTheValue, short("broadcast", 3)).decisive
    add, final = lost.operations
    assert_mentions(
        lost.message,
        final.member,
        f"never got {add.value}",
        add.member,
        f"{add.start / SECOND:.1f} s",
        "none",
        "number",
    )
    assert [(message.origin, json.loads(message.body)["type"]) for message in lost.messages] == [
        (add.member, "hint")
    ]


def test_if_only_a_doubtful_number_is_lost_nothing_is_claimed_about_messages():
    class SkipsZero(NoGossip):
        def on_broadcast(self, message):
            super().on_broadcast(message)
            for peer in self.others:
                self.send(peer, {"type": "hint", "hops": 0, "value": message["body"]["message"] or None})

        def on_hint(self, message):
            self.messages += filter(None, [message["body"]["value"]])

    message = judged(SkipsZero, short("broadcast", 3)).decisive.message
    assert_mentions(message, "lacks 0", "took", absent=["message", "messages", "sent", "never"])


def test_the_log_of_the_blamed_receiver_comes_first():
    class WrongKey(NoGossip):
        def on_broadcast(self, message):
            super().on_broadcast(message)
            self.log("sending")
            self.send("n1", {"type": "hint", "value": message["body"]["message"]})

        def on_hint(self, _message):
            self.log("cannot handle it")

    lost, scene = explained(WrongKey, short("broadcast", 2, concurrency="1"))
    assert_mentions(lost.message, "n1 got", "n0", "value 0")
    assert (scene.logs[0].node, scene.logs[0].lines[0].text) == ("n1", b"cannot handle it")


def test_the_log_of_a_node_that_did_not_pass_a_value_on_is_shown():
    class Logs(OneHop):
        def learn(self, item, source):
            self.log(f"learned {item}")
            super().learn(item, source)

    lost, scene = explained(Logs, short("broadcast", 3, topology="line", concurrency="1"))
    assert_mentions(lost.message, "reached n1", "nobody")
    assert (scene.logs[0].node, scene.logs[0].lines[0].text) == ("n1", b"learned 0")


class Waits(Node):
    def on_echo(self, message):
        yield "n1", {"type": "ask"}
        Echo.on_echo(self, message)

    def on_ask(self, message):
        pass


def test_a_call_that_a_peer_never_answers_is_named():
    failure, scene = explained(Waits, short("echo", 2, concurrency="1"))
    assert_mentions(failure.advice, "echo", "n0", "n1", "no reply")
    assert [json.loads(message.body)["type"] for message in scene.messages] == ["echo", "ask"]


def test_a_node_that_falls_silent_after_a_call_is_told_that_the_reply_came():
    class Blocks(Waits):
        def on_ask(self, message):
            self.reply(message)

        def on_echo(self, message):
            self.receive = lambda _: None
            return super().on_echo(message)

    failure, scene = explained(Blocks, short("echo", 2, concurrency="1"))
    assert_mentions(failure.advice, "echo", "n0", "n1", "replied", "n0 printed", absent="no reply")
    assert [json.loads(message.body)["type"] for message in scene.messages] == ["echo", "ask", "ask_ok"]


@pytest.mark.parametrize("answered", [True, False])
def test_a_heartbeat_is_not_taken_for_a_call_in_vain(answered):
    class Beats(Node):
        def started(self):
            self.call("n1", {"type": "beat"}, lambda _: None)
            self.after(0.5, self.started)

        def on_beat(self, message):
            if answered:
                self.reply(message)

        def on_echo(self, message):
            pass

    assert judged(Beats, short("echo", 2, concurrency="1")).decisive.advice == ""


@pytest.mark.parametrize("store", ["seq-kv", "lin-kv"])
@pytest.mark.parametrize("seed", range(3))
def test_a_lost_update_is_reported_with_the_read_and_both_writes(store, seed):
    class Overwrites(Node):
        def on_add(self, message):
            value = yield from read(store, "sum", 0)
            yield 0.05
            yield from write(store, "sum", value + message["body"]["delta"])
            self.reply(message)

        def on_read(self, message):
            self.reply(message, value=(yield from read(store, "sum", 0)))

    wrong, scene = explained(Overwrites, short("g-counter", 3, rate=100, seed=seed))
    assert wrong.advice.startswith("An update was lost: ")
    assert all(message in scene.messages for message in wrong.messages)
    add, _, answer, other, own = (json.loads(message.body) for message in wrong.messages)
    assert own["value"] == answer.get("value", 0) + add["delta"]
    assert other["value"] != answer.get("value", 0)
    writes = [message for message in wrong.messages if b'"write"' in message.body]
    assert writes[0].ended_ns <= writes[1].ended_ns
    assert f"{writes[1].origin} wrote {own['value']}," in wrong.advice
    assert_mentions(wrong.advice, f"become {other['value']}", f"{writes[0].origin}'s write")


def test_stale_final_reads_of_the_other_nodes_are_named():
    class Stale(NoCas, StaleRead):
        pass

    record = recorded(Stale, short("g-counter", 3, rate=100))
    stale = {
        message.dest
        for message in record.journal.messages
        if message.note and message.sent_ns >= record.final_ns
    }
    wrong = judge(record).decisive
    others = sorted(stale - {wrong.operations[0].member})
    assert others
    assert_mentions(wrong.advice, "seq-kv", " and ".join(others), "old value", "final read")


@pytest.mark.parametrize("own_key", [True, False])
def test_writes_that_replace_nothing_unseen_are_no_lost_update(own_key):
    class OffByOne(Node):
        def on_add(self, message):
            key, delta = self.id if own_key else "sum", message["body"]["delta"]
            if own_key:
                yield from write("seq-kv", key, (yield from read("seq-kv", key, 0)) + delta)
            else:
                yield from update("seq-kv", key, 0, lambda value: value + delta)
            self.reply(message)

        def on_read(self, message):
            self.reply(message, value=1)

    wrong = judged(OffByOne, short("g-counter", 3, rate=100, latency=5)).decisive
    assert_mentions(wrong.advice, "All nodes", absent="lost")
