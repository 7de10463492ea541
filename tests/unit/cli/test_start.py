"""Small commands start at once: they import what they use, and each is one line in a table."""

import subprocess
import sys

import pytest
import typer

from faultlab_cli.main import COMMANDS, app

HEAVY = {
    "aiohttp",
    "asyncio",
    "faultlab.contract",
    "httpx",
    "jinja2",
    "kopf",
    "kubernetes",
    "msgspec",
    "pydantic",
    "rich",
    "yaml",
}
"""Modules that take more time than the whole start may."""
PROGRAM = f"""
import sys
from faultlab_cli.main import main
try:
    main()
finally:
    print("imported", *({HEAVY} & sys.modules.keys()), file=sys.stderr)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [["--help"], ["get", "--help"], ["version"], ["--version"], ["status"], ["scenarios"], ["get", "pods"]],
)
def test_what_a_small_command_does_not_use_is_not_imported(
    arguments: list[str], tmp_path_factory: pytest.TempPathFactory
) -> None:
    home = tmp_path_factory.getbasetemp() / "no-world"

    ended = subprocess.run(
        [sys.executable, "-c", PROGRAM, *arguments],
        env={"FAULTLAB_HOME": str(home)},
        capture_output=True,
        text=True,
        check=False,
    )

    assert ended.stderr.splitlines()[-1].split() == ["imported"], ended.stderr


def test_object_commands_import_only_http_and_yaml() -> None:
    program = f"{PROGRAM}    import faultlab_cli.resources.objects; print(*sys.modules)"
    command = [sys.executable, "-c", program, "version"]  # It is `main` that keeps httpx's extras out.
    ended = subprocess.run(command, capture_output=True, text=True, check=True)
    assert HEAVY & set(ended.stdout.split()) == {"httpx", "yaml"}


@pytest.mark.slow
def test_run_can_start_the_world_before_it_imports_the_models() -> None:
    program = "import sys, faultlab_cli.running.command, faultlab_cli.world.lab; print(*sys.modules)"
    imported = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert not {"pydantic", "faultlab_operator.systems"} & set(imported)


def test_every_command_of_the_table_is_there_and_says_what_it_does() -> None:
    listed = [name for section in COMMANDS.values() for name in section]
    group = typer.main.get_command(app)
    assert isinstance(group, typer.core.TyperGroup)
    assert list(group.commands) == listed
    for name, command in group.commands.items():
        assert command.name == name
        assert command.get_short_help_str(), name
