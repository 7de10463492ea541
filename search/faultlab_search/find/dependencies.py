"""Says which endpoints fail with which dependency. Pure."""

from collections.abc import Iterator

from faultlab.text import join_names
from faultlab_search.find.results import Results
from faultlab_search.find.subject import Subject

MAX_NAMED_ENDPOINTS = 8


def describe_dependencies(subject: Subject, results: Results) -> Iterator[str]:
    """Yields a line for each link without which endpoints failed, unless `--optional` names its callee."""
    for link in results.links:
        failed: set[str] = set()
        for result in results.experiments:
            if result.target == link.name:
                failed.update(result.failed_endpoints)
        if not failed or link.callee in subject.optional:
            continue
        names = join_names(sorted(failed), limit=MAX_NAMED_ENDPOINTS)
        yield f"While {link.name} failed, so did {names}. If that is a bug, add --optional {link.callee}."
