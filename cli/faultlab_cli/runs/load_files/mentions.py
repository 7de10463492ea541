"""Extracts from a module's source what it imports, and the strings that may name files. Does no I/O.

Every string may be a file name, whatever function gets it. Strings that the code concatenates count as one:
`Path(__file__).parent / "data" / f"{name}.csv"` becomes `/load/shop.py/../data/UNKNOWN.csv`.
"""

import ast
import re
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final, TypeGuard

UNKNOWN: Final = "\0"
"""A placeholder for a piece of a path that is only known when the code runs."""
MAX_TEXT_LENGTH: Final = 1024
_JOINING_FUNCTIONS: Final = frozenset({"join", "Path", "PurePath", "PosixPath", "joinpath", "glob"})
_IDENTITY_FUNCTIONS: Final = frozenset(
    {"str", "fspath", "abspath", "realpath", "normpath", "resolve", "absolute", "expanduser"}
)
_OTHER_PATH_FUNCTIONS: Final = frozenset({"dirname", "getcwd", "cwd", "home", "with_name", "rglob", "format"})
_REQUESTS: Final = frozenset({"get", "post", "put", "patch", "delete", "head"})
_WRITES: Final = frozenset({"write_text", "write_bytes", "mkdir", "makedirs", "FileHandler", "to_csv"})
_READS: Final = frozenset({"open", "read_text", "read_bytes", "read_csv", "listdir", "iterdir", "walk"})
_FIXTURES: Final = frozenset({"self", "session", "fastsession"})


@dataclass
class Mentions:
    """The modules, strings and variables that one module refers to."""

    imports: list[str] = field(default_factory=list)
    """Dotted names, with leading dots if relative. `from a import b` names both `a` and `a.b`."""
    texts: list[str] = field(default_factory=list)
    """The module's strings, except request URLs, keys, tags, and paths that it only writes to."""
    definitions: dict[str, str] = field(default_factory=dict)
    """The strings in `texts` that are only assigned to a variable, each with that variable's name."""
    joined: set[str] = field(default_factory=set)
    """The variables that the module uses within a longer text."""
    passed_on: set[str] = field(default_factory=set)
    """The variables that the module uses in any other way."""
    identifiers: set[str] = field(default_factory=set)
    """The variables, functions and attributes that the module uses; also in pairs, as in `sys.path`."""
    variables: list[str] = field(default_factory=list)
    """The environment variables that the module reads."""


def find_mentions(tree: ast.Module, file: str, env: Mapping[str, str]) -> Mentions:
    """Returns what a module refers to: its imports, identifiers, environment variables and possible paths.

    The code is not run. `file` is the module's absolute path, and `env` the environment that it will get.
    """
    return _MentionReader(tree, file, env).read()


