"""Replaces secrets by a placeholder in whatever the lab stores or prints.

A secret is recognised by its context: it is the login of a URL, or the value of something with a secret's
name. A `SecretFinder` collects the values in such contexts. A `Masker` that is given those values also masks
them wherever else they appear, as in an exception's message.

Possessive quantifiers keep the patterns' time linear."""

import base64
import copy
import html
import json
import re
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from itertools import islice
from typing import Final, Literal, Self
from urllib.parse import quote, quote_plus, unquote

from faultlab.masking.command_passwords import find_in_script

PLACEHOLDER: Final = "__MASKED__"
"""Needs no quoting or escaping in a URL, YAML, JSON, CSV, HTML or a shell."""
MIN_KNOWN_LENGTH: Final = 6
"""A shorter value is masked only where its context marks it as a secret.

Elsewhere the same characters are probably something else.
"""
MAX_KNOWN_VALUES: Final = 10_000
"""Further values, as from a large table of logins, are masked only where their context marks them."""

Syntax = Literal["python", "prose", "text", "script", "config"]
"""The kind of text, which decides where secrets are recognised. Each syntax extends the one before it.

In `python` only quoted values count; `prose` adds `TOKEN=abc`, `text` adds `--token abc`, `script` adds
`mysql -pabc` and `echo 'token: abc'`, and `config` adds lines such as `token = abc`.
"""
Span = tuple[int, int]
Placeholders = Callable[[str, str], str]
"""Returns the placeholder for a secret, given the masked text before it and the secret."""

_ANY_PLACEHOLDER: Final = re.compile(rf"{PLACEHOLDER}(~\d+|~others|\d+__)?[,.:)`]*")
_WORD: Final = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_SECRET_WORD: Final = re.compile(
    r".*(passwords?|passwd|passphrase|secrets?|token|credentials?|apikey|accesskey|secretkey|privatekey)"
    r"|authorization|creds"
)
"""Words that mark a secret anywhere in a name, also with a prefix, as in PGPASSWORD."""
_SECRET_LAST_WORDS: Final = frozenset(
    {"auth", "bearer", "cookie", "jwt", "masterauth", "pass", "pat", "pw", "pwd", "requirepass", "sshpass"}
)
_METADATA_LAST_WORDS: Final = frozenset({
    "algorithm", "audience", "bucket", "bytes", "count", "dir", "directory", "disabled", "enabled",
    "encryption", "endpoint", "env", "expiry", "field", "file", "format", "host", "id", "interval", "issuer",
    "len", "length", "lifetime", "limit", "method", "minutes", "mode", "ms", "name", "namespace", "path",
    "policy", "port", "prefix", "provider", "rate", "ref", "required", "s", "scope", "seconds", "size",
    "stdin", "timeout", "ttl", "type", "uri", "url", "user", "username", "version",
})  # fmt: skip
"""Last words of names such as PASSWORD_FILE and TOKEN_TTL."""
_SWITCHES: Final = frozenset({"allow", "disable", "enable", "has", "is", "no", "skip", "use", "with"})
"""First words of names such as ALLOW_EMPTY_PASSWORD and --no-password."""
_ORDINARY_KINDS: Final = frozenset({
    "cache", "cancellation", "config", "continuation", "customer", "dedup", "fence", "fencing", "first",
    "foreign", "group", "hash", "hot", "idempotency", "issue", "item", "label", "last", "lock", "lookup",
    "map", "max", "message", "min", "next", "object", "order", "page", "partition", "per", "primary",
    "product", "project", "pub", "public", "queue", "range", "record", "resume", "routing", "row", "shard",
    "sharding", "sort", "start", "topology", "unique",
})  # fmt: skip
"""Words that make a key or a token an ordinary one: a partition key, a fencing token."""
_PLURALS: Final = frozenset({("api", "keys"), ("access", "keys"), ("api", "tokens"), ("access", "tokens")})
_NO_SECRETS: Final = frozenset({
    "", "0", "1", "true", "false", "yes", "no", "on", "off", "none", "null",
    "basic", "bearer", "md5", "peer", "scram-sha-256", "trust",
})  # fmt: skip
"""Switches, and the methods of options such as `--auth trust`."""
_EVERYDAY_WORDS: Final = frozenset(
    {"default", "example", "localhost", "locust", "password", "postgres", "secret", "testing"}
)
"""Passwords of test systems, which ordinary text has too."""
_PLAIN: Final = re.compile(r"[A-Z]?[a-z]{1,12}|[A-Z]{1,12}|\d{1,8}")
"""One word or a short number."""
_ROUTE: Final = re.compile(r"(/[a-z][a-z_-]{0,23}+\d?){1,8}/?")
"""A URL path, which is no secret, as in RESET_PASSWORD = "/account/reset"."""
_VARIABLE: Final = re.compile(r"\$[A-Z_][A-Z0-9_]*|\$\(\w+\)|\$\{\w+\}")
_TEMPLATE: Final = re.compile(
    r"\{[A-Za-z_{}]|\$\(|^%(\(\w+\))?s$|^(KEY|NAME|PASSWORD|SECRET|VALUE|\.\.\.)[,.:)`]*$"
)
"""Marks text that somebody still fills in: f"{token}", $(cat token), %s, or VALUE in a piece of advice."""

