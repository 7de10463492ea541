"""The directories that a base image has, although the embedded world never sees that image."""

import re
import sys

_DEBIAN_DIRECTORIES = {
    "": "bin boot dev etc home lib lib64 media mnt opt proc root run sbin srv sys tmp usr var",
    "/etc": "apt/apt.conf.d apt/preferences.d apt/sources.list.d apt/trusted.gpg.d ca-certificates cron.d "
    "cron.daily default init.d ld.so.conf.d logrotate.d opt pam.d profile.d security skel "
    "ssl/certs ssl/private",
    "/usr": "bin games include lib/ssl libexec sbin share/ca-certificates share/doc share/keyrings share/man "
    "share/misc share/zoneinfo src",
    "/usr/local": "bin etc games include lib man sbin share/ca-certificates src",
    "/var": "backups cache lib local lock log mail opt run spool tmp",
}
"""Debian's standard directories, by parent. Alpine and Ubuntu have nearly the same."""


def list_directories(python: str) -> list[str]:
    """Returns the directories of the image `python` with this tag, without their parents."""
    system_directories: list[str] = []
    for parent, names in _DEBIAN_DIRECTORIES.items():
        system_directories += [f"{parent}/{name}" for name in names.split()]
    return [*system_directories, *list_python_directories("/usr/local", python)]


def list_python_directories(prefix: str, python: str) -> list[str]:
    """Returns the directories of a Python installation or a virtual environment."""
    match = re.match(r"\d+\.\d+", python)
    version = match[0] if match else f"{sys.version_info.major}.{sys.version_info.minor}"
    return [f"{prefix}/bin", f"{prefix}/include", f"{prefix}/lib/python{version}/site-packages"]
