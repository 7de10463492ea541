"""The syntax of a Dockerfile: instructions, here-documents, quotes and variables. Pure.

Functions raise ValueError for what Docker would reject too.

No library fits: `dockerfile-parse` does not read here-documents, and `dockerfile` is archived.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

_OPTION = re.compile(r"--([a-z-]+)(?:=(\S*))?\s+")
_HEREDOC = re.compile(r"""(?:^|(?<=\s))<<-?(["']?)([A-Za-z_]\w*)\1""")
_VARIABLE = r"\$(?:\w+|\{(?:[^{}]|\{[^{}]*\})*\})"
_TOKEN = re.compile(rf"""'[^']*'|"(?:\\.|[^"\\])*"|\\.|{_VARIABLE}|\s+|.""", re.DOTALL)
_IN_DOUBLE_QUOTES = re.compile(rf"""\\["$\\]|{_VARIABLE}""")


class Instruction(NamedTuple):
    line: int
    keyword: str
    """The instruction's name, in upper case."""
    options: list[tuple[str, str]]
    """`--from=builder` is ("from", "builder")."""
    text: str
    heredoc: str | None = None

    def parse_exec_form(self) -> list[str] | None:
        """Returns the words of `["a", "b"]`; None for any other text."""
        try:
            value = json.loads(self.text)
        except ValueError, RecursionError:
            return None
        return (
            value
            if isinstance(value, list) and all(isinstance(argument, str) for argument in value)
            else None
        )


def parse_instructions(source: str) -> Iterator[Instruction]:
    """Yields a Dockerfile's instructions, with continuation lines joined and here-documents attached."""
    lines = enumerate(source.replace("\r\n", "\n").split("\n"), start=1)
    significant = ((number, line) for number, line in lines if line.strip()[:1] not in ("", "#"))
    for number, line in significant:
        while line.rstrip().endswith("\\"):
            line = line.rstrip()[:-1] + next(significant, (0, ""))[1]
        keyword, text, *_ = (*line.strip().split(maxsplit=1), "", "")
        keyword = keyword.upper()
        options: list[tuple[str, str]] = []
        while keyword in ("FROM", "RUN", "COPY", "ADD") and (option := _OPTION.match(text)):
            options.append((option[1], option[2] or ""))
            text = text[option.end() :]
        heredoc = None
        if keyword in ("RUN", "COPY", "ADD"):
            for _, end in _HEREDOC.findall(text):
                heredoc = ""
                for _, content in lines:
                    if content.strip() == end:
                        break
                    heredoc += f"{content}\n"
        yield Instruction(number, keyword, options, text, heredoc)


def expand_words(text: str, variables: Mapping[str, str]) -> list[str]:
    """Splits at spaces outside of quotes, removes the quotes, and replaces variables.

    Raises ValueError for an unclosed quote, an unsupported `${...}` or a required variable that is not set.
    """
    result = [""]
    for token in _TOKEN.findall(text.strip()):
        if token.isspace():
            result.append("")
        else:
            result[-1] += _expand_token(token, variables)
    return result if text.strip() else []


def expand_word(text: str, variables: Mapping[str, str]) -> str:
    """Removes the quotes and replaces the variables in a single value, which may contain spaces."""
    return "".join(_expand_token(token, variables) for token in _TOKEN.findall(text))


def split_commands(script: str) -> list[str]:
    """Splits a shell script at `&&`, `;` and line ends outside of quotes, and drops its comments."""
    token_pattern = r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.|(?<!\S)#[^\n]*|&&|."""
    result = [""]
    for token in re.findall(token_pattern, script.replace("\\\n", ""), re.DOTALL):
        if token in ("&&", ";", "\n"):
            result.append("")
        elif token == "#" or not token.startswith("#"):
            result[-1] += token
    return [command.strip() for command in result if command.strip() not in ("", "#")]


def count_nesting_change(command: str) -> int:
    """Returns how many `if`, `case` and loop blocks a shell command opens, minus those that it closes."""
    unquoted = re.sub(r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.""", "_", command)
    change = 0
    for part in re.split(r"[|&(){}]", unquoted):
        first, *_ = (*strip_keywords(part.strip()).split(), "")
        change += (first in ("if", "for", "while", "until", "case")) - (first in ("fi", "done", "esac"))
    return change


def strip_keywords(command: str) -> str:
    """Returns the command without the `then`, `else` or `do` before it."""
    return re.sub(r"^(?:(?:then|else|elif|do|!)(?:\s+|$))+", "", command)


def _expand_token(token: str, variables: Mapping[str, str]) -> str:
    """Returns the value of one token: a character, an escape, a quoted string or a variable reference.

    Raises ValueError for an unclosed quote, an unsupported `${...}` or an unset `${NAME?}`.
    """
    if token in ("'", '"'):
        raise ValueError(f"the quote {token} is not closed")
    if len(token) == 1 or token.isspace():
        return token
    if token[0] == "\\":
        return token[1]
    if token[0] == "'":
        return token[1:-1]
    if token[0] == '"':
        return _IN_DOUBLE_QUOTES.sub(lambda inner: _expand_token(inner[0], variables), token[1:-1])
    reference = re.fullmatch(r"(\w+)(?:(:?)([-+?])(.*))?", token[2:-1] if token[1] == "{" else token[1:])
    if reference is None:
        start = re.sub(r"(?s)^(..\w*.).*", r"\1", token)  # The rest may be a password.
        raise ValueError(f"{start}...}} is not supported: use $NAME, ${{NAME:-default}} or ${{NAME:+value}}")
    name, colon, operator, operand = reference.groups()
    is_set = bool(variables.get(name)) if colon else name in variables
    if operator == "+":
        return expand_word(operand, variables) if is_set else ""
    if operator == "?" and not is_set:
        raise ValueError(f"{name} is not set: give it with --build-arg")
    return expand_word(operand, variables) if operator == "-" and not is_set else variables.get(name, "")
