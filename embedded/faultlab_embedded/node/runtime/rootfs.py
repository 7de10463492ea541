"""A container's root: the host's file system as it is, read-only, with the container's own mounts put in
place.

The root is a tmpfs into which each top-level entry of the host is bound. `/proc`, `/sys`, `/run` and `/tmp`
are the container's own, and *hidden* directories, such as the user's home, are empty but for what the image
needs. A mount point that the host does not have (`/etc/faultlab` say) is made by *expanding* the directory
that lacks it: the directory becomes one of the tmpfs, its entries bound one by one.

What may never happen: a container writes to the host. Everything bound from the host is read-only, whatever
`readOnlyRootFilesystem` says; without it only the tmpfs parts (`/`, `/run`, `/tmp`, expanded directories)
are writable.

Standard library only: the shim imports it.
"""

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from stat import S_ISDIR, S_ISLNK

from faultlab_embedded.node.runtime import syscalls as sc

OWN_DIRECTORIES = ("/proc", "/sys", "/run", "/tmp")  # the host's are hidden
_MAX_SYMLINKS = 40


class RootError(Exception):
    """The root of a container cannot be built; the message names the mount and says what to change."""


@dataclass(frozen=True, slots=True)
class Bind:
    """`source` (a path of the node) appears at `target` (a path in the container)."""

    source: str
    target: str
    directory: bool = True
    read_only: bool = False


@dataclass(frozen=True, slots=True)
class RootLayout:
    """The layout of a container's root: directories to expand, entries to omit, and binds with resolved
    targets.
    """

    expand: frozenset[str]
    omit: frozenset[str]
    binds: tuple[Bind, ...]
    hidden: tuple[str, ...]
    """Outer directories come first."""
    links: Mapping[str, str]
    """The host's symbolic links that lead through hidden directories to visible ones, with their targets."""


Stat = Callable[[str], int | None]
"""Returns a host path's st_mode without following a symbolic link, or None if it does not exist."""


def get_host_mode(path: str) -> int | None:
    """Returns a path's st_mode on the running system, without following a link; None if the path does not
    exist. The default `Stat`.
    """
    try:
        return os.lstat(path).st_mode
    except FileNotFoundError, NotADirectoryError:
        return None


def plan(
    binds: list[Bind],
    keep_visible: list[str],
    hidden: Sequence[str] = (),
    mode: Stat = get_host_mode,
    readlink: Callable[[str], str] = os.readlink,
) -> RootLayout:
    """Plans how to make every mount point exist. It only reads the host, through `mode` and `readlink`.

    `keep_visible` are host directories (interpreter, project) that stay visible read-only, even where a mount
    would cover them, or inside a hidden directory or one of the container's own. For a file, only the links
    that lead to it stay. `hidden` are real paths, which `keep_visible` cannot uncover as a whole.
    """
    own = (*OWN_DIRECTORIES, *hidden)
    expand: set[str] = {"/"}
    omit: set[str] = set()
    links: dict[str, str] = {}
    resolved = [_resolve_bind(bind, own, expand, omit, mode, readlink) for bind in binds]
    volumes = [bind.target for bind in resolved if bind.directory]
    for path in sorted(set(keep_visible)):
        real, followed = _follow_links(path, mode, readlink)
        links |= {link: target for link, target in followed.items() if _is_within(link, own)}
        if real in own or not S_ISDIR(mode(real) or 0):
            continue
        if _is_within(path, volumes):
            resolved.append(Bind(path, path, read_only=True))
        elif _is_within(real, own):
            resolved.append(Bind(real, real, read_only=True))
    resolved.sort(key=lambda bind: bind.target.count("/"))
    return RootLayout(frozenset(expand), frozenset(omit), tuple(resolved), tuple(sorted(hidden)), links)


def _is_within(path: str, directories: Iterable[str]) -> bool:
    """Returns whether the path is one of the directories, or lies below one."""
    return any(f"{path}/".startswith(f"{directory}/") for directory in directories)


