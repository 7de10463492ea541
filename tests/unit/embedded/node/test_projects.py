"""pip installs projects that use uv, Poetry or setup.py, and containers get stand-ins for the tools."""

import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

from faultlab_embedded.images.build import no_progress
from faultlab_embedded.images.errors import ImageError, NotPython
from faultlab_embedded.images.folders import builder, files, packages, recipe
from faultlab_embedded.images.folders.registry import Folder
from faultlab_embedded.images.folders.stage import EXPORTED, Export, SkippedStep, Stage

from tests.support.sentences import assert_mentions

URL = "https://index.test/simple"
PYPI = "https://pypi.org/simple"
FROM = "FROM python:3.12\n"
APP = f"{FROM}WORKDIR /app\nCOPY . .\n"
SCRIPTS = Path(builder._SCRIPTS)
PROJECT = '[project]\nname = "shop"\nversion = "1"\n'
POETRY = """[tool.poetry]
name = "my-shop"
[tool.poetry.group.dev.dependencies]
[tool.poetry.group.docs]
optional = true
"""
PUBLIC_LOCK = '[[package]]\nsource = {registry = "https://pypi.org/simple"}\n'
PRIVATE_LOCK = f'[[package]]\nsource = {{registry = "{URL}"}}\n'
PRIVATE_POETRY_LOCK = f'[[package]]\nsource = {{type = "legacy", url = "{URL}"}}\n'
UV = {"pyproject.toml": PROJECT, "uv.lock": PUBLIC_LOCK}
LOCKED = UV | {"poetry.lock": ""}


def read(folder: Path, dockerfile: str | None, contents: dict[str, str], **options: Any) -> Stage:
    for name, text in (contents | ({"Dockerfile": dockerfile} if dockerfile else {})).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return recipe.read("shop:1", Folder(str(folder), **options))


def get_export(stage: Stage) -> tuple[str, ...]:
    (install,) = stage.installs
    assert install.export
    return install.export.command


@pytest.mark.parametrize(
    ("command", "expected"),
    [("pip install uv", "uv"), ("python setup.py install", "./."), ("python3 setup.py develop", "-e ./.")],
)
def test_pip_installs_a_project_that_uses_no_tool(tmp_path: Path, command: str, expected: str) -> None:
    stage = read(tmp_path, f"{APP}RUN {command}", {"pyproject.toml": ""})
    assert ([" ".join(install.arguments) for install in stage.installs], stage.skipped) == ([expected], [])


@pytest.mark.parametrize(
    ("lines", "contents", "cause"),
    [
        ("RUN poetry install --all-groups", LOCKED, "--all-groups"),
        ("RUN poetry -C backend install", LOCKED, "-C"),
        ("RUN poetry install", UV, "poetry lock"),
        ('RUN poetry install $(test "$A" = b && echo --no-dev)', LOCKED, "computed"),
        ("RUN uv sync --extra web-server", {"pyproject.toml": PROJECT}, "uv lock"),
        ("CMD uv run shop", {"pyproject.toml": PROJECT}, "uv lock"),
        ("RUN uv pip install -r pyproject.toml", UV, "uv pip"),
        ("RUN uv --directory backend sync", UV, "--directory"),
        ('CMD ["uv", "run", "--directory", "backend", "main.py"]', {}, "--directory"),
        ('CMD ["uv", "run", "--no-sync", "--env-file=.env", "main.py"]', UV, "--env-file"),
        ("ENV UV_ENV_FILE=.env\nCMD uv run --no-sync main.py", UV, "UV_ENV_FILE"),
        ("RUN UV_NO_GROUP=lint uv sync", UV, "UV_NO_GROUP"),
        ("RUN uv sync --config-file a.toml", UV, "--config-file"),
        ("RUN uv sync $(cat /options)", UV, "computed"),
        ("RUN UV_INDEX_URL=`cat /url` uv sync", UV, "computed"),
        ('RUN if [ "$A" = b ]; then uv sync; fi', UV, "conditional"),
        ("RUN uv sync", UV | {".python-version": "3.13\n"}, ".python-version"),
        (f"RUN uv sync --script a.py\n{FROM}COPY --from=0 /app /app", UV, "--script"),
    ],
)
def test_what_is_not_understood_is_refused_with_the_command_for_kind(
    tmp_path: Path, lines: str, contents: dict[str, str], cause: str
) -> None:
    with pytest.raises(ImageError) as raised:
        read(tmp_path, APP + lines, contents | {"requirements.txt": "stale"})
    assert_mentions(str(raised.value), cause, "make kind-up")


