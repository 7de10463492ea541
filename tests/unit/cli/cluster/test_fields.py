"""Refusals of unknown fields name those that there are."""

import pytest

from faultlab_cli.cluster.fields import add_field_hints

from tests.support.sentences import Fact, Mentioning, assert_mentions


@pytest.mark.parametrize(
    ("message", "instead"),
    [
        (
            'RaftCluster in version "v1alpha1" cannot be handled as a RaftCluster: strict decoding error: '
            'unknown field "spec.preVot"',
            "did you mean preVote?",
        ),
        (
            "failed to create typed patch object (/x; faultlab.dev/v1alpha1, Kind=ExistingSystem): "
            ".spec.selector.app: field not declared in schema",
            "spec.selector has matchExpressions, matchLabels",
        ),
        (
            'Scenario in version "v1alpha1" cannot be handled as a Scenario: strict decoding error: '
            'unknown field "spec.timeline[0].falt"',
            "did you mean fault or at?",
        ),
    ],
)
def test_an_unknown_field_is_reported_with_what_may_have_been_meant(message: str, instead: str) -> None:
    assert add_field_hints(message) == f"{message}; {instead}"


def test_messages_about_other_things_and_other_kinds_stay_as_they_are() -> None:
    for message in ("no", 'Pod in version "v1" cannot be handled as a Pod: unknown field "spec.x"'):
        assert add_field_hints(message) == message


def test_what_a_server_could_not_check_besides_is_left_out() -> None:
    noise = (
        ", <nil>: Invalid value: null: some validation rules were not checked because the object was "
        "invalid; correct the existing errors to complete validation"
    )
    message = (
        'x is invalid: [spec.speaks: Unsupported value: "postgres": supported values: "redis", "etcd"%s]'
    )
    assert add_field_hints(message % noise) == message % ""


@pytest.mark.parametrize(
    ("error", "says"),
    [
        (
            '.spec.percent: expected numeric (int or float), got &value.valueUnstructured{Value:"33%"}',
            ["spec.percent:", "number", "without quotes"],
        ),
        (
            ".spec.headers.Retry-After: expected string, got &value.valueUnstructured{Value:1}",
            ["spec.headers.Retry-After:", "string", "in quotes"],
        ),
        (
            ".spec.delay: expected map, got &{2s}",
            ["spec.delay:", "object", "{time: ...}", "jitter, time"],
        ),
        (
            "errors:\n  .spec.headers: expected map, got &{[a]}\n  .spec.reset: expected boolean, got &{no}",
            ["errors: spec.headers:", "object", "{name: value}", "spec.reset:", "true or false"],
        ),
    ],
)
def test_a_value_of_the_wrong_type_is_reported_with_what_to_write(error: str, says: list[Fact]) -> None:
    message = f"failed to create typed patch object (s/bad; faultlab.dev/v1alpha1, Kind=HttpFault): {error}"
    hinted = add_field_hints(message)
    assert_mentions(hinted, 'HttpFault "bad" is invalid:', *says, absent=["typed patch", "expected"])
    assert hinted.count("\n") == error.count("\n")


def test_a_refusal_has_one_error_on_each_line_and_no_long_list_of_values() -> None:
    supported = ", ".join(f'"{name}"' for name in ["linearizable", *(f"check{n}" for n in range(90))])
    message = (
        f'Scenario "a" is invalid: [spec.expect[0].check: Unsupported value: "linearisable": '
        f"supported values: {supported}, "
        f'spec.expect[1].check: Unsupported value: "zzz": supported values: {supported}, '
        "spec.timeline[0].at: Required value]"
    )
    assert add_field_hints(message).splitlines() == [
        'Scenario "a" is invalid:',
        Mentioning("spec.expect[0].check:", '"linearisable"', "linearizable?", absent="check0"),
        Mentioning("spec.expect[1].check:", '"zzz"', "`faultlab explain`", 91, absent="check0"),
        "  spec.timeline[0].at: Required value",
    ]
