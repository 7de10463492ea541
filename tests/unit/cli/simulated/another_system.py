"""Takes away what macOS or Windows lack. As `sitecustomize.py` on the path it comes before anything else."""

import importlib
import importlib.abc
import os
import signal
import sys
from typing import Any

MODULES = {"fcntl", "grp", "pwd", "resource", "syslog", "termios", "tty"}
NOT_INSTALLED = {"gevent", "locust", "pyroute2", "rattler", "uvloop"}
OS = """
    O_CLOEXEC O_DIRECTORY O_DIRECT O_DSYNC O_NOFOLLOW chown fchmod fchown fdatasync fork getgid getloadavg
    getpgid getuid geteuid killpg memfd_create mkfifo pidfd_open posix_fallocate pread preadv pwrite pwritev
    sched_getaffinity setpgid setsid sysconf uname
"""
SIGNALS = """
    SIGALRM SIGCHLD SIGCONT SIGHUP SIGKILL SIGPIPE SIGQUIT SIGSTOP SIGUSR1 SIGUSR2 pthread_sigmask setitimer
"""


class Missing(importlib.abc.MetaPathFinder):
    """Finds that these modules are not there."""

    def find_spec(self, name: str, *_: Any) -> None:
        if name.partition(".")[0] in MODULES | NOT_INSTALLED:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)


for module in ("asyncio", "shutil", "subprocess"):
    importlib.import_module(module)  # The standard library has another half of these for those systems.
sys.meta_path.insert(0, Missing())
for module in MODULES:
    sys.modules.pop(module, None)
for owner, names in ((os, OS), (signal, SIGNALS)):
    for attribute in names.split():
        if hasattr(owner, attribute):
            delattr(owner, attribute)