def test_a_folder_without_a_dockerfile_gets_the_python_that_uv_would(tmp_path: Path) -> None:
    assert read(tmp_path, None, UV | {".python-version": "3.13.1\n"}).python == "3.13"


def test_poetry_has_its_environment_in_the_project_however_it_is_asked_for(tmp_path: Path) -> None:
    contents = LOCKED | {"poetry.toml": "[virtualenvs]\nin-project = true"}
    assert read(tmp_path, f"{APP}RUN poetry install", contents).environments == ["/app/.venv"]


def test_a_project_that_the_tool_does_not_export_is_referred_to_kind(tmp_path: Path) -> None:
    export = Export((), ("sh", "-c", "echo This project requires Poetry 2.2; exit 1"))
    with pytest.raises(ImageError, match=r"requires Poetry 2\.2.*make kind-up"):
        packages._export(export, tmp_path, no_progress)


def test_a_lock_file_is_exported_offline_and_its_environment_reaches_the_last_stage(tmp_path: Path) -> None:
    dockerfile = f"""FROM ghcr.io/astral-sh/uv:python3.12-alpine AS builder
COPY --from=astral/uv:latest /uv /bin/
WORKDIR /app
RUN --mount=type=bind,source=uv.lock,target=uv.lock --mount=source=pyproject.toml,target=pyproject.toml \\
    uv sync --locked --no-install-project --group lint
{FROM}COPY --from=builder /app/.venv /venv
"""
    stage = read(tmp_path, dockerfile, UV | {"requirements.txt": "stale"})
    assert {"--frozen", "--offline", "--no-emit-project", "--group=lint"} <= set(get_export(stage))
    assert stage.installs[0].arguments == ("--no-deps", "-r", EXPORTED)
    assert (stage.environments, stage.skipped) == (["/venv"], [])


@pytest.mark.parametrize(
    "dockerfile",
    [
        None,
        f'{APP}CMD ["uv", "run", "shop"]',
        f"{APP}CMD sh -c 'uv run --no-dev shop --directory a'",
        f"{APP}RUN pip install -U pip uv && python -m uv -q sync 2>&1",
        f"{APP}ARG A='--frozen --no-dev'\nENV UV_LINK_MODE=copy\nRUN /bin/uv sync $A",
        f"{APP}RUN uv sync --python 3.9\n{APP}RUN uv sync",
        f"{APP}RUN uv export | pip install -r /dev/stdin",
        f"{APP}RUN uv export > /r.txt\n{FROM}COPY --from=0 /r.txt .\nRUN pip install -r r.txt",
    ],
)
def test_other_ways_to_install_a_lock_file(tmp_path: Path, dockerfile: str | None) -> None:
    stage = read(tmp_path, dockerfile, UV)
    assert get_export(stage)[:2] == ("uv", "export")
    assert stage.skipped == []


@pytest.mark.parametrize(
    ("command", "groups", "project"),
    [
        ("poetry config virtualenvs.create false && poetry install", "main,dev", ("-e", ".")),
        ("poetry install --no-root --with docs --without dev", "main,docs", ()),
        ("poetry install --only main,docs", "main,docs", ("-e", ".")),
        ("poetry install --no-dev", "main", ("-e", ".")),
        ("poetry export -f requirements.txt -o r.txt && pip install -r r.txt", "main", ()),
    ],
)
def test_poetry_installs_its_groups(tmp_path: Path, command: str, groups: str, project: tuple[str]) -> None:
    contents = {"pyproject.toml": POETRY, "poetry.lock": "", "src/my_shop/__init__.py": ""}
    stage = read(tmp_path, f"{APP}RUN {command}", contents)
    assert (get_export(stage)[-1], stage.skipped) == (f"--only={groups}", [])
    assert stage.installs[0].arguments == ("--no-deps", "-r", EXPORTED, *project)


@pytest.mark.parametrize("member", [{}, {"api/pyproject.toml": ""}])
def test_a_member_of_a_workspace_is_selected_only_if_it_is_there(
    tmp_path: Path, member: dict[str, str]
) -> None:
    stage = read(tmp_path, f"{APP}RUN uv sync --no-install-workspace --package api", UV | member)
    assert ("--package=api" in get_export(stage)) == bool(member)


