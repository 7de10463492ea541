"""`--set FIELD=VALUE`: overrides fields of a scenario with values that are not yet validated."""

from collections.abc import Sequence

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import SCENARIO_FIELDS, Document, check_fields
from faultlab_kube.errors import InputError
from faultlab_operator import overrides


def apply_settings(scenario: Document, settings: Sequence[str]) -> Document:
    """Returns the scenario with each `FIELD=VALUE` applied. Raises CliError if one does not fit."""
    try:
        return overrides.apply_overrides(
            scenario, settings, lambda varied, source: check_fields(varied, SCENARIO_FIELDS, source)
        )
    except InputError as error:
        raise CliError(str(error)) from error
