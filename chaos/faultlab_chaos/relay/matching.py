"""Decides whether a request matches a rule."""

from ipaddress import ip_address, ip_network
from urllib.parse import unquote_to_bytes

from faultlab_chaos.contract.http import HttpMatch

type Headers = list[tuple[bytes, bytes]]
type Fields = dict[bytes, bytes]
"""Headers by their names in lower case. The values of a repeated header are joined by commas."""


def to_fields(headers: Headers) -> Fields:
    """Returns the headers as a dict with lower-case names, joining repeated headers with commas."""
    fields = {name.lower(): value.strip() for name, value in headers}
    if len(fields) < len(headers):
        values: dict[bytes, list[bytes]] = {}
        for name, value in headers:
            values.setdefault(name.lower(), []).append(value.strip())
        fields = {name: b", ".join(repeated) for name, repeated in values.items()}
    return fields


def to_origin_form(target: bytes) -> bytes:
    """Returns the path and query of a request target, which may be absolute, such as `http://host/path`."""
    if target.startswith(b"/") or b"://" not in target:
        return target
    return b"/" + target.partition(b"://")[2].partition(b"/")[2]


class Glob:
    """A pattern in which `*` matches any bytes. Unlike a regular expression, it never backtracks."""

    def __init__(self, pattern: str) -> None:
        self._literals = pattern.encode().split(b"*")

    def matches(self, text: bytes) -> bool:
        """Returns whether the pattern matches the whole of `text`."""
        if len(self._literals) == 1:
            return text == self._literals[0]
        first, *middle, last = self._literals
        if not text.startswith(first):
            return False
        position = len(first)
        for literal in middle:
            position = text.find(literal, position)
            if position < 0:
                return False
            position += len(literal)
        return text.endswith(last, position)


class Matcher:
    """Tests requests against the conditions of one `HttpMatch`."""

    def __init__(self, match: HttpMatch) -> None:
        self._method = match.method.upper().encode() if match.method else None
        self._path = Glob(match.path) if match.path else None
        self._with_query = "?" in (match.path or "")
        self._headers = [(name.lower().encode(), Glob(value)) for name, value in match.headers.items()]
        self._matches_all_callers = match.callers is None
        self._networks = [ip_network(caller, strict=False) for caller in match.callers or ()]
        self._known_callers: dict[str, bool] = {}

    def matches(self, address: str, method: bytes, target: bytes, fields: Fields) -> bool:
        """Returns whether a request's method, path, headers and caller address meet all conditions."""
        if self._method is not None and method != self._method:
            return False
        if self._path is not None:
            path = to_origin_form(target)
            if not self._with_query:
                path = path.partition(b"?")[0]
            if not self._path.matches(path) and not self._path.matches(unquote_to_bytes(path)):
                return False
        for name, pattern in self._headers:
            if name not in fields or not pattern.matches(fields[name]):
                return False
        return self.includes_caller(address)

    def includes_caller(self, address: str) -> bool:
        """Returns whether the IP address is among the rule's callers; always True if all callers match."""
        if self._matches_all_callers:
            return True
        if address not in self._known_callers:
            if len(self._known_callers) >= 4096:
                self._known_callers.clear()
            parsed = ip_address(address)
            self._known_callers[address] = any(parsed in network for network in self._networks)
        return self._known_callers[address]
