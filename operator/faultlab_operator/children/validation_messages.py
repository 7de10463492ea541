"""Turns pydantic's validation errors into readable messages."""

from pydantic import ValidationError


def describe_validation_error(error: ValidationError) -> str:
    """Returns one line with the first invalid field, its problem, and the number of further errors.

    Such errors arise from objects that an older CRD accepted.
    """
    first = error.errors(include_url=False)[0]
    field_path = ".".join(str(part) for part in first["loc"])
    more = f" (and {error.error_count() - 1} more)" if error.error_count() > 1 else ""
    return f"{field_path}: {first['msg']}{more}; `kubectl explain` says what may be written"
