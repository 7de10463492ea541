"""A search's report.html."""

import re
from itertools import permutations
from xml.etree import ElementTree

import pytest

from faultlab_search.find.report import render_report
from faultlab_search.find.results import PAIR_SHAPE, ExperimentResult, Finding, Link, Results


def make_results(text: str = "cache") -> Results:
    link = Link("web", text)
    finding = Finding(1, text, "errorRate", text, [], 1, "found-1.yaml", "05-shrink", 9, lead=text)
    tested = [
        ExperimentResult("reset", link.name, text, "failed", finding=1, run="02-reset"),
        ExperimentResult("kill", "web", text, "survived", run="03-kill"),
        ExperimentResult("pause", "web", text, reason=text),
        ExperimentResult(PAIR_SHAPE, "web + web", text, "survived", run="04-pair"),
    ]
    return Results(text, 1, 600, findings=[finding], experiments=tested, links=[link], advice=[text])


def read_drawing(results: Results) -> ElementTree.Element:
    return ElementTree.fromstring(re.search('<svg class="calls".*?</svg>', render_report(results))[0])


def test_the_report_leads_to_each_run_and_reproducer():
    body = render_report(make_results()).partition("<script>")[0]
    runs = {f"runs/{run}/report.html" for run in ("02-reset", "03-kill", "04-pair", "05-shrink")}
    assert set(re.findall('href="(.*?)"', body)) == {*runs, "found-1.yaml", "#finding-1"}
    assert 'id="finding-1"' in body


def test_a_finding_has_its_command_unless_an_older_search_recorded_none():
    results = make_results()
    assert "<pre>" not in render_report(results).partition("<script>")[0]
    results.findings[0].command = "faultlab run results/shop/found-1.yaml -n shop"
    results.run_options = ["-n", "shop"]
    assert "<pre>faultlab run found-1.yaml -n shop</pre>" in render_report(results)


def test_each_row_of_the_grid_says_in_words_what_it_does():
    results = make_results()
    results.experiments[1].title = "Kill a pod of web"
    assert re.search('<th scope="row">kill<span[^>]*>Kill a pod of web<', render_report(results))


def test_a_finding_marks_its_link_and_a_partly_tried_workload_is_not_green():
    drawing = read_drawing(make_results())
    assert [mark.findtext("title") for mark in drawing.iter("a")] == ["Finding 1: web → cache"]
    assert drawing.find("g[title='web']").get("class") == "untried"


@pytest.mark.parametrize("has_links", [True, False])
def test_the_text_of_users_stays_text(has_links):
    results = make_results('"><img src=x>')
    if not has_links:
        results.links = []
    page = render_report(results)
    assert "&lt;img src=x&gt;" in page
    assert "<img src=x>" not in page


def test_workloads_that_call_each_other_get_a_place_each():
    links = [Link(*call) for call in permutations("abcd", 2)]
    drawing = read_drawing(Results("demo", 1, 600, workloads=[*"abcd", "idle"], links=links))
    assert len({(box.get("x"), box.get("y")) for box in drawing.iter("rect")}) == 5
    assert len(drawing.findall("g/path[@class='line']")) == len(links)


def test_a_search_that_has_just_begun_claims_nothing():
    assert "<title>Inconclusive: find demo</title>" in render_report(Results("demo", 1, 600))


def test_a_store_shows_its_roles_even_if_its_workloads_have_links():
    results = make_results()
    results.experiments = [ExperimentResult("pause", "leader", "Pause the leader", "failed", finding=1)]
    assert '<div class="tile broken"><div class="value">leader' in render_report(results)
