"""Makes a load for a service without a document: follows its links and tries its forms, without faults.

The result has no page, token or account that only the trial has, so the load also runs on a new copy.
"""

import contextlib
import html
import itertools
import math
import re
import time
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final
from uuid import uuid4

import httpx

from faultlab.load.browser import Browser, Form, find_form, parse_forms
from faultlab.text import join_names
from faultlab_search.openapi.forms import (
    count_passwords,
    describe_purpose,
    fill_form,
    is_login,
    is_refused,
    is_sign_up,
)
from faultlab_search.openapi.login import has_credential
from faultlab_search.openapi.options import LoadOptions
from faultlab_search.openapi.safety import LeftOut, Reason, find_form_objection, is_action
from faultlab_search.openapi.service import NO_RESPONSE, Service
from faultlab_search.openapi.trial import MAX_PASS_S, SLOW_S

MAX_PAGES: Final = 20
MAX_VISITS: Final = 50
"""The most paths that one crawl tries."""
MAX_DEPTH: Final = 3
"""How many links in a row are followed in a copy. Elsewhere it is one, because a GET may change real data."""
MAX_SIMILAR: Final = 2
"""The most pages whose paths differ only in numbers. More would not reach other code."""
MAX_FORMS: Final = 20
MAX_LINKS: Final = 500
"""The most links that are read on one page."""
REPEATS: Final = 3
"""How often a form must give the same status. That is enough to notice most locks after failed logins."""
USUAL_PAGES: Final = ("/login", "/accounts/login/", "/admin/", "/register", "/signup")
"""Are tried in a copy. Often no link leads there, and no other page uses the database."""
_REFUSALS: Final = (400, 401, 422)
"""The statuses with which Rails and others show a login again. 403 and 429 mean a bad token or a lock."""
_LINK: Final = re.compile(r"""(?i)<a\s[^<>]{0,500}?href=["']?([^"'\s<>]+)""")


