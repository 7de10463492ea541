"""A folder's packages come from the index that a real build would use, or the folder is refused."""

import http.server
import os
import re
import shutil
import sys
import threading
import zipfile
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from faultlab_embedded.images import requirements
from faultlab_embedded.images.build import no_progress
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.folders import builder, packages, recipe
from faultlab_embedded.images.folders.registry import Folder
from faultlab_embedded.images.folders.stage import EXPORTED, Install
from faultlab_embedded.images.resolver import Resolver

URL = "https://index.test/simple"
FROM = f"FROM python:{sys.version_info.major}.{sys.version_info.minor}\n"
APP = f"{FROM}WORKDIR /app\nCOPY . .\n"
PIP = "pip install -r requirements.txt"
UV = "uv pip install --system -r requirements.txt"
CONF = {"pip.conf": f"[global]\nindex-url = {URL}\n"}
POETRY = {"pyproject.toml": f'[[tool.poetry.source]]\nname = "ours"\nurl = "{URL}"\n'}
UV_INDEX = {"pyproject.toml": f'[[tool.uv.index]]\nurl = "{URL}"\n'}
POETRY_LOCK = f'[[package]]\n[package.source]\ntype = "{{}}"\nurl = "{URL}"\n'
PDM_LOCK = '[[package]]\nfiles = [{{url = "https://{}/files/a.whl"}}]\n'
NEXT_STAGE = f"\n{FROM}COPY --from=0 /opt/built /opt/built\nCOPY requirements.txt .\n"


def prepare(folder: Path, lines: str | None, contents: dict[str, str], **options: Any) -> Folder:
    """`lines` follow those of APP; None is a folder without a Dockerfile."""
    dockerfile = {} if lines is None else {"Dockerfile": APP + lines}
    tools = [tool for tool in ("uv", "poetry") if re.search(f"{tool} (sync|install|export)", lines or "")]
    project = {name: "" for tool in tools for name in ("pyproject.toml", f"{tool}.lock")}
    for name, text in {"requirements.txt": "our-lib\n", **project, **dockerfile, **contents}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return Folder(str(folder), **options)


def last_install(folder: Path, lines: str | None, contents: dict[str, str], **options: Any) -> Install:
    return recipe.read("shop:1", prepare(folder, lines, contents, **options)).installs[-1]


def main_index(install: Install) -> str | None:
    if "--no-index" in install.arguments:
        return None
    pairs = zip(install.arguments, install.arguments[1:], strict=False)
    return next((value for option, value in reversed(list(pairs)) if option in ("-i", "--index-url")), None)


