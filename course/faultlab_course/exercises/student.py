"""Replaces a protocol's functions by a student's, and explains the student's mistakes in plain words.

Loops are counted by calls that are added to the syntax tree, because a browser has neither signals nor
threads. This guards against mistakes and is no sandbox: it is the student's own code, on their own machine.
"""

import ast
import importlib
import inspect
import io
import reprlib
import sys
import traceback
import typing
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from types import UnionType
from typing import Any, Final, Literal, NoReturn

import msgspec

from .exercise import Function

FILE: Final = "<your code>"
MAX_CODE_CHARACTERS: Final = 20_000
MAX_ITERATIONS: Final = 20_000
"""The limit for all loops together, in one call."""
MAX_PRINTED_CHARACTERS: Final = 5_000
"""The limit on what one call prints."""
MAX_OUTPUT_LINES: Final = 30
_MAX_MESSAGE_CHARACTERS: Final = 300

_short_repr = reprlib.Repr()
_short_repr.maxother = _short_repr.maxstring = 160


class CodeError(BaseException):
    """The student's code could not be run to its end. No `except Exception` swallows it."""

    def __init__(
        self, message: str, line: int | None = None, outcome: Literal["error", "unwritten"] = "error"
    ) -> None:
        super().__init__(message)
        self.message = message
        self.line = line
        self.outcome = outcome


class Student:
    """A student's answer. Every method may raise CodeError, as may the protocol while this is installed."""

    def __init__(self, code: str, functions: Sequence[Function]) -> None:
        self._code = _compile(code)
        self._functions = functions
        self._namespace: dict[str, Any] = {}
        self._iterations = 0
        self._return_line: int | None = None
        self._last_result: tuple[str, Any, int | None] | None = None
        self._coroutine: Any = None
        """The latest call of an `async` function."""
        self._printed = _OutputBuffer()

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Makes the protocol call the student's functions within the block, and collects what they print."""
        with ExitStack() as stack:
            stack.enter_context(redirect_stdout(self._printed))
            stack.enter_context(redirect_stderr(self._printed))
            self.load()
            for function in self._functions:
                owner: Any = importlib.import_module(function.module)
                if function.of_class:
                    owner = getattr(owner, function.of_class)
                real = getattr(owner, function.name)
                self._check_definition(real)
                stack.callback(setattr, owner, function.name, real)
                setattr(owner, function.name, self._make_replacement(real))
            yield

    def load(self) -> None:
        """Runs the file from its top, as a process that starts does: global variables are lost."""
        self._namespace = {
            "__name__": "exercise",
            "__turn__": self._count_iteration,
            "__returns__": self._note_return,
            "exit": sys.exit,  # The usual ones also close standard input.
            "quit": sys.exit,
            "input": _refuse_input,
            "breakpoint": _refuse_input,
        }
        self._coroutine = None
        self._begin_call()
        try:
            exec(self._code, self._namespace)
        except BaseException as error:
            raise _explain_error(error, "Your code") from None

    def take_output(self) -> str:
        """Returns the last lines that were printed since the previous call."""
        return self._printed.take()

    def blame(self, error: Exception) -> CodeError:
        """Explains an exception in the protocol by where the student's code waits, or by its last result."""
        message = f"The protocol could not go on: {_describe(error)}."
        if frame := getattr(self._coroutine, "cr_frame", None):
            return CodeError(f"{message} Look at what this line passes on, and how often.", frame.f_lineno)
        if self._last_result is None:
            return CodeError(message)
        name, result, line = self._last_result
        return CodeError(f"{message} Just before, `{name}` had returned `{_short_repr.repr(result)}`.", line)

    def _check_definition(self, real: Callable[..., Any]) -> None:
        """Raises CodeError unless the student's code defines a function that can be called like `real`."""
        names = list(inspect.signature(real).parameters)
        is_async = inspect.iscoroutinefunction(real)
        expected_header = f"`{'async ' if is_async else ''}def {real.__name__}({', '.join(names)})`"
        own = self._namespace.get(real.__name__)
        if not callable(own):
            raise CodeError(f"Your code must define {expected_header}, at the start of a line.")
        try:
            inspect.signature(own).bind(*names)
            fits = inspect.iscoroutinefunction(own) == is_async
        except TypeError, ValueError:
            fits = False
        if not fits:
            raise CodeError(f"The protocol calls your function as {expected_header}.", _get_first_line(own))

    def _make_replacement(self, real: Callable[..., Any]) -> Callable[..., Any]:
        """Returns a replacement for `real` that calls the student's function and checks its result's type."""
        name = real.__name__
        expected = typing.get_type_hints(real)["return"]
        parameters = list(inspect.signature(real).parameters)
        accepts = _make_type_check(expected)

        def explain_failure(error: BaseException, args: Sequence[Any]) -> CodeError:
            arguments = [f"{key}={_short_repr.repr(arg)}" for key, arg in zip(parameters, args, strict=True)]
            readable = [argument for argument in arguments if "object at" not in argument]
            return _explain_error(error, f"`{name}`", ", ".join(readable))

        def check_result(result: Any) -> Any:
            line = self._return_line or _get_first_line(self._namespace[name])
            if not accepts(result):
                mistake = (
                    f"returned `{_short_repr.repr(result)}`"
                    if self._return_line
                    else "ended without `return`"
                )
                raise CodeError(f"`{name}` {mistake}, but it must return {_format_type(expected)}.", line)
            self._last_result = name, result, line
            return result

        def call(*args: Any) -> Any:
            self._begin_call()
            try:
                result = self._namespace[name](*args)
            except BaseException as error:
                raise explain_failure(error, args) from None
            return check_result(result)

        async def call_async(*args: Any) -> Any:
            self._begin_call()
            try:
                self._coroutine = self._namespace[name](*args)
                result = await self._coroutine
            except GeneratorExit:  # Its member has crashed.
                raise
            except BaseException as error:
                raise explain_failure(error, args) from None
            if inspect.iscoroutine(result):
                result.close()
                raise CodeError(f"`{name}` returned a call that lacks its `await`.", self._return_line)
            return check_result(result)

        return call_async if inspect.iscoroutinefunction(real) else call

    def _begin_call(self) -> None:
        """Resets the loop count, the amount printed and the return line before the student's code runs."""
        self._iterations = self._printed.in_this_call = 0
        self._return_line = None

    def _count_iteration(self, line: int) -> bool:
        """Counts one turn of a loop or one call, and raises CodeError beyond the limit.

        Always returns True.
        """
        self._iterations += 1
        if self._iterations > MAX_ITERATIONS:
            raise CodeError(
                f"This loop does not seem to end: it was stopped at turn {MAX_ITERATIONS:,}.", line
            )
        return True

    def _note_return(self, line: int, value: Any) -> Any:
        """Records the line of the return statement that is running, and passes its value through."""
        self._return_line = line
        return value


