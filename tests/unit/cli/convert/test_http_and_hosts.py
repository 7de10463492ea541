"""HTTPChaos and `externalTargets` convert, and what is lost on the way is said."""

from typing import Any

import pytest
import yaml

from faultlab_cli.convert.chaos_mesh import Converter
from faultlab_cli.convert.draft import Draft, NoEquivalent
from faultlab_cli.convert.experiments import convert_experiment
from faultlab_cli.errors import CliError

from tests.unit.cli.convert.test_convert import COMMON, DB, SYSTEM, WEB, manifest

pytestmark = pytest.mark.slow
REQUEST, RESPONSE = "HTTPChaos port: 80, target: Request, ", "HTTPChaos port: 80, target: Response, "
CUT = "NetworkChaos action: partition, externalTargets: "


@pytest.fixture(scope="module")
def converter() -> Converter:
    return Converter(SYSTEM)


def own_fields(fault: dict[str, Any]) -> dict[str, Any]:
    return {
        name: value for name, value in fault["spec"].items() if name not in (*COMMON, "of", "target", "seed")
    }


@pytest.mark.parametrize(
    ("source", "expected", "note"),
    [
        (
            REQUEST + "abort: true, delay: 1s, method: POST, path: /pay*, request_headers: {x-try: 2}",
            "stage: request, reset: true, match: {method: POST, path: /pay*, headers: {x-try: '2'}}",
            "nothing after an abort",
        ),
        (REQUEST + "delay: 1.5s, path: '*', code: 200", "stage: request, delay: {time: 1s500ms}", "code and"),
        (
            REQUEST + "delay: 1s, replace: {path: /b}",
            "stage: request, delay: {time: 1s}",
            "replace.path has no",
        ),
        (
            REQUEST + "delay: 1s, replace: {code: 500}",
            "stage: request, delay: {time: 1s}",
            "replace.code has no",
        ),
        (REQUEST + "abort: true, action: abort", "stage: request, reset: true", "action has no equivalent"),
        (
            RESPONSE + "replace: {code: 429, body: ZG93bg==, headers: {Retry-After: 3, Content-Length: '4'}}",
            "stage: response, statusCode: 429, body: down, headers: {Retry-After: '3'}",
            "Content-Length frames the message",
        ),
        (
            RESPONSE
            + "replace: {code: 503, body: '{}'}, patch: {body: {type: JSON, value: '{}'}}, percent: '5'",
            "stage: response, statusCode: 503, body: '{}', percent: 5",
            "patch.body is dropped",
        ),
        (
            RESPONSE + "patch: {body: {type: JSON, value: '{\"a\": 1}'}, headers: [[X, a], [x, b]]}",
            "stage: response, patch: '{\"a\": 1}', headers: {X: 'a, b'}",
            "joins several values",
        ),
    ],
)
def test_an_http_chaos_becomes_an_http_fault(
    converter: Converter, source: str, expected: str, note: str
) -> None:
    (fault,), notes, _ = converter.convert(manifest(source))
    assert (fault["kind"], fault["spec"]["target"]) == ("HttpFault", yaml.safe_load(DB))
    assert own_fields(fault) == yaml.safe_load(f"{{port: 80, {expected}}}")
    assert note in " ".join(notes)


