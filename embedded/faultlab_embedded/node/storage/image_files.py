"""The files that a container gets from its image: contents, writable directories, its user's account."""

import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from faultlab_embedded.images.image import Image
from faultlab_embedded.node.runtime.rootfs import Bind

_SYSTEM_DIRECTORIES = ("bin", "dev", "etc", "lib", "lib64", "proc", "run", "sbin", "sys", "tmp", "usr", "var")
"""An image's contents are merged into these directories of the machine, and hide any other directory."""


class User(NamedTuple):
    uid: int
    gid: int


def resolve_user(pod: Mapping[str, Any], container: Mapping[str, Any], image: Image) -> User:
    """Returns a container's user: from its security context, else the pod's, else the image."""
    security = {**(pod["spec"].get("securityContext") or {}), **(container.get("securityContext") or {})}
    uid = security.get("runAsUser", image.uid)
    return User(uid, security.get("runAsGroup", uid if uid == image.uid else 0))


def copy_contents(image: Image, directory: Path) -> None:
    """Gives one run of a container its own copy, like a writable layer. May take seconds. Raises OSError."""
    shutil.rmtree(directory, ignore_errors=True)
    shutil.copytree(image.contents, directory, dirs_exist_ok=True)


def prepare_image_binds(
    directory: Path, image: Image, user: User, mounts: Sequence[Bind], *, read_only: bool = False
) -> list[Bind]:
    """Creates the files afresh in `directory`, and returns binds for those that `mounts` do not cover.

    An image with contents needs `copy_contents` first; `read_only` applies to those.
    """
    binds: dict[str, Bind] = {}
    if image.contents:
        for target in _iter_mount_roots(image.contents):
            source = f"{directory}{target}"
            binds[target] = Bind(source, target, os.path.isdir(source), read_only)
        _make_mount_points(
            directory, [*mounts, *(Bind("", path) for path in (*image.keep_visible, *image.mounts))]
        )
    else:
        shutil.rmtree(directory, ignore_errors=True)
    binds |= {target: Bind(source, target, read_only=True) for target, source in image.mounts.items()}
    accounts = _build_account_files(image, user) if user.uid or image.uid else {}
    for volume in image.volumes:
        Path(f"{directory}{volume}").mkdir(parents=True, exist_ok=True)
    for name, text in {**image.files, **accounts}.items():
        file = Path(f"{directory}{name}")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    covered = [os.path.realpath(mount.target) for mount in mounts]  # /var/run is a link to /run.
    for target in (*image.volumes, *accounts):
        is_file = target in accounts
        binds[target] = Bind(f"{directory}{target}", target, directory=not is_file, read_only=is_file)
    return [
        bind
        for target, bind in binds.items()
        if not any(map(Path(os.path.realpath(target)).is_relative_to, covered))
    ]


def _iter_mount_roots(contents: str, parent: str = "") -> Iterator[str]:
    """Yields the paths to mount so that a container sees all of `contents`, and the machine's programs."""
    for entry in sorted(Path(contents + parent).iterdir()):
        path = f"{parent}/{entry.name}"
        if (parent or entry.name in _SYSTEM_DIRECTORIES) and entry.is_dir() and os.path.isdir(path):
            yield from _iter_mount_roots(contents, path)
        else:
            yield path


def _make_mount_points(directory: Path, mounts: Sequence[Bind]) -> None:
    """Creates the mount points in advance, since the contents may later be mounted read-only."""
    for mount in mounts:
        point = Path(f"{directory}{os.path.normpath('/' + mount.target)}")
        if not point.exists():
            (point if mount.directory else point.parent).mkdir(parents=True, exist_ok=True)
            point.touch()


def _build_account_files(image: Image, user: User) -> dict[str, str]:
    """Returns /etc/passwd and /etc/group by path. Programs such as initdb refuse a user without a name."""
    name = image.user or "nonroot"
    home = image.env.get("HOME", "/")
    uid, gid = user if user.uid else (image.uid, image.uid)
    return {
        "/etc/passwd": f"root:x:0:0::/root:/bin/sh\n{name}:x:{uid}:{gid}::{home}:/bin/sh\n",
        "/etc/group": f"root:x:0:\n{name}:x:{gid}:\n",
    }
