"""The effect of a RUN line on a stage. Nothing is executed: a command is either understood or reported."""

import io
import posixpath
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from faultlab_embedded.images.folders import (
    dockerfile,
    index_hints,
    indexes,
    installs,
    missing_arguments,
    projects,
)
from faultlab_embedded.images.folders.files import find_matching, put
from faultlab_embedded.images.folders.shell import Shell
from faultlab_embedded.images.folders.stage import FIRST_UID

_PIP = re.compile(r"(?:python[\d.]* -m )?(uv )?pip[\d.]* (install|uninstall|wheel|download|config) ")
_VENV = re.compile(r"(?:python[\d.]* -m (?:venv|virtualenv)|virtualenv|uv venv) ")
_SETUP = re.compile(r"python[\d.]* (?:\./)?setup\.py (?:-q |build )*(install|develop) (?:--user )?$")
_POETRY_SETTING = re.compile(r"poetry config (?:--local )?(?:virtualenvs|installer)\.\S+ \S+ ")
_NEEDS_A_SHELL = re.compile(r"\$\(|`|\||[<>](?!=)|&")
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=")
_TO_PIP_CONF = re.compile(r"""(>>?)\s*("?[^\s>]*/pip\.conf"?)(?=\s*(?:<<\S+)?$)""")
_AFFECTS_THE_REST = re.compile(r"(?<![\w-])(?:cd\s|exit(?:\s+0)?$)")
_EXTRA_INDEX = re.compile(r"""\s--extra-index-url[=\s]+("?)\$\{?(\w+)\}?\1(?!\S)""")
_WITHOUT_EFFECT = ("set", "true", "echo", "ls", "chown", "chgrp", "groupadd", "addgroup")
"""Commands that change nothing here. A container has one user, who owns all its files."""


def apply_script(shell: Shell, script: str) -> list[str]:
    """Applies a shell script to the stage. Returns a short summary of each command that it had to skip.

    Raises OSError and ValueError.
    """
    stage = shell.stage
    first_install = len(stage.installs)
    skipped: list[str] = []
    depth = 0
    is_rest_conditional = False
    for command in dockerfile.split_commands(script):
        change = dockerfile.count_nesting_change(command)
        is_conditional = depth > 0 or change > 0 or is_rest_conditional
        if _apply_project_tool(shell, dockerfile.strip_keywords(command), is_conditional=is_conditional):
            depth = max(0, depth + change)
            continue
        if not is_conditional:
            if not _apply(shell, command):
                skipped.append(_summarize(command))
                _record_skipped(shell, command, skipped[-1])
            continue
        if inner := dockerfile.strip_keywords(command):
            summary = _summarize(inner)
            if not re.match(r"(if|for|while|until|case|fi|done|esac)\b", inner):
                summary = f"conditional {summary}"
                skipped.append(summary)
            elif change > 0:
                skipped.append(summary := summary.split()[0])
            earlier_hint_count = len(stage.index_hints)
            _record_skipped(shell, inner, summary)
            # Without this, a line that ends in a conditional choice of index would pass.
            stage.installs[first_install:] = [
                install._replace(index_hints=(*install.index_hints, *stage.index_hints[earlier_hint_count:]))
                for install in stage.installs[first_install:]
            ]
            is_rest_conditional |= bool(_AFFECTS_THE_REST.search(inner))
        depth = max(0, depth + change)
    return list(dict.fromkeys(skipped))


