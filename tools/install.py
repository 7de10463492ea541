"""Fills .venv for the Makefile: `install.py runs` with what the lab runs on, `all` with tests and checks too.

Installs through uv, itself from the index, or through pip where uv cannot run. Every version comes from
requirements-dev.lock, also those of uv and of the build tools. What was filled for the same requirements is
left as it is. `install.py fits` says by its exit code whether this Python can do it. Older ones must be able
to read this, to say that they are too old, and nothing but the standard library is there.
"""

from __future__ import annotations

import ast
import atexit
import contextlib
import functools
import hashlib
import importlib.util
import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time
import venv
import zipfile
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
VENV = ROOT / ".venv"
PYTHON = VENV / "bin" / "python"
PROJECT = ROOT / "pyproject.toml"
LOCK = ROOT / "requirements-dev.lock"
STAMPS = {"runs": VENV / ".runs", "all": VENV / ".installed"}
TARGETS = {"runs": ".", "all": ".[dev]"}
SOURCES = ("operator", "workloads", "chaos", "embedded", "cli", "course", "search")
SELDOM_IMPORTED = r"/site-packages/(kubernetes/|pip/|_pytest/|pygments/lexers/|.*/(tests|testing)/)"
"""Three quarters of the installed source, most of it Kubernetes' generated clients."""
OF_KUBERNETES = "import kopf, kubernetes.aio.dynamic"
"""Imports the few modules of that package which the operator uses, and so compiles them."""
FILES_PER_JOB = 200
OF_PIP = {
    "index-url": "UV_DEFAULT_INDEX",
    "extra-index-url": "UV_INDEX",
    "find-links": "UV_FIND_LINKS",
    "cert": "SSL_CERT_FILE",
    "proxy": "ALL_PROXY",
    "no-index": "UV_NO_INDEX",
}
"""pip's settings, and the variables that pass them to uv."""


class Failed(Exception):
    """A program failed. The message is the end of its output."""


def explain_unfit_python() -> str:
    """Returns why this Python cannot run the lab or make a venv for it, or an empty string if it can."""
    if sys.version_info[:2] != (3, 15):
        return (
            f"Faultlab needs Python 3.15, and this is {sys.version_info[0]}.{sys.version_info[1]}.\n"
            "Install one from python.org, with `uv python install 3.15` or with conda.\n"
            "`make` finds it on the PATH, or takes its path: make demo PYTHON=/path/to/python3.15"
        )
    if platform.mac_ver()[0].startswith("14."):
        return "Faultlab needs macOS 15 or later: google-re2 has no wheel for macOS 14."
    within = sys.prefix != sys.base_prefix
    if not importlib.util.find_spec("pip" if within else "ensurepip"):
        return "This Python cannot make a venv; on Debian and Ubuntu: sudo apt-get install python3.15-venv"
    return ""


def digest_requirements() -> str:
    """Returns a digest of everything that determines an installation. Linters' settings are not included."""
    import tomllib

    project = tomllib.loads(PROJECT.read_text(encoding="utf-8"))
    deciding = project["build-system"], project["project"], project["tool"]["hatch"], LOCK.read_bytes()
    return hashlib.sha256(repr(deciding).encode()).hexdigest()


def is_filled(what: str, digest: str) -> bool:
    """Returns whether .venv has `what` for these requirements.

    An older, empty stamp is judged by its time.
    """
    for stamp in {STAMPS[what], STAMPS["all"]}:
        with contextlib.suppress(OSError):
            held = stamp.read_text()
            if held == digest or (not held and stamp.stat().st_mtime >= PROJECT.stat().st_mtime):
                return True
    return False