# The password runs to the last @ before the host. A number in its place is a port.
_LOGIN: Final = re.compile(
    r"""://([^\s/:"'<>?#\[]{0,2048})"""
    r"""(?::(?!\d+[/?#,'])((?>(?:(?!://)[^\s"<>@]){0,2048})(?:@[^\s/"'<>@,]{0,256}+){0,8}))?@"""
)
_GO_DSN: Final = re.compile(r"""(?<![^\s"'=])[\w.-]{1,128}+:(?!//)([^\s"']{1,256})@(?:(?:tcp|unix)?\(|/)""")
"""The login of Go's MySQL driver, which has no scheme: `app:password@tcp(db:3306)/shop`."""
_LOGIN_IS_A_TOKEN: Final = re.compile(r"(https?|wss?|nats|rediss?)$", re.I)
"""The schemes in which a login without a password is a token. In `ssh://git@host` it is a user."""
_TOKEN_AS_USER: Final = re.compile(r"(?=.*\d)[\w.~%=+-]{20,}")
_NO_PASSWORDS: Final = frozenset({"", "x", "x-oauth-basic", "api_token"})
"""The dummy passwords that services expect when the user name is a token."""
_PARAMETER: Final = re.compile(r"""(?:[?#]|&(?:amp;)?)([\w.%-]{1,64}+)=([^\s&#?"'<>\\]++)""")
_SIGNATURES: Final = re.compile(r"(.*[-_])?(sig|signature)", re.I)
_MIN_API_KEY_LENGTH: Final = 20