def test_poetry_passes_over_a_project_without_its_code(tmp_path: Path) -> None:
    contents = LOCKED | {"pyproject.toml": POETRY, "app.py": ""}
    (install,) = read(tmp_path, f"{APP}RUN poetry install", contents).installs
    assert install.arguments == ("--no-deps", "-r", EXPORTED)


@pytest.mark.parametrize(
    ("lines", "contents"),
    [
        ("RUN uv sync", {"pyproject.toml": f'{PROJECT}[[tool.uv.index]]\nurl = "{URL}"'}),
        ("RUN uv sync", {"uv.toml": f'index-url = "{URL}"'}),
        ("COPY a /etc/uv/uv.toml\nRUN uv sync", {"a": f'[[index]]\nurl = "{URL}"'}),
        ("RUN uv sync", {"uv.lock": PUBLIC_LOCK + PRIVATE_LOCK}),
        (f"RUN uv sync --index {URL}", {}),
        (f"RUN uv export --index {URL} > r.txt", {}),
        (f"RUN UV_INDEX={URL} uv sync", {}),
        ("ARG UV_DEFAULT_INDEX\nRUN uv sync", {}),
        ("ARG A\nRUN uv sync ${A:+--index-url=$A}", {}),
        ("RUN --mount=type=secret,id=a . /run/secrets/a && uv sync", {}),
        (
            f"ENV PIP_INDEX_URL={URL} UV_INDEX_URL={PYPI}\nRUN uv sync",
            {"uv.lock": PUBLIC_LOCK + PRIVATE_LOCK},
        ),
        (f"ENV PIP_EXTRA_INDEX_URL={PYPI}\nRUN uv sync", {"uv.lock": PRIVATE_LOCK}),
        ("CMD uv run shop", {"uv.lock": PUBLIC_LOCK + PRIVATE_LOCK}),
        ("RUN poetry install", {"pyproject.toml": f'{POETRY}[[tool.poetry.source]]\nurl = "{URL}"'}),
        ("RUN poetry install", {"poetry.lock": f"[[package]]\n{PRIVATE_POETRY_LOCK}"}),
        (
            f"ENV PIP_EXTRA_INDEX_URL={URL}\nRUN poetry install",
            {"poetry.lock": f"[[package]]\n{PRIVATE_POETRY_LOCK}"},
        ),
        ("RUN python setup.py install", {"setup.cfg": f"[easy_install]\nindex_url = {URL}"}),
    ],
)
def test_an_index_that_only_the_tool_knows_is_never_replaced_by_the_public_one(
    tmp_path: Path, lines: str, contents: dict[str, str]
) -> None:
    contents = LOCKED | contents
    with pytest.raises(ImageError, match="cannot tell which package index"):
        read(tmp_path, APP + lines, contents)
    (install,) = read(tmp_path, APP + lines, contents, index_url="https://named.test").installs
    assert install.sources[-1] == ("--index-url", "https://named.test")


@pytest.mark.parametrize(
    ("lines", "contents"),
    [
        ("RUN uv sync", {"uv.lock": PRIVATE_LOCK * 2}),
        ("RUN poetry install", {"poetry.lock": PRIVATE_POETRY_LOCK * 2}),
        (f"ENV PIP_INDEX_URL={PYPI}\nRUN uv sync", {"uv.lock": PRIVATE_LOCK}),
        (f"ENV UV_DEFAULT_INDEX={URL}\nRUN uv sync", {}),
    ],
)
def test_a_projects_only_index_is_used(tmp_path: Path, lines: str, contents: dict[str, str]) -> None:
    (install,) = read(tmp_path, APP + lines, LOCKED | contents).installs
    assert install.sources == (("--index-url", URL),)


@pytest.mark.parametrize(
    "pyproject",
    [
        "[project",
        '[project]\ndependencies = ["--pre"]',
        "[tool.poetry]\ngroup = 1",
        "dependency-groups = [1]",
    ],
)
@pytest.mark.parametrize("command", ["uv sync", "poetry install"])
def test_a_malformed_project_causes_no_traceback(tmp_path: Path, command: str, pyproject: str) -> None:
    try:
        installs = read(tmp_path, f"{APP}RUN {command}", LOCKED | {"pyproject.toml": pyproject}).installs
    except ImageError as error:
        assert "pyproject.toml" in str(error)  # noqa: PT017
    else:
        assert all("--pre" not in install.arguments for install in installs)


