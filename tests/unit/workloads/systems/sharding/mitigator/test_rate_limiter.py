from faultlab.systems.sharding.mitigator.contract import (
    DropRule,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
)
from faultlab.systems.sharding.mitigator.rate_limiter import COOLDOWN_S, REVERSAL_WINDOW_S, RateLimiter
from faultlab.systems.sharding.placement.shard_map import Cached, SubSharded

BUDGET = 20
IN_PARTS = SubSharded(b"hits", 4)


def test_each_action_is_taken_back_by_its_opposite_and_no_other():
    actions = [
        (TransferLeadership(1, "b"), "a"),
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
        DropRule(IN_PARTS),
    ]
    for at, (action, before) in enumerate(actions):
        limiter = RateLimiter()
        limiter.record_action(action, 10, before)
        assert [limiter.is_reversal(action, 11) for action in opposites] == [
            at == index for index in range(5)
        ]
        assert not limiter.is_reversal(opposites[at], 10 + REVERSAL_WINDOW_S)


def test_one_reversal_is_open_in_five_minutes():
    limiter = RateLimiter()
    for shard in (1, 2):
        limiter.record_action(TransferLeadership(shard, "b"), 0, "a")
    back = [TransferLeadership(shard, "a") for shard in (1, 2)]
    assert [limiter.is_allowed(action, 100, BUDGET) for action in back] == [True, True]
    limiter.record_action(back[0], 100, "b")
    assert not limiter.is_allowed(back[1], 120, BUDGET)
    assert limiter.is_allowed(back[1], REVERSAL_WINDOW_S, BUDGET)


def test_a_shard_stays_for_a_while():
    limiter = RateLimiter()
    limiter.record_action(TransferLeadership(1, "b"), 0, "a")
    assert not limiter.is_allowed(TransferLeadership(1, "c"), COOLDOWN_S - 1, BUDGET)
    assert limiter.is_allowed(TransferLeadership(1, "c"), COOLDOWN_S, BUDGET)


def test_what_does_not_help_is_left_alone_twice_as_long_each_time_until_it_helps():
    limiter, pauses, now_s = RateLimiter(), [], 0.0
    for helped in (False, False, False, True, False):
        limiter.record_outcome("a", {"cache"}, helped, now_s)
        began_s = now_s
        while limiter.is_backing_off("a", "cache", now_s):
            now_s += 1
        pauses.append(now_s - began_s)
        assert not limiter.is_backing_off("b", "cache", began_s)
    assert pauses == [60, 120, 240, 0, 60]
