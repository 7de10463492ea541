"""Imports the user's class of a client or a lock, checks its methods, and locates its errors.

It imports only Python's own modules, because `host` may import no package.
"""

import importlib.util
import inspect
import os
import sys
import traceback
from collections.abc import Mapping, Sequence
from contextlib import suppress
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any, Final

from faultlab.load.own_client.results import MAX_TEXT_LENGTH, ClientContractError

MAX_TRACEBACKS: Final = 50
_BASE_CLASSES: Final = "faultlab.client"
_LAB_FOLDER: Final = f"{Path(__file__).parents[2]}/"


class UserClass:
    """A class in the user's file."""

    def __init__(self, file: Path, root: Path, name: str, field: str) -> None:
        """`root` is the folder with all of the user's files, and `field` the manifest's field with them."""
        self._file = file
        self._root = root
        self._name = name
        self._field = field
        self._class: Any = None
        self.methods: list[str] = []
        self._logged: set[str] = set()

    def load(
        self,
        constructor: Sequence[str],
        required: Mapping[str, Sequence[str]],
        optional: Mapping[str, Sequence[str]],
    ) -> None:
        """Imports the file, checks the class against the parameters of its constructor and of its required
        and optional methods, and lists those that it has in `methods`. Raises `ClientContractError`.
        """
        name = self._file.stem
        loader = SourceFileLoader(name, str(self._file))
        spec = importlib.util.spec_from_file_location(name, self._file, loader=loader)  # type: ignore[arg-type]
        assert spec is not None, "it has a loader"
        module = importlib.util.module_from_spec(spec)
        sys.modules.setdefault(name, module)  # A file named queue.py must not replace Python's module.
        try:
            loader.exec_module(module)
        except BaseException as error:
            raise ClientContractError(self.describe("the import", error)) from error
        self._class = getattr(module, self._name, None)
        if not inspect.isclass(self._class):
            raise ClientContractError(
                f"{self._file.name} has no class {self._name}: give your class that name"
            )
        if not _accepts(self._class, len(constructor)):
            advice = "without arguments: connect in open(self, member, members)"
            if constructor:
                advice = f"with other arguments: write def __init__(self, {', '.join(constructor)})"
            raise ClientContractError(
                f"the lab calls {self._name}({', '.join(constructor)}) {advice} "
                f"({self.locate_method('__init__')})"
            )
        for method, parameters in {**optional, **required}.items():
            advice = f"write def {method}({', '.join(['self', *parameters])})"
            function = getattr(self._class, method, None)
            if not callable(function) or getattr(function, "__module__", "") == _BASE_CLASSES:
                if method in required:
                    raise ClientContractError(
                        f"{self._name} has no method {method}: {advice} ({self.locate_method(method)})"
                    )
                continue
            has_self = inspect.isfunction(inspect.getattr_static(self._class, method))
            if not _accepts(function, has_self + len(parameters)):
                raise ClientContractError(
                    f"{self._name}.{method} has other parameters than the lab passes: {advice} "
                    f"({self.locate_method(method)})"
                )
            self.methods.append(method)

    def create(self, *arguments: Any) -> Any:
        """Returns a new instance of the class, or raises what its constructor raises."""
        return self._class(*arguments)

    def locate(self, error: BaseException) -> tuple[str, str]:
        """Returns the path and the `file, line` text of the error's innermost line in the user's files, or
        empty strings.
        """
        frames = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
        if isinstance(error, SyntaxError):
            frames.append((error.filename or "", error.lineno or 0))
        return self.locate_innermost(frames)

    def locate_innermost(self, frames: Sequence[tuple[str, int]]) -> tuple[str, str]:
        """Like `locate`, for the paths and lines of a stack that begins with the outermost call."""
        for path, line in reversed(frames):
            if self.is_own(path):
                return path, f"{os.path.relpath(path, self._file.parent)}, line {line}"
        return "", ""

    def locate_method(self, method: str) -> str:
        """Returns the `file, line` text of a method's definition, or else of the class's."""
        code = getattr(getattr(self._class, method, None), "__code__", None)
        frames = [(code.co_filename, code.co_firstlineno)] if code else []
        line = getattr(self._class, "__firstlineno__", 1)
        return self.locate_innermost(frames)[1] or f"{self._file.name}, line {line}"

    def describe(self, during: str, error: BaseException) -> str:
        """Names the error and its innermost line in the user's files. Logs the first traceback of a kind."""
        path, location = self.locate(error)
        where = f" ({location})" if location else ""
        kind = f"{type(error).__name__} in {during}{where}"
        if kind not in self._logged and len(self._logged) < MAX_TRACEBACKS:
            self._logged.add(kind)
            print("".join(traceback.format_exception(error)), end="", file=sys.stderr)
        message = get_message(error)
        if path and (package := _find_shadowed_package(error, path)):
            advice = f"rename the file, for example to my_{package}.py"
            message = f"{package}.py hides the package {package}: {advice}"
        elif isinstance(error, ModuleNotFoundError):
            message += (
                f"; in a run, name its package in {self._field}.requirements, or send it with --include"
            )
        return f"{kind}: {message}".removesuffix(": ")

    def is_own(self, file_name: str) -> bool:
        """Returns whether a file is the user's own code, and neither an installed package's nor the lab's."""
        is_installed = "/site-packages/" in file_name or file_name.startswith(_LAB_FOLDER)
        return file_name.startswith(f"{self._root}/") and not is_installed


def _find_shadowed_package(error: BaseException, file_name: str) -> str | None:
    """Returns the package's name if the file failed because it imported itself instead of that package."""
    if isinstance(error, ImportError):
        name = (error.name or "").partition(".")[0]
    elif isinstance(error, AttributeError) and inspect.ismodule(error.obj):
        name = error.obj.__name__
    else:
        return None
    is_self_import = getattr(sys.modules.get(name), "__file__", None) == file_name
    return name if is_self_import and name == Path(file_name).stem else None


def get_message(error: BaseException) -> str:
    """Returns the error's text, cut to `MAX_TEXT_LENGTH`, or an empty string if `str` raises."""
    with suppress(Exception):
        return str(error)[:MAX_TEXT_LENGTH]
    return ""


def _accepts(function: Any, arguments: int) -> bool:
    """Returns whether the function can be called with this many positional arguments."""
    try:
        inspect.signature(function, follow_wrapped=False).bind(*[None] * arguments)
    except TypeError:
        return False
    except ValueError:  # It is written in C, and has no signature.
        pass
    return True