class _OutputBuffer(io.TextIOBase):
    """Keeps the end of what the student prints."""

    def __init__(self) -> None:
        self.in_this_call = 0
        self._chunks: deque[str] = deque(maxlen=20 * MAX_OUTPUT_LINES)

    def write(self, text: str) -> int:
        """Stores printed text, and raises CodeError if one call of the student's code prints too much."""
        self.in_this_call += len(text)
        if self.in_this_call > MAX_PRINTED_CHARACTERS:
            raise CodeError(f"This prints too much: over {MAX_PRINTED_CHARACTERS:,} characters in one call.")
        self._chunks.append(text)
        return len(text)

    def take(self) -> str:
        """Returns the last lines that were printed, and empties the buffer."""
        lines = "".join(self._chunks).splitlines()[-MAX_OUTPUT_LINES:]
        self._chunks.clear()
        return "\n".join(_make_printable(line) for line in lines)


class _Instrumenter(ast.NodeTransformer):
    """Adds `__turn__(LINE)` to each loop and function, and `__returns__` to each return statement."""

    def generic_visit(self, node: ast.AST) -> ast.AST:
        """Instruments a node's children, and then the node if it is a loop, a function or a return."""
        super().generic_visit(node)
        match node:
            case ast.While() | ast.For() | ast.FunctionDef() | ast.AsyncFunctionDef():
                # At the top of the body, where a `try` inside the loop cannot catch what it raises.
                node.body.insert(0, ast.Expr(_build_call("__turn__", node)))
            case ast.comprehension():
                node.ifs.insert(0, _build_call("__turn__", node.iter))
            case ast.Return():
                node.value = _build_call("__returns__", node, node.value or ast.Constant(None))
        return node