USED = [
    (f"COPY pip.conf /etc/\nRUN {PIP}", CONF),
    (f"COPY pip.conf /etc/xdg/pip/\nRUN {PIP}", CONF),
    (f"COPY pip.conf /root/.pip/\nRUN {PIP}", CONF),
    (f"USER app\nCOPY pip.conf /home/app/.config/pip/\nRUN {PIP}", CONF),
    (f"RUN python -m venv /venv\nCOPY pip.conf /venv\nRUN {PIP}", CONF),
    (f"ENV PIP_CONFIG_FILE=pip.conf\nRUN {PIP}", CONF),
    (f"RUN --mount=source=pip.conf,target=/etc/pip.conf {PIP}", CONF),
    (f"COPY pip.conf /etc/\nRUN {PIP}", {"pip.conf": f"\ufeff[install]\r\nindex_url: {URL}\r\n"}),
    (
        f"COPY pip.conf /etc/\nENV PIP_INDEX_URL={URL}\nRUN {PIP}",
        {"pip.conf": "[global]\nindex-url=http://b"},
    ),
    (f"RUN PIP_INDEX_URL={URL} {PIP}", {}),
    (f"RUN env PIP_INDEX_URL={URL} {PIP}", {}),
    (f"RUN export PIP_INDEX_URL={URL} && {PIP}", {}),
    (f"RUN pip config set global.index-url {URL} && pip config set global.timeout 9\nRUN {PIP}", {}),
    (f"RUN python -m pip config --global set install.index-url {URL}\nUSER app\nRUN {PIP}", {}),
    (f"RUN echo '[global]' > /etc/pip.conf && echo 'index-url = {URL}' >> /etc/pip.conf\nRUN {PIP}", {}),
    (f'ARG I={URL}\nRUN printf "[global]\\nindex-url=$I\\n" > ~/.pip/pip.conf && {PIP}', {}),
    (f"RUN cat > /etc/pip.conf <<EOF\n{CONF['pip.conf']}EOF\nRUN {PIP}", {}),
    (f"COPY <<EOF /etc/pip.conf\n{CONF['pip.conf']}EOF\nRUN {PIP}", {}),
    (f"ENV UV_INDEX_URL={URL}\nRUN {UV}", {}),
    (f"ENV UV_DEFAULT_INDEX=ours={URL}\nRUN uv sync", {}),
    (f"RUN {UV} --default-index {URL}", {}),
    (f"ENV PIP_INDEX_URL={URL}\nRUN {PIP} --no-build-isolation", {}),
    (f"RUN export PIP_INDEX_URL={URL} && {PIP} --no-build-isolation", {}),
    (f"RUN pip config set global.index-url {URL}\nFROM 0\nRUN {PIP}", {}),
    (
        f"RUN pip config --global set global.index-url {URL}{NEXT_STAGE}"
        f"COPY --from=0 /etc/pip.conf /etc\nRUN {PIP}",
        {},
    ),
    (f"COPY pip.conf /etc/\nRUN {PIP} --no-build-isolation{NEXT_STAGE}", CONF),
    (
        f"RUN pip wheel -i {URL} -w /opt/built -r requirements.txt{NEXT_STAGE}"
        f"RUN {PIP} --no-index -f /opt/built",
        {},
    ),
    (None, CONF),
]


@pytest.mark.parametrize(("lines", "contents"), USED)
def test_the_index_is_used(tmp_path: Path, lines: str | None, contents: dict[str, str]) -> None:
    assert main_index(last_install(tmp_path, lines, contents)) == URL


