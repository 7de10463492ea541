"""Interprets a folder's Dockerfile up to its last stage.

Reads the folder, but changes and executes nothing.

A RUN line would act on the user's own machine. The packages of several stages are merged, so a missing `COPY
--from` can go unnoticed.
"""

import copy
import os
import posixpath
import re
import shlex
import signal
from collections.abc import Mapping
from pathlib import Path

from faultlab_embedded.images.errors import USE_KIND, ImageError, NotPython
from faultlab_embedded.images.folders import (
    base_image,
    commands,
    dockerfile,
    index_hints,
    indexes,
    installs,
    missing_arguments,
    projects,
)
from faultlab_embedded.images.folders.dockerfile import Instruction
from faultlab_embedded.images.folders.files import (
    BuildContext,
    File,
    Tree,
    find_matching,
    get_subtree,
    put,
    read_text,
    to_absolute,
)
from faultlab_embedded.images.folders.registry import Folder
from faultlab_embedded.images.folders.shell import Shell
from faultlab_embedded.images.folders.stage import Install, SkippedStep, Stage
from faultlab_embedded.images.versions import get_tag, normalize, parse

REQUIREMENTS = "requirements.txt"
_MAX_DOCKERFILE_BYTES = 1 << 18
_MAX_HINTS_SHOWN = 4
_NOT_FOR_KUBERNETES = ("EXPOSE", "LABEL", "MAINTAINER", "HEALTHCHECK")
_ARCHIVES = (".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tar.xz")
_UV_IMAGE = re.compile(r"(^|/)astral(-sh)?/uv([:@]|$)")
"""Has only uv, or a Python image and uv. Containers have a stand-in for uv, so nothing is missing."""
_OTHER_RUNTIMES = re.compile(
    r"(^|/)(node|bun|deno|golang|rust|ruby|php|elixir|openjdk|eclipse-temurin|maven|gradle|dotnet"
    r"|nginx|httpd|caddy|traefik|postgres|mysql|mariadb|mongo|redis)([:@/]|$)"
)
"""Base images whose program is not Python, even if the folder also has Python files."""


def read(name: str, folder: Folder) -> Stage:
    """Interprets the folder's Dockerfile, or a default one, and returns its target stage or else its last.

    Raises ImageError.
    """
    root = Path(folder.path)
    file = Path(folder.dockerfile or _find_dockerfile(root))
    where = str(root)
    try:
        if not root.is_dir():
            raise ValueError(f"no such folder; `faultlab images add {name} FOLDER` names another")
        dockerfile_ignore = Path(f"{file}.dockerignore")
        context = BuildContext(
            root, dockerfile_ignore if dockerfile_ignore.exists() else root / ".dockerignore"
        )
        has_dockerfile = bool(folder.dockerfile) or file.exists()
        reader = _DockerfileInterpreter(context, folder.build_args)
        for instruction in dockerfile.parse_instructions(
            _read_dockerfile(file) if has_dockerfile else _make_default_dockerfile(name)
        ):
            if instruction.keyword == "FROM" and folder.target.lower() in reader.stages:
                break
            where = f"{file}, line {instruction.line}" if has_dockerfile else where
            reader.apply(instruction)
        where = str(file if has_dockerfile else root)
        stage = reader.finish(folder.target, has_dockerfile=has_dockerfile)
        if not _runs_python(stage, stage.base if has_dockerfile else name):
            raise NotPython(
                f"cannot build {name}: {where}: "
                "it is not Python code (if it is, give it a Dockerfile with `FROM python`). Run it on kind, "
                "or add an entry to the image table (`faultlab docs image-table`). For Node, that is `NAME: "
                "{images: [NAME], package: nodejs, command: [node, /app/app.js], mounts: {/app: FOLDER}}`",
                stage.base,
            )
        stage.installs = [_apply_user_indexes(install, folder) for install in stage.installs]
        return stage
    except (OSError, ValueError, RecursionError) as error:
        raise ImageError(f"cannot build {name}: {where}: {error}") from error