_NAME: Final = r"(?<![\w.-])(?P<name>[\w.-]{1,128}+)"
_QUOTED: Final = r"""[bfr]?(?P<quote>["'])(?P<value>(?>(?:\\.|(?!(?P=quote)).){0,8192}))(?P=quote)"""
_BARE: Final = r"""(?P<value>[^\s"'\\&;]{1,8192}+)"""
_NO_BLOCK_OR_LIST: Final = r"(?![&!]\S*+ ++[|>]|\[[^\[\]{}\n]*+\][ \t]*+(?:#|\r?$))"
_REST_OF_LINE: Final = _NO_BLOCK_OR_LIST + r"""(?P<value>[^\s"'|>].{0,8191}?)(?=[ \t]#|[ \t\r]?$)"""
_TEXT_OF_ELEMENT: Final = r"(?P<value>[^<]{0,8191}?[^<\s])(?=(?:\]\]>)?\s{0,256}+</)"
_IN_ANY_SYNTAX: Final = (
    # "token": "a" and TOKEN = "a"
    (rf"""{_NAME}(?:["']\]?[ \t]?[:=]|(?::[ \t]\w+)?[ \t]++=)[ \t]*+""", _QUOTED),
    # TOKEN="a", but not the end of a string, as in "token=" + token + "&".
    (rf"""{_NAME}[:=][ \t]?+(?!["'][\s,.+%)\]])""", _QUOTED),
    (r"""(?:getenv|environ\.(?:get|setdefault))\(\s*+["'](?P<name>\w++)["'],\s*+(?:default=)?""", _QUOTED),
    (r"""(?P<name>[aA]uth) ?=? ?\([^(),\n]{1,128}+,\s*+""", _QUOTED),  # auth=("ann", "a")
    (r"""["'](?P<name>--[\w-]{1,128}+)["'],\s?(?!["']-)""", _QUOTED),  # ["--token", "a"]
    (r"""(?P<name>(?i:authorization))["']?\]?\s?[:=]\s?["']?(?=(?:Bearer|Basic|Token) )\w+ """, _BARE),
    (r"(?P<name>PASSWORD) (?=')", _QUOTED),  # SQL
    (r"(?<=\w[ ;])(?<!lambda )(?P<name>[pP]assword|[pP]wd)=(?!=)", _BARE),  # "host=db password=a"
    # <Password>a</Password>
    (rf"<(?:\w++:)?{_NAME}(?:\s[^<>]{{0,512}}+)?(?<!/)>\s*+", r"(?:<!\[CDATA\[)?" + _TEXT_OF_ELEMENT),
)
_ASSIGNMENTS: Final = (
    # Neither in a URL's query, nor a keyword argument, as in f(token=token).
    (rf"(?<![?&#%])(?!(?:(?<=\()|(?<=,\s))[a-z_]++=){_NAME}=(?!=|[\w.]++[(\[])", _BARE),
)
_OPTIONS: Final = (
    (rf"(?=--){_NAME}[ \t]++", _QUOTED),
    (rf"(?=--){_NAME}[ \t]++(?!-|(?:and|is|needs|or|was)\s)", _BARE),
)
_NO_VARIABLE: Final = r"""(?!"?[$`])"""
_REDIS_SETTING: Final = (
    r"(?:(?<![\w-])|(?<=\\n))(?P<name>requirepass|masterauth|auth-pass)(?:(?<=-pass) \S++)? ++" + _NO_VARIABLE
)
_IN_SCRIPTS: Final = (
    (rf"(?:-H |--header[ =]){_NAME}:{_NO_VARIABLE}(?!Bearer|Basic|Token)", _BARE),
    (rf"""(?:-H|--header)[ =]?["']{_NAME}: ?+{_NO_VARIABLE}""", r"""(?P<value>[^\n"'\\$]{1,8192}+)(?!\$)"""),
    # A header or a line of YAML that is a whole argument, but not a type annotation.
    (
        r"""(?:^|["']|\\n) *+(?P<name>[\w-]{1,128}+): (?!str\b|bytes\b|int\b)""",
        r"""(?![$`|>\[{])""" + _BARE + r"""(?=["']|\\n|$)""",
    ),
    (_REDIS_SETTING, _QUOTED),
    (_REDIS_SETTING, _BARE),
)
_SQL_PASSWORD: Final = re.compile(r"(?:identified (?:with \w++ )?by|\w password) '([^'\n]{1,256}+)'", re.I)
_WRITTEN_FILE: Final = re.compile(
    r"""\b(?:cat|tee)\b[^\n<]{0,256}+<<-? ?["']?(\w++)[^\n]{0,256}+\n(.*?)(?:^\t*+\1$|\Z)""", re.M | re.S
)
"""A here-document with which a script writes a file."""
_KEY_OF_LINE: Final = rf"^[ \t]*+(?:- |export )?{_NAME}(?:[ \t]*+[:=][ \t]*+|[ \t]++(?=\S++\r?$))"
_KEY_OF_ENTRY: Final = r"""(?:name|key)"?: ?"?(?P<name>[\w-]{1,128}+)"?,?\s*+"?value"?: ?"""
_IN_CONFIGURATION: Final = (
    (_KEY_OF_LINE, _QUOTED),
    (_KEY_OF_LINE, _REST_OF_LINE),
    (_KEY_OF_ENTRY, _QUOTED),
    (_KEY_OF_ENTRY, _REST_OF_LINE),
    (
        rf"[{{,][ \t]*+{_NAME}:[ \t]++",
        r"""(?P<value>[^\s"'\[\]{},][^\n\[\]{},]{0,8191}+)(?=[,}])""",
    ),  # {a: b}
)
_KEY_OF_BLOCK: Final = re.compile(
    r"""^(?P<indent>[ ]*+(?:- )?)["']?(?P<name>[\w.-]{1,128}+)["']?:(?: ++[&!]\S*+){0,2} *+"""
    r"(?P<scalar>[|>][-+\d]{0,2})? *+(?:#.*+)?\r?$",
    re.M,
)
"""A line of YAML whose value is in the next lines."""
_LINE: Final = re.compile(r"\n(?P<indent> *+)(?P<item>- ++)?(?P<text>[^\r\n]*+)\r?")
_KEY_OF_LIST: Final = re.compile(rf"""{_NAME}["']?[ \t]*+[:=][ \t]*+\[(?P<items>[^\[\]{{}}]*+)\]""")
_ITEM: Final = re.compile(r""""([^"\n]*+)"|'([^'\n]*+)'|([^\s,"']++)""")
_NAMED_VALUES: Final[dict[Syntax, tuple[tuple[str, str], ...]]] = {
    "python": _IN_ANY_SYNTAX,
    "prose": _IN_ANY_SYNTAX + _ASSIGNMENTS,
    "text": _IN_ANY_SYNTAX + _ASSIGNMENTS + _OPTIONS,
    "script": _IN_ANY_SYNTAX + _ASSIGNMENTS + _OPTIONS + _IN_SCRIPTS,
    "config": _IN_ANY_SYNTAX + _ASSIGNMENTS + _OPTIONS + _IN_SCRIPTS + _IN_CONFIGURATION,
}
"""Pairs of patterns: a name with what follows it, and its value."""
_SCHEME: Final = re.compile(r"(?:(?:Bearer|Basic|Token) )?")
_PRIVATE_KEY: Final = re.compile(r"PRIVATE KEY-----(?>(?:\s|\\n)*)([^-]{16,}+)")
MAX_SECRET_PARTS: Final = 4096
"""The number of parts that `split_secret` takes from one value."""
_STEMS: Final = ("auth", "bearer", "cookie", "cred", "jwt", "key", "pass", "pat", "pw", "secret", "token")
"""Every secret's name contains one of these stems. Most texts contain none, and need no further search."""