REFUSED = [
    (f"RUN {PIP} --index-url {URL} --no-build-isolation", {}, r"RUN pip install.*line 4"),
    (f"RUN pip --no-cache-dir install -i {URL} -r requirements.txt", {}, "RUN pip"),
    (f"ARG MORE='--extra-index-url {URL}'\nRUN {PIP} $MORE", {}, "RUN pip install"),
    (f"RUN if true; then pip config set global.index-url {URL}; fi\nRUN {PIP}", {}, "left out"),
    (f"RUN export PIP_INDEX_URL=$(cat /url) && {PIP}", {}, "RUN export"),
    (f"RUN apt-get install python3-yaml || {PIP} -i {URL}", {}, "RUN apt-get install"),
    (f"RUN cp pip.conf /etc/ && {PIP}", CONF, "RUN cp"),
    (f"RUN aws codeartifact login --tool pip && {PIP}", {}, "RUN aws"),
    (f"RUN sed -i '1i --index-url {URL}' requirements.txt && {PIP}", {}, "RUN sed"),
    (f"RUN bash <<EOF\n{PIP} -i {URL}\nEOF", {}, "RUN bash"),
    ("RUN ./install.sh", {"install.sh": f"{PIP} \\\n -i {URL}"}, "RUN ./install.sh"),
    (
        "RUN make deps",
        {"Makefile": "deps:\n\tsh ci/a.sh", "ci/a.sh": f"export PIP_INDEX_URL={URL}"},
        "RUN make",
    ),
    ("RUN pip install --unheard-of -r a.txt", {"a.txt": "-r b.txt", "b.txt": f"-i {URL}"}, "/app/b.txt"),
    (f"RUN pip install -i {URL} Our_Lib==1\nRUN apt-get update", {}, "an earlier pip install"),
    ("ARG INDEX\nRUN pip install --extra-index-url $INDEX -r requirements.txt", {}, "--build-arg"),
    (f"RUN --mount=type=secret,id=a,target=/etc/pip.conf {PIP}", {}, "a secret mount"),
    (f"RUN --mount=type=secret,id=a,env=PIP_EXTRA_INDEX_URL {PIP}", {}, "a secret mount"),
    (f"RUN --mount=type=secret,id=a,env=A PIP_INDEX_URL=$A {PIP}", {}, "left out"),
    (f"RUN --mount=type=secret,id=a PIP_CONFIG_FILE=/run/secrets/a {PIP}", {}, "PIP_CONFIG_FILE names"),
    (f"RUN --mount=type=secret,id=a . /run/secrets/a && {PIP}", {}, "uses a secret"),
    (f"COPY --from=team/settings /a /etc/pip.conf\nRUN {PIP}", {}, "COPY to /etc/pip.conf"),
    (f"ADD https://files.test/pip.conf /etc/\nRUN {PIP}", {}, "ADD to /etc"),
    (f"COPY pip.conf /srv/app/.config/pip/\nUSER app\nRUN {PIP}", CONF, "meant for this user"),
    (f"COPY pip.conf /etc/\nRUN {PIP}", {"pip.conf": f"index-url = {URL}"}, "not a valid pip.conf"),
    (f"RUN pip install wheel && {PIP} --no-index --find-links /wheels", {}, "--find-links names a folder"),
    (f"RUN {PIP}", {"requirements.txt": "-f wheels\nour-lib"}, "in a requirements file"),
    (f"ENV UV_INDEX={URL}\nRUN {UV}", {}, "uv prefers its extra index"),
    (f"ENV UV_EXTRA_INDEX_URL={URL}\nRUN uv sync", {}, "uv prefers its extra index"),
    (f"ENV UV_CONFIG_FILE=/app/a.toml\nRUN {UV}", {}, "UV_CONFIG_FILE"),
    (f"RUN {UV}", UV_INDEX, "/app/pyproject.toml names an index"),
    (f"RUN {UV}", {"uv.toml": f'[pip]\nindex-url = "{URL}"'}, "uv.toml"),
    ("RUN uv pip install .", {"pyproject.toml": '[tool.uv.sources]\na = {git = "b"}'}, "tool.uv.sources"),
    ("RUN poetry install && pip install .", POETRY, "pyproject.toml"),
    (f"RUN poetry install{NEXT_STAGE}", POETRY, "pyproject.toml"),
    (f"RUN poetry source add ours {URL} && poetry install", {}, "RUN poetry source"),
    ("RUN pdm install", {"pyproject.toml": f'[[tool.pdm.source]]\nurl = "{URL}"'}, "pyproject.toml"),
    ("RUN pipenv sync", {"Pipfile": f'[[source]]\nurl = "{URL}"'}, "Pipfile"),
    (f"ENV PIPENV_PYPI_MIRROR={URL}\nRUN pipenv sync", {}, "PIPENV_PYPI_MIRROR"),
    (None, UV_INDEX, "pyproject.toml"),
    (f"FROM team/conf AS a\n{APP}COPY --from=a /etc/pip.conf /etc/\nRUN {PIP}", {}, "COPY to /etc"),
    (f"FROM team/conf AS a\nFROM a AS b\n{APP}COPY --from=b /p /root/.pip\nRUN {PIP}", {}, "COPY to /root"),
    ("RUN poetry install", {"poetry.lock": "[[package]]\n" + POETRY_LOCK.format("legacy")}, "poetry.lock"),
    ("RUN pdm sync", {"pdm.lock": PDM_LOCK.format("index.test")}, "pdm.lock"),
    ("RUN pipenv sync", {"Pipfile.lock": f'{{"_meta": {{"sources": [{{"url": "{URL}"}}]}}}}'}, "file.lock"),
    (f"RUN {PIP} && if a; then pip install -i {URL} b; fi", {}, "conditional pip install"),
    (f"RUN if a; then MORE='-i {URL}'; fi; {PIP} $MORE", {}, "computed value"),
    (f"RUN {PIP}\nRUN pip freeze | xargs pip uninstall -y; pip install -i {URL} our-lib", {}, "uninstall"),
]


