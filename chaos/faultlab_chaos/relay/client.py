"""The agent's handle on a relay process."""

import os
import socket
from collections.abc import Sequence
from typing import Final

from faultlab_chaos.helper_process import STUCK_AFTER_S, HelperProcess
from faultlab_chaos.relay.messages import Reply, Request, Settings

_INHERITED_VARIABLES: Final = ("PYTHONPATH", "PYTHONHOME", "PYTHONPYCACHEPREFIX", "LD_LIBRARY_PATH", "HOME")
"""The relay gets only the variables that Python needs to start, and so none of the agent's secrets."""


class RelayClient(HelperProcess[Request, Reply]):
    """Starts a relay. Its first reply shows that it has dropped its privileges and accepts connections.

    The relay takes the listening sockets over: they are closed here, so that they end with it.
    """

    def __init__(self, listeners: Sequence[socket.socket], settings: Settings) -> None:
        super().__init__(
            "the HTTP relay",
            f"{__package__}.main",
            Reply,
            closing_s=1.0,
            descriptors=[listener.fileno() for listener in listeners],
            environment={name: os.environ[name] for name in _INHERITED_VARIABLES if name in os.environ},
        )
        for listener in listeners:
            listener.close()
        self.send(settings, STUCK_AFTER_S)
