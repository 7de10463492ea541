"""Gives a load the values of Secrets that have opted in, and the key by which its worker pods join.

The author may not be allowed to read Secrets, so a Secret opts in by a label. The pod never refers to that
Secret: a kubelet reads a Secret by name when the container starts, which the author can delay, and by then
the label may be gone or the name may belong to another Secret. Instead the operator takes label and values
from one read, and puts the values into an immutable Secret that is deleted with the LoadTest.
"""

import base64
import re
from collections.abc import Mapping
from secrets import token_hex
from typing import Final

from faultlab.contract.load import JOIN_KEY
from faultlab.contract.locustfile.variables import INDEX_VARIABLE, LOGIN_VARIABLES
from faultlab_operator.children.common import Object, build_child_metadata, compute_digest
from faultlab_operator.children.opt_in import read_opted_in
from faultlab_operator.children.ownership import get_controller_uid
from faultlab_operator.children.user_code import CannotStart
from faultlab_operator.errors import Conflict, Refused
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.loads.pod import COPY_KEY_PREFIX, SecretCopy, get_join_secret_name
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.resources.user_code import (
    MAX_VARIABLE_NAME_LENGTH,
    MAX_VARIABLES,
    VARIABLE_NAME,
    SecretSource,
)

MAX_TOTAL_BYTES: Final = 100 * 1024
"""The limit for all values together. Linux starts no program with a variable of more than 128 KiB."""
_RESERVED: Final = re.compile(r"FAULTLAB_.*|POD_NAME|PATH|PYTHONPATH|PYTHONHOME")
"""The load's own process depends on these variables."""


async def copy_secrets(kube: KubeClient, load: LoadTest, system_login: str | None) -> SecretCopy | None:
    """Checks the Secrets that the load names and copies their values; returns None if it names none.

    `system_login` is the Secret of the system's login, which applies if the load has no `clientAuth`. It must
    opt in like any other, because the system may be somebody else's. Raises Blocked, KubeError.
    """
    namespace = load.metadata.namespace
    spec = load.spec
    user_code = spec.own_code
    sources = (user_code.secrets or []) if user_code else []
    login = system_login if spec.client_auth is None else spec.client_auth.secret_name
    keys: dict[str, list[str]] = {source.name: [] for source in sources}
    for source in sources:
        keys[source.name] += [source.key] if source.key else []
    if login is not None:
        keys.setdefault(login, []).extend(LOGIN_VARIABLES)
    if not keys:
        return None
    secrets = {
        name: await read_opted_in(kube, namespace, name, needed_keys) for name, needed_keys in keys.items()
    }

    values: dict[str, str] = {}
    for source in sources:
        values |= _extract_variables(source, secrets[source.name])
    if login is not None:
        # A file from which a Secret is made usually ends with a newline.
        values |= {
            variable: _decode_text(secrets[login], key).strip() for key, variable in LOGIN_VARIABLES.items()
        }
    if INDEX_VARIABLE in values and not values[INDEX_VARIABLE].strip():
        raise CannotStart(
            "BadSecret",
            f"{INDEX_VARIABLE} from locustfile.secrets is empty, so pip would use PyPI: put the "
            "index's URL there",
        )
    if len(values) > MAX_VARIABLES or sum(len(value.encode()) for value in values.values()) > MAX_TOTAL_BYTES:
        raise CannotStart(
            "BadSecret",
            f"a load takes at most {MAX_VARIABLES} variables and {MAX_TOTAL_BYTES // 1024} KiB from Secrets: "
            "name only the keys that it needs in locustfile.secrets",
        )

    # The name follows the versions and not the values, which could be guessed from their digest.
    versions = [
        (secret["metadata"]["uid"], secret["metadata"]["resourceVersion"]) for secret in secrets.values()
    ]
    name = (
        f"{load.metadata.name}-load-{compute_digest(load.metadata.uid, load.metadata.generation, versions)}"
    )
    await _create_secret(kube, load, name, {COPY_KEY_PREFIX + key: value for key, value in values.items()})
    return SecretCopy(name, tuple(values))


async def create_join_key(kube: KubeClient, load: LoadTest) -> None:
    """Creates the Secret with the load's random `JOIN_KEY`, unless it exists. Raises Blocked, KubeError."""
    await _create_secret(kube, load, get_join_secret_name(load), {JOIN_KEY: token_hex(32)}, is_random=True)


async def list_supplied_variables(kube: KubeClient, namespace: str, sources: list[SecretSource]) -> set[str]:
    """Returns the names of the variables that a load would get from these Secrets.

    Raises Blocked or KubeError.
    """
    names: set[str] = set()
    for source in sources:
        secret = await read_opted_in(kube, namespace, source.name, [source.key] if source.key else [])
        names.update(_extract_variables(source, secret))
    return names


def _extract_variables(source: SecretSource, secret: Object) -> dict[str, str]:
    """Returns the values that one entry of `locustfile.secrets` asks for, by the names of their variables.

    Raises CannotStart for a reserved or invalid name, or a binary value.
    """
    values: dict[str, str] = {}
    for key in [source.key] if source.key else secret["data"]:
        variable = source.variable or key
        if _RESERVED.fullmatch(variable):
            problem = f"the lab sets {variable} itself"
        elif not re.fullmatch(VARIABLE_NAME, variable) or len(variable) > MAX_VARIABLE_NAME_LENGTH:
            problem = "that is not a variable's name"
        else:
            values[variable] = _decode_text(secret, key)
            continue
        raise CannotStart(
            "BadSecret",
            f"Secret {source.name} has the key {key}, and {problem}: in locustfile.secrets, name each key "
            f"that the load needs, as in {{name: {source.name}, key: {key}, variable: MY_VARIABLE}}",
        )
    return values


def _decode_text(secret: Object, key: str) -> str:
    """Returns one key of a Secret as text. Raises CannotStart if it is binary."""
    try:
        text = base64.b64decode(secret["data"][key] or "").decode()
    except ValueError:
        text = None
    if text is None or "\0" in text:
        raise CannotStart(
            "BadSecret",
            f"the key {key} of Secret {secret['metadata']['name']} is binary, and a variable holds only "
            "text: store it encoded, and decode it in the Locust file",
        )
    return text


async def _create_secret(
    kube: KubeClient, load: LoadTest, name: str, values: Mapping[str, str], *, is_random: bool = False
) -> None:
    """Creates a Secret of the load, unless an earlier attempt did. Raises CannotStart.

    It lacks the opt-in label, so that no other load can read it. With `is_random`, the earlier values differ.
    """
    data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
    metadata = build_child_metadata(
        name, "LoadTest", load.metadata, {"app.kubernetes.io/managed-by": "faultlab"}
    )
    try:
        await kube.create(
            {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "immutable": True, "data": data}
        )
    except Refused as error:
        raise CannotStart("ChildRefused", f"the API server refused the load's Secret: {error}") from error
    except Conflict as error:
        existing = await kube.get("Secret", load.metadata.namespace, name)
        is_own = (
            get_controller_uid(existing) == load.metadata.uid if is_random else existing.get("data") == data
        )
        if not (is_own and existing.get("immutable")):
            raise CannotStart(
                "BadSecret",
                f"another Secret has the name {name}, which this load needs: delete the LoadTest and apply "
                "it again",
            ) from error
