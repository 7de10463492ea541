"""What a folder's Dockerfile adds up to. Nothing is installed here."""

from pathlib import Path
from typing import Any

import pytest

from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.folders import files, recipe
from faultlab_embedded.images.folders.registry import Folder
from faultlab_embedded.images.folders.stage import Stage

from tests.support import ROOT

FROM = "FROM python:3.12-slim\n"
APP = f"{FROM}WORKDIR /app\nCOPY . .\n"
LISTED = ("-r", "./requirements.txt")


@pytest.fixture(autouse=True)
def project(tmp_path: Path) -> None:
    write(tmp_path, {"requirements.txt": "fastapi\n", "shop/main.py": "", "start.sh": ""})


def write(folder: Path, contents: dict[str, str]) -> None:
    for name, text in contents.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def read(folder: Path, dockerfile: str, **options: Any) -> Stage:
    (folder / "Dockerfile").write_text(dockerfile)
    return recipe.read("shop:1", Folder(str(folder), **options))


def copied(stage: Stage) -> set[str]:
    return {path for path, file in stage.files.items() if file and not path.endswith("Dockerfile")}


def test_the_example_needs_nothing_that_is_left_out_and_its_page_shows_its_scenario() -> None:
    example = ROOT / "examples" / "bookshop"
    stage = recipe.read("bookshop:1.0", Folder(str(example / "service")))
    assert (stage.skipped, stage.python, stage.command[0]) == ([], "3.15-slim", "uvicorn")
    assert "/app/bookshop/books.json" in copied(stage)
    assert (example / "scenario.yaml").read_text() in (ROOT / "docs" / "your-own-service.md").read_text()


def test_a_folder_without_a_dockerfile_is_the_working_directory(tmp_path: Path) -> None:
    stage = recipe.read("python:3.12-slim", Folder(str(tmp_path)))
    assert (stage.python, stage.working_dir, stage.installs[0].arguments) == ("3.12-slim", "/app", LISTED)
    assert "/app/shop/main.py" in copied(stage)


def test_a_dockerfile_may_have_a_small_d_as_in_docker(tmp_path: Path) -> None:
    write(tmp_path, {"dockerfile": f'{APP}CMD ["uvicorn"]'})
    assert recipe.read("shop:1", Folder(str(tmp_path))).command == ("uvicorn",)


def test_packages_come_from_the_index_that_the_dockerfiles_variables_name(tmp_path: Path) -> None:
    variables = "ARG PIP_INDEX_URL\nARG PIP_TRUSTED_HOST\nENV PIP_EXTRA_INDEX_URL='http://b http://c'\n"
    dockerfile = f"{APP}{variables}RUN pip install -r requirements.txt"
    (install,) = read(tmp_path, dockerfile, build_args={"PIP_INDEX_URL": "http://a"}).installs
    extra = ("--extra-index-url", "http://b", "--extra-index-url", "http://c")
    assert install.arguments == ("--index-url", "http://a", *extra, *LISTED)


def test_variables_quotes_and_continued_lines(tmp_path: Path) -> None:
    dockerfile = """# syntax=docker/dockerfile:1
ARG VERSION=3.10
from --platform=linux/amd64 python:${VERSION}-slim
ARG VERSION
ARG HOME_DIR=/srv
ENV A="two words" \\
    # a comment
    B=${MISSING:-x}${VERSION:+y} C='$A' D=a\\ b E=""
ENV OLD style $B
WORKDIR $HOME_DIR
WORKDIR code
STOPSIGNAL 2
"""
    stage = read(tmp_path, dockerfile.replace("\n", "\r\n"), build_args={"VERSION": "3.13"})
    del stage.env["PATH"]
    assert stage.env == {"A": "two words", "B": "xy", "C": "$A", "D": "a b", "E": "", "OLD": "style xy"}
    assert (stage.python, stage.working_dir, stage.stop_signal) == ("3.13-slim", "/srv/code", "SIGINT")


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        ("CMD gunicorn -b :$PORT", ("/bin/sh", "-c", "gunicorn -b :$PORT")),
        ('CMD ["a"]\nENTRYPOINT ["start"]', ("start", "a")),
        ('ENTRYPOINT ["start"]', ("start",)),
        ('CMD ["a"]\nFROM 0\nENTRYPOINT ["start"]', ("start",)),
    ],
)
def test_the_command_line(tmp_path: Path, lines: str, expected: tuple[str, ...]) -> None:
    stage = read(tmp_path, FROM + lines)
    assert (*stage.entrypoint, *stage.command) == expected


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("COPY shop .", {"/app/main.py"}),
        ("COPY ./shop /code/shop", {"/code/shop/main.py"}),
        ("COPY start.sh /app", {"/app/start.sh"}),
        ("COPY start.sh /run.sh", {"/run.sh"}),
        (
            'COPY --chown=a:a ["*.txt", "absent*", "start.sh", "bin/"]',
            {"/app/bin/requirements.txt", "/app/bin/start.sh"},
        ),
        ("ADD ../start.sh ../../../x", {"/x"}),
    ],
)
def test_where_files_are_copied_to(tmp_path: Path, line: str, expected: set[str]) -> None:
    assert copied(read(tmp_path, f"{FROM}WORKDIR /app\n{line}")) == expected


