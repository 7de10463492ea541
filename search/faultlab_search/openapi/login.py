"""Lists the ways in which a load might sign up and log in, by the document's security schemes."""

import contextlib
import itertools
import re
from collections.abc import Iterable, Iterator
from typing import Final

from faultlab.load.api_calls import USER_NAME, Call, Login
from faultlab_search.openapi.document import ApiDocument, is_local_path
from faultlab_search.openapi.safety import LeftOut, is_action
from faultlab_search.openapi.samples import EMAIL, Fields, Sampler

MAX_LOGINS: Final = 12
"""Each attempt creates an account."""
_CREDENTIAL: Final = re.compile(r"auth|cookie|session|secret|jwt|(?<!srf.)token|(?<!idempotency.)key", re.I)
_SIGN_UP: Final = re.compile("/(sign[-_]?up|register|registration|users?|accounts)$", re.I)
_LOG_IN: Final = re.compile(
    "/(log[-_]?in|sign[-_]?in|(access[-_])?tokens?|sessions?|auth|authenticate)$", re.I
)


def has_credential(headers: Iterable[str], document: ApiDocument | None = None) -> bool:
    """Returns whether one of the headers' names is that of a credential, which makes a sign-up needless."""
    declared = {str(scheme.get("name")).lower() for scheme in (document.security_schemes if document else ())}
    return any(name.lower() in declared or _CREDENTIAL.search(name) for name in headers)


def list_logins(document: ApiDocument) -> list[Login]:
    """Returns the combinations of a sign-up, a login and a scheme, the likeliest first."""
    schemes = []
    for scheme in document.security_schemes:
        header = str(scheme.get("name"))
        if "basic" in (scheme.get("type"), str(scheme.get("scheme")).lower()):
            schemes.append(("Authorization", "Bearer ", True))
        elif scheme.get("in") == "header" and re.fullmatch(r"(?ai)[\w-]*(auth|key|token)[\w-]*", header):
            # Only the description of an API key says which prefix it needs.
            prefixes = ("Bearer ", "Token ", "") if header.lower() == "authorization" else ("",)
            schemes += [(header, prefix, False) for prefix in prefixes]
    schemes.append(("Authorization", "Bearer ", False))
    endings = []
    for call in _list_calls(document, _LOG_IN):
        endings.append([_use_account(call)])
        if call.data and "username" in call.data:  # OAuth 2 has this name for a mail address too.
            endings.append([call._replace(data=call.data | {"username": EMAIL})])
    # Beside /signup, /users is usually for administrators.
    sign_ups = sorted(_list_calls(document, _SIGN_UP), key=lambda call: call.name.rstrip("/").endswith("s"))
    combinations = itertools.product(sign_ups, [*endings, []], dict.fromkeys(schemes))
    return [
        Login([sign_up, *ending], *scheme)
        for sign_up, ending, scheme in itertools.islice(combinations, MAX_LOGINS)
    ]


def _use_account(login: Call) -> Call:
    """Returns the login with the user name of the sign-up, whose schema may have made that name shorter."""
    fields = login.data or login.json
    if not isinstance(fields, dict):
        return login
    names = {
        name: "{account}" for name, value in fields.items() if USER_NAME.fullmatch(name) and value != EMAIL
    }
    return login._replace(data=fields | names) if login.data else login._replace(json=fields | names)


def _list_calls(document: ApiDocument, pattern: re.Pattern[str]) -> Iterator[Call]:
    """Yields a call for each POST that matches the pattern and takes a password. A login may have no body."""
    for operation in document.operations:
        is_plain = is_local_path(operation.path) and not (operation.item or is_action(operation.path))
        if operation.method == "POST" and is_plain and pattern.search(operation.route):
            for fields in Fields:
                with contextlib.suppress(LeftOut):
                    sampler = Sampler(document, operation, {}, fields)
                    call = sampler.build_call()
                    if sampler.has_password or (pattern is _LOG_IN and call == Call(call.name)):
                        yield call
                        break
