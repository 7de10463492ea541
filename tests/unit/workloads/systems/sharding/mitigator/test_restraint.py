from faultlab.systems.sharding.mitigator.contract import (
    DropRule,
    LeadElsewhere,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
)
from faultlab.systems.sharding.mitigator.restraint import COOLDOWN_S, REVERSAL_S, Restraint
from faultlab.systems.sharding.placement.shard_map import Cached, SubSharded

BUDGET = 20
IN_PARTS = SubSharded(b"hits", 4)
ONCE_MORE = SubSharded(b"hits", 4, written=False)


def test_each_action_is_taken_back_by_its_opposite_and_no_other():
    actions = [
        (LeadElsewhere(1, "b"), "a"),
        (SplitShard(2, b"m", ("a", "b")), None),
        (SetReaders(3, 2), 0),
        (SetRule(Cached(b"k", 500)), None),
        (SetRule(IN_PARTS), None),
    ]
    opposites = [
        MoveShard(1, ("a", "c")),
        MergeShard(9, 2),
        SetReaders(3, 0),
        DropRule(Cached(b"k", 500)),
        SetRule(ONCE_MORE),
    ]
    for at, (action, before) in enumerate(actions):
        restraint = Restraint()
        restraint.did(action, 10, before)
        assert [restraint.takes_back(each, 11) for each in opposites] == [at == each for each in range(5)]
        assert not restraint.takes_back(opposites[at], 10 + REVERSAL_S)


def test_one_reversal_is_open_in_five_minutes():
    restraint = Restraint()
    for shard in (1, 2):
        restraint.did(LeadElsewhere(shard, "b"), 0, "a")
    back = [LeadElsewhere(shard, "a") for shard in (1, 2)]
    assert [restraint.may(each, 100, BUDGET) for each in back] == [True, True]
    restraint.did(back[0], 100, "b")
    assert not restraint.may(back[1], 120, BUDGET)
    assert restraint.may(back[1], REVERSAL_S, BUDGET)


def test_a_shard_stays_for_a_while():
    restraint = Restraint()
    restraint.did(LeadElsewhere(1, "b"), 0, "a")
    assert not restraint.may(LeadElsewhere(1, "c"), COOLDOWN_S - 1, BUDGET)
    assert restraint.may(LeadElsewhere(1, "c"), COOLDOWN_S, BUDGET)


def test_what_does_not_help_is_left_alone_twice_as_long_each_time_until_it_helps():
    restraint, pauses, now_s = Restraint(), [], 0.0
    for helped in (False, False, False, True, False):
        restraint.learn("a", {"cache"}, helped, now_s)
        began_s = now_s
        while restraint.is_barred("a", "cache", now_s):
            now_s += 1
        pauses.append(now_s - began_s)
        assert not restraint.is_barred("b", "cache", began_s)
    assert pauses == [60, 120, 240, 0, 60]