class PageTrial:
    """The trial of a service's pages. Only `run` sends requests."""

    def __init__(self, options: LoadOptions, probes: Sequence[str]) -> None:
        self._options = options
        self._probes = probes
        self.pages: list[str] = []
        self.forms: list[Form] = []
        self.login: list[Form] = []
        """A sign-up, and a login if that is needed too."""
        self.refused_login: Form | None = None
        """Takes the place of `login`, since it is often the only request that reaches the database."""
        self.left_out: dict[str, Reason | int] = {}
        """The reason or the HTTP status, by method and path."""
        self.server_errors: dict[str, int] = {}
        self._shown_again: set[str] = set()
        self.fastest_s: dict[str, float] = {}
        """The shortest latency, by method and path."""

    def describe_writes(self) -> list[str]:
        """Returns a line for the plan if forms may be submitted."""
        options = self._options
        if options.allows_writes and options.is_copy:
            return ["It also submits their forms, except those that end a session or remove data."]
        return [f"It sends {action}." for action in options.actions]

    def run(self, service: Service) -> None:
        """Fills `pages`, `forms`, `login`, `refused_login`, `left_out` and `server_errors`."""
        self._service = service
        self._deadline = time.monotonic() + 2 * MAX_PASS_S
        browser = Browser(self._request, service.headers)
        pages = self._crawl(browser)
        forms = self._list_forms(pages)
        if not has_credential(service.headers):
            self._sign_up(browser, forms)
        if self.login:
            pages = self._crawl(browser)
            forms = self._list_forms(pages)
        # A second visitor does not find the pages that belong to the first one's account.
        browser = Browser(self._request, service.headers)
        for form in self.login:
            with self._note_failure(form):
                self._submit(browser, form, browser.account.name)
        common = [path for path in self._crawl(browser) if path in pages]
        self.pages = [path for path in common if self.fastest_s[f"GET {path}"] < SLOW_S] or common
        self.left_out |= {f"GET {path}": Reason.SLOW for path in common if path not in self.pages}
        for action in self._options.actions:
            path, _, body = action.removeprefix("POST ").partition(" ")
            if body and self.pages and self._service.resolve_link("/", path) == path:
                forms.append(Form(self.pages[0], path, body=body))
            # A form has no placeholders for ids, because any id on a page may belong to somebody's object.
            elif action not in [form.name for form in forms]:
                self.left_out[f"POST {path}"] = Reason.NO_FORM
        for form in forms:
            if form.page not in common or is_sign_up(form):
                continue
            with self._note_failure(form):
                if not is_login(form):
                    self.forms.append(self._repeat(browser, form))
                elif not (self.login or self.refused_login):
                    self.refused_login = self._repeat(browser, form)

    def _request(self, method: str, path: str, _status: int, **options: Any) -> httpx.Response:
        """Sends a request unless the time is over, and notes its latency or its 5xx."""
        started = time.monotonic()
        if started > self._deadline:
            return httpx.Response(NO_RESPONSE)
        response = self._service.request(method, path, **options)
        name = f"{method} {path.partition('?')[0] if method == 'POST' else path}"
        if response.is_server_error:
            self.server_errors[name] = response.status_code
        else:
            self.fastest_s[name] = min(time.monotonic() - started, self.fastest_s.get(name, math.inf))
        return response

    def _crawl(self, browser: Browser) -> dict[str, str]:
        """Returns the text of each page that answers with 2xx, breadth first, by its path after redirects."""
        options = self._options
        guesses = USUAL_PAGES if options.is_copy else ()
        starts = [*options.paths, *self._resolve_links("/", ["/", *self._probes]), *guesses]
        max_depth = MAX_DEPTH if options.is_copy else int(options.explores)
        depths = dict.fromkeys(starts, 0)
        queue = list(depths)
        shapes: Counter[str] = Counter()
        pages: dict[str, str] = {}
        for visits, start in enumerate(queue):  # The loop appends to the queue.
            if visits == MAX_VISITS or len(pages) == MAX_PAGES:
                break
            path, response = self._service.fetch(start, browser.get)
            if not response.is_success:
                if start in options.paths or response.is_server_error:
                    self.left_out[f"GET {start}"] = response.status_code or Reason.NO_ANSWER
                continue
            # A single-page application answers every path with its front page.
            if path in pages or (start in guesses and response.text in pages.values()):
                continue
            pages[path] = response.text
            if depths[start] == max_depth:
                continue
            for link in self._resolve_links(path, _LINK.findall(response.text)[:MAX_LINKS]):
                shape = re.sub(r"[^/]*\d[^/]*", "", link)
                if link not in depths and shapes[shape] < MAX_SIMILAR:
                    shapes[shape] += 1
                    depths[link] = depths[start] + 1
                    queue.append(link)
        return pages

    def _resolve_links(self, page: str, links: Sequence[str]) -> list[str]:
        """Returns the paths of those links that stay in the service and are no actions."""
        paths = [self._service.resolve_link(page, html.unescape(link)) for link in links]
        return [path for path in paths if path and not is_action(path)]

    def _list_forms(self, pages: dict[str, str]) -> list[Form]:
        """Returns the POST forms that may be submitted, each only once, and notes why the others may not."""
        options = self._options
        forms: dict[str, Form] = {}
        for page, text in pages.items():
            for shown in itertools.islice(parse_forms(text), MAX_FORMS):
                action = self._service.resolve_link(page, shown.action)
                if shown.method != "POST" or action is None:
                    continue
                form = fill_form(shown, page, action)
                reason = None
                if not (is_sign_up(form) or is_login(form)):
                    purpose = describe_purpose(form, shown)
                    reason = Reason.ACCOUNT if count_passwords(shown) else find_form_objection(purpose)
                if not (reason or options.is_copy):
                    reason = Reason.ACTION
                if form.name in options.actions or (options.is_isolated and reason is Reason.ACTION):
                    reason = None
                if reason or not options.allows_writes:
                    self.left_out[form.name] = reason or Reason.WRITE
                else:
                    forms.setdefault(re.sub(r"\d+", "", action) + form.button, form)
        return list(forms.values())[:MAX_FORMS]

    @contextlib.contextmanager
    def _note_failure(self, form: Form) -> Iterator[None]:
        """Catches LeftOut, and notes its reason."""
        try:
            yield
        except LeftOut as error:
            self.left_out[form.name] = error.reason

    def _submit(self, browser: Browser, form: Form, unique: str) -> tuple[Form, bool]:
        """Returns the form with its response's status, and whether it was accepted. Raises LeftOut."""
        before = browser.get(form.page).text
        try:
            response = browser.submit(form, unique)
        except LookupError as error:
            raise LeftOut(Reason.NO_FORM) from error
        status = response.status_code
        path = form.action
        target = self._resolve_links(form.action, response.headers.get_list("Location"))
        if status in (302, 303) and target:
            path, response = self._service.fetch(target[0], browser.get)
        elif not (
            response.is_success or (is_login(form) and status in _REFUSALS and find_form(form, response.text))
        ):
            raise LeftOut(status or Reason.NO_ANSWER)
        is_accepted = not is_refused(form._replace(page=path), unique, before, response.text)
        return form._replace(status=status), is_accepted

    def _sign_up(self, browser: Browser, forms: Sequence[Form]) -> None:
        """Sets `login`, if the first sign-up among the forms gives the browser a session."""
        sign_up = next(filter(is_sign_up, forms), None)
        if sign_up is None:
            return
        steps = [sign_up]
        # The login of /admin/ takes no ordinary account.
        steps += [form for form in forms if is_login(form) and "admin" not in form.action][:1]
        login: list[Form] = []
        with self._note_failure(sign_up):
            for step in steps:
                if login and not find_form(step, browser.get(step.page).text):
                    break  # The sign-up has logged in too.
                form, is_accepted = self._submit(browser, step, browser.account.name)
                if not is_accepted:
                    raise LeftOut(Reason.REFUSED)
                login.append(form)
            self.login = login

    def _repeat(self, browser: Browser, form: Form) -> Form:
        """Returns the form with its status, if that is the same each time. Raises LeftOut."""
        statuses = set()
        for _ in range(REPEATS):
            form, is_accepted = self._submit(browser, form, f"fl{uuid4().hex[:10]}")
            statuses.add(form.status)
            if not is_accepted:
                self._shown_again.add(form.name)
        if len(statuses) > 1:
            raise LeftOut(form.status)
        if self.fastest_s[form.name] >= SLOW_S:
            raise LeftOut(Reason.SLOW)
        return form

    def drop(self, names: Collection[str]) -> list[str]:
        """Removes these pages and forms, unless no page would remain. Returns the names that it removed."""
        pages = [page for page in self.pages if f"GET {page}" not in names]
        if not pages:
            return []
        dropped = [f"GET {page}" for page in self.pages if page not in pages]
        forms = filter(None, [*self.forms, self.refused_login])
        dropped += [form.name for form in forms if form.name in names or form.page not in pages]
        self.pages = pages
        self.forms = [form for form in self.forms if form.name not in dropped]
        if self.refused_login and self.refused_login.name in dropped:
            self.refused_login = None
        return dropped

    def list_candidates(self) -> list[str]:
        """Returns the left-out pages and forms that might reach a service which gets no work."""
        return [name for name, reason in self.left_out.items() if reason is not Reason.UNSAFE]

    def describe(self) -> str:
        """Returns what the load does, and how much that shows."""
        pages = join_names(self.pages, limit=5)
        if not (self.forms or self.login or self.refused_login):
            return f"The load only gets {pages}. That shows little, because such pages may use no dependency."
        text = f"The load gets {pages}."
        if self.login:
            text += f" In each run it signs up at {self.login[0].action}, and its users share that session."
        accepted = [form.name for form in self.forms if form.name not in self._shown_again]
        if accepted:
            text += f" It submits {join_names(accepted, limit=5)}."
        if refused := [form.name for form in self.forms if form.name not in accepted]:
            text += (
                f" It sends {join_names(refused, limit=5)}, which the service refuses or only shows again."
            )
        if self.refused_login:
            text += f" It tries to log in at {self.refused_login.action} without an account, and is refused."
        return text if accepted else f"{text} It tests no writes."
