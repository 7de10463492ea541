"""Runs the injectors' tests on an arm64 Linux kernel under QEMU: `make test-arm64`.

The machine has no disk and no network. Its files are Debian's arm64 packages, conda-forge's Python and wheels
for aarch64, fetched once into a cache, and the agent's sources as they are now. Its clock counts
instructions, so the tests see the same timing however slow or busy the host is. None of this needs root.
"""

import argparse
import asyncio
import compileall
import hashlib
import importlib.metadata
import os
import py_compile
import shlex
import shutil
import signal
import stat
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import BinaryIO

import rattler

HERE = Path(__file__).parent
ROOT = HERE.parents[1]
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "faultlab" / "arm64"
UNAVAILABLE = 77
"""The exit code where the machine cannot be built or started."""

QEMU = "qemu-system-aarch64"
KERNEL = "linux-image-cloud-arm64"
PACKAGES = ("busybox-static", "redis-tools", "etcd-server", "util-linux")
PYTHON = sysconfig.get_python_version()
PYTHON_PREFIX = "opt/python"
WHEELS = ("msgspec", "psutil", "pyroute2", "pytest", "pytest-timeout", "redis")
SOURCES = (
    "chaos/faultlab_chaos",
    "workloads/faultlab/__init__.py",
    "workloads/faultlab/linux_calls.py",
    "workloads/faultlab/runtime",
    "tests/__init__.py",
    "tests/conftest.py",
    "tests/support",
    "tests/unit/__init__.py",
    "tests/unit/chaos",
)
INJECTORS = "tests/unit/chaos/injectors"
TRACING = "tests/unit/chaos/tracing"
ALL = (
    f"{INJECTORS}/test_clock_injections.py",
    f"{INJECTORS}/test_clock_patch.py",
    f"{INJECTORS}/test_process_injections.py",
    TRACING,
)
SHORT = {
    f"{INJECTORS}/test_clock_injections.py": ("redis_sees_the_shifted_time", "leases_of_etcd_follow"),
    f"{TRACING}/test_architectures.py": ("every_register_survives and postpone", "a_call_is_made"),
    f"{TRACING}/test_disk.py": ("only_the_named_calls", "a_failed_fsync_saves_nothing"),
    f"{TRACING}/test_stress.py": ("new_descriptors_are_refused",),
}
"""One test of each thing that depends on the architecture, and each of the three programs."""
_RESULT = "pytest's exit code: "
_MAX_S = 3600


class Unavailable(Exception):
    """A required tool or package is not available on this machine."""


def _run(*command: str | Path, cwd: Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Unavailable(f"{command[0]} failed: {done.stderr.strip()[-500:]}")
    return done.stdout


def _unpack(package: Path, folder: Path, *options: str) -> None:
    script = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink -C "$@"'
    _run("sh", "-c", script, package, folder, *options)


def _fetch_packages(work: Path, root: Path, kernel: str) -> None:
    """Uses this host's sources of apt with a state of its own, so nothing is installed here."""
    for folder in ("state/lists/partial", "cache/archives/partial"):
        (work / folder).mkdir(parents=True)
    (work / "status").touch()
    settings = {
        "APT::Architecture": "arm64",
        "APT::Architectures": "arm64",
        "Acquire::Retries": 2,
        "Dir::State": work / "state",
        "Dir::State::status": work / "status",
        "Dir::Cache": work / "cache",
    }
    options = [f"-o{name}={value}" for name, value in settings.items()]
    _run("apt-get", *options, "update")
    _run("apt-get", *options, "install", "-y", "--download-only", "--no-install-recommends", *PACKAGES)
    for name in ("bin", "sbin", "lib"):
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    for package in (work / "cache/archives").glob("*.deb"):
        _unpack(package, root, "--exclude=./usr/share", "--exclude=gconv")
    # The name may stand for the newest of a series. Its other dependencies are for booting from a disk.
    needed = _run("apt-cache", *options, "depends", kernel).split()
    images = [name for name in needed[1:] if name.startswith("linux-image-")] or [kernel]
    _run("apt-get", *options, "download", images[0], cwd=work)
    _unpack(next(work.glob("linux-image-*.deb")), work, "./boot")


async def _fetch_python(work: Path, root: Path) -> None:
    """Installs conda-forge's build, as Debian's Python is older than the lab's."""
    platform = rattler.Subdir("linux-aarch64")
    records = await rattler.solve(
        ["conda-forge"],
        [f"python {PYTHON}.* *_cp{PYTHON.replace('.', '')}"],  # not the free-threaded build
        platforms=[platform, "noarch"],
        virtual_packages=[
            rattler.GenericVirtualPackage(
                rattler.PackageName(name), rattler.Version(version), rattler.BuildString("0")
            )
            for name, version in (("__glibc", "2.36"), ("__linux", "6.1"), ("__unix", "0"))
        ],
    )
    prefix = root / PYTHON_PREFIX
    await rattler.install(
        records,
        prefix,
        platform=platform,
        alternative_target_prefix=Path("/", PYTHON_PREFIX),
        cache_dir=work / "conda",
        show_progress=False,
    )
    for unused in ("include", "share"):
        shutil.rmtree(prefix / unused)


def _fetch_wheels(root: Path, pins: list[str]) -> None:
    platforms = [f"--platform=manylinux{tag}_aarch64" for tag in ("2014", "_2_28")]
    target = root / PYTHON_PREFIX / f"lib/python{PYTHON}/site-packages"
    pip = (sys.executable, "-m", "pip", "install", "--no-compile", "--only-binary=:all:")
    _run(*pip, *platforms, f"--target={target}", *pins)


def _compile(folder: Path) -> None:
    """Compiles the sources here, which saves the emulated machine minutes."""
    compileall.compile_dir(folder, quiet=2, invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH)


def _pack(root: Path, archive: BinaryIO) -> None:
    """Appends a folder in cpio's format `newc`. The kernel unpacks one such archive after the other."""

    def add(name: str, mode: int, content: bytes) -> None:
        fields = (0, mode, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(os.fsencode(name)) + 1, 0)
        header = b"070701" + b"".join(b"%08x" % field for field in fields) + os.fsencode(name) + b"\0"
        for part in (header, content):
            archive.write(part + bytes(-len(part) % 4))

    for folder, folders, files in os.walk(root):
        for path in (Path(folder, name) for name in (*folders, *files)):
            mode, content = path.lstat().st_mode, b""
            if not stat.S_ISDIR(mode):
                content = os.fsencode(path.readlink()) if stat.S_ISLNK(mode) else path.read_bytes()
            add(str(path.relative_to(root)), mode, content)
    add("TRAILER!!!", 0, b"")


def cached_system(kernel: str) -> Path:
    """Returns a folder with the files `kernel` and `root.cpio`. Raises Unavailable."""
    pins = [f"{name}=={importlib.metadata.version(name)}" for name in WHEELS]
    system = CACHE / hashlib.sha256(repr((kernel, PACKAGES, PYTHON, pins)).encode()).hexdigest()[:16]
    if system.exists():
        return system
    if not shutil.which("apt-get"):
        raise Unavailable("its packages are Debian's, and there is no apt-get here")
    print(f"fetching an arm64 system into {system}", flush=True)
    CACHE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=CACHE) as name:
        work = Path(name)
        root, made = work / "root", work / "made"
        _fetch_packages(work, root, kernel)
        asyncio.run(_fetch_python(work, root))
        _fetch_wheels(root, pins)
        _compile(root / PYTHON_PREFIX / f"lib/python{PYTHON}")
        made.mkdir()
        next(work.glob("boot/vmlinuz-*")).rename(made / "kernel")
        with open(made / "root.cpio", "wb") as archive:
            _pack(root, archive)
        if not system.exists():  # Another run may have been faster.
            made.rename(system)
    return system


