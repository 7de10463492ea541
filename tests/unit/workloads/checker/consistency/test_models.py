"""Histories that separate the models, and the cases in which the checker must not guess."""

import math

import pytest

from faultlab.checker.consistency import CONSISTENCY_MODELS, causal, check_consistency, check_events
from faultlab.history import Event, HistoryError, pair_events

from benchmarks.common.synthetic_histories import Workload, apply_to_string, generate
from tests.support.sentences import Mentioning
from tests.unit.workloads.checker.conftest import history_of
from tests.unit.workloads.checker.consistency.notation import parse
from tests.unit.workloads.checker.consistency.oracle import GUARANTEES

ORDERED = [model for model in CONSISTENCY_MODELS if model != "eventual"]
COMMIT_ORDER = "sequential causalConvergence causal readAtomic readCommitted"
S = 10**9


@pytest.mark.parametrize(
    ("history", "keeps", "breaks"),
    [
        ("wx1 | wy1 | rx1 ry0 | ry1 rx0", "causalMemory causalConvergence", "sequential"),
        ("wx1 ry0 | wy1 rx0", "causalMemory causalConvergence", "sequential"),
        ("wx1 rx2 | wx2 rx1", "causalMemory session", "causalConvergence"),
        ("wz1 wx1 wy1 | wx2 rz0 ry1 rx2", "causalConvergence session", "causalMemory"),
        ("aL1 | aL2 rL2 rL12", "causalConvergence", "causalMemory"),
        ("wx1 | wx2 | rx1 rx2 rx1", "causal", "causalMemory causalConvergence monotonicReads"),
        ("wx1 wy1 | ry1 wz1 | rz1 rx0", "session", "causal"),
        ("wx1 rx2 rx1 | wx2", " ".join(GUARANTEES), "session"),
        ("wx1? rx0 rx1", "sequential readYourWrites", ""),
        ("wx1 wy1? rx0", "", "readYourWrites"),
        ("wx1+wy1 | ry0+rx1", "readCommitted", "readAtomic"),
        ("wx1+wy1 | rx1+ry0", "", "readCommitted"),
        ("wx1 | rx1+wy1 | ry1+rx0", "readAtomic", "causal"),
        ("rx0+wx1 | rx0+wx2", "causal", "sequential"),
        ("aL1 | aL2+rL12+aL3 | rL123", "sequential causal", ""),
        ("aL1+aM1 | aL2+aM2 | rL12 | rM2", "causalMemory session", COMMIT_ORDER),
        ("aL1+aM1 | aL2+aM2+rM2 | rL12", "causalMemory session", COMMIT_ORDER),
        ("aL1+aM1? | aL2+aM2 | rL2 | rM2", COMMIT_ORDER, ""),
        ("aL1 | aL2+rL12 | aL3+rL13", "causalMemory session", COMMIT_ORDER),
        ("aL1 | aL2 | aL3+rL13 | rL123", "causalMemory session", COMMIT_ORDER),
        ("wx1 | rx1+rx0", "readYourWrites", "monotonicReads"),
        ("wx1 wy1 | rx0+ry1", "session readAtomic", "causal"),
        ("wx1+wy1? | ry1 rx0", "readCommitted", "monotonicWrites"),
        ("wx1 | rx1+wy1 | ry1 rx0", "monotonicWrites", "writesFollowReads"),
    ],
)
def test_a_history_separates_models(history: str, keeps: str, breaks: str) -> None:
    expected = dict.fromkeys(keeps.split(), "valid") | dict.fromkeys(breaks.split(), "invalid")
    assert {model: check_events(parse(history), model).result for model in expected} == expected


@pytest.mark.parametrize(
    ("history", "guarantee", "kinds"),
    [
        ("wx1 rx0", "readYourWrites", "session rw"),
        ("aL1 | rL1 rL", "monotonicReads", "wr session rw"),
        ("aL1 aL2 | rL2", "monotonicWrites", "session wr rw"),
        ("aL1 aL2 | rL21", "monotonicWrites", "session ww"),
        ("wx1 | rx1 wy1 | ry1 rx0", "writesFollowReads", "wr session wr session rw"),
    ],
)
def test_each_session_guarantee_breaks_alone(history: str, guarantee: str, kinds: str) -> None:
    found = {model: check_events(parse(history), model) for model in (*GUARANTEES, "session")}
    assert [model for model, report in found.items() if report.result == "invalid"] == [guarantee, "session"]
    assert [step.kind for step in found[guarantee].cycle] == kinds.split()


