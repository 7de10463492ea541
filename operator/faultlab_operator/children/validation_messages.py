"""What pydantic says of a resource, in words for people."""

from pydantic import ValidationError


def model_problem(error: ValidationError) -> str:
    """What pydantic found wrong in an object that its CRD let through (made under an older CRD)."""
    first = error.errors(include_url=False)[0]
    where = ".".join(str(part) for part in first["loc"])
    more = f" (and {error.error_count() - 1} more)" if error.error_count() > 1 else ""
    return f"{where}: {first['msg']}{more}; `kubectl explain` says what may be written"