@pytest.mark.slow
@pytest.mark.parametrize(("lines", "contents", "cause"), REFUSED)
def test_what_cannot_be_followed_is_refused_until_the_user_names_the_index(
    tmp_path: Path, lines: str | None, contents: dict[str, str], cause: str
) -> None:
    with pytest.raises(ImageError, match=rf"which package index.*{cause}.*--index-url URL"):
        last_install(tmp_path, lines, contents)
    named = "https://named.test/simple"
    assert main_index(last_install(tmp_path, lines, contents, index_url=named)) == named


def test_a_build_argument_without_its_arg_is_not_ignored(tmp_path: Path) -> None:
    with pytest.raises(ImageError, match=r"--build-arg PIP_INDEX_URL.*no ARG"):
        last_install(tmp_path, f"RUN {PIP}", {}, build_args={"PIP_INDEX_URL": URL})


@pytest.mark.parametrize(
    ("lines", "name"),
    [
        (f"ARG PIP_INDEX_URL\nRUN {PIP}", "PIP_INDEX_URL"),
        (f'ARG PIP_EXTRA_INDEX_URL=""\nRUN {PIP}', "PIP_EXTRA_INDEX_URL"),
        ("ARG UV_INDEX_URL\nRUN uv sync", "UV_INDEX_URL"),
        (f"ARG A\nENV B=1 PIP_INDEX_URL=$A\nRUN {PIP}", "A"),
        (f'ARG A\nARG B=$A\nENV PIP_INDEX_URL "${{B}}"\nFROM 0\nRUN {PIP}', "A"),
        (f"ARG A\nRUN export PIP_INDEX_URL=$A && {PIP}", "A"),
        (f"ARG A\nRUN PIP_INDEX_URL=$A {PIP}", "A"),
        (f"ARG A\nRUN {PIP} ${{A:+--index-url=$A}}", "A"),
        (f'ARG A\nRUN {PIP} --extra-index-url "$A"', "A"),
        (f'ARG A\nRUN echo "$A" > /etc/pip.conf\nRUN {PIP}', "A"),
        (f'ARG A\nRUN printf "[global]\\nindex-url=$A\\n" > /etc/pip.conf\nRUN {PIP}', "A"),
    ],
)
def test_a_forgotten_build_argument_does_not_mean_the_default_index(
    tmp_path: Path, lines: str, name: str
) -> None:
    with pytest.raises(ImageError, match=rf"--build-arg {name}=.*--index-url URL"):
        last_install(tmp_path, lines, {})
    assert last_install(tmp_path, lines, {}, build_args={name: ""}).sources == ()
    assert main_index(last_install(tmp_path, lines, {}, index_url=URL)) == URL


@pytest.mark.parametrize(
    "conditional",
    [
        'if [ $DEV = "true" ]; then pip install dev; fi',
        "if a; then if b; then echo fi; fi; pip install dev; else echo 'x; fi'; fi > /log",
        "for a in b; do case $a in b) pip install c;; esac; pip install dev; done",
        "a || if b; then c; pip install dev; fi",
    ],
)
def test_only_the_conditional_part_of_a_run_is_left_out(tmp_path: Path, conditional: str) -> None:
    lines = f"RUN {PIP} && {conditional} && pip install last"
    stage = recipe.read("shop:1", prepare(tmp_path, lines, {}))
    assert [install.arguments for install in stage.installs] == [("-r", "./requirements.txt"), ("last",)]
    (skipped,) = stage.skipped
    assert "conditional pip install" in skipped.description


@pytest.mark.parametrize("command", ["exit 0", "cd other"])
def test_what_follows_a_conditional_exit_or_cd_is_conditional(tmp_path: Path, command: str) -> None:
    lines = f"RUN {PIP}; if a; then {command}; fi; pip install ."
    assert last_install(tmp_path, lines, {}).arguments == ("-r", "./requirements.txt")


