"""Loads the user's own Locust file."""

import importlib.util
import os
import shutil
import sys
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.load import Locustfile
from faultlab.contract.locustfile.files import BadFiles, Files, check_path
from faultlab.contract.locustfile.left_behind import read_left_behind
from faultlab.load.service import own_settings
from faultlab.load.service.errors import LocustfileError, UserCode, explain
from faultlab.load.service.file_watch import FileWatch


def locate_working_copy(locustfile: Locustfile, data_dir: Path) -> UserCode:
    """Returns the location of the copy that runs, which is in a folder that it can write to."""
    root = data_dir / "locustfile"
    return UserCode(root / (locustfile.place or Path(locustfile.path).name), root)


def config_file(data_dir: Path) -> Path:
    """Returns the file in which `prepare` puts the user's settings for Locust."""
    return data_dir / "locust.toml"


def prepare(locustfile: Locustfile, data_dir: Path) -> None:
    """Lays out the load's files and settings, provides its packages, and changes into its working directory.

    Raises `LocustfileError`.
    """
    copy = locate_working_copy(locustfile, data_dir)
    working_directory = copy.root / (locustfile.working_directory or "")
    try:
        for path in filter(None, (locustfile.place, locustfile.working_directory)):
            check_path(path)
        working_directory.mkdir(parents=True, exist_ok=True)
        _write_files(locustfile, copy)
    except (BadFiles, OSError) as error:
        raise LocustfileError(f"the files of the locustfile: {error}") from error
    if not copy.file.is_file():
        raise LocustfileError(f"there is no locustfile {locustfile.place or locustfile.path}")
    own_settings.write_config(locustfile, [copy.file.parent, working_directory], config_file(data_dir))
    if locustfile.requirements:
        from faultlab.load.service.packages import make_importable  # Slow to import, and seldom needed.

        # The other variables are set later, just before the file is imported.
        os.environ.update({name: value for name, value in locustfile.env.items() if name.startswith("PIP_")})
        make_importable(locustfile.requirements, locustfile.index_url, data_dir / "packages")
    os.chdir(working_directory)


def _write_files(locustfile: Locustfile, copy: UserCode) -> None:
    """Unpacks the bundle into the working copy, and copies in the Locust file and the files beside it."""
    if locustfile.files is not None:
        for path, content in msgspec.json.decode(
            Path(locustfile.files).read_bytes(), type=Files
        ).iter_unpacked():
            (copy.root / path).parent.mkdir(parents=True, exist_ok=True)
            (copy.root / path).write_bytes(content)
    given = Path(locustfile.path)
    if given.is_file():
        copy.file.parent.mkdir(parents=True, exist_ok=True)
        for file in given.parent.iterdir():
            if file.is_file():
                shutil.copyfile(file, copy.file if file == given else copy.file.parent / file.name)


def watch_files(left_behind: str, source: UserCode) -> FileWatch:
    """Installs and returns a watch that notes which of the files that were not sent the code asks for.

    Raises `LocustfileError` if `left_behind` is malformed.
    """
    try:
        watch = FileWatch(read_left_behind(left_behind), source)
    except BadFiles as error:
        raise LocustfileError(f"the files of the locustfile: {error}") from error
    watch.install()
    return watch


def import_globals(source: UserCode, python_path: str) -> dict[str, Any]:
    """Imports the file and returns its globals. Raises `LocustfileError`, which names the line.

    As in Locust, it finds modules beside it and in the working directory, and then in `python_path`.
    """
    file = source.file
    folders = [str(file.parent), ".", *python_path.split(":")]
    sys.path[:0] = [os.path.abspath(folder) for folder in folders if folder]
    # Another Locust file may have imported it, and its listeners must not be added twice.
    for module in list(sys.modules.values()):
        if getattr(module, "__dict__", {}).get("__file__") == str(file):
            return vars(module)
    # A file such as locust.py or faultlab.py must not replace a module that the load itself uses.
    name = "locustfile" if file.stem in sys.modules else file.stem
    loader = SourceFileLoader(name, str(file))
    spec = importlib.util.spec_from_file_location(name, file, loader=loader)  # type: ignore[arg-type]
    assert spec is not None, "it has a loader"
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    try:
        loader.exec_module(module)
    except (Exception, SystemExit) as error:
        raise LocustfileError(explain(error, source)) from error
    return vars(module)