@pytest.mark.parametrize(
    ("before", "destination"),
    [
        *(
            ("", path)
            for path in ("/opt", "/srv", "/tmp", "/root", "/usr/src", "/usr/local/bin", "/etc/ssl/certs")
        ),
        ("", "/usr/local/lib/python3.12/site-packages"),
        ("", "/new/."),
        ("WORKDIR /a/b\nWORKDIR /", "/a"),
        ("RUN mkdir -p -m 755 /a/{b,c}", "/a/c"),
        ("RUN mkdir /data || true", "/data"),
        ("RUN install -d -o app /data", "/data"),
        ("RUN useradd -ms /bin/bash app", "/home/app"),
        ("RUN useradd --create-home --home-dir /var/app app", "/var/app"),
        ("RUN adduser -D app", "/home/app"),
        ("RUN python -m venv /venv", "/venv/bin"),
        ("VOLUME /data", "/data"),
        ("COPY shop /code/shop", "/code"),
        (f"RUN python -m venv /venv\n{FROM}COPY --from=0 /venv /opt/venv", "/opt/venv/bin"),
    ],
)
def test_a_file_is_copied_into_a_directory_that_exists(tmp_path: Path, before: str, destination: str) -> None:
    stage = read(tmp_path, f"{FROM}{before}\nCOPY start.sh {destination}")
    assert f"{destination.removesuffix('/.')}/start.sh" in copied(stage)


@pytest.mark.parametrize("after", ["WORKDIR /code", "COPY shop /code/shop", 'CMD ["sh", "/code/start.sh"]'])
def test_later_lines_show_that_an_unknown_base_image_has_a_directory(tmp_path: Path, after: str) -> None:
    assert "/code/start.sh" in copied(read(tmp_path, f"FROM team/base\nCOPY start.sh /code\n{after}"))


@pytest.mark.parametrize(
    ("before", "destination"),
    [("", "/opt/run"), ("RUN useradd app", "/home/app"), ("RUN adduser -D -H app", "/home/app")],
)
def test_a_file_is_renamed_where_no_directory_exists(tmp_path: Path, before: str, destination: str) -> None:
    assert copied(read(tmp_path, f"{FROM}{before}\nCOPY start.sh {destination}")) == {destination}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_byte_order_marks_are_honoured(tmp_path: Path, encoding: str) -> None:
    texts = {
        "Dockerfile": f"{APP}RUN pip install -r requirements.txt\n",
        ".dockerignore": "start.sh\n",
        "requirements.txt": "-r base.txt\n",
        "base.txt": "-r \\\n  'more of them.txt'  # Grüße\n",
        "more of them.txt": "flask\n",
    }
    for name, text in texts.items():
        (tmp_path / name).write_text(f"\ufeff{text}", encoding, newline="\r\n")
    stage = recipe.read("shop:1", Folder(str(tmp_path)))
    assert set(stage.installs[0].files) == {f"/app/{name}" for name in texts if name.endswith(".txt")}
    assert "/app/start.sh" not in copied(stage)