def _runs_python(stage: Stage, image: str) -> bool:
    """Returns whether the image's name, or the stage's command, packages or files, show a Python program."""
    if "python" in " ".join((image, *stage.entrypoint, *(stage.command if stage.sets_command else ()))):
        return True
    has_code = any(path.endswith(".py") and "/node_modules/" not in path for path in stage.files)
    return (has_code or bool(stage.installs)) and not _OTHER_RUNTIMES.search(stage.base)


def _apply_user_indexes(install: Install, folder: Folder) -> Install:
    """Returns the install with the indexes that the user has named added.

    Raises ValueError if the user named none and the install has unresolved index hints.
    """
    user_sources = [(indexes.MAIN, folder.index_url)] if folder.index_url else []
    user_sources += [(indexes.EXTRA, url) for url in folder.extra_index_urls]
    if install.index_hints and not user_sources:
        raise ValueError(
            f"cannot tell which package index to use: {'; '.join(install.index_hints[:_MAX_HINTS_SHOWN])}. "
            "The default index may have a stranger's package of the same name, so nothing was installed. "
            "Name the index with `faultlab images add --index-url URL` (https://pypi.org/simple if all "
            "packages are public), and any others with --extra-index-url"
        )
    if install.index_hints:  # The wheels that --no-index relies on may be what is missing.
        install = install._replace(
            arguments=tuple(word for word in install.arguments if word != indexes.NO_INDEX),
            sources=tuple(source for source in install.sources if source[0] != indexes.NO_INDEX),
        )
    user_sources += indexes.build_trusted_host_options(url for _, url in user_sources)
    arguments = list(install.arguments)
    for option in user_sources:
        arguments += option
    return install._replace(
        arguments=tuple(arguments), sources=(*install.sources, *user_sources), index_hints=()
    )


def _find_dockerfile(root: Path) -> Path:
    """Returns the path of the folder's Dockerfile. Like Docker, falls back on the lower-case name."""
    usual = root / "Dockerfile"
    lower_case = root / "dockerfile"
    return lower_case if os.path.isfile(lower_case) and not os.path.exists(usual) else usual


def _read_dockerfile(file: Path) -> str:
    """Returns a Dockerfile's text. Raises ValueError if missing, too large or escaped with backticks."""
    if not file.is_file() or file.stat().st_size > _MAX_DOCKERFILE_BYTES:
        raise ValueError(f"{file} is not a file of at most {_MAX_DOCKERFILE_BYTES >> 10} KiB")
    text = read_text(file)
    if re.match(r"(#.*\n)*#\s*escape\s*=\s*`", text):
        raise ValueError(f"{file} must have the backslash as its escape character")
    return text


def _make_default_dockerfile(name: str) -> str:
    """Returns the Dockerfile for a folder that has none: the folder is copied to /app in a Python image."""
    base = name if _is_python(name) else "python"
    return f"FROM {base}\nWORKDIR /app\nCOPY . .\n"


def _is_python(image: str) -> bool:
    """Returns whether the name is the `python` image or a mirror, such as
    public.ecr.aws/docker/library/python.
    """
    return posixpath.basename(normalize(image)).startswith("python:")