@pytest.mark.parametrize("flag", ["-U", "--force-reinstall", "--ignore-installed"])
def test_an_install_from_another_index_may_replace_a_package(tmp_path: Path, flag: str) -> None:
    assert flag in last_install(tmp_path, f"RUN {PIP} && pip install {flag} -i {URL} our-lib", {}).arguments


ORDINARY = [
    (f"RUN apt-get install -f -y python3-pip && rm -rf /root/.pip /etc/pip.conf\nRUN {PIP}", {}),
    (f'ARG MORE\nENV PIP_NO_CACHE_DIR=$MORE PIP_INDEX_URL=""\nRUN {PIP} $MORE', {}),
    ("RUN poetry install", {"poetry.lock": POETRY_LOCK.format("git")}),
    ("RUN pdm sync", {"pdm.lock": PDM_LOCK.format("files.pythonhosted.org")}),
    (f"RUN pip config set global.timeout 60 && pip config list && {PIP}", {}),
    (f"RUN printf '[global]\\nbreak-system-packages = true\\n' > /etc/pip.conf\nUSER app\nRUN {PIP}", {}),
    (f"RUN {PIP}", CONF | POETRY),
    (f"RUN {PIP} -i https://pypi.org/simple --no-build-isolation", {}),
    (f"RUN {PIP} || rm -f a; pip freeze | grep -i flask", {}),
    (f"RUN --mount=type=secret,id=netrc,target=/root/.netrc --mount=type=ssh {PIP}", {}),
    (f"RUN --mount=type=secret,id=t git config --global a.b $(cat /run/secrets/t) && {PIP}", {}),
    (f"RUN curl -fsSL https://sh.rustup.test | sh && . $HOME/.cargo/env && {PIP}", {}),
    (f"RUN {PIP}\nRUN cp pip.conf /etc/", CONF),
    (f"RUN cp pip.conf /etc/ && {PIP}\n{APP}RUN {PIP}", CONF),
    ("RUN poetry export -f requirements.txt | pip install -r /dev/stdin", {}),
    ("RUN pipenv install --deploy", {"Pipfile": '[[source]]\nurl = "https://pypi.org/simple"'}),
    ("RUN uv sync --frozen", {"uv.lock": '[[package]]\nsource = {registry = "https://pypi.org/simple"}'}),
    (f"ENV UV_LINK_MODE=copy\nRUN {UV}", {"vendored/pyproject.toml": UV_INDEX["pyproject.toml"]}),
    ("RUN ./install.sh", {"install.sh": f"# pip install --index-url {URL}\n{PIP}"}),
    (f"RUN pip download -d /opt/built -r requirements.txt{NEXT_STAGE}RUN {PIP} --no-index -f /opt/built", {}),
    (f"RUN pip wheel -r exported.txt{NEXT_STAGE}RUN pip install --no-index --find-links=/w /w/*", {}),
]


@pytest.mark.parametrize(("lines", "contents"), ORDINARY)
def test_an_ordinary_dockerfile_uses_the_default_index(
    tmp_path: Path, lines: str, contents: dict[str, str]
) -> None:
    install = last_install(tmp_path, lines, contents)
    assert install.arguments == (
        ("--no-deps", "-r", EXPORTED) if install.export else ("-r", "./requirements.txt")
    )


@pytest.mark.parametrize("lines", ["RUN pdm install", f"RUN {PIP} --no-build-isolation"])
def test_requirements_that_name_the_index_may_stand_in(tmp_path: Path, lines: str) -> None:
    exported = {"requirements.txt": f"--extra-index-url {URL}/\nour-lib==1"}
    assert last_install(tmp_path, lines, POETRY | exported).sources == (("--extra-index-url", f"{URL}/"),)