@pytest.mark.parametrize(
    ("source", "expected", "note"),
    [
        (
            CUT + "[a.test, 'b.test:443', 192.0.2.0/24, '[2001:db8::1]:443', '2001:db8::2', 'a.test:80']",
            [
                "externalHosts: [a.test, 192.0.2.0/24, '2001:db8::2']",
                "externalHosts: [b.test, '2001:db8::1'], ports: [443]",
            ],
            "one seed",
        ),
        (
            CUT + "[192.0.2.0/24, '192.0.2.1:80', '192.0.2.1:22']",
            ["externalHosts: [192.0.2.0/24]", "externalHosts: [192.0.2.1], ports: [22, 80]"],
            "their effects add up",
        ),
        (CUT + "[a.test, db.shop.svc.cluster.local]", ["externalHosts: [a.test]"], "it is a Service"),
        (
            CUT + f"[a.test], target: {{mode: all, selector: {WEB}}}",
            ["towards: {labels: {app: web}, mode: all}", "externalHosts: [a.test]"],
            "are exempt",
        ),
        (
            "NetworkChaos action: netem, loss: {loss: '100'}, corrupt: {corrupt: '1'}, "
            "externalTargets: [a.test]",
            ["externalHosts: [a.test]"],
            "does not corrupt packets",
        ),
    ],
)
def test_external_targets_become_a_fault_for_each_set_of_ports(
    converter: Converter, source: str, expected: list[str], note: str
) -> None:
    faults, notes, _ = converter.convert(manifest(source))
    common = "direction: out, loss: {percent: '100'}"
    assert list(map(own_fields, faults)) == [yaml.safe_load(f"{{{common}, {fields}}}") for fields in expected]
    assert note in " ".join(notes)


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (RESPONSE + "abort: true, code: 200", "select responses"),
        (RESPONSE + "code: 503", "write target: Response and replace.code"),
        (REQUEST + "replace: {method: PUT}", "changes a request's method"),
        (REQUEST + "abort: false", "it has no effect"),
        (REQUEST + "abort: true, path: '/a?'", "one character"),
        (REQUEST + "abort: true, request_headers: {accept: '*/*'}", "is literal"),
        (REQUEST + "abort: true, tls: {secretName: a}", "does not decrypt"),
        (RESPONSE + "replace: {body: /w==}", "not UTF-8"),
        (RESPONSE + "patch: {body: {type: JSON, value: '{'}}", "is not JSON"),
        (CUT + "[kubernetes.default.svc]", "are Services"),
        (CUT + "['https://a.test']", "no name, address or range"),
        (
            "NetworkChaos action: duplicate, duplicate: {duplicate: '5'}, externalTargets: [a.test]",
            "direction: from",
        ),
    ],
)
def test_the_reason_for_no_equivalent_is_given(converter: Converter, source: str, reason: str) -> None:
    with pytest.raises(NoEquivalent, match=reason):
        converter.convert(manifest(source))


@pytest.mark.parametrize(
    ("source", "field"),
    [
        ("HTTPChaos abort: true", "target"),
        (REQUEST + "abort: {statusCode: 503}", "abort"),
        (REQUEST + "delay: soon", "delay"),
    ],
)
def test_an_invalid_field_is_named(converter: Converter, source: str, field: str) -> None:
    with pytest.raises(CliError, match=f"invalid HTTPChaos.*{field}"):
        converter.convert(manifest(source))


@pytest.mark.parametrize(
    ("field", "advice"),
    [
        ("paths: /api", r"field paths.*mean path"),
        ("requestHeaders: {X-Canary: '1'}", "did you mean request_headers"),
        ("METHOD: GET", "did you mean method"),
        ("uri: /api", "method, path or request_headers"),
    ],
)
def test_a_mistyped_condition_does_not_widen_the_fault(field: str, advice: str) -> None:
    with pytest.raises(NoEquivalent, match=advice):
        convert_experiment(manifest(f"{REQUEST}abort: true, {field}"), SYSTEM, Draft())


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        (RESPONSE + "abort: true, statusCode: 500", "write replace: {code: 500}, and remove abort"),
        (RESPONSE + "status_code: 503", "write replace: {code: 503}"),
        (REQUEST + "status: 429", "write replace: {code: 429} with target: Response"),
        (RESPONSE + "body: sorry", "write replace: {body: BASE64}"),
        (REQUEST + "latency: 2s", "write delay: 2s"),
    ],
)
def test_a_misnamed_effect_is_refused_with_its_real_field(source: str, advice: str) -> None:
    with pytest.raises(NoEquivalent) as refused:
        convert_experiment(manifest(source), SYSTEM, Draft())
    assert str(refused.value).endswith(advice)
    assert "more requests" not in str(refused.value)
