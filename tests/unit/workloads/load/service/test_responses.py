"""The samples of error responses that a load keeps."""

import json
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from faultlab.contract.load import TOKEN_DIGEST
from faultlab.contract.responses import MAX_SAMPLE_LENGTH
from faultlab.load.service.responses import MAX_BODY_BYTES, MAX_ENDPOINTS_PER_ERROR, Body, ResponseSampler

from tests.support.polling import wait_until
from tests.unit.workloads.load.program import TOKEN_VARIABLE, fetch, running
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests

USERS = """
    from locust import FastHttpUser, HttpUser, constant

    def visit(user):
        kind = type(user).__name__
        user.client.get("/gzip/500", name=f"{kind} status")
        with user.client.get("/gzip/200", name=f"{kind} caught", catch_response=True) as response:
            response.failure("wrong")
        with user.client.get("/gzip/200", name="stream", stream=True, catch_response=True) as stream:
            stream.failure("unread")
        user.client.get(f"/{kind}")
        assert not user.client.get("/gzip/200", name=f"{kind} asserted").text

    class Plain(HttpUser):
        tasks, wait_time = [visit], constant(0.05)

    class Fast(FastHttpUser):
        tasks, wait_time = [visit], constant(0.05)
"""


@pytest.mark.slow
@pytest.mark.parametrize(("workers", "enabled"), [(2, True), (1, False)])
def test_the_load_serves_one_body_of_each_kind_for_its_token(
    tmp_path: Path, unused_tcp_port: int, monkeypatch: pytest.MonkeyPatch, workers: int, enabled: bool
) -> None:
    monkeypatch.setenv(TOKEN_DIGEST, TOKEN_VARIABLE[TOKEN_DIGEST])
    with serving() as service:
        config = _config(
            tmp_path, service.server_port, USERS, workers=workers, heldBack=True, responseBodies=enabled
        )
        with running(config, unused_tcp_port) as base:
            wait_until(lambda: min(map(service.paths.count, ("/Plain", "/Fast"))) > 2, within_s=60)
            assert "sold out" not in repr(_requests(base))
            url = f"{base}/faultlab/responses"
            with pytest.raises(urllib.error.HTTPError, match="403") as refusal:
                fetch(url, token="")
            refusal.value.close()
            samples = json.loads(fetch(url))
    expected = [
        (f"GET {user} {kind}", "sold out password=__MASKED__")
        for user in ("Fast", "Plain")
        for kind in ("asserted", "caught", "status")
    ]
    assert sorted((sample["endpoint"], sample["body"]) for sample in samples) == (expected if enabled else [])


@pytest.mark.parametrize(
    ("content", "content_type", "text"),
    [
        (b"\x89PNG\x00\x00\xff", "image/png", "(binary data)"),
        (b"caf\xe9", "text/plain; charset=latin-1", "café"),
        (b"down", "text/plain; charset=hex", "down"),
        (b"<style>p {}</style><h1>No\n &#x27;db&#x27;</h1>", "text/html", "No 'db'"),
        (b'"token": "zebra'.rjust(MAX_SAMPLE_LENGTH) + b'-4711"', "", '"token": "__MAS'),
        (b"<p>down" + b'"token": "zebra'.rjust(MAX_BODY_BYTES - 7), "text/html", "down"),
    ],
    ids=[
        "binary",
        "charset",
        "bad charset",
        "html",
        "secret at the end of the text",
        "secret at the byte limit",
    ],
)
def test_a_body_becomes_masked_text(content: bytes, content_type: str, text: str) -> None:
    sampler = ResponseSampler()
    sampler.add("GET /", "status: 500", Body(content, 500, {"content-type": content_type}))
    assert sampler.build_samples()[0].body.strip() == text


def test_many_urls_leave_room_for_the_latest_body_of_another_error() -> None:
    sampler = ResponseSampler()
    for length in range(100):
        sampler.add(f"GET /{'a' * length}", "status: 404", Body(b"missing", 404, None))
    for order in range(100):
        sampler.add(f"GET /orders/{order}", "status: 500", Body(b"%d" % order, 500, None))
    assert [sample.body for sample in sampler.build_samples()] == ["missing"] * MAX_ENDPOINTS_PER_ERROR + [
        "99"
    ]