def _follow_links(path: str, mode: Stat, readlink: Callable[[str], str]) -> tuple[str, dict[str, str]]:
    """Returns the real path, and the symbolic links on the way with their targets. Raises RootError."""
    links: dict[str, str] = {}
    real = "/"
    pending = path.split("/")
    hops = 0
    while pending:
        step = os.path.normpath(os.path.join(real, pending.pop(0)))
        if not S_ISLNK(mode(step) or 0):
            real = step
            continue
        hops += 1
        if hops > _MAX_SYMLINKS:
            raise RootError(f"{path}: more than {_MAX_SYMLINKS} symbolic links on the way")
        links[step] = readlink(step)
        pending[:0] = os.path.join(real, links[step]).split("/")
        real = "/"
    return real, links


def _resolve_bind(
    bind: Bind,
    own: Sequence[str],
    expand: set[str],
    omit: set[str],
    mode: Stat,
    readlink: Callable[[str], str],
) -> Bind:
    """Returns the bind with the host's symbolic links resolved in its target.

    Adds to `expand` and `omit` what a missing mount point needs. Raises RootError if the target is the root
    or conflicts with the host's files.
    """
    target = os.path.normpath("/" + bind.target.lstrip("/"))
    if target == "/":
        raise RootError(
            f"mountPath {bind.target!r}: a volume cannot replace the root; choose a directory in it"
        )
    for _ in range(_MAX_SYMLINKS):
        components = target.strip("/").split("/")
        walked = ""
        for index, component in enumerate(components):
            parent = walked or "/"
            walked = f"{walked}/{component}"
            last = index == len(components) - 1
            if walked in own:
                return Bind(bind.source, target, bind.directory, bind.read_only)
            st_mode = mode(walked)
            if st_mode is not None and S_ISLNK(st_mode) and not last:
                rest = "/".join(components[index + 1 :])
                target = os.path.normpath(os.path.join(parent, readlink(walked), rest))
                break
            if st_mode is None or S_ISLNK(st_mode):
                _expand_down_to(parent, expand)
                omit.add(walked)
                return Bind(bind.source, target, bind.directory, bind.read_only)
            if not last and not S_ISDIR(st_mode):
                raise RootError(
                    f"mountPath {bind.target!r}: {walked} is a file on this machine, not a directory"
                )
            if last and S_ISDIR(st_mode) != bind.directory:
                kinds = ("a directory", "a file") if S_ISDIR(st_mode) else ("a file", "a directory")
                raise RootError(
                    f"mountPath {bind.target!r}: it is {kinds[0]} on this machine, but the volume is"
                    f" {kinds[1]}; choose another mountPath or use subPath"
                )
        else:
            return Bind(bind.source, target, bind.directory, bind.read_only)
    raise RootError(f"mountPath {bind.target!r}: more than {_MAX_SYMLINKS} symbolic links on the way")


def _expand_down_to(directory: str, expand: set[str]) -> None:
    """Adds the directory and its ancestors to `expand`, up to the first that is already there."""
    while directory not in expand:
        expand.add(directory)
        directory = os.path.dirname(directory)


def build(staging: str, layout: RootLayout, *, read_only: bool, privileged: bool) -> None:
    """Builds the root at `staging` (an empty directory) and makes it this mount namespace's root.

    Call it as PID 1 of the container's PID namespace (a fresh `/proc` shows that one), in a mount namespace
    of its own.
    """
    sc.mount("none", "/", flags=sc.MS_REC | sc.MS_PRIVATE)
    sc.mount("tmpfs", staging, "tmpfs", sc.MS_NOSUID, "mode=0755,size=64m")
    _populate("/", staging, layout)
    for directory in OWN_DIRECTORIES:
        os.makedirs(staging + directory, exist_ok=True)
    for directory, permissions in (("/run", "0755"), ("/tmp", "1777")):
        sc.mount(
            "tmpfs", staging + directory, "tmpfs", sc.MS_NOSUID | sc.MS_NODEV, f"mode={permissions},size=256m"
        )
    for directory in layout.hidden:
        if os.path.isdir(staging + directory):
            sc.mount("tmpfs", staging + directory, "tmpfs", sc.MS_NOSUID | sc.MS_NODEV, "mode=0755,size=1m")
    for bind in layout.binds:
        _make_mount_point(staging + bind.target, bind.directory)
    # Links come last: until the root has changed, an absolute one leads to the host's files.
    for link, target in layout.links.items():
        if not os.path.lexists(staging + link):
            os.makedirs(os.path.dirname(staging + link), exist_ok=True)
            os.symlink(target, staging + link)
    sc.set_read_only(staging)
    if not read_only:
        for writable in (staging, staging + "/run", staging + "/tmp"):
            sc.set_read_only(writable, read_only=False, recursive=False)
    if os.path.isdir(staging + "/dev/shm"):
        sc.mount("shm", staging + "/dev/shm", "tmpfs", sc.MS_NOSUID | sc.MS_NODEV, "mode=1777,size=64m")
    _mount_proc(staging, privileged)
    _mount_sys(staging, privileged)
    for bind in layout.binds:
        _bind(bind, staging)
    sc.pivot_root(staging)