def _apply_project_tool(shell: Shell, command: str, *, is_conditional: bool) -> bool:
    """Applies a command with which uv or Poetry installs or exports a project. Returns False for any other.

    The rest of a pipeline is left out. A command that is not understood is recorded in the stage.
    """
    start = re.split(r"\|(?![^(]*\))|[\d&]?>", command)[0]
    try:
        assigned, words = _split_assignments(
            dockerfile.expand_words(re.sub(r"\$\([^()]*\)?|`[^`]*`?", "", start), shell.variables)
        )
    except ValueError:
        return False
    line: list[str] = []
    for word in words[2:] if words[1:2] == ["-m"] else words:  # A variable may hold several options.
        line += word.split() if word.startswith("-") else filter(None, [word])
    line[:1] = map(posixpath.basename, line[:1])
    if line[:1] not in (["uv"], ["poetry"]):
        return False
    missing = missing_arguments.update_after_assignments(shell.missing, command, assigned)
    shell = replace(shell, variables=shell.variables | assigned, missing=missing)
    try:
        if "pip" in line and "pyproject.toml" in map(posixpath.basename, line):
            raise projects.NotUnderstood("`uv pip` with a pyproject.toml, in place of `uv sync`")
        tool = projects.parse_command(line, ("sync", "install", "export"))
        if tool is None:
            return False
        if is_conditional or _split_words(shell, start) is None:
            raise projects.NotUnderstood(f"a conditional or computed `{tool.tool} {tool.action}`")
        for argument in missing_arguments.find_in_index_options(shell.missing, command):
            shell.add_index_hint(missing_arguments.describe("an index option", argument))
        index_hints.record_skipped_command(shell, command, f"{tool.tool} {tool.action}")
        projects.add_install(shell, tool)
    except projects.NotUnderstood as cause:
        shell.stage.not_understood.append(f"{cause} ({shell.location})")
    return True


def _split_assignments(words: Sequence[str]) -> tuple[dict[str, str], list[str]]:
    """Returns the variables that the first words of a command assign, and its other words."""
    rest = list(words[1:] if words and words[0] in ("export", "env") else words)
    assigned: dict[str, str] = {}
    while rest and _ASSIGNMENT.match(rest[0]):
        name, _, value = rest.pop(0).partition("=")
        assigned[name] = value
    return assigned, rest


def _record_skipped(shell: Shell, command: str, summary: str) -> None:
    """Records what a skipped command may have changed: the package index, variables and directories."""
    index_hints.record_skipped_command(shell, command, summary)
    shell.unknown_variables.update(re.findall(r"(?:^|export\s|\)\s)\s*(\w+)=", command))
    _record_directories(shell, command)


def _summarize(command: str) -> str:
    """Summarizes a command as its program and its subcommand or script.

    Any other word may be a password, and this text goes into the pod's status and the verdict.
    """
    program, second, *_ = (*command.split(), "")
    if _ASSIGNMENT.match(program):
        return program.partition("=")[0][:40]
    is_plain = re.fullmatch(r"[a-z][a-z-]{0,19}|-[a-zA-Z]|[\w./-]{1,40}\.(py|sh)", second)
    name = re.split(r"[^\w./\[(){}+-]", program)[0][:40] or "a command"
    return f"{name} {second}" if is_plain and name not in ("echo", "printf") else name


def _split_words(shell: Shell, command: str) -> list[str] | None:
    """Returns a simple command's words; None if they depend on something that only a real build knows."""
    if _NEEDS_A_SHELL.search(re.sub(r"""'[^']*'|"(?:[^"$`]|\$(?!\())*\"""", "", command)):
        return None
    if shell.unknown_variables.intersection(re.findall(r"\$\{?(\w+)", command)):
        return None
    try:
        return dockerfile.expand_words(command, {"HOME": shell.home} | shell.variables)
    except ValueError:
        return None


def _apply(shell: Shell, command: str) -> bool:
    """Applies one simple command to the stage, and returns whether it was understood."""
    if redirection := _TO_PIP_CONF.search(command):
        return _write_pip_conf(shell, command, redirection)
    if "pip" in command:
        for argument in missing_arguments.find_in_index_options(shell.missing, command):
            shell.add_index_hint(missing_arguments.describe("an index option", argument))
        command = _drop_empty_extra_indexes(shell, command)
    words = _split_words(shell, command)
    if words is None:
        return False
    is_export = words[0] == "export"
    assigned, words = _split_assignments(words)
    missing = missing_arguments.update_after_assignments(shell.missing, command, assigned)
    if is_export or not words:
        shell.variables |= assigned
        shell.missing = missing
        return True
    if not assigned:
        return _apply_program(shell, words)
    return _apply_program(replace(shell, variables=shell.variables | assigned, missing=missing), words)


