"""Sends bounded requests to one service, and finds its document."""

import contextlib
import functools
import re
import time
from collections.abc import Callable, Mapping
from typing import Any, Final
from urllib.parse import urljoin, urlsplit

import httpx

from faultlab_cli.errors import CliError
from faultlab_kube import parsing
from faultlab_kube.errors import InputError
from faultlab_search.openapi.document import ApiDocument, is_local_path
from faultlab_search.openapi.safety import is_action

TIMEOUT_S: Final = 10
MAX_REDIRECTS: Final = 3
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

    def fetch(
        self, path: str, get: Callable[[str], httpx.Response] | None = None
    ) -> tuple[str, httpx.Response]:
        """Gets a path, following redirects within the service. Returns the last path and its response.

        `get` replaces the plain GET, for example to keep cookies.
        """
        get = get or functools.partial(self.request, "GET", headers=self.headers)
        response = get(path)
        for _ in range(MAX_REDIRECTS):
            target = response.has_redirect_location and self.resolve_link(path, response.headers["Location"])
            if not target or is_action(target):
                break
            path = target
            response = get(path)
        return path, response

    def resolve_link(self, page: str, link: str) -> str | None:
        """Returns the path of a link on a page, or None if it leads to another host or to a debug toolbar.

        Only this path may be requested. The link's host may be `localhost`, where the user's real application
        listens.
        """
        host = self.headers.get("Host") or self._client.headers.get("Host", "")
        with contextlib.suppress(ValueError):
            url = urlsplit(urljoin(page, link))
            # A proxy may pass the host on without its port.
            is_own = url.scheme in ("", "http") and url.netloc in ("", host, host.partition(":")[0])
            path = url.path or "/"
            if is_own and is_local_path(path) and not re.search(r"\{|^/_+(debug|profiler)", path):
                return path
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
