"""Runs the agent as on WSL 2 and Docker Desktop, whose kernels lack `nft_socket` and INET_DIAG_DESTROY."""

import errno
import os
import runpy
from collections.abc import Sequence

from faultlab_chaos.netlink import Message, Netlink, attribute

_SOCK_DESTROY = 21
_send = Netlink._send


def _send_to_limited_kernel(netlink: Netlink, messages: Sequence[Message]) -> None:
    if any(message.type == _SOCK_DESTROY for message in messages):
        raise OSError(errno.EOPNOTSUPP, os.strerror(errno.EOPNOTSUPP))
    # The real kernel then answers as it does for any expression that it lacks.
    known, unknown = attribute(1, "socket"), attribute(1, "absent")
    _send(netlink, [message._replace(body=message.body.replace(known, unknown)) for message in messages])


if __name__ == "__main__":
    Netlink._send = _send_to_limited_kernel
    runpy.run_module("faultlab_chaos.main", run_name="__main__")
