"""The fixed list of calls that the browser's player may make to the engine.

The static site answers them in Pyodide. The command line and the operator answer them in a child process,
`python -m faultlab_course.calls`. None of them runs a student's code.
"""

import inspect
import json
import pkgutil
import sys
import typing
from collections.abc import Callable, Mapping
from typing import Any, Final

import msgspec

from faultlab_course.errors import CourseError

_COMMANDS: Final = "faultlab_course.sandbox.engine.commands"
SANDBOX_CALLS: Final = {
    "sandbox.contents": "faultlab_course.sandbox.contents:build_contents",
    "sandbox.show": f"{_COMMANDS}:show",
    "sandbox.act": f"{_COMMANDS}:act",
    "sandbox.step": f"{_COMMANDS}:step",
    "sandbox.back": f"{_COMMANDS}:back",
    "sandbox.play": f"{_COMMANDS}:play",
    "sandbox.go": f"{_COMMANDS}:go",
    "sandbox.forget": f"{_COMMANDS}:forget",
    "sandbox.configure": f"{_COMMANDS}:configure",
}
HARMLESS_CALLS: Final = SANDBOX_CALLS | {
    "lesson.contents": "faultlab_course.play:build_contents",
    "lesson.search": "faultlab_course.topics:find_matches",
    "lesson.variants": "faultlab_course.lesson_calls:build_variants",
    "lesson.simulate": "faultlab_course.lesson_calls:simulate",
    "lesson.compare": "faultlab_course.lesson_calls:compare",
    "exercise.contents": "faultlab_course.exercises:list_exercises",
}
"""The calls that anybody may make without a token, and the function of each.

A call belongs here only if it changes nothing, reads no file but the course's own, runs no code that it is
given, and has a limit on its work. A function is imported on first use, which takes seconds in a browser.
"""
CHECK_CALL: Final = "exercise.check"
"""The call that runs a student's code. Only a host on the student's own machine adds it to the list."""


def answer(name: str, arguments: str, calls: Mapping[str, str] = HARMLESS_CALLS) -> str:
    """Makes a call, whose keyword arguments are a JSON object.

    Returns one line of JSON: an object with either `result`, or `error`, a sentence for the student.
    """
    try:
        return msgspec.json.encode({"result": make_call(name, arguments, calls)}).decode()
    except CourseError as error:
        return json.dumps({"error": str(error)})
    except Exception as error:
        return json.dumps({"error": f"The simulator failed with {type(error).__name__}: {error}"})


def make_call(name: str, arguments: str, calls: Mapping[str, str] = HARMLESS_CALLS) -> Any:
    """Returns a call's result. Raises CourseError if the call is not in `calls`, or has wrong arguments."""
    if name not in calls:
        raise CourseError(f"there is no call {name[:60]!r}")
    function = pkgutil.resolve_name(calls[name])
    try:
        values = _decode_arguments(function, arguments)
    except (msgspec.DecodeError, RecursionError, TypeError) as error:
        raise CourseError(f"the arguments of {name} are wrong: {error}") from error
    return function(**values)


def _decode_arguments(function: Callable[..., Any], arguments: str) -> dict[str, Any]:
    """Decodes a JSON object into the types of the function's parameters.

    Raises TypeError for a missing or unknown argument, and DecodeError for a value of another type.
    """
    given = msgspec.json.decode(arguments, type=dict[str, Any])
    inspect.signature(function).bind(**given)
    types = typing.get_type_hints(function, include_extras=True) if given else {}
    return {name: msgspec.convert(value, types[name]) for name, value in given.items()}


def _main() -> None:
    """Answers each line of standard input, a JSON array of a call's name and its arguments, with one line."""
    for line in sys.stdin.buffer:
        name, arguments = json.loads(line)
        sys.stdout.buffer.write(answer(name, arguments).encode() + b"\n")
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    _main()
