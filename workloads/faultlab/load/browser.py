"""Gets the pages and submits the forms of a load that `faultlab find` has generated.

It requests only the paths that it is given, and follows no redirect, so no page can lead it to another host.
The trial and the generated Locust files both use this module. Users keep those files, so the names in them
must stay. The trial runs in the command line, which must not import Locust.
"""

import base64
import contextlib
import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from html.parser import HTMLParser
from typing import Any, Final, NamedTuple
from urllib.parse import urlencode, urljoin, urlsplit
from uuid import uuid4

from faultlab.load.api_calls import Client

SIGN_UP_INTERVAL_S: Final = 5
"""The shortest time between two sign-ups. Services limit them, and each takes the CPU for a hash."""
_PIXEL: Final = base64.b64decode(
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNkYPhfDwAChwGA60e6kgAAAABJRU5ErkJggg=="
)
"""A PNG file, which suits fields for images and fields for any file."""
_URL_ENCODED: Final = "application/x-www-form-urlencoded"
_COOKIE: Final = re.compile(r"(?:^|, )([^=;,\s]+)=([^;,]*)")
"""A cookie in Set-Cookie headers that the client has joined with commas."""


class Form(NamedTuple):
    """A form to submit. Its other fields, such as a CSRF token, come from the page each time."""

    page: str
    action: str  # The path that gets the POST.
    button: str = ""  # The label, which tells forms with the same action apart.
    values: Mapping[str, str] = {}  # With the placeholders of `api_calls.Call`.
    files: Sequence[str] = ()  # The fields that get a small image.
    status: int = 200  # That of a response without faults.
    body: str = ""  # Replaces the page's form, for a POST that a script would send. JSON, or as in a=1&b=2.

    @property
    def name(self) -> str:
        """The method and the path, such as `POST /notes`."""
        return f"POST {self.action}"


class HtmlForm(HTMLParser):
    """A form as a page has it. `text` begins at its start tag."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.action = ""
        self.method = ""
        self.button: str | None = None
        """The label of the first submit button, which is the one that gets pressed."""
        self.defaults: dict[str, str] = {}
        """What a browser sends if nothing is typed, with a choice made wherever one is needed."""
        self.inputs: dict[str, dict[str, str]] = {}
        """The attributes of each field that a person would type in or upload to."""
        self._open_tag = ""
        self._name = ""
        self._in_button = False
        with contextlib.suppress(AssertionError):  # The parser's error for a malformed declaration.
            self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Notes the form's own attributes, or a field."""
        attributes = {key: value or "" for key, value in attrs}
        name = attributes.get("name", "")
        value = attributes.get("value", "")
        kind = attributes.get("type", "submit" if tag == "button" else "text").lower()
        self._open_tag = ""
        if tag == "form":
            self.action = attributes.get("action", "")
            self.method = attributes.get("method", "GET").upper()
        elif "disabled" in attributes:
            return
        elif tag == "select":
            self._name = name
        elif tag == "option" and ("selected" in attributes or not self.defaults.get(self._name)):
            self.defaults[self._name] = value
            self._open_tag = "" if "value" in attributes else tag
        elif tag not in ("input", "textarea", "button") or kind in ("button", "reset"):
            return
        elif kind in ("submit", "image"):
            if self.button is None:
                self.button = value if tag == "input" else ""
                self.action = attributes.get("formaction", self.action)
                self.defaults[name] = value
                self._in_button = tag == "button"
        elif kind in ("checkbox", "radio"):
            if attributes.keys() & {"checked", "required"} or (kind == "radio" and name not in self.defaults):
                self.defaults[name] = value or "on"
        else:
            self.defaults[name] = value
            if name and kind != "hidden" and "readonly" not in attributes:
                self.inputs[name] = attributes | {"type": kind}
            if tag == "textarea":
                self._open_tag = tag
                self._name = name

    def handle_endtag(self, tag: str) -> None:
        """Ends the text of a field or of the button."""
        self._open_tag = ""
        self._in_button &= tag != "button"

    def handle_data(self, data: str) -> None:
        """Notes the text of a field or of the button."""
        if self._in_button:
            self.button = f"{self.button} {data.strip()}".strip()
        elif self._open_tag:
            self.defaults[self._name] += data.strip()


def parse_forms(page: str) -> Iterator[HtmlForm]:
    """Yields the forms of a page. It skips the other text, because parsing holds up all users of a load."""
    for text in re.split(r"(?i)(?=<form[\s>])", page)[1:]:
        yield HtmlForm(re.split(r"(?i)</form", text, maxsplit=1)[0])


