"""How long a service may take to answer: a Scenario's `requestTimeout` and `endpointTimeouts`.

The load and the judge must agree on which requests an endpoint's own timeout covers, so both use this module.
"""

import re
from typing import Final

import msgspec

DEFAULT_TIMEOUT_MS: Final = 2000.0
TIMEOUTS: Final = "faultlab.dev/request-timeouts"
"""The annotation in which a Scenario gives its LoadTest the `Timeouts`, as JSON."""
_ID: Final = re.compile(r"(?<=/)(?:\d+|(?=[^/?]*\d)[0-9A-Fa-f-]{8,})(?=[/?]|$)|(?<==)[^&]+")
"""A path's segment that is a number, a UUID or a hash; or a value in the query."""


class Timeouts(msgspec.Struct, frozen=True, rename="camel"):
    request_ms: float = DEFAULT_TIMEOUT_MS
    endpoints_ms: dict[str, float] = {}
    """The timeouts by endpoint, as the Scenario names it."""

    @property
    def longest_ms(self) -> float:
        """The largest of the general timeout and the endpoints' timeouts."""
        return max([self.request_ms, *self.endpoints_ms.values()])

    def find_entry(self, key: str) -> str | None:
        """Returns the name of the most exact entry of `endpoints_ms` for a request's type and name, such as
        `GET /cart?id=1`; None if none matches. An entry may leave out the type or the query, or name the
        route.
        """
        if not self.endpoints_ms:
            return None
        path = key.partition("?")[0]
        for form in (key, route_of(key), path, route_of(path)):
            for name in (form, form.partition(" ")[2]):
                if name in self.endpoints_ms:
                    return name
        return None

    def timeout_ms_for(self, key: str) -> float:
        """Returns the timeout of the request with this type and name, in milliseconds."""
        entry = self.find_entry(key)
        return self.request_ms if entry is None else self.endpoints_ms[entry]


def route_of(endpoint: str) -> str:
    """Returns the endpoint with `{id}` for its ids: without `name=`, Locust makes every URL an endpoint."""
    return _ID.sub("{id}", endpoint)
