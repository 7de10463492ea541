"""The agent's exceptions. Their root, `ChaosError`, is defined in the contract."""

from faultlab_chaos.contract.errors import ChaosError, GrudgeError

__all__ = [
    "ChaosError",
    "ContainerNotFound",
    "GrudgeError",
    "KernelRefused",
    "KeyFileError",
    "NamespaceRefused",
    "RequestRefused",
    "RequestTooLate",
    "TracerStarting",
]


class ContainerNotFound(ChaosError):
    """No process of the container runs here: it ended, or it runs on another node."""


class NamespaceRefused(ChaosError):
    """A network namespace that cannot be entered, or that must not be cut: the node's own."""


class KernelRefused(ChaosError):
    """The kernel rejected a rule, for example because it lacks nftables or the agent lacks a capability."""

    def __init__(self, message: str, code: int = 0) -> None:
        super().__init__(message)
        self.code = code
        """The errno, 0 if there was none."""


class TracerStarting(KernelRefused):
    """The process that is to trace a container has not started yet. A later attempt can use it."""


class RequestRefused(ChaosError):
    """A request is malformed or exceeds a limit. It gets a 400, and nothing is changed."""


class RequestTooLate(ChaosError):
    """A request was delayed until its sender had given up. It gets a 409, and nothing is changed."""


class KeyFileError(ChaosError):
    """There is no usable key.

    The agent does not start, because anybody on the network could then cut pods.
    """
