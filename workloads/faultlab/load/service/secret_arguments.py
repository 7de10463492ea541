"""Gives a Locust file's own arguments their values from Secrets."""

from typing import Any

from faultlab.contract.locustfile.settings import LAB_SETTINGS
from faultlab.contract.locustfile.variables import list_secret_variables


def take_from_secrets(parser: Any, **_: Any) -> None:
    """Listens to `init_command_line_parser`, after the listeners of the user's file.

    Locust reads a variable only for an argument that declares one. Here `LOCUST_API_TOKEN` from a Secret sets
    `--api-token` in any case, so that the token need not appear in locust.conf.
    """
    variables = list_secret_variables()
    for action in parser._actions:  # argparse has no public list of them.
        for option in action.option_strings:
            setting = option.lstrip("-")
            variable = f"LOCUST_{setting.upper().replace('-', '_')}"
            if option.startswith("--") and variable in variables and setting not in LAB_SETTINGS:
                action.env_var = variable
        if getattr(action, "env_var", None) in variables:
            action.include_in_web_ui = False  # Locust's page has no login, and would show the value.