def is_secret_name(name: str) -> bool:
    """Whether a variable, setting, option or header of this name holds a secret.

    True for DB_PASSWORD, api-token and stripeKey; false for PASSWORD_FILE, keys and fencingToken.
    """
    words = [word.lower() for word in _WORD.findall(name)]
    if not words or words[-1] in _METADATA_LAST_WORDS or words[0] in _SWITCHES or name == "PWD":
        return False
    if words[-1] in _SECRET_LAST_WORDS or tuple(words[-2:]) in _PLURALS:
        return True
    for before, word in zip(["", *words], words, strict=False):
        if word in ("key", "token") and before in _ORDINARY_KINDS:
            continue
        if _SECRET_WORD.fullmatch(word) or (word == "key" and before and word == words[-1]):
            return True
    return False


def is_secret_metadata_name(name: str) -> bool:
    """Returns whether the name ends in a word for something that accompanies a secret, such as `user` or
    `url`.
    """
    words = _WORD.findall(name)
    return bool(words) and words[-1].lower() in _METADATA_LAST_WORDS


def can_be_secret(value: str) -> bool:
    """Returns False for switches such as `true`, references such as `$(TOKEN)`, and the placeholder."""
    return (
        value.lower() not in _NO_SECRETS
        and not _ANY_PLACEHOLDER.fullmatch(value)
        and not _VARIABLE.fullmatch(value)
    )


def mask_text(text: str, syntax: Syntax = "text") -> str:
    """Masks credentials in URLs, and the values of `NAME=value` and `--name value` with a secret's name."""
    return Masker().mask(text, syntax)


def split_secret(value: str) -> list[str]:
    """Returns the value of a Secret's key, and the parts of it that a program may use by themselves."""
    return [value, *islice(_split_into_fields(value), MAX_SECRET_PARTS)]