def _stage(root: Path, arguments: list[str]) -> None:
    """Lays out the sources, and the machine's first program."""
    lab = root / "lab"
    for source in SOURCES:
        (lab / source).parent.mkdir(parents=True, exist_ok=True)
        if (ROOT / source).is_dir():
            shutil.copytree(ROOT / source, lab / source, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(ROOT / source, lab / source)
    shutil.copy(HERE / "guest.ini", lab / "pytest.ini")
    shutil.copy(HERE / "guest_programs.py", lab / "tests/support/programs.py")
    _compile(lab / "chaos")
    pytest = shlex.join(["python3", "-m", "pytest", *arguments])
    (root / "init").write_text(f'{(HERE / "init.sh").read_text()}{pytest}\necho "{_RESULT}$?"\npoweroff -f\n')
    (root / "init").chmod(0o755)


def run_tests(system: Path, arguments: list[str], cpu: str) -> int:
    """Boots the machine, shows what it prints, and returns pytest's exit code."""
    with tempfile.TemporaryDirectory() as name:
        root, files = Path(name, "root"), Path(name, "files.cpio")
        _stage(root, arguments)
        shutil.copy(system / "root.cpio", files)
        with open(files, "ab") as archive:
            _pack(root, archive)
        command: list[str | Path] = ["timeout", "--foreground", str(_MAX_S), QEMU, "-M", "virt", "-cpu", cpu]
        command += ["-m", "1536", "-icount", "shift=0,sleep=off", "-no-reboot"]
        command += ["-nodefaults", "-display", "none", "-serial", "stdio"]
        command += ["-kernel", system / "kernel", "-initrd", files]
        command += ["-append", "console=ttyAMA0 quiet panic=-1 cryptomgr.notests"]
        result = None
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as machine:
            assert machine.stdout is not None
            try:
                for line in (raw_line.decode(errors="replace").rstrip() for raw_line in machine.stdout):
                    if line.startswith(_RESULT):
                        result = int(line.removeprefix(_RESULT))
                    elif result is None:
                        print(line, flush=True)
            finally:
                machine.terminate()
    if result is None:
        print("the arm64 machine stopped before its tests ended", file=sys.stderr)
    return 1 if result is None else result


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, allow_abbrev=False, epilog="Other arguments go to pytest."
    )
    parser.add_argument("--short", action="store_true", help="only a few tests, as CI runs them")
    parser.add_argument("--kernel", default=KERNEL, help="Debian's package of the kernel (%(default)s)")
    parser.add_argument(
        "--cpu",
        default="max,pauth-impdef=on,sve-max-vq=2",
        help="QEMU's processor (%(default)s: it signs return addresses and has scalable vectors)",
    )
    options, for_pytest = parser.parse_known_args()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # Ends QEMU, removes the files.
    try:
        if not shutil.which(QEMU):
            raise Unavailable(f"{QEMU} is not installed (Debian's package is qemu-system-arm)")
        system = cached_system(options.kernel)
    except Unavailable as reason:
        print(f"no arm64 machine: {reason}", file=sys.stderr)
        return UNAVAILABLE
    if options.short:
        for_pytest += ["-k", " or ".join(name for names in SHORT.values() for name in names), *SHORT]
    elif not any(argument.startswith("tests/") for argument in for_pytest):
        for_pytest += ALL
    return run_tests(system, for_pytest, options.cpu)


if __name__ == "__main__":
    sys.exit(main())