def run(*command: str, environment: dict[str, str] | None = None) -> None:
    """Runs the command, and counts the installed packages meanwhile if on a terminal. Raises Failed."""
    begun = time.monotonic()
    with subprocess.Popen(
        command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as process:
        last_message = ""
        while True:
            try:
                last_message, _ = process.communicate(timeout=0.5)
                break
            except subprocess.TimeoutExpired:
                count = len(list(VENV.glob("lib/python*/site-packages/*.dist-info")))
                progress(f"  {time.monotonic() - begun:.0f} s, {count} packages")
    progress("")
    if process.returncode:
        raise Failed(
            "\n".join(last_message.strip().splitlines()[-15:]) or f"{command[0]}: {process.returncode}"
        )


def progress(text: str) -> None:
    """Prints a progress line; on a terminal the next one overwrites it."""
    if sys.stderr.isatty():
        print(f"\r\033[K{text}", end="", file=sys.stderr, flush=True)


def report(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def make_venv() -> None:
    """Makes .venv, unless its Python works and is of this version: a broken one is replaced."""
    if Path(sys.prefix) == VENV:
        return
    mine = f"{sys.version_info[0]}.{sys.version_info[1]}"
    asked = "import sys; print(f'{sys.version_info[0]}.{sys.version_info[1]}')"
    with contextlib.suppress(OSError):
        found = subprocess.run([str(PYTHON), "-c", asked], capture_output=True, text=True, check=False)
        if found.stdout.strip() == mine:
            return
    report(f"Making .venv with Python {mine}")
    # Its pip comes with the rest, from uv: ensurepip would take seconds to install it.
    venv.EnvBuilder(clear=True, symlinks=True).create(VENV)


@functools.lru_cache(maxsize=1)
def bundled_pip() -> dict[str, str]:
    """The environment in which .venv runs the pip that Python carries as a wheel, to install itself."""
    ensurepip = importlib.util.find_spec("ensurepip")
    folders = [Path(ensurepip.origin).with_name("_bundled")] if ensurepip and ensurepip.origin else []
    folders += [Path(sysconfig.get_config_var("WHEEL_PKG_DIR") or ".")]  # Debian keeps it apart.
    wheels = [wheel for folder in folders for wheel in folder.glob("pip-*.whl")]
    # From within the archive, each start of pip would compile each of its modules twice.
    unpacked = tempfile.mkdtemp(prefix="pip-")
    atexit.register(shutil.rmtree, unpacked, ignore_errors=True)
    if wheels:
        with zipfile.ZipFile(wheels[0]) as archive:
            archive.extractall(unpacked)
    return dict(os.environ, PYTHONPATH=unpacked)


def constrain_pip(environment: Mapping[str, str]) -> dict[str, str]:
    """Adds the lock to pip's environment. Unlike options, variables reach the builds of old and new pips."""
    return dict(environment, PIP_CONSTRAINT=LOCK.as_uri(), PIP_BUILD_CONSTRAINT=LOCK.as_uri())


def uv_environment() -> dict[str, str]:
    """Give uv the same package sources as pip."""
    environment = dict(os.environ, VIRTUAL_ENV=str(VENV))
    command = [str(PYTHON), "-m", "pip", "config", "list"]
    last_message = subprocess.run(
        command, env=bundled_pip(), capture_output=True, text=True, check=False
    ).stdout
    for line in last_message.splitlines():
        name, _, value = line.partition("=")
        variable = OF_PIP.get(name.rpartition(".")[2])
        if variable and variable not in os.environ:
            environment[variable] = " ".join(str(ast.literal_eval(value)).split())
    return environment


def fill(what: str) -> None:
    """Installs `what`, which is `runs` or `all`. Raises Failed if neither uv nor pip can."""
    pip = [str(PYTHON), "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
    uv = shutil.which("uv", path=str(PYTHON.parent)) or shutil.which("uv")
    try:
        if uv is None:
            report("Getting uv, which installs the rest")
            run(*pip, "--only-binary", ":all:", "uv", environment=constrain_pip(bundled_pip()))
            uv = str(PYTHON.parent / "uv")
        report("Installing what the lab runs on" + (", its tests and checks" if what == "all" else ""))
        into = ["--python", str(PYTHON), *(["--compile-bytecode"] if what == "all" else [])]
        locked = ["--constraint", LOCK.name, "--build-constraint", LOCK.name]
        run(uv, "pip", "install", *into, *locked, "pip", "-e", TARGETS[what], environment=uv_environment())
    except (Failed, OSError) as error:
        if is_complete(what, pip):
            report("The package index does not answer; nothing is missing here, so that is no matter")
            return
        report(f"uv could not:\n{error}\nInstalling with pip, which takes a few minutes")
        run(str(PYTHON), "-m", "ensurepip")
        run(*pip, "pip", "-e", TARGETS[what], environment=constrain_pip(os.environ))


def compile_own() -> None:
    """Compiles the lab's sources. Pods cannot write bytecode, so they would compile them at every start."""
    compile_with(["-m", "compileall", "-q", *SOURCES])


def compile_packages() -> None:
    """Compiles the installed packages. `compileall -j` would spend a third more on handing out files."""
    installed = map(str, VENV.glob("lib/python*/site-packages/**/*.py"))
    files = [os.path.relpath(file, ROOT) for file in installed if not re.search(SELDOM_IMPORTED, file)]
    jobs = [["-c", OF_KUBERNETES]]
    starts = range(0, len(files), FILES_PER_JOB)
    jobs += [["-m", "compileall", "-q", *files[start : start + FILES_PER_JOB]] for start in starts]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(compile_with, jobs))


def compile_with(arguments: list[str]) -> None:
    """Runs the Python of .venv, and ignores its errors: they surface when the lab runs."""
    environment = dict(os.environ, PYTHONDONTWRITEBYTECODE="")
    subprocess.run([str(PYTHON), *arguments], cwd=ROOT, env=environment, capture_output=True, check=False)


def is_complete(what: str, pip: list[str]) -> bool:
    """Whether every requirement is there in its locked version, without asking any index."""
    import tomllib

    project = tomllib.loads(PROJECT.read_text(encoding="utf-8"))["project"]
    requirements = project["dependencies"] + (
        project["optional-dependencies"]["dev"] if what == "all" else []
    )
    try:
        run(str(PYTHON), "-c", f"import {project['name']}")
        run(*pip, "--no-index", *requirements, environment=constrain_pip(os.environ))
    except Failed:
        return False
    return True


@contextlib.contextmanager
def one_at_a_time() -> Iterator[None]:
    """Holds a lock, so that of two concurrent makes the second waits and finds the work done."""
    try:
        import fcntl
    except ImportError:
        yield
        return
    with PROJECT.open() as held:
        try:
            fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            report("Waiting for another make that fills .venv")
            fcntl.flock(held, fcntl.LOCK_EX)
        yield


def main() -> int:
    what = sys.argv[1]
    problem = explain_unfit_python()
    if problem:
        report(problem)
    if problem or what == "fits":
        return bool(problem)
    with one_at_a_time():
        digest = digest_requirements()
        if not is_filled(what, digest):
            make_venv()
            begun = time.monotonic()
            try:
                with ThreadPoolExecutor() as beside:
                    beside.submit(compile_own)
                    fill(what)
                    compile_packages()
            except Failed as error:
                report(f"{error}\n\nThe packages could not be installed: the reason is above.")
                return 1
            report(f"Installed in {time.monotonic() - begun:.0f} s")
        STAMPS[what].write_text(digest)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