def _split_into_fields(value: str) -> Iterator[str]:
    """Yields what code may take out of a value: the strings of JSON, or the fields of `ann:a,bob=b`."""
    try:
        nodes = [json.loads(value)]
    except ValueError, RecursionError:
        nodes = [value]
    while nodes:
        node = nodes.pop()
        if isinstance(node, dict | list):
            nodes += node.values() if isinstance(node, dict) else node
        elif isinstance(node, str):
            yield node
            for entry in re.split(r"[,;|\n]", node):
                _, is_url, address = entry.partition("://")
                if is_url:
                    # Its login is found by its context. The path of a webhook is its key.
                    path = address[len(address.partition("/")[0]) :].strip()
                    fields = [] if _ROUTE.fullmatch(path) else [path]
                else:
                    fields = [entry.partition(":")[2], entry.partition("=")[2], *entry.split(":")]
                yield from (field.strip().strip("\"'") for field in fields)


class PlaceholderNumbering:
    """Keeps names distinct that differ only in a secret: the second gets `__MASKED__~2`, and so on.

    Secrets are counted separately for each text before them, so that most names need no number.
    """

    def __init__(self) -> None:
        self._numbers: dict[str, dict[str, int]] = {}

    def get_placeholder(self, before: str, secret: str) -> str:
        """Returns the placeholder for a secret that follows this text.

        The first secret after the text gets the plain placeholder, and each different secret gets the next
        number and keeps it.
        """
        numbers = self._numbers.setdefault(before, {})
        number = numbers.setdefault(secret, len(numbers) + 1)
        return PLACEHOLDER if number == 1 else f"{PLACEHOLDER}~{number}"


