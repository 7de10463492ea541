"""The latest known state of one of a run's pods."""

from dataclasses import dataclass

from faultlab_operator.common.containers import get_container_status
from faultlab_operator.core.cache import Object


@dataclass
class TrackedPod:
    """A pod, which stays known after it is deleted."""

    manifest: Object
    is_gone: bool = False
    is_owned: bool | None = None
    """Whether the Scenario created it; None until that has been looked up."""

    @property
    def name(self) -> str:
        return str(self.manifest["metadata"]["name"])

    @property
    def namespace(self) -> str:
        return str(self.manifest["metadata"]["namespace"])

    @property
    def uid(self) -> str:
        return str(self.manifest["metadata"]["uid"])

    def update(self, manifest: Object) -> None:
        """Replaces the manifest unless the new one is older, since a list and the watch can overtake each
        other.
        """
        known, new = (pod["metadata"].get("resourceVersion", "") for pod in (self.manifest, manifest))
        if not (known.isdigit() and new.isdigit() and int(new) < int(known)):
            self.manifest = manifest

    def count_restarts(self, container: str) -> int:
        """Returns the container's restart count from the latest status, or 0 if it has no status."""
        return int(get_container_status(self.manifest, container).get("restartCount", 0))

    def is_in_state(self, container: str, state: str) -> bool:
        """Returns whether the container is in this state: `waiting`, `running` or `terminated`."""
        return state in (get_container_status(self.manifest, container).get("state") or {})
