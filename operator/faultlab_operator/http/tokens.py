"""Checks the page's token, and the tickets that stand in for it in links.

A browser cannot add a header when it follows a link, and a cookie would also go to the loads' port, where
users' code answers. So the page trades the token for a ticket, which opens one run's files for a short time.
"""

import hmac
import time
from collections.abc import Callable
from typing import Final

from aiohttp import web

from faultlab.contract.web_ui import TOKEN_HEADER, derive_page_token

TICKET_LIFETIME_S: Final = 600


class Tokens:
    """Checks the page's token, and issues and checks tickets.

    `key` returns the agents' key, or an empty string until it is known. `namespace` is the operator's.
    """

    def __init__(self, key: Callable[[], str], namespace: str) -> None:
        self._key = key
        self._namespace = namespace

    def has_token(self, request: web.Request) -> bool:
        """Returns whether the request's `TOKEN_HEADER` holds the page's token."""
        return self._matches(request.headers.get(TOKEN_HEADER, ""), derive_page_token(self._key()))

    def require_token(self, request: web.Request) -> None:
        """Raises HTTPForbidden unless the request has the token, or a 503 until the key is known."""
        if not self._key():
            raise web.HTTPServiceUnavailable(text="the operator is still starting; try again\n")
        if not self.has_token(request):
            raise web.HTTPForbidden(
                text="this needs the token: open the page by the link that `faultlab status` prints, on a "
                f"cluster `kubectl -n {self._namespace} exec deployment/faultlab-operator "
                "-- faultlab-operator --page`\n"
            )

    def issue_ticket(self, run_uid: str) -> str:
        """Returns a signed ticket for one run, which expires after `TICKET_LIFETIME_S`."""
        return self._sign(run_uid, str(int(time.time()) + TICKET_LIFETIME_S))

    def may_read_run(self, request: web.Request, run_uid: str) -> bool:
        """Returns whether the request has the token, or a valid ticket for this run."""
        ticket = request.query.get("ticket", "")
        expiry = ticket.partition(".")[0]
        has_ticket = self._matches(ticket, self._sign(run_uid, expiry)) and time.time() < int(expiry)
        return has_ticket or self.has_token(request)

    def _sign(self, run_uid: str, expiry: str) -> str:
        """Returns the ticket `EXPIRY.SIGNATURE`, signed with an HMAC of the run's uid and the expiry."""
        message = f"ticket {run_uid} {expiry}".encode(errors="replace")
        return f"{expiry}.{hmac.new(self._key().encode(), message, 'sha256').hexdigest()[:32]}"

    def _matches(self, given: str, expected: str) -> bool:
        """Compares a token or ticket in constant time. Nothing matches while the operator has no key."""
        return bool(self._key()) and given.isascii() and hmac.compare_digest(given, expected)
