"""Speeds up Locust enough to make up for the recording, without changing what a locustfile sees or sends."""

import gc
from collections.abc import Callable
from functools import wraps
from http import cookiejar
from http.cookiejar import CookieJar
from typing import Any, Final

YOUNG_OBJECTS: Final = 20_000
"""New objects between garbage collections. At Python's 700 most are those of open requests, and survive."""
MAX_CACHED_URLS: Final = 1024


def apply() -> None:
    """Tunes the garbage collector and patches the cookie jar. Call it once everything is imported."""
    gc.freeze()
    gc.set_threshold(YOUNG_OBJECTS)
    _skip_absent_cookies()
    # Where there is a cookie, the jar takes each request's URL apart several times.
    for name in ("eff_request_host", "request_path"):
        setattr(cookiejar, name, _cache_by_url(getattr(cookiejar, name)))


def _cache_by_url(function: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """Wraps a function that depends only on a request's URL in a cache, which is cleared at `MAX_CACHED_URLS`
    entries.
    """
    known: dict[str, Any] = {}

    def cached(request: Any) -> Any:
        url = request.get_full_url()
        if url not in known:
            if len(known) >= MAX_CACHED_URLS:
                known.clear()
            known[url] = function(request)
        return known[url]

    return cached


def _skip_absent_cookies() -> None:
    """Patches Python's cookie jar to skip its work if it is empty or a response sets no cookie.

    Unpatched, it takes a tenth of a fast client's time to find that there is no cookie.
    """
    add = CookieJar.add_cookie_header
    extract = CookieJar.extract_cookies

    @wraps(add)
    def add_cookie_header(jar: Any, request: Any) -> None:
        if jar._cookies:
            add(jar, request)

    @wraps(extract)
    def extract_cookies(jar: Any, response: Any, request: Any) -> None:
        headers = response.info()
        if "set-cookie" in headers or "set-cookie2" in headers:
            extract(jar, response, request)

    CookieJar.add_cookie_header = add_cookie_header  # type: ignore[assignment]
    CookieJar.extract_cookies = extract_cookies  # type: ignore[assignment]
