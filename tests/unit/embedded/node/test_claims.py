"""Claims' directories: whose data goes when, and that nobody is in anybody's way."""

import asyncio
from pathlib import Path
from typing import Any

from faultlab_embedded.node.storage.claims import ClaimStorage
from faultlab_embedded.store.open import open_registry


def claim(name: str) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    }


async def test_pods_that_end_together_give_up_their_deleted_claims(tmp_path: Path) -> None:
    registry = open_registry(None)
    claims = ClaimStorage(registry, tmp_path)
    made = [registry.create("persistentvolumeclaims", claim(f"data-{number}")) for number in range(5)]
    directories = [claims.acquire("default", f"data-{number}", f"pod-{number}") for number in range(5)]
    for created_claim in made:
        await claims.on_claim_event("DELETED", created_claim)
    assert all(directory.is_dir() for directory in directories), "pods still use them"
    await asyncio.gather(*(claims.release(f"pod-{number}") for number in range(5)))
    assert not any(directory.exists() for directory in directories)


async def test_a_deleted_claims_data_stays_until_the_last_pod_that_uses_it_is_gone(tmp_path: Path) -> None:
    registry = open_registry(None)
    claims = ClaimStorage(registry, tmp_path)
    made = registry.create("persistentvolumeclaims", claim("data"))
    directory = claims.acquire("default", "data", "one")
    claims.acquire("default", "data", "two")
    await claims.on_claim_event("DELETED", made)
    await claims.release("one")
    assert directory.is_dir()
    await claims.release("two")
    assert not directory.exists()
