"""Runs a container as another user than root. Standard library only: the shim imports it.

An unprivileged world has a single user ID. A nested user namespace gives that ID another number, so the
program sees the user that it expects, owns its volumes, and has no capabilities. The world's root keeps all
rights over it, including ptrace.
"""

import os
from contextlib import suppress

from faultlab_embedded.node.runtime import syscalls as sc


def switch(uid: int, gid: int) -> None:
    """Makes this process appear as `uid` and `gid`, in a new user namespace. Raises OSError."""
    outer_uid, outer_gid = os.getuid(), os.getgid()
    sc.unshare(sc.CLONE_NEWUSER)
    _write("/proc/self/setgroups", "deny")
    _write("/proc/self/uid_map", f"{uid} {outer_uid} 1")
    _write("/proc/self/gid_map", f"{gid} {outer_gid} 1")


def can_switch(user: tuple[int, int], directories: list[str]) -> bool:
    """Returns whether `switch` works, by trying it in a child process. Reports a failure on stderr.

    A world started by root may lack user namespaces, or need root's capabilities to read the image's
    `directories` in another user's home.
    """
    if child := os.fork():
        return os.waitpid(child, 0)[1] == 0
    try:
        existing = list(filter(os.path.isdir, directories))
        switch(*user)
        for directory in existing:
            os.chdir(directory)
    except OSError as error:
        os.write(2, f"embedded world: running as root instead of user {user[0]}: {error}\n".encode())
        os._exit(1)
    os._exit(0)


def allow_low_ports() -> None:
    """Lets every user listen on ports below 1024 in this network namespace, as containerd does."""
    with suppress(OSError):
        _write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0")


def _write(path: str, text: str) -> None:
    """Writes the text to the file in a single unbuffered write."""
    with open(path, "wb", buffering=0) as file:
        file.write(text.encode())