def _populate(source: str, target: str, layout: RootLayout) -> None:
    """Mirrors the host directory `source` in `target` with bind mounts and symbolic links."""
    with os.scandir(source) as entries:
        for entry in entries:
            if entry.path in OWN_DIRECTORIES or entry.path in layout.omit:
                continue
            destination = f"{target}/{entry.name}"
            if entry.is_symlink():
                os.symlink(os.readlink(entry.path), destination)
            elif entry.path == "/dev/ptmx":
                # The kernel looks for `pts` beside it within its mount, so it cannot be bound on its own.
                os.mkdir(f"{target}/.host")
                sc.mount(source, f"{target}/.host", flags=sc.MS_BIND | sc.MS_REC)
                os.symlink(".host/ptmx", destination)
            elif entry.path in layout.expand:
                os.mkdir(destination, 0o755)
                _populate(entry.path, destination, layout)
            else:
                _make_mount_point(destination, entry.is_dir(follow_symlinks=False))
                sc.mount(entry.path, destination, flags=sc.MS_BIND | sc.MS_REC)


def _make_mount_point(path: str, directory: bool) -> None:
    """Creates a directory or an empty file at the path, with its parents, unless it exists."""
    if directory:
        os.makedirs(path, exist_ok=True)
        return
    os.makedirs(os.path.dirname(path), exist_ok=True)
    if not os.path.lexists(path):
        with open(path, "x"):
            pass


def _mount_proc(staging: str, privileged: bool) -> None:
    """Mounts /proc in the new root. Unless privileged, makes its kernel controls read-only."""
    proc = staging + "/proc"
    sc.mount("proc", proc, "proc", sc.MS_NOSUID | sc.MS_NODEV | sc.MS_NOEXEC)
    if privileged:
        return
    for hidden in ("/sys", "/sysrq-trigger", "/irq", "/bus"):
        if os.path.exists(proc + hidden):
            sc.mount(proc + hidden, proc + hidden, flags=sc.MS_BIND | sc.MS_REC)
            sc.set_read_only(proc + hidden)


def _mount_sys(staging: str, privileged: bool) -> None:
    """Mounts a fresh /sys with the pod's own interfaces, or an empty one if the kernel refuses."""
    flags = sc.MS_NOSUID | sc.MS_NODEV | sc.MS_NOEXEC | (0 if privileged else sc.MS_RDONLY)
    try:
        sc.mount("sysfs", staging + "/sys", "sysfs", flags)
    except PermissionError:
        sc.mount("tmpfs", staging + "/sys", "tmpfs", flags | sc.MS_RDONLY, "size=4k")


def _bind(bind: Bind, staging: str) -> None:
    """Bind-mounts a file or directory into the new root. Raises RootError if the mount fails."""
    target = staging + bind.target
    try:
        _make_mount_point(target, bind.directory)
        sc.mount(bind.source, target, flags=sc.MS_BIND | sc.MS_REC)
        if bind.read_only:
            sc.set_read_only(target)
    except OSError as error:
        raise RootError(f"mount of {bind.source} at {bind.target}: {error}") from error
