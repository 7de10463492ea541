"""Says which endpoints fail with which dependency, and where that may be a mistake. Pure."""

from collections.abc import Iterator

from faultlab.text import join_names
from faultlab_cli.find.results import Results
from faultlab_cli.find.subject import Subject

MAX_NAMED_ENDPOINTS = 8


def describe_dependencies(subject: Subject, results: Results) -> Iterator[str]:
    """Yields a line for each link without which endpoints failed, unless `--optional` names its callee.

    It proposes that option for an in-memory store that fails reads, if the caller also uses a database.
    """
    stores = {member.name: member.store for member in subject.members if member.store}
    caches = {name for name, store in stores.items() if store.family == "inMemory"}
    databases = {name for name, store in stores.items() if store.family == "database"}
    for link in results.links:
        failed: set[str] = set()
        for result in results.experiments:
            if result.target == link.name:
                failed.update(result.failed_endpoints)
        if not failed or link.callee in subject.optional:
            continue
        line = f"While {link.name} failed, so did {join_names(sorted(failed), limit=MAX_NAMED_ENDPOINTS)}."
        others = [
            other.callee
            for other in results.links
            if other.caller == link.caller and other.callee in databases
        ]
        if link.callee in caches and others and any(name.startswith("GET ") for name in failed):
            line += f" If {others[0]} can serve these reads, that is a bug: add --optional {link.callee}."
        yield line