@pytest.mark.parametrize("name", ["requirements.txt", ".dockerignore", "Dockerfile"])
def test_a_file_in_another_encoding_is_refused(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_text("größe\n", "latin-1")
    with pytest.raises(ImageError, match=rf"{name}.*encoding"):
        recipe.read("shop:1", Folder(str(tmp_path)))


def test_the_requirements_that_stand_in_bring_the_files_that_they_name(tmp_path: Path) -> None:
    write(tmp_path, {"requirements.txt": "-r base.txt\n-e .\n", "base.txt": ""})
    (install,) = read(tmp_path, f"{FROM}RUN pdm sync").installs
    assert {"/base.txt", "/shop/main.py"} <= {f"/{path}" for path, _, _ in files.fingerprint(install.files)}


def test_what_is_not_copied(tmp_path: Path) -> None:
    ignored = "# notes\n.*ignore\n**/*.log\ndata/\n!data/keep.csv\n*.sh\n"
    names = ("data/big.csv", "data/keep.csv", "shop/a.log", "shop/a.sh", ".git/HEAD", "env/pyvenv.cfg")
    write(tmp_path, {".dockerignore": ignored} | dict.fromkeys(names, ""))
    (tmp_path / "out").symlink_to(tmp_path.parent)
    (tmp_path / "shop" / "circle").symlink_to(tmp_path)
    (tmp_path / "link.py").symlink_to("shop/main.py")
    stage = read(tmp_path, APP)
    kept = ("requirements.txt", "shop/main.py", "shop/a.sh", "data/keep.csv", "link.py")
    assert copied(stage) == {f"/app/{name}" for name in kept}
    assert [str(step).split()[2] for step in stage.skipped] == ["out,", "shop/circle,"]


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (
            "RUN pip install -U pip && \\\n pip3 install --no-cache-dir --user -r /app/requirements.txt",
            [LISTED],
        ),
        ("RUN cd shop; python -m pip install -qr ../requirements.txt", [("-r", "./../requirements.txt")]),
        ("RUN uv pip install --system --requirement=requirements.txt", [("--requirement", LISTED[1])]),
        ("RUN <<EOF\nset -e\n# it's a comment\npip install 'a[b]>=1'\nEOF\nUSER 1", [("a[b]>=1",)]),
        ('RUN ["/opt/venv/bin/pip", "install", "--prefix", "/x", ".[web]"]', [("./.[web]",)]),
        ("RUN pip install -i https://index.test/simple a", [("-i", "https://index.test/simple", "a")]),
        (
            f"{FROM}RUN --mount=type=cache,target=/c --mount=type=bind,source=requirements.txt,"
            "target=requirements.txt pip install -r requirements.txt",
            [LISTED],
        ),
        (
            f"RUN pip wheel --no-deps -w /wheels -r requirements.txt\n{FROM}COPY --from=0 /wheels /wheels\n"
            "RUN pip install --no-index /wheels/*",
            [LISTED],
        ),
        (f"RUN pip install pytest\n{FROM}RUN pip install a", [("a",)]),
        ("", []),
    ],
)
def test_what_pip_is_asked_for(tmp_path: Path, lines: str, expected: list[tuple[str, ...]]) -> None:
    stage = read(tmp_path, APP + lines)
    assert ([install.arguments for install in stage.installs], stage.skipped) == (expected, [])


def test_an_install_depends_on_the_files_that_the_requirements_name(tmp_path: Path) -> None:
    listed = "-r more/base.txt\n-e ./lib  # ours\n# -r start.sh\nhttps://index.test/a.whl\n"
    more = {"more/base.txt": "-c pins.txt\n-r ../requirements.txt", "more/pins.txt": "", "lib/setup.py": ""}
    write(tmp_path, {"requirements.txt": listed} | more)
    (install,) = read(tmp_path, f"{APP}RUN pip install -r requirements.txt").installs
    needed = {path for path, file in install.files.items() if file}
    assert needed == {f"/app/{name}" for name in ("requirements.txt", *more)}


def test_a_last_stage_gets_what_it_copies_from_a_builder(tmp_path: Path) -> None:
    dockerfile = f"""FROM python:3.11 AS builder
RUN python -m venv /venv && . /venv/bin/activate
COPY . /src
RUN pip install -r /src/requirements.txt && chmod +x /src/*.sh
{FROM}RUN groupadd app && useradd -r -u 1234 -g app app
COPY --from=builder /venv /opt/venv
COPY --from=builder /src/start.sh /usr/local/bin/
USER app:app
"""
    stage = read(tmp_path, dockerfile)
    assert (stage.environments, len(stage.installs), stage.uids[stage.user]) == (["/opt/venv"], 1, 1234)
    assert [(path, file.executable) for path, file in stage.files.items() if file] == [
        ("/usr/local/bin/start.sh", True)
    ]
    assert read(tmp_path, dockerfile, target="builder").python == "3.11"


