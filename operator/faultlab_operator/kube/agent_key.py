"""The key that operator and agents share, in the Secret `faultlab-agent` of the operator's namespace.

The operator creates the Secret at its first start; the agents' pods wait for it, and mount it. An existing
Secret is never overwritten, because agents may be running with its key.

This key is root on every node. So it never shares a Secret with the pages' token, which all users must read.
"""

import asyncio
import logging
from typing import Final

from faultlab_operator.core.clock import Clock
from faultlab_operator.errors import KubeError, SecretUnusable
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.shared_key import establish_key, require_key_text

log = logging.getLogger(__name__)

SECRET: Final = "faultlab-agent"
REREAD_S: Final = 2.0
"""The minimum interval between reads of the Secret, however many agents refuse the key."""


class AgentKey:
    """This process's copy of the agents' key. Call `establish` before using it."""

    def __init__(self, kube: KubeClient, clock: Clock, namespace: str) -> None:
        self._kube = kube
        self._clock = clock
        self._namespace = namespace
        self._value = ""
        self._read_at = float("-inf")
        self._reading = asyncio.Lock()

    @property
    def value(self) -> str:
        """The key; empty before `establish`."""
        return self._value

    async def establish(self) -> None:
        """Sets `value` from the Secret, which is first created with a random key if it is missing.

        Raises SecretUnusable or KubeError.
        """
        self._value = await establish_key(self._kube, self._namespace, SECRET)
        self._read_at = self._clock.monotonic()

    async def renew(self, refused_key: str) -> bool:
        """Reads the Secret again after an agent refused a key, and returns whether the key is now a different
        one.

        The Secret is read at most every `REREAD_S`. If it cannot be read, the key stays as it is.
        """
        async with self._reading:
            if self._value == refused_key and self._clock.monotonic() - self._read_at >= REREAD_S:
                self._read_at = self._clock.monotonic()
                try:
                    secret = await self._kube.get("Secret", self._namespace, SECRET)
                    self._value = require_key_text(secret)
                except (KubeError, SecretUnusable) as error:
                    log.warning("an agent refused its key, and there is no other: %s", error)
            return self._value != refused_key