class _MentionReader:
    def __init__(self, tree: ast.Module, file: str, env: Mapping[str, str]) -> None:
        self._tree = tree
        self._env = env
        self._mentions = Mentions()
        self._values = {"__file__": file, "sep": "/"}
        self._assigned: dict[str, ast.expr] = {}
        self._fragments: set[ast.AST] = set()
        """The expressions that are a fragment of a longer text, or are not file names for another reason."""
        self._outputs: set[str] = set()
        self._inputs: set[str] = set()
        self._functions: list[ast.FunctionDef] = []
        for node in ast.walk(tree):
            if isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
                for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                    self._assigned.setdefault(_get_last_name(target), node.value)
            elif isinstance(node, ast.FunctionDef):
                self._functions.append(node)
            elif isinstance(node, ast.Name | ast.Attribute):
                self._mentions.identifiers.add(_get_last_name(node))
                if isinstance(node, ast.Attribute):
                    self._mentions.identifiers.add(f"{_get_last_name(node.value)}.{node.attr}")
        self._assigned.pop("", None)
        self._mentions.variables = [
            self._evaluate_fragment(name)
            for name in map(_get_environment_variable_name, ast.walk(tree))
            if name
        ]

    def read(self) -> Mentions:
        """Walks the module's syntax tree, and returns the texts, identifiers and imports that it mentions.

        Paths that are only written to are left out, and `conftest` counts as imported if a test needs an
        unknown fixture.
        """
        mentions = self._mentions
        pending: list[ast.AST] = [self._tree]
        while pending:
            pending.extend(self._visit(pending.pop()))
        # What an earlier run wrote is not needed, and may be large or private.
        only_written = self._outputs - self._inputs
        counts = Counter(mentions.texts)
        values = {self._evaluate_bounded(value): name for name, value in self._assigned.items()}
        mentions.definitions = {text: name for text, name in values.items() if counts[text] == 1}
        mentions.texts = [text for text in counts if text.strip(UNKNOWN) and text not in only_written]
        mentions.identifiers.update(mentions.imports)
        # A project's conftest.py often imports the whole application, so it is only sent if a test needs a
        # fixture.
        fixtures = _FIXTURES | {function.name for function in self._functions}
        tests = [function for function in self._functions if function.name.startswith("test")]
        for test in tests:
            if any(argument.arg not in fixtures for argument in test.args.args):
                mentions.imports.append("conftest")
                break
        return mentions

    def _visit(self, node: ast.AST) -> Iterable[ast.AST]:
        """Records the node's imports, file accesses, names and text, and returns the children to visit next.

        The URL of an HTTP request is skipped.
        """
        self._fragments.update(filter(_is_word, _list_keys_and_tags(node)))
        if isinstance(node, ast.Import):
            self._mentions.imports += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            module = "." * node.level + (node.module or "")
            prefix = f"{module}." if node.module else module
            self._mentions.imports += [module, *(prefix + alias.name for alias in node.names)]
        elif isinstance(node, ast.Call):
            self._note_access(node)
            if _get_last_name(node.func) in _REQUESTS and _get_last_name(_get_receiver(node)).endswith(
                ("client", "session")
            ):
                # The first argument and `name` are URLs.
                keyword_values = [keyword.value for keyword in node.keywords if keyword.arg != "name"]
                return [*node.args[1:], *keyword_values]
        elif isinstance(node, ast.Name | ast.Attribute) and isinstance(node.ctx, ast.Load):
            usage = self._mentions.joined if node in self._fragments else self._mentions.passed_on
            usage.add(_get_last_name(node))
        if isinstance(node, ast.expr) and not isinstance(node, ast.Name) and node not in self._fragments:
            self._mentions.texts.append(self._evaluate_bounded(node))
        return ast.iter_child_nodes(node)

    def _note_access(self, call: ast.Call) -> None:
        """Records the paths that a call writes to or reads from."""
        name = _get_last_name(call.func)
        paths = filter(None, (_get_receiver(call), *call.args[:1]))
        if name in _WRITES or (name == "open" and _opens_for_writing(call)):
            self._outputs.update(map(self._evaluate_bounded, paths))
        elif name in _READS:
            self._inputs.update(map(self._evaluate_bounded, paths))

    def _evaluate_bounded(self, node: ast.expr) -> str:
        """Returns the text that an expression evaluates to, or `UNKNOWN` if the text is too long."""
        text = self._evaluate(node)
        return text if len(text) <= MAX_TEXT_LENGTH else UNKNOWN

    def _evaluate_fragment(self, node: ast.expr) -> str:
        """Returns the text of a fragment of a longer text, and marks it as such.

        The `data` of `data/a.csv` does not name the whole folder.
        """
        self._fragments.add(node)
        return self._evaluate_bounded(node)

    def _evaluate(self, node: ast.expr) -> str:
        """Returns the string that an expression gives, with UNKNOWN for what only running the code would
        show.
        """
        match node:
            case ast.Constant(value=str() as text):
                return text
            case ast.JoinedStr(values=parts):
                return "".join(map(self._evaluate_fragment, parts))
            case ast.FormattedValue(value=value) | ast.BoolOp(values=[*_, value]):
                return self._evaluate_fragment(value)
            case ast.BinOp(left=left, op=ast.Add(), right=right):
                calls = [operand for operand in (left, right) if isinstance(operand, ast.Call)]
                if any(_get_last_name(call.func) == "glob" for call in calls):
                    return UNKNOWN  # Two lists.
                return self._evaluate_fragment(left) + self._evaluate_fragment(right)
            case ast.BinOp(left=left, op=ast.Div(), right=right):
                return f"{self._evaluate_fragment(left)}/{self._evaluate_fragment(right)}"
            case ast.BinOp(left=left, op=ast.Mod()):
                return re.sub(r"%[\w().]*?[sd]", UNKNOWN, self._evaluate_fragment(left))
            case ast.Attribute(value=value, attr="parent"):
                return f"{self._evaluate_fragment(value)}/.."
            case ast.Subscript(ast.Attribute(value=value, attr="parents"), ast.Constant(value=int() as up)):
                return self._evaluate_fragment(value) + "/.." * min(up + 1, MAX_TEXT_LENGTH)
            case ast.Name() | ast.Attribute():
                return self._evaluate_variable(_get_last_name(node))
            case ast.Call():
                return self._evaluate_call(node)
        return UNKNOWN

    def _evaluate_variable(self, name: str) -> str:
        """Returns the text assigned to a variable, or `UNKNOWN`. The result is cached."""
        if name not in self._values and name in self._assigned:
            self._values[name] = UNKNOWN  # Ends the recursion if it is defined in terms of itself.
            self._values[name] = self._evaluate_bounded(self._assigned[name])
        return self._values.get(name, UNKNOWN)

    def _evaluate_call(self, call: ast.Call) -> str:
        """Returns the text that a call of a path function, `format` or an environment lookup would produce,
        or `UNKNOWN` for any other call.
        """
        name = _get_last_name(call.func)
        owner = _get_receiver(call)
        if _get_environment_variable_name(call):
            variable, default, *_ = [*map(self._evaluate_fragment, call.args), UNKNOWN, UNKNOWN]
            return self._env.get(variable, default)
        if owner is not None and _get_last_name(owner) in ("os", "path", "pathlib", "glob"):
            owner = None  # A function of a module, not a method.
        if name not in _JOINING_FUNCTIONS | _IDENTITY_FUNCTIONS | _OTHER_PATH_FUNCTIONS or (
            name == "join" and owner is not None
        ):
            return UNKNOWN
        if name in ("getcwd", "cwd"):
            return "."
        if name == "home":
            return "~" if _get_last_name(owner) == "Path" else UNKNOWN
        if name == "format":
            return (
                UNKNOWN if owner is None else re.sub(r"\{[^{}]*\}", UNKNOWN, self._evaluate_fragment(owner))
            )
        parts = [
            self._evaluate_fragment(argument) for argument in (owner, *call.args) if argument is not None
        ] or ["."]
        if name == "dirname":
            return f"{parts[0]}/.."
        if name == "with_name":
            return f"{parts[0]}/../{parts[-1]}"
        if name == "rglob":
            return f"{parts[0]}/**/{parts[-1]}"
        return "/".join(parts) if name in _JOINING_FUNCTIONS else parts[0]


