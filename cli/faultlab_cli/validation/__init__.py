"""Checks manifests before anything starts, and reports all their mistakes together.

A check here reports only what the API server or the operator would refuse. They still validate everything.

Some mistakes appear only later. A syntax error hides all other mistakes of its file. The API server judges
Kubernetes' own kinds, apart from their names and types in the embedded world. The operator reports a check
that none of the systems supports, and a nemesis that does not fit them.

An API server reports a mistake without its line, and only once a world has started. The checks here use the
CRDs' schemas, because the pydantic models take seconds to import and lack the rules across fields.
"""
