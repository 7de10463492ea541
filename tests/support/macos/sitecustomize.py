"""A stand-in for macOS on Linux: `PYTHONPATH=$PWD/tests/support/macos make demo test`.

Every Python that starts with this folder on its path calls its system macOS. It loses the packages that are
installed only on Linux, Linux's system calls and programs, /proc, and all loopback addresses but the first.
The kernel, the file system and the shell's tools stay those of Linux, so this is no proof for a real Mac.
"""

import builtins
import errno
import importlib.abc
import os
import platform
import signal
import socket
import sys
import sysconfig

NOT_INSTALLED = {"gevent", "geventhttpclient", "locust", "pyroute2", "rattler", "uvloop"}
PORTABLE = {"psutil", "urllib", "multiprocessing", "ctypes", "uuid", "asyncio", "shutil", "subprocess"}
"""Packages that work on macOS through code that cannot run here, and so are imported as on Linux."""
MISSING_NAMES = {
    os: """O_DIRECT O_PATH copy_file_range eventfd eventfd_read eventfd_write fdatasync getxattr
        memfd_create pidfd_open pipe2 posix_fadvise posix_fallocate sched_getaffinity sched_setaffinity
        sched_setscheduler setns setxattr splice unshare""",
    signal: "SIGRTMIN pidfd_send_signal sigtimedwait sigwaitinfo",
    socket: "AF_NETLINK SO_BINDTODEVICE SO_MARK SO_PEERCRED TCP_CORK TCP_KEEPIDLE TCP_USER_TIMEOUT",
}
MISSING_C_FUNCTIONS = {
    "malloc_trim",
    "mallopt",
    "memfd_create",
    "prctl",
    "pthread_sigqueue",
    "setns",
    "unshare",
}
MISSING_PROGRAMS = {"flock", "ip", "nft", "nsenter", "setpriv", "setsid", "taskset", "timeout", "unshare"}


class NotInstalled(importlib.abc.MetaPathFinder):
    def find_spec(self, name, *_):
        if name.partition(".")[0] in NOT_INSTALLED:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)


def import_module(name, globals=None, locals=None, fromlist=(), level=0, real_import=builtins.__import__):
    if level or name.partition(".")[0] not in PORTABLE:
        return real_import(name, globals, locals, fromlist, level)
    before, sys.platform = sys.platform, "linux"
    try:
        return real_import(name, globals, locals, fromlist, level)
    finally:
        sys.platform = before


def refuse_what_macos_lacks(event, arguments):
    if event in ("open", "os.listdir", "os.scandir"):
        if str(arguments[0]).startswith(("/proc", "/sys/")) and not is_called_by_psutil():
            raise FileNotFoundError(errno.ENOENT, "No such file or directory", arguments[0])
    elif event == "socket.bind":
        host = arguments[1][0] if isinstance(arguments[1], tuple) else ""
        if str(host).startswith("127.") and host != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address")
    elif event == "socket.__new__" and arguments[2] == socket.SOCK_SEQPACKET:
        raise OSError(errno.EPROTONOSUPPORT, "Protocol not supported")
    elif event == "ctypes.dlsym" and arguments[1] in MISSING_C_FUNCTIONS:
        raise AttributeError(f"dlsym({arguments[1]}): symbol not found")
    elif event == "subprocess.Popen" and str(arguments[0]) in MISSING_PROGRAMS:
        raise FileNotFoundError(errno.ENOENT, "No such file or directory", arguments[0])


def is_called_by_psutil():
    return sys._getframe(2).f_globals.get("__name__", "").startswith("psutil")


def pretend_to_be_macos():
    sysconfig.get_config_vars()  # They are loaded from a module that is named after the platform.
    sys.platform = "darwin"
    if hasattr(os, "process_cpu_count"):
        os.process_cpu_count = os.cpu_count  # On Linux it calls sched_getaffinity.
    platform.system = lambda: "Darwin"
    sys.meta_path.insert(0, NotInstalled())
    builtins.__import__ = import_module
    for module, names in MISSING_NAMES.items():
        for name in names.split():
            if hasattr(module, name):
                delattr(module, name)
    sys.addaudithook(refuse_what_macos_lacks)


# pip would fetch wheels that cannot run here.
if "pip" not in sys.orig_argv:
    pretend_to_be_macos()
