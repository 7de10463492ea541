"""PersistentVolumeClaims: each one is a directory below HOME, bound at once and deleted with the claim."""

import asyncio
import shutil
from pathlib import Path

from faultlab_embedded.node.environment import ConfigError
from faultlab_embedded.store.errors import ApiError
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_phase


class ClaimStorage:
    """Manages one directory per claim, named by its uid, so a recreated claim starts empty.

    A deleted claim's data is removed once no pod that was started with it is left.
    """

    def __init__(self, registry: Registry, home: Path) -> None:
        self._registry = registry
        self._root = home / "claims"
        self._users: dict[str, set[str]] = {}
        self._deleted: set[str] = set()

    def acquire(self, namespace: str, name: str, pod_uid: str) -> Path:
        """Returns a claim's directory, which is created on first use, and records that the pod uses it.

        Raises ConfigError if there is no such claim.
        """
        found = self._registry.find("persistentvolumeclaims", namespace, name)
        if found is None:
            raise ConfigError(f'persistentvolumeclaim "{name}" not found')
        self._users.setdefault(found.uid, set()).add(pod_uid)
        directory = self._root / found.uid
        directory.mkdir(parents=True, exist_ok=True)
        directory.chmod(0o777)
        return directory

    async def release(self, pod_uid: str) -> None:
        """Records that a pod is gone, and removes the deleted claims that only it still used."""
        for users in self._users.values():
            users.discard(pod_uid)
        # Update the bookkeeping before the first await: other pods may be released while files are removed.
        unused = [uid for uid, users in self._users.items() if not users]
        for uid in unused:
            del self._users[uid]
        for uid in self._deleted.intersection(unused):
            await self._remove(uid)

    async def on_claim_event(self, event: str, claim: Object) -> None:
        """Handles a watch event on claims: binds a new claim, or removes a deleted one's data once no pod
        uses it.
        """
        uid = claim["metadata"]["uid"]
        if event == "DELETED":
            if uid in self._users:
                self._deleted.add(uid)
            else:
                await self._remove(uid)
        elif get_phase(claim) != "Bound":
            self._bind(claim)

    def sweep(self) -> None:
        """Deletes the directories of claims that no longer exist, after a restart of the world."""
        claim_uids = {claim["metadata"]["uid"] for claim in self._registry.list("persistentvolumeclaims")}
        if self._root.is_dir():
            for directory in self._root.iterdir():
                if directory.name not in claim_uids:
                    shutil.rmtree(directory, ignore_errors=True)

    def _bind(self, claim: Object) -> None:
        """Gives a claim a volume name, and marks it as Bound."""
        meta = claim["metadata"]
        spec = claim["spec"]
        size = ((spec.get("resources") or {}).get("requests") or {}).get("storage", "1Gi")
        status = {
            "phase": "Bound",
            "accessModes": spec.get("accessModes") or ["ReadWriteOnce"],
            "capacity": {"storage": size},
        }
        claim_key = ("persistentvolumeclaims", meta["namespace"], meta["name"])
        try:
            if not spec.get("volumeName"):
                self._registry.patch(*claim_key, {"spec": {"volumeName": f"pvc-{meta['uid']}"}})
            self._registry.patch(*claim_key, {"status": status}, subresource="status")
        except ApiError:
            return  # deleted or changed meanwhile: its next event will show which

    async def _remove(self, uid: str) -> None:
        """Deletes the directory of the deleted claim with this uid, in a thread."""
        self._deleted.discard(uid)
        await asyncio.to_thread(shutil.rmtree, self._root / uid, ignore_errors=True)
