"""`--secret [VARIABLE=]SECRET[/KEY]`: lets a scenario's Locust file or client take variables from Secrets."""

import copy
from collections.abc import Sequence

from pydantic import ValidationError

from faultlab.contract.run_files import COPY_SECRET
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_operator.resources.user_code import SecretSource


def with_copy_secret(scenario: Document) -> Document:
    """Gives `COPY_SECRET` to the scenario's Locust file, if it has one.

    A run masks its load's secrets in logs and responses, and reads no other Secret.
    """
    if not (scenario["spec"].get("load") or {}).get("locustfile"):
        return scenario
    return with_secrets(scenario, [COPY_SECRET], gets_locustfile=False)


def with_secrets(scenario: Document, options: Sequence[str], *, gets_locustfile: bool) -> Document:
    """Returns the scenario with these Secrets after those that its load names already. Raises CliError.

    `gets_locustfile` says that `--locustfile` will supply the file, so the scenario needs none of its own.
    """
    sources = [_parse_secret_option(option) for option in options]
    scenario = copy.deepcopy(scenario)
    load = (scenario.get("spec") or {}).get("load")
    field = "client" if isinstance(load, dict) and load.get("client") else "locustfile"
    if not isinstance(load, dict) or not (gets_locustfile or load.get(field)):
        raise CliError(
            "--secret gives variables to a Locust file: add --locustfile FILE to a scenario with a load. For "
            "a store's login, use --set load.clientAuth.secretName=SECRET. A lock gets no Secrets"
        )
    code_spec = load[field] = load.get(field) or {}
    if not isinstance(code_spec, dict) or not isinstance(code_spec.get("secrets") or [], list):
        raise CliError(f"spec.load.{field} must be a mapping, and its secrets a list")
    # The manifest of an earlier run has them already.
    earlier = [source for source in code_spec.get("secrets") or () if source not in sources]
    code_spec["secrets"] = [*earlier, *sources]
    return scenario


def _parse_secret_option(option: str) -> Document:
    """Parses `[VARIABLE=]SECRET[/KEY]` into a SecretSource document.

    Raises CliError without quoting the option, which may contain a secret.
    """
    variable, has_variable, reference = option.rpartition("=")
    name, has_key, key = reference.partition("/")
    source = {"name": name}
    if has_key:
        source["key"] = key
    if has_variable:
        source["variable"] = variable
    # The message does not quote the option, because the user may have written the secret itself there.
    advice = (
        "--secret names a Kubernetes Secret, and takes no value: write SECRET for all its keys, SECRET/KEY "
        "for one, or VARIABLE=SECRET/KEY"
    )
    if has_variable and not has_key:
        raise CliError(advice)
    try:
        SecretSource.model_validate(source)
    except ValidationError:
        raise CliError(advice) from None
    return source
