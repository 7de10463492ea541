"""1,008 damaged logs: the right decision for each, by where the damage lies."""

import pytest

from faultlab.systems.raft.core.messages import Entry, HardState
from faultlab.systems.raft.storage.errors import DamagedLog

from tests.unit.workloads.systems.raft.storage.damage import KINDS, LOCATIONS, SEEDS_EACH, Case, make_case


@pytest.mark.slow
@pytest.mark.parametrize("where", LOCATIONS)
@pytest.mark.parametrize("kind", KINDS)
def test_a_damaged_log_is_refused_or_cut_off_by_where_the_damage_lies(kind: str, where: str) -> None:
    """Acknowledged groups are lost in one case only: the disk zeroed or cut the log's end after a sync."""
    loses_groups = where == "last" and kind in ("cut", "torn", "zeroed")
    for seed in range(SEEDS_EACH):
        print("seed", seed)
        case = make_case(kind, where, seed)
        assert (case.lost_groups > 0) == loses_groups
        assert_refused_or_recovered(case)


def assert_refused_or_recovered(case: Case) -> None:
    before = case.image()
    if case.refused:
        with pytest.raises(DamagedLog) as raised:
            case.open()
        assert raised.value.path == case.damaged
        assert f"byte {raised.value.offset}" in str(raised.value)
        assert case.image() == before, "a refused log must be left as it is"
        return
    storage, recovered = case.open()
    assert case.expected is not None
    assert all(entry in case.written for entry in recovered.entries), "an entry was invented"
    assert recovered.snapshot == case.snapshot
    assert recovered.entries == [e for e in case.expected.entries if e.index > case.snapshot.index]
    assert recovered.hard_state.term == case.expected.hard_state.term
    assert recovered.hard_state.vote == case.expected.hard_state.vote

    last = recovered.entries[-1] if recovered.entries else recovered.snapshot
    more = Entry(last.index + 1, 99, b"more")
    storage.add_entries([more])
    storage.add_hard_state(HardState(99, "demo-1", 0))
    storage.close()
    storage, again = case.open()
    assert again.entries == [*recovered.entries, more], "a log must go on behind a tail that was cut off"
    assert again.truncated_bytes == 0
    storage.close()


def test_a_torn_tail_says_what_was_cut_off(caplog: pytest.LogCaptureFixture) -> None:
    storage, recovered = make_case("cut", "beyond", 1).open()
    storage.close()
    assert recovered.truncated_bytes > 0
    assert f"cut off {recovered.truncated_bytes} bytes" in caplog.text