def test_a_folder_of_wheels_stays_the_only_source(tmp_path: Path) -> None:
    lines = f"RUN pip wheel other\nENV PIP_NO_INDEX=true PIP_FIND_LINKS=file:///app/wheels\nRUN {PIP}"
    install = last_install(tmp_path, lines, {"wheels/a.whl": ""})
    assert install.arguments[:3] == ("--no-index", "--find-links", "./wheels")
    assert "/app/wheels/a.whl" in install.files


class Indexes(http.server.SimpleHTTPRequestHandler):
    """Serves /private and /default."""

    def log_message(self, *_arguments: Any) -> None:
        pass


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The user's own settings all lead to a stranger's our-lib, whose version is higher."""
    for index, version in (("private", 1), ("default", 2)):
        (folder := tmp_path / index / "our-lib").mkdir(parents=True)
        info = f"our_lib-{version}.dist-info"
        with zipfile.ZipFile(folder / f"our_lib-{version}-py3-none-any.whl", "w") as wheel:
            wheel.writestr("origin.txt", index)
            wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: our-lib\nVersion: {version}\n")
            wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr(f"{info}/RECORD", "")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), partial(Indexes, directory=tmp_path)) as served:
        threading.Thread(target=served.serve_forever, args=(0.02,), daemon=True).start()
        address = f"http://127.0.0.1:{served.server_port}"
        (tmp_path / "own.conf").write_text(f"[install]\nextra-index-url = {address}/default\nno-index = yes")
        for name in [name for name in os.environ if name.startswith("PIP_")]:
            monkeypatch.delenv(name)
        monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "own.conf"))
        monkeypatch.setenv("PIP_INDEX_URL", f"{address}/default")
        monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path / "default" / "our-lib"))
        monkeypatch.setenv("PIP_NO_CACHE_DIR", "1")
        monkeypatch.setenv("PIP_DISABLE_PIP_VERSION_CHECK", "1")
        monkeypatch.setenv("FAULTLAB_IMAGE_CACHE", str(tmp_path / "cache"))
        monkeypatch.setenv("FAULTLAB_IMAGE_TABLE", str(tmp_path / "images.yaml"))
        yield address
        served.shutdown()


@pytest.fixture(scope="module")
def environment_with_pip(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Where `copied_pip` keeps the first virtual environment."""
    return tmp_path_factory.mktemp("pip") / "environment"