def find_form(form: Form, page: str) -> HtmlForm | None:
    """Returns the form as the text of a page has it, or None."""
    for shown in parse_forms(page):
        with contextlib.suppress(ValueError):
            action = urlsplit(urljoin(form.page, shown.action)).path
            is_same = (shown.method, action, shown.button or "") == ("POST", form.action, form.button)
            if is_same and form.values.keys() <= shown.defaults.keys():
                return shown
    return None


class Browser:
    """One visitor with its cookies. `request` gets a method, a path, the expected status, and options."""

    def __init__(self, request: Callable[..., Any], headers: Mapping[str, str]) -> None:
        self._request = request
        self._headers = {name.title(): value for name, value in headers.items()}
        self.cookies: dict[str, str] = {}
        self.account = Client(request, [], {})
        """Has the name and the password for a sign-up."""

    def get(self, path: str) -> Any:
        """Returns the response for a page."""
        return self._send("GET", path, 200, {})

    def submit(self, form: Form, unique: str = "") -> Any:
        """Gets the form's page, and returns the response to the form. Raises LookupError if it is gone."""
        unique = unique or f"fl{uuid4().hex[:10]}"
        if form.body:
            headers = {"Content-Type": "application/json" if form.body[0] in "{[" else _URL_ENCODED}
            data = self.account.fill(form.body, unique).encode()
            return self._send("POST", form.action, form.status, headers, data=data)
        page = self.get(form.page)
        shown = find_form(form, page.text) if page.status_code == 200 else None
        if shown is None:
            raise LookupError(f"{form.page} does not show the form")
        fields: dict[str, Any] = shown.defaults | self.account.fill(dict(form.values), unique)
        fields.pop("", None)  # A field without a name is not sent.
        if form.files:
            from urllib3 import encode_multipart_formdata  # It imports ssl, which Locust must patch first.

            fields |= dict.fromkeys(form.files, (f"{unique}.png", _PIXEL))
            body, content_type = encode_multipart_formdata(fields)
        else:
            body = urlencode(fields).encode()
            content_type = _URL_ENCODED
        headers = {"Content-Type": content_type}
        if host := self._headers.get("Host"):  # Some frameworks check these in place of a CSRF token.
            headers |= {"Origin": f"http://{host}", "Referer": f"http://{host}{form.page}"}
        query = urlsplit(shown.action).query
        return self._send("POST", form.action + (query and f"?{query}"), form.status, headers, data=body)

    def _send(self, method: str, path: str, status: int, headers: dict[str, str], **options: Any) -> Any:
        # A cookie jar would withhold Secure cookies, which a browser does send to localhost.
        cookies = [f"{name}={value}" for name, value in self.cookies.items() if value.strip('"')]
        headers |= self._headers
        if cookies:
            headers["Cookie"] = "; ".join(filter(None, [headers.get("Cookie"), *cookies]))
        response = self._request(method, path, status, headers=headers, **options)
        self.cookies.update(_COOKIE.findall(response.headers.get("Set-Cookie", "")))
        return response


class Site:
    """What the users of a load share: the headers, and the session that the forms in `login` open."""

    def __init__(self, headers: Mapping[str, str], login: Sequence[Form] = ()) -> None:
        self._headers = headers
        self._login = login
        self._cookies: dict[str, str] = {}
        self._next_sign_up = 0.0

    def log_in(self, host: str) -> None:
        """Signs up and logs in, outside Locust's statistics. After a failure, a redirect tries again."""
        import requests

        def request(method: str, path: str, _status: int, **options: Any) -> Any:
            return requests.request(method, host + path, timeout=20, allow_redirects=False, **options)

        if time.monotonic() < self._next_sign_up:
            return
        self._next_sign_up = time.monotonic() + SIGN_UP_INTERVAL_S
        browser = Browser(request, self._headers)
        with contextlib.suppress(requests.RequestException, LookupError):
            for form in self._login:
                browser.submit(form, browser.account.name)
            self._cookies = browser.cookies

    def connect(self, session: Any, timeout_s: float) -> Browser:
        """Returns a browser that sends through a Locust user's session."""

        def request(method: str, path: str, status: int, **options: Any) -> Any:
            session.cookies.clear()
            name = path.partition("?")[0] if method == "POST" else path
            with session.request(
                method, path, name, catch_response=True, allow_redirects=False, timeout=timeout_s, **options
            ) as response:
                if response.status_code == status:
                    response.success()
                elif 0 < response.status_code < 400 and response.status_code // 100 != status // 100:
                    response.failure(f"status {response.status_code} in place of {status}")
            if method == "GET" and response.status_code in (302, 303, 401):  # The session may be lost.
                self.log_in(session.base_url)
                browser.cookies.update(self._cookies)
            return response

        browser = Browser(request, self._headers)
        browser.cookies.update(self._cookies)
        return browser