@pytest.mark.parametrize(
    ("history", "anomaly"),
    [
        ("rx1", "thin-air read"),
        ("wx1! | rx1", "aborted read"),
        ("aL1! | rL1", "aborted read"),
        ("wx1+wx2 | rx1", "intermediate read"),
        ("aL1+aL2 | rL1", "intermediate read"),
        ("wx1+rx0", "internal inconsistency"),
        ("aL1+rL", "internal inconsistency"),
        ("aL1 | rL11", "duplicate element"),
        ("aL1+rL11", "duplicate element"),
        ("wx1+ry1 | wy1+rx1", "cyclic information flow"),
        ("rx1+wx1", "cyclic information flow"),
        ("rx1 wy1 | ry1 wx1", "cyclic information flow"),
    ],
)
def test_no_model_allows(history: str, anomaly: str) -> None:
    assert {check_events(parse(history), model).anomaly for model in ORDERED} == {anomaly}


@pytest.mark.parametrize("empty", ["", []])
@pytest.mark.parametrize(
    ("f", "value", "anomaly"),
    [
        ("write", "same", "aborted read"),
        ("write", 1, "thin-air read"),
        ("append", "1,", None),
        ("delete", None, None),
    ],
)
def test_after_a_failed_write_only_a_list_may_be_read_as_empty(empty, f, value, anomaly) -> None:
    value = empty if value == "same" else value
    events = [
        Event(0, "invoke", f, "x", value, 0),
        Event(0, "fail", f, "x", value, 1),
        Event(0, "invoke", "read", "x", None, 2),
        Event(0, "ok", "read", "x", empty, 3),
    ]
    answers = [check_events(events, model) for model in ORDERED]
    assert {(report.result, report.anomaly or None) for report in answers} == {
        ("invalid" if anomaly else "valid", anomaly)
    }


def test_a_write_cycle_says_why_an_append_that_nobody_read_came_later() -> None:
    found = check_events(parse("aL1+aM1 | aL2+aM2 | rL12 | rM2"), "readCommitted")
    assert found.anomaly == "write cycle"
    assert [step.why for step in found.cycle] == [
        Mentioning("#5", "#1 before #3", "L"),
        Mentioning("#7", "#3", "M", "without #1", "#1", "later"),
    ]


@pytest.mark.parametrize(("f", "verdict"), [("add", "valid"), ("update", "valid"), ("append", "invalid")])
def test_members_may_list_a_set_in_any_order(f: str, verdict: str) -> None:
    events = parse("aL1 rL12 | aL2 rL21")
    for event in events:
        event.time += 5 * S * (event.f == "read")
        event.f = f if event.f == "append" else event.f
    assert check_events(events, "eventual").result == verdict


def test_sequential_searches_where_no_edge_is_forced() -> None:
    """Both writes of each key precede both reads of the other, so each order of x rules out both of y."""
    writers = "wx1 wa1 | wx2 wb1 | wy1 wc1 | wy2 wd1"
    readers = "rc1 rd1 rx1 | rc1 rd1 rx2 | ra1 rb1 ry1 | ra1 rb1 ry2"
    found = check_events(parse(f"{writers} | {readers}"), "sequential")
    assert "assumed" in {step.kind for step in (*found.cycle, *found.premises)}
    words = readers.split()
    for at in (at for at, word in enumerate(words) if word != "|"):
        relaxed = " ".join(words[:at] + words[at + 1 :])
        assert check_events(parse(f"{writers} | {relaxed}"), "sequential").result == "valid"


