"""The API server's HTTP settings."""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ApiServerSettings:
    """The API server's settings.

    `tokens` maps each bearer token to its user name; every user may do anything.
    """

    tokens: Mapping[str, str]
    git_version: str = "v1.34.4+faultlab"
    bookmark_interval_s: float = 15.0
    watch_timeout_s: float = 1_800.0
    """The lifetime of a watch that sets no timeoutSeconds, as in kube-apiserver."""
    max_body_bytes: int = 3 * 1024 * 1024
    private_pod_network: bool = False
    """Whether pod IPs are unreachable from the machine, so that users need to be told how to reach a pod."""
