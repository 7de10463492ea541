"""Which requests a rule chooses, what is counted, and how bodies are patched."""

import json
import re
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from faultlab_chaos.contract.http import MAX_CALLERS, OTHER_CALLERS, HttpEffects, HttpMatch, HttpRule, Probe
from faultlab_chaos.relay.matching import Glob
from faultlab_chaos.relay.messages import Lease, Settings
from faultlab_chaos.relay.patching import CannotPatch, patch_body
from faultlab_chaos.relay.rules import Rules

from tests.support.budget import budget


def rules_with(**fields: Any) -> Rules:
    rules = Rules(Settings(80, probes=(Probe("/live", "my-check"),)))
    rules.replace([Lease(HttpRule("a", HttpEffects(delay_ms=100, jitter_ms=50), **fields), 10)])
    return rules


def chosen(rules: Rules, target: bytes = b"/", address: str = "10.0.0.1", agent: bytes = b"curl/8") -> bool:
    return rules.admit(address, b"POST", target, {b"user-agent": agent})[0] is not None


@budget(100)
@given(st.text("ab*", max_size=6), st.text("ab", max_size=6))
def test_a_glob_agrees_with_a_regular_expression(pattern: str, text: str) -> None:
    assert Glob(pattern).matches(text.encode()) == bool(re.fullmatch(pattern.replace("*", ".*"), text))


@pytest.mark.parametrize(
    ("match", "target", "expected"),
    [
        (HttpMatch(method="post", path="/charge*"), b"/charges/1", True),
        (HttpMatch(method="GET"), b"/", False),
        (HttpMatch(path="/charge"), b"/charge?id=1", True),
        (HttpMatch(path="/charge"), b"/charges", False),
        (HttpMatch(path="/charge"), b"http://shop:80/charge", True),
        (HttpMatch(path="/charge?*id=1"), b"/charge?a&id=1", True),
        (HttpMatch(path="/charge?*id=1"), b"/charge?id=2", False),
        (HttpMatch(path="/größe"), b"/gr%C3%B6%C3%9Fe", True),
        (HttpMatch(headers={"User-Agent": "curl/*"}), b"/", True),
        (HttpMatch(headers={"User-Agent": "curl"}), b"/", False),
        (HttpMatch(headers={"X-Absent": "*"}), b"/", False),
        (HttpMatch(callers=("::1", "10.0.0.0/24")), b"/", True),
        (HttpMatch(callers=("10.0.0.2",)), b"/", False),
        (HttpMatch(callers=()), b"/", False),
    ],
)
def test_a_request_matches_if_it_meets_every_condition(
    match: HttpMatch, target: bytes, expected: bool
) -> None:
    rules = rules_with(match=match)
    assert chosen(rules, target) == expected
    assert (rules.active[0].counts.seen, rules.active[0].counts.matched) == (1, expected)


@pytest.mark.parametrize("included", [False, True])
def test_probes_are_counted_apart_and_left_alone_unless_included(included: bool) -> None:
    rules = rules_with(match=HttpMatch(probes=included))
    assert chosen(rules, agent=b"kube-probe/1.33") == chosen(rules, b"/live", agent=b"my-check") == included
    assert chosen(rules, b"/other", agent=b"my-check")
    assert (rules.counts.probes, rules.counts.requests) == (2, 1)


def test_the_seed_decides_which_share_is_chosen_and_renewing_does_not_start_over() -> None:
    def draws(seed: int, renew: bool) -> list[bool]:
        rules = rules_with(percent=30, seed=seed)
        result = []
        for _ in range(2000):
            result.append(chosen(rules))
            if renew:
                rules.replace([Lease(rules.active[0].spec, 20)])
        return result

    assert draws(1, renew=False) == draws(1, renew=True) != draws(2, renew=False)
    assert 540 < sum(draws(1, renew=False)) < 660


def test_jitter_spreads_the_delay_both_ways() -> None:
    rules = rules_with()
    delays = [rules.admit("10.0.0.1", b"GET", b"/", {})[0].delay_s() for _ in range(200)]
    assert 0.05 <= min(delays) < 0.06
    assert 0.14 < max(delays) <= 0.15


def test_a_rule_keeps_its_counts_after_its_lease_has_run_out() -> None:
    rules = rules_with()
    rules.expire(9.9)
    assert chosen(rules)
    rules.expire(10)
    assert not chosen(rules)
    assert [(counts.active, counts.seen) for counts in rules.rule_counts()] == [(False, 1)]


def test_only_so_many_callers_are_counted_apart() -> None:
    rules = rules_with()
    for number in range(MAX_CALLERS + 5):
        chosen(rules, address=f"10.0.0.{number}")
    assert (len(rules.counts.callers), rules.counts.callers[OTHER_CALLERS]) == (MAX_CALLERS + 1, 5)


@pytest.mark.parametrize(
    "effects",
    [{"headers": {"a": "b\r\nc: d"}}, {"headers": {"a b": "c"}}, {"headers": {"TE": "x"}}, {"patch": "{"}],
)
def test_effects_that_would_garble_a_message_are_refused(effects: dict[str, Any]) -> None:
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert(effects, HttpEffects)


def test_a_caller_that_is_no_address_is_refused() -> None:
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert({"callers": ["shop"]}, HttpMatch)


def merge_patch(target: Any, patch: Any) -> Any:
    """The algorithm of RFC 7396, section 2."""
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merge_patch(result.get(name), value)
    return result


DOCUMENTS = st.recursive(
    st.sampled_from([None, 2, "{", [None]]), lambda inner: st.dictionaries(st.sampled_from("aä"), inner)
)


@pytest.mark.slow
@budget(60)
@given(DOCUMENTS, DOCUMENTS)
def test_a_patch_follows_the_rfc(target: Any, patch: Any) -> None:
    try:
        result = json.loads(
            patch_body(json.dumps(target, indent=1).encode(), b"", json.dumps(patch, indent=1))
        )
    except CannotPatch:
        result = target
    assert result == merge_patch(target, patch)


def test_a_patch_rounds_no_number() -> None:
    assert (
        patch_body(b'{"a":0.10000000000000000001}', b"", '{"b":1}') == b'{"a":0.10000000000000000001,"b":1}'
    )


@pytest.mark.parametrize("body", [b"[" * 100_000, b'{"a":"\xff"}', b""], ids=["deep", "latin", "empty"])
def test_a_body_that_cannot_be_parsed_is_not_patched(body: bytes) -> None:
    with pytest.raises(CannotPatch):
        patch_body(body, b"", '{"b":1}')


def test_a_renewed_rule_follows_its_callers_to_their_new_addresses() -> None:
    rules = rules_with(match=HttpMatch(callers=("10.0.0.1",)))
    assert chosen(rules)
    rules.replace([Lease(HttpRule("a", HttpEffects(delay_ms=100), HttpMatch(callers=("10.0.0.2",))), 10)])
    assert not chosen(rules)
    assert chosen(rules, address="10.0.0.2")
