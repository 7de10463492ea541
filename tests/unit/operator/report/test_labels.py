"""Labels of faults and operations: in the right position, whole, and true."""

import re
from itertools import combinations
from typing import Any

import pytest

from faultlab.contract.run import CheckRecord
from faultlab_operator.replay.proofs import extract_proofs
from faultlab_operator.replay.values import format_value
from faultlab_operator.report.evidence import describe_operation
from faultlab_operator.report.time_axis import LETTER_WIDTH, WIDTH, Band, TimeAxis, draw_chart

from tests.support.sentences import assert_mentions

ORDER = {"order": "69280374-o0-19", "item": "mug", "units": 2}


def test_a_faults_label_begins_or_ends_with_its_band_and_meets_no_other() -> None:
    starts = {"pauses shop-payments-0": 5, "kills shop-coordinator-0": 6, "kills shop-inventory-db-0": 7}
    starts |= {"cuts off shop-orders-0": 20, "kills a member just before the end of the run": 38}
    axis = TimeAxis(0, 40, tuple(Band(at, at + 1.5, label) for label, at in starts.items()), ())
    drawn = draw_chart(axis, 200, "", [], [], with_labels=True)
    top = float(re.findall(r'viewBox="0 (\S+)', drawn)[0])
    boxes = []
    for x, y, anchor, label in re.findall(
        r'"band-label" x="(\S+)" y="(\S+)" text-anchor="(\w+)">([^<]+)', drawn
    ):
        edge_s = starts[label] + (1.5 if anchor == "end" else 0)
        assert float(x) == pytest.approx(axis.x(edge_s), abs=0.01)
        left = float(x) - (LETTER_WIDTH * len(label) if anchor == "end" else 0)
        boxes.append((left, left + LETTER_WIDTH * len(label), float(y)))
    assert len(boxes) == len(starts)
    assert all(left >= 0 and right <= WIDTH and y - 12 >= top for left, right, y in boxes)
    for box, other in combinations(boxes, 2):
        assert box[1] <= other[0] or other[1] <= box[0] or abs(box[2] - other[2]) >= 14


@pytest.mark.parametrize(
    ("value", "of", "words"),
    [
        (ORDER, "order", "69280374-o0-19 (item mug, units 2)"),
        ({"value": "0-1", "replaces": ["0-0"], "context": "x" * 80}, "update", "0-1 (replaces [0-0])"),
        ({"a": 1, "b": None}, "read", "a 1, b nothing"),
        ({"spent": 85, "ledger": list(range(40)), "mails": {}}, "read", "spent 85 and 2 more entries"),
        ({"ledger": list(range(40))}, "read", "a record with 1 entry"),
        ([1, 2], "read", "[1, 2]"),
        (list(range(40)), "read", "[40 items, the last 39]"),
        (None, "read", "nothing"),
    ],
)
def test_a_value_is_put_into_words_instead_of_being_cut(value: Any, of: str, words: str) -> None:
    assert format_value(value, of) == words


def ordered(outcome: str, error: str | None = None) -> dict[str, Any]:
    times = {"startNs": 10**9, "endNs": 3 * 10**9}
    asked = {"index": 1, "process": 3, "f": "order", "key": "c0", "value": ORDER, "member": "shop-0"}
    return {**asked, **times, "outcome": outcome, "error": error}


def test_refused_operations_get_no_bars_within_which_they_took_effect() -> None:
    accepted, refused = (
        next(
            extract_proofs(
                [CheckRecord("blocked", "fail", 1, 0.0, "it blocks", {"operations": [operation]})], 0
            )
        )
        for operation in (ordered("ok"), ordered("fail", "a row is locked"))
    )
    (bar,) = accepted.operations
    assert_mentions(bar.did, "placed", "69280374-o0-19", "item mug", "units 2", "c0")
    assert not refused.operations
    assert_mentions(refused.events[0].message, "c0", "refused", "2.0 s", "a row is locked")
    assert_mentions(describe_operation(ordered("fail")), "69280374-o0-19", "mug", "failed", absent="placed")
