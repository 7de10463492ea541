"""Recognises a file that holds a credential, by its name or by its content. Pure."""

import re
from fnmatch import translate
from typing import Final

_NAMES: Final = (
    ".env*", "*.env", "*.env.*",
    "*.key", "*.p8", "*.p12", "*.pkcs12", "*.pfx", "*.jks", "*.keystore", "*.keytab", "*.ppk", "*.kdbx",
    "id_rsa*", "id_dsa*", "id_ecdsa*", "id_ed25519*",
    "*kubeconfig*", "*.tfstate*", "*.tfvars*", "*.tfplan",
    "netrc", "*[._]netrc", "pip.conf", "pip.ini", "*pypirc", "*npmrc", "*pgpass", "pgpass.conf",
    "*dockercfg", "*dockerconfigjson", "*git-credentials",
    "secret", "secrets", "secret.*", "secrets.*", "*[-_.]secret.*", "*[-_.]secrets.*", "client_secret*",
    "credentials", "credentials.json",
)  # fmt: skip
_NAME: Final = re.compile("|".join(map(translate, _NAMES)))
_SUSPICIOUS_NAME: Final = re.compile(
    r"credential|creds|passw|secret|token|cookie|(api|access|private)[-_.]?key", re.IGNORECASE
)

_KEYS: Final = (
    rb"-----BEGIN [A-Z0-9 ]{0,30}PRIVATE KEY",
    rb"PuTTY-User-Key-File-\d",
    rb"AGE-SECRET-KEY-1",
    rb"client-key-data:",
    rb"""(?:aws_secret_access_key|AWS_SECRET_ACCESS_KEY)["']? *[=:] *["']?[\w/+]{20}""",
)
"""The patterns of private keys. They count in any file, even in a module."""


def _build_field_pattern(name: bytes, value: bytes = b"") -> bytes:
    """Returns the pattern of a field in YAML or JSON."""
    pattern = rb"""%s["']?[ \t]*:""" % name
    return pattern + rb"""\s*["']?(?:%s)\b""" % value if value else pattern


_LOGIN_IN_URL: Final = rb"://[^\s/:@]{0,256}:[^\s/@${<][^\s/@]{0,256}@"
_FORMATS: Final = {
    "kubeconfig": (_build_field_pattern(b"kind", b"Config"), _build_field_pattern(b"users")),
    "kubeconfig without a kind": (
        _build_field_pattern(b"clusters"),
        _build_field_pattern(b"contexts"),
        _build_field_pattern(b"users"),
    ),
    "Kubernetes Secret": (
        _build_field_pattern(b"kind", b"Secret|SecretList"),
        _build_field_pattern(rb"\b(?:data|stringData)"),
    ),
    "Google account": (
        _build_field_pattern(b"type", b"service_account|authorized_user"),
        rb"private_key|refresh_token",
    ),
    "Azure service principal": (
        _build_field_pattern(b"clientSecret"),
        _build_field_pattern(b"subscriptionId"),
    ),
    "private JSON Web Key": (_build_field_pattern(b'"kty'), _build_field_pattern(b'"[dk]')),
    "Terraform state or plan": (
        _build_field_pattern(b"terraform_version"),
        _build_field_pattern(b"(?:lineage|planned_values)"),
    ),
    "Docker's config.json": (
        _build_field_pattern(b'"auths'),
        _build_field_pattern(b'"(?:auth|password|identitytoken)'),
    ),
    "netrc": (rb"(?m)^[ \t]*(?:machine[ \t]+\S+|default)\s+(?:login\s+\S+\s+)?password\s+\S",),
    "pip.conf": (rb"index[-_]url *[=:]", _LOGIN_IN_URL),
    "pypirc": (rb"\[(?:distutils|pypi|testpypi)\]", rb"password *[=:]"),
    "npmrc": (rb"_(?:authToken|auth|password) *=", rb"(?m)^(?://\S+:)?_(?:authToken|auth|password) *="),
}
"""A file has a format if it has all of its patterns. Modules are exempt: code may build such a document."""


def has_credential_name(name: str) -> bool:
    """Whether files of this name exist to hold a credential."""
    return _NAME.match(name.lower()) is not None


def has_suspicious_name(name: str) -> bool:
    """Whether the name has a word such as `password`. A load's own test data often has one too."""
    return _SUSPICIOUS_NAME.search(name) is not None


def contains_credential(name: str, content: bytes) -> bool:
    """Whether the content has a private key or, unless `name` is a Python file's, is in the format of a known
    credential.
    """
    text = _to_ascii(content)
    if any(re.search(key, text) for key in _KEYS):
        return True
    if name.endswith(".py"):
        return False
    return any(_matches_all(patterns, text) for patterns in _FORMATS.values())


def _matches_all(patterns: tuple[bytes, ...], text: bytes) -> bool:
    """Returns whether every regular expression matches somewhere in the text."""
    return all(re.search(pattern, text) for pattern in patterns)


def contains_login(content: bytes) -> bool:
    """Whether the content has a URL with a password. A load's own configuration may have one too."""
    return re.search(_LOGIN_IN_URL, _to_ascii(content)) is not None


def _to_ascii(content: bytes) -> bytes:
    """Removes zero bytes and the byte order mark, so that ASCII in UTF-16 or UTF-32 reads as plain ASCII."""
    return content.replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xff\xfe")
