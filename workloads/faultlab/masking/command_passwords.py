"""Finds the passwords that well-known programs take in unobvious options, as in `mysql -pPASSWORD`.

The program decides what an option means: `-p` is a password for mongosh, and a port for redis-cli.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

_MAX_WORDS: Final = 100
"""Only this many words after a program's name are searched, which keeps the time linear."""
_PREFIXES: Final = {
    r"(?:redis|valkey|keydb)-(?:cli|benchmark)": r"(?:-a|(?i:auth|requirepass|masterauth))\0",
    r"(?:mysql|mariadb)-?(?:admin|check|dump|import|sh|show|slap)?": r"-p(?!\0)",
    r"mongo(?:sh|dump|restore|import|export|stat)?|cqlsh|cypher-shell|rabbitmqadmin|sshpass": r"-p\0?",
    r"sqlcmd|mosquitto_[ps]ub": r"-P\0?",
    r"curl|etcdctl": r"(?:-[fiIkLsSv]*[uU]\0?|--(?:proxy-)?user[=\0])[^:\0]*:",
}
"""Maps a pattern for programs' names to one for the text before their password. NUL separates two words."""
_PROGRAM: Final = rf"""(?:(?<![\w./-])|(?<=bin/)|(?<=\./))({"|".join(_PREFIXES)})"""
_NAME_OPTIONS: Final = ("-h", "--host", "--name")
"""The word after these names a host or a container, even if it is `mongo` or `auth`."""
_SHELL_WORD: Final = (
    r"(?:[ \t,]|\\\r?\n){1,256}"
    r"""((?:-\w|[\w.-]{1,256}[:=])?(\\?["'])[^\n]{0,2048}?\2|(?:[^\s"'\\;&|<>()`]|\\[^\s"'n]){1,2048})"""
)


def find_in_arguments(words: Sequence[str]) -> dict[int, int]:
    """Maps the index of each word that ends with a password to the offset at which the password starts."""
    offsets: dict[int, int] = {}
    for index, word in enumerate(words):
        program = re.search(rf"{_PROGRAM}\Z", word)
        if program is None or (index > 0 and words[index - 1] in _NAME_OPTIONS):
            continue
        for position, offset in _find_passwords(program[1], words[index + 1 : index + 1 + _MAX_WORDS]):
            offsets[index + 1 + position] = offset
    return offsets


def find_in_script(script: str) -> Iterator[tuple[int, int]]:
    """Yields the start and end of each password in a shell script, which need not be complete or valid.

    Skips passwords that begin with a substitution, such as `$PASSWORD`.
    """
    searched_words: dict[str, list[tuple[int, int]]] = {}
    for program in re.finditer(rf"""{_PROGRAM}["']?(?=[ \t,])""", script):
        if script.endswith(_NAME_OPTIONS, 0, max(0, program.start() - 1)):
            continue
        if program.span(1) in searched_words.get(program[1], ()):
            continue
        spans = searched_words[program[1]] = _split_command(script, program.end())
        for position, offset in _find_passwords(program[1], [script[start:end] for start, end in spans]):
            start, end = spans[position]
            is_single_quoted = "'" in script[start - 1 : start + offset + 1]
            start, end = _strip_quotes(script, start + offset, end)
            if is_single_quoted or not script.startswith(("$", "`"), start):
                yield start, end


def _find_passwords(program: str, arguments: Sequence[str]) -> Iterator[tuple[int, int]]:
    """Yields the index of each argument that has a password, and the password's offset in it."""
    pattern = next(prefix for names, prefix in _PREFIXES.items() if re.fullmatch(names, program))
    for index, argument in enumerate(arguments):
        if argument in ("ssh", "scp"):  # sshpass runs these, and their -p is no password.
            return
        prefix = re.match(pattern, "\0".join(arguments[index : index + 2]))
        if prefix is None or (index > 0 and arguments[index - 1] in _NAME_OPTIONS):
            continue
        if prefix.end() > len(argument):
            yield index + 1, prefix.end() - len(argument) - 1
        else:
            yield index, prefix.end()


def _split_command(script: str, position: int) -> list[tuple[int, int]]:
    """Returns the spans of up to `_MAX_WORDS` words from a position to the end of its command, without their
    quotes.
    """
    pattern = re.compile(_SHELL_WORD)
    spans: list[tuple[int, int]] = []
    while len(spans) < _MAX_WORDS and (word := pattern.match(script, position)):
        spans.append(_strip_quotes(script, *word.span(1)))
        position = word.end()
    return spans


def _strip_quotes(script: str, start: int, end: int) -> tuple[int, int]:
    """Returns the span without its enclosing quotes, or unchanged if the span is not quoted."""
    quoted = re.compile(r"""(\\?["'])(.*)\1""").fullmatch(script, start, end)
    return quoted.span(2) if quoted else (start, end)