class _DockerfileInterpreter:
    """Applies a Dockerfile's instructions, one by one, to its stages.

    Methods raise ValueError and OSError.
    """

    def __init__(self, context: BuildContext, build_args: Mapping[str, str]) -> None:
        self._context = context
        self._build_args = build_args
        self._preamble = self._stage = Stage(env={})
        self._stage_count = 0
        self._declared: set[str] = set()
        self._renamed: dict[str, tuple[str, File]] = {}
        """The (source name, file) of each file that this stage copied to no known directory, by destination.
        """
        self.stages: dict[str, Stage] = {}
        """The stages so far, by name and by number."""

    def apply(self, instruction: Instruction) -> None:
        """Applies one Dockerfile instruction to the current stage.

        Raises ValueError for an unknown keyword.
        """
        self._check(instruction)
        stage = self._stage
        keyword = instruction.keyword
        text = instruction.text
        if keyword == "FROM":
            self._begin_stage(instruction)
        elif keyword == "ARG":
            self._declare_arg(text)
        elif keyword == "ENV":
            assigned = _parse_assignments(text, stage.variables)
            stage.env |= assigned
            stage.missing = missing_arguments.update_after_assignments(stage.missing, text, assigned)
        elif keyword == "WORKDIR":
            stage.working_dir = to_absolute(stage.working_dir, dockerfile.expand_word(text, stage.variables))
            put(stage.files, stage.working_dir, None)
        elif keyword in ("COPY", "ADD"):
            self._copy(instruction)
        elif keyword == "RUN":
            self._run(instruction)
        elif keyword == "CMD":
            stage.command = self._parse_command_line(instruction)
            stage.sets_command = True
        elif keyword == "ENTRYPOINT":
            stage.entrypoint = self._parse_command_line(instruction)
            stage.command = stage.command if stage.sets_command else ()
        elif keyword == "SHELL":
            stage.shell = tuple(instruction.parse_exec_form() or stage.shell)
        elif keyword == "USER":
            stage.user = dockerfile.expand_word(text, stage.variables).partition(":")[0]
        elif keyword == "STOPSIGNAL":
            stage.stop_signal = _parse_signal_name(dockerfile.expand_word(text, stage.variables))
        elif keyword == "VOLUME":
            self._add_volumes(instruction)
        elif keyword == "ONBUILD":
            self._skip_and_search("ONBUILD", instruction)
        elif keyword not in _NOT_FOR_KUBERNETES:
            raise ValueError(f"{keyword} is not an instruction")
        self._correct_copies()

    def finish(self, target: str, *, has_dockerfile: bool) -> Stage:
        """Returns the last stage, completed with notes on what was skipped.

        Raises ValueError if there is no FROM or `target` is unknown.
        """
        stage = self._stage
        if stage is self._preamble:
            raise ValueError("it has no FROM")
        if target and target.lower() not in self.stages:
            raise ValueError(f"it has no stage named {target}")
        self._add_missing_packages(has_dockerfile=has_dockerfile)
        if stage.not_understood:
            raise ValueError(f"the embedded world does not understand {stage.not_understood[0]}. {USE_KIND}")
        projects.drop_installs_of_tools(stage)
        stage.skipped += [SkippedStep("RUN pip uninstall", line) for line in stage.uninstalls.values()]
        ignored = [name for name in self._build_args if name not in self._declared]
        unused = [
            f"--build-arg {name}, for which there is no ARG"
            for name in ignored
            if index_hints.mentions_index(name, stage)
        ]
        stage.installs = [
            install._replace(index_hints=(*install.index_hints, *unused)) for install in stage.installs
        ]
        stage.skipped += [
            SkippedStep(f"the link {path}, which leads to no file of the folder")
            for path in self._context.skipped_links
        ]
        stage.skipped = list(dict.fromkeys(stage.skipped))
        return stage

    def _check(self, instruction: Instruction) -> None:
        """Raises ValueError if the instruction is malformed, lacks an argument or must follow a FROM."""
        keyword = instruction.keyword
        if not re.fullmatch(r"\w{1,40}", keyword):
            # The line is not quoted, since it may be the rest of a command with a password.
            raise ValueError("expected an instruction; the line before may lack its backslash")
        if self._stage is self._preamble and keyword not in ("ARG", "FROM"):
            raise ValueError(f"expected FROM, not {keyword}")
        if not instruction.text:
            raise ValueError(f"{keyword} needs an argument")

    def _skip(self, description: str, instruction: Instruction) -> None:
        """Records that the build leaves out the described part, with the instruction's line number."""
        self._stage.skipped.append(SkippedStep(description, instruction.line))

    def _skip_and_search(self, description: str, instruction: Instruction) -> None:
        """Skips an instruction that may bring pip settings along, and searches it for index hints."""
        self._skip(description, instruction)
        self._search_for_index_hints(description, instruction)

    def _search_for_index_hints(self, description: str, instruction: Instruction) -> None:
        """Adds an index hint to the stage if a skipped instruction mentions a package index."""
        if index_hints.mentions_index(
            f"{description} {instruction.text}\n{instruction.heredoc or ''}", self._stage
        ):
            self._stage.index_hints.append(f"{description}, which is left out (line {instruction.line})")

    def _add_missing_packages(self, *, has_dockerfile: bool) -> None:
        """Installs the folder's requirements file or its lock file, where RUN lines may not have."""
        stage = self._stage
        has_requirements = self._context.find_matching(REQUIREMENTS)
        shell = Shell(stage, 0, stage.working_dir, stage.variables, stage.missing)
        try:
            _add_sync_of_command(shell)
        except projects.NotUnderstood as cause:
            stage.not_understood.append(f"{cause} (the image's command)")
        # What was skipped may have installed the packages in another way, such as `pipenv sync`.
        may_lack_packages = stage.skipped and not any(install.files for install in stage.installs)
        if (may_lack_packages or not has_dockerfile) and has_requirements:
            self._install_requirements(has_dockerfile=has_dockerfile)
        elif stage.files.get(shell.resolve_path("uv.lock")) and not has_dockerfile:
            commands.apply_script(shell, "uv sync")
        elif stage.files.get(shell.resolve_path("poetry.lock")) and not has_dockerfile:
            commands.apply_script(shell, "poetry install")

    def _install_requirements(self, *, has_dockerfile: bool) -> None:
        """Adds the fallback install of the folder's requirements file to the stage.

        Without a Dockerfile, the install uses the folder's pip.conf if there is one.
        """
        stage = self._stage
        shell = Shell(stage, 0, "/", stage.variables, stage.missing)
        if not has_dockerfile and self._context.find_matching("pip.conf"):
            shell.variables["PIP_CONFIG_FILE"] = "/app/pip.conf"
        installs.add_fallback_install(shell, self._context.find_matching, REQUIREMENTS)

    def _begin_stage(self, instruction: Instruction) -> None:
        """Applies a FROM instruction: starts a stage from an earlier stage or from a Python image.

        Any other base image is recorded as skipped.
        """
        base, *alias = dockerfile.expand_words(instruction.text, self._preamble.args)
        if base.lower() in self.stages:
            self._stage = copy.deepcopy(self.stages[base.lower()])
            self._stage.sets_command = False
        elif _is_python(base):
            self._stage = Stage(python=get_tag(base) if parse(get_tag(base)) else "")
        else:
            version = re.search(r"python-?(3\.\d+)", base)
            self._stage = Stage(python=version[1] if version else "", base=base)
            if not _UV_IMAGE.search(base):
                self._skip(f"FROM {base}", instruction)
        for path in base_image.list_directories(self._stage.python):
            self._stage.add_directory(path)
        self._renamed = {}
        for name in (str(self._stage_count), *alias[1:]):
            self.stages[name.lower()] = self._stage
        self._stage_count += 1

    def _declare_arg(self, text: str) -> None:
        """Applies an ARG instruction. A build argument takes precedence over the declared default."""
        for declaration in dockerfile.expand_words(text, self._stage.variables):
            name, has_default, default = declaration.partition("=")
            value = self._build_args.get(name, default if has_default else self._preamble.args.get(name))
            if self._stage is not self._preamble:
                self._declared.add(name)
            if value is not None:
                self._stage.args[name] = value
            self._record_if_missing(name, text, has_default=bool(has_default))

    def _record_if_missing(self, name: str, text: str, *, has_default: bool) -> None:
        """Records whether the variable is empty for lack of a build argument. `text` is the ARG line.

        pip would silently use its default index in place of an empty one. With this record, the build can
        stop instead, and name the `--build-arg` to give.
        """
        stage = self._stage
        value = stage.variables.get(name, "")
        if value or name in self._build_args:
            # An argument that the user gave as empty says that the default is meant.
            stage.missing.pop(name, None)
        elif re.search(rf"""\b{re.escape(name)}=["']?\$""", text):
            # `ARG B=$A`: if A is missing, so is B, and A is the argument to ask for.
            stage.missing = missing_arguments.update_after_assignments(stage.missing, text, {name: value})
        elif has_default or name not in self._preamble.args or name in self._preamble.missing:
            # `ARG A` or `ARG A=""`. A bare `ARG A` inherits from an ARG before the first FROM, if that gave
            # A a value. Then A is missing only if it was missing there, and for lack of the same argument.
            stage.missing[name] = self._preamble.missing.get(name, name)

    def _parse_command_line(self, instruction: Instruction) -> tuple[str, ...]:
        """Returns the words of an instruction in exec form, or else the shell followed by the text."""
        words = instruction.parse_exec_form()
        return (*self._stage.shell, instruction.text) if words is None else tuple(words)

    def _parse_paths(self, instruction: Instruction) -> list[str]:
        """Returns the instruction's arguments, from exec form or plain words, with variables expanded."""
        words = instruction.parse_exec_form()
        variables = self._stage.variables
        if words is None:
            return dockerfile.expand_words(instruction.text, variables)
        return [dockerfile.expand_word(word, variables) for word in words]

    def _add_volumes(self, instruction: Instruction) -> None:
        """Applies a VOLUME instruction: adds each path except the root as a volume and as a directory."""
        stage = self._stage
        stage.volumes += [
            to_absolute("/", path) for path in self._parse_paths(instruction) if path.strip("/")
        ]
        for path in stage.volumes:
            stage.add_directory(path)

    def _run(self, instruction: Instruction) -> None:
        """Interprets a RUN instruction without executing it, and records the commands that were skipped."""
        stage = self._stage
        words = instruction.parse_exec_form()
        script = instruction.text if words is None else shlex.join(words)
        if instruction.heredoc is not None and re.fullmatch(r"<<\S+", script):
            script = instruction.heredoc
        shell = Shell(stage, instruction.line, stage.working_dir, stage.variables, stage.missing)
        if script != instruction.heredoc:
            shell.heredoc = instruction.heredoc or ""
        for option, value in instruction.options:
            if option == "mount":
                settings = dockerfile.expand_word(value, stage.variables).split(",")
                self._mount(shell, dict(setting.partition("=")[::2] for setting in settings))
        if skipped := commands.apply_script(shell, script):
            self._skip(f"RUN {', '.join(skipped)}", instruction)

    def _mount(self, shell: Shell, mount: Mapping[str, str]) -> None:
        """Applies one `--mount` option of a RUN instruction to its shell.

        A bind mount of the folder makes its files visible, and one of a stage inherits that stage's packages.
        Secrets are recorded as unknown; other mount types are ignored.
        """
        stage = self._stage
        kind = mount.get("type", "bind")
        named_target = mount.get("target") or mount.get("dst") or mount.get("destination")
        target = to_absolute(stage.working_dir, named_target or ".")
        source = mount.get("source") or mount.get("src") or "."
        origin = self.stages.get(mount.get("from", "").lower())
        if kind == "bind" and "from" not in mount:
            for tree in self._context.find_matching(source).values():
                shell.mounted |= {to_absolute("/", target + path): file for path, file in tree.items()}
        elif kind in ("bind", "secret"):
            if origin:
                stage.inherit_packages(origin)
            if kind == "secret":
                shell.secret_files.append(target if named_target else "/run/secrets")
                shell.unknown_variables.update(filter(None, [mount.get("env")]))
            is_requirements = kind == "secret" and "requirements" in target
            if is_requirements or index_hints.mentions_index(f"{target} {mount.get('env', '')}", stage):
                shell.add_index_hint(
                    f"a {kind} mount with settings for pip or uv, whose content is not known"
                )

    def _copy(self, instruction: Instruction) -> None:
        """Applies a COPY or ADD instruction to the stage's files, and records unsupported options and sources
        as skipped. Raises ValueError if a source or the destination is missing.
        """
        stage = self._stage
        keyword = instruction.keyword
        options = dict(instruction.options)
        paths = self._parse_paths(instruction)
        if len(paths) < 2:
            raise ValueError(f"{keyword} needs a source and a destination")
        *sources, destination = paths
        target = to_absolute(stage.working_dir, destination)
        origin = dockerfile.expand_word(options.get("from", ""), stage.variables).lower()
        if _UV_IMAGE.search(origin):
            return
        if instruction.heredoc is not None or (origin and origin not in self.stages):
            self._copy_heredoc_or_image(instruction, target, into_directory=destination.endswith("/"))
            return
        for option in sorted(options.keys() - {"from", "chown", "chmod", "link"}):
            self._skip(f"the option --{option} of {keyword}", instruction)
        into_directory = (
            posixpath.basename(destination) in ("", ".", "..")
            or stage.is_directory(target)
            or len(sources) > 1
        )
        executable = re.search(r"x|^\d?[1357]\d\d$", options.get("chmod", "")) is not None
        for source in sources:
            found = self._find_files_to_copy(instruction, source, origin, target)
            for top, tree in found.items():
                self._put_copied_tree(
                    posixpath.basename(top),
                    _make_executable(tree) if executable else tree,
                    target,
                    into_directory=into_directory or len(found) > 1,
                )

    def _copy_heredoc_or_image(self, instruction: Instruction, target: str, *, into_directory: bool) -> None:
        """Records a copy from a here-document or another image as skipped, and adds only its target
        directory. A here-document that writes a pip.conf of known text is applied instead.
        """
        heredoc = instruction.heredoc
        if heredoc is not None and target.endswith("/pip.conf") and "$" not in heredoc:
            self._stage.written_configs[target] = heredoc
            return
        self._stage.add_directory(target if into_directory else posixpath.dirname(target))
        self._skip_and_search(f"{instruction.keyword} to {target}", instruction)

    def _find_files_to_copy(
        self, instruction: Instruction, source: str, origin: str, target: str
    ) -> Mapping[str, Tree]:
        """Returns what `source` matches in the stage `origin`, or in the folder if `origin` is empty.

        An ADD of a URL or an archive is recorded as skipped and matches nothing.
        """
        description = f"{instruction.keyword} to {target}"
        if instruction.keyword == "ADD" and ("://" in source or source.endswith(_ARCHIVES)):
            self._skip_and_search(description, instruction)
            return {}
        if not origin:
            return self._find_in_context(source)
        found = self._find_in_stage(self.stages[origin], source, target)
        if not found and not self.stages[origin].has_written(to_absolute("/", source)):
            # It comes from that stage's base image, or from a command that was left out.
            self._search_for_index_hints(description, instruction)
        return found

    def _put_copied_tree(self, name: str, tree: Tree, target: str, *, into_directory: bool) -> None:
        """Puts a copied file, or the content of a copied directory, into the stage."""
        is_file = tree.get("") is not None
        base_path = to_absolute(target, name) if is_file and into_directory else target
        for path, file in tree.items():
            destination = to_absolute("/", base_path + path)
            put(self._stage.files, destination, file)
            self._stage.written_configs.pop(destination, None)
            if file and is_file and base_path == target:
                self._renamed[target] = (name, file)

    def _correct_copies(self) -> None:
        """Moves copied files into their destination, if that turns out to be a directory.

        A base image may have directories that are not known here. If the Dockerfile later uses the
        destination of a copied file as a directory, it was one, and the file belongs inside it.
        """
        stage = self._stage
        command = " ".join((*stage.entrypoint, *stage.command))
        for target, (name, file) in list(self._renamed.items()):
            if stage.is_directory(target) or f"{target}/{name}" in command:
                put(stage.files, f"{target}/{name}", file)
                del self._renamed[target]

    def _find_in_context(self, source: str) -> Mapping[str, Tree]:
        """Returns what a source matches in the folder. Raises ValueError if a literal path is missing."""
        found = self._context.find_matching(source)
        if not found and not re.search(r"[*?\[]", source):
            raise ValueError(f"{source} is not in the folder, or .dockerignore excludes it")
        return found

    def _find_in_stage(self, origin: Stage, source: str, target: str) -> Mapping[str, Tree]:
        """Returns the files of `origin` that `source` matches, and inherits that stage's packages.

        Anything else that a real build would copy is either those packages or the output of a skipped
        command.
        """
        stage = self._stage
        source = to_absolute("/", source)
        stage.inherit_packages(origin)
        for environment in get_subtree(dict.fromkeys(origin.environments), source):
            stage.environments.append(to_absolute("/", target + environment))
        for directory in get_subtree(dict.fromkeys(origin.directories), source):
            stage.add_directory(to_absolute("/", target + directory))
        for path in get_subtree(dict.fromkeys(origin.written_configs), source):
            destination = to_absolute("/", target + path)
            destination = (
                destination if destination.endswith(".conf") else to_absolute(destination, "pip.conf")
            )
            stage.written_configs[destination] = origin.written_configs[source.rstrip("/") + path]
        return find_matching(origin.files, source)