@pytest.mark.parametrize(("option", "reinstalls"), [("", False), ("--no-editable", True)])
def test_an_edit_reinstalls_only_a_project_that_is_not_editable(
    tmp_path: Path, option: str, reinstalls: bool
) -> None:
    keys = []
    for code in ("first", "second"):
        (install,) = read(tmp_path, f"{APP}RUN uv sync {option}", UV | {"shop.py": code}).installs
        keys.append(builder._build_install_key(install))
    assert (keys[0] != keys[1]) == reinstalls


@pytest.mark.parametrize("own", [{}, {"results/prices.csv": ""}])
def test_the_results_of_a_search_do_not_change_the_image(tmp_path: Path, own: dict[str, str]) -> None:
    before = read(tmp_path, APP, own).files
    assert read(tmp_path, APP, {"results/find-shop-20270104-013000/find.json": ""}).files == before
    assert {f"/app/{name}" for name in own} <= before.keys()


def test_an_editable_project_runs_from_its_path_in_the_image(tmp_path: Path) -> None:
    (site := tmp_path / "lib/python3/site-packages").mkdir(parents=True)
    (site / "a.pth").write_text(f"{tmp_path}/sources/0-in-place/app/src\n{tmp_path}/sources/1/lib\n")
    packages._relocate(tmp_path, Path("/final"))
    assert (site / "a.pth").read_text() == "/app/src\n/final/sources/1/lib\n"


def test_skipped_steps_are_listed_with_their_lines(tmp_path: Path) -> None:
    assert read(tmp_path, f"{APP}RUN apk add curl\nRUN pdm install\nRUN make", {}).skipped == [
        SkippedStep("RUN apk add", 4),
        SkippedStep("RUN pdm install", 5),
        SkippedStep("RUN make", 6),
    ]


def test_a_refusal_of_another_runtime_has_its_base_image(tmp_path: Path) -> None:
    with pytest.raises(NotPython) as raised:
        read(tmp_path, "FROM postgres:16", {})
    assert raised.value.base == "postgres:16"


def test_the_files_of_an_image_are_too_old_to_count_as_writes(tmp_path: Path) -> None:
    files.write(read(tmp_path / "shop", APP, {"a.txt": "a"}).files, tmp_path / "image")
    assert (tmp_path / "image/app/a.txt").stat().st_mtime < time.time() - 86400


def run(script: str, folder: Path) -> subprocess.CompletedProcess[str]:
    path = f"{SCRIPTS}:{Path(sys.executable).parent}:/usr/bin:/bin"
    return subprocess.run(
        ["sh", "-c", script],
        cwd=folder,
        env={"PATH": path, "IMAGE_HAS_PROJECT": "1"},
        capture_output=True,
        text=True,
    )


@pytest.mark.parametrize(
    "script",
    [
        "uv run echo a -b",
        "uv sync --frozen && uv run --no-sync --group dev --extra=web -- echo a -b",
        "poetry -q install && poetry run python shop.py a -b",
        "uv run shop.py a -b",
        "uv run -m shop a -b",
        "UV_LINK_MODE=copy uv --no-cache run echo a -b",
    ],
)
def test_the_stand_ins_run_the_command(tmp_path: Path, script: str) -> None:
    (tmp_path / "shop.py").write_text("import sys; print(*sys.argv[1:])")
    assert run(script, tmp_path).stdout == "a -b\n"


@pytest.mark.parametrize(
    ("script", "cause"),
    [
        ("uv run --env-file .env echo", "--env-file"),
        ("UV_ENV_FILE=.env uv run echo", "UV_ENV_FILE"),
        ("uv --directory backend run echo", "--directory"),
        ("uv run --with=six echo", "--with"),
        ("uv run --group", "--group"),
        ("poetry -C backend run echo", "-C"),
        ("IMAGE_HAS_PROJECT= uv run echo", "only when the container starts"),
        ("IMAGE_HAS_PROJECT= poetry install", "only when the container starts"),
    ],
)
def test_the_stand_ins_refuse_what_they_do_not_understand(tmp_path: Path, script: str, cause: str) -> None:
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    ended = run(script, tmp_path)
    assert (ended.returncode, ended.stdout) == (2, "")
    assert_mentions(ended.stderr, cause, "make kind-up")


def test_nc_tells_whether_a_port_is_open(tmp_path: Path) -> None:
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        check = f"nc -zv -w 1 127.0.0.1 {server.getsockname()[1]}"
        assert run(check, tmp_path).returncode == 1
        server.listen()
        assert run(check, tmp_path).returncode == 0
