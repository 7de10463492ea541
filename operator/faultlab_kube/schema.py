"""Checks the types of a document's fields, and lists those of a kubeconfig. Unknown fields are ignored."""

from typing import Any, Final

_ANY_KEY: Final = "*"
_TYPE_NAMES: Final = {str: "text (quote it)", bool: "true or false", list: "a list", dict: "a mapping"}

CONTEXT: Final = {"cluster": str, "user": str, "namespace": str}
CLUSTER: Final = {
    "server": str,
    "proxy-url": str,
    "tls-server-name": str,
    "insecure-skip-tls-verify": bool,
    "certificate-authority-data": str,
    "extensions": [{"name": str}],
}
USER: Final = {
    "token": str,
    "client-certificate-data": str,
    "client-key-data": str,
    "as": str,
    "as-uid": str,
    "as-groups": [str],
    "as-user-extra": {_ANY_KEY: [str]},
    "exec": {
        "apiVersion": str,
        "args": [str],
        "env": [{"name": str, "value": str}],
        "installHint": str,
        "interactiveMode": str,
        "provideClusterInfo": bool,
    },
}
FILE: Final = {
    "current-context": str,
    "contexts": [{"name": str, "context": {}}],
    "clusters": [{"name": str, "cluster": {"certificate-authority": str}}],
    "users": [
        {
            "name": str,
            "user": {
                "client-certificate": str,
                "client-key": str,
                "tokenFile": str,
                "exec": {"command": str},
            },
        }
    ],
}
"""The schema needed to merge files. The rest is checked for the chosen context only, so that a mistake in an
unused entry does no harm."""


def check_types(value: Any, schema: Any, path: str = "") -> None:
    """Raises ValueError naming the first field of the wrong type, but not its value, which may be a secret.

    Every field may be missing or null.
    """
    expected = schema if isinstance(schema, type) else type(schema)
    if not isinstance(value, expected):
        raise ValueError(f"{path or 'its content'} must be {_TYPE_NAMES[expected]}")
    if isinstance(value, list):
        for index, element in enumerate(value):
            check_types(element, schema[0], f"{path}[{index}]")
    elif isinstance(value, dict):
        for key, field_value in value.items():
            inner = schema.get(key, schema.get(_ANY_KEY))
            if inner is not None and field_value is not None:
                check_types(field_value, inner, f"{path}.{key}" if path else key)