def _drop_empty_extra_indexes(shell: Shell, command: str) -> str:
    """Drops `--extra-index-url "$NAME"` if NAME is known to be empty: pip ignores such an index."""
    return _EXTRA_INDEX.sub(lambda option: "" if shell.variables.get(option[2]) == "" else option[0], command)


def _apply_program(shell: Shell, words: Sequence[str]) -> bool:
    """Applies a program with its arguments, and returns whether it was understood."""
    stage = shell.stage
    program = posixpath.basename(words[0])
    arguments = [word for word in words[1:] if word]
    line = " ".join([program, *arguments, ""])
    if pip := _PIP.match(line):
        return _apply_pip(shell, words, subcommand=pip[2], by_uv=bool(pip[1]))
    if venv := _VENV.match(line):
        subcommand_length = len(venv[0].split()) - 1  # Such as `-m venv`, which follow the program.
        paths = [".venv", *_get_operands(arguments[subcommand_length:])]
        return stage.add_environment(shell.resolve_path(paths[-1]))
    if setup := _SETUP.match(line):
        index_hints.record_setuptools_indexes(shell)
        project = ["-e", "."] if setup[1] == "develop" else ["."]
        return installs.add_install(shell, project, by_uv=False, only_builds=False)
    if _POETRY_SETTING.match(line):
        return True
    operands = _get_operands(arguments)
    if program == "cd" and operands:
        shell.directory = shell.resolve_path(operands[0])
    elif program == "mkdir" or (program == "install" and "-d" in arguments):
        for path in _parse_new_directories(shell, arguments):
            put(stage.files, path, None)
    elif program == "chmod" and operands:
        _chmod(shell, mode=operands[0], patterns=operands[1:])
    elif program in ("useradd", "adduser") and arguments:
        _add_user(shell, arguments, line)
    elif program in (".", "source"):
        return line.endswith("/bin/activate ")
    else:
        return program in _WITHOUT_EFFECT
    return True


def _get_operands(arguments: Sequence[str]) -> list[str]:
    """Returns the arguments that do not begin with a dash."""
    return [argument for argument in arguments if not argument.startswith("-")]


def _apply_pip(shell: Shell, words: Sequence[str], *, subcommand: str, by_uv: bool) -> bool:
    """Applies a pip or `uv pip` command, and returns whether it was understood."""
    if subcommand not in words:
        return False
    arguments = words[words.index(subcommand) + 1 :]
    if subcommand == "config":
        return _configure_pip(shell, arguments)
    if subcommand == "uninstall":
        return installs.add_uninstall(shell, arguments)
    return installs.add_install(shell, arguments, by_uv=by_uv, only_builds=subcommand != "install")


def _parse_new_directories(shell: Shell, arguments: Sequence[str]) -> list[str]:
    """Returns the operands of `mkdir` or `install -d`, with `a/{b,c}` expanded."""
    paths: list[str] = []
    for before, word in zip(["", *arguments], arguments, strict=False):
        if word.startswith("-") or re.fullmatch(r"-p?[mog]|--(mode|owner|group)", before):
            continue
        if braces := re.fullmatch(r"([^{]*)\{([^{}]*,[^{}]*)\}(.*)", word):
            paths += [braces[1] + choice + braces[3] for choice in braces[2].split(",")]
        else:
            paths.append(word)
    return [shell.resolve_path(path) for path in paths]


def _record_directories(shell: Shell, command: str) -> None:
    """Records the directories of a skipped `mkdir`, as in `mkdir /data || true`.

    They decide where COPY puts a file.
    """
    for arguments in re.findall(r"\bmkdir\s([^|<>)]*)", command):
        with suppress(ValueError):
            for path in _parse_new_directories(shell, dockerfile.expand_words(arguments, shell.variables)):
                shell.stage.add_directory(path)


