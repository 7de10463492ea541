"""The four services, asked as a node asks them."""

import pytest

from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.router import services

from tests.support.sentences import assert_mentions
from tests.unit.course.maelstrom.staged import Wires

SEEDS = range(60)


def cas(wires, node, service, old, new, key="k", **more):
    answer = wires.ask(node, service, "cas", key=key, to=new, **{"from": old}, **more)
    return answer.get("code", answer["type"])


def read(wires, node, service, key="k"):
    return wires.ask(node, service, "read", key=key).get("value")


def after_writes(seed, count):
    """n0 has written 1, 2, ... to seq-kv, and n1 has never asked."""
    wires = Wires(seed=seed)
    for value in range(1, count + 1):
        wires.ask("n0", "seq-kv", "write", key="k", value=value)
    return wires


@pytest.mark.parametrize("service", ["lin-kv", "seq-kv"])
def test_a_store_is_a_register_for_one_sender(service):
    wires = Wires()
    assert wires.ask("n0", service, "read", key="k")["code"] == 20
    assert cas(wires, "n0", service, 1, 2) == 20
    assert cas(wires, "n0", service, 1, 2, create_if_not_exists=True) == "cas_ok"
    assert cas(wires, "n0", service, 1, 3, create_if_not_exists=True) == 22
    assert wires.ask("n0", service, "read", key="k") == {"type": "read_ok", "value": 2, "in_reply_to": 1}
    assert cas(wires, "n0", service, 2, 3) == "cas_ok"
    assert read(wires, "n0", service) == 3
    assert wires.ask("n0", service, "write", key="k", value=None) == {"type": "write_ok", "in_reply_to": 1}
    assert cas(wires, "n0", service, None, 4) == "cas_ok"


def test_keys_and_values_are_compared_by_value():
    wires = Wires()
    wires.ask("n0", "lin-kv", "write", key={"a": 1, "b": 2}, value={"x": [1], "y": 2})
    assert cas(wires, "n1", "lin-kv", {"y": 2, "x": [1]}, 1, key={"b": 2, "a": 1}) == "cas_ok"
    assert cas(wires, "n1", "lin-kv", True, 2, key={"a": 1, "b": 2}) == 22
    wires.ask("n0", "lin-kv", "write", key=7, value=1)
    assert read(wires, "n1", "lin-kv", "7") is None


def test_lin_kv_is_current_for_every_sender_and_the_stores_share_nothing():
    wires = Wires()
    for value in range(30):
        wires.ask("n0", "lin-kv", "write", key="k", value=value)
        assert read(wires, "n1", "lin-kv") == value
    assert read(wires, "n0", "seq-kv") is read(wires, "n0", "lww-kv") is None


@pytest.mark.parametrize(
    ("service", "kind", "fields", "code"),
    [
        ("lin-kv", "delete", {"key": 1}, 10),
        ("lin-kv", ["read"], {"key": 1}, 10),
        ("seq-kv", "write", {"key": 1}, 12),
        ("lww-kv", "cas", {"key": 1, "to": 2}, 12),
        ("lin-tso", "read", {}, 10),
    ],
)
def test_a_bad_request_gets_an_error(service, kind, fields, code):
    assert Wires().ask("n0", service, kind, **fields)["code"] == code


def test_an_answer_to_a_service_gets_no_answer():
    wires = Wires()
    wires.say("n0", "lin-kv", type="error", code=10, in_reply_to=1)
    assert wires.got["n0"] == []


def test_timestamps_count_from_zero_across_senders():
    wires = Wires()
    assert [wires.ask(node, "lin-tso", "ts")["ts"] for node in ("n0", "n1", "n0")] == [0, 1, 2]


def test_a_service_answers_the_client_that_a_proxy_names():
    wires = Wires()
    wires.say("n0", "lin-tso", "c0", type="ts", msg_id=9)
    assert [message["body"] for message in wires.got["c0"]] == [{"type": "ts_ok", "ts": 0, "in_reply_to": 9}]


def test_seq_kv_reads_any_state_since_the_senders_last():
    assert {read(after_writes(seed, 3), "n1", "seq-kv") for seed in SEEDS} == {None, 1, 2, 3}


def test_seq_kv_keeps_32_states():
    wires = Wires(nodes=100)
    seen = set()
    for base in range(0, 400, 100):
        for value in range(1, 41):
            wires.ask("n0", "seq-kv", "write", key="k", value=base + value)
        seen |= {read(wires, f"n{number}", "seq-kv") - base for number in range(1, 100)}
    assert seen == set(range(9, 41))