def _add_sync_of_command(shell: Shell) -> None:
    """Adds the install that a `uv run` in the image's command would begin with. Raises NotUnderstood."""
    words = re.findall(r"[^\s\"';&(]+", " ".join((*shell.stage.entrypoint, *shell.stage.command)))
    for index, word in enumerate(words):
        tool = posixpath.basename(word)
        if tool not in ("uv", "poetry") or "run" not in words[index:]:
            continue
        run = projects.parse_command([tool, *words[index + 1 :]], ("run",))
        if run and tool == "uv":
            projects.check_uv_variables(shell)
            syncs = not run.get_option("--no-sync") and not shell.variables.get("UV_NO_SYNC")
            if syncs and projects.find_upwards(shell, shell.directory, "pyproject.toml"):
                projects.add_install(shell, run)


def _make_executable(tree: Tree) -> Tree:
    """Returns a copy of the tree in which every file is marked as executable."""
    return {path: file._replace(executable=True) if file else None for path, file in tree.items()}


def _parse_assignments(text: str, variables: Mapping[str, str]) -> dict[str, str]:
    """Returns the variables that `A=1 B=2`, or the older `A some value`, assigns, with references expanded.

    Raises ValueError for other text.
    """
    name, *value = text.split(maxsplit=1)
    if "=" not in name and value:
        return {name: dockerfile.expand_word(value[0], variables)}
    pairs = [assignment.partition("=") for assignment in dockerfile.expand_words(text, variables)]
    if not all(name and equals for name, equals, _ in pairs):
        raise ValueError("write ENV NAME=VALUE")
    return {name: value for name, _, value in pairs}


def _parse_signal_name(text: str) -> str:
    """Returns "SIGINT" for "SIGINT", "int" or "2". Raises ValueError if the text is not a signal."""
    for name, number in signal.Signals.__members__.items():
        if text.upper() in (name, name.removeprefix("SIG"), str(number.value)):
            return name
    raise ValueError(f"{text} is not a signal such as SIGINT")