class Masker:
    """Masks secrets that their context reveals, and known values anywhere, also URL-encoded, escaped or in
    base64.

    `values` are the known secrets, and `names` are further names that hold secrets. A value that occurs in
    `public`, such as a password that is also the system's name, is masked only where its context reveals it.
    """

    def __init__(self, values: Iterable[str] = (), names: Iterable[str] = (), public: str = "") -> None:
        self.names = frozenset(map(_normalize_name, names))
        self._forms: dict[str, set[str]] = {}
        """The encodings of the known values, by their first characters, so that the time to search does not
        grow with their number.
        """
        for value in list(dict.fromkeys(values))[:MAX_KNOWN_VALUES]:
            if value.lower() not in _EVERYDAY_WORDS and value not in public and PLACEHOLDER not in value:
                for form in _list_encodings(value):
                    self._forms.setdefault(form[:MIN_KNOWN_LENGTH], set()).add(form)

    def is_secret(self, name: str) -> bool:
        """Like `is_secret_name`, with this masker's own names. The name may be a path, as for `--set`."""
        return _is_secret_name(name) or (
            bool(self.names) and _normalize_name(name.rpartition(".")[2]) in self.names
        )

    def is_list_of_secrets(self, name: str) -> bool:
        """Returns whether a list with this name holds secrets.

        Unlike `is_secret`, it accepts a plural such as `tokens`, which is a count unless its value is a list.
        """
        return self.is_secret(name) or (name.endswith(("s", "S")) and self.is_secret(name[:-1]))

    def may_name_a_secret(self, text: str) -> bool:
        """Returns false if the text certainly has no secret's name. This is much faster than a search."""
        normal = text.lower().replace("_", "-")
        # Logs are full of these two words, in which `pat` does not stand for a personal access token.
        stems = normal.replace("path", " ").replace("patch", " ")
        return any(map(stems.__contains__, _STEMS)) or any(map(normal.__contains__, self.names))

    def for_a_file(self) -> Self:
        """Returns the masker to use for the content of a file: this masker itself, unless a subclass chooses
        another.
        """
        return self

    def mask(self, text: str, syntax: Syntax = "text", placeholders: Placeholders | None = None) -> str:
        """Returns the text with a placeholder for each known value, and for each secret that a URL or a name
        reveals. With the syntax `script` or `config`, passwords in commands are masked too.
        """
        return replace_spans(text, self.find_secrets(text, syntax), placeholders)

    def find_secrets(self, text: str, syntax: Syntax = "text") -> list[Span]:
        """Returns the spans that `mask` replaces. They may overlap."""
        spans = list(self.find_known_values(text))
        candidates = [*self._find_in_urls(text), *self._find_named_values(text, syntax)]
        if syntax in ("script", "config"):
            candidates += self._find_in_commands(text)
        for start, end in candidates:
            if self.accept(text[start:end]):
                spans.append((start, end))
        return spans

    def accept(self, value: str) -> bool:
        """Returns whether a candidate really is a secret, and not a template or a route.

        If so, calls `note`.
        """
        if not can_be_secret(value) or _TEMPLATE.search(value) or _ROUTE.fullmatch(value):
            return False
        self.note(value)
        return True

    def mask_value(self, name: str, value: str) -> str:
        """Returns the placeholder if the name is a secret's, and otherwise masks the secrets in the value."""
        if self.is_secret(name):
            return self.hide(value)
        return self.mask_embedded(value, "config" if "\n" in value else "script")

    def mask_embedded(self, text: str, syntax: Syntax) -> str:
        """Masks an argument or a variable's value, which may be a whole script or configuration file.

        As in a file, a plain word that only `syntax` finds is masked only where it is found.
        """
        return self.for_a_file().mask(self.mask(text), syntax)

    def hide(self, value: str) -> str:
        """Returns the placeholder for a value that is known to be a secret, unless it cannot be one."""
        if not can_be_secret(value):
            return value
        self.note(value)
        return PLACEHOLDER

    def note(self, value: str) -> None:
        """Called with each secret that its context reveals. Subclasses override it to collect the secrets."""

    def may_have_known_value(self, text: str) -> bool:
        """Returns false if the text certainly has no known secret. For few secrets, this is very fast."""
        return any(map(text.__contains__, self._forms))

    def find_cut_value(self, text: str) -> Iterator[Span]:
        """Yields the span of the text's end if that is the beginning of a known secret."""
        for start in range(len(text) - MIN_KNOWN_LENGTH + 1):
            forms = self._forms.get(text[start : start + MIN_KNOWN_LENGTH], ())
            if any(form.startswith(text[start:]) for form in forms):
                yield start, len(text)
                return

    def find_known_values(self, text: str) -> Iterator[Span]:
        """Yields the spans of known secrets, in any of their encodings, except inside longer words."""
        forms = self._forms
        # With few values, searching for each is faster than a lookup at every position.
        if len(forms) < 100 and not self.may_have_known_value(text):
            return
        for start in range(len(text) - MIN_KNOWN_LENGTH + 1):
            for form in forms.get(text[start : start + MIN_KNOWN_LENGTH], ()):
                end = start + len(form)
                if text.startswith(form, start) and not _is_part_of_a_word(text, start, end):
                    yield start, end

    def _find_in_commands(self, text: str) -> Iterator[Span]:
        """Yields the spans of secrets in commands' options, in SQL, and in files that a script writes."""
        yield from find_in_script(text)
        for statement in _SQL_PASSWORD.finditer(text):
            yield statement.span(1)
        for file in _WRITTEN_FILE.finditer(text):
            for start, end in self._find_named_values(file[2], "config"):
                yield file.start(2) + start, file.start(2) + end

    def _find_in_urls(self, text: str) -> Iterator[Span]:
        """Yields the spans of passwords and tokens in the logins and parameters of URLs and Go DSNs."""
        if "@" in text:
            for login in _GO_DSN.finditer(text):
                yield login.span(1)
        for login in _LOGIN.finditer(text):
            user, password = login.groups()
            if password is None:
                is_token = bool(_LOGIN_IS_A_TOKEN.search(text[max(0, login.start() - 6) : login.start()]))
            else:
                is_token = password in _NO_PASSWORDS
            if is_token or _TOKEN_AS_USER.fullmatch(user):
                yield login.span(1)
            if password is not None and password not in _NO_PASSWORDS:
                yield login.span(2)
        for parameter in _PARAMETER.finditer(text):
            name = unquote(parameter[1])
            value = parameter[2]
            is_api_key = name == "key" and len(value) >= _MIN_API_KEY_LENGTH
            if is_api_key or _SIGNATURES.fullmatch(name) or self.is_secret_value(name, value):
                yield parameter.span(2)

    def _find_named_values(self, text: str, syntax: Syntax) -> Iterator[Span]:
        """Yields the spans of private keys, and of values whose names mark them as secrets."""
        if not self.may_name_a_secret(text):
            return
        for names, values in _compile_patterns(syntax):
            searched_until = 0
            for name_match in names.finditer(text):
                if name_match.end() < searched_until or not self.is_secret(name_match["name"]):
                    continue
                if value_match := values.match(text, name_match.end()):
                    searched_until = value_match.end()
                    value = value_match["value"].removeprefix(_find_auth_scheme(value_match["value"]))
                    if self.is_secret_value(name_match["name"], value):
                        yield value_match.end("value") - len(value), value_match.end("value")
        for key in _PRIVATE_KEY.finditer(text):
            yield key.span(1)
        if syntax == "config":
            yield from self._find_in_lists_and_blocks(text)

    def _find_in_lists_and_blocks(self, text: str) -> Iterator[Span]:
        """Yields the spans of secrets in lists and in YAML's block scalars.

        It uses patterns, because the load's image has no YAML parser, and a template or a piece of a file
        would not parse anyway.
        """
        for key in _KEY_OF_LIST.finditer(text):
            if self.is_list_of_secrets(key["name"]):
                for element in _ITEM.finditer(text, *key.span("items")):
                    yield element.span(element.lastindex or 0)
        searched_until = 0
        for key in _KEY_OF_BLOCK.finditer(text):
            if key.start() >= searched_until and key["scalar"] and self.is_secret(key["name"]):
                for start, searched_until in _iter_block_lines(text, key):
                    yield start, searched_until
            elif not key["scalar"] and self.is_list_of_secrets(key["name"]):
                yield from _iter_block_items(text, key)

    def is_secret_value(self, name: str, value: str) -> bool:
        """Returns whether the name is a secret's, and the value is not a fencing token."""
        is_fencing_token = name == "token" and value.rstrip(",.)").isdigit()
        return self.is_secret(name) and not is_fencing_token