@pytest.fixture
def copied_pip(environment_with_pip: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only the first build makes its virtual environment, which takes seconds. Later ones get a copy."""
    really_run = packages._run

    def run(command: Sequence[str], *arguments: Any) -> str:
        if list(command[2:-1]) != ["-m", "venv"]:
            return really_run(command, *arguments)
        if environment_with_pip.exists():
            shutil.copytree(environment_with_pip, command[-1], symlinks=True, dirs_exist_ok=True)
        else:
            assert really_run(command, *arguments) == ""
            shutil.copytree(command[-1], environment_with_pip, symlinks=True)
        return ""

    monkeypatch.setattr(packages, "_run", run)


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.usefixtures("copied_pip")
def test_the_users_own_settings_do_not_win_over_the_dockerfiles(tmp_path: Path, server: str) -> None:
    listed = {"requirements.txt": f"-i ${{INDEX}}\n--extra-index-url {server}/empty\nour-lib"}
    options = {"build_args": {"INDEX": f"{server}/private"}, "extra_index_urls": (f"{server}/empty",)}
    folder = prepare(tmp_path / "app", f"ARG INDEX\nRUN {PIP}", listed, **options)
    built = builder.build(Resolver().settings, "shop:1", folder)
    assert {file.read_text() for file in built.packages.rglob("origin.txt")} == {"private"}
    other = Folder(folder.path, build_args={"INDEX": f"{server}/default"})
    assert builder.find_built(Resolver().settings, "shop:1", other) is None


@pytest.mark.slow
@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(
    ("lines", "contents", "own"),
    [
        (f"RUN {PIP} --extra-index-url {URL.replace('://', '://ci:Sesame@')}", {}, ""),
        (f"ENV PIP_FIND_LINKS={URL}\nRUN {PIP}", {}, ""),
        (f"ENV A={URL}\nRUN {PIP}", {"requirements.txt": "--extra-index-url ${A}\nour-lib"}, ""),
        (f"RUN {PIP} -i https://other.test --extra-index-url {URL}", {}, ""),
        (f"RUN {PIP}", {}, f"[global]\nextra-index-url = {URL}"),
    ],
)
def test_an_extra_index_is_refused_until_the_command_line_names_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lines: str, contents: dict[str, str], own: str
) -> None:
    (tmp_path / "own.conf").write_text(own)
    monkeypatch.setattr(packages, "install", lambda *arguments: arguments[-2].mkdir())
    with pytest.raises(ImageError, match=rf"extra index {URL}\. .*--extra-index-url"):
        builder.build(Resolver().settings, "shop:1", prepare(tmp_path / "app", lines, contents))
    assert not Resolver().cache.list_folder_entries()
    for named in ({"index_url": URL}, {"extra_index_urls": (f"{URL}/",)}):
        folder = prepare(tmp_path / "app", lines, contents, **named)
        assert builder.build(Resolver().settings, "shop:1", folder).packages.exists()


@pytest.mark.usefixtures("server")
def test_a_loads_requirements_do_not_come_from_the_machines_extra_index(tmp_path: Path) -> None:
    (tmp_path / "own.conf").write_text(f"[global]\nextra-index-url = {URL}")
    request = requirements.PackageRequest(["mkdir"], ["our-lib"], {})
    with pytest.raises(ImageError, match=f"extra index {URL}.*indexUrl"):
        requirements.install(Resolver().cache, request, no_progress)
    named = request._replace(variables={"PIP_INDEX_URL": URL})
    assert requirements.install(Resolver().cache, named, no_progress).exists()


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.usefixtures("copied_pip")
def test_an_uninstalled_package_comes_from_the_later_index(tmp_path: Path, server: str) -> None:
    lines = f"RUN {PIP} -i {server}/default\nRUN pip uninstall -y our-lib && {PIP} -i {server}/private"
    built = builder.build(Resolver().settings, "shop:1", prepare(tmp_path / "app", lines, {}))
    assert {file.read_text() for file in built.packages.rglob("origin.txt")} == {"private"}
    assert built.stage.skipped == []


@pytest.mark.slow
@pytest.mark.parametrize("password", ["Sesame#Open/9", "Sesame/Open", "Sesame?Open", "1234#Sesame"])
def test_a_login_that_breaks_its_url_is_refused_unseen(tmp_path: Path, server: str, password: str) -> None:
    address = server.replace("://", f"://ci:{password}@")
    folder = prepare(tmp_path / "app", f"ENV UV_INDEX_URL={address}\nRUN {UV}", {})
    steps: list[str] = []
    with pytest.raises(ImageError, match="%23") as raised:
        builder.build(Resolver().settings, "shop:1", folder, lambda step, *_: steps.append(step))
    assert "Sesame" not in f"{raised.value} {steps}"


@pytest.mark.usefixtures("server")
def test_an_error_of_pip_repeats_no_login(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_arguments: Any) -> None:
        raise ImageError(
            "no port 'Sesame1' in https://Sesame2:****@a.test/b?key=Sesame3, Sesame4! or /Sesame5/simple; "
            "Sesame6 at git+https://a.test/repo@v1"
        )

    monkeypatch.setattr(packages, "install", fail)
    monkeypatch.setenv("PIP_INDEX_URL", "https://me:Sesame6@a.test")
    listed = "a @ https://ci:Sesame1#x@a.test/a.whl\nb @ git+https://ci:Sesame4%21@a.test/repo@v1"
    folder = prepare(
        tmp_path / "app", f"RUN {PIP}", {"requirements.txt": listed}, build_args={"TOKEN": "Sesame5"}
    )
    with pytest.raises(ImageError, match=r"no port .*a\.test/b.* git\+https://a\.test/repo@v1") as raised:
        builder.build(Resolver().settings, "shop:1", folder)
    assert "Sesame" not in str(raised.value)
