"""The key that authenticates a system's members to each other, and the operator to them.

Each system's key is created once, in a Secret that is deleted with the system. An existing Secret is never
overwritten, because members may be running with its key. Loads and agents never get the key.
"""

import hmac
from datetime import datetime
from typing import Final, NamedTuple

from faultlab_operator.children.members import build_peer_secret_metadata
from faultlab_operator.common.times import parse_time
from faultlab_operator.core.clock import Clock
from faultlab_operator.core.keys import Key
from faultlab_operator.errors import SecretUnusable
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.shared_key import describe_secret_problem, establish_secret, extract_key_bytes
from faultlab_operator.resources.base import Metadata

REREAD_S: Final = 10.0
"""The Secret is not watched, so it is checked for changes at this interval."""


class _CachedKey(NamedTuple):
    uid: str
    """The uid of the system that owns the key."""
    value: bytes
    read_at: float
    created_at: datetime
    """When the Secret was created."""
    pod_uids: set[str]
    """The system's pods at the time of the read."""


class PeerKeys:
    """The keys of the systems that this process serves."""

    def __init__(self, kube: KubeClient, clock: Clock) -> None:
        self._kube = kube
        self._clock = clock
        self._known: dict[Key, _CachedKey] = {}

    async def establish(
        self, key: Key, owner: Metadata, labels: dict[str, str], pod_uids: set[str]
    ) -> datetime:
        """Reads the system's Secret or creates it with these labels, and returns the time of its creation.

        A recent read is reused, unless the system has a new pod, which cannot start without the Secret.
        Raises SecretUnusable or KubeError.
        """
        known = self._known.get(key)
        now = self._clock.monotonic()
        if known and known.uid == owner.uid and now - known.read_at < REREAD_S and pod_uids <= known.pod_uids:
            return known.created_at
        metadata = build_peer_secret_metadata(key.kind, owner, labels)
        namespace = metadata["namespace"]
        name = metadata["name"]
        secret = await establish_secret(self._kube, metadata)
        owners = {reference.get("uid") for reference in secret["metadata"].get("ownerReferences") or ()}
        if owners and owner.uid not in owners:
            raise SecretUnusable(
                f"an earlier Secret {name} is still being deleted: its members' key is not this system's"
            )
        key_bytes = extract_key_bytes(secret)
        if key_bytes is None:
            problem = describe_secret_problem(secret, "bytes")
            raise SecretUnusable(
                f"Secret {namespace}/{name} {problem}, and the operator does not overwrite it: "
                f"delete it (`kubectl -n {namespace} delete secret {name}`), and the operator makes a new "
                "one and restarts the members"
            )
        created_at = parse_time(secret["metadata"]["creationTimestamp"])
        self._known[key] = _CachedKey(owner.uid, key_bytes, now, created_at, pod_uids)
        return created_at

    def compute_admin_token(self, key: Key) -> str:
        """Returns the KEY_HEADER value for POSTs to the members; call `establish` first."""
        return hmac.new(self._known[key].value, f"admin {key.name}".encode(), "sha256").hexdigest()

    def expire(self, key: Key) -> None:
        """Makes the next `establish` read the Secret again.

        Call it when members turn out to use another key.
        """
        if key in self._known:
            self._known[key] = self._known[key]._replace(read_at=float("-inf"))

    def forget(self, key: Key) -> None:
        """Forgets the key of a system that has been deleted."""
        self._known.pop(key, None)
