"""Errors in starting, using and stopping a world."""


class WorldError(Exception):
    """The base of all errors in starting, using and stopping a world."""


class NotLinux(WorldError):
    """The embedded world needs Linux namespaces."""

    def __init__(self, system: str) -> None:
        super().__init__(
            f"the embedded world runs processes in Linux namespaces, and this is {system};"
            " use a kind cluster (`make kind-up`), or `faultlab run --world simulation` for a RaftCluster"
        )


class NamespacesForbidden(WorldError):
    """This machine does not allow this user to create the namespaces."""

    def __init__(self, what: str) -> None:
        super().__init__(f"this machine refuses the namespaces that the embedded world consists of ({what})")


class StartFailed(WorldError):
    """The world ended before it was ready. The message has the reason and the log's path."""


class PortTaken(StartFailed):
    """A requested port is already in use."""


class NotRunning(WorldError):
    """There is no world in this home."""


class StopFailed(WorldError):
    """The world did not end in time."""
