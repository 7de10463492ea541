"""No command drops a value of a repeated option."""

import pytest
import typer
from typer.core import TyperOption

from faultlab_cli.main import app


def list_commands(command):
    yield command
    for subcommand in getattr(command, "commands", {}).values():
        yield from list_commands(subcommand)


@pytest.mark.slow
def test_every_option_with_a_value_keeps_both_values_or_refuses_the_second():
    refused = set()
    kept = set()
    for command in list_commands(typer.main.get_command(app)):
        for option in command.params:
            if not isinstance(option, TyperOption) or option.is_flag or option.count:
                continue
            if option.multiple:
                kept.add((command.name, option.opts[0]))
                continue
            arguments = [option.opts[0], *["1"] * option.nargs, option.opts[-1], *["2"] * option.nargs]
            with pytest.raises(Exception, match="takes one value, and is repeated") as refusal:
                command.make_context(command.name, arguments)
            assert refusal.value.exit_code == 2
            refused.add((command.name, option.opts[0]))
    assert {("run", "--locustfile"), ("find", "--locustfile")} <= kept
    assert {("run", "--seed"), ("find", "--openapi"), ("test", "--bin"), ("raft", "--seeds")} <= refused


def test_the_same_value_may_be_repeated():
    command = typer.main.get_command(app).commands["get"]
    context = command.make_context("get", ["pods", "-n", "shop", "--namespace=shop"])
    assert context.params["namespace"] == "shop"