class SecretFinder(Masker):
    """A masker that also collects the secrets it finds, so that another `Masker` can mask them everywhere."""

    def __init__(self, names: Iterable[str] = ()) -> None:
        super().__init__(names=names)
        self.values: dict[str, None] = {}
        """The secrets, as an ordered set in the order in which they were found."""
        self._in_a_file = False

    def for_a_file(self) -> Self:
        """Returns a finder that adds to the same values, except for plain words and short numbers.

        Test data has passwords such as `customer` and `123456`. Masking those everywhere would spoil
        `/customer/orders`, and the gap would reveal the password.
        """
        finder = copy.copy(self)
        finder._in_a_file = True
        return finder

    def hide(self, value: str) -> str:
        """Returns the placeholder as `Masker.hide` does, and also collects the secrets inside the value."""
        self.mask(value, "config")  # A part may appear alone, such as the password of a connection string.
        return super().hide(value)

    def note(self, value: str) -> None:
        """Adds a secret to `values`, with its unquoted and URL-decoded forms and its long lines."""
        if len(self.values) < MAX_KNOWN_VALUES and not (self._in_a_file and _PLAIN.fullmatch(value.strip())):
            long_lines = [line for line in value.splitlines() if len(line) >= _MIN_API_KEY_LENGTH]
            unquoted = value.strip().strip("\"'")  # `kubectl --from-env-file` keeps the quotes.
            parts = (
                value.strip(),
                unquoted,
                unquote(value),
                value.removeprefix(_find_auth_scheme(value)),
                *long_lines,
            )
            self.values |= dict.fromkeys(parts)


_is_secret_name: Final = lru_cache(maxsize=1024)(is_secret_name)


@lru_cache
def _compile_patterns(syntax: Syntax) -> list[tuple[re.Pattern[str], re.Pattern[str]]]:
    """Returns the pairs of a name's and a value's pattern.

    They are compiled on first use, since every command imports this module.
    """
    return [(re.compile(name, re.M), re.compile(value, re.M)) for name, value in _NAMED_VALUES[syntax]]


def _normalize_name(name: str) -> str:
    """Returns one spelling for an option, its setting and its variable: --api-token, api_token,
    LOCUST_API_TOKEN.
    """
    return name.lstrip("-").lower().replace("_", "-").removeprefix("locust-")


