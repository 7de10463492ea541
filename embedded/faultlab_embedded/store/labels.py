"""Parses label selectors (`a=b,c!=d,e in (f,g),!h,i>3`) as Kubernetes does.

The error messages match too, since kubectl shows them. Source: apimachinery's `labels/selector.go`.
"""

import re
from collections.abc import Iterator

from faultlab_embedded.store import names
from faultlab_embedded.store.errors import BadRequest, FieldError
from faultlab_kube.label_selectors import Requirement

_TOKEN = re.compile(r"\s*(==|!=|[=!(),<>]|[^\s=!(),<>]+|$)")
_SYMBOLS = frozenset(("==", "!=", "=", "!", "(", ")", ",", "<", ">"))
_OPERATORS = {"in": "In", "notin": "NotIn", "=": "In", "==": "In", "!=": "NotIn", ">": ">", "<": "<"}
_EXPECTED_OPERATORS = "in, notin, =, ==, !=, gt, lt"


def parse_requirements(selector: str) -> list[Requirement]:
    """Parses a label selector into its requirements. Raises BadRequest, naming the unexpected token."""
    return list(_SelectorParser(selector).parse())


class _SelectorParser:
    def __init__(self, selector: str) -> None:
        # The pattern tokenizes any text, and ends with an empty token.
        self._tokens = [match.group(1) for match in _TOKEN.finditer(selector)]
        self._position = 0

    def parse(self) -> Iterator[Requirement]:
        """Yields the selector's comma-separated requirements. Raises BadRequest for a syntax error."""
        while self._peek():
            if not self._starts_requirement():
                raise BadRequest(f"found '{self._peek()}', expected: !, identifier, or 'end of string'")
            try:
                yield self._parse_requirement()
            except _RequirementError as error:
                raise BadRequest(f"unable to parse requirement: {error}") from None
            token = self._take()
            if not token:
                return
            if token != ",":
                raise BadRequest(f"found '{token}', expected: ',' or 'end of string'")
            if not self._starts_requirement():
                raise BadRequest(f"found '{self._peek()}', expected: identifier after ','")

    def _peek(self) -> str:
        """Returns the next token without consuming it, or an empty string at the end."""
        return self._tokens[self._position]

    def _take(self) -> str:
        """Consumes and returns the next token. At the end, keeps returning an empty string."""
        token = self._tokens[self._position]
        self._position = min(self._position + 1, len(self._tokens) - 1)
        return token

    def _starts_requirement(self) -> bool:
        """Returns whether the next token can begin a requirement: "!" or a label key."""
        return self._peek() == "!" or _is_identifier(self._peek())

    def _parse_requirement(self) -> Requirement:
        """Consumes and returns one requirement, such as `a=b` or `!c`, or raises _RequirementError."""
        negated = self._peek() == "!"
        if negated:
            self._take()
        key = self._take()
        if not _is_identifier(key):
            raise _RequirementError(f"found '{key}', expected: identifier")
        _raise_if_any(names.check_qualified_name("<nil>", key))
        if negated:
            return Requirement(key, "DoesNotExist")
        if self._peek() in ("", ","):
            return Requirement(key, "Exists")
        operator = self._take()
        if operator not in _OPERATORS:
            raise _RequirementError(f"found '{operator}', expected: {_EXPECTED_OPERATORS}")
        values = self._parse_values() if operator in ("in", "notin") else (self._parse_value(),)
        if operator in "<>" and not re.fullmatch(r"[+-]?\d+", values[0]):
            detail = "for 'Gt', 'Lt' operators, the value must be an integer"
            _raise_if_any([FieldError.invalid("values[0]", values[0], detail)])
        for index, value in enumerate(values):
            _raise_if_any(names.check_label_value(f"values[{index}][{key}]", value))
        return Requirement(key, _OPERATORS[operator], values)

    def _parse_value(self) -> str:
        """Consumes and returns the value after an operator, or returns "" at a comma or at the end."""
        if self._peek() in ("", ","):
            return ""
        value = self._take()
        if not _is_identifier(value):
            raise _RequirementError(f"found '{value}', expected: identifier")
        return value

    def _parse_values(self) -> tuple[str, ...]:
        """Parses a parenthesized list: `(a,b)` or `()`. A gap between commas is the empty value."""
        if (token := self._take()) != "(":
            raise _RequirementError(f"found '{token}' expected: '('")
        if not (_is_identifier(self._peek()) or self._peek() in (",", ")")):
            raise _RequirementError(f"found '{self._peek()}', expected: ',', ')' or identifier")
        values = {self._take() if _is_identifier(self._peek()) else ""}
        while (token := self._take()) != ")":
            if token != ",":
                raise _RequirementError(f"found '{token}', expected: ',' or ')'")
            values.add(self._take() if _is_identifier(self._peek()) else "")
        return tuple(sorted(values))


class _RequirementError(Exception):
    """A syntax error inside one requirement."""


def _is_identifier(token: str) -> bool:
    """Returns whether the token is a word, and not a symbol or the end of the selector."""
    return bool(token) and token not in _SYMBOLS


def _raise_if_any(errors: list[FieldError]) -> None:
    """Raises one _RequirementError that combines the errors' messages, unless there are no errors."""
    if errors:
        first, *rest = errors
        details = "; ".join(error.text.partition(": ")[2].partition(": ")[2] for error in rest)
        raise _RequirementError(f"{first}; {details}" if rest else str(first))