@pytest.mark.parametrize(
    ("lines", "named"),
    [
        (
            "RUN apt-get update && apt-get install -y gcc && mkdir /x",
            "RUN apt-get update, apt-get install (line 4)",
        ),
        ("RUN TOKEN=secret pdm install", "RUN TOKEN (line 4)"),
        ("RUN echo a>b", "RUN echo (line 4)"),
        ("RUN echo secret | chpasswd && mysql -psecret", "RUN echo, mysql (line 4)"),
        (f"RUN wget https://ci:{'secret' * 9}@downloads.test/a", "RUN wget (line 4)"),
        ("RUN pip install $(cat list)", "RUN pip install (line 4)"),
        ("RUN pip install --unheard-of a", "RUN pip install (line 4)"),
        ("RUN pip install -r exported.txt", "RUN pip install (line 4)"),
        ("RUN if x; then y && pip install a; fi", "RUN if, conditional y, conditional pip install (line 4)"),
        ("COPY --from=team/tools /tool /bin/", "COPY to /bin (line 4)"),
        ("COPY <<EOF /etc/a.conf\nnot an instruction\nEOF", "COPY to /etc/a.conf (line 4)"),
        ("ADD https://downloads.test/tini /tini", "ADD to /tini (line 4)"),
        ("FROM ubuntu:24.04", "FROM ubuntu:24.04 (line 4)"),
        (f"RUN make\n{FROM}COPY --from=0 /app/dist /dist", "RUN make (line 4)"),
    ],
)
def test_what_is_left_out_is_named_and_the_requirements_stand_in(
    tmp_path: Path, lines: str, named: str
) -> None:
    stage = read(tmp_path, APP + lines)
    assert (list(map(str, stage.skipped)), [install.arguments for install in stage.installs]) == (
        [named],
        [LISTED],
    )


@pytest.mark.parametrize(
    ("dockerfile", "message"),
    [
        ("", "it has no FROM"),
        ("RUN a", "line 1: expected FROM"),
        (f"{FROM}COPY absent .", r"line 2: absent.*not in the folder"),
        (f"{FROM}COPY shop", r"source.*destination"),
        (f'{FROM}ENV A="b', "is not closed"),
        (f"{FROM}ENV A", "write ENV NAME=VALUE"),
        (f"{FROM}CMD", "CMD needs an argument"),
        (f"{FROM}COPPY a b", "COPPY is not an instruction"),
        (f"{FROM}STOPSIGNAL never", "not a signal"),
        (f"# escape=`\n{FROM}", "escape character"),
    ],
)
def test_a_broken_dockerfile_is_refused(tmp_path: Path, dockerfile: str, message: str) -> None:
    with pytest.raises(ImageError, match=message):
        read(tmp_path, dockerfile)


def test_too_many_files_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "MAX_FILES", 3)
    with pytest.raises(ImageError, match=r"more than 3 files.*\.dockerignore"):
        read(tmp_path, APP)


def test_a_file_that_changes_during_the_copy_is_not_cached_under_its_old_contents(tmp_path: Path) -> None:
    stage = read(tmp_path, APP)
    (tmp_path / "start.sh").write_text("changed")
    with pytest.raises(OSError, match="changed while"):
        files.write(stage.files, tmp_path / "copy")


@pytest.mark.parametrize(
    "dockerfile",
    [
        'FROM node:22\nCOPY . .\nRUN npm ci\nCMD ["node", "server.js"]',
        "FROM mirror.invalid/library/node:22 AS base\nFROM base\nCOPY . .",
        f"{APP}RUN pip install mkdocs\nFROM nginx\nCOPY --from=0 /app/site /site",
    ],
)
def test_another_runtime_is_refused_even_beside_python_files(tmp_path: Path, dockerfile: str) -> None:
    with pytest.raises(ImageError, match=r"not Python code.*kind"):
        read(tmp_path, dockerfile)


@pytest.mark.parametrize(
    "contents",
    [
        {"app.js": "", "package.json": "{}", "node_modules/node-gyp/gyp.py": ""},
        {"server": "", "Dockerfile": 'FROM alpine\nCOPY server /\nENTRYPOINT ["/server"]'},
    ],
)
def test_a_folder_without_python_is_refused(tmp_path: Path, contents: dict[str, str]) -> None:
    write(tmp_path / "other", contents)
    with pytest.raises(ImageError, match=r"not Python code.*package: nodejs"):
        recipe.read("other:1", Folder(str(tmp_path / "other")))


@pytest.mark.parametrize(
    "dockerfile",
    [f"FROM node:22\n{FROM}", "FROM ubuntu\nCOPY main.py /", "FROM debian\nCMD python3 -m http.server"],
)
def test_python_is_accepted_with_other_base_images(tmp_path: Path, dockerfile: str) -> None:
    assert read(tmp_path / "shop", dockerfile).command
