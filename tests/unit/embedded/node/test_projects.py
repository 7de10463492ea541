"""pip installs projects that use uv, Poetry or setup.py, and containers get stand-ins for the tools."""

import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

from faultlab_embedded.images.errors import ImageError, NotPython
from faultlab_embedded.images.folders import builder, files, packages, recipe
from faultlab_embedded.images.folders.registry import Folder
from faultlab_embedded.images.folders.stage import EXPORTED, SkippedStep, Stage

URL = "https://index.test/simple"
PYPI = "https://pypi.org/simple"
FROM = "FROM python:3.12\n"
APP = f"{FROM}WORKDIR /app\nCOPY . .\n"
SCRIPTS = Path(builder._SCRIPTS)
PROJECT = """[project]
name = "shop"
version = "1"
dependencies = ["a>=1"]
optional-dependencies = {web = ["b"], all = ["Shop[web]"]}
[dependency-groups]
dev = ["c", {include-group = "lint"}]
lint = ["d", {include-group = "dev"}]
"""
BUILT = f'{PROJECT}[build-system]\nrequires = ["hatchling"]\n'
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
    ("command", "pyproject", "expected"),
    [
        ("pip install -U pip uv && uv sync", PROJECT, "a>=1 c d"),
        ("uv sync --no-dev --extra web", PROJECT, "a>=1 b"),
        ("UV_NO_DEV=1 /bin/uv sync --extra=all", PROJECT, "a>=1 b"),
        ("python -m uv sync --no-dev", BUILT, "a>=1 -e ."),
        ("uv sync --no-dev --no-editable", BUILT, "a>=1 ."),
        ("uv sync --no-dev --no-install-project", BUILT, "a>=1"),
        ("uv pip install --system -r pyproject.toml", BUILT, "a>=1"),
        ("pip install uv", PROJECT, "uv"),
        ("python setup.py install", "", "./."),
        ("python3 setup.py develop", "", "-e ./."),
    ],
)
def test_without_a_lock_file_the_project_is_read(
    tmp_path: Path, command: str, pyproject: str, expected: str
) -> None:
    stage = read(tmp_path, f"{APP}RUN {command}", {"pyproject.toml": pyproject})
    assert ([" ".join(install.arguments) for install in stage.installs], stage.skipped) == ([expected], [])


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
        f'{APP}RUN if [ "$A" = b ]; then uv sync; fi',
        f"{APP}RUN uv export | pip install -r /dev/stdin",
        f"{APP}RUN uv export > /r.txt\n{FROM}COPY --from=0 /r.txt .\nRUN pip install -r r.txt",
    ],
)
def test_other_ways_to_install_a_lock_file(tmp_path: Path, dockerfile: str | None) -> None:
    stage = read(tmp_path, dockerfile, UV)
    assert get_export(stage)[:2] == ("uv", "export")
    assert {step.description for step in stage.skipped} <= {"RUN if"}


@pytest.mark.parametrize(
    ("command", "groups", "project"),
    [
        ("poetry config virtualenvs.create false && poetry install", "main,dev", ("-e", ".")),
        ("poetry install --no-root --with docs --without dev", "main,docs", ()),
        ("poetry install --only main,docs", "main,docs", ("-e", ".")),
        ('poetry install $(test "$A" = b && echo --no-dev)', "main,dev", ("-e", ".")),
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


def test_exported_requirements_stand_in_for_an_install_that_would_be_refused(tmp_path: Path) -> None:
    contents = {
        "pyproject.toml": f'{PROJECT}[tool.uv.sources]\na = {{path = "a"}}',
        "requirements.txt": "./a",
    }
    (install,) = read(tmp_path, f"{APP}RUN uv sync", contents).installs
    assert install.arguments == ("-r", "./requirements.txt")


def test_poetry_passes_over_a_project_without_its_code(tmp_path: Path) -> None:
    (install,) = read(tmp_path, f"{APP}RUN poetry install", {"pyproject.toml": POETRY, "app.py": ""}).installs
    assert install.arguments == ("-r", EXPORTED)


@pytest.mark.parametrize(
    ("lines", "contents"),
    [
        ("RUN uv sync", {"pyproject.toml": f'{PROJECT}[[tool.uv.index]]\nurl = "{URL}"'}),
        ("RUN uv sync", {"pyproject.toml": f'{PROJECT}[tool.uv.sources]\na = {{git = "b"}}'}),
        ("RUN uv sync", {"uv.toml": f'index-url = "{URL}"'}),
        ("COPY a /etc/uv/uv.toml\nRUN uv sync", {"a": f'[[index]]\nurl = "{URL}"'}),
        ("RUN uv sync", {"uv.lock": PUBLIC_LOCK + PRIVATE_LOCK}),
        (f"RUN uv sync --index {URL}", {}),
        (f"RUN uv export --index {URL} > r.txt", {}),
        (f"RUN UV_INDEX={URL} uv sync", {}),
        ("RUN UV_INDEX_URL=$(cat /url) uv sync", {}),
        ("ARG UV_DEFAULT_INDEX\nRUN uv sync", {}),
        ("ARG A\nRUN uv sync ${A:+--index-url=$A}", {}),
        ("RUN uv sync --config-file a.toml", {}),
        ("RUN uv sync $(cat /options)", {}),
        (f"RUN uv sync $(test a && echo --index-url={URL})", {}),
        (f"RUN if a; then export UV_INDEX_URL={URL}; uv sync; fi", {}),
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
    contents = {"pyproject.toml": PROJECT} | contents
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
    (install,) = read(tmp_path, APP + lines, {"pyproject.toml": PROJECT} | contents).installs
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
        installs = read(tmp_path, f"{APP}RUN {command}", {"pyproject.toml": pyproject}).installs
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


def test_skipped_steps_say_what_they_would_provide(tmp_path: Path) -> None:
    assert read(tmp_path, f"{APP}RUN apk add curl\nRUN pdm install\nRUN make", {}).skipped == [
        SkippedStep("RUN apk add", 4, "programs"),
        SkippedStep("RUN pdm install", 5, "python_packages"),
        SkippedStep("RUN make", 6, "files"),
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
        ["sh", "-c", script], cwd=folder, env={"PATH": path}, capture_output=True, text=True
    )


@pytest.mark.parametrize(
    "script",
    [
        "uv run echo a -b",
        "uv sync --frozen && uv run --no-sync --group dev --extra=web -- echo a -b",
        "poetry -q install && poetry run python shop.py a -b",
        "uv run shop.py a -b",
        "uv run --directory=. -m shop a -b",
        "uv run --env-file .env sh -c 'echo $A'",
    ],
)
def test_the_stand_ins_run_the_command(tmp_path: Path, script: str) -> None:
    (tmp_path / "shop.py").write_text("import sys; print(*sys.argv[1:])")
    (tmp_path / ".env").write_text("# a=b\nPATH=/none\nB=b; echo leaked\nexport A='a -b' # c")
    assert run(script, tmp_path).stdout == "a -b\n"


def test_nc_tells_whether_a_port_is_open(tmp_path: Path) -> None:
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        check = f"nc -zv -w 1 127.0.0.1 {server.getsockname()[1]}"
        assert run(check, tmp_path).returncode == 1
        server.listen()
        assert run(check, tmp_path).returncode == 0
