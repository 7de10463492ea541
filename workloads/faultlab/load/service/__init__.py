"""The load on a service that is not a store: Locust's users, whose requests are the history.

`settings`, `own_file` and `packages` run before Locust is imported, and must not import it.
"""
