"""A project's files are checked before Compose reads them: where they are, and how large they become."""

from pathlib import Path

import pytest
from rich.console import Console

from faultlab_cli.errors import CliError
from faultlab_search.compose import interpolation, project
from faultlab_search.compose.interpolation import Interpolator
from faultlab_search.compose.project import ComposeOptions, Project, read_project
from faultlab_search.compose.translation import Translation

from tests.support.sentences import assert_mentions

WEB = "services: {web: {image: web, %s}}"
MODEL = '{"name": "shop", "services": {"web": {"image": "web"}, "db": {"image": "db"}}}'
ALIASES = "x-0: &a0 [a, a]\n" + "".join(f"x-{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))
DOUBLING = "V0=abc\n" + "".join(f'export V{n + 1}="$V{n}\n${{V{n}:-x}}"\n' for n in range(60))


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Enters a project that has files beside it. The stand-in for Compose notes that it has run."""
    (tmp_path / "project").mkdir()
    (tmp_path / "other.env").write_text("OUTSIDE=canary")
    (tmp_path / "other.yaml").write_text(WEB % "")
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(project, "_find_compose", lambda _: ["sh", "-c", f"touch ran; echo '{MODEL}'"])


def read(files: dict[str, str | Path], **options) -> Project:
    """Writes the files, with a link for each Path, and reads the project."""
    for name, content in {"compose.yaml": WEB % "", **files}.items():
        Path(name).parent.mkdir(exist_ok=True)
        if isinstance(content, Path):
            Path(name).symlink_to(content)
        else:
            Path(name).write_text(content)
    return read_project(ComposeOptions(Path("compose.yaml"), **options), Console())


OUTSIDE = {
    "env_file": {"compose.yaml": WEB % "env_file: ../other.env"},
    "a link": {"compose.yaml": WEB % "env_file: [{path: vars}]", "vars": Path("../other.env")},
    "the home folder": {"compose.yaml": WEB % "env_file: [~/other.env]"},
    "label_file": {"compose.yaml": WEB % "label_file: [../other.env]"},
    "a variable": {"compose.yaml": WEB % "env_file: '${UNSET:-$UP}/other.env'", ".env": "UP=.. # up"},
    "the folder's name": {
        "compose.yaml": WEB % "env_file: '${COMPOSE_PROJECT_NAME}.env'",
        "project.env": Path("../other.env"),
    },
    "the project's name": {
        "compose.yaml": "name: ${UNSET:-Other}\n" + WEB % "env_file: '../${COMPOSE_PROJECT_NAME}.env'"
    },
    "a merge key": {"compose.yaml": "x-a: &a {env_file: ../other.env}\n" + WEB % "<<: *a"},
    "a second document": {"compose.yaml": "name: a\n---\n" + WEB % "env_file: !override [../other.env]"},
    ".env": {".env": Path("../other.env")},
    "the default override": {"compose.override.yaml": Path("../other.yaml")},
    "include": {"compose.yaml": "include: [../other.yaml]"},
    "an included override": {"compose.yaml": "include: [{path: [a.yaml, ../other.yaml]}]", "a.yaml": ""},
    "an include's env file": {"compose.yaml": "include: [{path: a, env_file: ../other.env}]", "a": ""},
    "an include's .env": {"compose.yaml": "include: [a/b]", "a/b": "", "a/.env": Path("../../other.env")},
    "an included service": {"compose.yaml": "include: [a/b]", "a/b": WEB % "env_file: ../../other.env"},
    "project_directory": {
        "compose.yaml": "include: [{path: a.yaml, project_directory: ..}]",
        "a.yaml": WEB % "env_file: other.env",
    },
    "extends": {"compose.yaml": WEB % "extends: {file: ../other.yaml, service: web}"},
    "an extended service": {
        "compose.yaml": WEB % "extends: {file: a/b, service: one}",
        "a/b": "services: {one: {extends: two}, two: {env_file: ../../other.env}}",
    },
}


@pytest.mark.parametrize("case", OUTSIDE)
def test_a_file_outside_the_project_is_refused(case: str) -> None:
    with pytest.raises(CliError, match="outside the project"):
        read(OUTSIDE[case])


@pytest.mark.parametrize("option", ["env_file: other.env", "project_directory: .", "project_directory: gone"])
def test_a_nested_include_that_compose_may_resolve_elsewhere_is_refused(option: str) -> None:
    files = {"a/one.yaml": "include: [../two.yaml]", "two.yaml": f"include: [{{path: b.yaml, {option}}}]"}
    with pytest.raises(CliError, match=option.partition(":")[0]):
        read(files | {"compose.yaml": "include: [a/one.yaml]", "b.yaml": "", "other.env": ""})


@pytest.mark.parametrize(
    ("names", "merged"),
    [
        (["docker-compose.override.yml"], "docker-compose.override.yml"),
        (["docker-compose.override.yml", "compose.override.yaml"], "compose.override.yaml"),
        (["docker-compose.override.yml", "docker-compose.yml"], None),
    ],
)
def test_the_default_override_may_have_the_other_name(names: list[str], merged: str | None) -> None:
    text = read({name: f"# {name}!" for name in names}).text
    assert [name for name in names if f"# {name}!" in text] == [merged] * bool(merged)


def test_a_service_with_an_outside_env_file_can_be_left_out() -> None:
    assert list(read(OUTSIDE["env_file"], without=["web"]).services) == ["db"]


@pytest.mark.parametrize(
    "files",
    [
        {"compose.yaml": WEB % "env_file: [/dev/null, {path: ../missing, required: false}]"},
        {"compose.yaml": "include: [a/b]", "a/b": WEB % "env_file: ../vars", "vars": "A=1"},
        {"compose.yaml": "x-a: &a 1\nx-b: &a 99999999999999999999999\n" + WEB % "ports: !reset [*a, .inf]"},
        {"compose.yaml": "include: [[], {path: {}}]\nservices: {a: 1, b: {extends: [], env_file: [[]]}}"},
        {".env/pyvenv.cfg": ""},
        {".env": "V0=a\n" + "".join(f"V{n + 1}='$V{n}$V{n}'\n# V{n + 1}=$V{n}$V{n}\n" for n in range(60))},
    ],
)
def test_other_files_are_left_to_compose(files: dict) -> None:
    assert list(read(files).services) == ["web", "db"]


def test_the_user_may_name_an_override_outside_the_project() -> None:
    assert read({}, overrides=[Path("../other.yaml")]).services


TOO_LARGE = {
    "aliases": ({"compose.yaml": ALIASES}, "200,000 values"),
    "nesting": ({"compose.yaml": "x-a: " + "[" * 1000 + "]" * 1000}, "100 levels"),
    "an override": ({"compose.override.yaml": ALIASES}, "200,000 values"),
    "an included file": ({"compose.yaml": "include: [a]", "a": ALIASES}, "200,000 values"),
    "an extended file": ({"compose.yaml": WEB % "extends: {file: a, service: b}", "a": ALIASES}, "200,000"),
    ".env": ({".env": DOUBLING}, "8 MiB"),
    "an env file": ({"compose.yaml": WEB % "env_file: a", "a": DOUBLING}, "8 MiB"),
    "a label file": ({"compose.yaml": WEB % "label_file: a", "a": DOUBLING}, "8 MiB"),
    "a large variable": ({"compose.yaml": "x-a: " + "$A" * 999, ".env": "A=" + "a" * 9999}, "8 MiB"),
    "a large file": ({"compose.yaml": f"include: {['a'] * 17}", "a": "#" * 2**20}, "16 MiB"),
    "nested variables": ({"compose.yaml": "x-a: " + "${A:-" * 9999}, "too deeply"),
    "a cycle of includes": ({"compose.yaml": "include: [compose.yaml]"}, "cycle"),
    "a cycle of services": ({"compose.yaml": WEB % "extends: web"}, "cycle"),
    "a device": ({"compose.yaml": WEB % "env_file: /dev/zero"}, "regular file"),
    "a remote file": ({"compose.yaml": "include: ['oci://registry.invalid/app']"}, "regular file"),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", TOO_LARGE)
def test_limits_apply_before_compose_runs(case: str) -> None:
    files, words = TOO_LARGE[case]
    with pytest.raises(CliError) as raised:
        read(files)
    assert_mentions(str(raised.value), words)
    assert not Path("ran").exists()


@pytest.mark.parametrize(
    "files",
    [
        {"compose.yaml": "include: [a, a, a, a]", "a": "include: [b, b, b, b]", "b": "x-a: [1, 2, 3, 4, 5]"},
        {"compose.yaml": f"services: {{a: {{dns: {[1] * 40}}}, b: {{extends: a}}, c: {{extends: b}}}}"},
    ],
)
def test_what_is_used_again_counts_again(files: dict, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(interpolation, "MAX_VALUES", 100)
    with pytest.raises(CliError, match="100 values"):
        read(files)


def test_compose_has_a_limit_on_its_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(project, "_find_compose", lambda _: ["sh", "-c", "ulimit -d >&2; false"])
    with pytest.raises(CliError, match=str(2**20)):
        read({})


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("$A ${A}b $$A }", "a ab $A }"),
        ("${EMPTY:-x} ${EMPTY-x} ${UNSET-x}", "x  x"),
        ("${EMPTY:+x} ${EMPTY+x} ${A:+x} ${A:?x}", " x x a"),
        ("${UNSET:-${EMPTY:-${A}b}c}d", "abcd"),
    ],
)
def test_variables_are_replaced_as_in_compose(text: str, expected: str) -> None:
    assert Interpolator().expand(text, {"A": "a", "EMPTY": ""}) == expected


def test_an_env_file_does_not_replace_the_shells_variables() -> None:
    variables = {"A": "shell"}
    Interpolator().add_env_file(
        "A=file\r\nexport B = $A # note\nC: '$A\nD=1'\nE\nF=", variables, {"A": "shell"}
    )
    assert variables == {"A": "shell", "B": "shell", "C": "$A\nD=1", "F": ""}


def test_no_file_of_variables_is_copied_with_its_folder() -> None:
    files = {"compose.yaml": "include: [{path: a/b, env_file: one}]", "a/b": WEB % "env_file: two"}
    shop = read(files | {"one": "A=1", "a/two": "B=2"})
    shop.services["web"]["volumes"] = [{"type": "bind", "source": str(shop.root), "target": "/app"}]
    assert Translation(shop).volumes.files.withheld == {"one", "a/two"}