def test_repeated_values_are_unknown_unless_other_reads_prove_a_violation() -> None:
    for history in ("wx1 wx2 wx1 | rx2 rx1", "wx1 wx0 rx0"):
        found = check_events(parse(history), "causal")
        assert found.result == "unknown"
        assert "write unique values" in found.message
        assert check_events(parse(f"{history} | wy1 ry0"), "causal").result == "invalid"


def test_versions_reveal_what_a_register_hides() -> None:
    events = parse("wx1 | wx2 rx1")
    assert check_events(events, "readYourWrites").result == "valid"
    for event in events[1::2]:
        event.version = event.value
    assert [step.kind for step in check_events(events, "readYourWrites").premises] == ["version"]


@pytest.mark.slow
@pytest.mark.parametrize("model", ORDERED)
def test_linearizable_histories_satisfy_every_model(model: str) -> None:
    lists = Workload(400, apply=apply_to_string, weights={"get": 1, "append": 1}, info=0.05)
    for workload in (Workload(400, info=0.05), lists):
        assert check_events(generate(workload, 1), model).result == "valid"


@pytest.mark.parametrize(
    ("limit", "message"), [("time_limit_s", "out of time"), ("memory_limit_mb", "out of memory")]
)
def test_a_limit_gives_unknown(limit: str, message: str) -> None:
    found = check_consistency(pair_events(parse("wx1 rx0")), "sequential", **{limit: 0})
    assert found.result == "unknown"
    assert message in found.message


def test_a_session_cannot_run_two_operations_at_once() -> None:
    events = parse("wx1 rx0")
    events[1].time = 9
    with pytest.raises(HistoryError, match="same session"):
        check_events(events, "session")


@pytest.mark.parametrize(
    ("history", "read_s", "nemesis", "verdict"),
    [
        ("wx1 rx2 | wx2 rx2", 5, "start stop", "valid"),
        ("wx1 rx1 | wx2 rx2", 5, "kill start", "invalid"),
        ("wx1 rx1 | wx2 rx2", 5, "start", "unknown"),
        ("wx1 rx1 | wx2 rx2", 3, "start stop", "unknown"),
        ("wx1 rx1 | wx2 rx2", 0, "", "unknown"),
        ("wx1 rx1 | rx1 | wx2", 5, "", "unknown"),
        ("wx1 rx1 wy1 | rx1", 5, "", "unknown"),
    ],
)
def test_eventual_needs_quiet_a_healed_network_and_every_member(
    history: str, read_s: int, nemesis: str, verdict: str
) -> None:
    events = parse(history)
    for event in events:
        event.time += read_s * S * (event.f == "read")
        event.member = None if event.session is None else f"m-{event.session}"
    events += [Event("nemesis", "info", f, None, None, 3 * S) for f in nemesis.split()]
    assert check_events(events, "eventual").result == verdict
    assert check_consistency(pair_events(events), "eventual", healed_ns=math.inf).result == "unknown"


@pytest.mark.parametrize(("version", "result"), [(3, "valid"), (1, "invalid")])
def test_a_version_tells_which_write_of_a_repeated_value_was_read(version: int, result: str) -> None:
    events = parse("wx1 wx2 wx1 rx1")
    for completion, number in zip(events[1::2], (1, 2, 3, version), strict=True):
        completion.version = number
    assert check_events(events, "readYourWrites").result == result


@pytest.mark.parametrize(("text", "result"), [("abcd", "valid"), ("ab", "invalid"), ("cdab", "invalid")])
def test_appended_strings_of_one_length_need_no_separator(text: str, result: str) -> None:
    events = history_of((0, "append", "ab", 0, 1), (0, "append", "cd", 2, 3), (0, "read", text, 4, 5))
    assert check_events(events, "sequential").result == result


@pytest.mark.parametrize(
    ("history", "result"), [("wx1 rx2 | wx2 rx1", "valid"), ("wx1 | wx2 rx1 rx2", "invalid")]
)
def test_many_sessions_without_a_sequential_order_are_checked_one_by_one(history: str, result: str) -> None:
    bystanders = " | rz0" * causal._MAX_SEPARATE_SESSIONS
    assert check_events(parse(history + bystanders), "causalMemory").result == result