def _find_auth_scheme(value: str) -> str:
    """Returns the prefix of an Authorization value, such as `Bearer `, or an empty string."""
    match = _SCHEME.match(value)
    return match[0] if match else ""


def _iter_block_lines(text: str, key: re.Match[str]) -> Iterator[Span]:
    """Yields the lines of the YAML block scalar after this key."""
    position = key.end()
    while (line := _LINE.match(text, position)) and (
        not line["text"] or len(line["indent"]) > len(key["indent"])
    ):
        yield line.span("text")
        position = line.end()


def _iter_block_items(text: str, key: re.Match[str]) -> Iterator[Span]:
    """Yields the items of the YAML list after this key, up to the first that is not a single value."""
    position = key.end()
    while line := _LINE.match(text, position):
        position = line.end()
        value = line["text"].partition(" #")[0].rstrip()
        if not value or value.startswith("#"):
            continue
        is_mapping = not value.startswith(("'", '"')) and (": " in value or value.endswith(":"))
        if not line["item"] or len(line["indent"]) < len(key["indent"]) or is_mapping:
            return
        quotes = int(value.startswith(("'", '"')))
        yield line.start("text") + quotes, line.start("text") + len(value) - quotes


def _list_escaped_forms(value: str) -> set[str]:
    """Returns the value itself, and its escaped forms within a string of JSON, Python or HTML."""
    as_json = json.dumps(value)[1:-1]
    data = value.encode(errors="replace")
    forms = {value, as_json, as_json.replace("/", "\\/"), json.dumps(value, ensure_ascii=False)[1:-1]}
    # Python escapes a single quote only in a string that has a double quote too.
    forms |= {repr(value)[1:-1], repr(value + '"')[1:-2], repr(data)[2:-1], repr(data + b'"')[2:-2]}
    return forms | {html.escape(value)}


def _list_encodings(value: str) -> set[str]:
    """Returns the forms in which programs may write the value: escaped, URL-encoded or in base64.

    The set is empty for a value shorter than `MIN_KNOWN_LENGTH`, and never has a form that short.
    """
    if len(value) < MIN_KNOWN_LENGTH:
        return set()
    data = value.encode(errors="replace")
    # Escape twice, as when an exception's repr contains a JSON response.
    forms: set[str] = set()
    for escaped in _list_escaped_forms(value):
        forms.update(_list_escaped_forms(escaped))
    forms |= {" ".join(value.split()), quote_plus(data)}
    forms |= {quote(data, safe=safe) for safe in ("", "/", "!#$%&'()*+,/:;=?@[]~")}
    for offset in range(3):
        # Within longer data, as in a Basic login, the first and last characters depend on the neighbours.
        encoded = base64.b64encode(bytes(offset) + data).decode()
        stable_part = encoded[(offset * 4 + 2) // 3 : (offset + len(data)) * 4 // 3]
        forms |= {stable_part, stable_part.replace("+", "-").replace("/", "_"), quote(stable_part, safe="")}
    return {form for form in forms if len(form) >= MIN_KNOWN_LENGTH}


def _is_part_of_a_word(text: str, start: int, end: int) -> bool:
    """Whether a short word or number only happens to be within a longer one, as `orders` in `borders`."""
    found = text[start:end]
    if len(found) >= 2 * MIN_KNOWN_LENGTH:
        return False
    neighbours = text[max(0, start - 1) : start], text[end : end + 1]
    if found.isdigit():
        return any(character.isdigit() for character in neighbours)
    return found.isalpha() and found.islower() and any(character.islower() for character in neighbours)


def replace_spans(text: str, spans: Iterable[Span], placeholders: Placeholders | None) -> str:
    """Returns the text with one placeholder for each span, or for each group of spans that overlap."""
    merged: list[Span] = []
    for start, end in sorted(spans):
        if merged and start < merged[-1][1]:
            merged[-1] = merged[-1][0], max(merged[-1][1], end)
        else:
            merged.append((start, end))
    parts: list[str] = []
    copied_until = 0
    for start, end in merged:
        parts.append(text[copied_until:start])
        parts.append(placeholders("".join(parts), text[start:end]) if placeholders else PLACEHOLDER)
        copied_until = end
    return "".join(parts) + text[copied_until:]
