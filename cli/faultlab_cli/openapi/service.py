"""Sends bounded requests to one service, and finds its document or its pages."""

import contextlib
import html
import re
import time
from collections.abc import Mapping, Sequence
from typing import Any, Final
from urllib.parse import urljoin, urlsplit

import httpx

from faultlab_cli.errors import CliError
from faultlab_cli.openapi.document import ApiDocument, is_local_path
from faultlab_cli.openapi.safety import is_action
from faultlab_kube import parsing
from faultlab_kube.errors import InputError

TIMEOUT_S: Final = 10
MAX_REDIRECTS: Final = 3
MAX_PAGES: Final = 20
NO_RESPONSE: Final = 0
"""The status of a response that did not arrive or did not end, as in Locust."""
_NOTHING: Final = f"nothing within {TIMEOUT_S} s and {parsing.MAX_BYTES >> 20} MiB"
USUAL_PATHS: Final = (
    "/openapi.json",
    "/openapi.yaml",
    "/swagger.json",
    "/swagger.v1.json",
    "/api/openapi.json",
    "/api/swagger.json",
    "/api/v1/openapi.json",
    "/api/schema/",
    "/api-json",
    "/api-docs",
    "/apispec.json",
    "/apispec_1.json",
    "/docs/json",
    "/openapi/v1.json",
    "/q/openapi",
    "/swagger/doc.json",
    "/swagger/v1/swagger.json",
    "/v2/api-docs",
    "/v3/api-docs",
)


class Service:
    """The service at a client's base URL. `headers` are those that the user has supplied."""

    def __init__(self, client: httpx.Client, headers: Mapping[str, str]) -> None:
        self._client = client
        self.headers = headers
        self.problems: list[str] = []
        """Why `find_document` could not use what may be a document."""

    def request(self, method: str, path: str, **options: Any) -> httpx.Response:
        """Returns the response, without following redirects. Its status may be NO_RESPONSE."""
        options.pop("name", None)  # Only Locust groups requests by name.
        options["content"] = options.pop("data", None)  # The body is already encoded.
        self._client.cookies.clear()
        deadline = time.monotonic() + TIMEOUT_S
        content = bytearray()
        with (
            contextlib.suppress(httpx.HTTPError, httpx.InvalidURL, UnicodeError),
            self._client.stream(
                method, path, timeout=TIMEOUT_S, follow_redirects=False, **options
            ) as response,
        ):
            if response.is_server_error:
                # Uvicorn hangs up after a crash. A body that is not read to its end closes the connection.
                return httpx.Response(response.status_code, content=next(response.iter_bytes(), b""))
            if "event-stream" in response.headers.get("Content-Type", ""):
                return httpx.Response(NO_RESPONSE)
            for chunk in response.iter_bytes():
                content += chunk
                if len(content) > parsing.MAX_BYTES or time.monotonic() > deadline:
                    return httpx.Response(NO_RESPONSE)
            response.headers.pop("Content-Encoding", None)
            return httpx.Response(
                response.status_code,
                headers=response.headers,
                content=bytes(content),
                # A cookie's Domain is compared with the host of this URL.
                request=httpx.Request(method, f"http://{response.request.headers['Host']}/"),
            )
        return httpx.Response(NO_RESPONSE)

    def fetch(self, path: str) -> tuple[str, httpx.Response]:
        """Gets a path, following redirects within the service. Returns the last path and its response."""
        response = self.request("GET", path, headers=self.headers)
        for _ in range(MAX_REDIRECTS):
            if response.has_redirect_location and (
                target := self._resolve_link(path, response.headers["Location"])
            ):
                path = target
                response = self.request("GET", target, headers=self.headers)
        return path, response

    def _resolve_link(self, page: str, link: str) -> str | None:
        """Returns the path of a link on a page, or None if it leads to another host or to an action."""
        with contextlib.suppress(ValueError):
            url = urlsplit(urljoin(page, link))
            is_own = url.scheme in ("", "http") and url.netloc in ("", self._client.headers.get("Host"))
            if is_own and is_local_path(url.path) and "{" not in url.path and not is_action(url.path):
                return url.path
        return None

    def fetch_document(self, path: str) -> ApiDocument:
        """Returns the document at a path. Raises CliError or InputError."""
        _, response = self.fetch(path)
        if not response.is_success:
            answer = response.status_code or _NOTHING
            raise CliError(f"--openapi {path}: there is no such file, and the service answers {answer}")
        return ApiDocument(parsing.parse_value(response.text, path), path)

    def find_document(self) -> ApiDocument | None:
        """Returns the first valid document at one of the usual paths, or None."""
        for path in USUAL_PATHS:
            _, response = self.fetch(path)
            if response.status_code in (NO_RESPONSE, 401, 403):
                self.problems.append(f"{path} answers {response.status_code or _NOTHING}.")
            elif response.is_success and re.search(r"""(openapi|swagger)["']? ?:""", response.text):
                try:
                    return ApiDocument(parsing.parse_value(response.text, path), path)
                except (CliError, InputError) as error:
                    self.problems.insert(0, str(error))
        return None

    def find_pages(self, probes: Sequence[str]) -> list[str]:
        """Returns the paths that answer with 2xx, among the front page, its own links and the probes'."""
        front, response = self.fetch("/")
        links = (
            re.findall(r"""(?i)<a\s[^<>]{0,500}?href=["']?([^"'\s<>]+)""", response.text)
            if response.is_success
            else []
        )
        paths = [self._resolve_link(front, html.unescape(link)) for link in [front, *probes, *links]]
        pages = dict(map(self.fetch, list(dict.fromkeys(filter(None, paths)))[:MAX_PAGES]))
        return [path for path, page in pages.items() if page.is_success]