def _get_last_name(node: ast.expr | None) -> str:
    """Returns the last name of `a` or `a.b`, or an empty string for any other expression."""
    if isinstance(node, ast.Name):
        return node.id
    return node.attr if isinstance(node, ast.Attribute) else ""


def _get_receiver(call: ast.Call) -> ast.expr | None:
    """Returns the `a` of a call `a.b(...)`, or None for a plain function call."""
    return call.func.value if isinstance(call.func, ast.Attribute) else None


def _list_keys_and_tags(node: ast.AST) -> Iterable[ast.expr | None]:
    """Returns the node's children that are keys, tags or operands of a comparison, and so are no paths.

    For example, `answer["data"]` does not mean the folder of that name.
    """
    match node:
        case ast.Subscript(slice=key) | ast.Call(ast.Attribute(attr="get"), [key, *_]):
            return [key]
        case ast.Dict(keys=keys):
            return keys
        case ast.Compare(left=left, comparators=others):
            return [left, *others]
        case ast.Call(func=function, args=tags) if _get_last_name(function) == "tag":
            return tags
    return ()


def _is_word(node: ast.expr | None) -> TypeGuard[ast.Constant]:
    """Returns whether the node is a constant made only of letters, digits, underscores and hyphens."""
    return isinstance(node, ast.Constant) and re.fullmatch(r"[\w-]+", str(node.value)) is not None


def _get_environment_variable_name(node: ast.AST) -> ast.expr | None:
    """Returns the `name` in `os.getenv(name)`, `os.environ.get(name)` or `os.environ[name]`, or None."""
    if (
        isinstance(node, ast.Subscript)
        and isinstance(node.ctx, ast.Load)
        and _get_last_name(node.value) == "environ"
    ):
        return node.slice
    if isinstance(node, ast.Call) and node.args:
        name = _get_last_name(node.func)
        if name == "getenv" or (name == "get" and _get_last_name(_get_receiver(node)) == "environ"):
            return node.args[0]
    return None


def _opens_for_writing(call: ast.Call) -> bool:
    """Returns whether a call has a literal file mode that writes, appends or creates."""
    modes = [*call.args[:2], *(keyword.value for keyword in call.keywords if keyword.arg == "mode")]
    return any(
        isinstance(mode, ast.Constant) and re.fullmatch(r"[wax][bt+]*", str(mode.value)) for mode in modes
    )