def _build_call(name: str, location: ast.stmt | ast.expr, *args: ast.expr) -> ast.expr:
    """Returns the syntax tree of the call `name(LINE, *args)`, where LINE is the line of `location`."""
    call = ast.Call(ast.Name(name, ast.Load()), [ast.Constant(location.lineno), *args], [])
    return ast.copy_location(call, location)


def _compile(code: str) -> Any:
    """Instruments and compiles a student's code. Raises CodeError if it is too long or cannot be parsed."""
    if len(code) > MAX_CODE_CHARACTERS:
        raise CodeError(f"Your code is longer than {MAX_CODE_CHARACTERS:,} characters. A few lines will do.")
    try:
        tree = _Instrumenter().visit(ast.parse(code, FILE))
        return compile(ast.fix_missing_locations(tree), FILE, "exec", dont_inherit=True)
    except SyntaxError as error:
        raise CodeError(f"Python cannot read this: {error.msg}.", error.lineno) from None
    except (ValueError, RecursionError, MemoryError) as error:
        raise CodeError(f"Python cannot read your code: {_describe(error)}.") from None


def _refuse_input(*_: object) -> NoReturn:
    """Replaces `input` in a student's code, and always raises CodeError."""
    raise CodeError("Nobody can type while the simulation runs. Use `print` to look at values.")


def _explain_error(error: BaseException, subject: str, arguments: str = "") -> CodeError:
    """Converts an exception to a CodeError that points at the innermost line of the student's code."""
    lines = [
        line for frame, line in traceback.walk_tb(error.__traceback__) if frame.f_code.co_filename == FILE
    ]
    line = lines[-1] if lines else None
    match error:
        case CodeError():
            return CodeError(error.message, error.line or line, error.outcome)
        case NotImplementedError():
            return CodeError(
                f"{subject} is not written yet: put your code in this line's place.", line, "unwritten"
            )
        case SystemExit():
            return CodeError(f"{subject} calls `exit()`, which would end the member. Use `return`.", line)
        case RecursionError():
            # The stack may run out anywhere in the last call. Each earlier one is at the recursive call.
            return CodeError(
                f"{subject} calls itself without end.", lines[len(lines) // 2] if lines else None
            )
    called = f" It was called with `{arguments}`." if arguments else ""
    return CodeError(f"{subject} raised {_describe(error)}.{called}", line)


def _describe(error: BaseException) -> str:
    """Returns an exception's type and its shortened, printable message."""
    text = _make_printable(str(error)).rstrip(".")
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


def _make_printable(text: str) -> str:
    """Shortens a text to the limit for messages, and replaces unprintable characters by spaces."""
    return "".join(
        character if character.isprintable() else " " for character in text[:_MAX_MESSAGE_CHARACTERS]
    )


def _get_first_line(function: Any) -> int | None:
    """Returns the line at which a function begins, or None if it is not from the student's code."""
    code = getattr(function, "__code__", None)
    return code.co_firstlineno if code is not None and code.co_filename == FILE else None


def _list_alternatives(expected: Any) -> tuple[type, ...]:
    """Returns the types in a union, or a tuple of the type itself if it is no union."""
    return typing.get_args(expected) if isinstance(expected, UnionType) else (expected,)


def _format_type(expected: Any) -> str:
    """Returns a type in words for an error message, such as `an int or None`."""
    names = {bool: "True or False", type(None): "None", int: "an int", bytes: "bytes"}
    return " or ".join(
        names.get(alternative, f"a valid `{alternative.__name__}`")
        for alternative in _list_alternatives(expected)
    )


def _make_type_check(expected: Any) -> Callable[[Any], bool]:
    """Returns a test for values of a type. It looks into a struct's fields, which Python does not check."""
    alternatives = _list_alternatives(expected)
    decoder = msgspec.msgpack.Decoder(expected)

    def accepts(value: Any) -> bool:
        if type(value) not in alternatives:
            return False
        if isinstance(value, msgspec.Struct | tuple):
            try:
                decoder.decode(msgspec.msgpack.encode(value))
            except msgspec.MsgspecError, TypeError, ValueError, OverflowError:
                return False
        return True

    return accepts