def test_seq_kv_never_takes_a_sender_back_and_repeated_reads_catch_up():
    for seed in range(10):
        wires = after_writes(seed, 10)
        values = [read(wires, "n1", "seq-kv") or 0 for _ in range(30)]
        assert values == sorted(values)
        assert values[-1] == 10


def test_a_fresh_write_to_any_key_makes_the_next_read_current():
    for seed in range(20):
        wires = after_writes(seed, 5)
        wires.ask("n1", "seq-kv", "write", key="other", value="fresh")
        assert read(wires, "n1", "seq-kv") == 5


@pytest.mark.parametrize(
    ("kind", "fields", "answer"),
    [
        pytest.param("cas", {"from": 3, "to": 4}, "error", id="a cas that would succeed now"),
        pytest.param("cas", {"from": 1, "to": 1}, "cas_ok", id="a cas from x to x"),
        pytest.param("write", {"value": 1}, "write_ok", id="a write of the value that is there"),
    ],
)
def test_a_request_that_changes_nothing_in_an_old_state_is_answered_there(kind, fields, answer):
    wires = after_writes(0, 1)
    wires.ask("n1", "seq-kv", "write", key="other", value=0)
    for value in (2, 3):
        wires.ask("n0", "seq-kv", "write", key="k", value=value)
    wires.services.sequential.answer_from_oldest()
    assert wires.ask("n1", "seq-kv", kind, key="k", **fields)["type"] == answer
    assert read(wires, "n1", "seq-kv") == 1
    assert read(wires, "n0", "seq-kv") == 3


def test_a_cas_that_fits_only_an_old_state_fails_and_makes_its_sender_current():
    wires = after_writes(0, 1)
    wires.ask("n1", "seq-kv", "write", key="other", value=0)
    wires.ask("n0", "seq-kv", "write", key="k", value=2)
    wires.services.sequential.answer_from_oldest()
    assert cas(wires, "n1", "seq-kv", 1, 9) == 22
    assert read(wires, "n1", "seq-kv") == 2


def test_for_the_final_reads_only_the_first_answer_is_the_oldest():
    for seed in range(10):
        wires = after_writes(seed, 2)
        wires.services.sequential.answer_from_oldest()
        values = [read(wires, "n1", "seq-kv") for _ in range(30)]
        assert (values[0], values[-1]) == (None, 2)


def test_only_a_stale_answer_has_a_note_which_names_the_first_write_that_it_missed():
    wires = Wires()
    for value in (1, 2):
        wires.wait(1.5)
        wires.ask("n0", "seq-kv", "write", key="k", value=value)
    wires.services.sequential.answer_from_oldest()
    read(wires, "n1", "seq-kv", "untouched")
    read(wires, "n0", "seq-kv")
    read(wires, "n1", "seq-kv")
    *others, stale = wires.network.journal.messages
    assert not any(message.note for message in others)
    assert_mentions(stale.note, "seq-kv", "state 0 of 2", "n0's write", "1.50 s", '"k"', 2)


def test_lww_kv_has_a_write_on_one_replica_first_and_then_on_both():
    wires = Wires()
    wires.ask("n0", "lww-kv", "write", key="k", value=1)
    assert {read(wires, "n0", "lww-kv") for _ in range(30)} == {None, 1}
    wires.wait(1)
    assert {read(wires, "n0", "lww-kv") for _ in range(30)} == {1}
    assert cas(wires, "n0", "lww-kv", 0, 1, key="new", create_if_not_exists=True) == 20


def test_lww_kv_converges_but_not_always_on_the_latest_write():
    winners = set()
    for seed in range(20):
        wires = Wires(seed=seed)
        for value in (1, 2, 3):
            wires.ask("n0", "lww-kv", "write", key="k", value=value)
        wires.wait(1)
        (winner,) = {read(wires, "n1", "lww-kv") for _ in range(20)}
        winners.add(winner)
        wires.ask("n0", "lww-kv", "write", key="k", value="later")
        wires.wait(1)
        assert read(wires, "n1", "lww-kv") == "later"
    assert winners == {2, 3}


@pytest.mark.parametrize("service", ["lin-kv", "seq-kv", "lww-kv"])
def test_a_store_is_bounded_and_overwriting_does_not_fill_it(service, monkeypatch):
    monkeypatch.setattr(services, "MAX_STORE_BYTES", 1000)
    wires = Wires()
    for value in range(100):
        wires.ask("n1", service, "write", key="k", value=value)
    with pytest.raises(NodeError, match=f"n1 filled {service} beyond"):
        [wires.ask("n1", service, "write", key=key, value=0) for key in range(10)]
