"""The same requests to the embedded API server and to a real one get the same answers: code, warnings, body.

What may differ (uids, times, versions, generated names) is removed first; what differs for a reason is
declared next to the conversations, and listed in docs/contributing/parity.md.
"""

from collections import Counter
from typing import Any

import pytest

from tests.parity.book import ALL_DECLARED, CONVERSATIONS, undeclared
from tests.parity.conversation import CATEGORIES, Conversation
from tests.support import ROOT

# The session's servers start in the first test and go in the last, which waits for namespaces on a cluster.
pytestmark = [pytest.mark.parity, pytest.mark.timeout(600)]
DOCS = ROOT / "docs" / "contributing" / "parity.md"
MIN_REQUESTS = 150
MIN_REQUESTS_PER_CATEGORY = 10


@pytest.mark.parametrize("talk", CONVERSATIONS, ids=lambda talk: talk.id)
def test_both_servers_answer_alike(record: Any, talk: Conversation) -> None:
    unexpected = undeclared(record.of(talk))
    assert not unexpected, "\n" + unexpected


def test_every_declared_difference_is_seen(record: Any) -> None:
    every = [found for talk in CONVERSATIONS for found in record.of(talk)]
    unused: list[str] = []
    for declared in ALL_DECLARED:
        for match in declared.matches:
            is_seen = any(match.covers(found.step, found.difference) for found in every)
            if match.always and not is_seen:
                unused.append(f"{declared.id}: {match}")
    assert not unused, "these differ no more: remove them here and from docs/contributing/parity.md"


def test_every_declared_difference_is_documented_with_its_reason() -> None:
    text = DOCS.read_text()
    missing = [declared.row for declared in ALL_DECLARED if declared.row not in text]
    assert not missing, (
        "rows for docs/contributing/parity.md, Differences found by comparison:\n" + "\n".join(missing)
    )


def test_every_documented_difference_is_declared() -> None:
    _, _, table = DOCS.read_text().partition("## Differences found by comparison")
    rows = [line for line in table.partition("\n## ")[0].splitlines() if line.startswith("| ")][1:]
    assert sorted(rows) == sorted(declared.row for declared in ALL_DECLARED)


def test_every_category_is_compared_often_enough() -> None:
    counts: Counter[str] = Counter()
    for talk in CONVERSATIONS:
        counts[talk.category] += talk.count()
    few = {
        category: counts[category] for category in CATEGORIES if counts[category] < MIN_REQUESTS_PER_CATEGORY
    }
    assert not few, f"fewer than {MIN_REQUESTS_PER_CATEGORY} compared requests"
    assert counts.total() >= MIN_REQUESTS


def test_no_two_conversations_share_a_name() -> None:
    twice = [name for name, count in Counter(talk.id for talk in CONVERSATIONS).items() if count > 1]
    assert not twice