def _chmod(shell: Shell, mode: str, patterns: Sequence[str]) -> None:
    """Marks the matching files and everything below them as executable if `mode` does so.

    Other modes are ignored.
    """
    if not re.search(r"[+=][rw]*x|^\d?[1357]\d\d$", mode):
        return
    for pattern in patterns:
        for top, tree in find_matching(shell.stage.files, shell.resolve_path(pattern)).items():
            for path, file in tree.items():
                shell.stage.files[top + path] = file._replace(executable=True) if file else None


def _add_user(shell: Shell, arguments: Sequence[str], line: str) -> None:
    """Applies `useradd` or `adduser`.

    The user's name may be anywhere among the options, so every word gets the uid and a home directory. USER
    and COPY later pick the right one.
    """
    uid = re.search(r" (?:-[a-zA-Z]*u|--uid)[ =]?(\d{1,9}) ", line)
    for name in arguments:
        shell.stage.uids.setdefault(name, int(uid[1]) if uid else FIRST_UID)
    if line.startswith("useradd"):
        makes_home = bool(re.search(r" (-[a-zA-Z]*m[a-zA-Z]*|--create-home) ", line))
    else:
        makes_home = not re.search(r" (-[a-zA-Z]*H[a-zA-Z]*|--no-create-home) ", line)
    if makes_home:
        home_option = re.search(r" (?:-[a-zA-Z]*[dh]|--home(?:-dir)?)[ =](/\S*)", line)
        for home in [home_option[1]] if home_option else [f"/home/{name}" for name in arguments]:
            shell.stage.add_directory(shell.resolve_path(home))


def _configure_pip(shell: Shell, arguments: Sequence[str]) -> bool:
    """Applies `pip config set`, and returns whether the command was understood."""
    scopes = {"--global": "/etc/pip.conf", "--site": "/usr/local/pip.conf"}
    words = [argument for argument in arguments if argument not in (*scopes, "--user")]
    if words == ["list"]:
        return True
    if len(words) != 3 or words[0] != "set" or "." not in words[1] or not words[2]:
        return False
    default_path = shell.variables.get("PIP_CONFIG_FILE") or indexes.get_user_configuration_path(
        shell.variables, shell.home
    )
    path = shell.resolve_path(
        next((scopes[argument] for argument in arguments if argument in scopes), default_path)
    )
    section, _, key = words[1].partition(".")
    try:
        configuration = indexes.parse_configuration(shell.read(path) or "")
        configuration.read_dict({section: {key: words[2]}})
    except ValueError:
        return False
    text = io.StringIO()
    configuration.write(text)
    shell.stage.written_configs[path] = text.getvalue()
    return True


def _write_pip_conf(shell: Shell, command: str, redirection: re.Match[str]) -> bool:
    """Applies an `echo`, `printf` or here-document `cat` into a pip.conf.

    Returns whether it was understood.
    """
    producer = re.sub(r"<<\S+", "", command.replace(redirection[0], "")).replace("$'", "'")
    words = _split_words(shell, producer)
    target = _split_words(shell, redirection[2])
    if not words or not target:
        return False
    arguments = [word for word in words[1:] if word != "-e"]
    if words == ["cat"] and shell.heredoc and not re.search(r"[$`]", shell.heredoc):
        text = shell.heredoc
    elif words[0] == "echo":
        text = " ".join(arguments) + "\n"
    elif words[0] == "printf" and arguments[:1] == [r"%s\n"]:
        text = "".join(f"{argument}\n" for argument in arguments[1:])
    elif words[0] == "printf" and len(arguments) == 1:
        text = arguments[0]
    else:
        return False
    path = shell.resolve_path(target[0])
    for argument in missing_arguments.find_in_configuration(shell.missing, producer):
        shell.add_index_hint(missing_arguments.describe(f"a setting in {path}", argument))
    before = shell.read(path) if redirection[1] == ">>" else None
    shell.stage.written_configs[path] = (before or "") + text.replace(r"\n", "\n")
    return True
