"""The declared doubts: their words fit where they are found, and a verdict names them."""

import ast
import string

import pytest
from msgspec.structs import replace

from faultlab_operator.faults.http import doubts as http_doubts
from faultlab_operator.faults.pod import doubts as pod_doubts
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubt_registry import DOUBTS

from tests.support import ROOT
from tests.unit.operator.judge.service_run import BEGINS, HEALED, OK, REFUSED, between, service_run
from tests.unit.operator.judge.short_run import judged

ERRORS = '{check: errorRate, during: fault, atMost: "0.01"}'
SOUND, BROKEN = (lambda *_: OK), between(BEGINS, HEALED, REFUSED)


@pytest.mark.slow
def test_every_doubt_is_found_somewhere_and_always_with_the_facts_of_its_words():
    """Rare doubts would otherwise fail only when a user's run has them."""
    found = set()
    package, declared = (
        ROOT / "operator/faultlab_operator",
        vars(doubts) | vars(http_doubts) | vars(pod_doubts),
    )
    for file in (*package.glob("judge/**/*.py"), *package.glob("faults/**/*.py")):
        for call in ast.walk(ast.parse(file.read_text())):
            match call:
                case ast.Call(ast.Attribute(ast.Attribute(ast.Name("doubts"), constant), "make_reason")):
                    doubt = declared[constant]
                    placeholders = {
                        field for _, field, _, _ in string.Formatter().parse(doubt.template) if field
                    }
                    assert {fact.arg for fact in call.keywords} == placeholders - {"remedy"}, (
                        file,
                        call.lineno,
                    )
                    found.add(doubt.name)
    # The operator's reasons are sorted into these two.
    assert DOUBTS.keys() - found == {"aborted", "interrupted"}


def test_braces_in_a_users_text_stay_text():
    assert doubts.LOAD_BROKEN.make_reason(exception="KeyError: {remedy}").text.endswith(
        ": KeyError: {remedy}"
    )


def _unproven(record):
    return replace(record, faults=(replace(record.faults[0], observed_at=None),))


def _sticky(record):
    return replace(record, sticky=("web-0", "cache-0"), faults=(replace(record.faults[0], pods=("web-0",)),))


@pytest.mark.parametrize(
    ("change", "service", "verdict", "names"),
    [
        (replace, SOUND, "Pass", ()),
        (replace, BROKEN, "Fail", ()),
        (_unproven, SOUND, "Inconclusive", ("noEffect",)),
        (_unproven, BROKEN, "Inconclusive", ("noEffect",)),
        (_sticky, SOUND, "Inconclusive", ("sessionAffinity",)),
        (_sticky, BROKEN, "Fail", ("sessionAffinity",)),
    ],
)
def test_every_doubt_rules_out_a_pass_and_only_some_a_fail(tmp_path, change, service, verdict, names):
    run = service_run(service, ERRORS)
    run.record = change(run.record)
    document = judged(run, tmp_path)
    assert (document.verdict, document.doubts) == (verdict, names)
